// File: quorum/admin/membership/roll_call.h
//
// Carries a quorum's roll calls (base/roll.h) in side messages. Any replica may ask, and the voters answer.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_ADMIN_MEMBERSHIP_ROLL_CALL_H_
#define QUORATE_QUORUM_ADMIN_MEMBERSHIP_ROLL_CALL_H_

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/roll.h"
#include "quorum/context/engine_context.h"
#include "quorum/context/peer_links.h"
#include "quorum/context/side_link.h"

namespace quorate::quorum {

class RollCall {
 public:
  RollCall(EngineContext& context, PeerLinks& peers, SideLink& link) : context_(context), peers_(peers), link_(link) {}

  // Call it before the start.
  void AnswerWith(std::function<std::vector<HealthProblem>()> own) {
    own_ = std::move(own);
    link_.Register(SideTopic::kRoll, [this](const SideMessage& message) { Receive(message); });
  }

  RollResult Call();
  void AskForClocks();
  void Receive(const SideMessage& message);

  [[nodiscard]] Roll& roll() const { return *roll_; }

 private:
  // Returns the voters that it has asked.
  std::vector<ReplicaKey> Ask(Instant now, bool wants_problems);

  EngineContext& context_;
  PeerLinks& peers_;
  SideLink& link_;
  const std::shared_ptr<Roll> roll_ = std::make_shared<Roll>();
  std::function<std::vector<HealthProblem>()> own_;
};

HealthProblem UnreachableVoter(QuorumOwner owner, NodeId self, const ReplicaKey& voter);
// The same, with the cause and the remedy that the engine knows. Use it on the strand.
HealthProblem UnreachableVoter(const EngineContext& context, const PeerLinks& peers, const ReplicaKey& voter);

// For any thread. An application's own subclass of QuorumNode has no roll call.
RollResult CallRoll(const QuorumNode& node);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_MEMBERSHIP_ROLL_CALL_H_
