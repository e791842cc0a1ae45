// File: service/databases/sqlite/runner.h
//
// Runs the application's SQL, and turns each error into a verdict by its cause: the data, the program or the machine
// (errors.h). Only the apply thread uses it.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_RUNNER_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_RUNNER_H_

#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "service/databases/sqlite/connection.h"
#include "service/databases/sqlite/errors.h"
#include "service/databases/sqlite/files.h"
#include "service/databases/sqlite/functions.h"
#include "service/databases/sqlite/row_hashes.h"
#include "service/databases/sqlite/scope.h"
#include "service/databases/sqlite/statement_cache.h"
#include "service/databases/sqlite/virtual_tables.h"

namespace quorate::databases {

// Adds the size of `row` to `*bytes`, and refuses the scope if a client may not have so many. Any thread may call it.
void CountClientRow(SqlScope& scope, const SqlRow& row, size_t* bytes);

class SqlRunner {
 public:
  using Bind = absl::FunctionRef<int(sqlite3_stmt*)>;  // returns SQLite's code
  using OnRow = absl::FunctionRef<void(sqlite3_stmt*)>;

  SqlRunner(SqliteFiles* files, int32_t client_steps_max)
      : files_(files),
        db_(files->db()),
        client_steps_max_(client_steps_max),
        codes_(db_),
        functions_(db_, &scope_),
        row_hashes_(db_, &scope_) {}

  // Calls `body`, whose SQL follows the rules of `scope`, and leaves the verdict there.
  void Within(SqlScope& scope, absl::FunctionRef<void()> body);
  [[nodiscard]] bool is_within_scope() const { return scope_ != nullptr; }

  // For each Open, and when the key comes (logged_key.h). Empty: the database has none.
  absl::Status SetKey(const std::string& key);
  [[nodiscard]] bool has_key() const { return !key_.empty(); }
  // For a scope that has ended, and whose changes are kept.
  absl::StatusOr<uint64_t> HashOfChanges(const SqlScope& scope);

  absl::Status RunOne(const std::string& text, Bind bind, OnRow on_row);
  // These two need a scope. A statement that can't be prepared refuses it.
  // `before_step` gets each prepared statement. Its own SQL follows no rules, and it may refuse the scope.
  void RunScript(const std::string& text, OnRow on_row, OnRow before_step);
  absl::StatusOr<SqlRows> RunForClient(const std::string& text);
  // For the library's recurring statements, outside of a scope.
  absl::Status RunOwn(const std::string& text, absl::Span<const SqlValue> parameters = {});

  // As RunOwn, for a query.
  absl::StatusOr<bool> FindsOwn(const std::string& text);
  // Full-text indexes write their changes only when a savepoint begins or the transaction commits. This makes them
  // write now, while an error can still refuse `scope`. It leaves a savepoint, unless it fails.
  void BeginFlushingSavepoint(SqlScope& scope);
  // The same without a savepoint.
  void FlushVirtualTables(SqlScope& scope);
  [[nodiscard]] ExtendedSqlCodes& codes() { return codes_; }

  // Puts the connection's last error into the verdict of `scope`.
  void Blame(SqlScope& scope);
  // Must follow whatever may have changed the schema outside of a scope.
  void ForgetSchema();
  // Must follow a rollback, outside of a scope. A full-text index may keep settings that the rollback has undone.
  absl::Status ReconnectVirtualTables();
  // The same whatever has happened, so that the connection is like a new one.
  absl::Status Reconnect();

 private:
  void SetAuthorizer();
  absl::Status InstallRules();
  absl::Status ReadSchemaIfDue();
  absl::Status ReadVirtualTablesIfDue();
  void RefuseAutomerge(SqlScope& scope);
  [[nodiscard]] bool IsMistakeInScope() const;
  void ForgetStatements();
  [[nodiscard]] bool MustCheckVocabularies() const;
  // For the statement that was prepared last.
  void CheckPrepared(sqlite3_stmt* statement);
  absl::StatusOr<SqliteStatement> PrepareOne(const std::string& text);
  bool Step(sqlite3_stmt* statement, OnRow on_row);
  bool EnlistVirtualTables();
  absl::Status Failure();
  absl::Status FailureToPrepare();
  absl::Status FailureOfCached(const std::string& text);

  SqliteFiles* const files_;
  sqlite3* const db_;
  const int32_t client_steps_max_;
  SqlScope* scope_ = nullptr;
  bool has_rules_ = false;
  bool must_read_schema_ = false;
  bool may_have_configured_ = true;              // a full-text index, since the last record began
  std::optional<VirtualTables> virtual_tables_;  // unknown from a change of the schema until the next record
  TableUses uses_;                               // since the last prepare began, if MustCheckVocabularies
  ExtendedSqlCodes codes_;
  SqlFunctions functions_;
  RowHashes row_hashes_;
  std::string key_;
  // SQLite authorizes a statement when it is prepared, so a record can't use one that a read has left.
  StatementCache scoped_, unscoped_, own_;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_RUNNER_H_
