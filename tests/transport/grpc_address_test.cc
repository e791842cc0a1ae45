// Tests how the gRPC transport reaches peers whose names resolve slowly, or whose addresses are dead or outdated.
#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "net/resolver.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"
#include "transport/grpc_node.h"
#include "transport/peer_dialer.h"
#include "transport/stream_openers.h"

namespace quorate::transport_test {
namespace {

constexpr std::chrono::seconds kLong{30};

// A local address that neither accepts nor refuses connections, because its listen backlog is full.
class Trap {
 public:
  Trap(const char* host, uint16_t port) {
    address_.sin_family = AF_INET;
    address_.sin_port = htons(port);
    REQUIRE(::inet_pton(AF_INET, host, &address_.sin_addr) == 1);
    Open(0);
    REQUIRE(::bind(sockets_[0], reinterpret_cast<const sockaddr*>(&address_), sizeof(address_)) == 0);
    REQUIRE(::listen(sockets_[0], 0) == 0);
    for (int i = 0; i < 3; ++i) {
      Open(SOCK_NONBLOCK);
      (void)::connect(sockets_.back(), reinterpret_cast<const sockaddr*>(&address_), sizeof(address_));
    }
  }
  ~Trap() {
    for (const int each : sockets_) ::close(each);
  }

 private:
  void Open(int flags) { sockets_.push_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | flags, 0)); }
  sockaddr_in address_{};
  std::vector<int> sockets_;
};

// A peer that only makes outgoing connections. It resolves host names through `names`, which the test controls.
struct Caller {
  Caller(int32_t id, net::Names* names, absl::Duration connect_timeout) {
    GrpcTransportOptions options;
    options.connect_timeout = connect_timeout;
    options.log_sink = log;
    hub = transport::NewPeerTransport(
        {.options = transport::HubOptionsOf(options),
         .opener = transport::NewGrpcStreamOpener([](const Endpoint&) { return transport::DialSecurity(); }),
         .names = names});
    identity = Identity(id);
    REQUIRE(hub->Start(identity, &sink).ok());
  }
  ~Caller() { hub->Stop(); }

  std::shared_ptr<MemoryLog> log = std::make_shared<MemoryLog>();
  TransportIdentity identity;
  Sink sink;
  std::unique_ptr<GrpcTransport> hub;
};

TEST_CASE("each address of a name is tried in turn, and the connect timeout doubles with each round", "[transport]") {
  using transport::AddressRounds;
  AddressRounds rounds;
  CHECK_FALSE(rounds.HasNext());
  absl::Duration patience = AddressRounds::kFirstPatience;
  for (int round = 0; round < 8; ++round, patience *= 2) {
    rounds.Begin({"a", "b"});
    for (const char* const address : {"a", "b"}) {
      REQUIRE(rounds.HasNext());
      const AddressRounds::Try next = rounds.Next(absl::Seconds(2));
      CHECK(next.address == address);
      CHECK(next.patience == std::min(patience, absl::Seconds(2)));
    }
    CHECK_FALSE(rounds.HasNext());
  }
  rounds.Begin({"only"});
  CHECK(rounds.Next(absl::Seconds(2)).patience == absl::Seconds(2));
}

TEST_CASE("a peer is reached even if one of its name's addresses drops all packets", "[transport][grpc]") {
  Node b(2);
  const Trap trap("127.0.0.2", b.listener->port());
  net::Names names([](const std::string&) { return net::Names::Addresses{"127.0.0.2", "127.0.0.1"}; });
  Caller a(1, &names, absl::Seconds(2));
  a.hub->SetPeer(NodeId(2), {"CONTROLLER", "two.example", b.listener->port()});
  REQUIRE(WaitFor([&] { return a.sink.connects == 1; }, kLong));
  CHECK(a.sink.disconnects == 0);
  CHECK(WaitFor([&] { return names.Preferred("two.example") == "127.0.0.1"; }, kLong));
}

TEST_CASE("a peer is reached even if resolving its name takes longer than the connect timeout", "[transport][grpc]") {
  struct Server {
    std::mutex mutex;
    std::condition_variable changed;
    bool answers = false;
  };
  const auto server = std::make_shared<Server>();
  net::Names names([server](const std::string&) {
    std::unique_lock<std::mutex> lock(server->mutex);
    server->changed.wait(lock, [&] { return server->answers; });
    return net::Names::Addresses{"127.0.0.1"};
  });
  Node b(2);
  Caller a(1, &names, absl::Milliseconds(50));
  a.hub->SetPeer(NodeId(2), {"CONTROLLER", "two.example", b.listener->port()});
  // The transport reports the peer as unreachable, but the name lookup keeps running.
  REQUIRE(WaitFor([&] { return a.sink.disconnects == 1; }, kLong));
  CHECK(WaitFor([&] { return a.log->Count("resolved yet") == 1; }, kLong));
  {
    const std::lock_guard<std::mutex> lock(server->mutex);
    server->answers = true;
    server->changed.notify_all();
  }
  CHECK(WaitFor([&] { return a.sink.connects >= 1; }, kLong));
}

TEST_CASE("a peer with an outdated address is reached through a bootstrap connection to the same node",
          "[transport][grpc]") {
  const uint16_t nobody = MakeListener(0)->port();
  Node a(1);
  auto b = std::make_unique<Node>(2);
  const uint16_t port = b->listener->port();
  const TransportIdentity two = b->identity;
  a.transport->SetPeer(NodeId(2), {"CONTROLLER", "127.0.0.1", nobody});  // node 2's former address
  REQUIRE(WaitFor([&] { return a.sink.disconnects == 1; }, kLong));
  a.transport->SetPeer(NodeId(-2), b->endpoint());  // a bootstrap server
  REQUIRE(WaitFor([&] { return a.sink.connects == 2; }, kLong));
  a.transport->Send(Request(a.identity, two, 1));
  CHECK(WaitFor([&] { return b->sink.messages == 1; }, kLong));
  // The transport of `a` knows `b` both as node 2 and as bootstrap server -2, and reports each event under both ids.
  // Stopping `b` therefore counts as two disconnects, and restarting `b` as two connects.
  b.reset();
  REQUIRE(WaitFor([&] { return a.sink.disconnects == 3; }, kLong));
  b = std::make_unique<Node>(2, port);
  REQUIRE(WaitFor([&] { return a.sink.connects == 4; }, kLong));
  a.transport->Send(Request(a.identity, two, 2));
  CHECK(WaitFor([&] { return b->sink.messages == 1; }, kLong));
  INFO(a.sink.connects << " connects and " << a.sink.disconnects << " disconnects");
  // Setting the peer's new address causes one disconnect and one connect.
  a.transport->SetPeer(NodeId(2), b->endpoint());
  CHECK(WaitFor([&] { return a.sink.disconnects == 4 && a.sink.connects == 5; }, kLong));
  // After ForgetPeer, messages to node 2 are dropped, although the bootstrap connection to its address is still open.
  a.transport->ForgetPeer(NodeId(2));
  a.transport->Send(Request(a.identity, two, 3));
  CHECK(a.transport->counters().dropped_no_path >= 1);
}

}  // namespace
}  // namespace quorate::transport_test
