// File: quorum/flow/slow_leader.h
//
// Detects a leader whose disk or state machine stays much slower than that of a ready voter (M-72). A hang is a lag
// that grows.
//
// The leader compares itself ten times a second, and keeps a balance. Time in which it is slow adds to the
// balance, and other time is deducted. It hands over when the balance reaches its patience. A stall of the process
// counts as one comparison, so a hiccup deposes nobody.
//
// A state machine is slow while it lags or is saturated. The successor must have been ready at every comparison since
// the balance was zero: it isn't busy (raft/candidacy.h), and has spare time. Under equal overload none has, so the
// leader stays.
//
// Leading may itself be what makes a replica slow, for example through the callbacks of its proposals. Every successor
// then hands over too. The patience therefore grows with each attempt, unless the successors have led for much longer.
//
// It reads no clock, and uses the time of the core's last event. Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_FLOW_SLOW_LEADER_H_
#define QUORATE_QUORUM_FLOW_SLOW_LEADER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "raft/engine_core.h"

namespace quorate::quorum {

enum class SlowPart : uint8_t { kDisk, kStateMachine };

class SlowLeader {
 public:
  // What the engine knows of the state machines' load. A comparison asks only when it needs the answer.
  struct Load {
    // Whether this leader refuses proposals while its state machine hardly rests. It is then slow even without a lag,
    // but only beside a voter with spare time.
    absl::FunctionRef<bool()> is_saturated;
    // Whether that voter's state machine rests for most of the time. With nullopt, only its busy bit counts.
    absl::FunctionRef<std::optional<bool>(const ReplicaKey&)> has_spare_time;
  };

  SlowLeader(const ReplicaKey& self, const QuorumTimeouts& timeouts)
      : self_(self),
        watches_apply_(timeouts.apply_stall > absl::ZeroDuration()),
        slow_write_(timeouts.disk_stall / 6) {}

  // Call it after the core's events, and before its TakeEffects. A result means that a hand-over has begun.
  std::optional<SlowPart> Step(raft::EngineCore& core, const Load& load);
  // When the core needs a Tick, because a comparison may find this leader slow. It applies in a group's sleep too.
  [[nodiscard]] Instant NextDeadline(const raft::EngineCore& core) const;

 private:
  // Returns the slow part once the patience is used up.
  std::optional<SlowPart> Compare(const raft::EngineCore& core, const raft::LeaderVitals& own, const Load& load);
  [[nodiscard]] std::optional<SlowPart> FindSlowPart(const raft::LeaderVitals& own, const Load& load) const;
  void DropUnreadyVoters(const raft::EngineCore& core, const raft::LeaderVitals& own, const Load& load,
                         std::optional<SlowPart> slow);
  void BeginEpoch(Epoch epoch, Instant now);

  ReplicaKey self_;
  bool watches_apply_;
  absl::Duration slow_write_;

  Instant compared_at_;
  Epoch epoch_;  // at the last comparison
  absl::Duration balance_;
  std::vector<ReplicaKey> faster_voters_;
  int attempts_ = 0;
  int futile_attempts_ = 0;  // since the last one that has helped
  Epoch attempted_in_;
  Instant attempted_at_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_SLOW_LEADER_H_
