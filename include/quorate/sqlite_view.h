// File: quorate/sqlite_view.h
//
// One committed state of a SqliteStateMachine, for long reads beside Apply (docs/manual/databases.md):
//
//   absl::StatusOr<quorate::SqliteView> view = member.Read([&] { return database.View(); });
//   if (view.ok()) rows = view->RunSql("SELECT sum(cents) FROM accounts");   // on this thread, while writes go on
//
// A view is an open read transaction on a read-only connection. It ends when its last copy is destroyed, or when the
// database revokes it. Running calls are then interrupted, and they and all later ones fail with one of these reasons:
//   kOverloaded    the write-ahead log has grown by SqliteOptions::view_wal_bytes_max
//   kNotCaughtUp   another member's checkpoint replaces the database
//   kDiskFull      the disk has reached its reserve, or that log has taken a third of its free space
//   kShuttingDown  the node stops, or the state machine is destroyed. A view may outlive both
//
// A view keeps working through writes, snapshots, backups, checkpoints and migrations. It can't write, attach a
// database or set a pragma, and its date functions are SQLite's own.
//
// Link quorate::sqlite. Thread-safe; calls on one view take turns, so take a view for each thread. ApplyRecord must not
// use a view, because each node's shows another moment.
#ifndef QUORATE_SQLITE_VIEW_H_
#define QUORATE_SQLITE_VIEW_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "quorate/sql_value.h"

namespace quorate {
namespace databases {
class SqliteReader;
class SqliteViews;
}  // namespace databases

class SqliteView {
 public:
  // An empty view, whose calls fail.
  SqliteView() = default;

  // Runs one statement, with a parameter for each "?". An error other than a revocation is one of these:
  //   InvalidArgument     The statement can't be prepared, or has another number of parameters.
  //   FailedPrecondition  The data cause it, or the statement would change the database or the connection.
  //   Internal            The machine has failed.
  absl::StatusOr<SqlRows> RunSql(const std::string& statement, absl::Span<const SqlValue> parameters = {}) const;
  // Runs any number of statements that somebody else has written, and returns all their rows. Each mistake in them is
  // FailedPrecondition, and so are more than 64 MiB of rows, and more than SqliteOptions::client_steps_max steps.
  absl::StatusOr<SqlRows> RunClientSql(const std::string& statements) const;

  // The number of the schema that this view shows. Later migrations don't change it.
  [[nodiscard]] int32_t applied_migrations() const { return applied_migrations_; }

 private:
  friend class databases::SqliteViews;

  std::shared_ptr<databases::SqliteReader> reader_;
  int32_t applied_migrations_ = 0;
};

}  // namespace quorate

#endif  // QUORATE_SQLITE_VIEW_H_
