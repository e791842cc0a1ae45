// Tests the controller's part of a quorum recovery: the record, the numbers after it, and the first elections.
#include <cstdint>
#include <string>

#include "controller/cluster.h"
#include "controller/errors.h"
#include "metadata/image_snapshot.h"

namespace quorate::controller {
namespace {

// Broker 1 leads "t" alone, and broker 2 is eligible.
struct RestoredCluster : Cluster {
  explicit RestoredCluster(const ControllerConfig& config = TestConfig()) : Cluster(config) {
    Start({1, 2, 3});
    id = {Create({"t", -1, -1, {{0, Nodes({1, 2, 3})}}, {{"min.insync.replicas", "2"}}}).id, 0};
    Fence(3);
    Fence(2);
  }
  void Return(int broker, ReplicaLog log) {
    Register(broker, 2);
    REQUIRE_FALSE(Send(Beat(broker)).is_fenced);
    PartitionSweeper();
    Report(broker, log);
  }
  void Report(int broker, ReplicaLog log) {
    REQUIRE(Take(controller().ReportLogs({NodeId(broker), Beat(broker).epoch, {{id, At(id).leader_epoch, log}}}, ctx()))
                .ok());
  }
  absl::Status RegisterAfter(int broker, BrokerEpoch previous) {
    Pass(absl::Seconds(10));
    BrokerRegistrationRequest request = Registration(broker, 9);
    request.previous_epoch = previous;
    return Take(controller().RegisterBroker(request, ctx())).status();
  }
  PartitionId id;
};

TEST_CASE("a recovery voids leaders, ISRs, ELRs and registrations, and skips numbers", "[recovery]") {
  RestoredCluster c;
  REQUIRE(c.At(c.id).elr == Nodes({2}));
  const BrokerHeartbeatRequest old = c.Beat(1);
  c.set_check_each_record();
  REQUIRE(c.Recover().ok());
  const PartitionInfo now = c.At(c.id);
  CHECK((now.leader == kNoNode && now.isr.empty() && now.elr.empty()));
  CHECK(now.leader_epoch > 1 << 24);
  CHECK(now.partition_epoch > 1 << 24);
  CHECK(c.image()->NextProducerId() > int64_t{1} << 41);
  CHECK(KafkaErrorOf(c.controller().Heartbeat(old, c.ctx()).status()) == kStaleBrokerEpoch);

  // The broker is unfenced by the offset of its registration, and not by its epoch.
  CHECK(c.Register(1) > BrokerEpoch(int64_t{1} << 46));
  BrokerHeartbeatRequest behind = c.Beat(1);
  behind.current_metadata_offset = behind.current_metadata_offset - 1;
  CHECK(c.Send(behind) == BrokerHeartbeatResponse{false, true, false});
  CHECK(c.Send(c.Beat(1)) == BrokerHeartbeatResponse{true, false, false});

  // The lost history may have had this partition, too.
  REQUIRE(c.Take(c.controller().CreatePartitions({{{"t", 2}}}, c.ctx())).ok());
  CHECK(c.At({c.id.topic, 1}).lossy_leader_epoch > now.leader_epoch);
}

TEST_CASE("after a recovery, the best log leads although it reports last", "[recovery]") {
  ControllerConfig config = TestConfig();
  config.unclean_leader_election_enable = GENERATE(false, true);
  RestoredCluster c(config);
  REQUIRE(c.Recover().ok());
  c.Return(1, {0, 10, 10});
  c.Return(2, {0, 20, 20});
  REQUIRE(c.At(c.id).leader == kNoNode);
  NodeId best(2);
  SECTION("the last broker has the best log") {
    c.Return(3, {4, 15, 15});
    best = NodeId(3);
  }
  SECTION("the last broker returns empty") { c.Return(3, {}); }
  SECTION("the last broker is unregistered") {
    REQUIRE(c.Take(c.controller().UnregisterBroker({NodeId(3)}, c.ctx())).ok());
    c.Report(1, {0, 10, 10});
  }
  SECTION("the operator ends the wait") { REQUIRE(c.Take(c.controller().ElectLeaders({true}, c.ctx())).ok()); }
  CHECK(c.At(c.id).leader == best);
  CHECK(c.At(c.id).lossy_leader_epoch == c.At(c.id).leader_epoch);
}

TEST_CASE("a snapshot keeps a recovery without repeating it", "[recovery]") {
  RestoredCluster c;
  REQUIRE(c.Recover().ok());
  for (const int broker : {1, 2, 3}) c.Return(broker, {});
  if (GENERATE(false, true))
    REQUIRE(c.Take(c.controller().AllocateProducerIds({NodeId(1), c.Beat(1).epoch}, c.ctx())).ok());
  metadata::ImageBuilder loaded(MetadataImage::Empty());
  metadata::ForEachRecord(*c.image(), [&](const metadata::Record& record) {
    REQUIRE(loaded.Replay(record).ok());
    return true;
  });
  const MetadataImagePtr image = std::move(loaded).Build({}).image;
  CHECK(image->digest() == c.image()->digest());
}

TEST_CASE("a broker with an epoch that the log lacks is refused until a recovery has passed it", "[recovery]") {
  RestoredCluster c;
  const absl::Status refused = c.RegisterAfter(1, BrokerEpoch(500));
  CHECK(KafkaErrorOf(refused) == kInvalidRegistration);
  CHECK_THAT(std::string(refused.message()), matchers::Contains("quorate member recover"));
  REQUIRE(c.Recover(400'000).ok());
  CHECK(c.RegisterAfter(1, BrokerEpoch(500)).ok());

  RestoredCluster twin;
  REQUIRE(twin.Recover(400'001).ok());
  const BrokerEpoch foreign = twin.Register(2, 2);
  for (const int broker : {2, 4}) CHECK(KafkaErrorOf(c.RegisterAfter(broker, foreign)) == kInvalidRegistration);
  REQUIRE(c.Recover().ok());
  for (const int broker : {2, 4}) CHECK(c.RegisterAfter(broker, foreign).ok());
}

TEST_CASE("repeated recoveries are refused before a number overflows", "[recovery]") {
  RestoredCluster c;
  int recoveries = 0;
  while (c.Recover().ok()) REQUIRE(++recoveries < 100);
  CHECK(c.epoch().value() > 1 << 24);  // FormNewQuorum refuses earlier
  CHECK(c.At(c.id).leader_epoch > 0);
  CHECK(c.image()->NextProducerId() < int64_t{1} << 48);
  CHECK(c.Beat(1).epoch < BrokerEpoch(int64_t{1} << 53));
}

TEST_CASE("only a recovery sets the mark that the operator clears", "[recovery]") {
  RestoredCluster c;
  const auto set = [&](int16_t level) {
    return c.Take(c.controller().UpdateFeatures({{{std::string(kUnconfirmedRecoveryFeature), level, true}}}, c.ctx()))
        .ok();
  };
  CHECK_FALSE(set(1));
  REQUIRE(c.Recover().ok());
  c.Elect();
  CHECK(c.image()->has_unconfirmed_recovery());
  CHECK(set(0));
  CHECK_FALSE(c.image()->has_unconfirmed_recovery());
  CHECK(set(0));
}

}  // namespace
}  // namespace quorate::controller
