// Replicas of an application's topic that lose records, on real threads and sockets.
#include <atomic>

#include "base/little_endian.h"
#include "cluster/data_plane/logs.h"
#include "quorate/metrics.h"

namespace quorate::shards_test {
namespace {

// Node 1 leads, and all three replicas have five committed records.
struct FiveRecords : Planes {
  explicit FiveRecords(const std::string& min_isr = "2", const std::string& lease_ms = "0",
                       std::function<void(NodeOptions&)> configure = {})
      : Planes(std::move(configure)) {
    CreateLog(*this, min_isr, lease_ms);
    id = ShardOf(1)->id();
    for (const int node : {1, 2, 3}) SetLog(node, EpochEnds{At(0, 5)});
    RequireOk(ShardOf(1)->ReportDurable(Offset(5)));
    for (const int node : {2, 3}) RequireOk(Acknowledge(*this, node, 1, At(0, 5)).status());
    REQUIRE(ShardOf(1)->committed() == Offset(5));
    Change([this](Behavior& b) { b.on_acquired = [seen = leaders](int node) { *seen = *seen * 10 + node; }; });
  }

  void SetLog(int node, const std::optional<EpochEnds>& log) {
    Change([&](Behavior& b) { b.logs[node] = log; });
  }
  PartitionInfo SeenBy(int node) { return (*this)->node(node)->image()->FindPartition(id.topic, 0).value(); }
  bool Rejoins(int follower, int leader, LogPosition end) {
    return Soon([&] {
      return Acknowledge(*this, follower, leader, end).ok() && ShardOf(leader)->info().InIsr(NodeId(follower));
    });
  }
  // Whether the nodes that have acquired the partition since the constructor come to be these digits.
  bool IsLedBy(int digits) {
    return Soon([&] { return *leaders >= digits; }) && *leaders == digits;
  }
  void Restart(int node, const std::optional<EpochEnds>& log) {
    RequireOk((*this)->Stop(node));
    SetLog(node, log);
    RequireOk((*this)->Start(node));
    REQUIRE(Soon([&] { return ShardOf(node) != nullptr; }));
  }
  // Acknowledges until the leader's notice shows in the acknowledgement's last field.
  void AwaitNotice(int follower, int leader, LogPosition end) {
    REQUIRE(Soon([&] {
      if (!Acknowledge(*this, follower, leader, end).ok()) return false;
      const std::string bytes = *ShardOf(follower)->Acknowledge(end);
      return ByteReader(absl::string_view(bytes).substr(49)).Take<int64_t>() == end.end.value();
    }));
  }
  bool ReportsOffline(int node) {
    return std::ranges::any_of((*this)->node(node)->CollectMetrics(), [](const MetricFamily& family) {
      return family.name == "quorate_partitions_offline" && family.samples.at(0).value > 0;
    });
  }

  PartitionId id;
  std::shared_ptr<std::atomic<int>> leaders = std::make_shared<std::atomic<int>>(0);
};

TEST_CASE("A follower that has lost records doesn't lead, until it has them again") {
  // Nobody must wait for the lease of a replica that has declined to lead.
  const bool is_gone = GENERATE(true, false);
  FiveRecords planes("2", is_gone ? "0" : "600000");
  planes.SetLog(2, is_gone ? std::nullopt : std::optional(EpochEnds{At(0, 4)}));
  RequireOk(planes->Stop(1));
  REQUIRE(planes.IsLedBy(3));
  CHECK(planes.SeenBy(3).isr == Members({3}));
  CHECK(planes.SeenBy(3).elr.empty());

  planes.SetLog(2, EpochEnds{At(0, 5)});
  REQUIRE(planes.Rejoins(2, 3, At(0, 5)));
  RequireOk(planes->Start(1));
  RequireOk(planes->Stop(3));
  REQUIRE(planes.IsLedBy(32));
  CHECK(planes.SeenBy(2).lossy_leader_epoch == -1);
}

TEST_CASE("A silent follower leaves an idle ISR only if it has lost its log") {
  FiveRecords planes("2", "0", [](NodeOptions& options) { options.broker.replica_lag_time_max = absl::Seconds(3); });
  const ShardPtr first = planes.ShardOf(2);
  REQUIRE(Soon([&] {
    const ShardPtr shard = planes.ShardOf(2);
    return shard != nullptr && shard != first;
  }));
  CHECK(planes.SeenBy(2).isr == Members({1, 2, 3}));
  planes.SetLog(2, std::nullopt);
  CHECK(Soon([&] { return !planes.SeenBy(1).InIsr(NodeId(2)); }));
}

TEST_CASE("A partition whose running replicas have all lost their logs is offline") {
  FiveRecords planes;
  for (const int node : {2, 3}) planes.SetLog(node, std::nullopt);
  RequireOk(planes->Stop(1));
  REQUIRE(Soon([&] { return planes.ReportsOffline(2) || planes.ReportsOffline(3); }));
  SECTION("until the last copy returns") {
    RequireOk(planes->Start(1));
    CHECK(planes.IsLedBy(1));
  }
  SECTION("or an operator gives it up") {
    RequireOk(planes.Admin()->UnregisterBroker(NodeId(1)));
    REQUIRE(Soon([&] { return planes.SeenBy(2).isr.empty() && planes.SeenBy(2).elr.empty(); }));
    RequireOk(planes.Admin()->ElectLeaders(Election::kUnclean, std::nullopt).value().at(0).status);
    REQUIRE(planes.IsLedBy(2));
    CHECK(TruncationMayLoseRecords({At(0, 5)}, planes.SeenBy(2)));
  }
}

TEST_CASE("A reassignment removes no copy while a replica that stays has lost its log") {
  FiveRecords planes;
  const bool stays_alone = GENERATE(true, false);
  const auto target = stays_alone ? std::vector{NodeId(2)} : std::vector{NodeId(1), NodeId(2)};
  planes.SetLog(2, std::nullopt);
  RequireOk(planes.Admin()->AlterReassignments({{{"log", 0}, target}}, true).status());
  REQUIRE(Soon([&] { return !planes.SeenBy(2).InIsr(NodeId(2)) || planes.removed() > 0; }));
  REQUIRE(planes.SeenBy(2).replicas.size() == 3);

  planes.SetLog(2, EpochEnds{At(0, 5)});
  REQUIRE(Soon([&] {
    Acknowledge(planes, 2, 1, At(0, 5)).IgnoreError();
    return planes.removed() == 3 - std::ssize(target);
  }));
  CHECK(planes.SeenBy(2).lossy_leader_epoch == -1);
}

TEST_CASE("Eligible replicas that restart without their logs lose their places") {
  FiveRecords planes("3");
  planes.Restart(2, EpochEnds{At(0, 5)});
  REQUIRE(planes.SeenBy(2).elr == Members({2}));
  planes.Restart(2, std::nullopt);
  planes.Restart(3, EpochEnds());
  REQUIRE(planes.SeenBy(3).elr.empty());
  // Both have begun to copy the log when the leader stops.
  for (const int node : {2, 3}) planes.SetLog(node, EpochEnds{At(0, 1)});
  planes.Restart(1, EpochEnds{At(0, 5)});
  CHECK(planes.IsLedBy(1));
}

TEST_CASE("A follower resigns from the ISR without becoming eligible, and returns by acknowledging") {
  FiveRecords planes("3");
  RequireOk(planes.ShardOf(2)->Resign());
  REQUIRE(planes.IsLedBy(1));
  CHECK(planes.SeenBy(1).isr == Members({1, 3}));
  CHECK(planes.SeenBy(1).elr.empty());
  CHECK(planes.Rejoins(2, 1, At(0, 5)));
}

TEST_CASE("The last member of an ISR reports lost records, and an eligible replica takes over") {
  FiveRecords planes;
  planes.Restart(3, std::nullopt);
  RequireOk(planes.ShardOf(1)->Resign());
  REQUIRE(planes.IsLedBy(2));
  const ShardPtr last = planes.ShardOf(2);
  REQUIRE(last->info().elr == Members({1}));
  RequireOk(last->ReportLostRecords());
  CHECK_FALSE(last->is_current());
  REQUIRE(planes.IsLedBy(21));
  CHECK_FALSE(TruncationMayLoseRecords({At(0, 5)}, planes.SeenBy(1)));
}

TEST_CASE("A sole replica that reports lost records leads again by a lossy election, but not with nothing") {
  Planes planes;
  RequireOk(planes->CreateTopic(
      {"log", -1, -1, {{NodeId(1)}}, {{"quorate.data.plane", "replicated"}, {"quorate.lease.ms", "0"}}}));
  REQUIRE(planes.ComesTo({1, 0, 0}));
  RequireOk(planes.ShardOf(1)->ReportDurable(Offset(5)));
  const std::optional<EpochEnds> left = GENERATE(std::optional<EpochEnds>(), EpochEnds(), EpochEnds{At(0, 3)});
  const auto described = std::make_shared<std::atomic<int>>(0);
  planes.Change([&](Behavior& b) {
    b.logs[1] = left;
    b.on_describe = [described](const PartitionId& /*id*/) { ++*described; };
  });
  RequireOk(planes.ShardOf(1)->ReportLostRecords());
  if (left.value_or(EpochEnds()).empty()) {
    REQUIRE(Soon([&] { return *described > 2; }));  // the reports go on while nobody leads
    RequireOk(planes.Admin()->ElectLeaders(Election::kUnclean, std::nullopt).value().at(0).status);
  }
  CHECK(Soon([&] {
    const ShardPtr shard = planes.ShardOf(1);
    return shard != nullptr && shard->token() == 2 && shard->info().lossy_leader_epoch == 2;
  }));
}

TEST_CASE("Two replicas that restart with old copies wait for the third") {
  FiveRecords planes("3");
  for (const int node : {2, 3}) planes.Restart(node, EpochEnds{At(0, 3)});
  RequireOk(planes->Stop(1));
  REQUIRE(Soon([&] { return *planes.leaders != 0 || planes.ReportsOffline(2) || planes.ReportsOffline(3); }));
  SECTION("until it returns") {
    RequireOk(planes->Start(1));
    CHECK(planes.IsLedBy(1));
  }
  SECTION("or an operator gives it up") {
    RequireOk(planes.Admin()->UnregisterBroker(NodeId(1)));
    CHECK(planes.IsLedBy(2));
  }
}

TEST_CASE("A leader steps down when a follower has committed records that it lacks") {
  FiveRecords planes("3");
  // Two restarts hide two losses, and the third log can't be read during the comparison.
  for (const int node : {2, 3}) planes.Restart(node, EpochEnds{At(0, 3)});
  planes.SetLog(1, std::nullopt);
  RequireOk(planes.ShardOf(1)->ReportLostRecords());
  REQUIRE(planes.IsLedBy(2));
  planes.SetLog(1, EpochEnds{At(0, 5)});
  REQUIRE(planes.SeenBy(2).lossy_leader_epoch == -1);
  REQUIRE(Soon([&] {
    if (Acknowledge(planes, 1, 2, At(0, 5)).ok()) FAIL("the follower is told to cut committed records");
    return *planes.leaders != 2;
  }));
  CHECK(planes.IsLedBy(21));
}

TEST_CASE("A deposed leader's records don't replace older ones that its successor has committed") {
  FiveRecords planes("1");
  planes.SetLog(3, EpochEnds{At(0, 6)});
  RequireOk(planes.ShardOf(1)->Resign());
  REQUIRE(planes.IsLedBy(2));
  planes.SetLog(2, EpochEnds{At(0, 5), At(planes.ShardOf(2)->token(), 9)});
  RequireOk(planes.ShardOf(2)->Resign());
  REQUIRE(planes.IsLedBy(23));
  REQUIRE(planes.ShardOf(3)->committed() == Offset(6));
  planes.Restart(3, EpochEnds{At(0, 6)});
  CHECK(planes.IsLedBy(233));
}

TEST_CASE("A follower that has cut an uncommitted tail may lead") {
  FiveRecords planes;
  RequireOk(Acknowledge(planes, 3, 1, At(0, 7)).status());
  RequireOk(planes->Stop(1));
  REQUIRE(Soon([&] { return Acknowledge(planes, 3, 2, At(0, 7)).ok(); }));
  REQUIRE(Acknowledge(planes, 3, 2, At(0, 7))->diverging == At(0, 5));
  RequireOk(Acknowledge(planes, 3, 2, At(0, 5)).status());
  // The notice is ahead of this message in the same queue.
  const auto has_arrived = std::make_shared<std::atomic<bool>>(false);
  RequireOk(
      planes.ShardOf(2)->Send(NodeId(3), "", absl::Seconds(40), [has_arrived](const auto&) { *has_arrived = true; }));
  REQUIRE(Soon([&] { return has_arrived->load(); }));
  RequireOk(planes.ShardOf(2)->Resign());
  CHECK(planes.IsLedBy(23));
}

TEST_CASE("A leader whose snapshot hides a follower's last epoch doesn't step down") {
  FiveRecords planes;
  planes.AwaitNotice(3, 1, At(0, 5));
  RequireOk(planes.ShardOf(3)->Resign());
  REQUIRE(planes.IsLedBy(1));
  REQUIRE(Soon([&] { return Acknowledge(planes, 2, 1, At(1, 9)).ok(); }));
  planes.SetLog(2, EpochEnds{At(1, 9)});
  RequireOk(planes.ShardOf(1)->Resign());
  REQUIRE(planes.IsLedBy(12));
  REQUIRE(Soon([&] { return Acknowledge(planes, 3, 2, At(0, 5)).ok(); }));
  CHECK(planes.IsLedBy(12));
}

}  // namespace
}  // namespace quorate::shards_test
