// Tests log.dirs: a node must find its partitions and its metadata log there, and must reject directories that
// belong to another node or cluster.
#include "node/log_dirs.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "node/records_fixture.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "storage/journal_mark.h"

namespace quorate::node {
namespace {

// A stopped single-node cluster whose directory /data holds one record.
class UsedNode : public RecordsCluster {
 public:
  UsedNode() {
    StartAll();
    REQUIRE(Create(1, "orders", 1, 1).ok());
    REQUIRE(Send(*MakeProducer(1), {.topic = "orders", .value = "kept"}).ok());
    Crash(1);
  }

  NodeOptions& options() { return At(1).options; }
  FileSystem* files() { return &At(1).files; }
  DirectoryIdentity NewIdentity() {
    DirectoryIdentity identity = At(1).identity;
    identity.directory_id = DirectoryId(Uuid(9, 900 + ++directories_));
    identity.initial_voters->front().key.directory = identity.directory_id;
    return identity;
  }
  void Add(const std::string& path, const DirectoryIdentity& identity) {
    REQUIRE(FormatDirectory(files(), path, identity).ok());
  }
  // Moves a directory by copying its files, because the simulated disk can't rename across directories.
  void MoveDirectory(const std::string& from, const std::string& to) {
    REQUIRE(files()->CreateDirectories(to).ok());
    const std::vector<std::string> names = files()->List(from).value();
    for (const std::string& name : names) {
      const std::string path = absl::StrCat(from, "/", name);
      std::string bytes;
      REQUIRE(files()->Open(path, OpenMode::kRead).value()->ReadAt(0, 1 << 16, &bytes).ok());
      const auto copy = files()->Open(absl::StrCat(to, "/", name), OpenMode::kOpenOrCreate);
      REQUIRE((*copy)->WriteAt(0, {bytes}).ok());
      REQUIRE(files()->Remove(path).ok());
    }
    REQUIRE(files()->Remove(from).ok());
  }
  absl::StatusOr<LogDirs> Lock() {
    return LockLogDirs(options(), At(1).identity.cluster_id, At(1).identity.directory_id, files(), &clock());
  }

 private:
  uint64_t directories_ = 0;
};

TEST_CASE("records and the metadata log are still found after a directory is prepended to log.dirs") {
  UsedNode node;
  node.Add("/new", node.NewIdentity());
  node.options().log_dirs = {"/new", "/data"};
  CHECK(FindMetadataDirectory(node.options(), node.files()).value() == "/data");
  node.options().metadata_log_dir = "/new";  // refused: the node would start with an empty metadata log
  CHECK(absl::StrContains(FindMetadataDirectory(node.options(), node.files()).status().message(), "is empty"));

  node.options().metadata_log_dir = "/data";
  node.StartAll();
  CHECK(node.ReadAll(*node.MakeConsumer(1), {"orders", 0}) == std::vector<std::string>{"kept"});
  CHECK(node.Send(*node.MakeProducer(1), {.topic = "orders", .value = "next"}).value().offset == Offset(1));
  CHECK(ReasonOf(node.Lock().status()) == Reason::kInUse);
  node.Crash(1);
  CHECK(node.Lock().ok());
}

TEST_CASE("a single node refuses to start without the directory of its metadata log, unless it is told to begin anew") {
  UsedNode node;
  node.Add("/other", node.NewIdentity());
  node.Add("/new", node.NewIdentity());
  REQUIRE(node.files()->CreateDirectories("/other/orders-1").ok());
  REQUIRE(node.files()->Open("/other/orders-1/partition.metadata", OpenMode::kCreate).ok());
  using Paths = std::vector<std::string>;
  node.options().log_dirs = GENERATE(Paths{"/other"}, Paths{"/new", "/other"});
  CHECK(absl::StrContains(FindMetadataDirectory(node.options(), node.files()).status().message(),
                          "/other has partitions, but none of log.dirs has the metadata log"));
  for (const char* path : {"/data", "/new"}) {
    node.options().metadata_log_dir = path;
    CHECK(FindMetadataDirectory(node.options(), node.files()).value() == path);
  }
}

TEST_CASE("the metadata directory can leave log.dirs only once it has no partitions") {
  UsedNode node;
  node.Add("/other", node.NewIdentity());
  node.options().log_dirs = {"/data", "/other"};
  node.StartAll();
  node.executor().RunFor(absl::Seconds(12));
  node.Crash(1);
  node.options().metadata_log_dir = "/data";
  node.options().log_dirs = {"/other"};
  CHECK(absl::StrContains(node.Lock().status().message(), "this node's records are in /data"));
  node.MoveDirectory("/data/orders-0", "/elsewhere");
  CHECK(node.Lock().ok());
}

TEST_CASE("a broker refuses to run if a partition was moved by hand between log.dirs, and keeps its records") {
  UsedNode node;
  node.StartAll();
  node.executor().RunFor(absl::Seconds(12));
  node.Crash(1);
  node.Add("/other", node.NewIdentity());
  node.options().metadata_log_dir = "/data";
  node.options().log_dirs = {"/data", "/other"};
  node.MoveDirectory("/data/orders-0", "/other/orders-0");
  const std::string with_id = "/other/orders-0/partition.metadata";
  const bool has_topic_id = GENERATE(true, false);
  if (!has_topic_id) REQUIRE(node.files()->Rename(with_id, with_id + ".old").ok());
  REQUIRE(node.files()->SyncAll("/").ok());
  absl::Status refusal = node.Start(1);
  REQUIRE(node.Await([&] { return !refusal.ok() || !node.At(1).fault.ok(); }));
  refusal.Update(node.At(1).fault);
  CHECK(absl::StrContains(refusal.message(), "/other/orders-0 has records of the topic orders"));

  node.Crash(1);
  if (!has_topic_id) REQUIRE(node.files()->Rename(with_id + ".old", with_id).ok());
  node.MoveDirectory("/other/orders-0", "/data/orders-0");
  node.StartAll();
  CHECK(node.ReadAll(*node.MakeConsumer(1), {"orders", 0}) == std::vector<std::string>{"kept"});
}

TEST_CASE("a broker refuses to start if its log.dirs setting is unsafe") {
  UsedNode node;
  node.options().metadata_log_dir = "/data";
  node.options().log_dirs = {"/data", "/other"};
  DirectoryIdentity identity = node.NewIdentity();
  identity.initial_voters.reset();
  std::string expected;
  SECTION("a directory of another cluster") {
    identity.cluster_id = ClusterId(Uuid(77, 78));
    node.Add("/other", identity);
    expected = "belongs to cluster";
  }
  SECTION("a directory of another node") {
    identity.node_id = NodeId(2);
    node.Add("/other", identity);
    expected = "belongs to node 2";
  }
  SECTION("a missing directory") { expected = "missing or isn't formatted"; }
  SECTION("an unreadable directory") {
    node.Add("/other", identity);
    node.At(1).files.SetHook([](const testing::FileCallInfo& call) {
      const bool fails = call.call == testing::FileCall::kRead && absl::StartsWith(call.path, "/other");
      return fails ? ErrnoError("read", call.path, EIO) : absl::OkStatus();
    });
    expected = "repair that disk";
  }
  SECTION("a directory of Apache Kafka") {
    REQUIRE(node.files()->CreateDirectories("/other/__cluster_metadata-0").ok());
    expected = "Apache Kafka";
  }
  SECTION("a directory that is listed twice") {
    node.options().log_dirs = {"/data", "/data"};
    expected = "twice";
  }
  SECTION("a directory that has lost its journal") {
    node.Add("/other", identity);
    REQUIRE(storage::MarkJournal(node.files(), "/other").ok());
    expected = "has lost its journal";
  }
  SECTION("a copy of another directory") {
    identity.directory_id = node.At(1).identity.directory_id;
    node.Add("/other", identity);
    expected = "the same directory.id";
  }
  SECTION("the metadata directory holds records but isn't in log.dirs") {
    node.Add("/other", identity);
    node.options().log_dirs = {"/other"};
    expected = "add it to log.dirs";
  }
  const absl::Status started = node.Start(1);
  INFO(started);
  CHECK(absl::StrContains(started.message(), expected));
}

// Three nodes, of which node 3 has a second log directory, /more.
class SecondDirectory : public RecordsCluster {
 public:
  static constexpr int kPartitions = 6;

  SecondDirectory() : RecordsCluster(3) {
    DirectoryIdentity identity = At(3).identity;
    identity.directory_id = DirectoryId(Uuid(9, 901));
    identity.initial_voters.reset();
    REQUIRE(FormatDirectory(&At(3).files, "/more", identity).ok());
    At(3).options.log_dirs = {"/data", "/more"};
    StartAll();
    REQUIRE(Await([&] { return Image(3)->quorate_version() == kQuorateVersionMax; }));
    producer_ = MakeProducer(1);
  }

  // Creates the topic, writes a record to each partition, and returns the partitions that the second directory holds.
  std::vector<int32_t> Fill(int replicas) {
    REQUIRE(Create(1, "orders", kPartitions, replicas).ok());
    for (int32_t p = 0; p < kPartitions; ++p) REQUIRE(Write(p, "before") == absl::OkStatus());
    executor().RunFor(absl::Seconds(12));
    std::vector<int32_t> held;
    for (int32_t p = 0; p < kPartitions; ++p) {
      if (At(3).files.Exists(absl::StrCat("/more/orders-", p)).value()) held.push_back(p);
    }
    return held;
  }
  absl::Status Write(int32_t p, const std::string& value) {
    return Send(*producer_, {.topic = "orders", .partition = p, .value = value}).status();
  }
  void Break(const std::string& directory) {
    At(3).files.SetHook([directory](const testing::FileCallInfo& call) {
      return absl::StartsWith(call.path, directory)
                 ? MakeError(Reason::kStorage, Outcome::kUnknown, "Input/output error")
                 : absl::OkStatus();
    });
  }
  // Restarts node 3, and makes every file operation in `directory` fail with `error`. For ENOENT it renames the
  // directory, to simulate an unmounted disk.
  absl::Status RestartWithout(const std::string& directory, int error) {
    Crash(3);
    if (error == ENOENT) {
      REQUIRE(At(3).files.Rename(directory, directory + "-unmounted").ok());
    } else {
      At(3).files.SetHook([directory, error](const testing::FileCallInfo& call) {
        return absl::StartsWith(call.path, directory) ? ErrnoError("call", call.path, error) : absl::OkStatus();
      });
    }
    return Start(3);
  }
  void RepairAndRestart() {
    Crash(3);
    At(3).files.SetHook(nullptr);
    if (At(3).files.Exists("/more-unmounted").value()) REQUIRE(At(3).files.Rename("/more-unmounted", "/more").ok());
    REQUIRE(Start(3) == absl::OkStatus());
  }
  PartitionInfo State(int32_t p) { return Partition(1, "orders", p).value(); }
  std::vector<std::string> Values(int32_t p) { return ReadAll(*MakeConsumer(1), {"orders", p}); }

 private:
  std::unique_ptr<Producer> producer_;
};

TEST_CASE("partitions are spread over log.dirs, and a failed directory takes only its replicas offline") {
  SecondDirectory cluster;
  const std::vector<int32_t> held = cluster.Fill(3);
  REQUIRE(held.size() == SecondDirectory::kPartitions / 2);
  const auto in_sync = [&](int32_t p) { return cluster.State(p).InIsr(NodeId(3)); };

  cluster.Break("/more");
  REQUIRE(cluster.Write(held.front(), "during").ok());
  // Only one partition in /more got a write, but broker 3 must leave the ISR of every partition in /more.
  for (const int32_t p : held) CHECK(cluster.Await([&] { return !in_sync(p); }));
  cluster.executor().RunFor(absl::Seconds(20));
  CHECK(cluster.At(3).fault.ok());
  const auto count_changes = [&] {
    int32_t changes = 0;
    for (int32_t p = 0; p < SecondDirectory::kPartitions; ++p) changes += cluster.State(p).partition_epoch;
    return changes;
  };
  const int32_t settled = count_changes();
  for (int32_t p = 0; p < SecondDirectory::kPartitions; ++p) {
    CHECK(in_sync(p) == (std::count(held.begin(), held.end(), p) == 0));
    if (p != held.front()) REQUIRE(cluster.Write(p, "during").ok());
  }
  cluster.executor().RunFor(absl::Seconds(20));
  CHECK(count_changes() == settled);

  cluster.RepairAndRestart();
  REQUIRE(
      cluster.Await([&] { return cluster.AllBrokersRunning(); }));  // until then, the ISRs are those before the crash
  for (int32_t p = 0; p < SecondDirectory::kPartitions; ++p) {
    CHECK(cluster.Await([&] { return in_sync(p); }));
    CHECK(cluster.Values(p) == std::vector<std::string>{"before", "during"});
  }
}

TEST_CASE("a broker starts despite an unavailable directory, whose replicas stay offline until the repair") {
  const auto [replicas, error] = GENERATE(table<int, int>({{3, EIO}, {1, ENOENT}, {1, EACCES}}));
  CAPTURE(replicas, error);
  SecondDirectory cluster;
  const std::vector<int32_t> held = cluster.Fill(replicas);
  REQUIRE_FALSE(held.empty());
  cluster.At(3).options.format_if_empty =
      NodeFormat{.cluster_id = cluster.At(3).identity.cluster_id.ToString(), .standalone = false};
  REQUIRE(cluster.RestartWithout("/more", error) == absl::OkStatus());
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  cluster.executor().RunFor(absl::Seconds(15));
  CHECK(cluster.At(3).fault == absl::OkStatus());
  for (int32_t p = 0; p < SecondDirectory::kPartitions; ++p) {
    const bool is_held = std::count(held.begin(), held.end(), p) > 0;
    const PartitionInfo state = cluster.State(p);
    CHECK((state.leader == kNoNode) == (is_held && replicas == 1));
    if (replicas > 1) CHECK(state.InIsr(NodeId(3)) == !is_held);
    if (state.leader != kNoNode) CHECK(cluster.Write(p, "during") == absl::OkStatus());
    // A consumer on broker 3 reads from the leader if its own replica is offline.
    if (replicas > 1) CHECK(cluster.ReadAll(*cluster.MakeConsumer(3), {"orders", p}).size() == 2);
  }

  cluster.RepairAndRestart();
  for (const int32_t p : held) {
    REQUIRE(cluster.Await([&] { return cluster.State(p).leader != kNoNode && cluster.State(p).InIsr(NodeId(3)); }));
    CHECK(cluster.Values(p).size() == (replicas == 1 ? 1u : 2u));
    CHECK_FALSE(cluster.At(3).files.Exists(absl::StrCat("/data/orders-", p)).value());
  }
}

TEST_CASE("a directory that fails before the broker has any metadata takes only its replicas offline") {
  SecondDirectory cluster;
  const std::vector<int32_t> held = cluster.Fill(3);
  REQUIRE_FALSE(held.empty());
  cluster.Crash(3);
  // With this setting, each journal erases its broker epoch as soon as it is open. That write fails in /more.
  cluster.At(3).options.broker.flush = DataFlush::kNone;
  REQUIRE(cluster.Start(3) == absl::OkStatus());
  cluster.Break("/more");
  cluster.executor().RunFor(absl::Minutes(1));
  REQUIRE(cluster.At(3).fault == absl::OkStatus());
  for (int32_t p = 0; p < SecondDirectory::kPartitions; ++p) {
    CHECK(cluster.State(p).InIsr(NodeId(3)) == (std::count(held.begin(), held.end(), p) == 0));
  }
}

TEST_CASE("a restarted broker removes the directories of a topic that was deleted while the broker was down") {
  SecondDirectory cluster;
  REQUIRE_FALSE(cluster.Fill(3).empty());
  cluster.Crash(3);
  REQUIRE(cluster.Delete(1, "orders").ok());
  REQUIRE(cluster.Start(3) == absl::OkStatus());
  cluster.executor().RunFor(absl::Seconds(30));
  for (const char* directory : {"/data", "/more"}) {
    const std::vector<std::string> names = cluster.At(3).files.List(directory).value();
    for (const std::string& name : names) CHECK_FALSE(absl::StartsWith(name, "orders"));
  }
}

TEST_CASE("an unreadable directory is reported as a health problem, even if it holds no partition") {
  SecondDirectory cluster;
  const auto count_offline = [&] {
    const Metrics metrics = cluster.At(3).node->CollectMetrics();
    const MetricSample* sample = FindSample(metrics, "quorate_health_problems", {{"kind", "disk_offline"}});
    return sample == nullptr ? 0 : static_cast<int>(sample->value);
  };
  CHECK(count_offline() == 0);
  cluster.At(3).files.SetHook([](const testing::FileCallInfo& call) {
    const bool fails = call.call == testing::FileCall::kRead && absl::StartsWith(call.path, "/more");
    return fails ? ErrnoError("read", call.path, EIO) : absl::OkStatus();
  });
  cluster.executor().RunFor(absl::Seconds(2));
  CHECK(count_offline() == 1);
}

TEST_CASE("a sole replica in a failed directory has no leader until the directory is back") {
  SecondDirectory cluster;
  const std::vector<int32_t> held = cluster.Fill(1);
  REQUIRE(held.size() == 1);
  const int32_t p = held.front();
  const auto is_offline = [&] { return cluster.State(p).leader == kNoNode; };
  cluster.Break("/more");
  const std::unique_ptr<Producer> doomed = cluster.MakeProducer(1);
  doomed->Send({.topic = "orders", .partition = p, .value = "during"}, [](const auto& /*result*/) {});
  REQUIRE(cluster.Await(is_offline));

  // Restart another broker, so that the controller tries again to elect a leader. The partition must stay offline.
  cluster.Crash(2);
  REQUIRE(cluster.Start(2) == absl::OkStatus());
  cluster.executor().RunFor(absl::Seconds(20));
  CHECK(is_offline());
  CHECK(cluster.At(3).fault == absl::OkStatus());
  for (int32_t other = 0; other < SecondDirectory::kPartitions; ++other) {
    if (other != p) CHECK(cluster.Write(other, "during") == absl::OkStatus());
  }

  cluster.RepairAndRestart();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning() && !is_offline(); }));
  REQUIRE(cluster.Write(p, "after") == absl::OkStatus());
  CHECK(cluster.Values(p).at(0) == "before");
}

}  // namespace
}  // namespace quorate::node
