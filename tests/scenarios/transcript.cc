#include "scenarios/transcript.h"

#include <cstdint>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/overloaded.h"
#include "quorate/status.h"

namespace quorate::scenarios {
namespace {

std::string VoteText(const ReplicaKey& vote) {
  return vote.id == kNoNode ? "no vote" : absl::StrCat("vote for ", vote.id.value());
}

std::string ElectionText(const ElectionState& state) {
  return absl::StrCat("e", state.epoch.value(), ", ", VoteText(state.voted_for));
}

std::string TextOf(const raft::LogOperation& operation) {
  if (const auto* truncate = std::get_if<raft::TruncateLog>(&operation)) {
    return absl::StrCat("cut to ", truncate->new_end.value());
  }
  if (const auto* reset = std::get_if<raft::ResetLog>(&operation)) {
    return absl::StrCat("begin at ", Words::Of(reset->start));
  }
  return Words::PlaceOf(std::get<raft::AppendLog>(operation).batch);
}

}  // namespace

std::string RoleText(ReplicaRole role) {
  switch (role) {
    case ReplicaRole::kUnattached:
      return "Unattached";
    case ReplicaRole::kProspective:
      return "Prospective";
    case ReplicaRole::kCandidate:
      return "Candidate";
    case ReplicaRole::kLeader:
      return "Leader";
    case ReplicaRole::kFollower:
      return "Follower";
    case ReplicaRole::kResigned:
      return "Resigned";
    case ReplicaRole::kHalted:
      return "Halted";
  }
  return "?";
}

std::string StateText(const Node& node) {
  const raft::CoreDisk& disk = node.disk;
  std::vector<std::string> epochs;
  for (const Batch& batch : disk.log) {
    for (uint32_t i = 0; i < batch.record_count(); ++i) epochs.push_back(absl::StrCat(batch.epoch().value()));
  }
  const std::string start = disk.start.end == Offset() ? "" : absl::StrCat("from ", Words::Of(disk.start), ": ");
  const std::string log = absl::StrCat("log ", start, epochs.empty() ? "empty" : absl::StrJoin(epochs, " "));
  const std::string vote = VoteText(disk.election.has_value() ? disk.election->voted_for : ReplicaKey());
  if (!node.running()) {
    return absl::StrCat(node.id, " ", node.halt.has_value() ? "halted" : "is down", ", stored e",
                        disk.election.has_value() ? disk.election->epoch.value() : 0, ", ", vote, ", ", log);
  }
  const raft::EngineCore& core = *node.core;
  const LeaderInfo leader = core.leader();
  const std::string of = core.role() == ReplicaRole::kFollower ? " of " + Words::Of(leader) : std::string();
  return absl::StrCat(node.id, " ", RoleText(core.role()), of, " e", core.epoch().value(), ", ", vote, ", ", log,
                      ", durable ", core.durable_end().value(), ", hw ", core.high_watermark().value(), ", voters ",
                      Words::Of(core.voters()));
}

std::string TaskText(const raft::DiskTask& task) {
  return std::visit(
      Overloaded{
          [](const raft::StoreElectionState* store) { return "store " + ElectionText(store->state); },
          [](const std::vector<raft::LogOperation>* log) {
            const auto text = [](std::string* out, const raft::LogOperation& operation) {
              out->append(TextOf(operation));
            };
            return absl::StrCat("log ", absl::StrJoin(*log, ", ", text));
          },
          [](const raft::ReadLog* read) { return absl::StrCat("read from ", read->from.value()); },
          [](const raft::ReadSnapshotChunk* read) { return absl::StrCat("read snapshot ", Words::Of(read->snapshot)); },
          [](const raft::WriteSnapshotChunk* write) {
            return absl::StrCat("write snapshot ", Words::Of(write->info.id));
          },
          [](const raft::VerifySnapshot* verify) {
            return absl::StrCat("verify snapshot ", Words::Of(verify->info.id));
          }},
      task);
}

void Transcript::TellRole(Node& node) {
  const raft::EngineCore& core = *node.core;
  const NodeId leader = core.leader().id;
  const bool same = core.role() == node.seen_role && core.epoch() == node.seen_epoch &&
                    (core.role() != ReplicaRole::kFollower || leader == node.seen_leader || leader == kNoNode);
  node.seen_role = core.role();
  node.seen_epoch = core.epoch();
  node.seen_leader = leader;
  if (same || node.halt.has_value()) return;
  const std::string of =
      core.role() == ReplicaRole::kFollower && leader != kNoNode ? absl::StrCat(" of ", leader.value()) : std::string();
  Tell(absl::StrCat(node.id, " is ", RoleText(core.role()), of, " in e", core.epoch().value()));
}

void Transcript::TellStore(const Node& node, const ElectionState& state) {
  Tell(absl::StrCat(node.id, " stores ", ElectionText(state)));
}

void Transcript::TellLogOperation(const raft::DrivenCore& node, const raft::LogOperation& operation) {
  if (const auto* truncate = std::get_if<raft::TruncateLog>(&operation)) {
    Tell(absl::StrCat(node.id, " cuts its log to ", truncate->new_end.value()));
  } else if (const auto* reset = std::get_if<raft::ResetLog>(&operation)) {
    Tell(absl::StrCat(node.id, " begins its log anew at ", Words::Of(reset->start)));
  } else {
    Tell(absl::StrCat(node.id, " appends ", Words::Of(std::get<raft::AppendLog>(operation).batch)));
  }
}

void Transcript::TellAnswers(const raft::DrivenCore& node, const raft::Effects& effects) {
  for (const raft::ReadOutcome& outcome : effects.reads) {
    Tell(absl::StrCat(
        node.id, " answers read ", outcome.id, ": ",
        outcome.offset.ok() ? absl::StrCat("from ", outcome.offset->value()) : Words::Of(outcome.offset.status())));
  }
  for (const raft::VoterChangeOutcome& outcome : effects.voter_changes) {
    Tell(absl::StrCat(node.id, " answers change ", outcome.id, ": ", Words::Of(outcome.status)));
  }
  for (const raft::TransferOutcome& outcome : effects.transfers) {
    Tell(absl::StrCat(node.id, " answers transfer ", outcome.id, ": ", Words::Of(outcome.status)));
  }
}

}  // namespace quorate::scenarios
