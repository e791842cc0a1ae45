// File: quorum/writes/voter_clocks.h
//
// Chooses the time with which a leader stamps a batch (M-112). The time in records never falls, so one stamp that is
// years ahead would expire everything, and then stop the time for years. Each member therefore asks the voters for
// their wall clocks, and already knows their median when it is elected. A host asks once for all its groups.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_VOTER_CLOCKS_H_
#define QUORATE_QUORUM_WRITES_VOTER_CLOCKS_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/roll.h"
#include "quorum/context/engine_context.h"
#include "quorum/context/side_link.h"

namespace quorate::quorum {

class VoterClocks {
 public:
  VoterClocks(EngineContext& context, SideLink& link, Roll& roll);

  // Returns 0 while HoldsRecords is true.
  [[nodiscard]] int64_t StampMs() const;
  // Records wait until the clocks of a majority are known: after a start, and after the voters have changed. They
  // would otherwise get the last record's time, and the next one would end every lease that they have renewed.
  [[nodiscard]] bool HoldsRecords() const;
  void Listen();
  void OnTime(Instant now);
  void AfterEvents();

 private:
  [[nodiscard]] bool Asks() const { return &readings_ == &own_roll_ && context_.options.may_vote; }
  [[nodiscard]] bool Votes(NodeId node) const;
  [[nodiscard]] std::optional<absl::Time> Median(absl::Time own) const;
  void Ask(NodeId peer);
  void AskVoters(Instant now);
  void Receive(const SideMessage& message);

  EngineContext& context_;
  SideLink& link_;
  Roll& own_roll_;
  const Roll& readings_;  // that one, or the host's
  Instant next_round_;
  size_t asked_voters_ = 0;  // their number at the last round
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_VOTER_CLOCKS_H_
