#include <string>

#include "absl/strings/match.h"
#include "controller/admin_decisions.h"
#include "controller/cluster.h"

namespace quorate::controller {
namespace {

// A cluster that release 0.1 created.
Cluster OldCluster() {
  ControllerConfig config = TestConfig();
  config.quorate_version_max = 0;
  return Cluster(config);
}

RaiseVersionResponse Raise(Controller& controller, Cluster& cluster, const RaiseVersionRequest& request) {
  controller.Claim(cluster.image(), cluster.epoch() + 1, cluster.now());
  auto decision = controller.RaiseVersion(request, cluster.ctx());
  REQUIRE(decision.ok());
  CHECK(decision->records.size() == (decision->response.level > cluster.image()->quorate_version() ? 1 : 0));
  return decision->response;
}

TEST_CASE("quorate.version rises when all brokers and all quorum members support the next level") {
  Cluster cluster = OldCluster();
  cluster.Start({1, 2});
  BrokerRegistrationRequest old = Registration(3, 1);
  old.features.pop_back();
  REQUIRE(cluster.Take(cluster.controller().RegisterBroker(old, cluster.ctx())).ok());
  Xoshiro random(1);
  Controller updated(TestConfig(), random);

  RaiseVersionResponse answer = Raise(updated, cluster, {NodeId(5), 0});
  CHECK(answer.level == 0);
  CHECK(answer.waits_for == "node 5 knows levels up to 0");
  // Broker 3 registered with a release that supports only level 0. It is down, but may return with the same release,
  // so the level must stay at 0.
  answer = Raise(updated, cluster, {NodeId(1), kQuorateVersionMax});
  CHECK(answer.level == 0);
  CHECK(answer.waits_for == "the registered broker 3 knows levels up to 0");
  CHECK(updated.MayRaiseVersion());

  cluster.Register(3, 2);
  answer = Raise(updated, cluster, {NodeId(1), kQuorateVersionMax});
  CHECK(answer.level == 1);
  CHECK(answer.waits_for.empty());
}

TEST_CASE("quorate.version doesn't rise to 3 while a replica may have missed an unclean election") {
  ControllerConfig config = TestConfig();
  config.quorate_version_max = kQuorateVersionElr - 1;
  Cluster cluster(config);
  cluster.Start({1, 2});
  cluster.CreateOn("orders", {1, 2});
  Xoshiro random(1);
  Controller updated(TestConfig(), random);
  SECTION("all replicas are in sync") {
    CHECK(Raise(updated, cluster, {NodeId(1), kQuorateVersionMax}).level == kQuorateVersionElr);
  }
  SECTION("the former leader is out of sync") {
    cluster.Fence(1);
    const RaiseVersionResponse response = Raise(updated, cluster, {NodeId(1), kQuorateVersionMax});
    CHECK(response.level == kQuorateVersionElr - 1);
    CHECK(response.waits_for == "broker 1 has replicas that aren't in sync");
  }
}

TEST_CASE("quorate.version is held back by the configuration of the active controller") {
  Cluster cluster = OldCluster();
  cluster.Start({1});
  ControllerConfig config = TestConfig();
  config.quorate_version_max = 0;
  Xoshiro random(1);
  Controller held(config, random);
  CHECK(Raise(held, cluster, {NodeId(1), kQuorateVersionMax}).level == 0);
  CHECK_FALSE(held.MayRaiseVersion());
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
