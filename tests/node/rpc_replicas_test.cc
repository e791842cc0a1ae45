// A node destroys its RPC client while the executors of probes and fetchers still run.
#include "node/rpc_replicas.h"

#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "metadata/image_builder.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/wait.h"
#include "wire/messages/list_offsets.h"

namespace quorate::node {
namespace {

// Holds its first caller until it is released, and responds to none.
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
  RpcReplicaChannel channel(&client, "PLAINTEXT", [image] { return image; });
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

}  // namespace
}  // namespace quorate::node
