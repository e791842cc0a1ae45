// File: service/databases/sqlite/read_connection.h
//
// A read-only connection for views. Its SQL has the permissions of a client's read, and SQLite's own functions.
//
// One thread at a time uses it. Any thread may call Interrupt.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_READ_CONNECTION_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_READ_CONNECTION_H_

#include <atomic>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "quorate/sqlite_state_machine.h"
#include "service/databases/sqlite/connection.h"
#include "service/databases/sqlite/scope.h"
#include "service/databases/sqlite/statement_cache.h"

namespace quorate::databases {

class ReadConnection {
 public:
  // Calls `options.set_up`.
  static absl::StatusOr<std::unique_ptr<ReadConnection>> Open(const SqliteOptions& options, int32_t applied_migrations);

  [[nodiscard]] sqlite3* db() const { return db_.get(); }

  // Fixes the state that the following calls see: that of the last commit.
  absl::Status Begin();
  // Returns whether the connection can serve another view.
  bool End();
  // Ends the running call, and all later ones.
  void Interrupt();
  // Whether a call has found the file damaged.
  [[nodiscard]] bool has_met_damage() const { return has_met_damage_; }

  // As in SqliteView.
  absl::StatusOr<SqlRows> RunOne(const std::string& text, absl::Span<const SqlValue> parameters);
  absl::StatusOr<SqlRows> RunForClient(const std::string& text);
  absl::StatusOr<std::string> Digest();

 private:
  void InstallRules();
  absl::Status FollowKey();
  [[nodiscard]] absl::Status CheckInTransaction() const;
  absl::StatusOr<SqlRows> CollectRows(bool is_from_client, absl::FunctionRef<absl::Status(SqlRows*)> body);
  absl::StatusOr<SqliteStatement> Prepare(const char* text, const char** rest);
  absl::Status Step(sqlite3_stmt* statement, SqlRows* rows);
  absl::Status Failure();

  int32_t client_steps_max_ = 0;
  int steps_per_tick_ = 0;
  std::atomic<bool> is_interrupted_{false};
  bool has_met_damage_ = false;
  bool has_exact_maths_ = false;
  SqlRows schema_version_;  // at the last Begin; the first one drops what SQLite has parsed before set_up had run
  SqlRows data_version_;
  bool has_read_settings_ = false;  // of a full-text index, since the virtual tables were connected
  // These three describe the running call of the application.
  SqlScope* scope_ = nullptr;
  int64_t steps_ = 0;
  size_t row_bytes_ = 0;
  SqliteConnection db_;
  StatementCache statements_;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_READ_CONNECTION_H_
