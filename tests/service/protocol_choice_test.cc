// Tests when clients and forwarders speak the TCP protocol or gRPC, and when they dial again.
#include <pthread.h>

#include <array>
#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "net/sniffer.h"
#include "quorate/system.h"
#include "quorate/tls.h"
#include "service/client/leader_poll.h"
#include "service/client/socket_links.h"
#include "service/doorman.h"
#include "service/proposal_cluster.h"
#include "support/catch.h"
#include "support/idle_node.h"
#include "support/wait.h"

namespace quorate::service_test {
namespace {

using matchers::Contains;

constexpr ProposeOptions kUnhurried{.timeout = absl::Minutes(1)};

// A real proposal service, in front of a node that returns each record as its result while it leads.
class EchoMember final : public testing::IdleNode {
 public:
  explicit EchoMember(int number, GrpcListenerOptions port = {}, bool use_grpc = false) {
    id = NodeId(number);
    Learn({Epoch(1), id});
    port.bind = {"", "127.0.0.1", 0};
    listener = GrpcListener::Create(std::move(port)).value();
    ProposalServiceOptions options{.node = this, .listener = listener.get(), .use_grpc = use_grpc};
    options.authorize = [this](const ProposalAccess&) {
      std::array<char, 16> name = {};
      pthread_getname_np(pthread_self(), name.data(), name.size());
      ++(name.data() == std::string("quorate-rpc") ? over_tcp : over_grpc);
      return true;
    };
    service = ProposalService::Create(options).value();
    REQUIRE(listener->Start().ok());
  }
  ~EchoMember() override {
    service->Stop(absl::ZeroDuration());
    listener->Stop(absl::ZeroDuration());
  }

  [[nodiscard]] Endpoint endpoint() const { return {"", "127.0.0.1", listener->port()}; }
  void Follow(NodeId leader, const Endpoint& at) { Learn({Epoch(1), leader, at}); }

  void Propose(Proposal proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) override {
    const QuorumDescription view = Describe();
    if (view.leader == id) return std::move(done)(Proposed{Offset(1), view.epoch, std::move(proposal.records)});
    const LeaderHint hint{view.leader, view.epoch, view.leader_endpoint};
    std::move(done)(MakeError({.reason = Reason::kNotLeader, .outcome = Outcome::kNotApplied, .leader = hint}, "no"));
  }
  void ReadBarrier(absl::Duration, absl::AnyInvocable<void(absl::StatusOr<Offset>) &&> done) override {
    std::move(done)(Offset(1));
  }

  std::atomic<int> over_tcp = 0;
  std::atomic<int> over_grpc = 0;
  std::unique_ptr<GrpcListener> listener;
  std::unique_ptr<ProposalService> service;
};

TlsOptions TlsForLoopback() {
  const TlsCertificate authority = *MakeCertificateAuthority({.subject = "authority"});
  return TlsOptionsOf(*IssueCertificate(authority, {.subject = "member", .hosts = {"127.0.0.1"}}), authority);
}

void CheckEcho(ProposalClient& client) {
  const absl::StatusOr<Proposed> proposed = ProposeAndWait(client, "hello", kUnhurried);
  INFO(proposed.status().ToString());
  REQUIRE(proposed.ok());
  CHECK(proposed->results == std::vector<std::string>{"hello"});
  CHECK(ReadAndWait(client, "", absl::Minutes(1)).ok());
}

TEST_CASE("Clients and forwarders speak the TCP protocol") {
  const ProposalMode mode = GENERATE(ProposalMode::kStream, ProposalMode::kUnary);
  const std::optional<TlsOptions> tls = GENERATE(false, true) ? std::optional(TlsForLoopback()) : std::nullopt;
  EchoMember leader(1, {.tls = tls});
  EchoMember follower(2, {.tls = tls});
  follower.Follow(leader.id, leader.endpoint());
  for (const auto create : {&ProposalClient::Create, &ProposalClient::CreateTcp})
    CheckEcho(*create({.servers = {follower.endpoint()}, .mode = mode, .forwarding = true, .tls = tls}).value());
  CHECK(leader.over_tcp > 0);
  CHECK(leader.over_grpc + follower.over_grpc == 0);
}

TEST_CASE("Clients and forwarders with use_grpc speak gRPC") {
  const ProposalMode mode = GENERATE(ProposalMode::kStream, ProposalMode::kUnary);
  const std::optional<TlsOptions> tls = GENERATE(false, true) ? std::optional(TlsForLoopback()) : std::nullopt;
  EchoMember leader(1, {.tls = tls});
  EchoMember follower(2, {.tls = tls}, /*use_grpc=*/true);
  follower.Follow(leader.id, leader.endpoint());
  ProposalClientOptions options{
      .servers = {follower.endpoint()}, .mode = mode, .forwarding = true, .tls = tls, .use_grpc = true};
  CheckEcho(*ProposalClient::Create(options).value());
  CHECK(leader.over_grpc > 0);
  CHECK(leader.over_tcp + follower.over_tcp == 0);

  CHECK_THAT(ProposalClient::CreateTcp(options).status().ToString(), Contains("use Create"));
  CHECK_THAT(
      ProposalClient::Create({.servers = options.servers, .topic = "jobs", .use_grpc = true}).status().ToString(),
      Contains("unset use_grpc"));
}

TEST_CASE("A client behind a proxy for gRPC is told to set use_grpc, and is served with it") {
  const ProposalMode mode = GENERATE(ProposalMode::kStream, ProposalMode::kUnary);
  ProposalClientOptions options{.mode = mode};
  GrpcListenerOptions port;
  Doorman::Verdict without_http2;
  SECTION("the proxy closes the connection") {}
  SECTION("the proxy responds in HTTP/1") { without_http2.last_words = "HTTP/1.1 400 Bad Request\r\n\r\n"; }
  SECTION("the proxy waits for the rest of HTTP/2's preface") { without_http2.holds = true; }
  SECTION("the proxy demands ALPN") {
    options.tls = port.tls = TlsForLoopback();
    without_http2.last_words = std::string("\x15\x03\x03\x00\x02\x02\x78", 7);  // no_application_protocol
  }
  EchoMember member(1, port);
  const Doorman proxy([&](absl::string_view first) {
    const bool is_http2 = absl::StartsWith(first, net::kHttp2Preface) || absl::StrContains(first, "\x03\x02h2");
    return is_http2 ? Doorman::Verdict{member.listener->port()} : without_http2;
  });
  options.servers = {proxy.endpoint()};
  options.connect_timeout = absl::Milliseconds(200);
  const auto unaware = ProposalClient::Create(options).value();
  std::string error;
  const auto names_setting = [&] {
    error = unaware->Write("hello", {.timeout = absl::Milliseconds(500)}).status().ToString();
    return absl::StrContains(error, "a proxy for gRPC does. In that case set use_grpc");
  };
  const bool is_told = testing::WaitUntil(names_setting, absl::Seconds(30));
  INFO(error);
  CHECK(is_told);
  CHECK(member.listener->counters().accepted == 0);

  options.connect_timeout = absl::Minutes(1);
  options.use_grpc = true;
  CheckEcho(*ProposalClient::Create(options).value());
}

TEST_CASE("A client gets through to a server that was full, stopping or starting") {
  const ProposalMode mode = GENERATE(ProposalMode::kStream, ProposalMode::kUnary);
  std::atomic<int> to_close = 3;
  EchoMember member(1);
  const Doorman port([&](absl::string_view) {
    return to_close-- > 0 ? Doorman::Verdict() : Doorman::Verdict{member.listener->port()};
  });
  CheckEcho(*ProposalClient::Create({.servers = {port.endpoint()}, .mode = mode, .connect_timeout = absl::Minutes(1)})
                 .value());
  CHECK(member.over_grpc == 0);
}

TEST_CASE("A full port refuses a stream, and takes it over TCP once it has room") {
  EchoMember member(1, {.connections_max = 1});
  const auto first = ProposalClient::Create({.servers = {member.endpoint()}}).value();
  CheckEcho(*first);
  const auto second = ProposalClient::Create({.servers = {member.endpoint()}}).value();
  Answers<Proposed> answers;
  second->Propose("hello", kUnhurried, answers.Next());
  REQUIRE(testing::WaitUntil([&] { return second->counters().retries > 1; }, absl::Minutes(1)));
  CHECK(member.service->counters().streams == 1);
  first->Close();
  CHECK(answers.Wait().at(0).ok());
  CHECK(member.over_grpc == 0);
}

TEST_CASE("A full port still takes a member's forwarder") {
  EchoMember leader(1, {.connections_max = 1});
  const auto direct = ProposalClient::Create({.servers = {leader.endpoint()}}).value();
  CheckEcho(*direct);
  EchoMember follower(2);
  follower.Follow(leader.id, leader.endpoint());
  const auto client = ProposalClient::Create({.servers = {follower.endpoint()}, .forwarding = true}).value();
  CHECK(ProposeAndWait(*client, "hello", kUnhurried).ok());
  CHECK(leader.service->counters().live_streams == 2);
}

TEST_CASE("The connection of a question for the leader doesn't stay") {
  EchoMember member(1);
  const service::ClientLinks links = service::TcpLinks(net::IoThread::Start(), {}).value();
  service::LeaderPoll poll(SystemClock(), "", absl::Minutes(1), links.make_poll_rpc());
  for (int question = 0; question < 2; ++question) {
    const Instant asked = SystemClock()->Now();
    poll.Ask(member.endpoint(), absl::ZeroDuration());
    REQUIRE(testing::WaitUntil([&] { return poll.ReportOf(member.endpoint(), asked).has_value(); }, absl::Minutes(1)));
    const auto is_closed = [&] {
      const auto counters = member.listener->counters();
      return counters.accepted == question + 1u && counters.live == 0;
    };
    CHECK(testing::WaitUntil(is_closed, absl::Minutes(1)));
  }
}

TEST_CASE("A client gets through to a server that was frozen") {
  std::atomic<int> to_hold = 2;
  EchoMember member(1);
  const Doorman port([&](absl::string_view) {
    return to_hold-- > 0 ? Doorman::Verdict{.holds = true} : Doorman::Verdict{member.listener->port()};
  });
  CheckEcho(*ProposalClient::Create({.servers = {port.endpoint()}}).value());
  CHECK(member.over_grpc == 0);
}

TEST_CASE("A stream that leads to the wrong member is opened again") {
  const bool is_forwarded = GENERATE(false, true);
  EchoMember leader(1);
  EchoMember wrong(2);
  EchoMember follower(3);
  const Doorman name([&](absl::string_view) {
    return Doorman::Verdict{(wrong.service->counters().streams == 0 ? wrong : leader).listener->port()};
  });
  for (EchoMember* member : {&wrong, &follower}) member->Follow(leader.id, name.endpoint());
  const Endpoint server = is_forwarded ? follower.endpoint() : name.endpoint();
  const auto client = ProposalClient::Create({.servers = {server}, .forwarding = is_forwarded}).value();
  CHECK(ProposeAndWait(*client, "hello", kUnhurried).ok());
  CHECK(testing::WaitUntil([&] { return wrong.service->counters().live_streams == 0; }, absl::Minutes(1)));
}

TEST_CASE("A client that is closed while it connects answers each call once") {
  const int connections_before = GENERATE(1, 2);
  std::atomic<int> connections = 0;
  const Doorman port([&](absl::string_view) { return Doorman::Verdict{.holds = ++connections >= connections_before}; });
  const auto client = ProposalClient::Create({.servers = {port.endpoint()}}).value();
  Answers<Proposed> answers;
  client->Propose("hello", kUnhurried, answers.Next());
  REQUIRE(testing::WaitUntil([&] { return connections >= connections_before; }, absl::Minutes(1)));
  client->Close();
  REQUIRE(answers.come() == 1);
  CHECK(ReasonOf(answers.Wait().at(0).status()) == Reason::kShuttingDown);
  CHECK(answers.OnceEach());
}

}  // namespace
}  // namespace quorate::service_test
