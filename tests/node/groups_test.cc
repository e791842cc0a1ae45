// Tests consumer groups by sending Kafka requests to complete nodes that run on a simulated clock.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/server/rpc_replica_channel.h"
#include "node/node_cluster.h"
#include "support/catch.h"
#include "wire/errors.h"
#include "wire/frame.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/group_offsets.h"

namespace quorate::node {
namespace {

constexpr int kNodes = 3;

// A client that commits and fetches offsets. It looks up the coordinator before each request.
class Client {
 public:
  explicit Client(NodeCluster* cluster) : cluster_(cluster) {}

  // Commits `offset` without retries. Returns Kafka's error code, or NETWORK_EXCEPTION (13) if there is no response.
  int16_t Commit(const std::string& group, int64_t offset) {
    wire::OffsetCommitRequest request;
    request.group_id = group;
    request.topics.push_back({"orders", Uuid(), {{0, offset, -1, "read so far"}}});
    const auto response = AskCoordinator<wire::OffsetCommitResponse>(group, request, 8);
    if (!response.has_value()) return wire::kNetworkException;
    return response->topics.at(0).partitions.at(0).error_code;
  }
  // Returns the committed offset, or nullopt if there is no response.
  std::optional<int64_t> Fetch(const std::string& group) {
    wire::OffsetFetchRequest request;
    request.groups.push_back({group, std::nullopt, -1, {{{"orders", Uuid(), {0}}}}});
    const auto response = AskCoordinator<wire::OffsetFetchResponse>(group, request, 9);
    if (!response.has_value() || response->groups.at(0).error_code != 0) return std::nullopt;
    return response->groups.at(0).topics.at(0).partitions.at(0).committed_offset;
  }
  // Sends FindCoordinator to each node in turn. Returns the first coordinator id that it gets, or 0.
  int Coordinator(const std::string& group) {
    wire::FindCoordinatorRequest request;
    request.coordinator_keys = {group};
    for (int id = 1; id <= kNodes; ++id) {
      if (cluster_->At(id).node == nullptr) continue;
      const auto found = Ask<wire::FindCoordinatorResponse>(id, request, 4);
      if (found.has_value() && found->coordinators.at(0).error_code == 0) return found->coordinators.at(0).node_id;
    }
    return 0;
  }

 private:
  template <typename Response, typename Request>
  std::optional<Response> AskCoordinator(const std::string& group, const Request& request, int16_t version) {
    const int at = Coordinator(group);
    if (at == 0 || cluster_->At(at).node == nullptr) return std::nullopt;
    return Ask<Response>(at, request, version);
  }
  template <typename Response, typename Request>
  std::optional<Response> Ask(int at, const Request& request, int16_t version) {
    const wire::RequestHeader header{&wire::ApiOf(Request::kKey), version, 1, "test"};
    std::string frame = wire::Join(wire::EncodeRequestFrame(header, request)).substr(wire::kFrameLengthBytes);
    const absl::StatusOr<std::string> answer =
        cluster_->Call(cluster_->Clients(at), kafka::kKafkaCall, std::move(frame));
    if (!answer.ok()) return std::nullopt;
    const absl::StatusOr<wire::ResponseFrame> decoded = wire::DecodeResponseFrame(*answer, *header.api, version);
    REQUIRE(decoded.ok());
    absl::StatusOr<Response> response = wire::Decode<Response>(decoded->body, version);
    REQUIRE(response.ok());
    return *std::move(response);
  }

  NodeCluster* const cluster_;
};

TEST_CASE("a group keeps its offsets when its coordinator's broker crashes") {
  NodeCluster cluster(kNodes);
  cluster.Configure([](NodeOptions& options) { options.broker.offsets_topic_partitions = 5; });
  cluster.StartAll();
  REQUIRE(cluster.Create(cluster.AwaitController(), "orders", 1, 3).ok());
  Client client(&cluster);
  std::map<std::string, int64_t> acknowledged;
  int64_t offset = 0;
  const auto commit_all = [&] {
    for (int i = 0; i < 8; ++i) {
      const std::string group = absl::StrCat("group-", i);
      const bool committed = cluster.Await([&] { return client.Commit(group, ++offset) == 0; });
      CHECK(committed);
      acknowledged[group] = offset;
    }
  };
  for (int round = 0; round < 6; ++round) {
    commit_all();
    const int gone = client.Coordinator("group-1");
    REQUIRE(gone != 0);
    cluster.Crash(gone);
    for (const auto& [group, expected] : acknowledged) {
      INFO("round " << round << ", " << group);
      std::optional<int64_t> found;
      CHECK(cluster.Await([&, name = group] { return (found = client.Fetch(name)).has_value(); }));
      CHECK(found == expected);
    }
    commit_all();
    REQUIRE(cluster.Start(gone).ok());
    REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  }
}

}  // namespace
}  // namespace quorate::node
