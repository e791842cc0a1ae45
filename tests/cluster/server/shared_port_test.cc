// Tests a port that serves both gRPC and Kafka's protocol, as a node's ports do.
#include <atomic>
#include <memory>
#include <string>

#include "cluster/server/server.h"
#include "cluster/server/test_client.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"
#include "support/wait.h"
#include "transport/tcp_listener.h"
#include "wire/messages/metadata.h"

namespace quorate::kafka {
namespace {

using testing::TestClient;

TEST_CASE("A gRPC client and a Kafka client on one port", "[kafka]") {
  ApiTable table;
  table.Serve<wire::MetadataRequest>({.needs = kAnyone},
                                     [](const Call& call, wire::MetadataRequest, Reply<wire::MetadataResponse> reply) {
                                       wire::MetadataResponse response;
                                       response.cluster_id = call.context.listener;
                                       std::move(reply)(std::move(response));
                                     });
  const std::unique_ptr<net::IoThreads> threads = *net::IoThreads::Start();
  const std::shared_ptr<Server> server = Server::Make(threads.get(), std::move(table), {});
  GrpcListenerOptions options;
  options.bind = {"EXTERNAL", "127.0.0.1", 0};
  const std::unique_ptr<GrpcListener> listener = *GrpcListener::Create(std::move(options));
  listener->Handle("/test/Echo",
                   [](RpcRequest request, RpcReply reply) { std::move(reply)(std::move(request.payload)); });
  transport::OwnListener::Of(*listener).ServeKafka(server->Listener("EXTERNAL", kBrokerListeners));
  REQUIRE(listener->Start().ok());

  TestClient kafka(listener->port());
  CHECK(kafka.Ask<wire::MetadataResponse>(wire::MetadataRequest(), 9).cluster_id == "EXTERNAL");
  std::atomic<bool> echoed{false};
  const std::unique_ptr<RpcClient> grpc = NewGrpcRpcClient();
  grpc->Call({"EXTERNAL", "127.0.0.1", listener->port()}, "/test/Echo", "hello", absl::Seconds(20),
             [&echoed](absl::StatusOr<std::string> answer) { echoed = answer.ok() && *answer == "hello"; });
  CHECK(quorate::testing::WaitUntil([&] { return echoed.load(); }, absl::Seconds(20)));

  listener->Stop(absl::Seconds(1));
  // Closing the port leaves existing Kafka connections open, because the Kafka server owns them.
  CHECK(kafka.Ask<wire::MetadataResponse>(wire::MetadataRequest(), 9).cluster_id == "EXTERNAL");
  server->Stop(absl::Seconds(10));
  CHECK(kafka.IsClosed());
}

}  // namespace
}  // namespace quorate::kafka
