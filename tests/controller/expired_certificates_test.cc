// Tests that leaderships leave a broker whose certificate has expired, and return once it has a new one.
#include <string>

#include "controller/fleet.h"
#include "metadata/expired_certificate.h"
#include "support/catch.h"

namespace quorate::controller {
namespace {

// As a running broker does it: the same process registers again. A Fleet's first nodes have their ids as incarnations.
void SetExpired(Fleet& fleet, int id, bool has_expired) {
  BrokerRegistrationRequest request = Registration(id, static_cast<uint64_t>(id));
  request.features.push_back(metadata::FeatureOf(metadata::Hosting::kBoth));
  if (has_expired) request.features.push_back({std::string(metadata::kExpiredCertificateFeature), 0, 1});
  REQUIRE(fleet.Take(fleet.controller().RegisterBroker(request, fleet.ctx())).ok());
  REQUIRE(metadata::HasExpiredCertificate(*fleet.image(), NodeId(id)) == has_expired);
}

TEST_CASE("A broker with an expired certificate leads only what no other broker can, until it is renewed",
          "[controller]") {
  ControllerConfig config = TestConfig();
  config.leader_balance_interval = absl::Seconds(10);
  Fleet fleet(3, config);
  const PartitionId shared = fleet.CreateOn("shared", {1, 2, 3});
  const PartitionId sole = fleet.CreateOn("sole", {1});
  SetExpired(fleet, 1, true);
  if (GENERATE(false, true)) fleet.Elect();
  fleet.Run(3);
  CHECK(fleet.At(shared).leader == NodeId(2));
  CHECK(fleet.At(shared).isr.size() == 3);
  CHECK(fleet.At(sole).leader == NodeId(1));

  fleet.TakeMoves();
  fleet.Run(60);
  CHECK(fleet.TakeMoves() == 0);
  fleet.Stop(2);
  CHECK(fleet.At(shared).leader == NodeId(3));

  SetExpired(fleet, 1, false);
  fleet.Run(60);
  CHECK(fleet.At(shared).leader == NodeId(1));
}

TEST_CASE("No leadership moves if all certificates have expired", "[controller]") {
  Fleet fleet(3);
  const PartitionId shared = fleet.CreateOn("shared", {1, 2, 3});
  fleet.Topic("jobs", 6);
  fleet.Run(5);
  fleet.TakeMoves();
  for (int id = 1; id <= 3; ++id) SetExpired(fleet, id, true);
  fleet.Run(30);
  CHECK(fleet.TakeMoves() == 0);
  fleet.Crash(1);
  CHECK(fleet.At(shared).leader == NodeId(2));
}

TEST_CASE("An owner with an expired certificate hands its partitions over", "[controller]") {
  Fleet fleet(3);
  const TopicId jobs = fleet.Topic("jobs", 6, 2);
  REQUIRE(fleet.Leads(1) == 2);
  SetExpired(fleet, 1, true);
  fleet.Run(30);
  CHECK(fleet.Leads(1) == 0);
  for (int partition = 0; partition < 6; ++partition) CHECK(fleet.At({jobs, partition}).leader != kNoNode);
  fleet.TakeMoves();
  fleet.Run(60);
  CHECK(fleet.TakeMoves() == 0);
}

}  // namespace
}  // namespace quorate::controller
