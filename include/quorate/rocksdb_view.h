// File: quorate/rocksdb_view.h
//
// One committed state of a RocksDbStateMachine, for long reads beside Apply (docs/manual/databases.md):
//
//   absl::StatusOr<quorate::RocksDbView> view = member.Read([&] { return database.View(); });
//   if (view.ok()) status = view->Scan("", print);   // on this thread, while writes go on
//
// A view is a snapshot. It ends when its last copy is destroyed, or when the database revokes it. Running scans then
// stop, and they and all later calls fail with one of these reasons:
//   kNotCaughtUp   another member's checkpoint replaces the database
//   kDiskFull      the disk has reached its reserve
//   kShuttingDown  the node stops, or the state machine is destroyed. A view may outlive both
//
// A view keeps working through writes, snapshots, backups and checkpoints. A compaction filter and FIFO compaction drop
// data even if a view shows them. RocksDB's inplace_update_support rules out views, and also ScanBackward outside of
// them.
//
// Link quorate::rocksdb. Thread-safe. ApplyRecord must not use a view.
#ifndef QUORATE_ROCKSDB_VIEW_H_
#define QUORATE_ROCKSDB_VIEW_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/language.h"

namespace quorate {
namespace rocks {
class SnapshotReader;
}  // namespace rocks

class RocksDbView {
 public:
  // It may block, and may use the view. Its arguments are valid until it returns, also after a revocation.
  using Visit = absl::FunctionRef<bool(absl::string_view key, absl::string_view value)>;

  // An empty view, whose calls fail.
  RocksDbView() = default;

  // As RocksDbStateMachine's calls of the same names.
  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const;
  absl::Status Scan(absl::string_view first, Visit visit) const;
  absl::Status ScanBackward(absl::string_view last, Visit visit) const;
  absl::StatusOr<std::optional<std::string>> GetIn(absl::string_view family, absl::string_view key) const;
  absl::Status ScanIn(absl::string_view family, absl::string_view first, Visit visit) const;
  absl::Status ScanBackwardIn(absl::string_view family, absl::string_view last, Visit visit) const;

 private:
  friend class RocksDbStateMachine;

  std::shared_ptr<rocks::SnapshotReader> reader_;
};

}  // namespace quorate

#endif  // QUORATE_ROCKSDB_VIEW_H_
