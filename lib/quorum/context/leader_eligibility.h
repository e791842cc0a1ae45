// File: quorum/context/leader_eligibility.h
//
// The faults with which a replica still commits, but can't serve a leader's clients. While one of them holds, the
// replica has priority 0, as with a full disk: it hands over to a voter that has a priority, and leads on if none has.
//
// Any thread may call Set, which never runs the engine's strand. The rest runs on the strand.
#ifndef QUORATE_QUORUM_CONTEXT_LEADER_ELIGIBILITY_H_
#define QUORATE_QUORUM_CONTEXT_LEADER_ELIGIBILITY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "quorate/quorum_node.h"

namespace quorate::quorum {

struct EngineContext;

enum class Ineligibility : uint8_t {
  kCertificateExpired,
  kReadersHang,  // its own queries hold all the readers that it may use
  kNoReader,     // a query has found no reader; this one ends by itself, because clients don't ask a follower
};

class LeaderEligibility {
 public:
  // `on_change` runs on the strand, after each change of is_ineligible.
  LeaderEligibility(EngineContext& context, std::function<void()> on_change)
      : context_(context), on_change_(std::move(on_change)) {}

  void Set(Ineligibility reason, bool holds);
  [[nodiscard]] bool is_ineligible() const { return is_ineligible_; }

 private:
  struct Period {
    Instant from;
    Instant until;
  };

  void Note(Ineligibility reason, bool holds);
  void Review();

  EngineContext& context_;
  const std::function<void()> on_change_;
  std::map<Ineligibility, Period> periods_;
  Instant review_at_ = Instant::Infinite();
  bool is_ineligible_ = false;
};

// LeaderEligibility::Set of a node from QuorumNode::Create.
void SetIneligible(QuorumNode& node, Ineligibility reason, bool holds);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_LEADER_ELIGIBILITY_H_
