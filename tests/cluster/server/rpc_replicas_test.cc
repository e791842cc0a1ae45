// Tests replication over RPCs. A broker must still serve the methods of release 0.2.0. A stopped RpcReplicaChannel
// must not use its RPC client.
#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "broker/batches/batch_builder.h"
#include "cluster/server/rpc_replica_channel.h"
#include "metadata/image_builder.h"
#include "node/records_fixture.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/wait.h"
#include "wire/codec.h"
#include "wire/frame.h"
#include "wire/messages/fetch.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/produce.h"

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

// Calls broker 1 the way release 0.2.0 does. That release sends a request body without a header, in a fixed version.
template <typename Request>
std::string CallAsRelease02(RecordsCluster& cluster, const char* method, const Request& request, int16_t version) {
  wire::Writer out;
  wire::Encode(request, version, &out);
  const absl::StatusOr<std::string> response =
      cluster.Call(cluster.Clients(1), method, kafka::ReadSlices(out.Finish()).value());
  REQUIRE(response.ok());
  return *response;
}

TEST_CASE("A broker serves the replication methods of release 0.2.0") {
  RecordsCluster cluster(1);
  cluster.StartAll();
  REQUIRE(cluster.Create(cluster.AwaitController(), "orders", 1, 1).ok());
  REQUIRE(cluster.Await([&] { return cluster.Partition(1, "orders", 0).has_value(); }));
  const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  REQUIRE(cluster.Send(*producer, {.topic = "orders", .partition = 0}).ok());

  wire::ListOffsetsRequest list;
  list.topics.emplace_back().name = "orders";
  list.topics[0].partitions.push_back({0, -1, wire::kLatestTimestamp});
  const auto listed =
      wire::Decode<wire::ListOffsetsResponse>(CallAsRelease02(cluster, "/quorate.v1.Replicas/ListOffsets", list, 9), 9);
  REQUIRE(listed.ok());
  CHECK(listed->topics.at(0).partitions.at(0).offset == 1);

  wire::FetchRequest fetch;
  fetch.topics.emplace_back().topic_id = Uuid(7, 7);
  fetch.topics[0].partitions.emplace_back();
  const auto fetched =
      wire::Decode<wire::FetchResponse>(CallAsRelease02(cluster, "/quorate.v1.Replicas/Fetch", fetch, 17), 17);
  REQUIRE(fetched.ok());
  CHECK(fetched->responses.at(0).partitions.at(0).error_code == wire::kUnknownTopicId);

  wire::BatchBuilder builder({});
  builder.Add({.timestamp = 1, .value = "second"});
  const std::string batch = builder.Build();
  wire::ProduceRequest produce;
  produce.acks = -1;
  produce.timeout_ms = 1000;
  produce.topic_data.emplace_back().name = "orders";
  produce.topic_data[0].partition_data.emplace_back().records = batch;
  const auto produced =
      wire::Decode<wire::ProduceResponse>(CallAsRelease02(cluster, "/quorate.v1.Replicas/Produce", produce, 12), 12);
  REQUIRE(produced.ok());
  CHECK(produced->responses.at(0).partition_responses.at(0).base_offset == 1);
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
  CHECK(call_as("broker").ok());  // as release 0.3 calls
  CHECK(ReasonOf(call_as("broker>1@" + Uuid(7, 7).ToString())) == Reason::kNotLeader);
}

}  // namespace
}  // namespace quorate::node
