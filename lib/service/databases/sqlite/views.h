// File: service/databases/sqlite/views.h
//
// The views of one SQLite database: the pool of their connections, their number, and the write-ahead log that they
// keep from being written back (docs/internals/views.md).
//
// Any thread may call Revoke. Only the apply thread calls the rest.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_VIEWS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_VIEWS_H_

#include <memory>

#include "quorate/sqlite_state_machine.h"
#include "quorate/sqlite_view.h"
#include "service/databases/open_views.h"
#include "service/databases/sqlite/files.h"

namespace quorate::databases {

class ReadConnectionPool;

class SqliteViews {
 public:
  explicit SqliteViews(const SqliteOptions* options);
  ~SqliteViews();
  SqliteViews(const SqliteViews&) = delete;
  SqliteViews& operator=(const SqliteViews&) = delete;

  // These two need the member's own connection to be outside of a transaction.
  absl::StatusOr<SqliteView> Take(SqliteFiles& files, int32_t applied_migrations);
  // Null if a view's digest could differ from the member's.
  absl::StatusOr<DeferredAnswer> CaptureDigest(SqliteFiles& files, int32_t applied_migrations);

  void Revoke(const absl::Status& cause) { open_->RevokeAll(cause); }
  // Also closes all connections. One with a running call closes when that ends, which AwaitClosed waits for.
  void Close(const absl::Status& cause);
  void AwaitClosed() { open_->AwaitNone(absl::Milliseconds(kSqliteBusyMs)); }

  // Follows each commit.
  void LimitLog(SqliteFiles& files);
  // Precedes each probe. It closes the connections that no view has needed since the last one.
  void Tend(SqliteFiles& files);

 private:
  absl::StatusOr<SqliteView> TakeWithSpare(int64_t spare, SqliteFiles& files, int32_t applied_migrations);

  const SqliteOptions* const options_;
  const std::shared_ptr<OpenViews> open_ = std::make_shared<OpenViews>();
  const std::shared_ptr<ReadConnectionPool> pool_;
  int32_t pooled_migrations_ = 0;    // the schema for which the pool's connections were opened
  uint64_t first_log_bytes_ = 0;     // the log's smallest size since a moment without views
  absl::Status awaited_write_back_;  // why LimitLog has revoked the views, until such a moment
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_VIEWS_H_
