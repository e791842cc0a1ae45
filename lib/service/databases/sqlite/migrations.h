// File: service/databases/sqlite/migrations.h
//
// Runs the log's migrations, and keeps their texts in the table quorate_migrations, which the first one creates.
//
// Foreign keys are off during a migration, because DROP TABLE would otherwise delete the rows that refer to the table.
// SQLite switches them only between transactions. Only the apply thread uses the class.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_MIGRATIONS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_MIGRATIONS_H_

#include <optional>
#include <set>
#include <string>

#include "quorate/sqlite_state_machine.h"
#include "service/databases/sqlite/migration_text.h"
#include "service/databases/sqlite/runner.h"
#include "service/databases/sqlite/settings.h"
#include "service/databases/sqlite/transaction.h"

namespace quorate::databases {

class SqliteMigrations {
 public:
  SqliteMigrations(sqlite3* db, SqlRunner* runner, SharedTransaction* transaction, const SqliteOptions* options)
      : db_(db), runner_(runner), transaction_(transaction), options_(options), switches_(db) {}

  // For each Open. Refuses a program that lacks an applied migration, or has edited one.
  absl::Status Load();
  // After Load, for data that didn't come from a log. They count as having had SqliteOptions::baseline migrations.
  absl::Status AdoptExistingData();
  // For each Commit: in its transaction, and after it.
  absl::Status BeforeCommit();
  absl::Status AfterCommit();
  // After a success, the transaction stays open for the Commit.
  absl::Status Run(const LoggedMigration& migration);
  // Likewise.
  absl::Status AdoptKey(absl::string_view key);
  // For each Apply.
  absl::StatusOr<RecordRules> PrepareForRecords();

  [[nodiscard]] int32_t applied() const { return applied_; }

 private:
  [[nodiscard]] absl::Status CheckProgramHas(int32_t number, absl::string_view text) const;
  absl::Status SwitchForeignKeys(bool on);
  absl::Status FollowSwitches();
  absl::Status Store(int32_t number, absl::string_view text);
  void RunInScope(SqlScope& scope, const LoggedMigration& migration);
  // Reads the rows of `children` for violated foreign keys, or those of all tables if it is null.
  void CheckResult(SqlScope& scope, const MigrationText& text, const std::set<std::string>* children);
  void CheckNames(SqlScope& scope, const MigrationText& text);

  sqlite3* const db_;
  SqlRunner* const runner_;
  SharedTransaction* const transaction_;
  const SqliteOptions* const options_;
  SqlSwitches switches_;
  int32_t applied_ = 0;
  int32_t unstored_ = 0;              // of the baseline, until the first Commit
  std::optional<RecordRules> rules_;  // nullopt until the connection is prepared for records
  bool has_temp_leftovers_ = false;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_MIGRATIONS_H_
