#include "service/databases/sqlite/migration_watch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

bool RenamesSqlTable(const std::vector<std::string>& rest) {
  return rest.size() == 4 && rest[1] == "rename" && rest[2] == "to";
}

}  // namespace

void MigrationWatch::Object(const std::string& why) {
  if (text_.has_rules_2) return scope_.Refuse(why);
  warnings_.insert(absl::StrCat("SQLite: ", why, ". At quorum level 7, that fails a migration"));
}

bool MigrationWatch::Succeeded(const absl::Status& status) {
  // A warning is no reason for another verdict.
  if (!status.ok() && text_.has_rules_2) runner_->Blame(scope_);
  return status.ok();
}

void MigrationWatch::Begin() {
  const absl::StatusOr<SqlRows> tables =
      QuerySqlite(db_, "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'table'");
  if (!Succeeded(tables.status())) return;
  for (const SqlRow& table : *tables) own_tables_.insert(absl::AsciiStrToLower(table[0].text()));
  // That query has connected the virtual tables.
  runner_->ForgetSchema();
  if (!text_.has_rules_2) return;
  const absl::StatusOr<ForeignKeys> keys = ListForeignKeys(db_);
  if (!Succeeded(keys.status())) return;
  first_keys_ = *keys;
  // Whatever SqliteOptions::set_up has put there couldn't be told apart, nor be kept.
  const absl::StatusOr<SqlRows> temporary = QuerySqlite(db_, "SELECT 1 FROM temp.sqlite_schema");
  scope_.may_use_temp = Succeeded(temporary.status()) && temporary->empty();
}

void MigrationWatch::BeforeStep(sqlite3_stmt* statement) {
  const Tokens tokens = SqlTokens(sqlite3_sql(statement));
  TableChanges changes = std::exchange(scope_.changes, {});
  FollowPragma(SqlPragmaIn(tokens));
  FollowOwnTables(tokens);
  if (!text_.has_rules_2 && !wants_keys_) return keys_.reset();
  if (!Succeeded(AddReplacedRows(db_, sqlite3_sql(statement), &changes))) return;
  if (wants_keys_) CheckNeedsNoAction(changes);
  if (!IsRowKeyword(scope_.keyword)) keys_.reset();
  // A new or renamed column shows in the list of keys, unless it was updated under a name that it doesn't keep.
  if (const Tokens rest = FromSqlTableOn(tokens); rest.size() > 1 && tokens[0] == "alter") {
    const std::string table = SqlName(rest[0]);
    const bool renames_column = rest[1] == "rename" && !RenamesSqlTable(rest);
    if (rest[1] == "add" || (renames_column && !changes_.updated.contains(table))) changes.altered.erase(table);
  }
  Add(std::move(changes));
}

void MigrationWatch::Add(TableChanges changes) {
  changes_.inserted.merge(changes.inserted);
  changes_.deleted.merge(changes.deleted);
  changes_.dropped.merge(changes.dropped);
  changes_.altered.merge(changes.altered);
  for (auto& [table, columns] : changes.updated) changes_.updated[table].merge(columns);
}

// The authorizer has made the statement do nothing. So a setting is switched by the same reading as after a restart.
void MigrationWatch::FollowPragma(const SqlPragma& pragma) {
  if (pragma.name == "foreign_keys") wants_keys_ = pragma.on.value_or(wants_keys_);
  if (!IsSwitchablePragma(pragma.name.c_str())) return;
  if (!pragma.on.has_value()) return scope_.Refuse(absl::StrCat("PRAGMA ", pragma.name, " needs ON or OFF"));
  runner_->FlushVirtualTables(scope_);  // an R-tree keeps a statement running until then
  if (scope_.verdict().ok()) scope_.fault = switches_->Set(pragma.name, *pragma.on);
}

void MigrationWatch::FollowOwnTables(const Tokens& tokens) {
  const Tokens rest = FromSqlTableOn(tokens);
  if (rest.empty()) return;
  const std::string table = SqlName(rest[0]);
  if (tokens[0] == "create") own_tables_.insert(table);
  if (tokens[0] == "drop") own_tables_.erase(table);
  if (RenamesSqlTable(rest) && own_tables_.erase(table) > 0) own_tables_.insert(SqlName(rest[3]));
}

// Switching the keys on instead would delete rows where plain SQLite doesn't: it ignores the pragma after BEGIN.
void MigrationWatch::CheckNeedsNoAction(const TableChanges& changes) {
  if (!keys_.has_value()) {
    absl::StatusOr<ForeignKeys> keys = ListForeignKeys(db_);
    if (!Succeeded(keys.status())) return;
    keys_ = *std::move(keys);
  }
  for (const ForeignKeyColumn& key : *keys_) {
    // Where the keys are enforced, the check at the end finds what they would have refused.
    const absl::StatusOr<bool> relies = text_.enforces_keys ? SetsOffAction(db_, key, changes)  //
                                                            : CanViolate(db_, key, changes);
    if (!Succeeded(relies.status())) return;
    if (!*relies) continue;
    return Object(absl::StrCat("PRAGMA foreign_keys = ON does nothing in a migration, but the foreign key from ",
                               key.child, " to ", key.parent, " would have to act. Remove the pragma, and change ",
                               key.child, " by a statement of its own"));
  }
}

// SQLite lets only the virtual table write to such a table, and the digest leaves it out.
void MigrationWatch::CheckOwnTables() {
  const absl::StatusOr<SqlRows> inner =
      QuerySqlite(db_, "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'shadow' ORDER BY 1");
  if (!Succeeded(inner.status())) return;
  for (const SqlRow& table : *inner) {
    if (!own_tables_.contains(absl::AsciiStrToLower(table[0].text()))) continue;
    Object(absl::StrCat("the table ", table[0].text(),
                        " has the name of a virtual table's inner one, and so no record can write to it"));
  }
}

// SQLite's own tables, such as sqlite_sequence, can't be dropped. They go after the Commit.
void MigrationWatch::CheckTempIsGone() {
  const absl::StatusOr<SqlRows> left = QuerySqlite(db_, "SELECT name FROM temp.sqlite_schema ORDER BY 1");
  if (!Succeeded(left.status())) return;
  has_used_temp_ = !left->empty();
  for (const SqlRow& row : *left) {
    if (row[0].text().starts_with("sqlite_")) continue;
    return scope_.Refuse(absl::StrCat("a migration must drop what it makes in TEMP, and has left ", row[0].text()));
  }
}

void MigrationWatch::End() {
  Add(std::exchange(scope_.changes, {}));
  CheckOwnTables();
  if (!text_.has_rules_2) return;
  if (scope_.may_use_temp) CheckTempIsGone();
  const absl::StatusOr<ForeignKeys> keys = ListForeignKeys(db_);
  if (!Succeeded(keys.status())) return;
  for (const ForeignKeyColumn& key : *keys) {
    const absl::StatusOr<bool> is_affected = first_keys_.contains(key) ? CanViolate(db_, key, changes_) : true;
    if (!Succeeded(is_affected.status())) return;
    if (*is_affected) affected_children_.insert(key.child);
  }
}

}  // namespace quorate::databases
