// Tests that nodes probe each other, and so detect an unresponsive broker long before its session expires.
#include "node/records_fixture.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/hanging_executors.h"
#include "wire/errors.h"

namespace quorate::node {
namespace {

using testing::HangingExecutors;

TEST_CASE("A broker that is cut off leaves all ISRs within two seconds, and rejoins them when it reconnects") {
  const bool is_controller = GENERATE(false, true);
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  const int controller = cluster.AwaitController();
  const int silent = is_controller ? controller : Other(controller);
  const int observer = Other(silent);
  REQUIRE(cluster.Create(observer, "t", 3, 3).ok());
  const auto all = [&](auto holds) {
    for (int32_t p = 0; p < 3; ++p) {
      const std::optional<PartitionInfo> partition = cluster.Partition(observer, "t", p);
      if (!partition.has_value() || !holds(*partition)) return false;
    }
    return true;
  };
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(observer);
  const auto write = [&](int32_t p) {
    ProducerRecord record;
    record.topic = "t";
    record.partition = p;
    record.value = "v";
    return cluster.Send(*producer, record).ok();
  };
  // Leave partition 2 empty, so that the test also covers a partition that no broker has opened yet.
  for (int32_t p = 0; p < 2; ++p) REQUIRE(write(p));
  CHECK_FALSE(cluster.Await([&] { return !all([](const PartitionInfo& p) { return p.partition_epoch == 0; }); },
                            absl::Seconds(10)));

  // In one variant, a jump of the clock freezes all nodes for 5 s. Failure detection must be just as fast afterwards.
  if (GENERATE(false, true)) {
    cluster.clock().Advance(absl::Seconds(5));
    CHECK_FALSE(cluster.Await([] { return false; }, absl::Seconds(6)));
    REQUIRE(cluster.Await([&] { return all([](const PartitionInfo& p) { return p.isr.size() == 3; }); }));
  }

  const auto cut_off = [&](bool is_cut) {
    cluster.Isolate(silent, is_cut);  // blocks the Raft messages; the loop below blocks the RPCs
    for (const Endpoint& port : {cluster.Clients(silent), cluster.Controllers(silent)}) {
      cluster.network().SetLink("", port.Address(), !is_cut);
    }
  };
  const Instant began = cluster.clock().Now();
  cut_off(true);
  const auto is_out = [&](const PartitionInfo& p) { return p.leader != kNoNode && !p.InIsr(NodeId(silent)); };
  REQUIRE(cluster.Await([&] { return all(is_out); }));
  CHECK(cluster.clock().Now() - began < absl::Seconds(2));
  for (int32_t p = 0; p < 3; ++p) {
    CAPTURE(p, is_controller);
    CHECK(write(p));
    CHECK(cluster.clock().Now() - began < absl::Seconds(2));
  }
  CHECK_FALSE(cluster.Await([&] { return !all(is_out); }, absl::Seconds(5)));

  cut_off(false);
  CHECK(cluster.Await([&] { return all([](const PartitionInfo& p) { return p.isr.size() == 3; }); }, absl::Minutes(2)));
}

TEST_CASE("A leader whose disk hangs is removed from the ISR even if the partition is still empty") {
  RecordsCluster cluster(3, 1, /*brokers_only=*/1);
  auto executors = std::make_unique<HangingExecutors>(&cluster.executor(),
                                                      GENERATE(as<std::string>(), "quorate-journal", "quorate-log"));
  HangingExecutors& disk = *executors;
  cluster.At(4).executors = std::move(executors);
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  disk.hangs = true;
  REQUIRE(cluster.Create(1, "t", 4, 3).ok());
  ProducerRecord record;
  record.topic = "t";
  record.value = "v";
  int32_t led = 0;
  while (cluster.Partition(1, "t", led).value().leader != NodeId(4)) ++led;
  record.partition = led;
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  producer->Send(record, [](const auto& /*result*/) {});
  CHECK(cluster.Await([&] { return !cluster.Partition(1, "t", led)->InIsr(NodeId(4)); }, absl::Seconds(8)));
  disk.Resume();
  CHECK(cluster.Send(*producer, record).ok());
  CHECK(cluster.Await([&] { return cluster.Partition(1, "t", led)->isr.size() == 3; }, absl::Minutes(1)));
}

// 1. Node 4 leads a partition. Its metadata log hangs, and the partition gets a new leader.
// 2. Node 4 doesn't learn of that change, so its own metadata still shows it as the leader.
// 3. A read at node 4 must fail. An empty response would hide any records that the new leader has accepted.
TEST_CASE("A deposed leader whose metadata log hangs stops serving consumers") {
  RecordsCluster cluster(3, 1, /*brokers_only=*/1);
  auto executors = std::make_unique<HangingExecutors>(&cluster.executor(), "quorate-log");
  HangingExecutors& disk = *executors;
  cluster.At(4).executors = std::move(executors);
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  REQUIRE(cluster.Create(4, "t", 4, 3).ok());
  REQUIRE(cluster.Await([&] { return cluster.Partition(4, "t", 3).has_value(); }));
  int32_t led = 0;
  while (cluster.Partition(4, "t", led).value().leader != NodeId(4)) ++led;
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(4);
  const auto is_served = [&] { return cluster.Read(*consumer, {"t", led}, ReadFrom::At(Offset(0))).ok(); };
  REQUIRE(is_served());

  disk.hangs = true;
  REQUIRE(cluster.Create(1, "other", 1, 1).ok());
  CHECK_FALSE(cluster.Await([] { return false; }, absl::Seconds(4)));
  cluster.Isolate(4, true);  // node 4 gets no more metadata, but the other nodes can still probe it
  CHECK_FALSE(cluster.Await([] { return false; }, absl::Seconds(8)));
  REQUIRE(cluster.Partition(1, "t", led).value().leader != NodeId(4));
  REQUIRE(cluster.Partition(4, "t", led).value().leader == NodeId(4));
  CHECK_FALSE(is_served());
  disk.Resume();
  cluster.Isolate(4, false);
  CHECK(cluster.Await([&] { return cluster.Partition(4, "t", led)->isr.size() == 3; }, absl::Minutes(2)));
  CHECK(is_served());
}

TEST_CASE("Consumers are still served if the disks of all brokers hang at once") {
  RecordsCluster cluster(3);
  std::vector<HangingExecutors*> disks;
  for (const int id : {1, 2, 3}) {
    auto executors = std::make_unique<HangingExecutors>(&cluster.executor(), "quorate-journal");
    disks.push_back(executors.get());
    cluster.At(id).executors = std::move(executors);
  }
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  REQUIRE(cluster.Create(1, "t", 1, 3).ok());
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  ProducerRecord record;
  record.topic = "t";
  record.value = "v";
  REQUIRE(cluster.Send(*producer, record).ok());
  for (HangingExecutors* disk : disks) disk->hangs = true;
  producer->Send(record, [](const auto& /*result*/) {});
  CHECK_FALSE(cluster.Await([] { return false; }, absl::Seconds(15)));
  CHECK(cluster.Read(*cluster.MakeConsumer(1), {"t", 0}, ReadFrom::At(Offset(0))).ok());
  for (HangingExecutors* disk : disks) disk->Resume();
}

// 1. One broker's client port becomes unreachable, but the broker still sends probes, which show that it is alive.
// 2. The other brokers don't report it as failed, because replica.lag.time.max.ms is short (at most 5 s). Once that
//    time has passed, the unreachable broker removes its lagging followers from the ISR, so no report is needed.
// 3. The broker crashes, so its probes stop. It must then leave the ISR within two seconds.
TEST_CASE("With a short lag timeout, an unreachable broker stays in the ISR while it still sends probes") {
  RecordsCluster cluster(3);
  cluster.Configure([](NodeOptions& options) { options.broker.replica_lag_time_max = absl::Seconds(4); });
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  const int controller = cluster.AwaitController();
  const int silent = Other(controller);
  REQUIRE(cluster.Create(controller, "t", 1, 3).ok());
  const auto is_out = [&] { return !cluster.Partition(controller, "t", 0)->InIsr(NodeId(silent)); };
  cluster.network().SetLink("", cluster.Clients(silent).Address(), false);
  CHECK_FALSE(cluster.Await(is_out, absl::Seconds(3)));
  cluster.Crash(silent);  // the simulated network never refuses a connection, so only a timeout reveals the crash
  CHECK(cluster.Await(is_out, absl::Seconds(2)));
}

TEST_CASE("A leader that hears from no other node fails a waiting write within two seconds") {
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  const int controller = cluster.AwaitController();
  REQUIRE(cluster.Create(controller, "t", 3, 3).ok());
  const int leader = GENERATE(false, true) ? controller : Other(controller);
  ProducerRecord record;
  record.topic = "t";
  record.value = "v";
  for (int32_t p = 0; p < 3; ++p) {
    if (cluster.Partition(controller, "t", p)->leader == NodeId(leader)) record.partition = p;
  }
  ProducerOptions options;
  options.idempotence = false;  // without idempotence, the producer doesn't retry
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(leader, options);
  REQUIRE(cluster.Send(*producer, record).ok());
  cluster.executor().RunFor(absl::Milliseconds(500));  // the first probes show that the peers are near

  cluster.Crash(Other(leader));
  cluster.Crash(Other(Other(leader)));
  const Instant began = cluster.clock().Now();
  CHECK(KafkaErrorOf(cluster.Send(*producer, record).status()) == wire::kNotLeaderOrFollower);
  CHECK(cluster.clock().Now() - began < absl::Seconds(2));
}

}  // namespace
}  // namespace quorate::node
