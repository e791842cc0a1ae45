// Tests a port whose limit on connections is reached. Peers, nodes and tools must still get in, over TCP and gRPC.
#include <atomic>
#include <future>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "quorate/system.h"
#include "quorate/tls.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"
#include "transport/grpc_node.h"
#include "transport/tcp_listener.h"

namespace quorate::full_port_test {
namespace {

using testing::RawClient;
using testing::WaitFor;
using transport_test::Identity;
using transport_test::Sink;

constexpr char kOfClient[] = "/t/Client";
constexpr char kOfNode[] = "/t/Node";
constexpr char kOfTool[] = "/quorate.v1.Admin/DescribeQuorum";

TlsOptions OwnTls() {
  static const TlsCertificate authority = *MakeCertificateAuthority({.subject = "authority"});
  return TlsOptionsOf(*IssueCertificate(authority, {.subject = "node", .hosts = {"127.0.0.1"}}), authority);
}

// One client has taken all the room.
struct FullPort {
  FullPort(bool over_grpc, GrpcListenerOptions options) : is_grpc(over_grpc), tls(options.tls) {
    options.bind = {"CONTROLLER", "127.0.0.1", 0};
    listener = *GrpcListener::Create(std::move(options));
    for (const char* method : {kOfClient, kOfNode, kOfTool})
      listener->Handle(method, [](const RpcRequest&, RpcReply reply) { std::move(reply)(std::string()); });
    transport::ServerOf(*listener).gate().RecognizeNodes(
        [](absl::string_view method, absl::string_view) { return method == kOfNode; });
    transport = NewGrpcTransport({.listener = listener.get()});
    REQUIRE(transport->Start(Identity(1), &sink).ok());
    REQUIRE(listener->Start().ok());
    first = NewClient();
    REQUIRE(Call(*first, kOfClient).ok());
  }
  ~FullPort() { transport->Stop(); }

  [[nodiscard]] Endpoint endpoint() const { return {"CONTROLLER", "127.0.0.1", listener->port()}; }
  [[nodiscard]] std::unique_ptr<RpcClient> NewClient() const {
    TcpRpcClientOptions options;
    options.tls = tls;
    return is_grpc ? NewGrpcRpcClient(options) : *NewTcpRpcClient(options);
  }
  absl::Status Call(RpcClient& client, absl::string_view method) const {
    std::promise<absl::Status> result;
    client.Call(endpoint(), method, "", absl::Seconds(50),
                [&result](const absl::StatusOr<std::string>& answer) { result.set_value(answer.status()); });
    return result.get_future().get();
  }
  [[nodiscard]] bool IsAtLimit() const { return transport::ServerOf(*listener).limit().has_value(); }

  const bool is_grpc;
  const std::optional<TlsOptions> tls;
  Sink sink;
  std::unique_ptr<GrpcListener> listener;
  std::unique_ptr<GrpcTransport> transport;
  std::unique_ptr<RpcClient> first;
};

TEST_CASE("A full port refuses clients, and keeps peers, nodes and tools", "[transport]") {
  const bool over_grpc = GENERATE(false, true);
  GrpcListenerOptions options;
  SECTION("in total") { options.connections_max = 1; }
  SECTION("for one address, with TLS") {
    options.connections_per_address_max = 1;
    options.tls = OwnTls();
  }
  FullPort port(over_grpc, options);
  CHECK_FALSE(port.IsAtLimit());

  const std::unique_ptr<RpcClient> node = port.NewClient(), tool = port.NewClient(), client = port.NewClient();
  CHECK(port.Call(*node, kOfNode) == absl::OkStatus());
  CHECK(port.Call(*tool, kOfTool) == absl::OkStatus());
  Sink sink;
  const std::unique_ptr<TcpTransport> peer =
      over_grpc ? NewGrpcTransport({.tls = port.tls}) : NewTcpTransport({.tls = port.tls});
  REQUIRE(peer->Start(Identity(2), &sink).ok());
  peer->SetPeer(NodeId(1), port.endpoint());
  REQUIRE(WaitFor([&] { return sink.connects > 0; }));
  const int disconnects = sink.disconnects;

  const absl::Status refusal = port.Call(*client, kOfClient);
  CHECK(absl::StrContains(refusal.message(), "limit of connections"));
  CHECK(OutcomeOf(refusal) == Outcome::kNotApplied);
  CHECK(IsRetriable(refusal));
  REQUIRE(WaitFor([&] { return port.IsAtLimit(); }));

  // The client came last, so the others have outlived their time in the overflow slots when it is evicted.
  REQUIRE(WaitFor([&] { return port.listener->counters().live == 4; }));
  CHECK(sink.disconnects == disconnects);
  CHECK(port.Call(*node, kOfClient) == absl::OkStatus());
  CHECK(port.Call(*port.first, kOfClient) == absl::OkStatus());

  port.first.reset();
  REQUIRE(WaitFor([&] { return !port.IsAtLimit(); }));
  CHECK(WaitFor([&] { return port.Call(*client, kOfClient).ok(); }));
  peer->Stop();
}

TEST_CASE("A full port keeps only a few tools, and tells an idle client why it closes", "[transport]") {
  FullPort port(/*over_grpc=*/false, {.connections_max = 1});
  std::list<std::unique_ptr<RpcClient>> tools;
  while (port.Call(*tools.emplace_back(port.NewClient()), kOfTool).ok()) REQUIRE(tools.size() <= 8);
  CHECK(tools.size() == 9);
  CHECK(port.Call(*port.NewClient(), kOfNode) == absl::OkStatus());

  RawClient idle(port.listener->port());
  REQUIRE(idle.Write("\x89QUORUMC"));
  CHECK(absl::StrContains(idle.ReadToEnd(), "limit of connections"));
}

TEST_CASE("A port without a thread says so, and serves once it gets one", "[transport]") {
  struct Scarce final : ExecutorFactory {
    std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
      if (lacks) throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again));
      return ThreadExecutorFactory()->MakeSerial(name);
    }
    std::atomic<bool> lacks = false;
  } executors;
  FullPort port(/*over_grpc=*/true, {.executors = &executors});
  executors.lacks = true;
  const std::unique_ptr<RpcClient> client = *NewTcpRpcClient({});
  CHECK(absl::StrContains(port.Call(*client, kOfClient).message(), "no thread"));
  executors.lacks = false;
  CHECK(port.Call(*client, kOfClient) == absl::OkStatus());
}

}  // namespace
}  // namespace quorate::full_port_test
