// A node finds its records and its metadata log among its directories, and refuses directories that aren't its own.
#include "node/log_dirs.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/records_fixture.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "storage/journal_mark.h"

namespace quorate::node {
namespace {

// One node that has run on /data, and has a record there.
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
  // The simulated disk renames only within a directory.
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

TEST_CASE("records and the metadata log are found behind a new first directory") {
  UsedNode node;
  node.Add("/new", node.NewIdentity());
  node.options().log_dirs = {"/new", "/data"};
  CHECK(FindMetadataDirectory(node.options(), node.files()).value() == "/data");
  node.options().metadata_log_dir = "/new";  // it would found a cluster without topics
  CHECK(absl::StrContains(FindMetadataDirectory(node.options(), node.files()).status().message(), "is empty"));

  node.options().metadata_log_dir = "/data";
  node.StartAll();
  CHECK(node.ReadAll(*node.MakeConsumer(1), {"orders", 0}) == std::vector<std::string>{"kept"});
  CHECK(node.Send(*node.MakeProducer(1), {.topic = "orders", .value = "next"}).value().offset == Offset(1));
  CHECK(ReasonOf(node.Lock().status()) == Reason::kInUse);
  node.Crash(1);
  CHECK(node.Lock().ok());
}

TEST_CASE("a broker never overwrites a partition's directory that was moved into one of its log.dirs") {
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

TEST_CASE("a broker doesn't start on log.dirs that may hide or mix records") {
  UsedNode node;
  node.options().metadata_log_dir = "/data";
  node.options().log_dirs = {"/data", "/other"};
  DirectoryIdentity identity = node.NewIdentity();
  identity.initial_voters.reset();
  std::string expected;
  SECTION("another cluster's") {
    identity.cluster_id = ClusterId(Uuid(77, 78));
    node.Add("/other", identity);
    expected = "belongs to cluster";
  }
  SECTION("another node's") {
    identity.node_id = NodeId(2);
    node.Add("/other", identity);
    expected = "belongs to node 2";
  }
  SECTION("a missing one") { expected = "missing or isn't formatted"; }
  SECTION("Kafka's") {
    REQUIRE(node.files()->CreateDirectories("/other/__cluster_metadata-0").ok());
    expected = "Apache Kafka";
  }
  SECTION("one twice") {
    node.options().log_dirs = {"/data", "/data"};
    expected = "twice";
  }
  SECTION("one that has lost its journal") {
    node.Add("/other", identity);
    REQUIRE(storage::MarkJournal(node.files(), "/other").ok());
    expected = "has lost its journal";
  }
  SECTION("a copy of another") {
    identity.directory_id = node.At(1).identity.directory_id;
    node.Add("/other", identity);
    expected = "the same directory.id";
  }
  SECTION("the records are left in the metadata directory") {
    node.Add("/other", identity);
    node.options().log_dirs = {"/other"};
    expected = "add it to log.dirs";
  }
  const absl::Status started = node.Start(1);
  INFO(started);
  CHECK(absl::StrContains(started.message(), expected));
}

TEST_CASE("partitions spread over log.dirs, and no replica of a failed directory stays in its ISR") {
  constexpr int kSpread = 6;
  RecordsCluster cluster(3);
  NodeCluster::Member& victim = cluster.At(3);
  DirectoryIdentity identity = victim.identity;
  identity.directory_id = DirectoryId(Uuid(9, 901));
  identity.initial_voters.reset();
  REQUIRE(FormatDirectory(&victim.files, "/more", identity).ok());
  victim.options.log_dirs = {"/data", "/more"};
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.Image(3)->quorate_version() == kQuorateVersionMax; }));
  REQUIRE(cluster.Create(1, "orders", kSpread, 3).ok());
  std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
  const auto send_all = [&](const std::string& value) {
    for (int32_t p = 0; p < kSpread; ++p) {
      REQUIRE(cluster.Send(*producer, {.topic = "orders", .partition = p, .value = value}).status() ==
              absl::OkStatus());
    }
  };
  const auto in_sync = [&](int32_t p) { return cluster.Partition(1, "orders", p)->InIsr(NodeId(3)); };
  send_all("before");
  cluster.executor().RunFor(absl::Seconds(12));
  std::vector<bool> is_hit;
  for (int p = 0; p < kSpread; ++p) is_hit.push_back(victim.files.Exists(absl::StrCat("/more/orders-", p)).value());
  CHECK(std::count(is_hit.begin(), is_hit.end(), true) == kSpread / 2);

  victim.files.SetHook([](const testing::FileCallInfo& call) {
    return absl::StartsWith(call.path, "/more") ? MakeError(Reason::kStorage, Outcome::kUnknown, "Input/output error")
                                                : absl::OkStatus();
  });
  const auto first_hit = static_cast<int32_t>(std::find(is_hit.begin(), is_hit.end(), true) - is_hit.begin());
  REQUIRE(cluster.Send(*producer, {.topic = "orders", .partition = first_hit, .value = "during"}).ok());
  REQUIRE(cluster.Await([&] { return !victim.fault.ok(); }));
  for (int32_t p = 0; p < kSpread; ++p) {  // the idle ones, too
    CHECK(cluster.Await([&] { return !in_sync(p); }));
    if (p != first_hit) REQUIRE(cluster.Send(*producer, {.topic = "orders", .partition = p, .value = "during"}).ok());
  }

  cluster.Crash(3);
  victim.files.SetHook(nullptr);
  REQUIRE(cluster.Start(3) == absl::OkStatus());
  for (int32_t p = 0; p < kSpread; ++p) {
    CHECK(cluster.Await([&] { return in_sync(p); }));
    CHECK(cluster.ReadAll(*cluster.MakeConsumer(1), {"orders", p}) == std::vector<std::string>{"before", "during"});
  }
}

}  // namespace
}  // namespace quorate::node
