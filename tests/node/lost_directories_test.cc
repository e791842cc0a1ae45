// Tests a node that starts without one of its directories, or with an empty one in its place.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "node/records_fixture.h"
#include "quorate/migration.h"
#include "quorate/quorum_recovery.h"
#include "quorate/storage_adapters.h"

namespace quorate::node {
namespace {

// A single node with its metadata in /data. Each data directory gets one partition of "orders", with one record.
class NodeWithDisks : public RecordsCluster {
 public:
  explicit NodeWithDisks(const std::vector<std::string>& disks, DataFlush flush = DataFlush::kJournal) {
    options().metadata_log_dir = "/data";
    options().log_dirs = disks;
    options().broker.flush = flush;
    for (const std::string& disk : disks) Format(disk);
    StartAll();
    REQUIRE(Create(1, "orders", static_cast<int32_t>(disks.size()), 1).ok());
    for (int32_t p = 0; std::cmp_less(p, disks.size()); ++p) Write(p, "kept");
  }

  NodeOptions& options() { return At(1).options; }
  void Format(const std::string& path) {
    DirectoryIdentity identity = At(1).identity;
    identity.directory_id = identity.initial_voters->front().key.directory = DirectoryId(Uuid(9, ++directories_));
    REQUIRE(FormatDirectory(&At(1).files, path, identity).ok());
  }
  void Unmount(const std::string& path) { REQUIRE(At(1).files.Rename(path, path + "-unmounted").ok()); }
  void Run() {
    StartAll();
    executor().RunFor(absl::Seconds(10));
  }
  void Restart() {
    Crash(1);
    Run();
  }
  void Write(int32_t p, const char* value) {
    REQUIRE(Send(*MakeProducer(1), {.topic = "orders", .partition = p, .value = value}).ok());
  }
  size_t CountRecords(int32_t p) { return ReadAll(*MakeConsumer(1), {"orders", p}).size(); }
  PartitionInfo State(int32_t p, const char* topic = "orders") { return Partition(1, topic, p).value(); }
  bool Reports(const char* kind) {
    const Metrics metrics = At(1).node->CollectMetrics();
    const MetricSample* sample = FindSample(metrics, "quorate_health_problems", {{"kind", kind}});
    return sample != nullptr && sample->value > 0;
  }
  void ElectUncleanly(int32_t p) {
    controller::ElectLeadersRequest election;
    election.unclean = true;
    election.partitions.emplace().push_back({"orders", p});
    REQUIRE(Call(Clients(1), requests::kElectLeaders, requests::EncodeElectLeaders(election)).ok());
    REQUIRE(Await([&] { return State(p).leader != kNoNode; }));
  }

 private:
  uint64_t directories_ = 900;
};

TEST_CASE("A sole replica whose directory is gone stays offline, also after a restart") {
  const DataFlush flush = GENERATE(DataFlush::kJournal, DataFlush::kNone);
  NodeWithDisks node({"/a", "/b"}, flush);
  node.executor().RunFor(absl::Seconds(12));
  node.Crash(1);
  node.Unmount("/b");
  node.options().log_dirs = {"/a"};
  node.Run();
  REQUIRE(node.State(1).leader == kNoNode);
  node.Restart();
  REQUIRE(node.State(1).leader == kNoNode);
  CHECK(node.Reports("replicas_lost"));
  node.Write(0, "more");
  if (flush == DataFlush::kJournal) CHECK(node.State(0).lossy_leader_epoch == -1);

  SECTION("until an unclean election") {
    node.ElectUncleanly(1);
    node.Restart();
    REQUIRE(node.State(1).leader != kNoNode);
    node.Write(1, "new");
    CHECK(node.CountRecords(1) == 1);
  }
  SECTION("until unclean elections are enabled") {
    node.options().unclean_leader_election = true;
    node.Restart();
    CHECK(node.State(1).leader != kNoNode);
    CHECK(node.State(1).lossy_leader_epoch > 0);
    CHECK(node.Reports("replicas_lost"));
  }
  SECTION("until the directory is back") {
    node.Crash(1);
    REQUIRE(node.At(1).files.Rename("/b-unmounted", "/b").ok());
    node.options().log_dirs = {"/a", "/b"};
    node.Run();
    CHECK(node.CountRecords(1) == 1);
    CHECK_FALSE(node.Reports("replicas_lost"));
  }
}

TEST_CASE("A sole replica whose directory is replaced stays offline") {
  const std::string path = GENERATE("/a", "/b");
  NodeWithDisks node({"/a"});
  node.Crash(1);
  node.Unmount("/a");
  node.Format(path);
  node.options().log_dirs = {path};
  if (GENERATE(false, true)) {  // a start that ends before the broker has registered
    REQUIRE(node.Start(1).ok());
    node.Crash(1);
  }
  node.Run();
  CHECK(node.State(0).leader == kNoNode);
  CHECK(node.Reports("replicas_lost"));
}

TEST_CASE("Taking an emptied directory out of log.dirs costs no replica its place") {
  NodeWithDisks node({"/a"});
  REQUIRE(node.Create(1, "unused", 1, 1).ok());
  node.Format("/b");
  node.options().log_dirs = {"/a", "/b"};
  node.Restart();
  node.options().log_dirs = {"/a"};
  node.Restart();
  for (const char* topic : {"orders", "unused"}) {
    CHECK(node.State(0, topic).leader != kNoNode);
    CHECK(node.State(0, topic).lossy_leader_epoch == -1);
  }
}

TEST_CASE("Health reports partitions whose metadata log is gone, until an operator accepts that") {
  NodeWithDisks node({"/a"});  // the record is only in the journal
  node.Crash(1);
  const bool is_named = GENERATE(true, false);
  if (is_named) node.Format("/new");
  node.At(1).path = is_named ? "/new" : "/a";
  node.options().metadata_log_dir = is_named ? "/new" : "";
  if (GENERATE(false, true)) {  // a start that ends once the metadata log is in use
    REQUIRE(node.Start(1).ok());
    REQUIRE(node.Await([&] { return node.Image(1)->quorate_version() > 0; }));
    node.Crash(1);
  }
  node.Run();
  REQUIRE(node.Reports("metadata_lost"));
  node.Restart();
  CHECK(node.Reports("metadata_lost"));
  REQUIRE(node.At(1).files.Remove(node.At(1).path + "/lost-metadata").ok());
  node.executor().RunFor(absl::Seconds(2));
  CHECK_FALSE(node.Reports("metadata_lost"));
}

TEST_CASE("A broker that fetches its metadata log anew has lost nothing") {
  RecordsCluster cluster(1, /*seed=*/1, /*brokers_only=*/1);
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", 1, 2).ok());
  REQUIRE(cluster.Send(*cluster.MakeProducer(1), {.topic = "orders", .value = "kept"}).ok());
  cluster.Crash(2);
  cluster.ReplaceDisk(2);
  cluster.At(2).options.metadata_log_dir = cluster.At(2).path;
  cluster.At(2).options.log_dirs = {"/records"};
  REQUIRE(cluster.At(2).files.Rename("/data", "/records").ok());
  REQUIRE(cluster.Start(2) == absl::OkStatus());
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  CHECK_FALSE(cluster.At(2).files.Exists(cluster.At(2).path + "/lost-metadata").value());
}

TEST_CASE("Health says so if a recovery has ended the wait for an import") {
  NodeWithDisks node({"/a"});
  const bool imports = GENERATE(true, false);
  NewTopic topic{"moved", 1, 1, {}, {}};
  if (imports) topic.configs = {{std::string(kImportLeaderEpochKey), "1000"}};
  node.At(1).node->CreateTopics({topic}, /*validate_only=*/false, absl::Seconds(10), [](const auto& /*results*/) {});
  REQUIRE(node.Await([&] { return node.Partition(1, "moved", 0).has_value(); }));
  Xoshiro dice(7);
  for (int recoveries = 0; recoveries < 2; ++recoveries) {
    node.Crash(1);
    const FileStorageOptions storage{
        .path = "/data", .segment_bytes = 1u << 20, .files = &node.At(1).files, .clock = &node.clock()};
    REQUIRE(FormNewQuorum(storage, dice).ok());
    node.Run();
    CHECK(node.Reports("import_interrupted") == imports);
  }
}

}  // namespace
}  // namespace quorate::node
