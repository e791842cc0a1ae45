// Tests FormNewQuorum and RejoinQuorum on the directories of whole nodes, with records in their partitions.
#include "quorate/quorum_recovery.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/records_fixture.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

using Texts = std::vector<std::string>;

// The topic "t" has one partition, with a replica on each node and the record "first".
class RecoveringCluster : public RecordsCluster {
 public:
  explicit RecoveringCluster(int nodes, int16_t level = kQuorateVersionMax) : RecordsCluster(nodes) {
    Configure([&](NodeOptions& options) {
      options.quorate_version_max = level;
      options.broker.transaction_log_partitions = 1;
    });
    StartAll();
    REQUIRE(Create(1, "t", 1, static_cast<int16_t>(nodes)).ok());
    Write(1, "first");
  }

  void Write(int at, const char* value) {
    REQUIRE(Send(*MakeProducer(at), {.topic = "t", .partition = 0, .value = value}).status() == absl::OkStatus());
    executor().RunFor(absl::Seconds(2));
  }
  Texts Values(int at) { return ReadAll(*MakeConsumer(at), {"t", 0}); }
  void Run(int id) {
    REQUIRE(Start(id) == absl::OkStatus());
    REQUIRE(Await([&] { return At(id).node->status().broker == BrokerState::kRunning; }));
  }
  FileStorageOptions Storage(int id) {
    return {.path = At(id).path, .segment_bytes = 1u << 20, .files = &At(id).files, .clock = &clock()};
  }
  Epoch Form(int id) { return FormNewQuorum(Storage(id), dice).value(); }
  void AwaitIsr(size_t size) {
    REQUIRE(Await([&] { return Partition(1, "t", 0)->isr.size() == size; }));
  }
  // Returns the bytes of all stray directories.
  std::string SetAside(int id) {
    std::string bytes;
    testing::SimFileSystem& files = At(id).files;
    const Texts names = files.List(At(id).path).value();
    for (const std::string& name : names) {
      if (!absl::EndsWith(name, "-stray")) continue;
      const std::string directory = absl::StrCat(At(id).path, "/", name);
      const Texts segments = files.List(directory).value();
      for (const std::string& segment : segments) bytes += files.Contents(absl::StrCat(directory, "/", segment));
    }
    return bytes;
  }

  Xoshiro dice{7};
};

TEST_CASE("After a recovery, the newest log leads although it starts last, and no producer id repeats", "[recovery]") {
  RecoveringCluster c(3);
  c.Crash(1);
  c.Write(2, "second");
  for (const int id : {2, 3}) c.Crash(id);
  const Epoch epoch = c.Form(1);
  c.ReplaceDisk(2);
  c.Run(1);
  c.Run(2);
  c.executor().RunFor(absl::Minutes(2));
  CHECK(c.Partition(1, "t", 0)->leader == kNoNode);
  REQUIRE(RejoinQuorum(c.Storage(3), epoch).ok());
  c.Run(3);
  c.AwaitIsr(3);
  c.Write(1, "third");
  CHECK(c.Values(1) == Texts{"first", "second", "third"});
}

TEST_CASE("A node that rejoins late keeps a copy of its diverging tail, wherever it crashes", "[recovery]") {
  const uint64_t calls = GENERATE(range<uint64_t>(1, 14));
  CAPTURE(calls);
  RecoveringCluster c(3);
  c.Crash(1);
  c.Write(2, "only in the old history");
  for (const int id : {2, 3}) c.Crash(id);
  const Epoch epoch = c.Form(1);
  c.Run(1);
  // Node 3 runs on an empty disk at first, and gets its old one back later.
  for (const int id : {2, 3}) {
    c.ReplaceDisk(id);
    c.Run(id);
  }
  for (const char* value : {"new", "newer"}) c.Write(1, value);
  c.Crash(3);
  c.AwaitIsr(2);
  c.At(3).path = "/data";
  c.At(3).options.log_dirs = {"/data"};
  REQUIRE(RejoinQuorum(c.Storage(3), epoch).ok());
  testing::SimFileSystem& files = c.At(3).files;
  files.SetHook([&files, calls, armed = std::make_shared<bool>(false)](const testing::FileCallInfo& call) {
    if (absl::StrContains(call.path, "quorate-tail") && !std::exchange(*armed, true))
      files.CrashAtCall(calls, testing::CrashMoment::kAfter);
    return absl::OkStatus();
  });
  REQUIRE(c.Start(3).ok());
  REQUIRE(c.Await([&] { return files.crashed(); }));
  c.Crash(3);
  c.Run(3);
  c.AwaitIsr(3);
  CHECK(absl::StrContains(c.SetAside(3), "only in the old history"));
  CHECK_FALSE(absl::StrContains(c.SetAside(3), "first"));
  for (const int id : {2, 1}) REQUIRE(c.ControlledShutdown(id, absl::Seconds(30)).ok());
  CHECK(c.Values(3) == Texts{"first", "new", "newer"});
}

TEST_CASE("Replicas agree after a recovery, although a backup has served beside its original", "[recovery]") {
  const int restored_writes = GENERATE(0, 1, 2, 3);  // the original gets two
  CAPTURE(restored_writes);
  RecoveringCluster c(3);
  std::map<int, testing::SimDisk> backups;
  for (const int id : {1, 2, 3}) {
    c.At(id).files.SyncAll("/").IgnoreError();
    backups.emplace(id, c.At(id).files.SaveDisk());
  }
  // Both sides elect the same leader in the same epoch.
  const auto serve = [&](const char* value, int writes) {
    for (const int id : {1, 2, 3}) {
      c.Crash(id);
      c.At(id).files.LoadDisk(backups.at(id));
    }
    c.StartAll();
    c.AwaitIsr(3);
    c.executor().RunFor(absl::Seconds(20));
    for (int left = writes; left > 0; --left) c.Write(1, value);
    return c.Partition(1, "t", 0)->leader_epoch;
  };
  const int32_t leader_epoch = serve("original", 2);
  c.Crash(3);
  const testing::SimDisk original = c.At(3).files.SaveDisk();
  REQUIRE(serve("restored", restored_writes) == leader_epoch);
  for (const int id : {1, 2, 3}) c.Crash(id);
  c.At(3).files.LoadDisk(original);

  const Epoch epoch = c.Form(1);
  for (const int id : {2, 3}) REQUIRE(RejoinQuorum(c.Storage(id), epoch).ok());
  for (const int id : {1, 2, 3}) c.Run(id);
  c.AwaitIsr(3);
  const Texts served = c.Values(1);
  const int first_leader = c.Partition(1, "t", 0)->leader.value();
  const int other_side = first_leader == 3 ? 1 : 3;
  const std::string set_aside = c.SetAside(other_side);
  CHECK(set_aside.empty() == (restored_writes == 0));
  if (restored_writes > 0) CHECK(absl::StrContains(set_aside, other_side == 3 ? "original" : "restored"));
  for (const int id : {1, 2, 3}) {
    if (id != other_side) REQUIRE(c.ControlledShutdown(id, absl::Seconds(30)).ok());
  }
  CHECK(c.Values(other_side) == served);
}

TEST_CASE("A recovery is recorded exactly once, wherever the first start crashes", "[recovery]") {
  bool crashed = true;
  for (uint64_t calls = 1; crashed; ++calls) {
    CAPTURE(calls);
    RecoveringCluster c(1);
    c.Crash(1);
    c.Form(1);
    c.At(1).options.snapshots.log_bytes = 1;
    REQUIRE(c.Start(1) == absl::OkStatus());
    c.At(1).files.CrashAtCall(calls, testing::CrashMoment::kAfter);
    REQUIRE(c.Await([&] { return c.At(1).files.crashed() || c.AllBrokersRunning(); }));
    crashed = c.At(1).files.crashed();
    c.At(1).files.DisarmCrash();
    c.Crash(1);
    c.Run(1);
    CHECK(c.Image(1)->has_unconfirmed_recovery());
    CHECK(c.Partition(1, "t", 0)->leader_epoch > 1 << 24);
    CHECK(c.Partition(1, "t", 0)->leader_epoch < (1 << 25) + 1000);
    CHECK(c.Values(1) == Texts{"first"});
  }
}

TEST_CASE("Publishers never see the restored metadata without the recovery", "[recovery]") {
  struct Watcher : MetadataPublisher {
    void OnMetadata(const MetadataImagePtr& image, const MetadataDelta&) override {
      ++(image->has_unconfirmed_recovery() ? after : before);
    }
    int before = 0;
    int after = 0;
  };
  RecoveringCluster c(1);
  c.Crash(1);
  c.Form(1);
  REQUIRE(c.Start(1).ok());
  const auto watcher = std::make_shared<Watcher>();
  c.At(1).node->AddPublisher(watcher);
  CHECK(c.Await([&] { return watcher->after > 0; }));
  CHECK(watcher->before == 0);
}

TEST_CASE("A recovery keeps a held quorate.version", "[recovery]") {
  RecoveringCluster c(1, kQuorateVersionMin);
  c.Crash(1);
  c.Form(1);
  c.Run(1);
  CHECK(c.Image(1)->quorate_version() == kQuorateVersionMin);
  CHECK(c.Image(1)->has_unconfirmed_recovery());
  CHECK(c.Values(1) == Texts{"first"});
}

TEST_CASE("A transactional id gets a new producer id after a recovery", "[recovery]") {
  RecoveringCluster c(1);
  const auto takes_new_ids = [&] {
    const int64_t before = c.Image(1)->NextProducerId();
    ProducerOptions options;
    options.transactional_id = "payments";
    const std::unique_ptr<Producer> producer = c.MakeProducer(1, options);
    std::optional<absl::Status> begun;
    producer->BeginTransaction([&](absl::Status status) { begun = std::move(status); });
    REQUIRE(c.Await([&] { return begun.has_value(); }));
    REQUIRE(*begun == absl::OkStatus());
    return c.Image(1)->NextProducerId() > before;
  };
  takes_new_ids();
  for (const bool recovers : {false, true, false}) {
    c.Crash(1);
    if (recovers) c.Form(1);
    c.Run(1);
    CHECK(takes_new_ids() == recovers);
  }
}

TEST_CASE("A broker whose records are newer than the metadata halts, and serves after a recovery", "[recovery]") {
  // With flush=none, a broker that crashed has no stored broker epoch, so only the leader epochs tell.
  const DataFlush flush = GENERATE(DataFlush::kJournal, DataFlush::kNone);
  RecoveringCluster c(1);
  c.At(1).options.broker.flush = flush;
  c.Crash(1);
  std::map<std::string, std::string> backup;
  const Texts names = c.At(1).files.List("/data").value();
  for (const std::string& name : names) {
    if (storage::ParseSegmentName(name).has_value() || name == storage::kCheckpointName ||
        name == storage::kElectionStateName) {
      backup["/data/" + name] = c.At(1).files.Contents("/data/" + name);
    }
  }
  c.Run(1);
  c.Write(1, "second");
  c.Crash(1);
  for (const auto& [path, bytes] : backup) c.At(1).files.SetContents(path, bytes);
  for (int start = 0; start < 3; ++start) {  // restarts don't wear the guard down
    c.At(1).fault = absl::OkStatus();
    REQUIRE(c.Start(1) == absl::OkStatus());
    REQUIRE(c.Await([&] { return !c.At(1).fault.ok(); }, absl::Minutes(2)));
    CHECK_THAT(std::string(c.At(1).fault.message()),
               matchers::Contains("quorate member recover") &&
                   matchers::Contains(flush == DataFlush::kNone ? "leader epoch" : "broker epoch"));
    c.Crash(1);
  }
  c.Form(1);
  c.Run(1);
  c.Write(1, "third");
  CHECK(c.Values(1) == Texts{"first", "second", "third"});
}

}  // namespace
}  // namespace quorate::node
