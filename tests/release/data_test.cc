// Data directories from release 0.1 must open with every record intact. make_keepsake.sh produced the archived
// directories by running that release and killing its processes.
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "metadata/record_codec.h"
#include "quorate/node.h"
#include "quorate/quorum_node.h"
#include "quorate/system.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"

namespace quorate::release {
namespace {

// Unpacks an archive of release 0.1's data into a temporary directory, and opens it under virtual time.
struct Keepsake {
  explicit Keepsake(const std::string& archive) {
    const testing::CommandOutput unpacked =
        testing::RunCommand({"/bin/tar", "-C", root.path(), "-xzf", absl::StrCat(QUORATE_RELEASE_DIR "/", archive)});
    INFO(unpacked.text);
    REQUIRE(unpacked.exit_code == 0);
  }

  std::unique_ptr<DataDirectory> Open(const std::string& directory) {
    FileStorageOptions storage;
    storage.path = root / directory;
    storage.segment_bytes = 1u << 20;
    storage.executors = &executors;
    storage.clock = &clock;
    absl::StatusOr<std::unique_ptr<DataDirectory>> opened = DataDirectory::Open(std::move(storage));
    INFO(opened.status().ToString());
    REQUIRE(opened.ok());
    return *std::move(opened);
  }

  const testing::TempDir root;
  testing::ManualClock clock;
  testing::ManualExecutor executor{&clock};
  testing::ManualExecutorFactory executors{&executor};
  std::unique_ptr<InProcessNetwork> network = InProcessNetwork::Create(&executor, &clock);
};

// ---- An application's own state machine ----------------------------------------------------------------

class Words : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) words.emplace_back(record.data);
    return absl::OkStatus();
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition) override {
    words.clear();
    while (true) {
      absl::StatusOr<std::optional<absl::string_view>> next = records.Next();
      if (!next.ok()) return next.status();
      if (!next->has_value()) break;
      words.emplace_back(**next);
    }
    loaded = words.size();
    return absl::OkStatus();
  }
  void OnLeadership(const Leadership& leadership) override { leads = leadership.is_self; }
  std::vector<std::string> words;
  size_t loaded = 0;
  bool leads = false;
};

TEST_CASE("A quorum recovers every record from the log and snapshots of release 0.1") {
  Keepsake keepsake("words.tar.gz");
  const std::unique_ptr<DataDirectory> directory = keepsake.Open("words");
  const DirectoryIdentity& identity = directory->identity();
  const ReplicaKey self{identity.node_id, identity.directory_id};
  Words words;
  QuorumOptions options;
  options.cluster_id = identity.cluster_id;
  options.self = self;
  options.initial_voters = {{self, {{"CONTROLLER", "words", 9093}}}};
  QuorumDependencies dependencies;
  dependencies.log = directory->MakeLogStore();
  dependencies.election_state = directory->MakeElectionStateStore();
  dependencies.snapshots = directory->MakeSnapshotStore();
  dependencies.transport = keepsake.network->MakeTransport({"CONTROLLER", "words", 9093});
  dependencies.state_machine = &words;
  dependencies.clock = &keepsake.clock;
  dependencies.executors = &keepsake.executors;
  absl::StatusOr<std::unique_ptr<QuorumNode>> node = QuorumNode::Create(std::move(options), std::move(dependencies));
  REQUIRE(node.ok());
  REQUIRE((*node)->Start().ok());
  REQUIRE(keepsake.executor.RunUntilTrue([&] { return words.leads; }, absl::Seconds(30)));
  REQUIRE(words.words.size() == 2000);
  for (size_t i = 0; i < words.words.size(); ++i) REQUIRE(words.words[i] == absl::StrCat("word ", i));
  CHECK(words.loaded > 0);  // some of the words come from the snapshot
}

// ---- A cluster -----------------------------------------------------------------------------------------

constexpr int kNodes = 4;

TEST_CASE("Each metadata record of release 0.1 decodes, and encodes to the same bytes again") {
  Keepsake keepsake("cluster.tar.gz");
  for (int id = 1; id <= kNodes; ++id) {
    const std::unique_ptr<DataDirectory> directory = keepsake.Open(absl::StrCat("node-", id));
    const std::unique_ptr<LogStore> log = directory->MakeLogStore();
    int records = 0;
    const absl::StatusOr<LogBounds> bounds = log->Open([&](const Batch& batch) {
      if (batch.kind() != BatchKind::kData) return absl::OkStatus();
      for (const absl::string_view bytes : batch.Records()) {
        const absl::StatusOr<metadata::Record> record = metadata::DecodeRecord(bytes);
        INFO(record.status().ToString());
        REQUIRE(record.ok());
        REQUIRE(metadata::EncodeRecord(*record) == bytes);
        ++records;
      }
      return absl::OkStatus();
    });
    INFO(bounds.status().ToString());
    REQUIRE(bounds.ok());
    CHECK(records > 10);
    CHECK(bounds->start.end > Offset(0));  // the log was trimmed after a snapshot
    const absl::StatusOr<SnapshotStore::Contents> snapshots = directory->MakeSnapshotStore()->Open();
    REQUIRE(snapshots.ok());
    CHECK_FALSE(snapshots->snapshots.empty());
  }
}

// Returns the topics as release 0.1's own tool listed them. Each topic name maps to the topic id, followed by the
// replica list of each partition.
std::map<std::string, std::string> ExpectedTopics() {
  std::map<std::string, std::string> topics;
  std::ifstream in(QUORATE_RELEASE_DIR "/topics.txt");
  for (std::string line; std::getline(in, line);) {
    std::map<std::string, std::string> fields;
    for (const absl::string_view field : absl::StrSplit(line, '\t', absl::SkipWhitespace())) {
      const std::pair<std::string, std::string> pair = absl::StrSplit(field, absl::MaxSplits(": ", 1));
      fields.insert(pair);
    }
    std::string& topic = topics[fields["Topic"]];
    absl::StrAppend(&topic, fields.count("TopicId") > 0 ? fields["TopicId"] + " " : fields["Replicas"] + ";");
  }
  return topics;
}

std::map<std::string, std::string> TopicsOf(const MetadataImage& image) {
  std::map<std::string, std::string> topics;
  image.ForEachTopic([&](const TopicInfo& topic) {
    std::string& text = topics[std::string(topic.name)];
    text = topic.id.ToString() + " ";
    image.ForEachPartition(topic.id, [&](const PartitionId&, const PartitionInfo& partition) {
      const auto append = [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); };
      absl::StrAppend(&text, absl::StrJoin(partition.replicas, ",", append), ";");
      return true;
    });
    return true;
  });
  return topics;
}

Endpoint BrokerAt(int id) { return {"PLAINTEXT", "localhost", static_cast<uint16_t>(19090 + id)}; }
Endpoint ControllerAt(int id) { return {"CONTROLLER", "localhost", static_cast<uint16_t>(19190 + id)}; }

std::unique_ptr<Node> StartNode(Keepsake& keepsake, int id) {
  NodeOptions options;
  options.id = NodeId(id);
  options.is_broker = options.is_controller = true;
  options.listeners = {BrokerAt(id), ControllerAt(id)};
  options.controller_listener_names = {"CONTROLLER"};
  for (int other = 1; other <= kNodes; ++other) options.bootstrap_servers.push_back(ControllerAt(other));
  options.log_dirs = {keepsake.root / absl::StrCat("node-", id)};
  NodeDependencies dependencies;
  dependencies.clock = &keepsake.clock;
  dependencies.executors = &keepsake.executors;
  dependencies.network = NewInProcessNodeNetwork(keepsake.network.get());
  dependencies.directory = keepsake.Open(absl::StrCat("node-", id));
  absl::StatusOr<std::unique_ptr<Node>> node = Node::Create(std::move(options), std::move(dependencies));
  INFO(node.status().ToString());
  REQUIRE(node.ok());
  REQUIRE((*node)->Start().ok());
  return *std::move(node);
}

TEST_CASE("A cluster from release 0.1 keeps its topics and voters, and raises quorate.version") {
  Keepsake keepsake("cluster.tar.gz");
  std::vector<std::unique_ptr<Node>> nodes;
  for (int id = 1; id <= kNodes; ++id) nodes.push_back(StartNode(keepsake, id));
  const auto all = [&](auto condition) {
    return [&nodes, condition] { return std::all_of(nodes.begin(), nodes.end(), condition); };
  };
  REQUIRE(keepsake.executor.RunUntilTrue(
      all([](const auto& node) { return node->status().broker == BrokerState::kRunning; }), absl::Minutes(1)));
  const std::map<std::string, std::string> expected = ExpectedTopics();
  REQUIRE(expected.size() > 30);
  for (const auto& node : nodes) CHECK(TopicsOf(*node->image()) == expected);

  std::set<int> voters;
  for (const ReplicaStatus& voter : nodes[1]->DescribeQuorum().voters) voters.insert(voter.key.id.value());
  CHECK(voters == std::set<int>{2, 3, 4});

  CHECK(keepsake.executor.RunUntilTrue(
      all([](const auto& node) { return node->image()->quorate_version() == kQuorateVersionMax; }), absl::Minutes(1)));
  CHECK(keepsake.executor.RunUntilTrue([&] { return nodes[1]->image()->leaderless_count() == 0; }, absl::Minutes(1)));
  for (const auto& node : nodes) CHECK(node->status().fault.ok());
}

}  // namespace
}  // namespace quorate::release
