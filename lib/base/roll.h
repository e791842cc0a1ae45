// File: base/roll.h
//
// What a member or host has heard in its roll calls (docs/internals/health.md). It asks its peers what keeps each from
// counting as a copy. Only an answer to that question or a later one counts, so a peer that has just died is missed at
// once. The answers also bring the peers' clocks.
//
// Thread-safe.
#ifndef QUORATE_BASE_ROLL_H_
#define QUORATE_BASE_ROLL_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/little_endian.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/health.h"
#include "quorate/types.h"

namespace quorate {

// The kind of problem that stands for an answer until it has come.
inline constexpr char kSilentProblem[] = "voter_silent";

// Returns what one roll call has found so far, without blocking. It may outlive whoever has made it.
using RollResult = std::function<std::vector<HealthProblem>()>;

struct RollAnswer {
  Instant asked_at = {};  // by the asker's clock
  absl::Time wall = {};
  std::optional<std::string> causes = {};  // of the problems that block the next stop; unset if they weren't asked for

  void AppendTo(std::string* bytes) const;
  static RollAnswer Take(ByteReader* in);
};

struct ClockReading {
  Instant at;  // by the own clock
  absl::Time wall;

  [[nodiscard]] absl::Time WallAt(Instant now) const { return wall + (now - at); }
};

class Roll : public std::enable_shared_from_this<Roll> {
 public:
  // The result begins with `found`.
  RollResult Expect(Instant asked_at, std::vector<ReplicaKey> peers, std::vector<HealthProblem> found = {});
  // The caller bounds the number of peers. Returns whether this is the first reading of that peer's clock.
  bool Note(Instant now, const ReplicaKey& peer, const RollAnswer& answer);
  // The last reading of the peer's wall clock, however old it is.
  [[nodiscard]] std::optional<ClockReading> ClockOf(NodeId peer) const;
  // Reports if most peers disagree with the own wall clock.
  [[nodiscard]] std::optional<HealthProblem> CheckClock(Clock& clock) const;

 private:
  struct Peer {
    std::optional<Instant> asked_at;  // of the question that `replica` and `causes` answer
    ReplicaKey replica;
    std::string causes;
    std::optional<ClockReading> clock;
  };

  [[nodiscard]] std::optional<HealthProblem> Judge(Instant asked_at, const ReplicaKey& seat) const;

  mutable Mutex mutex_;
  std::map<NodeId, Peer> peers_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate

#endif  // QUORATE_BASE_ROLL_H_
