// Checks that an application written for release 0.1 still compiles and runs. The application implements every
// interface of that release, and uses only that release's API.
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorate/quorum_node.h"
#include "quorate/system.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/transport_adapters.h"
#include "release/host_environment.h"
#include "release/host_network.h"
#include "release/host_storage.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate::release {
namespace {

// A state machine that stores each applied record as a word in a list. Its snapshot has one record for each word.
class HostWords : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      words.emplace_back(record.data);
      if (record.result != nullptr) *record.result = std::to_string(words.size());
    }
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override { return std::make_unique<Source>(words); }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition) override {
    words.clear();
    while (true) {
      absl::StatusOr<std::optional<absl::string_view>> next = records.Next();
      if (!next.ok()) return next.status();
      if (!next->has_value()) return absl::OkStatus();
      words.emplace_back(**next);
    }
  }
  void OnLeadership(const Leadership& leadership) override { leads = leadership.is_self; }
  std::vector<std::string> words;
  bool leads = false;

 private:
  class Source : public SnapshotSource {
   public:
    explicit Source(std::vector<std::string> words) : words_(std::move(words)) {}
    absl::StatusOr<std::optional<std::string>> Next() override {
      if (next_ == words_.size()) return std::optional<std::string>();
      return std::optional<std::string>(words_[next_++]);
    }

   private:
    std::vector<std::string> words_;
    size_t next_ = 0;
  };
};

class HostPublisher : public MetadataPublisher {
 public:
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) override {
    topics = image->topic_count();
    if (delta.everything) ++everything;
  }
  size_t topics = 0;
  int everything = 0;
};

// The environment of both test cases: a temporary directory, a virtual clock and an in-process network.
struct HostMachine {
  std::unique_ptr<DataDirectory> OpenDirectory() {
    FileStorageOptions storage;
    storage.path = root / "data";
    storage.segment_bytes = 1u << 20;
    storage.files = &files;
    storage.executors = &executors;
    storage.clock = &clock;
    absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(storage);
    INFO(directory.status().ToString());
    REQUIRE(directory.ok());
    return std::make_unique<HostDirectory>(*std::move(directory));
  }

  const testing::TempDir root;
  testing::ManualClock manual_clock;
  testing::ManualExecutor manual{&manual_clock};
  testing::ManualExecutorFactory manual_executors{&manual};
  HostClock clock{&manual_clock};
  HostRandom random;
  HostExecutors executors{&manual_executors};
  HostFiles files{PosixFileSystem()};
  std::shared_ptr<HostLog> log = std::make_shared<HostLog>();
  std::unique_ptr<InProcessNetwork> network = InProcessNetwork::Create(&manual, &manual_clock);
};

const ClusterId kHostCluster(Uuid(2026, 1));
const ReplicaKey kSelf{NodeId(1), DirectoryId(Uuid(2026, 2))};
const Endpoint kAddress{"CONTROLLER", "host", 9093};

std::unique_ptr<QuorumNode> StartQuorum(HostMachine& machine, DataDirectory& directory, HostWords* words) {
  QuorumOptions options;
  options.cluster_id = kHostCluster;
  options.self = kSelf;
  options.initial_voters = {{kSelf, {kAddress}}};
  QuorumDependencies dependencies;
  dependencies.log = directory.MakeLogStore();
  dependencies.election_state = directory.MakeElectionStateStore();
  dependencies.snapshots = directory.MakeSnapshotStore();
  dependencies.transport = std::make_unique<HostTransport>(machine.network->MakeTransport(kAddress));
  dependencies.state_machine = words;
  dependencies.clock = &machine.clock;
  dependencies.random = &machine.random;
  dependencies.executors = &machine.executors;
  dependencies.log_sink = machine.log;
  absl::StatusOr<std::unique_ptr<QuorumNode>> node = QuorumNode::Create(std::move(options), std::move(dependencies));
  REQUIRE(node.ok());
  REQUIRE((*node)->Start().ok());
  REQUIRE(machine.manual.RunUntilTrue([&] { return words->leads; }, absl::Seconds(30)));
  return *std::move(node);
}

TEST_CASE("An application written for release 0.1 still runs a quorum and recovers its state after a restart") {
  HostMachine machine;
  REQUIRE(FormatDirectory(&machine.files, machine.root / "data", {kHostCluster, kSelf.id, kSelf.directory, {}}).ok());
  {
    const std::unique_ptr<DataDirectory> directory = machine.OpenDirectory();
    HostWords words;
    const std::unique_ptr<QuorumNode> node = StartQuorum(machine, *directory, &words);
    std::optional<absl::StatusOr<Proposed>> proposed;
    node->Propose({{"one", "two"}, {}}, [&](absl::StatusOr<Proposed> result) { proposed = std::move(result); });
    REQUIRE(machine.manual.RunUntilTrue([&] { return proposed.has_value(); }, absl::Seconds(10)));
    REQUIRE(proposed->ok());
    CHECK((*proposed)->results == std::vector<std::string>{"1", "2"});
    std::optional<absl::StatusOr<LogPosition>> snapshot;
    node->TakeSnapshot([&](absl::StatusOr<LogPosition> position) { snapshot = std::move(position); });
    REQUIRE(machine.manual.RunUntilTrue([&] { return snapshot.has_value(); }, absl::Seconds(10)));
    CHECK(snapshot->ok());
  }
  const std::unique_ptr<DataDirectory> directory = machine.OpenDirectory();
  HostWords words;
  const std::unique_ptr<QuorumNode> node = StartQuorum(machine, *directory, &words);
  CHECK(words.words == std::vector<std::string>{"one", "two"});
  CHECK(machine.log->lines > 0);
}

TEST_CASE("An application written for release 0.1 still creates a topic and receives the metadata update") {
  HostMachine machine;
  const std::vector<Voter> voters = {{kSelf, {kAddress}}};
  REQUIRE(
      FormatDirectory(&machine.files, machine.root / "data", {kHostCluster, kSelf.id, kSelf.directory, voters}).ok());
  NodeOptions options;
  options.id = kSelf.id;
  options.is_broker = options.is_controller = true;
  options.listeners = {{"PLAINTEXT", "host", 9092}, kAddress};
  options.controller_listener_names = {"CONTROLLER"};
  options.bootstrap_servers = {kAddress};
  options.log_dirs = {machine.root / "data"};
  NodeDependencies dependencies;
  dependencies.clock = &machine.clock;
  dependencies.random = &machine.random;
  dependencies.files = &machine.files;
  dependencies.executors = &machine.executors;
  dependencies.log_sink = machine.log;
  dependencies.network = std::make_shared<HostNetwork>(NewInProcessNodeNetwork(machine.network.get()));
  dependencies.directory = machine.OpenDirectory();
  absl::StatusOr<std::unique_ptr<Node>> node = Node::Create(options, std::move(dependencies));
  INFO(node.status().ToString());
  REQUIRE(node.ok());
  auto publisher = std::make_shared<HostPublisher>();
  (*node)->AddPublisher(publisher);
  REQUIRE((*node)->Start().ok());
  const auto runs = [&] { return (*node)->status().broker == BrokerState::kRunning; };
  REQUIRE(machine.manual.RunUntilTrue(runs, absl::Seconds(30)));
  NewTopic topic;
  topic.name = "orders";
  topic.partitions = 3;
  std::optional<absl::StatusOr<std::vector<TopicResult>>> created;
  (*node)->CreateTopics({topic}, false, absl::Seconds(10),
                        [&](absl::StatusOr<std::vector<TopicResult>> results) { created = std::move(results); });
  REQUIRE(machine.manual.RunUntilTrue([&] { return created.has_value(); }, absl::Seconds(10)));
  REQUIRE(created->ok());
  CHECK((**created)[0].status.ok());
  REQUIRE(machine.manual.RunUntilTrue([&] { return publisher->topics == 1; }, absl::Seconds(10)));
  CHECK(publisher->everything == 1);
}

}  // namespace
}  // namespace quorate::release
