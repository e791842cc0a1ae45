#include "service/databases/sqlite/migrations.h"

#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "service/databases/sqlite/digest.h"
#include "service/databases/sqlite/logged_key.h"
#include "service/databases/sqlite/migration_watch.h"

namespace quorate::databases {
namespace {

// Whether a program with another SqliteOptions::set_up may have succeeded.
bool LacksExtension(const absl::Status& refusal) {
  for (const char* words :
       {"no such function", "unknown function", "no such collation", "no such module", " tokenizer"}) {
    if (absl::StrContains(refusal.message(), words)) return true;
  }
  return false;
}

// Gives statements that use each view, and each trigger. With the parameter, also each foreign key's parent.
constexpr char kStatementsOnAllNames[] = R"(
    WITH triggered(name) AS (SELECT name FROM sqlite_schema WHERE type IN ('table', 'view')
                             AND lower(name) IN (SELECT lower(tbl_name) FROM sqlite_schema WHERE type = 'trigger'))
    SELECT printf('SELECT * FROM "%w"', name), 'the view ', name FROM sqlite_schema WHERE type = 'view'
    UNION SELECT printf('INSERT INTO "%w" DEFAULT VALUES', name), 'a trigger on ', name FROM triggered
    UNION SELECT printf('DELETE FROM "%w"', name), 'a trigger on ', name FROM triggered
    UNION SELECT printf('UPDATE "%w" SET "%w" = NULL', t.name, c.name), 'a trigger on ', t.name
          FROM triggered AS t, pragma_table_info(t.name) AS c
    UNION SELECT printf('SELECT 1 FROM "%w"', k."table"), 'a foreign key of ', t.name
          FROM sqlite_schema AS t, pragma_foreign_key_list(t.name) AS k WHERE ? AND t.type = 'table'
    ORDER BY 1, 2, 3)";

}  // namespace

absl::Status SqliteMigrations::CheckProgramHas(int32_t number, absl::string_view text) const {
  if (number > std::ssize(options_->migrations)) {
    return absl::FailedPreconditionError(
        absl::StrCat("SQLite: the quorum has migration ", number, ", which this program lacks: run a newer one"));
  }
  if (options_->migrations[number - 1] == text) return absl::OkStatus();
  const MigrationText own(options_->migrations[number - 1]);
  const MigrationText logged(text);
  if (own.sql == logged.sql && own.has_rules_2 != logged.has_rules_2) {
    return absl::FailedPreconditionError(
        absl::StrCat("SQLite: this program has edited migration ", number, ", which the quorum has applied under the ",
                     logged.has_rules_2 ? "second rules. Keep SqliteOptions::rules_2_from as it was"
                                        : "first rules. Let SqliteOptions::rules_2_from name a new migration"));
  }
  return absl::FailedPreconditionError(
      absl::StrCat("SQLite: this program has edited migration ", number,
                   ". Make the change in a new one, and keep the text that the quorum has applied: \"", text, "\""));
}

absl::Status SqliteMigrations::Load() {
  applied_ = unstored_ = 0;
  rules_.reset();
  const absl::StatusOr<LoggedKey> key = ReadLoggedKey(db_);
  if (absl::Status set = key.ok() ? runner_->SetKey(key->bytes) : key.status(); !set.ok()) return set;
  absl::StatusOr<SqlRows> rows = QuerySqlite(db_, "SELECT 1 FROM sqlite_schema WHERE name = 'quorate_migrations'");
  if (rows.ok() && !rows->empty()) rows = QuerySqlite(db_, "SELECT sql FROM quorate_migrations ORDER BY number");
  if (!rows.ok()) return rows.status();
  for (const SqlRow& row : *rows) {
    if (absl::Status known = CheckProgramHas(applied_ + 1, row[0].text()); !known.ok()) return known;
    ++applied_;
  }
  return FollowSwitches();
}

absl::Status SqliteMigrations::FollowSwitches() {
  return switches_.Follow(absl::MakeConstSpan(options_->migrations).first(static_cast<size_t>(applied_)));
}

// The log needn't know: the data precede it, so every other member gets a copy, and the stored texts with it.
absl::Status SqliteMigrations::AdoptExistingData() {
  if (applied_ > 0 || options_->baseline == 0) return absl::OkStatus();
  applied_ = unstored_ = options_->baseline;
  if (absl::Status switched = FollowSwitches(); !switched.ok()) return switched;
  const MigrationText last(options_->migrations[applied_ - 1]);
  SqlScope scope{SqlScope::Kind::kMigration};
  CheckNames(scope, last);
  if (scope.verdict().ok()) CheckResult(scope, last, nullptr);
  if (!scope.fault.ok() || scope.refusal.ok()) return scope.fault;
  return absl::FailedPreconditionError(
      absl::StrCat(scope.refusal.message(), ", in the existing data in ", options_->directory, ". Correct them"));
}

absl::Status SqliteMigrations::Store(int32_t number, absl::string_view text) {
  const absl::Status made =
      ExecSqlite(db_, "CREATE TABLE IF NOT EXISTS quorate_migrations (number INTEGER PRIMARY KEY, sql TEXT)");
  return made.ok() ? runner_->RunOwn("INSERT INTO quorate_migrations VALUES (?, ?)", {number, text}) : made;
}

absl::Status SqliteMigrations::BeforeCommit() {
  for (; unstored_ > 0; --unstored_) {
    if (absl::Status stored = Store(unstored_, options_->migrations[unstored_ - 1]); !stored.ok()) return stored;
    runner_->ForgetSchema();
  }
  return absl::OkStatus();
}

// A leftover temp.sqlite_sequence would hide the stored one until a restart. A change of this pragma empties TEMP.
absl::Status SqliteMigrations::AfterCommit() {
  if (!std::exchange(has_temp_leftovers_, false)) return absl::OkStatus();
  const int64_t store = SqliteNumber(db_, "PRAGMA temp_store");
  runner_->ForgetSchema();
  return ExecSqlite(db_, absl::StrCat("PRAGMA temp_store = ", (store + 1) % 3, "; PRAGMA temp_store = ", store));
}

absl::Status SqliteMigrations::SwitchForeignKeys(bool on) {
  if (IsInTransaction(db_))
    return absl::InternalError("SQLite: a migration needs a Commit before it, and one after it");
  runner_->ForgetSchema();
  return ExecSqlite(db_, absl::StrCat("PRAGMA foreign_keys = ", on ? "ON" : "OFF"));
}

absl::StatusOr<RecordRules> SqliteMigrations::PrepareForRecords() {
  if (applied_ == 0) return RecordRules::kEarly;
  if (!rules_.has_value()) {
    const MigrationText last(options_->migrations[applied_ - 1]);
    if (absl::Status switched = SwitchForeignKeys(last.enforces_keys); !switched.ok()) return switched;
    rules_ = last.has_rules_2 || runner_->has_key() ? RecordRules::kSecond : RecordRules::kFirst;
  }
  return *rules_;
}

// Records rely on both facts: no foreign key is violated, and no table has used up its rowids.
void SqliteMigrations::CheckResult(SqlScope& scope, const MigrationText& text, const std::set<std::string>* children) {
  const auto refuse_any = [&](const std::string& query, absl::string_view why) {
    if (!scope.verdict().ok()) return;
    const absl::StatusOr<SqlRows> rows = QuerySqlite(db_, query);
    if (!rows.ok()) return runner_->Blame(scope);
    if (!rows->empty()) scope.Refuse(why);
  };
  const absl::StatusOr<std::vector<SqliteTable>> tables = ListSqliteTables(db_);
  if (!tables.ok()) return runner_->Blame(scope);
  for (const SqliteTable& table : *tables) {
    if (table.is_virtual) continue;
    if (text.enforces_keys) {
      // Preparing it finds a key whose parent has lost its index, and reads no row.
      const SqliteStatement check =
          PrepareSqlite(db_, absl::StrCat("PRAGMA main.foreign_key_check(", QuotedSqlName(table.name), ")").c_str());
      if (check == nullptr) return runner_->Blame(scope);
      const bool is_affected = children == nullptr || children->contains(absl::AsciiStrToLower(table.name));
      const int code = is_affected ? sqlite3_step(check.get()) : SQLITE_DONE;
      if (code == SQLITE_ROW) return scope.Refuse("FOREIGN KEY constraint failed in the table " + table.name);
      if (code != SQLITE_DONE) return runner_->Blame(scope);
    }
    if (!table.has_rowid) continue;
    refuse_any(absl::StrCat("SELECT 1 FROM main.", QuotedSqlName(table.name), " WHERE ",
                            table.name == "sqlite_sequence" ? "CAST(seq AS INTEGER)" : "_rowid_", " = ", INT64_MAX),
               "the largest rowid is reserved, and is in the table " + table.name);
  }
}

// SQLite lets a migration drop a table that others name. A record's statement could then not be prepared, and would
// halt all members when it is too late for a rollback.
void SqliteMigrations::CheckNames(SqlScope& scope, const MigrationText& text) {
  const absl::StatusOr<SqlRows> uses = QuerySqlite(db_, kStatementsOnAllNames, {text.enforces_keys});
  if (!uses.ok()) return runner_->Blame(scope);
  for (const SqlRow& use : *uses) {
    if (PrepareSqlite(db_, use[0].text().c_str()) != nullptr) continue;
    // A view needn't have a trigger for each kind of write.
    if (sqlite3_errmsg(db_) == absl::StrCat("cannot modify ", use[2].text(), " because it is a view")) continue;
    scope.Refuse(absl::StrCat(use[1].text(), use[2].text(), " doesn't work: ", sqlite3_errmsg(db_)));
    return runner_->Blame(scope);
  }
}

void SqliteMigrations::RunInScope(SqlScope& scope, const LoggedMigration& migration) {
  MigrationText text(migration.text);
  text.has_rules_2 |= runner_->has_key();
  scope.has_rules_2 = text.has_rules_2;
  MigrationWatch watch(db_, runner_, &switches_, &scope, &text);
  watch.Begin();
  const auto before_step = [&](sqlite3_stmt* statement) { watch.BeforeStep(statement); };
  if (scope.verdict().ok())
    runner_->Within(scope, [&] {
      runner_->RunScript(
          text.sql, [](sqlite3_stmt*) {}, before_step);
    });
  // The Commit would otherwise be the first to write the changes of full-text indexes, and couldn't refuse them.
  if (scope.verdict().ok()) runner_->FlushVirtualTables(scope);
  if (scope.verdict().ok()) CheckNames(scope, text);
  if (scope.verdict().ok()) watch.End();
  // Under the earlier rules, any violated key fails a migration, also one that a record has left through db().
  const bool were_keys_kept =
      text.has_rules_2 && applied_ > 0 && MigrationText(options_->migrations[applied_ - 1]).enforces_keys;
  if (scope.verdict().ok()) CheckResult(scope, text, were_keys_kept ? &watch.affected_children() : nullptr);
  if (!scope.verdict().ok()) return;
  has_temp_leftovers_ = watch.has_used_temp();
  if (migration.warnings != nullptr) migration.warnings->assign(watch.warnings().begin(), watch.warnings().end());
}

absl::Status SqliteMigrations::AdoptKey(absl::string_view key) {
  const LoggedKey logged{std::string(key), applied_ + 1};
  rules_.reset();
  absl::Status status = runner_->SetKey(logged.bytes);
  if (status.ok()) status = runner_->Reconnect();
  if (status.ok()) status = transaction_->BeginForOthers();
  if (status.ok()) status = StoreLoggedKey(db_, logged);
  // The second rules refuse every record that ends with a used-up counter.
  if (status.ok()) status = transaction_->RemoveUsedUpCounters();
  if (status.ok()) status = ConvertForLoggedKey(db_);
  runner_->ForgetSchema();
  return status;
}

absl::Status SqliteMigrations::Run(const LoggedMigration& migration) {
  // A quorum that is founded on an existing database logs its migrations again.
  if (migration.number <= applied_) return absl::OkStatus();
  if (migration.number != applied_ + 1) {
    return absl::InternalError(absl::StrCat("SQLite: migration ", migration.number, " follows migration ", applied_));
  }
  int had_foreign_keys = 0;
  sqlite3_db_config(db_, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &had_foreign_keys);
  rules_.reset();
  absl::Status status = SwitchForeignKeys(false);
  if (status.ok()) status = transaction_->BeginForOthers();
  if (status.ok()) status = Store(migration.number, migration.text);
  if (!status.ok()) return status;

  SqlScope scope{SqlScope::Kind::kMigration, migration.offset, migration.time, migration.text};
  RunInScope(scope, migration);
  status = scope.fault;
  // A program needn't have a migration that has failed everywhere.
  const bool is_newer = migration.number > std::ssize(options_->migrations);
  if (scope.refusal.ok() || (is_newer && LacksExtension(scope.refusal))) {
    status.Update(CheckProgramHas(migration.number, migration.text));
  }
  if (status.ok() && scope.refusal.ok()) {
    ++applied_;
    status = transaction_->NoteChanges(scope);
    return status.ok() ? FollowSwitches() : status;
  }
  status.Update(transaction_->RollBack());
  status.Update(runner_->ReconnectVirtualTables());
  status.Update(FollowSwitches());
  status.Update(SwitchForeignKeys(had_foreign_keys != 0));
  if (!status.ok()) return status;
  if (migration.refusal == nullptr) return scope.refusal;
  *migration.refusal = scope.refusal;
  return status;
}

}  // namespace quorate::databases
