// File: quorum/snapshot_copy.h
//
// Copies any peer's snapshot for a repair. Unlike the core's download from the leader, the copy needs no leader and
// doesn't replace the log, whose later batches may be last copies. One thread at a time uses each object.
#ifndef QUORATE_QUORUM_SNAPSHOT_COPY_H_
#define QUORATE_QUORUM_SNAPSHOT_COPY_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "quorate/storage.h"
#include "quorum/repair_link.h"
#include "storage/snapshot_format.h"

namespace quorate::quorum {

// Asks for the pieces.
class SnapshotCopy {
 public:
  explicit SnapshotCopy(RepairLink& link) : link_(link) {}

  // The copy begins in the next round, because another peer may still send the batches, which are cheaper.
  void Offer(NodeId peer, LogPosition id);
  // Repeats the request, and gives a silent peer up.
  void NextRound();
  // Whether `response` has the awaited piece. If so, the caller writes it, and then calls Continue or Cancel.
  bool Takes(const RepairResponse& response);
  void Continue();
  void Cancel() { request_.reset(); }

 private:
  RepairLink& link_;
  NodeId peer_ = kNoNode;
  std::optional<RepairRequest> request_;
  int silent_rounds_ = 0;
  bool writing_ = false;
};

// Writes the pieces. Blocks.
class SnapshotCopyWriter {
 public:
  // Returns true when the file is complete, has the sender's digest, and is durable.
  absl::StatusOr<bool> Write(SnapshotStore* store, uint64_t position, const raft::SnapshotChunk& chunk);
  void Discard() { writer_.reset(); }

 private:
  std::unique_ptr<SnapshotWriter> writer_;
  SnapshotInfo info_;
  storage::SnapshotDigest digest_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_SNAPSHOT_COPY_H_
