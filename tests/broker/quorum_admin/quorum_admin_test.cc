// Tests a quorum that is embedded in an application. The test covers QuorumMember::Open, the blocking calls such as
// ProposeAndWait, and the operator commands that QuorumAdmin serves.
#include "quorate/quorum_admin.h"

#include <atomic>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "quorate/admin_client.h"
#include "quorate/blocking.h"
#include "quorate/kafka_errors.h"
#include "quorate/member_checks.h"
#include "quorate/quorum_member.h"
#include "quorate/system.h"
#include "quorate/test_quorum.h"
#include "quorate/testing/manual_executor.h"
#include "support/catch.h"
#include "support/idle_node.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate {
namespace {

using matchers::Contains;

struct Sum final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) total += std::stoi(std::string(record.data));
    return absl::OkStatus();
  }
  std::atomic<int> total{0};
};

struct Host {
  Sum sum;
  std::unique_ptr<QuorumAdmin> admin;
  std::unique_ptr<QuorumMember> member;

  absl::Status Stop() {
    admin->Stop();
    return member->Shutdown(absl::Seconds(30));
  }
};

class Hosts {
 public:
  Hosts() {
    for (int i = 0; i < 3; ++i) {
      const uint16_t port = (*GrpcListener::Create({.bind = {"", "127.0.0.1", 0}}))->port();
      voters.push_back({{NodeId(i + 1), DirectoryId(Uuid(9, 1000 + static_cast<uint64_t>(i)))},
                        {{"CONTROLLER", "127.0.0.1", port}}});
    }
  }

  absl::Status Open(int index, Host* host) { return Open(index, host, voters); }
  absl::Status Open(int index, Host* host, const std::vector<Voter>& initial_voters) {
    const Voter& self = voters[static_cast<size_t>(index)];
    QuorumMemberOptions options;
    options.storage.path = root / std::to_string(index);
    options.format_if_empty = DirectoryIdentity{ClusterId(Uuid(9, 999)), self.key.id, self.key.directory, {}};
    options.listener.bind = self.endpoints[0];
    options.quorum.initial_voters = initial_voters;
    options.state_machine = &host->sum;
    options.attach = [host](QuorumNode* node, GrpcListener* listener) {
      QuorumAdminOptions admin;
      admin.node = node;
      admin.listener = listener;
      admin.authorize = [](const RpcRequest& call) { return !absl::EndsWith(call.method, "/RemoveController"); };
      auto made = QuorumAdmin::Create(std::move(admin));
      if (made.ok()) host->admin = std::move(*made);
      return made.status();
    };
    auto member = QuorumMember::Open(std::move(options));
    if (member.ok()) host->member = std::move(*member);
    return member.status();
  }

  std::vector<Voter> voters;
  const testing::TempDir root;
};

// Waits for a leader, and returns it.
Host* Leader(std::vector<Host>& hosts) {
  Host* leader = nullptr;
  REQUIRE(testing::WaitUntil(
      [&] {
        for (Host& host : hosts) {
          if (host.member->node()->Describe().role == ReplicaRole::kLeader) leader = &host;
        }
        return leader != nullptr;
      },
      absl::Seconds(60)));
  return leader;
}

TEST_CASE("An application opens each member with one call, and an operator describes and changes their quorum",
          "[requests]") {
  Hosts disks;
  const std::vector<Voter> common = disks.voters;
  {
    std::vector<Host> hosts(3);
    for (int i = 0; i < 3; ++i) {
      const absl::Status opened = disks.Open(i, &hosts[static_cast<size_t>(i)]);
      INFO(opened);
      REQUIRE(opened.ok());
    }
    Host* const leader = Leader(hosts);
    const absl::StatusOr<Proposed> proposed = ProposeAndWait(*leader->member->node(), {.records = {"5", "6"}});
    INFO(proposed.status());
    REQUIRE(proposed.ok());
    for (Host& host : hosts) {
      REQUIRE(host.member->Read([] { return true; }, absl::Seconds(30)).ok());
      CHECK(host.sum.total == 11);
    }

    // Any member responds on behalf of the leader.
    const NodeId first = leader->member->node()->Describe().self.id;
    for (const Voter& voter : disks.voters) {
      AdminClientOptions options;
      options.servers = voter.endpoints;
      const auto client = *AdminClient::Create(std::move(options));
      const absl::StatusOr<QuorumDescription> quorum = client->DescribeQuorum();
      INFO(quorum.status());
      REQUIRE(quorum.ok());
      CHECK(quorum->role == ReplicaRole::kLeader);
      CHECK(quorum->voters.size() == 3);
    }
    AdminClientOptions options;
    for (const Voter& voter : disks.voters) options.servers.push_back(voter.endpoints[0]);
    const auto client = *AdminClient::Create(std::move(options));
    const NodeId next = first == NodeId(1) ? NodeId(2) : NodeId(1);
    const absl::Status moved = client->TransferLeadership(next, {});
    INFO(moved);
    CHECK(moved.ok());
    CHECK(KafkaErrorOf(client->RemoveController(disks.voters[2].key, {})) == kafka_errors::kClusterAuthorizationFailed);
    CHECK(client->ListTopics().status().code() == absl::StatusCode::kUnimplemented);
    for (Host& host : hosts) host.Stop().IgnoreError();  // the last member has no successor to hand over to
  }
  // After a restart, the members read their identities from their directories.
  std::vector<Host> again(2);
  for (int i = 0; i < 2; ++i) REQUIRE(disks.Open(i, &again[static_cast<size_t>(i)]).ok());
  REQUIRE(again[1].member->Read([] { return true; }, absl::Seconds(30)).ok());
  CHECK(again[1].sum.total == 11);

  // The third member starts on a new disk, with a new directory id. The voter list still names the old directory id,
  // so the member joins as an observer.
  Host replaced;
  disks.voters[2].key.directory = DirectoryId(Uuid(9, 2000));
  std::filesystem::remove_all(disks.root / "2");
  const absl::Status opened = disks.Open(2, &replaced, common);
  INFO(opened);
  REQUIRE(opened.ok());
  CHECK(testing::WaitUntil([&] { return replaced.sum.total == 11; }, absl::Seconds(60)));
  CHECK_FALSE(replaced.member->node()->Describe().is_voter);
  replaced.Stop().IgnoreError();
  for (Host& host : again) host.Stop().IgnoreError();
}

// Three members that serve AdminCommands, and hold the same state.
std::unique_ptr<TestQuorum> AdministeredQuorum(bool use_grpc, const std::optional<TlsOptions>& tls) {
  const auto configure = [use_grpc, tls](int /*id*/, QuorumMemberOptions& options) {
    const auto sum = std::make_shared<Sum>();
    options.state_machine = sum.get();
    options.digest = [] { return "same"; };
    options.admin = AdminCommands();
    options.tls = tls;
    options.use_grpc = use_grpc;
    return sum;
  };
  return (use_grpc ? TestQuorum::CreateWithGrpc(3, configure) : TestQuorum::Create(3, configure)).value();
}

TEST_CASE("Every member takes admin commands, with and without gRPC", "[requests]") {
  const bool use_grpc = GENERATE(false, true);
  const TlsCertificate authority = *MakeCertificateAuthority({.subject = "authority"});
  std::optional<TlsOptions> tls;
  if (GENERATE(false, true))
    tls = TlsOptionsOf(*IssueCertificate(authority, {.subject = "member", .hosts = {"127.0.0.1"}}), authority);
  const auto quorum = AdministeredQuorum(use_grpc, tls);
  for (int id = 1; id <= 3; ++id) {
    const Endpoint member{"", "127.0.0.1", quorum->member(id)->port()};
    const auto admin = (use_grpc ? AdminClient::Create : AdminClient::CreateTcp)(
        {.servers = {member}, .security = {.tls = tls}, .use_grpc = use_grpc});
    const absl::StatusOr<QuorumDescription> described = admin.value()->DescribeQuorum();
    REQUIRE(described.status() == absl::OkStatus());
    CHECK(described->role == ReplicaRole::kLeader);
    CHECK(admin.value()->TransferLeadership(NodeId(id), {}) == absl::OkStatus());
    CHECK(CompareMembers({member}, absl::Seconds(30), tls, use_grpc).value().all_agree);
  }
}

TEST_CASE("An admin client refuses a use_grpc that it can't follow", "[requests]") {
  const Endpoint server{"", "127.0.0.1", 9093};
  const auto refusal = [](const auto& made) { return std::string(made.status().message()); };
  CHECK_THAT(refusal(AdminClient::CreateTcp({.servers = {server}, .use_grpc = true})), Contains("use Create"));
  const ClientSecurity login{.sasl = SaslOptions{SaslMechanism::kPlain, "alice", "secret"}};
  CHECK_THAT(refusal(AdminClient::Create({.servers = {server}, .security = login, .use_grpc = true})),
             Contains("no SASL"));
}

TEST_CASE("M-80: QuorumAdmin takes its requests away from a replaced leader", "[requests]") {
  testing::ManualClock clock;  // stands still, so no call times out
  testing::ManualExecutor executor(&clock);
  const auto network = InProcessNetwork::Create(&executor, &clock);
  const Endpoint here{"", "follower", 1}, first{"", "frozen", 1}, second{"", "successor", 1};
  std::map<std::string, absl::StatusOr<std::string>> responses;
  std::vector<RpcReply> held;
  const auto follower = network->MakeRpcServer(here);
  const auto frozen = network->MakeRpcServer(first);
  const auto successor = network->MakeRpcServer(second);
  const std::vector<std::string> methods = {requests::kDescribeQuorum, requests::kTransferLeadership};
  for (const std::string& method : methods) {
    frozen->Handle(method, [&](RpcRequest, RpcReply reply) { held.push_back(std::move(reply)); });
    successor->Handle(method, [](RpcRequest, RpcReply reply) { std::move(reply)(std::string("new")); });
  }
  testing::IdleNode node;
  node.Learn({Epoch(1), NodeId(1), first});
  const auto admin = QuorumAdmin::Create({.node = &node, .listener = follower.get(), .rpc = network->MakeRpcClient()});
  const auto client = network->MakeRpcClient();
  for (const std::string& method : methods) {
    const std::string payload = method == requests::kDescribeQuorum ? "" : requests::EncodeTransferLeadership({});
    client->Call(here, method, payload, absl::Minutes(1), [&responses, method](absl::StatusOr<std::string> response) {
      responses[method] = std::move(response);
    });
  }
  executor.RunUntilIdle();
  REQUIRE(held.size() == 2);

  node.Learn({Epoch(2), NodeId(2), second});
  const auto have_ended = [&] {
    executor.RunUntilIdle();
    return responses.size() == 2;
  };
  REQUIRE(testing::WaitUntil(have_ended, absl::Seconds(15)));
  CHECK(responses[requests::kDescribeQuorum].value_or("") == "new");
  CHECK(ReasonOf(responses[requests::kTransferLeadership].status()) == Reason::kLeadershipLost);
  CHECK(OutcomeOf(responses[requests::kTransferLeadership].status()) == Outcome::kUnknown);
}

TEST_CASE("A request that QuorumAdmin passes on names its cluster and its epoch", "[requests]") {
  testing::ManualClock clock;
  testing::ManualExecutor executor(&clock);
  const auto network = InProcessNetwork::Create(&executor, &clock);
  const Endpoint here{"", "follower", 1}, there{"", "leader", 1};
  const auto own_port = network->MakeRpcServer(here);
  const auto other_port = network->MakeRpcServer(there);
  testing::IdleNode follower, addressee;
  follower.Learn({Epoch(1), NodeId(1), there});
  addressee.id = NodeId(1);
  const bool is_stranger = GENERATE(false, true);
  if (is_stranger) addressee.cluster = ClusterId(Uuid(7, 7));
  addressee.Learn({Epoch(is_stranger ? 1 : 2), NodeId(1), there});
  const auto own =
      QuorumAdmin::Create({.node = &follower, .listener = own_port.get(), .rpc = network->MakeRpcClient()});
  const auto other =
      QuorumAdmin::Create({.node = &addressee, .listener = other_port.get(), .rpc = network->MakeRpcClient()});
  absl::Status refusal;
  const auto client = network->MakeRpcClient();
  client->Call(here, requests::kTransferLeadership, requests::EncodeTransferLeadership({}), absl::Minutes(1),
               [&](const absl::StatusOr<std::string>& response) { refusal = response.status(); });
  executor.RunUntilIdle();
  CHECK(absl::StrContains(refusal.message(), is_stranger ? "is for another node" : "is in epoch 2"));
}

}  // namespace
}  // namespace quorate
