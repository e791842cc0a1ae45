// File: service/databases/sqlite/migrations.h
//
// Runs the log's migrations, and keeps their texts in the table quorate_migrations, which the first one creates.
//
// Foreign keys are off during a migration, because DROP TABLE would otherwise delete the rows that refer to the table.
// SQLite switches them only between transactions. Only the apply thread uses the class.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_MIGRATIONS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_MIGRATIONS_H_

#include "quorate/sqlite_state_machine.h"
#include "service/databases/sqlite/runner.h"
#include "service/databases/sqlite/transaction.h"

namespace quorate::databases {

// Begins the logged text of a migration after which foreign keys aren't enforced.
inline constexpr char kWithoutForeignKeys[] = "/* below foreign_keys_from */ ";

class SqliteMigrations {
 public:
  SqliteMigrations(sqlite3* db, SqlRunner* runner, SharedTransaction* transaction, const SqliteOptions* options)
      : db_(db), runner_(runner), transaction_(transaction), options_(options) {}

  // For each Open. Refuses a program that lacks an applied migration, or has edited one.
  absl::Status Load();
  // After a success, the transaction stays open for the Commit.
  absl::Status Run(const LoggedMigration& migration);
  // For each Apply.
  absl::StatusOr<RecordRules> PrepareForRecords();

  [[nodiscard]] int32_t applied() const { return applied_; }

 private:
  [[nodiscard]] absl::Status CheckProgramHas(int32_t number, absl::string_view text) const;
  absl::Status SwitchForeignKeys(bool on);
  void CheckResult(SqlScope& scope);
  void CheckNames(SqlScope& scope);

  sqlite3* const db_;
  SqlRunner* const runner_;
  SharedTransaction* const transaction_;
  const SqliteOptions* const options_;
  int32_t applied_ = 0;
  bool is_prepared_ = false;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_MIGRATIONS_H_
