#include "service/databases/sqlite/read_connection.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "service/databases/sqlite/clock.h"
#include "service/databases/sqlite/digest.h"
#include "service/databases/sqlite/errors.h"
#include "service/databases/sqlite/exact_maths.h"
#include "service/databases/sqlite/logged_key.h"
#include "service/databases/sqlite/permissions.h"
#include "service/databases/sqlite/runner.h"
#include "service/databases/sqlite/settings.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

constexpr int kViewStepsPerTick = 1000;
// Only another process can hold a lock that a reader waits for.
constexpr int kViewBusyMs = 1000;

bool ShowsSqliteDamage(sqlite3* db) { return CauseOfSqlError(sqlite3_extended_errcode(db)) == SqlCause::kDamage; }

}  // namespace

absl::StatusOr<std::unique_ptr<ReadConnection>> ReadConnection::Open(const SqliteOptions& options,
                                                                     int32_t applied_migrations) {
  const std::string path = options.directory + kSqliteFile;
  auto connection = std::make_unique<ReadConnection>();
  sqlite3* db = nullptr;
  const int flags = SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE;
  const int code = sqlite3_open_v2(path.c_str(), &db, flags, ClockVfsName());
  connection->db_.reset(db);
  if (code != SQLITE_OK) return absl::InternalError(absl::StrCat("SQLite: ", path, ": ", sqlite3_errmsg(db)));
  // This may be the last connection to close, when the write-ahead log's name belongs to another state machine.
  sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
  sqlite3_busy_timeout(db, kViewBusyMs);
  if (options.set_up) {
    if (absl::Status set = options.set_up(db); !set.ok()) return set;
  }
  const auto applied = absl::MakeConstSpan(options.migrations).first(static_cast<size_t>(applied_migrations));
  if (absl::Status switched = SqlSwitches(db).Follow(applied); !switched.ok()) return switched;
  connection->client_steps_max_ = options.client_steps_max;
  connection->InstallRules();
  return connection;
}

void ReadConnection::InstallRules() {
  const auto authorize = [](void* self, int action, const char* first, const char* second, const char* database,
                            const char*) {
    auto& connection = *static_cast<ReadConnection*>(self);
    if (action == SQLITE_READ && IsNamedAsFts5Settings(first)) connection.has_read_settings_ = true;
    SqlScope* const scope = connection.scope_;
    return scope == nullptr ? SQLITE_OK : AuthorizeSql(*scope, action, first, second, database);
  };
  const auto tick = [](void* self) {
    auto& connection = *static_cast<ReadConnection*>(self);
    // SQLite forgets an interrupt that comes between two statements.
    if (connection.is_interrupted_) return 1;
    SqlScope* const scope = connection.scope_;
    if (scope == nullptr || !scope->is_from_client || connection.client_steps_max_ <= 0) return 0;
    connection.steps_ += connection.steps_per_tick_;
    if (connection.steps_ <= connection.client_steps_max_) return 0;
    scope->Refuse("the SQL takes more than client_steps_max steps");
    return 1;
  };
  steps_per_tick_ = client_steps_max_ > 0 ? std::min(client_steps_max_, kViewStepsPerTick) : kViewStepsPerTick;
  sqlite3_set_authorizer(db(), authorize, this);
  sqlite3_progress_handler(db(), steps_per_tick_, tick, this);
  sqlite3_db_config(db(), SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
  sqlite3_extended_result_codes(db(), 1);
}

absl::Status ReadConnection::Begin() {
  if (absl::Status begun = ExecSqlite(db(), "BEGIN"); !begun.ok()) return begun;
  // BEGIN alone fixes nothing. This pragma reads the file, and leaves parsing the schema to the holder's thread.
  const absl::StatusOr<SqlRows> version = QuerySqlite(db(), "PRAGMA main.schema_version");
  if (!version.ok()) return version.status();
  const absl::StatusOr<SqlRows> data_version = QuerySqlite(db(), "PRAGMA main.data_version");
  if (!data_version.ok()) return data_version.status();
  // SQLite checks its copy of the schema for most statements, but not for all.
  const bool has_other_schema = std::exchange(schema_version_, *version) != *version;
  // FTS5 notices changed settings only after a search has taken its rank from the old ones, which it then frees.
  const bool has_other_data = std::exchange(data_version_, *data_version) != *data_version;
  if (!has_other_schema && !(has_other_data && has_read_settings_)) return absl::OkStatus();
  has_read_settings_ = false;
  statements_.Clear();
  return ExecSqlite(db(), "PRAGMA writable_schema = RESET");
}

bool ReadConnection::End() { return !is_interrupted_ && !has_met_damage_ && ExecSqlite(db(), "ROLLBACK").ok(); }

// The progress handler doesn't run within one step, and a step such as count(*) can read a whole table.
void ReadConnection::Interrupt() {
  is_interrupted_ = true;
  sqlite3_interrupt(db());
}

// SQLite ends a transaction after some errors of the machine. The next statement would see a later state.
absl::Status ReadConnection::CheckInTransaction() const {
  if (IsInTransaction(db())) return absl::OkStatus();
  return absl::InternalError("SQLite: an earlier error has ended this view");
}

absl::Status ReadConnection::Failure() {
  const SqlEvidence evidence{SqliteFileFailures() != scope_->file_failures, !scope_->refusal.ok()};
  if (CauseOfSqlError(sqlite3_extended_errcode(db()), evidence) == SqlCause::kData) {
    scope_->Refuse(sqlite3_errmsg(db()));
    return scope_->verdict();
  }
  has_met_damage_ |= ShowsSqliteDamage(db());
  return SqliteError(db());
}

// The statement is null if the text has none.
absl::StatusOr<SqliteStatement> ReadConnection::Prepare(const char* text, const char** rest) {
  SqliteStatement statement = PrepareSqlite(db(), text, rest);
  if (statement == nullptr && SqliteCode(db()) != SQLITE_OK) {
    const bool is_programs = !scope_->is_from_client && scope_->verdict().ok() && IsSqlMistake(db());
    return is_programs ? absl::InvalidArgumentError(SqliteError(db()).message()) : Failure();
  }
  if (statement != nullptr) CheckSqlStatement(*scope_, statement.get());
  if (!scope_->verdict().ok()) return scope_->verdict();
  return statement;
}

absl::Status ReadConnection::Step(sqlite3_stmt* statement, SqlRows* rows) {
  int code = sqlite3_step(statement);
  for (; code == SQLITE_ROW; code = sqlite3_step(statement)) {
    rows->push_back(CurrentSqlRow(statement));
    if (SqliteCode(db()) == SQLITE_NOMEM) return Failure();  // the row lacks a value
    if (scope_->is_from_client) CountClientRow(*scope_, rows->back(), &row_bytes_);
    if (!scope_->verdict().ok()) return scope_->verdict();
  }
  return code == SQLITE_DONE ? absl::OkStatus() : Failure();
}

// A view must compute what the records have stored, or a search in an index would miss it.
absl::Status ReadConnection::FollowKey() {
  if (has_exact_maths_) return absl::OkStatus();
  const absl::StatusOr<LoggedKey> key = ReadLoggedKey(db());
  if (!key.ok()) has_met_damage_ |= ShowsSqliteDamage(db());
  if (!key.ok() || key->bytes.empty()) return key.status();
  statements_.Clear();
  absl::Status installed = InstallExactMaths(db());
  has_exact_maths_ = installed.ok();
  return installed;
}

absl::StatusOr<SqlRows> ReadConnection::CollectRows(bool is_from_client,
                                                    absl::FunctionRef<absl::Status(SqlRows*)> body) {
  if (absl::Status open = CheckInTransaction(); !open.ok()) return open;
  if (scope_ != nullptr) return absl::FailedPreconditionError("SQLite: a function must not use the view that calls it");
  if (absl::Status followed = FollowKey(); !followed.ok()) return followed;
  SqlScope scope{SqlScope::Kind::kRead};
  scope.is_from_client = is_from_client;
  scope_ = &scope;
  steps_ = 0;
  row_bytes_ = 0;
  const absl::Cleanup leave = [this] { scope_ = nullptr; };
  SqlRows rows;
  if (absl::Status ran = body(&rows); !ran.ok()) return ran;
  return rows;
}

absl::StatusOr<SqlRows> ReadConnection::RunOne(const std::string& text, absl::Span<const SqlValue> parameters) {
  return CollectRows(/*is_from_client=*/false, [&](SqlRows* rows) {
    absl::StatusOr<SqliteStatement> prepared = statements_.Take(text);
    const char* rest = "";
    if (*prepared == nullptr) prepared = Prepare(text.c_str(), &rest);
    if (!prepared.ok()) return prepared.status();
    sqlite3_stmt* const statement = prepared->get();
    if (statement == nullptr || !FirstSqlToken(rest).empty() || text.find('\0') != std::string::npos) {
      return absl::InvalidArgumentError("SQLite: RunSql takes exactly one statement");
    }
    if (sqlite3_bind_parameter_count(statement) != std::ssize(parameters)) {
      return absl::InvalidArgumentError("SQLite: the statement has another number of parameters");
    }
    absl::Status status = BindSqlValues(statement, parameters) == SQLITE_OK ? Step(statement, rows) : Failure();
    if (status.ok() && IsRowKeyword(FirstSqlToken(text.c_str()))) statements_.Put(text, *std::move(prepared));
    return status;
  });
}

absl::StatusOr<SqlRows> ReadConnection::RunForClient(const std::string& text) {
  return CollectRows(/*is_from_client=*/true, [&](SqlRows* rows) {
    // SQLite would stop there, perhaps before a WHERE.
    if (text.find('\0') != std::string::npos) scope_->Refuse("the text has a NUL byte");
    absl::Status status = scope_->verdict();
    for (const char* rest = text.c_str(); *rest != '\0' && status.ok();) {
      if (is_interrupted_) return absl::CancelledError();
      const absl::StatusOr<SqliteStatement> statement = Prepare(rest, &rest);
      status = statement.ok() && *statement != nullptr ? Step(statement->get(), rows) : statement.status();
    }
    return status;
  });
}

absl::StatusOr<std::string> ReadConnection::Digest() {
  if (absl::Status open = CheckInTransaction(); !open.ok()) return open;
  sqlite3_db_release_memory(db());  // a cached page would hide a change in the file, which a copy takes along
  absl::StatusOr<std::string> digest = DigestSqlite(db());
  if (!digest.ok()) has_met_damage_ |= ShowsSqliteDamage(db());
  return digest;
}

}  // namespace quorate::databases
