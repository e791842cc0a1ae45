#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "controller/admin_decisions.h"
#include "controller/cluster.h"
#include "controller/errors.h"

namespace quorate::controller {
namespace {

ControllerConfig HeldAt(int16_t level) {
  ControllerConfig config = TestConfig();
  config.quorate_version_max = level;
  config.slice_records = 2;
  return config;
}

BrokerRegistrationRequest RegistrationUpTo(int id, int16_t level) {
  BrokerRegistrationRequest request = Registration(id, 1);
  request.features.back() = {std::string(kQuorateVersionFeature), 0, level};
  return request;
}

// Brokers 1 to 3 with partitions as release 0.2 could leave them. No lossy election has a mark.
struct OldCluster : Cluster {
  explicit OldCluster(int16_t hold = kQuorateVersionMin) : Cluster(HeldAt(hold)) {
    Start({1, 2, 3});
    for (const char* name : {"a", "b", "c", "d"}) missed.push_back(Changed(name, Nodes({2}), NodeId(2)));
    missed.push_back(Changed("leaderless", {}, kNoNode));
    whole = {Changed("in-sync", Nodes({1, 2}), NodeId(2)), Changed("first-epoch", Nodes({1}), std::nullopt)};
  }

  PartitionId Changed(const std::string& name, const ReplicaList& isr, std::optional<NodeId> leader) {
    const PartitionId id = CreateOn(name, {1, 2});
    Commit({metadata::PartitionChangeRecord{id, isr, leader, {}, {}}});
    return id;
  }
  [[nodiscard]] int64_t CountMarked() const {
    return std::ranges::count_if(missed, [&](const PartitionId& id) { return At(id).lossy_leader_epoch == 1; });
  }

  std::vector<PartitionId> missed;  // broker 1 may have missed an unclean election
  std::vector<PartitionId> whole;
};

RaiseVersionResponse Raise(Controller& controller, Cluster& cluster, const RaiseVersionRequest& request) {
  controller.Claim(cluster.image(), cluster.epoch() + 1, cluster.now());
  auto decision = controller.RaiseVersion(request, cluster.ctx());
  REQUIRE(decision.ok());
  CHECK(decision->records.size() == (decision->response.level > cluster.image()->quorate_version() ? 1 : 0));
  return decision->response;
}

TEST_CASE("quorate.version rises when all brokers and all quorum members support the next level") {
  Cluster cluster(HeldAt(kQuorateVersionMin));
  cluster.Start({1, 2});
  REQUIRE(cluster.Take(cluster.controller().RegisterBroker(RegistrationUpTo(3, 12), cluster.ctx())).ok());
  Xoshiro random(1);
  Controller updated(TestConfig(), random);

  RaiseVersionResponse answer = Raise(updated, cluster, {NodeId(5), 12});
  CHECK(answer.level == 12);
  CHECK(answer.waits_for == "node 5 knows levels up to 12");
  // Broker 3 is down, but may return with the same release.
  answer = Raise(updated, cluster, {NodeId(1), kQuorateVersionMax});
  CHECK(answer.level == 12);
  CHECK(answer.waits_for == "the registered broker 3 knows levels up to 12");
  CHECK(updated.MayRaiseVersion());

  cluster.Register(3, 2);
  answer = Raise(updated, cluster, {NodeId(1), kQuorateVersionMax});
  CHECK(answer.level == 13);
  CHECK(answer.waits_for.empty());
}

TEST_CASE("older metadata reach the lowest level with the first batch, whatever is held and whoever is absent") {
  OldCluster cluster(GENERATE(int16_t{0}, int16_t{11}, kQuorateVersionMin));
  BrokerInfo absent = *cluster.image()->FindBroker(NodeId(3));
  absent.features.back() = {std::string(kQuorateVersionFeature), 0, 11};
  cluster.Commit({metadata::RegisterBrokerRecord{absent}});
  cluster.Backdate(GENERATE(int16_t{3}, int16_t{11}));
  const size_t logged = cluster.log().size();
  cluster.Elect();
  CHECK(cluster.log().size() == logged + 1);
  CHECK(cluster.image()->quorate_version() == kQuorateVersionMin);
  CHECK_FALSE(cluster.controller().MayRaiseVersion());
}

TEST_CASE("elections that a replica may have missed are marked in slices, before the level and any other decision") {
  OldCluster cluster;
  cluster.Backdate(GENERATE(int16_t{0}, int16_t{2}));
  const bool changes_controller = GENERATE(false, true);
  const size_t logged = cluster.log().size();
  cluster.Elect();
  for (const int marked : {2, 4}) {
    CHECK(cluster.CountMarked() == marked);
    CHECK(cluster.image()->quorate_version() < kQuorateVersionMin);
    const absl::Status refused = cluster.controller().RegisterBroker(Registration(4, 1), cluster.ctx()).status();
    CHECK(KafkaErrorOf(refused) == kNotController);
    CHECK(OutcomeOf(refused) == Outcome::kNotApplied);
    CHECK_FALSE(cluster.controller().MayRaiseVersion());
    cluster.Pass(absl::Hours(1));  // nobody is fenced meanwhile
    REQUIRE(cluster.controller().NextDeadline() <= cluster.now());
    REQUIRE(cluster.controller().Tick(cluster.ctx()).ok());  // the log refuses this batch
    if (changes_controller) {
      cluster.Elect();
    } else {
      REQUIRE(cluster.Take(cluster.controller().Tick(cluster.ctx())).ok());
    }
  }
  CHECK(cluster.image()->quorate_version() == kQuorateVersionMin);
  CHECK(cluster.CountMarked() == 5);
  CHECK(cluster.log().size() == logged + 6);
  for (const PartitionId& id : cluster.whole) CHECK(cluster.At(id).lossy_leader_epoch == -1);
  cluster.Register(4);
}

TEST_CASE("a recovery of older metadata has the level and marks every partition in its one batch") {
  OldCluster cluster(2);
  cluster.Backdate(2);
  REQUIRE(cluster.Recover().ok());
  CHECK(cluster.image()->quorate_version() == kQuorateVersionMin);
  CHECK(cluster.image()->has_unconfirmed_recovery());
  for (const PartitionId& id : cluster.missed) CHECK(cluster.At(id).lossy_leader_epoch == cluster.At(id).leader_epoch);
}

TEST_CASE("a broker of release 0.1 has had no records, so it keeps its places without a proof") {
  Cluster cluster(HeldAt(kQuorateVersionMin));
  cluster.Start({1});
  const PartitionId id = cluster.CreateOn("orders", {1});
  cluster.Fence(1);
  const bool is_first_release = GENERATE(false, true);
  BrokerInfo former = *cluster.image()->FindBroker(NodeId(1));
  if (is_first_release) former.features.pop_back();
  cluster.Commit({metadata::RegisterBrokerRecord{former}});
  cluster.Pass(absl::Hours(1));
  cluster.Register(1, 2);
  CHECK(cluster.At(id).InIsr(NodeId(1)) == is_first_release);
}

TEST_CASE("a broker below the lowest level is refused, and told the step") {
  Cluster cluster(HeldAt(GENERATE(int16_t{11}, kQuorateVersionMax)));
  const absl::Status refused = cluster.controller().RegisterBroker(RegistrationUpTo(1, 11), cluster.ctx()).status();
  CHECK(KafkaErrorOf(refused) == kUnsupportedVersion);
  CHECK(absl::StrContains(refused.message(), "Stop all processes and start them with this release, or upgrade to 1.1"));
}

TEST_CASE("F-P12: a node stops with an error message if it replays an unknown quorate.version") {
  metadata::ImageBuilder builder(MetadataImage::Empty());
  const absl::Status refused =
      builder.Replay(metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), kQuorateVersionMax + 1});
  CHECK(ReasonOf(refused) == Reason::kUnsupportedVersion);
  CHECK(absl::StrContains(refused.message(), "run a newer one"));
}

}  // namespace
}  // namespace quorate::controller
