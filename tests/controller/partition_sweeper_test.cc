// Tests events that affect more partitions than the controller may change in one batch of metadata records. The
// controller splits such work into several batches, called slices. The work must finish even if the controller fails
// over, or the broker restarts, between two slices.
#include "controller/partition_sweeper.h"

#include <string>

#include "controller/cluster.h"
#include "controller/errors.h"
#include "support/broken_invariant.h"

namespace quorate::controller {
namespace {

constexpr int kPartitions = 300;
constexpr size_t kSlice = 20;

BrokerRegistrationRequest Back(int id, bool proves) {
  BrokerRegistrationRequest request = Registration(id, 2);
  if (proves) request.previous_epoch = BrokerEpoch(INT64_MAX);
  return request;
}

// Three brokers. Each has a replica of every partition, and leads a third of the partitions.
struct Large {
  Cluster cluster;

  Large() : cluster(Config()) {
    cluster.Start({1, 2, 3});
    for (int i = 0; i < kPartitions / 10; ++i) REQUIRE(cluster.Create({"t" + std::to_string(i), 10, 3}).status.ok());
    REQUIRE(image().LeaderCount(NodeId(1)) > 2 * kSlice);
    cluster.TakeLargest();
  }
  static ControllerConfig Config() {
    ControllerConfig config = TestConfig();
    config.slice_records = kSlice;
    return config;
  }
  const MetadataImage& image() const { return *cluster.image(); }
  void Die(int id) {
    for (int second = 0; second < 10; ++second) {
      for (int other : {1, 2, 3}) {
        if (other != id && !image().FindBroker(NodeId(other))->fenced) cluster.Send(cluster.Beat(other));
      }
      cluster.Pass(absl::Seconds(1));
    }
    REQUIRE(cluster.Take(cluster.controller().Tick(cluster.ctx())).ok());
    REQUIRE(image().FindBroker(NodeId(id))->fenced);
  }
  int Slices(int records) const { return (records + static_cast<int>(kSlice) - 1) / static_cast<int>(kSlice); }
  void CheckEach(absl::FunctionRef<bool(const PartitionInfo&)> condition) const {
    int seen = 0;
    image().ForEachTopic([&](const TopicInfo& topic) {
      image().ForEachPartition(topic.id, [&](const PartitionId&, const PartitionInfo& partition) {
        ++seen;
        CHECK(condition(partition));
        return true;
      });
      return true;
    });
    CHECK(seen == kPartitions);
  }
};

TEST_CASE("a dead broker is fenced at once, and loses its leaderships before it leaves the other ISRs") {
  Large large;
  const int led = static_cast<int>(large.image().LeaderCount(NodeId(1)));
  large.Die(1);
  CHECK(large.cluster.log().size() > 0);
  int slices = 0;
  for (; large.image().LeaderCount(NodeId(1)) > 0; ++slices) {
    REQUIRE(large.cluster.Take(large.cluster.controller().Tick(large.cluster.ctx())).ok());
  }
  CHECK(slices == large.Slices(led));
  CHECK(large.image().IsrCount(NodeId(1)) == static_cast<size_t>(kPartitions - led));
  // Allow one extra slice, because a slice never mixes partitions that need different kinds of change.
  CHECK(large.cluster.PartitionSweeper() <= large.Slices(kPartitions - led) + 1);
  CHECK(large.image().IsrCount(NodeId(1)) == 0);
  CHECK(large.cluster.TakeLargest() <= kSlice);
}

TEST_CASE("F-B07: a new controller finishes a half-done fencing, and the dead broker joins no ISR") {
  Large large;
  large.Die(1);
  REQUIRE(large.cluster.Take(large.cluster.controller().Tick(large.cluster.ctx())).ok());
  large.cluster.Elect();
  REQUIRE(large.cluster.controller().has_sweeps());
  // A leader that hasn't seen the fencing tries to add broker 1 back to the ISR.
  PartitionId id;
  PartitionInfo info;
  large.image().ForEachLedBy(NodeId(2), [&](const PartitionId& led, const PartitionInfo& partition) {
    id = led;
    info = partition;
    return partition.InIsr(NodeId(1));
  });
  AlterPartitionRequest request{NodeId(2), large.image().FindBroker(NodeId(2))->epoch, {}};
  request.partitions = {
      {id, info.leader_epoch, {{NodeId(1)}, {NodeId(2)}, {NodeId(3)}}, info.recovery, info.partition_epoch}};
  const auto refused = large.cluster.Take(large.cluster.controller().AlterPartition(request, large.cluster.ctx()));
  REQUIRE(refused.ok());
  CHECK(KafkaErrorOf(refused->partitions[0].status) == kIneligibleReplica);
  large.cluster.PartitionSweeper();
  large.CheckEach([](const PartitionInfo& p) { return p.leader != NodeId(1) && p.isr.size() == 2; });
  CHECK(large.cluster.TakeLargest() <= kSlice);
}

TEST_CASE("if a broker returns during its fencing, the partitions that it led still get new leader epochs") {
  Large large;
  large.Die(1);
  REQUIRE(large.cluster.Take(large.cluster.controller().RegisterBroker(Back(1, true), large.cluster.ctx())).ok());
  CHECK(large.cluster.Send(large.cluster.Beat(1)).is_fenced);
  while (large.cluster.Send(large.cluster.Beat(1)).is_fenced) {
    REQUIRE(large.cluster.Take(large.cluster.controller().Tick(large.cluster.ctx())).ok());
  }
  CHECK(large.image().LeaderCount(NodeId(1)) == 0);
  large.cluster.PartitionSweeper();
  // Broker 1 has returned with every acknowledged record. Even so, the partitions that it led have new leaders, and are
  // in leader epoch 1. Its other partitions keep their leaders, so they stay in leader epoch 0.
  large.CheckEach([](const PartitionInfo& p) { return p.leader_epoch == (p.replicas[0] == NodeId(1) ? 1 : 0); });
}

TEST_CASE("F-B03: a broker that lost its disk leaves all ISRs before it is registered") {
  Large large;
  for (int id : {1, 2, 3}) {
    large.Die(id);
    large.cluster.PartitionSweeper();
  }
  // Broker 3 died last and is still in every ISR, because fencing never removes an ISR's last member.
  REQUIRE(large.image().IsrCount(NodeId(3)) == kPartitions);
  // Broker 1 is in no ISR, so it can register at once.
  REQUIRE(large.cluster.Take(large.cluster.controller().RegisterBroker(Back(1, false), large.cluster.ctx())).ok());

  // In this cluster all three brokers die together, so all stay in the ISRs. Broker 1 has lost its disk, so it can't
  // register until the controller has removed it from every ISR.
  Large together;
  together.cluster.Pass(absl::Seconds(10));
  REQUIRE(together.cluster.Take(together.cluster.controller().Tick(together.cluster.ctx())).ok());
  together.cluster.PartitionSweeper();
  together.CheckEach([](const PartitionInfo& p) { return p.leader == kNoNode && p.isr.size() == 3; });
  int tries = 0;
  for (bool registered = false; !registered; ++tries) {
    const auto back = together.cluster.controller().RegisterBroker(Back(1, false), together.cluster.ctx());
    registered = back.ok();
    if (!registered) CHECK(KafkaErrorOf(back.status()) == kDuplicateBrokerRegistration);
    if (registered) together.cluster.Commit(back->records, back->number);
    if (!registered) REQUIRE(together.cluster.Take(together.cluster.controller().Tick(together.cluster.ctx())).ok());
  }
  CHECK(tries > 10);
  CHECK(together.image().IsrCount(NodeId(1)) == 0);
  CHECK_FALSE(together.cluster.Send(together.cluster.Beat(1)).is_fenced);
  together.cluster.PartitionSweeper();
  together.CheckEach([](const PartitionInfo& p) { return p.leader == kNoNode && p.isr.size() == 2; });
}

TEST_CASE("F-B06: after a power loss, the first broker to return takes over the partitions a few at a time") {
  Large large;
  large.cluster.Pass(absl::Seconds(10));
  REQUIRE(large.cluster.Take(large.cluster.controller().Tick(large.cluster.ctx())).ok());
  CHECK(large.cluster.TakeLargest() == 3);
  REQUIRE(large.cluster.Take(large.cluster.controller().RegisterBroker(Back(2, true), large.cluster.ctx())).ok());
  while (large.cluster.Send(large.cluster.Beat(2)).is_fenced) {
    REQUIRE(large.cluster.Take(large.cluster.controller().Tick(large.cluster.ctx())).ok());
  }
  large.cluster.PartitionSweeper();
  large.CheckEach([](const PartitionInfo& p) { return p.leader == NodeId(2) && p.isr.size() == 1; });
  CHECK(large.cluster.TakeLargest() <= kSlice);
  CHECK(large.cluster.controller().unclean_elections() == 0);
}

TEST_CASE("a controlled shutdown ends only after the other brokers have seen the broker leave all ISRs") {
  for (const bool changes_controller : {false, true}) {
    Large large;
    const auto beat = [&](int id, bool shuts_down = false) {
      BrokerHeartbeatRequest request = large.cluster.Beat(id);
      request.want_shut_down = shuts_down;
      return large.cluster.Send(request);
    };
    CHECK_FALSE(beat(1, true).should_shut_down);
    CHECK(large.image().FindBroker(NodeId(1))->in_controlled_shutdown);
    for (int turn = 0; large.cluster.controller().has_sweeps(); ++turn) {
      beat(2);
      beat(3);
      CHECK_FALSE(beat(1, true).should_shut_down);
      if (changes_controller && turn == 5) large.cluster.Elect();
      REQUIRE(large.cluster.Take(large.cluster.controller().Tick(large.cluster.ctx())).ok());
    }
    CHECK(large.image().IsrCount(NodeId(1)) == 0);
    CHECK_FALSE(beat(1, true).should_shut_down);
    beat(2);
    CHECK_FALSE(beat(1, true).should_shut_down);
    beat(3);
    CHECK(beat(1, true).should_shut_down);
    CHECK(large.cluster.TakeLargest() <= kSlice);
  }
}

TEST_CASE("an unregistered broker's id can be reused only after the broker has left all ISRs") {
  Large large;
  REQUIRE(large.cluster.Take(large.cluster.controller().UnregisterBroker({NodeId(1)}, large.cluster.ctx())).ok());
  CHECK(large.image().FindBroker(NodeId(1)) == nullptr);
  const auto early = large.cluster.controller().RegisterBroker(Back(1, false), large.cluster.ctx());
  CHECK(KafkaErrorOf(early.status()) == kDuplicateBrokerRegistration);
  large.cluster.PartitionSweeper();
  large.CheckEach([](const PartitionInfo& p) { return p.leader != NodeId(1) && p.isr.size() == 2; });
  CHECK(large.cluster.Take(large.cluster.controller().RegisterBroker(Back(1, false), large.cluster.ctx())).ok());
  CHECK(large.cluster.TakeLargest() <= kSlice);
}

TEST_CASE("an assertion fails if the sweeper is given a Draft with unapplied records", "[controller][invariant]") {
  Large large;
  large.Die(1);
  const ControllerConfig config = Large::Config();
  const LogReports reports;
  PartitionSweeper sweeper(config, reports);
  sweeper.Begin(large.image());
  REQUIRE(sweeper.pending());
  Draft draft(large.cluster.image(), large.image().provenance().end);
  draft.Add(metadata::NoOpRecord{});
  CHECK(Breaks("draft.is_settled()", [&] { sweeper.Decide(draft); }));
  CHECK(draft.size() == 1);
}

}  // namespace
}  // namespace quorate::controller
