// Tests who leads after a restart with disks that have forgotten or torn a write, or with other directories.
#include "broker/replicas/log_doubts.h"

#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/journal/fixtures.h"
#include "metadata/image_builder.h"
#include "node/records_fixture.h"
#include "quorate/storage_adapters.h"

namespace quorate::node {
namespace {

// Node 1 is only the controller. Brokers 2 to 4 replicate "t", which has the record "first", and the unused "idle".
class DoubtedCluster : public RecordsCluster {
 public:
  using Values = std::vector<std::string>;

  DoubtedCluster() : RecordsCluster(1, 1, 3) {
    At(1).options.is_broker = false;
    At(1).options.properties["min.insync.replicas"] = "1";  // so that no eligible replica helps
    At(1).options.listeners = {Controllers(1)};
    Run({1, 2, 3, 4});
    for (const char* topic : {"t", "idle"}) REQUIRE(Create(2, topic, 1, 3).ok());
    Write("t", "first");
    executor().RunFor(absl::Seconds(3));
  }

  void Run(std::initializer_list<int> ids) {
    for (const int id : ids) {
      REQUIRE(Start(id) == absl::OkStatus());
      if (id != 1) REQUIRE(Await([&] { return At(id).node->status().broker == BrokerState::kRunning; }));
    }
    executor().RunFor(absl::Seconds(2));
  }
  void Kill(std::initializer_list<int> ids) {
    for (const int id : ids) {
      REQUIRE(At(id).files.SyncAll("/").ok());
      Crash(id);
    }
  }
  void Write(const char* topic, const char* value) {
    REQUIRE(Send(*MakeProducer(2), {.topic = topic, .partition = 0, .value = value}).ok());
  }
  Values ValuesOf(const char* topic) { return ReadAll(*MakeConsumer(2), {topic, 0}); }
  PartitionInfo Of(const char* topic) { return Partition(1, topic, 0).value(); }
  void AwaitIsr(size_t size) {
    REQUIRE(Await([&] { return Of("t").leader != kNoNode && Of("t").isr.size() == size; }));
  }
  // All nodes lose power, and broker 2's disk forgets the acknowledged record "second".
  void ForgetLastWrite() {
    testing::SimDisk earlier = At(2).files.SaveDisk();
    Write("t", "second");
    if (GENERATE(false, true)) executor().RunFor(absl::Seconds(3));  // the others store that it is committed
    Kill({1, 2, 3, 4});
    At(2).files.LoadDisk(std::move(earlier));
  }
  // Puts the remains of an unfinished write in the place of the journal's last sync marker.
  void Tear(int id, const std::string& directory = "/data") {
    const Values paths = Paths(id, directory, "quorate-journal.0");
    for (auto path = paths.rbegin(); path != paths.rend(); ++path) {
      std::string bytes = At(id).files.Contents(*path);
      const size_t marker = bytes.rfind("SYNC");
      if (marker == std::string::npos) continue;
      return At(id).files.SetContents(*path, bytes.replace(marker, 68, std::string(64, '\0') + "torn"));
    }
    FAIL("the journal has no sync marker");
  }
  Values Paths(int id, const std::string& directory, const char* part) {
    Values paths = At(id).files.List(directory).value();
    std::erase_if(paths, [&](const std::string& name) { return !absl::StrContains(name, part); });
    for (std::string& path : paths) path = absl::StrCat(directory, "/", path);
    return paths;
  }
  void SetSecondDirectory(const std::string& path, uint64_t id) {
    DirectoryIdentity identity = At(2).identity;
    identity.directory_id = DirectoryId(Uuid(9, id));
    REQUIRE(FormatDirectory(&At(2).files, path, identity).ok());
    At(2).options.log_dirs = {"/data", path};
  }
};

TEST_CASE("A disk that forgot its last write doesn't lead because it returns first", "[doubts]") {
  DoubtedCluster c;
  c.ForgetLastWrite();
  c.Run({1, 2});
  c.executor().RunFor(absl::Seconds(40));
  CHECK(c.Of("t").leader == kNoNode);
  c.Run({3});
  CHECK(c.Of("t").leader == NodeId(3));
  CHECK(c.Of("t").lossy_leader_epoch == -1);
  c.AwaitIsr(2);
  CHECK(c.ValuesOf("t") == DoubtedCluster::Values{"first", "second"});
}

TEST_CASE("A crashed member leads alone within a minute, and the others keep what it lacks", "[doubts]") {
  DoubtedCluster c;
  c.ForgetLastWrite();
  c.Run({1, 2});
  c.executor().RunFor(absl::Seconds(58));
  REQUIRE(c.Of("t").leader == NodeId(2));
  c.Run({3, 4});
  c.AwaitIsr(3);
  for (const int id : {3, 4}) {
    const DoubtedCluster::Values strays = c.Paths(id, "/data", "-stray");
    REQUIRE(strays.size() == 1);
    CHECK(absl::StrContains(c.At(id).files.Contents(c.Paths(id, strays[0], ".log").at(0)), "second"));
  }
}

TEST_CASE("A doubt ends once the replica has been in sync", "[doubts]") {
  DoubtedCluster c;
  c.Kill({1, 2, 3, 4});
  c.Tear(2);
  c.Run({1, 2, 3, 4});
  c.AwaitIsr(3);
  c.Kill({1, 3, 4});
  c.Isolate(2, true);
  c.Run({1});
  c.executor().RunFor(absl::Seconds(15));
  REQUIRE(c.Of("t").leader == kNoNode);
  c.Isolate(2, false);
  c.AwaitIsr(1);
  CHECK(c.Of("t").lossy_leader_epoch == -1);
}

TEST_CASE("A replica with a torn write never leads alone, but two of them need no third", "[doubts]") {
  DoubtedCluster c;
  c.Kill({1, 2, 3, 4});
  for (const int id : {2, 3}) c.Tear(id);
  c.Run({1, 2});
  c.Kill({2});  // the next start finds no torn write, but must remember it
  c.Run({2});
  c.executor().RunFor(absl::Seconds(70));
  CHECK(c.Of("t").leader == kNoNode);
  c.Run({3});
  CHECK(c.Of("idle").leader != kNoNode);
  c.AwaitIsr(2);
  CHECK(c.ValuesOf("t") == DoubtedCluster::Values{"first"});
}

TEST_CASE("An added directory costs the last member of an ISR nothing", "[doubts]") {
  DoubtedCluster c;
  c.Kill({3, 4});
  c.AwaitIsr(1);
  c.Kill({2});
  c.SetSecondDirectory("/more", 901);
  c.Run({2});
  for (const char* topic : {"t", "idle"}) {
    CHECK(c.Of(topic).leader == NodeId(2));
    CHECK(c.Of(topic).lossy_leader_epoch == -1);
  }
}

TEST_CASE("A fault of one directory leaves the replicas in the others their places", "[doubts]") {
  DoubtedCluster c;
  c.Kill({2});
  c.SetSecondDirectory("/more", 901);
  c.Run({2});
  REQUIRE(c.Create(2, "other", 1, 3).ok());
  c.Write("other", "kept");
  c.Kill({3, 4});
  c.executor().RunFor(absl::Seconds(20));
  REQUIRE(c.Paths(2, "/more", "other-0").size() == 1);
  c.Kill({2});
  REQUIRE(c.At(2).files.Remove("/data/log-dirs").ok());  // lets /more leave although it still works (K-L250)
  SECTION("a torn write") { c.Tear(2, "/more"); }
  SECTION("a new disk") { c.SetSecondDirectory("/new", 902); }
  SECTION("a new disk with the old id") { c.SetSecondDirectory("/new", 901); }
  SECTION("it is taken out of log.dirs") { c.At(2).options.log_dirs = {"/data"}; }
  SECTION("it is offline") { REQUIRE(c.At(2).files.Remove("/more/meta.properties").ok()); }
  for (int start = 0; start < 2; ++start) {
    if (start > 0) c.Kill({2});
    c.Run({2});
    CHECK(c.Of("t").leader == NodeId(2));
    CHECK(c.Of("other").leader == kNoNode);
    CHECK(c.Of("other").isr.empty());
  }
}

TEST_CASE("A graceful stop clears only settled doubts, and the plain epoch of release 0.3 raises none", "[doubts]") {
  using metadata::LogDoubt;
  journal::Machine machine;
  int64_t epoch = 0;
  // Runs broker 1 once, with a partition that has no leader. Returns the doubt with which it started.
  const auto run = [&](bool is_in_isr, bool is_graceful) {
    REQUIRE(machine.Start().ok());
    broker::LogDoubts doubts(NodeId(1), machine.journal.get());
    if (epoch > 0) CHECK(doubts.proven_epoch() == BrokerEpoch(epoch));
    BrokerInfo broker;
    broker.id = NodeId(1);
    broker.epoch = BrokerEpoch(++epoch);
    PartitionInfo partition;
    partition.replicas = {NodeId(1), NodeId(2)};
    if (is_in_isr) partition.isr = partition.replicas;
    const TopicId topic(Uuid(7, 7));
    metadata::ImageBuilder builder(MetadataImage::Empty());
    REQUIRE(builder.Replay(metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), kQuorateVersionMax}).ok());
    REQUIRE(builder.Replay(metadata::RegisterBrokerRecord{broker}).ok());
    REQUIRE(builder.Replay(metadata::TopicRecord{topic, "t"}).ok());
    REQUIRE(builder.Replay(metadata::PartitionRecord{{topic, 0}, partition}).ok());
    const metadata::BuiltImage built = std::move(builder).Build({Offset(100), Epoch(1)});
    doubts.OnRegistered(broker.epoch);
    doubts.OnMetadata(built.image, built.delta);
    doubts.Stop(is_graceful);
    machine.Run();
    machine.Stop();
    // The import and export commands do this between two runs.
    REQUIRE(machine.Start().ok());
    machine.journal->SetBrokerEpoch(machine.journal->LastBrokerEpoch().value(), [](const absl::Status&) {});
    machine.Run();
    machine.Stop();
    return doubts.worst();
  };
  REQUIRE(machine.Start().ok());
  machine.journal->SetBrokerEpoch(++epoch, [](const absl::Status&) {});
  machine.Run();
  machine.Stop();
  CHECK(run(/*is_in_isr=*/true, /*is_graceful=*/true) == LogDoubt::kNone);
  CHECK(run(true, false) == LogDoubt::kNone);
  CHECK(run(true, true) == LogDoubt::kCrashed);
  CHECK(run(false, true) == LogDoubt::kCrashed);
  CHECK(run(true, true) == LogDoubt::kNone);
}

}  // namespace
}  // namespace quorate::node
