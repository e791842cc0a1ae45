// Replays corrupt or malformed log records into a group coordinator. The coordinator may reject or accept each record,
// but it must keep serving requests.
#include "broker/groups/coordinator_fixture.h"
#include "broker/groups/member.h"

namespace quorate::groups {
namespace {

std::vector<Record> SomeLog() {
  Desk desk({.initial_rebalance_delay = absl::ZeroDuration()});
  Member one(&desk, {.protocols = {"range", "sticky"}});
  Member fixed(&desk, {.instance = "i1"});
  SettleAll({&one, &fixed});
  CHECK(one.Commit(5) == 0);
  wire::ConsumerGroupHeartbeatRequest join;
  join.group_id = "new";
  join.member_id = "a";
  join.rebalance_timeout_ms = 10'000;
  join.subscribed_topic_names.emplace().push_back("t");
  join.topic_partitions.emplace();
  CHECK(desk.Ask<wire::ConsumerGroupHeartbeatResponse>(join).error_code == 0);
  desk.Pass(absl::Seconds(2));
  return desk.log;
}

void Damage(Xoshiro* random, std::string* bytes) {
  if (bytes->empty()) return;
  const size_t at = random->Below(bytes->size());
  switch (random->Below(3)) {
    case 0:
      (*bytes)[at] = static_cast<char>(random->Next());
      return;
    case 1:
      bytes->resize(at);
      return;
    case 2:
      bytes->insert(at, bytes->substr(at));
      return;
  }
}

TEST_CASE("a coordinator still answers requests after it replays a damaged record", "[groups]") {
  const std::vector<Record> log = SomeLog();
  REQUIRE(log.size() > 5);
  Xoshiro random(9);
  int refused = 0;
  for (int round = 0; round < 5000; ++round) {
    Topics topics;
    topics.Create("t", 4);
    const std::unique_ptr<Coordinator> coordinator = Coordinator::Make({}, &random);
    const size_t damaged = random.Below(log.size());
    for (size_t i = 0; i < log.size(); ++i) {
      Record record = log[i];
      const bool key = random.Below(4) == 0 || !record.value.has_value();
      if (i == damaged) Damage(&random, key ? &record.key : &*record.value);
      std::optional<absl::string_view> value;
      if (record.value.has_value()) value = *record.value;
      if (!coordinator->Replay(record.key, value).ok()) ++refused;
    }
    Effects effects;
    Now now{.time = Instant(), .wall_ms = 1'000'000};
    coordinator->Start(now, topics.image(), &effects);
    for (int i = 0; i < 30 && !coordinator->next_deadline().is_infinite(); ++i) {
      now.time = std::max(now.time, coordinator->next_deadline());
      coordinator->OnTime(now, &effects);
    }
    const Caller caller{.version = 3, .client_id = "c", .host = ""};
    coordinator->Handle(now, caller, 1, JoinRequest({}), &effects);
    coordinator->Handle(now, caller, 2, wire::ListGroupsRequest(), &effects);
    coordinator->Handle(now, caller, 3, wire::DescribeGroupsRequest{{"g"}}, &effects);
    coordinator->Handle(now, caller, 4, wire::DeleteGroupsRequest{{"new"}}, &effects);
    REQUIRE(effects.responses.size() >= 2);
  }
  CHECK(refused > 1000);
}

}  // namespace
}  // namespace quorate::groups
