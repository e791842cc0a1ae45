#include "service/databases/sqlite/runner.h"

#include <cstdint>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "service/databases/sqlite/exact_maths.h"
#include "service/databases/sqlite/logged_key.h"
#include "service/databases/sqlite/permissions.h"
#include "service/databases/sqlite/step_limit.h"
#include "service/databases/sqlite/tokens.h"
#include "service/databases/sqlite/trial.h"

namespace quorate::databases {
namespace {

constexpr size_t kClientRowsBytesMax = 64u << 20;
constexpr size_t kSqlValueBytes = 64;  // not sizeof, which may differ between members

}  // namespace

void CountClientRow(SqlScope& scope, const SqlRow& row, size_t* bytes) {
  for (const SqlValue& value : row) *bytes += kSqlValueBytes + value.text().size();
  if (*bytes > kClientRowsBytesMax) scope.Refuse("the rows take more than 64 MiB");
}

// This also makes SQLite prepare all statements again, the inner ones of virtual tables too.
void SqlRunner::SetAuthorizer() {
  const auto authorize = [](void* self, int action, const char* first, const char* second, const char* database,
                            const char*) {
    auto& runner = *static_cast<SqlRunner*>(self);
    if (action == SQLITE_INSERT && IsNamedAsFts5Settings(first))
      runner.may_have_configured_ |= !runner.virtual_tables_ || runner.virtual_tables_->HasFts5Settings(first);
    if (runner.MustCheckVocabularies()) runner.uses_.Note(action, first);
    SqlScope* const scope = runner.scope_;
    return scope == nullptr ? SQLITE_OK : AuthorizeSql(*scope, action, first, second, database);
  };
  sqlite3_set_authorizer(db_, authorize, this);
}

// This waits for the first scope, so that records from before the first migration keep the application's hooks and
// SQLite's functions.
absl::Status SqlRunner::InstallRules() {
  if (has_rules_) return absl::OkStatus();
  const auto watch_row = [](void* self, int action, const char*, const char* table, sqlite3_int64 rowid) {
    auto& runner = *static_cast<SqlRunner*>(self);
    SqlScope* const scope = runner.scope_;
    if (scope == nullptr) return;
    if (action == SQLITE_DELETE) {
      scope->removes_rtree_node |= runner.virtual_tables_ && runner.virtual_tables_->HasRtreeNodes(table);
      return;
    }
    if (rowid == kAutomergeRow && absl::EndsWith(table, "_stat")) scope->may_set_automerge = true;
    // After the largest rowid, SQLite picks new ones at random, or reports a full disk.
    if (rowid == INT64_MAX) scope->Refuse("the largest rowid is reserved");
  };
  SetAuthorizer();
  sqlite3_update_hook(db_, watch_row, this);
  sqlite3_db_config(db_, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
  absl::Status installed = functions_.Install();
  has_rules_ = installed.ok();
  return installed;
}

void SqlRunner::Within(SqlScope& scope, absl::FunctionRef<void()> body) {
  scope.fault = InstallRules();
  const bool writes = scope.kind != SqlScope::Kind::kRead;
  if (writes) scope.fault.Update(ReadSchemaIfDue());
  if (scope.kind == SqlScope::Kind::kRecord) {
    scope.fault.Update(ReadVirtualTablesIfDue());
    scope.has_borrowed_columns = virtual_tables_ && virtual_tables_->has_borrowed_columns();
    // Settings that earlier records wrote are kept. The authorizer must see this record's own write.
    if (has_rules_ && std::exchange(may_have_configured_, false)) SetAuthorizer();
  }
  // ALTER TABLE takes more steps if TEMP is open, which any read may have made it.
  if (scope.kind == SqlScope::Kind::kRecord && !scope.counts_roughly)
    scope.fault.Update(FindsOwn("SELECT 1 FROM temp.sqlite_schema").status());
  // changes() and last_insert_rowid() begin at 0. Only a statement can set the former.
  if (writes) scope.fault.Update(RunOwn("DELETE FROM main.quorate_note WHERE id = 0"));
  if (!scope.fault.ok()) return;
  if (writes) sqlite3_set_last_insert_rowid(db_, 0);
  if (writes) scope.clock.emplace(scope.time);
  scope.key = key_;
  scope_ = &scope;
  const absl::Cleanup leave = [&] {
    scope_ = nullptr;
    scope.clock.reset();
    if (scope.changes_schema) ForgetSchema();
  };
  body();
  scope_ = nullptr;
  RefuseAutomerge(scope);
  if (scope.kind == SqlScope::Kind::kEarlyRecord && scope.clock->was_read) {
    scope.Refuse("the time can differ between members before the first migration; pass its value instead");
  }
}

// FTS4 merges by what the whole transaction has added, and members group their records differently.
void SqlRunner::RefuseAutomerge(SqlScope& scope) {
  const bool may_be_on = scope.may_set_automerge || scope.kind == SqlScope::Kind::kMigration;
  if (!scope.has_rules_2 || !may_be_on || !scope.verdict().ok()) return;
  const absl::StatusOr<std::vector<std::string>> indexes = FindAutomergingIndexes(db_);
  if (!indexes.ok()) return Blame(scope);
  if (!indexes->empty()) scope.Refuse("FTS4's automerge would let members differ; write 'automerge=0', or use FTS5");
}

absl::Status SqlRunner::SetKey(const std::string& key) {
  if (key == key_) return absl::OkStatus();
  key_ = key;
  ForgetSchema();
  row_hashes_.Watch(has_key());
  return has_key() ? InstallExactMaths(db_) : absl::OkStatus();
}

absl::StatusOr<uint64_t> SqlRunner::HashOfChanges(const SqlScope& scope) {
  if (scope.row_hashes.empty()) return 0;
  if (absl::Status read = ReadSchemaIfDue(); !read.ok()) return read;
  return row_hashes_.Sum(scope);
}

// A schema that SQLite has changed in memory can give other plans, and so another order of rows, than the same schema
// after a restart. Reading it anew also disconnects the virtual tables.
absl::Status SqlRunner::ReadSchemaIfDue() {
  if (!std::exchange(must_read_schema_, false)) return absl::OkStatus();
  may_have_configured_ = !has_rules_;
  return ExecSqlite(db_, "PRAGMA writable_schema = RESET");
}

absl::Status SqlRunner::ReadVirtualTablesIfDue() {
  if (virtual_tables_.has_value()) return absl::OkStatus();
  absl::StatusOr<VirtualTables> tables = VirtualTables::Read(db_);
  if (!tables.ok()) return Failure();
  virtual_tables_ = *std::move(tables);
  return absl::OkStatus();
}

// Release 1.0 never does this, and it changes what an R-tree does next. So it must not happen without need.
absl::Status SqlRunner::ReconnectVirtualTables() {
  if (!may_have_configured_) return absl::OkStatus();
  // Before the first migration, records change the schema outside of a scope.
  const absl::StatusOr<VirtualTables> tables = VirtualTables::Read(db_);
  if (!tables.ok()) return Failure();
  return tables->has_fts5() ? Reconnect() : absl::OkStatus();
}

absl::Status SqlRunner::Reconnect() {
  ForgetSchema();
  return ReadSchemaIfDue();
}

void SqlRunner::ForgetSchema() {
  must_read_schema_ = true;
  virtual_tables_.reset();
  row_hashes_.ForgetSchema();
  ForgetStatements();
}

void SqlRunner::ForgetStatements() {
  scoped_.Clear();
  unscoped_.Clear();
  functions_.ForgetSchema();
}

void SqlRunner::Blame(SqlScope& scope) {
  const int code = sqlite3_extended_errcode(db_);
  const bool is_full = SqliteCode(db_) == SQLITE_FULL;
  const std::string why = is_full ? "a table has used up its rowids, or a full-text index its segments"  //
                                  : sqlite3_errmsg(db_);
  const absl::Status error = SqliteError(db_);
  files_->NoticeDamage();
  SqlEvidence evidence{SqliteFileFailures() != scope.file_failures, !scope.refusal.ok()};
  SqlScope* const current = std::exchange(scope_, nullptr);
  evidence.has_room = is_full && HasRoomToGrow(db_);
  scope_ = current;
  if (CauseOfSqlError(code, evidence) != SqlCause::kData) return scope.fault.Update(error);
  scope.lacks_rowids |= is_full && scope.refusal.ok();
  scope.Refuse(why);
}

bool SqlRunner::IsMistakeInScope() const {
  return scope_ != nullptr && IsSqlMistake(db_) && SqliteFileFailures() == scope_->file_failures;
}

absl::Status SqlRunner::Failure() {
  if (scope_ == nullptr) {
    files_->NoticeDamage();
    return SqliteError(db_);
  }
  Blame(*scope_);
  return scope_->verdict();
}

absl::Status SqlRunner::FailureToPrepare() {
  if (!IsMistakeInScope() || !scope_->verdict().ok()) return Failure();
  if (absl::EndsWith(sqlite3_errmsg(db_), " may not be modified")) scope_->protected_write = sqlite3_errmsg(db_);
  return absl::InvalidArgumentError(SqliteError(db_).message());
}

// After a change of the schema, a cached statement fails in its first step. A restarted member fails to prepare it, and
// both must come to the same verdict.
absl::Status SqlRunner::FailureOfCached(const std::string& text) {
  if (!IsMistakeInScope() || !IsInTransaction(db_)) return Failure();
  const std::string why = sqlite3_errmsg(db_);
  if (PrepareSqlite(db_, text.c_str()) == nullptr) return FailureToPrepare();
  scope_->Refuse(why);
  return scope_->verdict();
}

// Only a trial checks them, so logged records keep their verdicts.
bool SqlRunner::MustCheckVocabularies() const {
  return scope_ != nullptr && SqlTrial::Running() != nullptr &&
         (scope_->changes_schema || (virtual_tables_ && virtual_tables_->has_vocabularies()));
}

void SqlRunner::CheckPrepared(sqlite3_stmt* statement) {
  CheckSqlStatement(*scope_, statement);
  if (!MustCheckVocabularies() || !IsRowKeyword(scope_->keyword) || uses_.read.empty() || uses_.changed.empty()) return;
  if (virtual_tables_ && !scope_->changes_schema)
    return scope_->fault.Update(virtual_tables_->CheckVocabularies(uses_));
  SqlScope* const scope = std::exchange(scope_, nullptr);
  const absl::StatusOr<VirtualTables> tables = VirtualTables::Read(db_);
  scope_ = scope;
  scope->fault.Update(tables.ok() ? tables->CheckVocabularies(uses_) : tables.status());
}

absl::StatusOr<SqliteStatement> SqlRunner::PrepareOne(const std::string& text) {
  const char* rest = nullptr;
  uses_ = {};
  SqliteStatement statement = PrepareSqlite(db_, text.c_str(), &rest);
  if (statement == nullptr && SqliteCode(db_) != SQLITE_OK) return FailureToPrepare();
  if (statement == nullptr || absl::string_view(rest).find_first_not_of("; \t\r\n") != absl::string_view::npos) {
    return absl::InvalidArgumentError("SQLite: RunSql takes exactly one statement");
  }
  if (scope_ == nullptr) return statement;
  CheckPrepared(statement.get());
  if (!scope_->verdict().ok()) return scope_->verdict();
  return statement;
}

// Returns false if the connection has an error.
bool SqlRunner::Step(sqlite3_stmt* statement, OnRow on_row) {
  codes_.Begin();
  const absl::Cleanup restore = [this] { codes_.End(); };
  int code = sqlite3_step(statement);
  for (; code == SQLITE_ROW; code = sqlite3_step(statement)) {
    on_row(statement);
    if (SqliteCode(db_) == SQLITE_NOMEM) return false;  // the row lacks a value
    if (scope_ != nullptr && !scope_->verdict().ok()) return true;
  }
  if (scope_ == nullptr) return code == SQLITE_DONE;
  const bool has_made_virtual_table = std::exchange(scope_->has_new_virtual_table, false);
  return code == SQLITE_DONE && (!has_made_virtual_table || EnlistVirtualTables()) &&
         CheckMadeTable(*scope_, statement);
}

// ROLLBACK TO reaches only the virtual tables that have seen a savepoint begin. A new full-text index would keep its
// pending terms, and write them later to tables that are gone. Returns false if the connection has an error.
bool SqlRunner::EnlistVirtualTables() {
  SqlScope* const scope = std::exchange(scope_, nullptr);
  const bool is_done = ExecSqlite(db_, "SAVEPOINT quorate_enlist; RELEASE quorate_enlist").ok();
  scope_ = scope;
  return is_done;
}

absl::Status SqlRunner::RunOne(const std::string& text, Bind bind, OnRow on_row) {
  // The application may loop over statements that are too short for the progress handler.
  if (scope_ != nullptr) scope_->fault.Update(SqlTrial::CheckRunning());
  if (scope_ != nullptr && !scope_->verdict().ok()) return scope_->verdict();
  std::string keyword = FirstSqlToken(text.c_str());
  // A pragma may act while it is prepared, and the other statements may change the schema.
  const bool is_reusable = IsRowKeyword(keyword) || keyword == "savepoint" || keyword == "release";
  if (!is_reusable) ForgetStatements();
  const auto swap_keyword = [&] {
    if (scope_ != nullptr) scope_->keyword.swap(keyword);
  };
  swap_keyword();
  const absl::Cleanup restore = swap_keyword;

  StatementCache& cache = scope_ != nullptr && scope_->kind == SqlScope::Kind::kRecord ? scoped_ : unscoped_;
  absl::StatusOr<SqliteStatement> statement = cache.Take(text);
  const bool was_cached = *statement != nullptr;
  if (!was_cached) statement = PrepareOne(text);
  if (!statement.ok()) return statement.status();
  const bool was_outside = !IsInTransaction(db_);
  absl::Status status;
  if (const int code = bind(statement->get()); code == SQLITE_RANGE) {
    status = {scope_ == nullptr ? absl::StatusCode::kInternal : absl::StatusCode::kInvalidArgument,
              SqliteCode(db_) == SQLITE_RANGE ? SqliteError(db_).message()
                                              : "SQLite: the statement has another number of parameters"};
  } else if (code != SQLITE_OK || !Step(statement->get(), on_row)) {
    status = was_cached ? FailureOfCached(text) : Failure();
  }
  const bool has_tried_to_write = was_outside && sqlite3_stmt_readonly(statement->get()) == 0;
  if (is_reusable) cache.Put(text, *std::move(statement));
  if (scope_ != nullptr) status.Update(scope_->verdict());
  // A read's write fails only at its commit.
  if (has_tried_to_write && !status.ok() && scope_ == nullptr) status.Update(ReconnectVirtualTables());
  if (!status.ok() || !was_outside || !IsInTransaction(db_)) return status;
  // The next record would commit what a read has written in this transaction, on this member alone.
  if (absl::Status ended = RunOwn("ROLLBACK"); !ended.ok()) return ended;
  return absl::InvalidArgumentError("SQLite: RunSql must not begin a transaction; a read sees one state without it");
}

void SqlRunner::RunScript(const std::string& text, OnRow on_row, OnRow before_step) {
  SqlScope& scope = *scope_;
  StepLimit limit(db_, &scope, scope.is_from_client ? client_steps_max_ : 0);
  const std::string outer_keyword = scope.keyword;
  // SQLite would stop there, perhaps before a WHERE.
  if (text.find('\0') != std::string::npos) scope.Refuse("the text has a NUL byte");
  for (const char* rest = text.c_str(); *rest != '\0' && scope.verdict().ok();) {
    scope.keyword = FirstSqlToken(rest);
    uses_ = {};
    const SqliteStatement statement = PrepareSqlite(db_, rest, &rest);
    if (statement == nullptr && SqliteCode(db_) != SQLITE_OK) Blame(scope);
    if (statement == nullptr) continue;
    CheckPrepared(statement.get());
    scope.fault.Update(SqlTrial::CheckRunning());
    scope_ = nullptr;
    if (scope.verdict().ok()) before_step(statement.get());
    scope_ = &scope;
    if (!scope.verdict().ok()) break;
    bool has_run = false;
    codes_.Begin();  // outside of the count, since only a new connection runs its statement
    limit.Count([&] { has_run = Step(statement.get(), on_row); });
    codes_.End();
    if (!has_run) Blame(scope);
  }
  scope.keyword = outer_keyword;
  if (scope.changes_schema) ForgetStatements();
}

absl::StatusOr<SqlRows> SqlRunner::RunForClient(const std::string& text) {
  SqlRows rows;
  size_t bytes = 0;
  const bool was_from_client = std::exchange(scope_->is_from_client, true);
  const auto add_row = [&](sqlite3_stmt* statement) {
    rows.push_back(CurrentSqlRow(statement));
    CountClientRow(*scope_, rows.back(), &bytes);
  };
  RunScript(text, add_row, [](sqlite3_stmt*) {});
  scope_->is_from_client = was_from_client;
  if (!scope_->verdict().ok()) return scope_->verdict();
  return rows;
}

absl::Status SqlRunner::RunOwn(const std::string& text, absl::Span<const SqlValue> parameters) {
  SqliteStatement statement = own_.Take(text);
  if (statement == nullptr) statement = PrepareSqlite(db_, text.c_str());
  if (statement == nullptr || BindSqlValues(statement.get(), parameters) != SQLITE_OK ||
      sqlite3_step(statement.get()) != SQLITE_DONE) {
    return Failure();
  }
  own_.Put(text, std::move(statement));
  return absl::OkStatus();
}

absl::StatusOr<bool> SqlRunner::FindsOwn(const std::string& text) {
  SqliteStatement statement = own_.Take(text);
  if (statement == nullptr) statement = PrepareSqlite(db_, text.c_str());
  const int code = statement == nullptr ? SQLITE_ERROR : sqlite3_step(statement.get());
  if (code != SQLITE_ROW && code != SQLITE_DONE) return Failure();
  own_.Put(text, std::move(statement));
  return code == SQLITE_ROW;
}

void SqlRunner::FlushVirtualTables(SqlScope& scope) {
  BeginFlushingSavepoint(scope);
  if (scope.verdict().ok()) scope.fault = RunOwn("RELEASE quorate_flush");
}

void SqlRunner::BeginFlushingSavepoint(SqlScope& scope) {
  const std::string text = "SAVEPOINT quorate_flush";
  SqliteStatement statement = own_.Take(text);
  if (statement == nullptr) statement = PrepareSqlite(db_, text.c_str());
  if (statement == nullptr || !Step(statement.get(), [](sqlite3_stmt*) {})) return Blame(scope);
  own_.Put(text, std::move(statement));
}

}  // namespace quorate::databases
