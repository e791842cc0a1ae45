// A log store on SQLite and a transport on Unix sockets. The program puts both through their conformance suites, and
// then runs three QuorumNodes and three whole Nodes on them, in a temporary directory.
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <map>

#include "node_adapters.h"
#include "quorate/blocking.h"
#include "quorate/cluster_name.h"
#include "quorate/system.h"
#include "suites.h"

namespace custom {
namespace {

namespace q = quorate;

// Formats the directory at its first use. `voters` is set for the members that found the quorum.
absl::StatusOr<std::unique_ptr<q::DataDirectory>> OpenDirectory(const std::string& path, q::ReplicaKey self,
                                                                std::optional<std::vector<q::Voter>> voters) {
  const q::ClusterId cluster = *q::ParseClusterId("custom-adapters");
  const std::string database = path + ".db";
  if (!q::PosixFileSystem()->Exists(database).value_or(true) && !q::PosixFileSystem()->Exists(path).value_or(true)) {
    absl::Status formatted = FormatSqliteLog(database, {cluster, self});
    if (formatted.ok())
      formatted = q::FormatDirectory(q::PosixFileSystem(), path, {cluster, self.id, self.directory, std::move(voters)});
    if (!formatted.ok()) return formatted;
  }
  auto files = q::DataDirectory::Open({.path = path});
  if (!files.ok()) return files.status();
  return std::make_unique<SqliteDirectory>(*std::move(files), database);
}

q::ReplicaKey NewKey(int id) { return {q::NodeId(id), q::NewDirectoryId(*q::SystemRandom())}; }
q::Endpoint SocketOf(int id) { return {"CONTROLLER", "member", static_cast<uint16_t>(id)}; }

// Counts its records.
struct CountingMember : q::StateMachine {
  absl::Status Apply(absl::Span<const q::CommittedRecord> records) override {
    count += records.size();
    return absl::OkStatus();
  }
  ~CountingMember() override { node.reset(); }
  std::atomic<size_t> count{0};
  std::unique_ptr<q::QuorumNode> node;
};

absl::Status StartMember(const std::string& root, int id, CountingMember* member) {
  auto directory = OpenDirectory(root + "/member-" + std::to_string(id), NewKey(id), std::nullopt);
  if (!directory.ok()) return directory.status();
  q::QuorumOptions options;
  options.cluster_id = (*directory)->identity().cluster_id;
  options.self = {q::NodeId(id), (*directory)->identity().directory_id};
  for (int voter : {1, 2, 3}) options.initial_voters.push_back({{q::NodeId(voter)}, {SocketOf(voter)}});
  q::QuorumDependencies dependencies;
  dependencies.log = (*directory)->MakeLogStore();
  dependencies.election_state = (*directory)->MakeElectionStateStore();
  dependencies.transport = NewUnixTransport(root, SocketOf(id));
  dependencies.state_machine = member;
  auto node = q::QuorumNode::Create(std::move(options), std::move(dependencies));
  if (!node.ok()) return node.status();
  member->node = *std::move(node);
  return member->node->Start();
}

// Three lives on the same databases, each with one more record.
absl::Status RunQuorum(const std::string& root) {
  for (size_t life = 1; life <= 3; ++life) {
    std::map<int, CountingMember> members;
    for (int id : {1, 2, 3}) {
      if (absl::Status started = StartMember(root, id, &members[id]); !started.ok()) return started;
    }
    // A session needs the transport's introductions. It also makes the proposal safe to repeat.
    absl::StatusOr<q::SessionId> session = absl::UnavailableError("no member was asked");
    absl::Status outcome;
    int asked = 0;
    Eventually([&] {
      q::QuorumNode& node = *members[asked++ % 3 + 1].node;
      if (!session.ok()) session = q::OpenSessionAndWait(node);
      outcome = session.status();
      if (outcome.ok())
        outcome = q::ProposeAndWait(node, {.records = {"one"}, .id = q::ProposalId{*session, 1}}).status();
      return outcome.ok();
    });
    if (!outcome.ok()) return outcome;
    for (const auto& entry : members) {
      if (!Eventually([&] { return entry.second.count == life; })) return absl::InternalError("the members differ");
    }
    std::printf("quorum: after start %zu, all members have %zu records\n", life, life);
  }
  return absl::OkStatus();
}

// Node 1 founds the cluster. The others find it at `bootstrap`, and join its quorum.
absl::StatusOr<std::unique_ptr<q::Node>> StartNode(const std::string& root, int id,
                                                   std::vector<q::Endpoint> bootstrap) {
  q::NodeOptions options;
  options.id = q::NodeId(id);
  options.is_broker = options.is_controller = true;
  options.listeners = {{"CONTROLLER", "127.0.0.1", 0}, {"PLAINTEXT", "127.0.0.1", 0}};
  options.controller_listener_names = {"CONTROLLER"};
  options.log_dirs = {root + "/node-" + std::to_string(id)};
  options.auto_join = !bootstrap.empty();
  options.bootstrap_servers = std::move(bootstrap);
  const q::ReplicaKey self = NewKey(id);
  std::optional<std::vector<q::Voter>> voters;
  if (!options.auto_join) {
    voters.emplace().push_back({self, {options.listeners.front()}});
    options.format_if_empty =
        q::NodeFormat{.standalone = true};  // formats nothing here, but spares it a list of voters
  }
  auto directory = OpenDirectory(options.metadata_dir(), self, std::move(voters));
  if (!directory.ok()) return directory.status();
  q::NodeDependencies dependencies;
  dependencies.directory = *std::move(directory);
  dependencies.network = std::make_shared<UnixNodeNetwork>(root);
  auto node = q::Node::Create(std::move(options), std::move(dependencies));
  if (!node.ok()) return node;
  if (absl::Status started = (*node)->Start(); !started.ok()) return started;
  if (absl::Status running = (*node)->WaitUntilBrokerRunning(absl::Seconds(30)); !running.ok()) return running;
  return node;
}

absl::Status RunNodes(const std::string& root) {
  std::vector<std::unique_ptr<q::Node>> nodes;
  std::vector<q::Endpoint> bootstrap;
  for (int id : {1, 2, 3}) {
    auto node = StartNode(root, id, bootstrap);
    if (!node.ok()) return node.status();
    bootstrap.push_back((*node)->advertised_endpoints().front());
    nodes.push_back(*std::move(node));
  }
  const auto all_vote = [&] {
    const q::QuorumDescription quorum = nodes[2]->DescribeQuorum();
    return quorum.voters.size() == 3 && !quorum.committed_voters.has_value();
  };
  if (!Eventually(all_vote)) return absl::InternalError("the nodes didn't join the quorum");
  if (absl::Status stopped = nodes[0]->Shutdown(absl::Seconds(30)); !stopped.ok()) return stopped;
  const auto results = q::Await<absl::StatusOr<std::vector<q::TopicResult>>>([&](auto done) {
    nodes[1]->CreateTopics({{.name = "mail", .partitions = 1, .replication_factor = 2, .assignments = {}}},
                           /*validate_only=*/false, absl::Seconds(30), std::move(done));
  });
  if (!results.ok()) return results.status();
  if (!results->front().status.ok()) return results->front().status;
  if (!Eventually([&] { return static_cast<bool>(nodes[2]->image()->FindTopic("mail")); })) {
    return absl::InternalError("node 3 doesn't know the topic");
  }
  std::printf("nodes: the founder has left, and node 3 knows the topic that node 2 created\n");
  return absl::OkStatus();
}

}  // namespace
}  // namespace custom

int main() {
  std::string root = "/tmp/quorate-adapters-XXXXXX";  // short, because a socket's path has at most 107 bytes
  if (::mkdtemp(root.data()) == nullptr) return std::perror("mkdtemp"), 1;
  absl::Status status;
  for (const auto run : {custom::RunSuites, custom::RunQuorum, custom::RunNodes}) {
    if (status.ok()) status = run(root);
  }
  std::error_code ignored;
  std::filesystem::remove_all(root, ignored);
  if (!status.ok()) std::fprintf(stderr, "error: %s\n", status.ToString().c_str());
  return status.ok() ? 0 : 1;
}
