// Tests quorate's own TCP protocol, which carries Raft messages and RPCs. The tests cover plaintext, TLS, SASL logins
// and ports that speak only the other protocol.
#include <pthread.h>

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "net/tls_context.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/security.h"
#include "quorate/testing/transport_conformance.h"
#include "quorate/tls.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"
#include "support/process.h"
#include "transport/grpc_node.h"
#include "transport/tcp_frames.h"
#include "transport/tcp_listener.h"
#include "transport/tcp_rpc_client.h"

namespace quorate::tcp_test {
namespace {

using matchers::Contains;
using testing::MemoryLog;
using testing::RawClient;
using testing::WaitFor;
using transport::DialSecurity;
using transport_test::Identity;
using transport_test::Request;
using transport_test::Sink;
using Result = absl::StatusOr<std::string>;

const TlsCertificate& Authority() {
  static const TlsCertificate authority = *MakeCertificateAuthority({.subject = "authority"});
  return authority;
}

TlsOptions TlsOf(const std::string& name, const std::string& host = "127.0.0.1") {
  TlsOptions tls = TlsOptionsOf(*IssueCertificate(Authority(), {.subject = name, .hosts = {host}}), Authority());
  tls.client_auth = TlsClientAuth::kRequired;
  return tls;
}

DialSecurity LoginOf(SaslMechanism mechanism, const std::string& password = "secret") {
  return {.login = std::make_shared<security::SaslLogin>(SaslOptions{mechanism, "alice", password})};
}

std::string WayOfThisThread() {
  char name[16] = {};
  pthread_getname_np(pthread_self(), name, sizeof(name));
  return name == std::string("quorate-peer") || name == std::string("quorate-rpc") ? "tcp" : "grpc";
}

// Returns a port that no other test will take. A test can close this port, and safely bind or connect to it again.
uint16_t ReservedPort() { return static_cast<uint16_t>(testing::FreePorts(1).at(0)); }

enum class Speaks { kTcp, kGrpc, kBoth };

struct PortSettings {
  Speaks speaks = Speaks::kTcp;
  uint16_t port = 0;
  std::optional<TlsOptions> tls = {};
  bool sasl = false;
  absl::Duration session_lifetime = {};
};

// A listener that serves a few test methods once Start is called. With SASL, its only user is alice.
struct Port {
  explicit Port(const PortSettings& settings = {}) {
    TcpListenerOptions options;
    options.bind = {"CONTROLLER", "127.0.0.1", settings.port};
    options.log_sink = log;
    options.tls = settings.tls;
    if (settings.speaks == Speaks::kTcp) {
      listener = *TcpListener::Create(options);
    } else {
      listener = *GrpcListener::Create(options);
    }
    if (settings.speaks == Speaks::kGrpc) transport::ServerOf(*listener).Disable();
    if (settings.sasl) RequireLogin(settings.session_lifetime);
    listener->Handle("/t/Echo", [](RpcRequest call, RpcReply reply) { std::move(reply)(std::move(call.payload)); });
    listener->Handle("/t/Who", [](RpcRequest call, RpcReply reply) { std::move(reply)(call.principal); });
    listener->Handle("/t/Way", [](RpcRequest, RpcReply reply) { std::move(reply)(WayOfThisThread()); });
    listener->Handle("/t/Timeout", [](RpcRequest call, RpcReply reply) {
      std::move(reply)(absl::StrCat(absl::ToInt64Seconds(call.timeout)));
    });
    listener->Handle("/t/Refuse", [](RpcRequest, RpcReply reply) { std::move(reply)(Refusal()); });
    listener->Handle("/t/Drop", [](RpcRequest, RpcReply) {});
    listener->Handle("/t/Big", [](RpcRequest, RpcReply reply) {
      std::move(reply)(std::string(limits::kRpcMessageBytesMax + 1, 'x'));
    });
    listener->Handle("/t/Park", [this](RpcRequest, RpcReply reply) {
      const std::lock_guard<std::mutex> lock(mutex);
      parked.push_back(std::move(reply));
    });
  }
  ~Port() { listener->Stop(absl::ZeroDuration()); }

  static absl::Status Refusal() {
    return MakeError({.reason = Reason::kNotLeader,
                      .outcome = Outcome::kNotApplied,
                      .leader = LeaderHint{NodeId(3), Epoch(7), {"CONTROLLER", "node3", 9093}}},
                     "node 3 leads");
  }
  void RequireLogin(absl::Duration lifetime) {
    constexpr SaslMechanism kScram = SaslMechanism::kScramSha256;
    const ScramCredential credential =
        MakeScramCredential(kScram, SaltPassword(kScram, "secret", "salt", 4096), "salt", 4096);
    const SaslServerOptions accounts{{SaslMechanism::kPlain, kScram}, {{"alice", "secret"}}, {{kScram, lifetime}}};
    const auto lookup = [this, credential](SaslMechanism, absl::string_view) {
      ++lookups;
      return user_exists ? std::make_optional(credential) : std::nullopt;
    };
    transport::ServerOf(*listener).RequireLogin(
        {std::make_shared<security::SaslAccounts>(accounts, lookup, "key"), absl::Seconds(60), absl::Milliseconds(1)});
  }
  void Start() { REQUIRE(listener->Start().ok()); }
  [[nodiscard]] Endpoint endpoint() const { return {"CONTROLLER", "127.0.0.1", listener->port()}; }
  RpcReply AwaitParked() {
    std::unique_lock<std::mutex> lock(mutex, std::defer_lock);
    REQUIRE(WaitFor([&] {
      const std::lock_guard<std::mutex> look(mutex);
      return !parked.empty();
    }));
    lock.lock();
    return std::move(parked.back());
  }

  std::shared_ptr<MemoryLog> log = std::make_shared<MemoryLog>();
  std::atomic<bool> user_exists{true};
  std::atomic<int> lookups{0};
  std::mutex mutex;
  std::vector<RpcReply> parked;
  std::unique_ptr<TcpListener> listener;
};

// A started listener with its transport. The transport dials by gRPC if the listener speaks only that.
struct Peer {
  explicit Peer(int32_t id, const PortSettings& settings = {}, DialSecurity security = {},
                PeerAuthorizer authorize = nullptr, uint64_t cluster = 500)
      : identity(Identity(id, cluster)), port(settings) {
    if (security.tls == nullptr) security.tls = transport::ServerOf(*port.listener).tls();
    const transport::SecurityOf security_of = [security](const Endpoint&) { return security; };
    transport::PeerTransportParts parts = transport::PartsOf(
        transport::HubOptionsOf(TcpTransportOptions{
            .connect_timeout = absl::Seconds(50), .log_sink = port.log, .authorize_peer = std::move(authorize)}),
        port.listener.get());
    parts.opener = settings.speaks == Speaks::kGrpc ? transport::NewGrpcStreamOpener(security_of)
                                                    : transport::NewTcpStreamOpener(security_of);
    transport = transport::NewPeerTransport(std::move(parts));
    sink.on_message = [this](const Message&) {
      WaitFor([this] { return !blocks; }, std::chrono::seconds(120));
      way = WayOfThisThread();
      ++handled;
    };
    REQUIRE(transport->Start(identity, &sink).ok());
    port.Start();
  }
  ~Peer() { transport->Stop(); }
  void Dial(const Peer& other) const { transport->SetPeer(other.identity.self.id, other.port.endpoint()); }
  // Sends a message to `other`, and returns the protocol that carried it: "tcp" or "grpc".
  std::string WayTo(Peer& other) const {
    const int before = other.handled;
    transport->Send(Request(identity, other.identity, 1));
    REQUIRE(WaitFor([&] { return other.handled > before; }));
    return other.way;
  }

  TransportIdentity identity;
  std::string way;
  std::atomic<int> handled{0};
  std::atomic<bool> blocks{false};
  Sink sink;
  Port port;
  std::unique_ptr<TcpTransport> transport;
};

std::future<Result> Begin(RpcClient& client, const Endpoint& to, absl::string_view method, std::string payload = "",
                          absl::Duration timeout = absl::Seconds(50)) {
  std::promise<Result> promise;
  std::future<Result> future = promise.get_future();
  client.Call(to, method, std::move(payload), timeout,
              [promise = std::move(promise)](Result result) mutable { promise.set_value(std::move(result)); });
  return future;
}

std::unique_ptr<RpcClient> ClientOf(DialSecurity security = {}) {
  TcpRpcClientOptions options;
  options.connect_timeout = absl::Seconds(50);
  return *transport::NewTcpRpcClient(options, std::move(security));
}

// Calls the method, and returns the response or the error message.
std::string Text(RpcClient& client, const Endpoint& to, absl::string_view method) {
  const Result result = Begin(client, to, method).get();
  return result.ok() ? *result : std::string(result.status().message());
}

std::string Flat(const transport::WireFrame& frame) {
  std::string bytes;
  for (const BufferSlice& slice : frame) absl::StrAppend(&bytes, slice.memory);
  return bytes;
}

// ---- Peers -----------------------------------------------------------------------------------------

class TcpHost final : public testing::TransportHost {
 public:
  explicit TcpHost(std::optional<TlsOptions> tls) : tls_(std::move(tls)) { BringUp(); }
  ~TcpHost() override { TakeDown(); }
  [[nodiscard]] Endpoint endpoint() const override { return {"CONTROLLER", "127.0.0.1", number_}; }
  Transport* transport() override { return transport_.get(); }
  void TakeDown() override {
    transport_.reset();
    port_.reset();
  }
  void BringUp() override {
    port_.emplace(PortSettings{.port = number_, .tls = tls_});
    transport_ = NewTcpTransport({.listener = port_->listener.get()});
    port_->Start();
  }

 private:
  const std::optional<TlsOptions> tls_;
  const uint16_t number_ = ReservedPort();
  std::optional<Port> port_;
  std::unique_ptr<Transport> transport_;
};

struct TcpHarness final : testing::TransportHarness {
  std::unique_ptr<testing::TransportHost> MakeHost() override { return std::make_unique<TcpHost>(tls); }
  bool WaitFor(absl::FunctionRef<bool()> condition) override { return testing::WaitFor(condition); }
  std::optional<TlsOptions> tls;
};

TEST_CASE("the TCP transport passes the conformance checks", "[transport][tcp]") {
  for (const bool tls : {false, true}) {
    for (const testing::TransportCheck& check : testing::TransportConformanceChecks({.require_all_features = true})) {
      TcpHarness harness;
      if (tls) harness.tls = TlsOf("node");
      const absl::Status status = check.run(&harness);
      INFO(check.name << (tls ? ", with TLS: " : ": ") << status.ToString());
      CHECK(status.ok());
    }
  }
}

TEST_CASE("EncodePeerFrame writes the same bytes as Flatten, for both copied and shared batches", "[transport][tcp]") {
  const TransportIdentity from = Identity(1), to = Identity(2);
  for (const Message& message : testing::SampleMessages(from, to)) {
    transport::PeerFrame frame;
    REQUIRE(transport::EncodeMessage(message, {from, to}, &frame).ok());
    for (const size_t bytes : {size_t{10}, size_t{5000}, size_t{600}, size_t{20}}) {
      frame.batches.push_back(*Batch::Make({Offset(1), Epoch(1)}, {std::string(bytes, 'v')}));
    }
    const std::string wire = Flat(transport::EncodePeerFrame(frame));
    CHECK((wire.substr(5) == transport::Flatten(frame)));
    size_t length = 0;
    for (const char byte : wire.substr(0, 4)) length = length << 8 | static_cast<uint8_t>(byte);
    CHECK(length == wire.size() - 4);
  }
}

TEST_CASE("a port that speaks both protocols serves each caller in the one that it has chosen", "[transport][tcp]") {
  const std::optional<TlsOptions> tls = GENERATE(false, true) ? std::make_optional(TlsOf("node")) : std::nullopt;
  Peer both(1, {.speaks = Speaks::kBoth, .tls = tls});
  Peer by_tcp(2, {.tls = tls});
  Peer by_grpc(3, {.speaks = Speaks::kGrpc, .tls = tls});
  by_tcp.Dial(both);
  by_grpc.Dial(both);
  REQUIRE(WaitFor([&] { return by_tcp.sink.connects == 1 && by_grpc.sink.connects == 1; }));
  CHECK(by_tcp.WayTo(both) == "tcp");
  CHECK(by_grpc.WayTo(both) == "grpc");
  CHECK(Text(*ClientOf({.tls = net::TlsContext::Of(tls)}), both.port.endpoint(), "/t/Way") == "tcp");
  CHECK(Text(*NewGrpcRpcClient({.connect_timeout = absl::Seconds(50), .tls = tls}), both.port.endpoint(), "/t/Way") ==
        "grpc");
}

TEST_CASE("whoever dials a port of the other protocol is told the setting, and doesn't switch", "[transport][tcp]") {
  const std::optional<TlsOptions> tls = GENERATE(false, true) ? std::make_optional(TlsOf("node")) : std::nullopt;
  const bool by_grpc = GENERATE(false, true);
  const std::string advice = by_grpc ? "unset use_grpc, or on a node set quorate.peer.tcp.enable=true"
                                     : "set use_grpc, or on a node quorate.peer.tcp.enable=false";
  CAPTURE(by_grpc, tls.has_value());
  Peer a(1, {.speaks = by_grpc ? Speaks::kGrpc : Speaks::kBoth, .tls = tls});
  // The first failure has another cause, as when the members start one after another.
  const Endpoint address{"CONTROLLER", "127.0.0.1", ReservedPort()};
  a.transport->SetPeer(NodeId(2), address);
  REQUIRE(WaitFor([&] { return a.port.log->Count("event=peer_unreachable") == 1; }));
  CHECK(a.port.log->Count(advice) == 0);

  Peer b(2, {.speaks = by_grpc ? Speaks::kTcp : Speaks::kGrpc, .port = address.port, .tls = tls});
  CHECK(WaitFor([&] { return a.port.log->Count(advice) == 1; }));
  CHECK(a.sink.connects == 0);
  const TcpRpcClientOptions options{.connect_timeout = absl::Seconds(50), .tls = tls};
  const auto client = by_grpc ? NewGrpcRpcClient(options) : NewTcpRpcClient(options).value();
  CHECK_THAT(Text(*client, address, "/t/Way"), Contains(advice));
}

TEST_CASE("a transport or a listener that was stopped before its start refuses to start", "[transport][tcp]") {
  const Speaks speaks = GENERATE(Speaks::kTcp, Speaks::kGrpc);
  Sink sink;
  const Port port({.speaks = speaks});
  const std::unique_ptr<Transport> transport = speaks == Speaks::kTcp ? NewTcpTransport({}) : NewGrpcTransport({});
  transport->Stop();
  CHECK(ReasonOf(transport->Start(Identity(1), &sink)) == Reason::kInvalidArgument);
  port.listener->Stop(absl::ZeroDuration());
  CHECK(ReasonOf(port.listener->Start()) == Reason::kInvalidArgument);
}

TEST_CASE("a node logs the reason when a TCP peer refuses its connection", "[transport][tcp]") {
  Peer a(1, {}, {}, nullptr, 501);
  Peer b(2);
  a.Dial(b);
  REQUIRE(WaitFor([&] { return a.port.log->Count("INCONSISTENT_CLUSTER_ID") == 1; }));
  CHECK(a.sink.connects == 0);
}

TEST_CASE("F-N13: a TCP peer that doesn't read is cut off", "[transport][tcp][slow]") {
  Peer a(1);
  Peer b(2);
  b.blocks = true;
  a.Dial(b);
  REQUIRE(WaitFor([&] { return a.sink.connects == 1; }));
  Message big = Request(a.identity, b.identity, 1);
  big.body = BeginEpochRequest{Epoch(1), std::vector<Endpoint>(limits::kEndpointsMax, {"C", std::string(250, 'h'), 1})};
  const size_t enough = 3 * limits::kPeerSendQueueBytesMax / (limits::kEndpointsMax * 250);
  for (size_t i = 0; i < enough && a.transport->counters().cut_slow_readers == 0; ++i) a.transport->Send(big);
  CHECK(a.transport->counters().cut_slow_readers >= 1);
  CHECK(WaitFor([&] { return a.sink.disconnects >= 1; }));
  b.blocks = false;
  CHECK(WaitFor([&] { return a.sink.connects >= 2; }));
}

TEST_CASE("An unauthorized peer is refused without details and a peer that loses authorization is cut off",
          "[transport][tcp]") {
  const Speaks speaks = GENERATE(Speaks::kTcp, Speaks::kGrpc);
  std::atomic<bool> allowed{true};
  Peer guarded(2, {.speaks = speaks, .tls = TlsOf("node-2")}, {}, [&](const PeerIntroduction& peer) {
    return allowed && peer.principal == "User:CN=node-1" ? absl::OkStatus() : absl::PermissionDeniedError("no ACL");
  });
  Peer stranger(3, {.speaks = speaks, .tls = TlsOf("stranger")}, {}, nullptr, 501);
  stranger.Dial(guarded);
  REQUIRE(WaitFor([&] { return stranger.port.log->Count("User:CN=stranger may not be a peer") == 1; }));
  CHECK(stranger.port.log->Count("CLUSTER_ID") == 0);
  CHECK(stranger.port.log->Count("no ACL") == 0);
  CHECK(guarded.port.log->Count("no ACL") >= 1);
  CHECK(guarded.sink.Introductions().empty());

  Peer member(1, {.speaks = speaks, .tls = TlsOf("node-1")});
  member.Dial(guarded);
  REQUIRE(WaitFor([&] { return member.sink.connects == 1; }));
  CHECK(guarded.sink.Introductions().back().principal == "User:CN=node-1");
  const int disconnects = member.sink.disconnects;
  allowed = false;
  CHECK(WaitFor([&] { return member.sink.disconnects > disconnects; }));
}

TEST_CASE("a peer logs in, renews its login, and is cut off when its user is gone", "[transport][tcp]") {
  Peer a(1, {}, LoginOf(SaslMechanism::kScramSha256));
  Peer b(2, {.sasl = true, .session_lifetime = absl::Seconds(1)});
  a.Dial(b);
  REQUIRE(WaitFor([&] { return a.sink.connects >= 1; }));
  CHECK(b.sink.Introductions().back().principal == "User:alice");
  REQUIRE(WaitFor([&] { return b.port.lookups >= 2; }));
  b.port.user_exists = false;
  CHECK(WaitFor([&] { return a.sink.disconnects >= 1 && b.port.log->Count("event=login_failed") >= 1; }));
}

// ---- Calls -----------------------------------------------------------------------------------------

TEST_CASE("a TCP call returns the handler's response or the appropriate error", "[transport][tcp]") {
  Port port;
  port.Start();
  const auto client = *NewTcpRpcClient({.connect_timeout = absl::Seconds(50)});
  const auto call = [&](absl::string_view method, std::string payload = "") {
    return Begin(*client, port.endpoint(), method, std::move(payload)).get();
  };
  CHECK(call("/t/Echo") == Result(""));
  const std::string big(limits::kRpcMessageBytesMax, 'b');
  CHECK((call("/t/Echo", big) == Result(big)));
  CHECK(call("/t/Who") == Result("User:ANONYMOUS"));
  CHECK(call("/t/Refuse").status() == Port::Refusal());
  CHECK(absl::IsUnimplemented(call("/t/Nothing").status()));
  CHECK(absl::IsInternal(call("/t/Drop").status()));
  CHECK(ReasonOf(call("/t/Big").status()) == Reason::kTooLarge);
  const absl::Status too_large = call("/t/Echo", big + "b").status();
  CHECK(ReasonOf(too_large) == Reason::kTooLarge);
  CHECK(OutcomeOf(too_large) == Outcome::kNotApplied);
  CHECK(std::stoi(*Begin(*client, port.endpoint(), "/t/Timeout", "", absl::Hours(5)).get()) <= 60);

  const absl::Status late = Begin(*client, port.endpoint(), "/t/Park", "", absl::Milliseconds(20)).get().status();
  CHECK(ReasonOf(late) == Reason::kDeadlineExceeded);
  CHECK(OutcomeOf(late) == Outcome::kUnknown);
  port.AwaitParked()("late");
  CHECK(call("/t/Echo", "x") == Result("x"));
}

TEST_CASE("a TCP call completes exactly once when either side goes away", "[transport][tcp]") {
  auto port = std::make_unique<Port>(PortSettings{.port = ReservedPort()});
  port->Start();
  const Endpoint to = port->endpoint();
  auto client = ClientOf();
  std::future<Result> result = Begin(*client, to, "/t/Park");
  RpcReply reply = port->AwaitParked();
  SECTION("the server stops") {
    port.reset();
    const absl::Status lost = result.get().status();
    CHECK(ReasonOf(lost) == Reason::kUnreachable);
    CHECK(OutcomeOf(lost) == Outcome::kUnknown);
    std::exchange(reply, nullptr)("too late");
    const absl::Status refused = Begin(*client, to, "/t/Echo").get().status();
    CHECK(OutcomeOf(refused) == Outcome::kNotApplied);
    CHECK(refused.message() == absl::StrCat("can't connect to ", to.Address(), ": Connection refused"));
  }
  SECTION("the server stops with a grace period") {
    std::thread stopper([&] { port->listener->Stop(absl::Seconds(60)); });
    CHECK(WaitFor([&] { return ReasonOf(Begin(*client, to, "/t/Echo").get().status()) == Reason::kShuttingDown; }));
    std::exchange(reply, nullptr)("in time");
    stopper.join();
    CHECK(result.get() == Result("in time"));
  }
  SECTION("the client is destroyed") {
    client.reset();
    CHECK(result.wait_for(std::chrono::seconds(0)) == std::future_status::ready);
    CHECK(OutcomeOf(result.get().status()) == Outcome::kUnknown);
  }
}

TEST_CASE("every concurrent TCP call completes exactly once even if the server and the client stop",
          "[transport][tcp]") {
  auto port = std::make_unique<Port>(PortSettings{.port = ReservedPort()});
  port->Start();
  const Endpoint to = port->endpoint();
  auto client = ClientOf();
  std::atomic<int> answered{0};
  std::vector<std::thread> threads;
  for (int t = 0; t < 3; ++t) {
    threads.emplace_back([&] {
      for (int i = 0; i < 200; ++i) {
        client->Call(to, i % 8 == 0 ? "/t/Park" : "/t/Echo", "x", absl::Seconds(50),
                     [&](const Result&) { ++answered; });
      }
    });
  }
  CHECK(WaitFor([&] { return answered > 0; }));
  port.reset();
  for (std::thread& thread : threads) thread.join();
  client.reset();
  CHECK(answered == 600);
}

TEST_CASE("a burst of large responses fails only the calls whose responses don't fit", "[transport][tcp]") {
  constexpr size_t kLargeCalls = 12;
  Port port;
  port.Start();
  const auto client = ClientOf();
  std::vector<std::future<Result>> large(kLargeCalls);
  for (std::future<Result>& result : large) result = Begin(*client, port.endpoint(), "/t/Park");
  std::future<Result> small = Begin(*client, port.endpoint(), "/t/Park");
  std::future<Result> refused = Begin(*client, port.endpoint(), "/t/Park");
  REQUIRE(Begin(*client, port.endpoint(), "/t/Echo").get().ok());  // the earlier calls are parked by now

  // This callback occupies the client's thread, so the client reads nothing during the burst.
  std::promise<void> burst_ended;
  std::promise<void> paused;
  std::future<void> is_paused = paused.get_future();
  client->Call(port.endpoint(), "/t/Echo", "", absl::Seconds(50),
               [paused = std::move(paused), ended = burst_ended.get_future()](const Result&) mutable {
                 paused.set_value();
                 ended.wait();
               });
  is_paused.wait();
  {
    const std::lock_guard<std::mutex> lock(port.mutex);
    for (size_t i = 0; i < kLargeCalls; ++i) std::move(port.parked[i])(std::string(limits::kRpcMessageBytesMax, 'x'));
    std::move(port.parked[kLargeCalls])("small");
    std::move(port.parked[kLargeCalls + 1])(Port::Refusal());
  }
  burst_ended.set_value();

  size_t answered = 0;
  for (std::future<Result>& result : large) {
    const absl::Status status = result.get().status();
    if (status.ok()) {
      ++answered;
      continue;
    }
    CHECK(ReasonOf(status) == Reason::kOverloaded);
    CHECK(OutcomeOf(status) == Outcome::kUnknown);
  }
  CHECK(answered >= 8);
  CHECK(answered < kLargeCalls);
  CHECK(small.get() == Result("small"));
  CHECK(refused.get().status() == Port::Refusal());
}

TEST_CASE("a secured port serves only callers that prove who they are", "[transport][tcp]") {
  const auto refused = [](Port& port, DialSecurity security, absl::string_view cause) {
    const absl::Status status = Begin(*ClientOf(std::move(security)), port.endpoint(), "/t/Who").get().status();
    INFO(status.ToString());
    CHECK(ReasonOf(status) == Reason::kUnreachable);
    CHECK(absl::StrContains(status.message(), cause));
    CHECK_FALSE(absl::StrContains(status.message(), "Connection refused"));
  };
  SECTION("SASL") {
    Port port({.speaks = Speaks::kBoth, .sasl = true});
    port.Start();
    for (const SaslMechanism mechanism : {SaslMechanism::kPlain, SaslMechanism::kScramSha256}) {
      CHECK(Text(*ClientOf(LoginOf(mechanism)), port.endpoint(), "/t/Who") == "User:alice");
      refused(port, LoginOf(mechanism, "guessed"), "Authentication failed");
    }
    refused(port, LoginOf(SaslMechanism::kScramSha512), "mechanism");
    refused(port, {}, "requires a SASL login");
    CHECK_FALSE(Begin(*NewGrpcRpcClient(), port.endpoint(), "/t/Who").get().ok());
    CHECK(port.log->Count("guessed") == 0);

    RawClient impatient(port.listener->port());
    REQUIRE(impatient.Write(Flat(transport::Preamble(transport::TcpPurpose::kCalls)) +
                            Flat(transport::EncodeRequest(1, absl::Seconds(5), "/t/Echo", "echoed"))));
    const std::string response = impatient.ReadToEnd(60'000);
    CHECK_FALSE(absl::StrContains(response, "echoed"));
    CHECK_FALSE(absl::StrContains(response, "<timeout>"));
    RawClient large(port.listener->port());
    REQUIRE(large.Write(Flat(transport::Preamble(transport::TcpPurpose::kCalls)) + std::string("\0\x01\0\0", 4)));
    CHECK(large.ReadToEnd(20'000).empty());
  }
  SECTION("TLS") {
    Port port({.speaks = Speaks::kBoth, .tls = TlsOf("server")});
    port.Start();
    CHECK(Text(*ClientOf({.tls = net::TlsContext::Of(TlsOf("bob"))}), port.endpoint(), "/t/Who") == "User:CN=bob");
    refused(port, {}, "");
    CHECK_FALSE(Begin(*ClientOf({.tls = net::TlsContext::Of(TlsOptionsOf({}, Authority()))}), port.endpoint(), "/t/Who")
                    .get()
                    .ok());
    Port misnamed({.tls = TlsOf("server", "elsewhere.example")});
    misnamed.Start();
    refused(misnamed, {.tls = net::TlsContext::Of(TlsOf("bob"))}, "");
  }
  SECTION("a secured caller never uses a plain port") {
    for (const Speaks speaks : {Speaks::kGrpc, Speaks::kBoth}) {
      Port port({.speaks = speaks});
      port.Start();
      refused(port, LoginOf(SaslMechanism::kPlain), "");
      refused(port, {.tls = net::TlsContext::Of(TlsOf("bob"))}, "");
      Peer a(1, {.speaks = Speaks::kBoth}, LoginOf(SaslMechanism::kPlain));
      Peer b(2, {.speaks = speaks});
      a.Dial(b);
      REQUIRE(WaitFor([&] { return a.sink.disconnects == 1; }));
      CHECK(b.sink.Introductions().empty());
    }
  }
}

TEST_CASE("a TCP server sends pongs while requests arrive without pings, and stops when they stop",
          "[transport][tcp]") {
  Port port;
  port.Start();
  RawClient client(port.listener->port());
  REQUIRE(client.Write(Flat(transport::Preamble(transport::TcpPurpose::kCalls)) + Flat(transport::EncodeOpen({}))));
  const std::string pong = Flat(transport::EncodeFrame(transport::FrameType::kPong));
  uint64_t id = 0;
  int pongs = 0;
  // The login alone can cause one pong.
  CHECK(WaitFor([&] {
    client.Write(Flat(transport::EncodeRequest(++id, absl::Seconds(50), "/t/Park", "")));
    if (absl::StrContains(client.ReadToEnd(300), pong)) ++pongs;
    return pongs >= 2;
  }));
  // A silent client gets no further pongs, because they would hide a broken path to the server.
  CHECK(absl::EndsWith(client.ReadToEnd(2000), "<timeout>"));
}

TEST_CASE("a client gives up on a TCP server that falls silent", "[transport][tcp]") {
  const int listening = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof(address);
  REQUIRE(::bind(listening, reinterpret_cast<const sockaddr*>(&address), length) == 0);
  REQUIRE(::listen(listening, 1) == 0);
  REQUIRE(::getsockname(listening, reinterpret_cast<sockaddr*>(&address), &length) == 0);
  const auto client = ClientOf();
  std::future<Result> result = Begin(*client, {"CONTROLLER", "127.0.0.1", ntohs(address.sin_port)}, "/t/Echo");
  const int silent = ::accept(listening, nullptr, nullptr);
  const std::string accept = Flat(transport::EncodeAccept({}));
  REQUIRE(::send(silent, accept.data(), accept.size(), MSG_NOSIGNAL) > 0);
  const absl::Status status = result.get().status();
  CHECK(absl::StrContains(status.message(), "keepalive"));
  CHECK(OutcomeOf(status) == Outcome::kUnknown);
  ::close(silent);
  ::close(listening);
}

TEST_CASE("M-60: both ends of a TCP connection report the parts of a large message") {
  Peer asker(1);
  Peer server(2);
  asker.Dial(server);
  REQUIRE(WaitFor([&] { return asker.sink.connects == 1; }));
  // No single read takes so much.
  const Bytes large = Bytes::FromString(std::string(limits::kBatchBytesMax, 'x'));
  const auto check_parts = [&](Peer& from, Peer& to, MessageBody body) {
    Message message = Request(from.identity, to.identity, 1);
    message.request_incarnation = asker.identity.incarnation;
    message.body = std::move(body);
    from.transport->Send(message);
    REQUIRE(WaitFor([&] { return to.handled == 1; }));
    const std::lock_guard<std::mutex> lock(to.sink.mutex);
    size_t bytes = 0;
    for (const PeerMessagePart& part : to.sink.parts) {
      CHECK(part.from == from.identity.self.id);
      CHECK(part.from_incarnation == from.identity.incarnation);
      CHECK(part.is_response == message.IsResponse());
      bytes += part.bytes;
    }
    CHECK(bytes > 0);
    CHECK(bytes < large.size() + 1024);
  };
  check_parts(asker, server, ProbeRequest{.epoch = Epoch(), .repair = large});
  ProbeResponse response;
  response.repair = large;
  check_parts(server, asker, response);
}

}  // namespace
}  // namespace quorate::tcp_test
