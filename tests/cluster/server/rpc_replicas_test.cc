// Tests replication over RPCs. A stopped RpcReplicaChannel must not use its RPC client.
#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "cluster/server/rpc_replica_channel.h"
#include "metadata/image_builder.h"
#include "node/records_fixture.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/wait.h"
#include "wire/codec.h"
#include "wire/frame.h"
#include "wire/messages/log_offsets.h"

namespace quorate::node {
namespace {

// Blocks its first caller until `release` is set, and never responds to a call.
class HoldingRpcClient final : public RpcClient {
 public:
  void Call(const Endpoint&, absl::string_view, std::string, absl::Duration,
            absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>) override {
    if (calls++ > 0) return;
    release.get_future().wait();
    has_left = true;
  }

  std::atomic<int> calls{0};
  std::promise<void> release;
  std::atomic<bool> has_left{false};
};

TEST_CASE("A replica channel that has stopped doesn't use its RPC client") {
  metadata::RegisterBrokerRecord record;
  record.broker.id = NodeId(2);
  record.broker.epoch = BrokerEpoch(0);
  record.broker.endpoints = {{{"PLAINTEXT", "two", 9092}}};
  metadata::ImageBuilder builder(MetadataImage::Empty());
  REQUIRE(builder.Replay(record).ok());
  const MetadataImagePtr image = std::move(builder).Build({Offset(1), Epoch(1)}).image;
  HoldingRpcClient client;
  kafka::RpcReplicaChannel channel(&client, ClusterId(), "PLAINTEXT", [image] { return image; });
  std::atomic<bool> is_refused{false};
  const auto probe = [&] {
    channel.Probe(NodeId(2), std::make_shared<wire::ListOffsetsRequest>(), absl::Seconds(1),
                  [&](const auto& response) { is_refused = ReasonOf(response.status()) == Reason::kShuttingDown; });
    return is_refused.load();
  };

  std::thread prober(probe);
  CHECK(testing::WaitUntil([&] { return client.calls == 1; }, absl::Seconds(30)));
  bool had_left = false;
  std::thread stopper([&] {
    channel.Stop();
    had_left = client.has_left;
  });
  CHECK(testing::WaitUntil(probe, absl::Seconds(30)));
  client.release.set_value();
  prober.join();
  stopper.join();
  CHECK(had_left);
  const int calls = client.calls;
  probe();
  CHECK(client.calls == calls);
}

TEST_CASE("A broker refuses a call that is addressed to another node") {
  RecordsCluster cluster(1);
  cluster.StartAll();
  cluster.AwaitController();
  const auto call_as = [&](const std::string& client_id) {
    const wire::RequestHeader header{&wire::ApiOf(wire::ApiKey::kListOffsets), 9, 0, client_id};
    const std::string frame = kafka::ReadSlices(wire::EncodeRequestFrame(header, wire::ListOffsetsRequest())).value();
    return cluster.Call(cluster.Clients(1), kafka::kKafkaCall, frame.substr(wire::kFrameLengthBytes)).status();
  };
  CHECK(call_as("broker").ok());  // it names no addressee
  CHECK(ReasonOf(call_as("broker>1@" + Uuid(7, 7).ToString())) == Reason::kNotLeader);
}

}  // namespace
}  // namespace quorate::node
