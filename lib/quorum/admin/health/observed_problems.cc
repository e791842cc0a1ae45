#include "quorum/admin/health/observed_problems.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/recent_problems.h"
#include "quorum/context/no_leader_text.h"
#include "quorum/flow/write_window.h"
#include "quorum/state/state_versions.h"
#include "raft/voter_set.h"

namespace quorate::quorum {
namespace {

// For this long, a voter may trail the leader.
absl::Duration OrdinaryLagMax(const StateContext& context) {
  return std::max(absl::Seconds(5), 4 * context.options.timeouts.fetch);
}

// A broker serves without its vote.
bool IsRemovedBroker(const ObservedMember& member) {
  return member.context.owner == QuorumOwner::kBroker && !member.quorum.not_ready.empty() &&
         member.context.core->history().removed;
}

// Returns the first of the steps toward readiness that the member hasn't completed.
std::optional<HealthProblem> FindMissingStep(const ObservedMember& member) {
  const QuorumOwner owner = member.context.owner;
  // A member looks for the leader only after the repair of its start.
  if (member.context.core == nullptr && !member.context.damage.empty())
    return MakeProblem("no_leader/repair", NoLeaderText(member.context, member.peers));
  if (member.quorum.leader == kNoNode) return NoLeaderProblem(member.context, member.peers);
  std::string backlog = member.catch_up.Describe();
  if (!member.quorum.not_ready.empty() && !IsRemovedBroker(member)) {
    return MakeProblem(owner, "not_voting",
                       absl::StrCat(member.quorum.not_ready, backlog.empty() ? "" : "; ", backlog));
  }
  if (backlog.empty() && member.is_state_outside_log) backlog = "no snapshot has the existing state yet";
  if (backlog.empty()) backlog = member.context.awaited_migration;
  if (backlog.empty()) return std::nullopt;
  return MakeProblem("catching_up", std::move(backlog));
}

void ObserveOwnParts(const ObservedMember& member, std::vector<HealthProblem>* problems) {
  const QuorumDescription& quorum = member.quorum;
  const auto text = [](absl::Duration age) { return absl::FormatDuration(absl::Trunc(age, absl::Milliseconds(1))); };
  // The lag begins anew with the first record behind a hung read. A long load is only `catching_up`.
  const bool has_caught_up = member.context.core != nullptr && member.catch_up.Describe().empty();
  const absl::Duration call_age = has_caught_up ? quorum.apply_age : absl::ZeroDuration();
  const int32_t migration = member.context.program == nullptr ? 0 : member.context.program->running_migration();
  const std::string cause = migration == 0 ? "" : absl::StrCat(", because it runs migration ", migration);
  if (quorum.apply_stalled) {
    problems->push_back(
        MakeProblem("apply_stalled", "the state machine has been in one call for " + text(quorum.apply_age) + cause));
  } else if (const absl::Duration lag = std::max(member.catch_up.Lag(), call_age); lag > kApplyLagMax) {
    if (member.context.tenancy.sharing().threads && quorum.apply_age > kApplyLagMax) {
      problems->push_back(MakeProblem("apply_hangs", "its state machine has applied none of the waiting records for " +
                                                         text(quorum.apply_age) + cause));
    } else {
      problems->push_back(
          MakeProblem("apply_behind", "committed records wait " + text(lag) + " for the state machine" + cause));
    }
  } else if (has_caught_up && quorum.role == ReplicaRole::kFollower && member.lag.own_wait() > kHoldMax) {
    problems->push_back(MakeProblem("apply_behind/refusing",
                                    "committed records wait " + text(member.lag.own_wait()) +
                                        " for the state machine, so writes with the default timeout are refused here"));
  } else if (member.is_refusing_writes) {
    problems->push_back(
        MakeProblem("overloaded", "this follower refuses writes that it can't apply within their timeout"));
  }
  const absl::Duration disk_stall = member.context.options.timeouts.disk_stall;
  if (disk_stall > absl::ZeroDuration() && quorum.disk_age >= disk_stall) {
    problems->push_back(MakeProblem("slow_disk", "the log's disk has been in one write for " + text(quorum.disk_age)));
  }
  if (!quorum.damage.empty()) problems->push_back(MakeProblem("damaged", quorum.damage));
  if (!quorum.history_conflict.empty())
    problems->push_back(MakeProblem(member.context.owner, "history_conflict", quorum.history_conflict));
  if (std::optional<HealthProblem> clock = member.roll_call.roll().CheckClock(*member.context.dependencies.clock))
    problems->push_back(*std::move(clock));
}

// An application that wants its whole log sets the policy's bound to 0.
void ObserveLogSize(const ObservedMember& member, std::vector<HealthProblem>* problems) {
  constexpr uint64_t kMissedSnapshotsMax = 4;
  const uint64_t bound = member.context.options.snapshots.log_bytes;
  const uint64_t bytes = member.snapshots.bytes_since_last();
  if (bound == 0 || bytes / bound < kMissedSnapshotsMax || !member.snapshots.IsUnable(member.context.Now())) return;
  problems->push_back(MakeProblem("log_unbounded", absl::StrCat("no snapshot can be taken, so the log has grown by ",
                                                                bytes, " bytes, which each start replays")));
}

bool ReachesVoter(const ObservedMember& member, NodeId voter) {
  // A host's sleeping followers don't talk to each other, so only the leader hears that a closed replica is back.
  const bool is_connected = member.peers.IsConnected(voter);
  return member.quorum.role == ReplicaRole::kFollower ? member.context.tenancy.IsUp(voter, is_connected) : is_connected;
}

bool TrailsLeader(const ObservedMember& member, const ReplicaStatus& voter) {
  const StateContext& context = member.context;
  if (context.dependencies.clock->WallNow() - voter.last_caught_up > OrdinaryLagMax(context)) return true;
  return std::ranges::any_of(context.core->Progress(), [&](const raft::ReplicaProgress& replica) {
    return replica.key == voter.key && member.lag.IsBehind(replica);
  });
}

// Every voter is connected to all others, but only the leader knows their progress.
void ObserveOtherVoters(const ObservedMember& member, std::vector<HealthProblem>* problems) {
  const NodeId self = member.context.options.self.id;
  for (const ReplicaStatus& voter : member.quorum.voters) {
    if (voter.key.id == self) continue;
    if (!ReachesVoter(member, voter.key.id)) {
      problems->push_back(UnreachableVoter(member.context, member.peers, voter.key));
    } else if (member.quorum.role == ReplicaRole::kLeader && TrailsLeader(member, voter)) {
      problems->push_back(
          MakeProblem("voter_behind", absl::StrCat("voter ", voter.key.id.value(), " is behind the leader")));
    }
  }
}

// A member has no seat between the removal of its lost disk and the addition of its new one, nor after a recovery.
// A list with directories was stored at the founding, and says nothing about today's wish.
void ObserveEmptySeats(const StateContext& context, std::vector<HealthProblem>* problems) {
  const raft::VoterSet voters(context.core->VotersAsOf(context.core->log_end().end));
  std::set<NodeId> wanted;
  for (const ReplicaKey& replaced : voters.notes().replaced) {
    if (voters.KeepsSeatFor(replaced.id)) wanted.insert(replaced.id);
  }
  for (const Voter& listed : context.options.initial_voters) {
    // A node that has never had a seat gets one only from the leader's list. The restarts that spread a new list must
    // go on until then.
    bool is_due = context.core->role() == ReplicaRole::kLeader;
    // A recovery drops the other voters by their ids, and they join again. An operator removes a directory.
    for (const ReplicaKey& removed : voters.removed()) {
      if (removed.id == listed.key.id) is_due = removed.directory.is_zero();
    }
    if (listed.key.directory.is_zero() && is_due && !voters.notes().is_closed) wanted.insert(listed.key.id);
  }
  for (const NodeId node : wanted) {
    if (std::ranges::any_of(context.core->voters(), [node](const Voter& voter) { return voter.key.id == node; }))
      continue;
    problems->push_back(
        MakeProblem("too_few_voters", absl::StrCat("node ", node.value(), " is a member, but doesn't vote yet")));
  }
}

}  // namespace

std::vector<HealthProblem> ObserveProblems(const ObservedMember& member) {
  if (!member.quorum.fault.ok()) return {MakeProblem("halted", std::string(member.quorum.fault.message()))};
  std::vector<HealthProblem> problems;
  const std::optional<HealthProblem> step = FindMissingStep(member);
  if (step.has_value()) problems.push_back(*step);
  if (member.context.stopping || member.context.stopped) {
    problems.push_back(MakeProblem(kStoppingProblem, "this node was told to stop"));
    return problems;
  }
  ObserveOwnParts(member, &problems);
  ObserveLogSize(member, &problems);
  AppendProblems(member.peers.Problems(), &problems);
  if (!member.quorum.is_voter) return problems;
  ObserveOtherVoters(member, &problems);
  // A replica that catches up passes through voter sets that have ended long ago. A host counts its groups' voters.
  if (!step.has_value() && !member.context.tenancy.sharing().placement) ObserveEmptySeats(member.context, &problems);
  return problems;
}

}  // namespace quorate::quorum
