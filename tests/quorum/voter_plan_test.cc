#include "quorum/admin/membership/voter_plan.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

// Node 1 leads. A negative id stands for a replica that doesn't serve.
VoterPlan PlanOf(const std::vector<int>& voters, const std::vector<int>& candidates, const std::vector<int>& wanted) {
  VoterPlan plan{.leader = NodeId(1)};
  for (const int id : voters) plan.voters.push_back({{NodeId(std::abs(id))}, id > 0});
  for (const int id : candidates) plan.candidates.push_back({{NodeId(std::abs(id))}, id > 0});
  for (const int id : wanted) plan.wanted.emplace_back(id);
  return plan;
}

bool PlanHasMajority(const VoterPlan& plan) {
  return 2 * std::ranges::count(plan.voters, true, &VoterPlan::Copy::serves) > std::ssize(plan.voters);
}

// Lists the steps and the end.
std::string FollowPlan(VoterPlan plan) {
  for (std::string steps;;) {
    const auto next = NextVoterChange(plan);
    if (!next.ok() || !next->has_value())
      return absl::StrCat(steps, next.ok() ? "done" : ToString(ReasonOf(next.status())));
    const bool adds = (*next)->kind == VoterChange::Kind::kAdd, had_majority = PlanHasMajority(plan);
    std::vector<VoterPlan::Copy>& source = adds ? plan.candidates : plan.voters;
    const auto copy = std::ranges::find(source, (*next)->voter.key, &VoterPlan::Copy::key);
    REQUIRE(copy != source.end());
    absl::StrAppend(&steps, adds ? "+" : "-", copy->key.id.value(), " ");
    if (adds) plan.voters.push_back(*copy);
    source.erase(copy);
    REQUIRE((PlanHasMajority(plan) || !had_majority));
  }
}

TEST_CASE("M-113: the planner adds what serves, and then removes the weakest", "[quorum]") {
  CHECK(FollowPlan(PlanOf({1, 2, -3}, {4, 5, 6}, {4, 5, 6})) == "+4 +5 +6 -3 -2 -1 done");
  CHECK(FollowPlan(PlanOf({1, 2, 3}, {4, -5}, {1, 4, 5})) == "+4 not_caught_up");
  CHECK(FollowPlan(PlanOf({1, 2, -3}, {}, {1, 3})) == "unsafe_change");
  CHECK(FollowPlan(PlanOf({1, 2, -3}, {3}, {1, 2, 3})) == "-3 +3 done");
  CHECK(FollowPlan(PlanOf({1}, {}, {})) == "unsafe_change");

  VoterPlan plan = PlanOf({1, 2, 3, -4}, {}, {1, 2, 4});
  CHECK(FollowPlan(plan) == "-3 done");
  plan.keeps_good_copies = true;
  CHECK(FollowPlan(plan) == "unsafe_change");
  plan.newcomers = {NodeId(4)};
  CHECK(FollowPlan(plan) == "not_caught_up");
}

TEST_CASE("M-113: a full voter set makes room only for a newcomer that serves", "[quorum]") {
  std::vector<int> voters;
  while (voters.size() < limits::kVotersMax) voters.push_back(static_cast<int>(voters.size()) + 1);
  std::vector<int> wanted = voters;
  wanted[1] = 99;
  CHECK(FollowPlan(PlanOf(voters, {-99}, wanted)) == "not_caught_up");
  CHECK(FollowPlan(PlanOf(voters, {99}, wanted)) == "-2 +99 done");
}

TEST_CASE("M-113: no plan among five nodes destroys a serving majority", "[quorum]") {
  for (int bits = 0; bits < 1 << 15; ++bits) {
    std::vector<int> voters, candidates, wanted;
    bool wanted_serve = true;
    for (int id = 1, rest = bits; id <= 5; ++id, rest >>= 3) {
      const bool votes = (rest & 1) != 0, serves = (rest & 2) != 0, is_wanted = (rest & 4) != 0;
      (votes ? voters : candidates).push_back(serves ? id : -id);
      if (is_wanted) wanted.push_back(id);
      wanted_serve &= serves || !is_wanted;
    }
    const VoterPlan plan = PlanOf(voters, candidates, wanted);
    if (!PlanHasMajority(plan) || voters.front() != 1) continue;
    const std::string steps = FollowPlan(plan);
    if (wanted_serve && !wanted.empty()) REQUIRE(steps.ends_with("done"));
  }
}

}  // namespace
}  // namespace quorate::quorum
