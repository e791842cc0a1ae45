// File: multiraft/groups/host_roll.h
//
// Carries the roll calls of hosts (base/roll.h). One question covers all groups of a host, and wakes none of them.
//
// Thread-safe.
#ifndef QUORATE_MULTIRAFT_GROUPS_HOST_ROLL_H_
#define QUORATE_MULTIRAFT_GROUPS_HOST_ROLL_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/roll.h"
#include "multiraft/groups/group_port.h"
#include "multiraft/health/refill.h"
#include "multiraft/links/bundle.h"

namespace quorate::multiraft {

class HostRoll {
 public:
  // All pointers outlive it.
  struct Parts {
    const Ports* ports = nullptr;
    Refill* refill = nullptr;
    Clock* clock = nullptr;
    Executor* work = nullptr;  // may wait for the groups' strands
    IncarnationId process = {};
    std::function<std::vector<HealthProblem>()> own = {};  // from a new survey
    std::function<void()> on_new_clock = {};
  };
  explicit HostRoll(Parts parts) : parts_(std::move(parts)) {}

  // The result includes this host's own problems. It waits for the groups' strands.
  RollResult Call();
  // Asks what a new disk is owed. Call it on `work`.
  void Upkeep();
  // The groups stamp their records by these readings (quorum/writes/voter_clocks.h). So neither the question nor its
  // answer waits for `work`.
  void ReadClocks();
  void ReadClocksIfDue();
  void Receive(const Envelope& envelope, absl::string_view contents);
  [[nodiscard]] const Roll& roll() const { return *roll_; }

 private:
  enum class Wish : uint8_t { kClock = 0, kProblems = 1, kOwed = 2 };
  struct Question {
    IncarnationId process;
    Instant asked_at;
    std::vector<NodeId> linked;  // the hosts that are up for the asker
  };

  // Returns the hosts that it has asked.
  std::vector<ReplicaKey> Ask(Instant now, Wish wish);
  void Answer(NodeId asker, Wish wish);
  void Send(NodeId host, EnvelopeKind kind, IncarnationId asker, absl::string_view bytes);

  const Parts parts_;
  const std::shared_ptr<Roll> roll_ = std::make_shared<Roll>();
  Mutex mutex_;
  // A newer question replaces one that waits, because its answer serves both.
  std::map<std::pair<NodeId, Wish>, Question> waiting_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_GROUPS_HOST_ROLL_H_
