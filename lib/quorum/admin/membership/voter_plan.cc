#include "quorum/admin/membership/voter_plan.h"

#include <algorithm>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "raft/voter_set.h"

namespace quorate::quorum {
namespace {

const VoterPlan::Copy* PlannedVoterOn(const VoterPlan& plan, NodeId node) {
  const auto found = std::ranges::find(plan.voters, node, [](const VoterPlan::Copy& voter) { return voter.key.id; });
  return found == plan.voters.end() ? nullptr : &*found;
}

bool PlanWants(const VoterPlan& plan, const VoterPlan::Copy& copy) {
  return std::ranges::count(plan.wanted, copy.key.id) > 0;
}

absl::Status AwaitNewcomer(NodeId node) {
  return MakeError(Reason::kNotCaughtUp, Outcome::kNotApplied,
                   absl::StrCat("the state machine on node ", node.value(),
                                " doesn't have the state; it is catching up, or has halted: see that node's problems"));
}

absl::Status CheckEnoughServe(const std::vector<VoterPlan::Copy>& voters, size_t needed) {
  std::vector<int32_t> lacking;
  for (const VoterPlan::Copy& voter : voters) {
    if (!voter.serves) lacking.push_back(voter.key.id.value());
  }
  const size_t serving = voters.size() - lacking.size();
  if (serving >= needed) return absl::OkStatus();
  return MakeError(
      Reason::kUnsafeChange, Outcome::kNotApplied,
      voters.empty()
          ? "no voter would remain"
          : absl::StrCat("of the ", voters.size(), " remaining voters only ", serving,
                         " would serve; silent, or behind with their state: ", absl::StrJoin(lacking, ", ")));
}

// Those that don't serve go first, because that strengthens the majority. The leader goes last, which takes one
// election.
absl::StatusOr<std::optional<VoterChange>> NextRemoval(const VoterPlan& plan, bool all_wanted_vote) {
  std::vector<VoterPlan::Copy> rest = plan.voters;
  const auto leaver = std::ranges::min_element(rest, {}, [&](const VoterPlan::Copy& voter) {
    return std::tuple(PlanWants(plan, voter), voter.key.id == plan.leader, voter.serves);
  });
  if (leaver == rest.end() || PlanWants(plan, *leaver)) return std::nullopt;
  const VoterChange removal{VoterChange::Kind::kRemove, {leaver->key}};
  const bool needs_all = plan.keeps_good_copies && leaver->serves;
  rest.erase(leaver);
  absl::Status safe = CheckEnoughServe(rest, needs_all ? rest.size() : raft::MajorityOf(rest.size()));
  std::erase_if(rest, [&](const VoterPlan::Copy& voter) { return !PlanWants(plan, voter); });
  if (all_wanted_vote) safe.Update(CheckEnoughServe(rest, raft::MajorityOf(rest.size())));
  if (!safe.ok()) return safe;
  return removal;
}

absl::StatusOr<std::optional<VoterChange>> RemovalAfterAdditions(const VoterPlan& plan) {
  for (const NodeId node : plan.wanted) {
    const VoterPlan::Copy* const voter = PlannedVoterOn(plan, node);
    if (voter == nullptr || (!voter->serves && std::ranges::count(plan.newcomers, node) > 0))
      return AwaitNewcomer(node);
  }
  return NextRemoval(plan, /*all_wanted_vote=*/true);
}

}  // namespace

absl::StatusOr<std::optional<VoterChange>> NextVoterChange(const VoterPlan& plan) {
  absl::StatusOr<std::optional<VoterChange>> next = RemovalAfterAdditions(plan);
  if (next.ok() && next->has_value()) return next;
  for (const VoterPlan::Copy& candidate : plan.candidates) {
    if (!candidate.serves || !PlanWants(plan, candidate)) continue;
    if (const VoterPlan::Copy* const voter = PlannedVoterOn(plan, candidate.key.id)) {
      if (!voter->serves) return VoterChange{VoterChange::Kind::kRemove, {voter->key}};
    } else if (plan.voters.size() < limits::kVotersMax || plan.wanted.size() > limits::kVotersMax) {
      return VoterChange{VoterChange::Kind::kAdd, {candidate.key}};  // the core refuses one too many
    } else {
      next = NextRemoval(plan, /*all_wanted_vote=*/false);
    }
  }
  return next;
}

}  // namespace quorate::quorum
