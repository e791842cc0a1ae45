// File: raft/committed_prefix.h
//
// Protects a replica's committed records from a majority that was started from older copies (rule M-47;
// docs/internals/protocol.md has the reasoning).
//
// Raft forgets the high watermark at a restart, because every leader has all committed records. A restored leader
// doesn't. So a replica stores how far its log is committed, and halts at each start instead of giving those records
// up.
#ifndef QUORATE_RAFT_COMMITTED_PREFIX_H_
#define QUORATE_RAFT_COMMITTED_PREFIX_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "raft/core_state.h"
#include "raft/roles.h"

namespace quorate::raft {

class CommittedPrefix {
 public:
  CommittedPrefix(CoreState& state, Roles& roles) : state_(state), roles_(roles) {}

  // Reconciles the stored position with the log.
  void Start();
  // The records below this offset are committed. It may be ahead of the high watermark after a restart.
  Offset end() const;
  // Stores the position if it has moved. No message waits for that.
  void Save();
  bool is_unsaved() const { return IsKept() && state_.high_watermark > state_.stored.committed.end; }
  // Stores the fingerprint of the epoch whose first batch the log has just lost.
  void LogTrimmed();
  bool is_saving() const { return !state_.outbox.IsStored(last_store_); }
  void Stored();  // call it when an election state has reached the disk

  // Halts, because the leader lacks committed records. The halt waits until a restart would come to the same result.
  void RefuseLeader(absl::string_view what);
  // Calls RefuseLeader and returns true if the leader's log parts from this one at a committed `offset`.
  bool RefusesCutAt(Offset offset);
  // Calls RefuseLeader and returns true if the leader's snapshot `id` must not replace this log.
  bool RefusesSnapshot(LogPosition id);
  bool is_halting() const { return !halt_cause_.empty(); }

 private:
  bool IsKept() const { return state_.is_bound() && !state_.stored.blank; }
  bool Advance();
  void Store();

  CoreState& state_;
  Roles& roles_;
  uint64_t last_store_ = 0;
  std::string halt_cause_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_COMMITTED_PREFIX_H_
