// File: service/databases/sqlite/errors.h
//
// Decides what has caused an error of SQLite. docs/internals/sqlite.md gives the reason for each result code. Any
// thread may use this, for a connection of its own.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_ERRORS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_ERRORS_H_

#include <sqlite3.h>

namespace quorate::databases {

enum class SqlCause {
  kData,     // the SQL or the rows, so every member meets it
  kMachine,  // or it may be: a needless halt loses nothing, and a wrong refusal lets members differ
  kDamage,   // of this member's file
};

// What a result code doesn't tell.
struct SqlEvidence {
  bool has_file_failed = false;  // see file_failures.h
  bool was_refused = false;      // the library has stopped the SQL itself, and the error may follow from that
  bool has_room = false;         // no limit on the database's size is near, and all its writes are on this thread
};

// `code` is an extended one.
SqlCause CauseOfSqlError(int code, const SqlEvidence& evidence = {});

// Whether the connection's last error blames the statement's text.
bool IsSqlMistake(sqlite3* db);

// For SqlEvidence::has_room. It runs SQL, and so replaces the connection's last error.
bool HasRoomToGrow(sqlite3* db);
// Whether PRAGMA max_page_count is below SQLite's default.
bool HasPageLimit(sqlite3* db);

// Turns on extended result codes while the library runs a statement. Without them, a virtual table passes on only the
// primary code of its inner statements, and SQLITE_CORRUPT_VTAB becomes SQLITE_CORRUPT. The application's own calls on
// the connection keep the codes that it has chosen.
class ExtendedSqlCodes {
 public:
  explicit ExtendedSqlCodes(sqlite3* db) : db_(db) {}

  // Asking for the application's choice costs a statement, so it is asked only from an Open to the next Commit.
  void ExpectChoice(bool may_come) { may_choose_ = may_come; }
  // The pairs may nest. Only Begin may replace the connection's last error.
  void Begin();
  void End();

 private:
  sqlite3* const db_;
  bool may_choose_ = true;
  bool is_chosen_ = false;
  int depth_ = 0;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_ERRORS_H_
