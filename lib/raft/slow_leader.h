// File: raft/slow_leader.h
//
// Detects a leader whose disk or state machine stays much slower than that of a ready voter (M-72). A hang is a lag
// that grows.
//
// The leader compares itself ten times a second, and keeps a balance. Time in which it is slow adds to the
// balance, and other time is deducted. It hands over when the balance reaches its patience. A stall of the process
// counts as one comparison, so a hiccup deposes nobody.
//
// A state machine is slow while it lags or is saturated. The successor must have been ready at every comparison since
// the balance was zero: it isn't busy (candidacy.h), and has spare time. Under equal overload none has, so the leader
// stays.
//
// Leading may itself be what makes a replica slow, for example through the callbacks of its proposals. Every successor
// then hands over too. The patience therefore grows with each attempt, unless the successors have led for much longer.
#ifndef QUORATE_RAFT_SLOW_LEADER_H_
#define QUORATE_RAFT_SLOW_LEADER_H_

#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "raft/candidacy.h"
#include "raft/core_state.h"

namespace quorate::raft {

class SlowLeader {
 public:
  SlowLeader(const CoreState& state, Candidacy& candidacy) : state_(state), candidacy_(candidacy) {}

  // Call it at each event of a leader. A result means that the leader should hand over to one of faster_voters().
  std::optional<SlowPart> Compare(const Leader& role);
  [[nodiscard]] const std::vector<ReplicaKey>& faster_voters() const { return faster_voters_; }
  // When a comparison may next find this leader slow. It applies in a group's sleep too.
  [[nodiscard]] Instant Deadline() const;

 private:
  [[nodiscard]] std::optional<SlowPart> FindSlowPart(const Leader& role) const;
  [[nodiscard]] bool IsReady(const Leader& role, const ReplicaKey& voter, std::optional<SlowPart> slow) const;
  [[nodiscard]] bool Lags() const;
  void BeginEpoch();

  const CoreState& state_;
  Candidacy& candidacy_;

  const absl::Duration slow_write_ = state_.timing.DiskStall() / 6;
  Instant compared_at_;
  Epoch epoch_;  // at the last comparison
  absl::Duration balance_;
  std::vector<ReplicaKey> faster_voters_;
  int attempts_ = 0;
  int futile_attempts_ = 0;  // since the last one that has helped
  Epoch attempted_in_;
  Instant attempted_at_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_SLOW_LEADER_H_
