#include "service/databases/sqlite/runner.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "service/databases/sqlite/permissions.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

constexpr size_t kClientRowsBytesMax = 64u << 20;
constexpr size_t kSqlValueBytes = 64;  // not sizeof, which may differ between members
// A virtual table's inner statements count their steps across records, and so each may add a tick at any time. With
// many ticks, that matters only close to the limit.
constexpr int kTicksPerStepLimit = 1000;

// SQLite reports some mistakes as SQLITE_SCHEMA if it has yet to load the schema.
bool IsSqlMistake(sqlite3* db) { return SqliteCode(db) == SQLITE_ERROR || SqliteCode(db) == SQLITE_SCHEMA; }

bool IsDueToData(sqlite3* db, const SqlScope& scope) {
  switch (SqliteCode(db)) {
    case SQLITE_CONSTRAINT:
      return sqlite3_extended_errcode(db) != SQLITE_CONSTRAINT_COMMITHOOK;
    case SQLITE_MISMATCH:
    case SQLITE_TOOBIG:
    case SQLITE_AUTH:
    case SQLITE_RANGE:
      return true;
    case SQLITE_INTERRUPT:
      return !scope.refusal.ok();
    case SQLITE_FULL:
      return scope.has_largest_rowid;
    case SQLITE_LOCKED:
      // The statement changes an R-tree while it reads it.
      return sqlite3_extended_errcode(db) == SQLITE_LOCKED_VTAB;
    case SQLITE_CORRUPT:
      // A full-text index says so if the application hasn't kept it in step with its content table.
      return sqlite3_extended_errcode(db) == SQLITE_CORRUPT_VTAB;
    default:
      return IsSqlMistake(db);
  }
}

}  // namespace

// This waits for the first scope, so that a program without migrations keeps its hooks and SQLite's functions.
absl::Status SqlRunner::InstallRules() {
  if (has_rules_) return absl::OkStatus();
  const auto authorize = [](void* current, int action, const char* first, const char* second, const char* database,
                            const char*) {
    SqlScope* const scope = *static_cast<SqlScope**>(current);
    return scope == nullptr ? SQLITE_OK : AuthorizeSql(*scope, action, first, second, database);
  };
  // After the largest rowid, SQLite picks new ones at random, or reports a full disk.
  const auto watch_rowid = [](void* current, int action, const char*, const char*, sqlite3_int64 rowid) {
    SqlScope* const scope = *static_cast<SqlScope**>(current);
    if (scope == nullptr || rowid != INT64_MAX || action == SQLITE_DELETE) return;
    scope->has_largest_rowid = true;
    scope->Refuse("the largest rowid is reserved");
  };
  sqlite3_set_authorizer(db_, authorize, &scope_);
  sqlite3_update_hook(db_, watch_rowid, &scope_);
  sqlite3_db_config(db_, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
  absl::Status installed = functions_.Install();
  has_rules_ = installed.ok();
  return installed;
}

void SqlRunner::Within(SqlScope& scope, absl::FunctionRef<void()> body) {
  scope.fault = InstallRules();
  const bool writes = scope.kind != SqlScope::Kind::kRead;
  // A schema that SQLite has changed in memory can give other plans, and so another order of rows, than the same schema
  // after a restart.
  if (writes && std::exchange(must_read_schema_, false)) {
    scope.fault.Update(ExecSqlite(db_, "PRAGMA writable_schema = RESET"));
  }
  // changes() and last_insert_rowid() begin at 0. Only a statement can set the former.
  if (writes) scope.fault.Update(RunOwn("DELETE FROM main.quorate_note WHERE id = 0"));
  if (!scope.fault.ok()) return;
  if (writes) sqlite3_set_last_insert_rowid(db_, 0);
  if (writes) scope.clock.emplace(scope.time);
  scope_ = &scope;
  const absl::Cleanup leave = [&] {
    scope_ = nullptr;
    scope.clock.reset();
    if (scope.changes_schema) ForgetSchema();
  };
  body();
  if (scope.kind == SqlScope::Kind::kEarlyRecord && scope.clock->was_read) {
    scope.Refuse("the time can differ between members before the first migration; pass its value instead");
  }
}

void SqlRunner::ForgetSchema() {
  must_read_schema_ = true;
  ForgetStatements();
}

void SqlRunner::ForgetStatements() {
  scoped_.Clear();
  unscoped_.Clear();
  functions_.ForgetSchema();
}

void SqlRunner::Blame(SqlScope& scope) {
  if (IsDueToData(db_, scope)) return scope.Refuse(sqlite3_errmsg(db_));
  files_->NoticeDamage();
  scope.fault.Update(SqliteError(db_));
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
  if (scope_ == nullptr || !scope_->verdict().ok() || !IsSqlMistake(db_)) return Failure();
  return absl::InvalidArgumentError(SqliteError(db_).message());
}

// After a change of the schema, a cached statement fails in its first step. A restarted member fails to prepare it, and
// both must come to the same verdict.
absl::Status SqlRunner::FailureOfCached(const std::string& text) {
  if (scope_ == nullptr || !IsSqlMistake(db_) || !IsInTransaction(db_)) return Failure();
  const std::string why = sqlite3_errmsg(db_);
  if (PrepareSqlite(db_, text.c_str()) == nullptr) return FailureToPrepare();
  scope_->Refuse(why);
  return scope_->verdict();
}

absl::StatusOr<SqliteStatement> SqlRunner::PrepareOne(const std::string& text) {
  const char* rest = nullptr;
  SqliteStatement statement = PrepareSqlite(db_, text.c_str(), &rest);
  if (statement == nullptr && SqliteCode(db_) != SQLITE_OK) return FailureToPrepare();
  if (statement == nullptr || absl::string_view(rest).find_first_not_of("; \t\r\n") != absl::string_view::npos) {
    return absl::InvalidArgumentError("SQLite: Execute takes exactly one statement");
  }
  if (scope_ == nullptr) return statement;
  CheckSqlStatement(*scope_, statement.get());
  if (!scope_->verdict().ok()) return scope_->verdict();
  return statement;
}

// Returns false if the connection has an error.
bool SqlRunner::Step(sqlite3_stmt* statement, OnRow on_row) {
  int code = sqlite3_step(statement);
  for (; code == SQLITE_ROW; code = sqlite3_step(statement)) {
    on_row(statement);
    if (SqliteCode(db_) == SQLITE_NOMEM) return false;  // the row lacks a value
    if (scope_ != nullptr && !scope_->verdict().ok()) return true;
  }
  return code == SQLITE_DONE;
}

absl::Status SqlRunner::RunOne(const std::string& text, Bind bind, OnRow on_row) {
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
  if (is_reusable) cache.Put(text, *std::move(statement));
  if (scope_ != nullptr) status.Update(scope_->verdict());
  if (!status.ok() || !was_outside || !IsInTransaction(db_)) return status;
  // The next record would commit what a read has written in this transaction, on this member alone.
  if (absl::Status ended = RunOwn("ROLLBACK"); !ended.ok()) return ended;
  return absl::InvalidArgumentError("SQLite: Execute must not begin a transaction; a read sees one state without it");
}

void SqlRunner::RunScript(const std::string& text, OnRow on_row) {
  const auto tick = [](void* self) {
    auto& runner = *static_cast<SqlRunner*>(self);
    if (++runner.ticks_ < kTicksPerStepLimit) return 0;
    runner.scope_->Refuse("the SQL takes more than client_steps_max steps");
    return 1;
  };
  SqlScope& scope = *scope_;
  const bool is_limited = scope.is_from_client && client_steps_max_ > 0;
  const std::string outer_keyword = scope.keyword;
  ticks_ = 0;
  // SQLite would stop there, perhaps before a WHERE.
  if (text.find('\0') != std::string::npos) scope.Refuse("the text has a NUL byte");
  for (const char* rest = text.c_str(); *rest != '\0' && scope.verdict().ok();) {
    scope.keyword = FirstSqlToken(rest);
    const SqliteStatement statement = PrepareSqlite(db_, rest, &rest);
    if (statement == nullptr && SqliteCode(db_) != SQLITE_OK) Blame(scope);
    if (statement == nullptr) continue;
    CheckSqlStatement(scope, statement.get());
    if (!scope.verdict().ok()) break;
    if (is_limited) sqlite3_progress_handler(db_, std::max(client_steps_max_ / kTicksPerStepLimit, 1), tick, this);
    const absl::Cleanup unlimit = [&] { sqlite3_progress_handler(db_, 0, nullptr, nullptr); };
    if (!Step(statement.get(), on_row)) Blame(scope);
  }
  scope.keyword = outer_keyword;
  if (scope.changes_schema) ForgetStatements();
}

absl::StatusOr<SqlRows> SqlRunner::RunForClient(const std::string& text) {
  SqlRows rows;
  size_t bytes = 0;
  const bool was_from_client = std::exchange(scope_->is_from_client, true);
  RunScript(text, [&](sqlite3_stmt* statement) {
    rows.push_back(CurrentSqlRow(statement));
    for (const SqlValue& value : rows.back()) bytes += kSqlValueBytes + value.text().size();
    if (bytes > kClientRowsBytesMax) scope_->Refuse("the rows take more than 64 MiB");
  });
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

}  // namespace quorate::databases
