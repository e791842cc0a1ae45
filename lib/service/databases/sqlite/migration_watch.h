// File: service/databases/sqlite/migration_watch.h
//
// Follows one migration statement by statement, for the rules that SqliteOptions::rules_2_from brings. Under the
// earlier rules it changes neither the verdict nor the effect, and only warns. Only the apply thread uses the class.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_MIGRATION_WATCH_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_MIGRATION_WATCH_H_

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "service/databases/sqlite/foreign_keys.h"
#include "service/databases/sqlite/migration_text.h"
#include "service/databases/sqlite/runner.h"
#include "service/databases/sqlite/settings.h"

namespace quorate::databases {

class MigrationWatch {
 public:
  MigrationWatch(sqlite3* db, SqlRunner* runner, SqlSwitches* switches, SqlScope* scope, const MigrationText* text)
      : db_(db), runner_(runner), switches_(switches), scope_(*scope), text_(*text) {}

  // These three run outside of the scope, and leave their verdict in it.
  void Begin();
  void BeforeStep(sqlite3_stmt* statement);
  void End();

  // After End: the tables, in lower case, whose foreign keys the migration may have violated.
  [[nodiscard]] const std::set<std::string>& affected_children() const { return affected_children_; }
  [[nodiscard]] bool has_used_temp() const { return has_used_temp_; }
  [[nodiscard]] const std::set<std::string>& warnings() const { return warnings_; }

 private:
  using Tokens = std::vector<std::string>;

  // Refuses the migration, or under the earlier rules warns.
  void Object(const std::string& why);
  // Returns false after an error, which is then in the scope.
  bool Succeeded(const absl::Status& status);
  void FollowPragma(const SqlPragma& pragma);
  void FollowOwnTables(const Tokens& tokens);
  void CheckNeedsNoAction(const TableChanges& changes);
  void Add(TableChanges changes);
  void CheckOwnTables();
  void CheckTempIsGone();

  sqlite3* const db_;
  SqlRunner* const runner_;
  SqlSwitches* const switches_;
  SqlScope& scope_;
  const MigrationText& text_;

  bool wants_keys_ = false;  // by its last PRAGMA foreign_keys
  ForeignKeys first_keys_;
  std::optional<ForeignKeys> keys_;  // the present ones, if they are known
  TableChanges changes_;
  std::set<std::string> own_tables_;
  std::set<std::string> affected_children_;
  bool has_used_temp_ = false;
  std::set<std::string> warnings_;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_MIGRATION_WATCH_H_
