// Tests the requests that Kafka's tools send directly to controllers (KIP-919, KIP-853).
#include <optional>
#include <string>

#include "cluster/server/small_cluster.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "wire/errors.h"
#include "wire/messages/cluster.h"
#include "wire/messages/quorum.h"
#include "wire/messages/topics.h"

namespace quorate::kafka {
namespace {

using testing::SmallCluster;
using wire::DescribeClusterRequest;
using wire::DescribeClusterResponse;

template <typename Response, typename Request>
Response AskController(const SmallCluster& cluster, const Request& request, int16_t version) {
  CallContext context;
  context.listener = "CONTROLLER";
  return testing::Ask(cluster.table, request, version, context, kControllerListeners).template Answer<Response>();
}

TEST_CASE("DescribeCluster on a controller listener lists the controllers", "[kafka]") {
  SmallCluster cluster({1});
  absl::Status trouble;
  cluster.requests.On<requests::DescribeQuorumRequest>(
      [&](const auto&, const CallContext&) -> absl::StatusOr<QuorumDescription> {
        if (!trouble.ok()) return trouble;
        QuorumDescription quorum;
        quorum.leader = NodeId(3002);
        for (const int id : {3001, 3002}) {
          ReplicaStatus voter;
          voter.key.id = NodeId(id);
          voter.endpoints = {{"OTHER", "inside", 1}, {"CONTROLLER", "host", static_cast<uint16_t>(id)}};
          quorum.voters.push_back(voter);
        }
        return quorum;
      });
  DescribeClusterRequest request;
  request.endpoint_type = 2;
  const auto answer = AskController<DescribeClusterResponse>(cluster, request, 2);
  CHECK(answer.error_code == 0);
  CHECK(answer.endpoint_type == 2);
  CHECK(answer.cluster_id == controller::kCluster.ToString());
  CHECK(answer.controller_id == 3002);
  REQUIRE(answer.brokers.size() == 2);
  CHECK(answer.brokers[1].broker_id == 3002);
  CHECK(answer.brokers[1].port == 3002);

  trouble = MakeError(Reason::kNoLeader, Outcome::kNotApplied, "nobody leads");
  CHECK(AskController<DescribeClusterResponse>(cluster, request, 2).error_code == wire::kRequestTimedOut);
  request.endpoint_type = 1;
  CHECK(AskController<DescribeClusterResponse>(cluster, request, 2).error_code == wire::kMismatchedEndpointType);
  request.endpoint_type = 5;
  CHECK(AskController<DescribeClusterResponse>(cluster, request, 2).error_code == wire::kUnsupportedEndpointType);
}

TEST_CASE("Topics are created through a controller, too", "[kafka]") {
  SmallCluster cluster({1});
  wire::CreateTopicsRequest request;
  request.timeout_ms = 1000;
  request.topics.push_back({"orders", 1, 1, {}, {}});
  CHECK(AskController<wire::CreateTopicsResponse>(cluster, request, 7).topics.at(0).error_code == 0);
  CHECK(cluster.requests.image->FindTopic("orders").has_value());
}

TEST_CASE("AddRaftVoter and RemoveRaftVoter are passed on as requests to change the quorum", "[kafka]") {
  SmallCluster cluster({1});
  std::optional<requests::AddControllerRequest> added;
  std::optional<requests::RemoveControllerRequest> removed;
  cluster.requests.On<requests::AddControllerRequest>([&](const auto& change, const CallContext&) {
    added = change;
    return requests::Nothing();
  });
  cluster.requests.On<requests::RemoveControllerRequest>(
      [&](const auto& change, const CallContext&) -> absl::StatusOr<requests::Nothing> {
        removed = change;
        return MakeKafkaError(wire::kVoterNotFound, "4 isn't a voter");
      });
  wire::AddRaftVoterRequest add;
  add.cluster_id = "another";
  add.timeout_ms = 1000;
  add.voter_id = 4;
  add.voter_directory_id = Uuid(1, 4);
  add.listeners = {{"CONTROLLER", "host", 9093}};
  CHECK(AskController<wire::AddRaftVoterResponse>(cluster, add, 1).error_code == wire::kInconsistentClusterId);
  CHECK_FALSE(added.has_value());
  add.cluster_id = controller::kCluster.ToString();
  CHECK(AskController<wire::AddRaftVoterResponse>(cluster, add, 1).error_code == 0);
  REQUIRE(added.has_value());
  CHECK(added->voter.key == ReplicaKey{NodeId(4), DirectoryId(Uuid(1, 4))});
  CHECK(added->voter.endpoints == std::vector<Endpoint>{{"CONTROLLER", "host", 9093}});

  wire::RemoveRaftVoterRequest remove;
  remove.voter_id = 4;
  remove.voter_directory_id = Uuid(1, 4);
  const auto refused = cluster.Ask<wire::RemoveRaftVoterResponse>(remove, 0);
  CHECK(refused.error_code == wire::kVoterNotFound);
  CHECK(refused.error_message == "4 isn't a voter");
  CHECK(removed->key == added->voter.key);
}

}  // namespace
}  // namespace quorate::kafka
