// File: quorum/state/snapshots/snapshot_receiver.h
//
// Stores the pieces of a peer's snapshot, for a follower that catches up and for a repair alike. It continues what the
// store has of the same file, also from before a restart (M-23).
//
// All calls block, and come from one thread at a time.
#ifndef QUORATE_QUORUM_STATE_SNAPSHOTS_SNAPSHOT_RECEIVER_H_
#define QUORATE_QUORUM_STATE_SNAPSHOTS_SNAPSHOT_RECEIVER_H_

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/health.h"
#include "quorate/storage.h"

namespace quorate::quorum {

class SnapshotReceiver {
 public:
  // Turns to `info`, and returns how many of its bytes are here. The store drops any other partial snapshot.
  absl::StatusOr<uint64_t> Open(SnapshotStore* store, const SnapshotInfo& info);
  // Like Open, and first appends the piece if it is the next one.
  absl::StatusOr<uint64_t> Take(SnapshotStore* store, const SnapshotInfo& info, uint64_t position,
                                absl::string_view piece);
  // Appends a piece whose sender waits for no result. The next Open or Take reports an error.
  void AppendBehind(absl::string_view piece) { late_failure_ = writer_->Append(piece); }
  // What has arrived stays in the store.
  std::unique_ptr<SnapshotWriter> Close();

  [[nodiscard]] bool Has(const SnapshotInfo& info) const { return writer_ != nullptr && info_ == info; }
  [[nodiscard]] SnapshotWriter& writer() { return *writer_; }

 private:
  SnapshotInfo info_;
  std::unique_ptr<SnapshotWriter> writer_;
  absl::Status late_failure_;
};

inline constexpr char kTransferFailing[] = "transfer_failing";
HealthProblem TransferProblem(absl::string_view cause);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_SNAPSHOTS_SNAPSHOT_RECEIVER_H_
