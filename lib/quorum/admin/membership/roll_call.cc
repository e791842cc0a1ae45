#include "quorum/admin/membership/roll_call.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"

namespace quorate::quorum {
namespace {

bool IsQuorumOfNodes(QuorumOwner owner) { return owner == QuorumOwner::kController || owner == QuorumOwner::kBroker; }

std::string UnreachableText(NodeId self, const ReplicaKey& voter) {
  return absl::StrCat("node ", self.value(), " has no connection to voter ", voter.id.value());
}

}  // namespace

HealthProblem UnreachableVoter(QuorumOwner owner, NodeId self, const ReplicaKey& voter) {
  return MakeProblem(owner, "voter_unreachable", UnreachableText(self, voter));
}

HealthProblem UnreachableVoter(const EngineContext& context, const PeerLinks& peers, const ReplicaKey& voter) {
  if (std::optional<HealthProblem> refusal = peers.RefusalBy(voter.id)) return *std::move(refusal);
  const NodeId self = context.options.self.id;
  // Only a leader can remove a voter.
  if (!IsQuorumOfNodes(context.owner) || context.core->leader().id == kNoNode)
    return UnreachableVoter(context.owner, self, voter);
  return MakeProblem("voter_unreachable", UnreachableText(self, voter),
                     RemedyForLostController(voter, context.core->voters().size()));
}

std::vector<ReplicaKey> RollCall::Ask(Instant now, bool wants_problems) {
  std::string question;
  AppendLittleEndian<int64_t>(now.nanos(), &question);
  AppendLittleEndian(static_cast<uint8_t>(wants_problems), &question);
  std::vector<ReplicaKey> asked;
  for (const Voter& voter : context_.core->voters()) {
    if (!peers_.IsConnected(voter.key.id)) continue;
    link_.Ask(voter.key.id, SideTopic::kRoll, question);
    asked.push_back(voter.key);
  }
  return asked;
}

RollResult RollCall::Call() {
  const Instant now = context_.Now();
  if (!context_.runs() || !context_.fault.ok()) return roll_->Expect(now, {}, own_());
  const NodeId self = context_.options.self.id;
  std::vector<HealthProblem> unreachable;
  for (const Voter& voter : context_.core->voters()) {
    if (voter.key.id != self && !peers_.IsConnected(voter.key.id))
      unreachable.push_back(UnreachableVoter(context_, peers_, voter.key));
  }
  return roll_->Expect(now, Ask(now, /*wants_problems=*/true), std::move(unreachable));
}

void RollCall::AskForClocks() {
  if (context_.fault.ok()) Ask(context_.Now(), /*wants_problems=*/false);
}

void RollCall::Receive(const SideMessage& message) {
  ByteReader in(message.bytes);
  if (message.is_answer) {
    const RollAnswer answer = RollAnswer::Take(&in);
    if (in.ok() && peers_.IsConnected(message.from.replica.id))
      roll_->Note(context_.Now(), message.from.replica, answer);
    return;
  }
  RollAnswer answer{Instant::FromNanos(in.Take<int64_t>()), context_.dependencies.clock->WallNow()};
  if (in.Take<uint8_t>() != 0) answer.causes = WhatBlocks(own_(), Blocks::kNextStop);
  if (!in.ok()) return;
  std::string bytes;
  answer.AppendTo(&bytes);
  link_.Answer(message.from, SideTopic::kRoll, bytes);
}

}  // namespace quorate::quorum
