// File: quorum/writes/voter_clocks.h
//
// Chooses the time with which a leader stamps a batch (M-112). The time in records never falls, so one stamp that is
// years ahead would expire everything, and then stop the time for years. Each member therefore asks the voters for
// their wall clocks, and already knows their median when it is elected.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_VOTER_CLOCKS_H_
#define QUORATE_QUORUM_WRITES_VOTER_CLOCKS_H_

#include <cstdint>
#include <map>

#include "base/roll.h"
#include "quorum/context/engine_context.h"
#include "quorum/context/side_link.h"

namespace quorate::quorum {

class VoterClocks {
 public:
  VoterClocks(EngineContext& context, SideLink& link, Roll& roll) : context_(context), link_(link), roll_(roll) {}

  // Returns 0, which leaves the time where it is, until the clocks of a majority are known.
  [[nodiscard]] int64_t StampMs() const;
  // A new leader lets its records wait for those clocks, for a limited time. The first record after an outage would
  // otherwise have the time from before it, and the next one would end every lease that the first has renewed.
  [[nodiscard]] bool HoldsRecords() const;
  void Ask(NodeId peer);
  void OnTime(Instant now);
  void Listen() {
    link_.Register(
        SideTopic::kClock, [this](const SideMessage& message) { Receive(message); },
        [this](NodeId peer) { Ask(peer); });
  }
  void Receive(const SideMessage& message);

 private:
  struct Reading {
    int64_t wall_ms = 0;
    Instant at;
  };

  [[nodiscard]] bool IsUsed() const;
  [[nodiscard]] bool KnowsMajority() const;
  [[nodiscard]] bool Votes(NodeId node) const;
  [[nodiscard]] int64_t OwnMs() const;

  EngineContext& context_;
  SideLink& link_;
  Roll& roll_;  // reports a wrong clock
  std::map<NodeId, Reading> readings_;
  Instant next_round_;
  Epoch led_epoch_;
  Instant holds_until_;  // in that epoch
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_VOTER_CLOCKS_H_
