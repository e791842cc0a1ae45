// Tests members that commit without leader epochs while a lossy election cuts their partition.
#include "broker/groups/member.h"

namespace quorate::groups {
namespace {

void CutLog(Desk& desk, int64_t end) {
  desk.topics.ElectLossily("t", end);
  desk.ShowTopics();
}

TEST_CASE("a member from before a lossy election commits only after it has rejoined", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member member(&desk);
  member.Settle();
  REQUIRE(member.Commit(150) == wire::kNone);
  CutLog(desk, 100);
  if (GENERATE(false, true)) desk.Restart();

  CHECK(member.Commit(160) == wire::kIllegalGeneration);
  CHECK(member.Heartbeat() == wire::kIllegalGeneration);
  CHECK(member.Committed() == 100);
  // As aiokafka does once it has dropped its member id.
  CHECK(Member(&desk).Commit(160) == wire::kUnknownMemberId);

  member.Settle();
  CHECK(member.Commit(110) == wire::kNone);
  CHECK(member.Committed() == 110);
  desk.Restart();
  CHECK(member.Commit(120) == wire::kNone);
  CHECK(member.Heartbeat() == wire::kNone);

  CutLog(desk, 105);
  CHECK(member.Commit(130) == wire::kIllegalGeneration);
  CHECK(member.Committed() == 105);
}

TEST_CASE("a rebalance doesn't prove that a member has dropped its positions", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member member(&desk);
  member.Settle();
  CutLog(desk, 100);
  member.Settle();
  CHECK(member.Commit(160) == wire::kIllegalGeneration);
}

TEST_CASE("a member that starts after a lossy election commits at once", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  const JoinFields fields{.instance = "pod-0"};
  if (GENERATE(false, true)) Member(&desk, fields).Settle();
  CutLog(desk, 100);
  Member member(&desk, fields);
  member.Settle();
  CHECK(member.Commit(110) == wire::kNone);
  CHECK(member.Committed() == 110);
}

TEST_CASE("a lossy election of another topic fences no member", "[groups]") {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member member(&desk);
  member.Settle();
  desk.topics.ElectLossily("u", 0);
  desk.ShowTopics();
  CHECK(member.Commit(160) == wire::kNone);
}

}  // namespace
}  // namespace quorate::groups
