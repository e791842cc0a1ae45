#include "quorum/observed_problems.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::quorum {
namespace {

// A call with the default timeout fails on a member whose state machine lags by more.
constexpr absl::Duration kApplyLagMax = absl::Seconds(5);

// For this long, a voter may trail the leader.
absl::Duration OrdinaryLagMax(const EngineContext& context) {
  return std::max(absl::Seconds(5), 4 * context.options.timeouts.fetch);
}

// Returns the first of the steps toward readiness that the member hasn't completed.
std::optional<HealthProblem> FindMissingStep(const ObservedMember& member) {
  const auto missing = [](const char* kind, std::string cause, const char* remedy,
                          HealthSeverity severity = HealthSeverity::kWarning) {
    return HealthProblem{kind, std::move(cause), remedy, severity, Blocks::kReadiness};
  };
  // A member looks for the leader only after the repair of its start.
  if (member.context.core == nullptr && !member.context.damage.empty()) {
    return missing("no_leader", member.health.NoLeaderText(),
                   "Wait while this member copies what it lacks, and keep the others running", HealthSeverity::kError);
  }
  if (member.quorum.leader == kNoNode) {
    return missing("no_leader", member.health.NoLeaderText(),
                   "Start the missing members, and check that they reach each other", HealthSeverity::kError);
  }
  std::string backlog = member.catch_up.Describe();
  if (!member.quorum.not_ready.empty()) {
    return missing("not_voting", absl::StrCat(member.quorum.not_ready, backlog.empty() ? "" : "; ", backlog),
                   "Wait, unless the cause names a step to take");
  }
  if (backlog.empty() && member.is_state_outside_log) backlog = "no snapshot has the existing state yet";
  if (backlog.empty()) return std::nullopt;
  return missing("catching_up", std::move(backlog), "Wait, and stop no other member meanwhile");
}

void ObserveOwnParts(const ObservedMember& member, std::vector<HealthProblem>* problems) {
  const QuorumDescription& quorum = member.quorum;
  const auto text = [](absl::Duration age) { return absl::FormatDuration(absl::Trunc(age, absl::Milliseconds(1))); };
  if (quorum.apply_stalled) {
    problems->push_back({"apply_stalled", "the state machine has been in one call for " + text(quorum.apply_age),
                         "Find what the call waits for, or restart this member", HealthSeverity::kError,
                         Blocks::kReadiness});
  } else if (const absl::Duration lag = member.catch_up.Lag(); lag > kApplyLagMax) {
    if (member.context.tenancy != nullptr && quorum.apply_age > kApplyLagMax) {
      problems->push_back({"apply_hangs",
                           "its state machine has applied none of the waiting records for " + text(quorum.apply_age),
                           "Find what the state machine or a callback waits for, or restart this process",
                           HealthSeverity::kError, Blocks::kReadiness});
    } else {
      problems->push_back({"apply_behind", "committed records wait " + text(lag) + " for the state machine",
                           "Read and write at other members, and speed this one up or lower the load",
                           HealthSeverity::kWarning, Blocks::kReadiness});
    }
  }
  const absl::Duration disk_stall = member.context.options.timeouts.disk_stall;
  if (disk_stall > absl::ZeroDuration() && quorum.disk_age >= disk_stall) {
    problems->push_back({"slow_disk", "the log's disk has been in one write for " + text(quorum.disk_age),
                         "Check the disk, and replace it if this lasts", HealthSeverity::kWarning, Blocks::kNextStop});
  }
  if (!quorum.damage.empty()) {
    problems->push_back({"damaged", quorum.damage, "Keep the other members running, because the repair needs them",
                         HealthSeverity::kWarning, Blocks::kNextStop});
  }
  if (!quorum.history_conflict.empty()) {
    problems->push_back({"history_conflict", quorum.history_conflict,
                         "Decide which history to keep, and let the other members rejoin it", HealthSeverity::kError,
                         Blocks::kNextStop});
  }
}

// Every voter is connected to all others, but only the leader knows their progress.
void ObserveOtherVoters(const ObservedMember& member, std::vector<HealthProblem>* problems) {
  const EngineContext& context = member.context;
  const absl::Duration lag_max = OrdinaryLagMax(context);
  for (const ReplicaStatus& voter : member.quorum.voters) {
    if (voter.key.id == context.options.self.id) continue;
    if (!member.peers.IsConnected(voter.key.id)) {
      problems->push_back(
          {"voter_unreachable",
           absl::StrCat("node ", context.options.self.id.value(), " has no connection to voter ", voter.key.id.value()),
           "Start that member, or check its address and its certificate", HealthSeverity::kWarning, Blocks::kNextStop});
    } else if (member.quorum.role == ReplicaRole::kLeader &&
               context.dependencies.clock->WallNow() - voter.last_caught_up > lag_max) {
      problems->push_back({"voter_behind", absl::StrCat("voter ", voter.key.id.value(), " is behind the leader's log"),
                           "Wait, or look at that member's own problems", HealthSeverity::kWarning, Blocks::kNextStop});
    }
  }
}

}  // namespace

std::vector<HealthProblem> ObserveProblems(const ObservedMember& member) {
  std::vector<HealthProblem> problems;
  if (!member.quorum.fault.ok()) {
    problems.push_back({"halted", std::string(member.quorum.fault.message()),
                        "Remove the cause, and restart this member", HealthSeverity::kError, Blocks::kLiveness});
    return problems;
  }
  if (std::optional<HealthProblem> step = FindMissingStep(member)) problems.push_back(*std::move(step));
  if (member.context.stopping || member.context.stopped) {
    problems.push_back({kStoppingProblem, "this node was told to stop", "Start it again", HealthSeverity::kWarning,
                        Blocks::kReadiness});
    return problems;
  }
  ObserveOwnParts(member, &problems);
  if (member.quorum.is_voter) ObserveOtherVoters(member, &problems);
  return problems;
}

}  // namespace quorate::quorum
