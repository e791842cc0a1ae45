// What a caller without a certificate may do at members, hosts, instances and bare ports that have only `tls`.
#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/certificates.h"
#include "quorate/admin_client.h"
#include "quorate/blocking.h"
#include "quorate/cluster_member.h"
#include "quorate/kafka_errors.h"
#include "quorate/proposal_client.h"
#include "quorate/quorum_host.h"
#include "quorate/quorum_member.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"
#include "transport/harness.h"

namespace quorate::anonymous_test {
namespace {

using matchers::Contains;
constexpr absl::Duration kLongWait = absl::Seconds(60);
constexpr char kPeerRefused[] = "a peer needs a certificate";

struct Idle final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> /*records*/) override { return absl::OkStatus(); }
};

struct Site {
  [[nodiscard]] TlsOptions Trusted() const {
    return TlsOptionsOf(authority.Issue({"member", {"127.0.0.1"}}), authority.own());
  }
  // It trusts the members, and they don't know its authority.
  [[nodiscard]] TlsOptions Stranger() const {
    return TlsOptionsOf(testing::TestAuthority("another").Issue({"member", {"127.0.0.1"}}), authority.own());
  }
  template <typename Options>
  [[nodiscard]] Options OptionsOf(int id, int size) const {
    Options options;
    options.cluster_name = "site";
    for (int each = 1; each <= size; ++each) absl::StrAppend(&options.members, each, "@127.0.0.1:", ports[each], ",");
    options.id = NodeId(id);
    options.storage.path = root / std::to_string(id);
    options.log_sink = log;
    options.tls = Trusted();
    return options;
  }
  [[nodiscard]] Endpoint Port(int id) const { return {"", "127.0.0.1", static_cast<uint16_t>(ports[id])}; }
  [[nodiscard]] bool Logs(const char* text) const {
    return testing::WaitUntil([&] { return log->Count(text) > 0; }, kLongWait);
  }

  testing::TempDir root;
  testing::TestAuthority authority;
  std::vector<int> ports = testing::FreePorts(5);
  std::shared_ptr<testing::MemoryLog> log = std::make_shared<testing::MemoryLog>();
};

std::unique_ptr<AdminClient> AdminAt(const Endpoint& port, const TlsOptions& tls) {
  return AdminClient::Create({.servers = {port}, .timeout = kLongWait, .security = {.tls = tls}}).value();
}

absl::Status CallAt(const Endpoint& port, const TlsOptions& tls, const char* method) {
  const auto client = NewTcpRpcClient({.connect_timeout = kLongWait, .tls = tls}).value();
  const auto send = [&](auto done) { client->Call(port, method, "", kLongWait, std::move(done)); };
  return Await<absl::StatusOr<std::string>>(send).status();
}

bool IsRefused(const absl::Status& status) { return KafkaErrorOf(status) == kafka_errors::kClusterAuthorizationFailed; }

TEST_CASE("Without a certificate a member's client writes and describes, but doesn't administer", "[anonymous]") {
  const TlsClientAuth client_auth = GENERATE(TlsOptions().client_auth, TlsClientAuth::kRequested, TlsClientAuth::kNone);
  const Site site;
  Idle state;
  auto options = site.OptionsOf<QuorumMemberOptions>(1, 1);
  options.tls->client_auth = client_auth;
  options.state_machine = &state;
  options.clients.emplace();
  options.admin = AdminCommands();
  options.attach_rpc = [](QuorumNode* /*node*/, RpcServer* server) {
    for (const char* method : {"/own/Backup", "/own/Get"})
      server->Handle(method, [](const RpcRequest&, RpcReply reply) { std::move(reply)(std::string()); });
    return absl::OkStatus();
  };
  options.rpc_operations["/own/Get"] = MemberAccess::Operation::kRead;
  const auto member = QuorumMember::Open(std::move(options)).value();
  REQUIRE(member->WaitUntilReady(kLongWait) == absl::OkStatus());

  const TlsOptions anonymous = site.authority.Client();
  const auto client = ProposalClient::Create({.servers = {site.Port(1)}, .tls = anonymous}).value();
  CHECK(client->Write("x", {.timeout = kLongWait}).status() == absl::OkStatus());
  CHECK(AdminAt(site.Port(1), anonymous)->DescribeQuorum().status() == absl::OkStatus());
  CHECK(CallAt(site.Port(1), anonymous, "/own/Get") == absl::OkStatus());
  for (const char* method :
       {"/own/Backup", "/quorate.v1.Admin/RemoveController", "/quorate.v1.Member/CompareReplicas"}) {
    INFO(method);
    CHECK(IsRefused(CallAt(site.Port(1), anonymous, method)) == (client_auth != TlsClientAuth::kNone));
    CHECK_FALSE(IsRefused(CallAt(site.Port(1), site.authority.Client("operator"), method)));
  }
}

TEST_CASE("Members roll from asking for no certificates to the default, and then admit no stranger", "[anonymous]") {
  const Site site;
  std::array<Idle, 5> states;
  std::array<std::unique_ptr<QuorumMember>, 5> members;
  const auto start = [&](int id, TlsOptions tls) {
    members[id] = nullptr;
    auto options = site.OptionsOf<QuorumMemberOptions>(id, std::max(id, 3));
    options.tls = std::move(tls);
    options.state_machine = &states[id];
    members[id] = QuorumMember::Open(std::move(options)).value();
  };
  TlsOptions as_before = site.Trusted();
  as_before.client_auth = TlsClientAuth::kNone;
  for (const int id : {1, 2, 3}) start(id, as_before);
  for (const int id : {1, 2, 3}) {
    REQUIRE(members[id]->WaitUntilInSync(kLongWait) == absl::OkStatus());
    start(id, site.Trusted());
    for (const int each : {1, 2, 3}) REQUIRE(members[each]->Write("x", kLongWait).status() == absl::OkStatus());
  }
  CHECK(site.log->Count(kPeerRefused) == 0);
  start(4, site.Stranger());
  CHECK(site.Logs(kPeerRefused));
  CHECK_FALSE(members[4]->Write("x", absl::Milliseconds(200)).ok());
}

TEST_CASE("A host admits only peers and commands with a certificate from its trust store", "[anonymous]") {
  const Site site;
  auto with_command = site.OptionsOf<QuorumHostOptions>(1, 2);
  with_command.attach_rpc = [](RpcServer* server) {
    server->Handle("/own/Drain", [](const RpcRequest&, RpcReply reply) { std::move(reply)(std::string()); });
    return absl::OkStatus();
  };
  const auto first = QuorumHost::Open(std::move(with_command)).value();
  CHECK(IsRefused(CallAt(site.Port(1), site.Stranger(), "/own/Drain")));
  CHECK(CallAt(site.Port(1), site.authority.Client("operator"), "/own/Drain") == absl::OkStatus());
  const auto second = QuorumHost::Open(site.OptionsOf<QuorumHostOptions>(2, 2)).value();
  auto options = site.OptionsOf<QuorumHostOptions>(3, 3);
  options.tls = site.Stranger();
  const auto stranger = QuorumHost::Open(std::move(options)).value();
  CHECK(site.Logs(kPeerRefused));
  CHECK(testing::WaitUntil([&] { return first->Describe().peers.at(0).up; }, kLongWait));
  CHECK(first->Describe().peers.size() == 1);
}

TEST_CASE("An application's transport is told to admit no anonymous peer", "[anonymous]") {
  const Site site;
  const auto make_transport = [](const MemberTransportOptions& own) -> absl::StatusOr<std::unique_ptr<Transport>> {
    const bool is_closed = own.tls->client_auth == TlsClientAuth::kRequested && own.authorize_peer != nullptr &&
                           !own.authorize_peer({}).ok() && own.authorize_peer({.principal = "User:CN=member"}).ok();
    return absl::UnimplementedError(is_closed ? "it is closed" : "it is open");
  };
  Idle state;
  auto member = site.OptionsOf<QuorumMemberOptions>(1, 2);
  member.state_machine = &state;
  member.make_transport = make_transport;
  CHECK_THAT(QuorumMember::Open(std::move(member)).status().ToString(), Contains("it is closed"));
  auto instance = site.OptionsOf<ClusterMemberOptions>(2, 2);
  instance.make_transport = make_transport;
  CHECK_THAT(ClusterMember::Open(std::move(instance)).status().ToString(), Contains("it is closed"));
}

TEST_CASE("The system's authorities decide on no member", "[anonymous]") {
  const auto [client_auth, size, opens] =
      GENERATE(table<TlsClientAuth, int, bool>({{TlsOptions().client_auth, 1, true},
                                                {TlsOptions().client_auth, 3, false},
                                                {TlsClientAuth::kRequired, 1, false},
                                                {TlsClientAuth::kNone, 3, true}}));
  const auto check = [client_auth = client_auth, opens = opens](auto options, auto open) {
    options.tls->trust_pem = "";
    options.tls->client_auth = client_auth;
    CHECK_THAT(open(std::move(options)).status().ToString(), Contains(opens ? "OK" : "names no trust store"));
  };
  Idle state;
  const std::array<Site, 3> sites;
  auto member = sites[0].OptionsOf<QuorumMemberOptions>(1, size);
  member.state_machine = &state;
  check(std::move(member), &QuorumMember::Open);
  check(sites[1].OptionsOf<QuorumHostOptions>(1, size), &QuorumHost::Open);
  check(sites[2].OptionsOf<ClusterMemberOptions>(1, size), &ClusterMember::Open);
}

TEST_CASE("Without a certificate an instance's client uses topics, but neither administers nor joins", "[anonymous]") {
  const Site site;
  const auto options_of = [&](int id) {
    auto options = site.OptionsOf<ClusterMemberOptions>(id, 2);
    options.kafka = KafkaBroker("127.0.0.1:0");
    options.topics = {{.name = "carts", .partitions = 1, .replicas = 2, .state_machines = [](const ReplicaInfo&) {
                         return ReplicaMachine(std::make_unique<Idle>());
                       }}};
    return options;
  };
  const auto first = ClusterMember::Open(options_of(1)).value();
  const auto second = ClusterMember::Open(options_of(2)).value();
  REQUIRE(first->WaitUntilReady(kLongWait) == absl::OkStatus());
  REQUIRE(second->WaitUntilReady(kLongWait) == absl::OkStatus());

  const TlsOptions anonymous = site.authority.Client();
  const auto trusted = AdminAt(first->address(), site.authority.Client("operator"));
  REQUIRE(trusted->CreateTopics({{.name = "orders"}}, false).value().front().status == absl::OkStatus());
  for (const Endpoint& port : {first->address(), second->address(), site.Port(1), site.Port(2)}) {
    INFO(port.Address());
    const auto admin = AdminAt(port, anonymous);
    CHECK(admin->DescribeQuorum().status() == absl::OkStatus());
    CHECK(KafkaErrorOf(admin->DeleteTopics({"orders"}).value().front().status) ==
          kafka_errors::kTopicAuthorizationFailed);
    CHECK_FALSE(admin->CreateTopics({{.name = "mine"}}, false).value().front().status.ok());
    CHECK(IsRefused(admin->UnregisterBroker(NodeId(2))));
    CHECK(IsRefused(CallAt(port, anonymous, "/quorate.v1.Admin/DeleteTopics")));
    const auto client = ProposalClient::Create({.servers = {port}, .tls = anonymous, .topic = "carts"}).value();
    CHECK(client->WriteByKey("key", "x", {.timeout = kLongWait}).status() == absl::OkStatus());
  }
  CHECK(IsRefused(CallAt(site.Port(1), anonymous, "/quorate.v1.Controller/AssignWorkerId")));
  const auto consumer = AdminAt(first->address(), anonymous);
  CHECK(consumer->AlterGroupOffsets("readers", {{.partition = {"orders", 0}, .offset = 0}}).value().front().status ==
        absl::OkStatus());

  CHECK(site.log->Count(kPeerRefused) == 0);
  auto options = options_of(3);
  options.tls = site.Stranger();
  const auto stranger = ClusterMember::Open(std::move(options)).value();
  CHECK(site.Logs(kPeerRefused));
  CHECK(first->node()->image()->FindBroker(NodeId(3)) == nullptr);
}

}  // namespace
}  // namespace quorate::anonymous_test
