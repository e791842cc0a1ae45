// File: service/databases/sqlite/first_schema.h
//
// SqliteOptions::schema, which is version 0 of a database.
//
// It isn't in the log, so a new disk gets whatever the program has by then. A database therefore remembers the text,
// and refuses a program with another. The text is row 2 of quorate_note, and is stored only together with a note:
// release 0.5 takes the first row for the note, and its programs see no new table. Only the apply thread uses the
// class.
//
// A file beside the database does the same for the pragmas of SqliteOptions::set_up, in a program with migrations.
// Health compares those only while they differ, and after a roll every member has switched at another offset. They are
// one member's fact, which may be a mistake, so no checkpoint carries them to another.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_FIRST_SCHEMA_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_FIRST_SCHEMA_H_

#include <string>

#include "quorate/sqlite_state_machine.h"
#include "service/databases/sqlite/files.h"

namespace quorate::databases {

class FirstSchema {
 public:
  FirstSchema(SqliteFiles* files, const SqliteOptions* options) : files_(files), db_(files->db()), options_(options) {}

  // Runs SqliteOptions::set_up, and in a new database the schema.
  absl::Status SetUp();
  // For each Open.
  absl::Status Check();
  // For each Open. FailedPrecondition if set_up has changed a pragma.
  absl::Status CheckPragmas(bool has_note);
  // For each Commit, in its transaction.
  absl::Status Remember();
  // As OpenedDatabase::has_data.
  absl::StatusOr<bool> HasData();

 private:
  bool DescribesDatabase();

  SqliteFiles* const files_;
  sqlite3* const db_;
  const SqliteOptions* const options_;
  bool has_just_run_ = false;
  bool should_remember_ = false;
  std::string pragmas_;  // as set_up has left them
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_FIRST_SCHEMA_H_
