// Tests that quorate's threads don't receive the application's signals, that gRPC's start only on request, and that
// null arguments cause errors.
#include <signal.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "quorate/admin_client.h"
#include "quorate/blocking.h"
#include "quorate/cluster_name.h"
#include "quorate/consumer.h"
#include "quorate/metadata_directory.h"
#include "quorate/node.h"
#include "quorate/producer.h"
#include "quorate/proposal_client.h"
#include "quorate/proposal_service.h"
#include "quorate/quorum_admin.h"
#include "quorate/quorum_member.h"
#include "quorate/quorum_recovery.h"
#include "quorate/raft/core.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorate/test_cluster.h"
#include "quorate/test_quorum.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate {
namespace {

class IdleMachine final : public StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord>) override { return absl::OkStatus(); }
};

// Returns the blocked signals of each thread of this process except the main thread. Each map key consists of a
// thread's id and name.
std::map<std::string, uint64_t> SignalMasks() {
  std::map<std::string, uint64_t> masks;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    if (task.path().filename() == std::to_string(::getpid())) continue;
    std::ifstream status(task.path() / "status");
    std::string name;
    bool is_alive = false;  // a thread that is ending shows an empty mask
    for (std::string line; std::getline(status, line);) {
      if (line.starts_with("Name:")) name = task.path().filename().string() + line.substr(5);
      if (line.starts_with("Threads:")) is_alive = std::stoi(line.substr(8)) > 0;
      if (line.starts_with("SigBlk:") && is_alive) masks[name] = std::stoull(line.substr(7), nullptr, 16);
    }
  }
  return masks;
}

TEST_CASE("No thread of a running node, quorum member or client receives the application's signals") {
  sigset_t own;
  REQUIRE(::pthread_sigmask(SIG_BLOCK, nullptr, &own) == 0);
  REQUIRE(sigismember(&own, SIGTERM) == 0);  // otherwise every thread would inherit a blocked SIGTERM
  const std::map<std::string, uint64_t> before = SignalMasks();
  const testing::TempDir root;
  {
    const auto port = static_cast<uint16_t>(testing::FreePorts(1).at(0));
    const Endpoint address{"CONTROLLER", "localhost", port};
    // With use_grpc, gRPC's threads start too.
    const auto client = ProposalClient::Create({.servers = {address}, .use_grpc = true}).value();
    client->Read("", absl::Milliseconds(1), nullptr);

    IdleMachine machine;
    std::unique_ptr<ProposalService> service;
    QuorumMemberOptions options;
    options.storage.path = root / "member";
    options.format_if_empty = DirectoryIdentity{ClusterId(Uuid(1, 2)), NodeId(1), DirectoryId(Uuid(3, 4))};
    options.listener.bind = address;
    options.quorum.initial_voters = {{{NodeId(1)}, {address}}};
    options.state_machine = &machine;
    options.attach = [&](QuorumNode* node, GrpcListener* listener) {
      service = ProposalService::Create({.node = node, .listener = listener}).value();
      return absl::OkStatus();
    };
    const auto member = QuorumMember::Open(std::move(options)).value();
    const auto proposed = Await<absl::StatusOr<Proposed>>(
        [&](auto done) { client->Propose("x", {.timeout = absl::Seconds(30)}, std::move(done)); });
    CHECK(proposed.status() == absl::OkStatus());

    const auto node = Node::Create(SingleNodeOptions(root / "node", 0), {}).value();
    REQUIRE(node->Start().ok());
    CHECK(node->WaitUntilBrokerRunning(absl::Seconds(30)).ok());
    AdminClientOptions admin_options;
    admin_options.servers = {node->bound_endpoints().front()};
    const auto admin = AdminClient::Create(std::move(admin_options)).value();
    CHECK(admin->DescribeQuorum().ok());

    const std::map<std::string, uint64_t> masks = SignalMasks();
    CHECK(masks.size() >= 15);
    for (const auto& [thread, mask] : masks) {
      if (before.contains(thread)) continue;  // an earlier test or a sanitizer started this thread
      INFO("thread " << thread);
      for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGCHLD, SIGALRM, SIGPIPE}) {
        CHECK((mask >> (signal - 1) & 1) == 1);
      }
    }
    service.reset();
  }
  REQUIRE(::pthread_sigmask(SIG_BLOCK, nullptr, &own) == 0);
  CHECK(sigismember(&own, SIGTERM) == 0);
}

TEST_CASE("Members, nodes and their clients start no thread of gRPC's, unless one of them chooses gRPC") {
  const std::map<std::string, uint64_t> before = SignalMasks();
  // A new thread has its parent's name until it has named itself.
  const auto foreign_threads = [&before] {
    std::string names;
    for (const auto& [thread, mask] : SignalMasks()) {
      if (!before.contains(thread) && !absl::StrContains(thread, "quorate-")) names += thread + " ";
    }
    return names;
  };
  const auto configure = [](int /*id*/, QuorumMemberOptions& options) {
    const auto machine = std::make_shared<IdleMachine>();
    options.state_machine = machine.get();
    options.clients.emplace();
    options.admin = AdminCommands();
    return machine;
  };
  const auto quorum = TestQuorum::CreateWithGrpc(3, configure).value();
  for (int id = 1; id <= 3; ++id) {
    const Endpoint member{"", "127.0.0.1", quorum->member(id)->port()};
    const auto client = ProposalClient::Create({.servers = {member}, .forwarding = true}).value();
    CHECK(client->Write("x", {.timeout = absl::Seconds(30)}).status() == absl::OkStatus());
    CHECK(AdminClient::Create({.servers = {member}}).value()->DescribeQuorum().status() == absl::OkStatus());
  }
  const auto cluster = TestCluster::Create({.nodes = 3}).value();
  const auto admin = AdminClient::Create({.servers = {cluster->node(2)->bound_endpoints().front()}}).value();
  CHECK(admin->CreateTopics({{.name = "jobs"}}, false).status() == absl::OkStatus());
  // A port starts gRPC for its first caller that speaks it, and keeps it.
  CHECK(testing::WaitUntil([&] { return foreign_threads().empty(); }, absl::Seconds(10)));
  CHECK(foreign_threads() == "");

  const Endpoint first{"", "127.0.0.1", quorum->member(1)->port()};
  CHECK(AdminClient::Create({.servers = {first}, .use_grpc = true}).value()->DescribeQuorum().ok());
  CHECK(foreign_threads() != "");
}

TEST_CASE("Nodes that have chosen different protocols form one cluster") {
  const auto cluster =
      TestCluster::Create(
          {.nodes = 3, .configure = [](NodeOptions& options) { options.peer_tcp = options.id != NodeId(2); }})
          .value();
  for (int id = 1; id <= 3; ++id) {
    const auto admin = AdminClient::Create({.servers = {cluster->node(id)->bound_endpoints().front()}}).value();
    CHECK(admin->TransferLeadership(NodeId(id), {}) == absl::OkStatus());
    CHECK(admin->CreateTopics({{.name = "at-" + std::to_string(id)}}, false).value().at(0).status == absl::OkStatus());
  }
}

TEST_CASE("Null and empty arguments are errors at every entry point") {
  const auto invalid = [](const absl::Status& status) { return ReasonOf(status) == Reason::kInvalidArgument; };
  CHECK(invalid(Node::Create({}, {}).status()));
  CHECK(invalid(QuorumNode::Create({}, {}).status()));
  CHECK(invalid(ProposalService::Create({}).status()));
  CHECK(invalid(ProposalClient::Create({}).status()));
  CHECK(invalid(QuorumAdmin::Create({}).status()));
  CHECK(invalid(AdminClient::Create({}).status()));
  CHECK_FALSE(Producer::Create(nullptr, {}).ok());
  CHECK_FALSE(Consumer::Create(nullptr, {}).ok());
  CHECK(invalid(QuorumMember::Open({}).status()));
  CHECK(invalid(DataDirectory::Open({}).status()));
  CHECK(invalid(InspectQuorumDirectory({}).status()));
  CHECK(invalid(FormatDirectory(nullptr, "data", {})));
  CHECK(invalid(ReadDirectoryIdentity(nullptr, "data").status()));
  CHECK(invalid(ReadClusterName(nullptr, "data").status()));
  CHECK(invalid(FindMetadataDirectory({}, nullptr).status()));
  CHECK(invalid(ParseServerProperties("log.cleaner.threads=1", "file", {}, nullptr).status()));
  CHECK(invalid(NewInProcessNodeNetwork(nullptr)->Listen({"A", "host", 1}, {}).status()));
  CHECK(invalid(NewGrpcTransport({})->Start({}, nullptr)));
  CHECK(NewMemoryLogStore(nullptr) == nullptr);
  CHECK(NewMemoryElectionStateStore(nullptr) == nullptr);
  CHECK(InProcessNetwork::Create(nullptr, nullptr) == nullptr);
  CHECK(raft::Core::Make({}, {}, nullptr) == nullptr);
  CHECK(SystemRandom()->Below(0) == 0);

  const auto executor = ThreadExecutorFactory()->MakeSerial("test");
  executor->Post(nullptr);
  executor->PostAt(Instant(), nullptr);
  const auto network = InProcessNetwork::Create(executor.get(), SystemClock());
  CHECK(invalid(network->MakeTransport({"A", "host", 1})->Start({}, nullptr)));
  const auto server = network->MakeRpcServer({"A", "host", 1});
  server->Handle("/method", nullptr);
  const auto rpc = network->MakeRpcClient();
  rpc->Call({"A", "host", 1}, "/method", "", absl::Seconds(30), nullptr);
  CHECK_FALSE(Await<absl::StatusOr<std::string>>([&](auto done) {
                rpc->Call({"A", "host", 1}, "/method", "", absl::Seconds(30), std::move(done));
              }).ok());
}

}  // namespace
}  // namespace quorate
