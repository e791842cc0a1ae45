// Damage in the log and the snapshots of whole members, and its repair.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/quorum_recovery.h"
#include "quorate/status.h"
#include "quorum/log/repair_link.h"
#include "quorum/quorum_cluster.h"
#include "storage/layout.h"
#include "storage/segment_format.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

// Each record has a batch of its own, and a text that is found in the files.
class RottingCluster : public QuorumCluster {
 public:
  static constexpr uint64_t kRecordAt = storage::FrameHeader::kBytes + Batch::kHeaderBytes + 4;
  static constexpr uint64_t kFrameBytes = kRecordAt + 8;
  struct Place {
    std::string path;
    uint64_t frame = 0;
  };

  explicit RottingCluster(int voters, absl::Duration scrub = absl::ZeroDuration(), size_t cache = 0)
      : QuorumCluster(voters) {
    segment_bytes = 8192;
    adjust = [scrub, cache](QuorumOptions& options) {
      options.scrub_interval = scrub;
      options.tail_cache_bytes = cache;
    };
    StartAll();
    Write(10);
  }

  static std::string Text(int record) { return absl::StrCat(77'000'000 + record); }
  void Pass(absl::Duration time) {
    Await([] { return false; }, time);
  }
  void Write(int count) {
    for (; count > 0; --count) {
      const int leader = AwaitLeader();
      REQUIRE(leader != 0);
      written.push_back(Text(static_cast<int>(written.size())));
      REQUIRE(Propose(leader, {written.back()}).ok());
    }
    Pass(absl::Milliseconds(100));
  }
  // Two snapshots, so that the log is trimmed to the first.
  void SnapshotTwice(const std::vector<int>& ids) {
    for (int round = 0; round < 2; ++round) {
      for (const int id : ids) REQUIRE(TakeSnapshot(id).ok());
      Write(5);
    }
  }
  std::vector<std::string> Files(int id, absl::string_view suffix) {
    std::vector<std::string> paths;
    const auto names = At(id).files.List("/data");
    for (const std::string& name : *names) {
      if (name[0] == '0' && absl::EndsWith(name, suffix)) paths.push_back("/data/" + name);
    }
    return paths;
  }
  Place Find(int id, int record) {
    for (const std::string& path : Files(id, ".log")) {
      std::string contents = At(id).files.Contents(path);
      storage::UnmaskSegment(&contents, std::nullopt, kNoOffset, 0);
      const size_t at = contents.find(Text(record));
      if (at != std::string::npos) return {path, at - kRecordAt};
    }
    FAIL("no record " << record << " on node " << id);
    return {};
  }
  void Flip(int id, int record, uint64_t byte = kRecordAt) {
    const Place place = Find(id, record);
    At(id).files.FlipBit(place.path, (place.frame + byte) * 8 + byte % 8);
  }
  void Overwrite(int id, const Place& place, size_t bytes) {
    At(id).files.SetContents(place.path, At(id).files.Contents(place.path).replace(place.frame, bytes, bytes, 'x'));
  }
  void SpoilSnapshots(int id, bool remove) {
    for (const std::string& path : Files(id, ".checkpoint")) {
      if (remove) REQUIRE(At(id).files.Remove(path).ok());
      if (!remove) At(id).files.FlipBit(path, At(id).files.Contents(path).size() * 8 - 900);
    }
  }
  void Run(int id) {
    const absl::Status started = Start(id);
    INFO(started);
    REQUIRE(started.ok());
  }
  double Metric(int id, absl::string_view name) {
    const Metrics metrics = At(id).node->CollectMetrics();
    return FindSample(metrics, absl::StrCat("quorate_quorum_", name))->value;
  }
  void AwaitRecords(int id) {
    const bool has_all = Await([&] { return At(id).machine->applied == written; });
    INFO("node " << id << ": " << At(id).fault << " " << At(id).node->Describe().damage);
    REQUIRE(has_all);
  }
  // The log then opens without any repair, as an earlier release would open it.
  void AwaitRepair(int id) {
    AwaitRecords(id);
    REQUIRE(Await([&] { return Metric(id, "repairs_total") > 0 && Metric(id, "damaged") == 0; }));
    CHECK(At(id).fault.ok());
    testing::SimFileSystem copy;
    copy.LoadDisk(At(id).files.SaveDisk());
    const auto log =
        (*DataDirectory::Open({.path = "/data", .segment_bytes = segment_bytes, .files = &copy}))->MakeLogStore();
    CHECK(log->Open([](const Batch&) { return absl::OkStatus(); }).status() == absl::OkStatus());
  }

  std::vector<std::string> written;
};

TEST_CASE("repair: any byte of a frame, in the middle of the log or in its last write", "[slow]") {
  const bool last = GENERATE(false, true);
  RottingCluster cluster(3);
  const int victim = cluster.Leader() % 3 + 1;
  for (uint64_t byte = 0; byte < RottingCluster::kFrameBytes; ++byte) {
    CAPTURE(last, byte);
    int record = 4;
    // A wrong bit in a sliver of a sector looks like a torn write.
    while (last && (record == 4 || cluster.Find(victim, record).frame % 512 > 400)) {
      record = static_cast<int>(cluster.written.size());
      cluster.Write(1);
    }
    cluster.Crash(victim);
    cluster.Flip(victim, record, byte);
    cluster.Run(victim);
    cluster.AwaitRepair(victim);
  }
}

TEST_CASE("repair: larger damage, on a running and on a stopped member", "[slow]") {
  const bool runs = GENERATE(false, true);
  const int kind = GENERATE(0, 1, 2, 3, 4, 5, 6);
  CAPTURE(runs, kind);
  RottingCluster cluster(3, absl::Seconds(1));
  cluster.Write(90);
  cluster.Pass(absl::Seconds(2));
  const int victim = cluster.Leader() % 3 + 1;
  if (!runs) cluster.Crash(victim);
  const std::vector<std::string> segments = cluster.Files(victim, ".log");
  REQUIRE(segments.size() == 3);
  if (kind == 0) cluster.Overwrite(victim, cluster.Find(victim, 3), 512);
  if (kind == 1) cluster.Overwrite(victim, {segments[0], 0}, 5000);  // with the voters
  if (kind == 2) cluster.Overwrite(victim, {segments[1], 40}, 1);
  if (kind == 3) cluster.Overwrite(victim, cluster.Find(victim, 97), 3 * 96);
  if (kind >= 4) REQUIRE(cluster.At(victim).files.Remove(segments[static_cast<size_t>(kind - 4)]).ok());
  if (!runs) cluster.Run(victim);
  cluster.AwaitRepair(victim);
  cluster.Write(1);
  cluster.AwaitRecords(victim);
}

TEST_CASE("repair: a single node drops damage that a snapshot covers") {
  const int record = GENERATE(3, 9, 10, 14);
  RottingCluster cluster(1);
  cluster.SnapshotTwice({1});
  cluster.Crash(1);
  cluster.Flip(1, record);
  SECTION("when it starts") {
    cluster.Run(1);
    cluster.AwaitRepair(1);
  }
  SECTION("when its quorum is recovered") {
    REQUIRE(FormNewQuorum({.path = "/data", .files = &cluster.At(1).files}).ok());
    cluster.Run(1);
    cluster.AwaitRecords(1);
  }
}

TEST_CASE("repair: a power cut at any step loses nothing", "[slow]") {
  RottingCluster cluster(3);
  const int victim = cluster.Leader() % 3 + 1;
  cluster.SnapshotTwice({victim});
  cluster.Crash(victim);
  cluster.Flip(victim, 12);
  cluster.Flip(victim, 17);
  testing::SimFileSystem& files = cluster.At(victim).files;
  const testing::SimDisk damaged = files.SaveDisk();
  bool crashed = true;
  for (uint64_t call = 1; crashed; ++call) {
    CAPTURE(call);
    files.LoadDisk(damaged);
    files.CrashAtCall(call, testing::CrashMoment::kAfter);
    if (cluster.Start(victim).ok()) {
      cluster.Await([&] { return files.crashed() || cluster.At(victim).machine->applied == cluster.written; });
    }
    crashed = files.crashed();
    files.DisarmCrash();
    cluster.Crash(victim);
    cluster.Run(victim);
    cluster.AwaitRecords(victim);
    cluster.Crash(victim);
  }
}

TEST_CASE("repair: without a copy a node keeps its files and names the way out") {
  RottingCluster cluster(1);
  cluster.Crash(1);
  const std::string path = cluster.Find(1, 6).path;
  cluster.Flip(1, 6);
  testing::SimFileSystem& files = cluster.At(1).files;
  const std::string damaged = files.Contents(path);
  const absl::Status refused = cluster.Start(1);
  CHECK(ReasonOf(refused) == Reason::kCorruption);
  CHECK(absl::StrContains(refused.message(), path));
  CHECK(absl::StrContains(refused.message(), "/data/accept-loss"));
  cluster.Crash(1);
  CHECK(files.Contents(path) == damaged);

  REQUIRE(storage::WriteFile(&files, "/data/accept-loss", "").ok());
  for (const bool inspects : {false, true}) {
    if (inspects) CHECK(InspectQuorumDirectory({.path = "/data", .files = &files}).value().loss_accepted);
    CHECK(absl::StrContains(cluster.Start(1).message(), "only after a recovery"));
    cluster.Crash(1);
    if (!inspects) CHECK(files.Contents(path) == damaged);
  }
  REQUIRE(FormNewQuorum({.path = "/data", .files = &files}).ok());
  CHECK_FALSE(*files.Exists("/data/accept-loss"));
  CHECK(files.Contents(cluster.Files(1, "").back()) == damaged);
  cluster.Run(1);
  cluster.written.resize(6);
  cluster.AwaitRecords(1);
}

TEST_CASE("repair: a flipped bit in bootstrap.checkpoint doesn't stop a node") {
  RottingCluster cluster(1);
  testing::SimFileSystem& files = cluster.At(1).files;
  const std::string path = "/data/bootstrap.checkpoint";
  for (size_t bit = 0; bit < 8 * files.Contents(path).size(); bit += 9) {
    cluster.Crash(1);
    files.FlipBit(path, bit);
    cluster.Run(1);
    cluster.AwaitRecords(1);
    files.FlipBit(path, bit);
  }
}

TEST_CASE("repair: members with different damaged records heal each other without a leader") {
  const std::string third = GENERATE("down", "behind", "damaged");
  CAPTURE(third);
  RottingCluster cluster(3);
  if (third == "behind") cluster.Crash(3);
  cluster.Write(10);
  cluster.CrashAll();
  for (const int record : {11, 13, 19}) cluster.Flip(1, record);
  for (const int record : {12, 18}) cluster.Flip(2, record);
  if (third == "damaged") cluster.Flip(3, 15);
  const int members = third == "down" ? 2 : 3;
  for (int id = 1; id <= members; ++id) cluster.Run(id);
  cluster.AwaitRepair(1);
  cluster.AwaitRepair(2);
  cluster.Write(1);
  cluster.AwaitRecords(members);
}

TEST_CASE("repair: a committed batch isn't given up while its other holder is down, damaged or blank") {
  const std::string holder = GENERATE("down", "damaged", "blank");
  CAPTURE(holder);
  RottingCluster cluster(3);
  cluster.Crash(3);
  cluster.Write(3);
  cluster.CrashAll();
  const testing::SimDisk intact = cluster.At(2).files.SaveDisk();
  cluster.Flip(1, 11);
  if (holder == "damaged") cluster.Flip(2, 11);
  if (holder == "blank") cluster.ReformatDisk(2);
  if (holder != "down") cluster.Run(2);
  cluster.Run(1);
  cluster.Run(3);
  cluster.Pass(absl::Seconds(10));
  CHECK(cluster.Leader() == 0);
  CHECK(cluster.Metric(1, "damaged") == 1);
  CHECK(absl::StrContains(cluster.Propose(1, {"1"}).status().message(), "Start the other voters"));
  cluster.Crash(2);
  cluster.At(2).files.LoadDisk(intact);
  cluster.Run(2);
  cluster.AwaitRepair(1);
}

TEST_CASE("repair: an uncommitted batch is given up") {
  const bool replaced = GENERATE(false, true);
  RottingCluster cluster(3);
  const int leader = cluster.Leader();
  cluster.Crash(leader % 3 + 1);
  cluster.Crash((leader + 1) % 3 + 1);
  for (const int record : {50, 51})
    CHECK_FALSE(cluster.Propose(leader, {cluster.Text(record)}, absl::Milliseconds(10)).ok());
  cluster.CrashAll();
  cluster.Flip(leader, 50);
  if (!replaced) {
    cluster.adjust = [leader](QuorumOptions& options) { options.may_vote = options.self.id == NodeId(leader); };
  }
  cluster.Run(leader % 3 + 1);
  cluster.Run((leader + 1) % 3 + 1);
  if (replaced) cluster.Write(3);
  cluster.Run(leader);
  cluster.AwaitRepair(leader);
  CHECK(cluster.CountLogged(leader, replaced ? "replaces them" : "all other voters have answered") == 1);
}

TEST_CASE("repair: one bit on the leader and one new disk") {
  RottingCluster cluster(3);
  const int leader = cluster.Leader();
  const int replaced = leader % 3 + 1;
  cluster.Flip(leader, 4);
  cluster.Crash(replaced);
  cluster.ReplaceDisk(replaced);
  cluster.Run(replaced);
  cluster.AwaitRecords(replaced);
  cluster.AwaitRepair(leader);
  CHECK(cluster.Leader() == leader);
}

TEST_CASE("repair: the scrubber finds damage, and a single node repairs it from memory") {
  const bool cached = GENERATE(false, true);
  RottingCluster cluster(1, absl::Seconds(1), cached ? 1 << 20 : 0);
  cluster.Flip(1, GENERATE(4, 8, 9));
  cluster.AwaitRepair(1);
  if (cached) CHECK(cluster.At(1).machine->captures == 0);
  cluster.Write(50);
  cluster.Crash(1);
  cluster.Run(1);
  cluster.AwaitRecords(1);
  CHECK(cluster.Metric(1, "repairs_total") == 0);
}

TEST_CASE("repair: a batch that isn't applied yet comes from a peer's log or snapshot") {
  const bool trimmed = GENERATE(false, true);
  const bool runs = GENERATE(false, true);
  CAPTURE(trimmed, runs);
  RottingCluster cluster(3);
  if (trimmed) cluster.SnapshotTwice({2, 3});
  cluster.Crash(1);
  if (runs) cluster.Run(1);
  cluster.Flip(1, 4);
  if (!runs) cluster.Run(1);
  cluster.AwaitRepair(1);
  CHECK(cluster.At(1).machine->loads.size() == (trimmed ? 1 : 0));
}

TEST_CASE("repair: a running leader replaces its damaged or deleted snapshots") {
  const bool remove = GENERATE(false, true);
  const bool scrubs = GENERATE(false, true);
  CAPTURE(remove, scrubs);
  RottingCluster cluster(1, absl::Seconds(scrubs ? 1 : 0));
  cluster.SnapshotTwice({1});
  if (GENERATE(false, true)) REQUIRE(cluster.TakeSnapshot(1).ok());  // the new one then has the same name
  cluster.SpoilSnapshots(1, remove);
  if (!scrubs) {
    cluster.Run(cluster.AddMember());
    cluster.AwaitRecords(2);
  }
  cluster.Pass(absl::Seconds(3));
  cluster.AwaitRepair(1);
  cluster.Crash(1);
  cluster.Run(1);
  cluster.AwaitRecords(1);
}

TEST_CASE("repair: a member that starts without its snapshots gets a peer's snapshot or log, without a leader",
          "[slow]") {
  const std::string peer_has = GENERATE("none", "older", "same", "newer");
  CAPTURE(peer_has);
  RottingCluster cluster(3);
  if (peer_has == "older") cluster.SnapshotTwice({2});
  cluster.Write(50);
  cluster.SnapshotTwice(peer_has == "same" ? std::vector{1, 2} : std::vector{1});
  if (peer_has == "newer") cluster.SnapshotTwice({2});
  cluster.CrashAll();
  cluster.SpoilSnapshots(1, GENERATE(false, true));
  if (GENERATE(false, true)) cluster.Flip(2, static_cast<int>(cluster.written.size()) - 2);
  cluster.Run(1);
  cluster.Run(2);
  cluster.AwaitRepair(1);
  cluster.AwaitRecords(2);
}

TEST_CASE("repair: a snapshot that rots or vanishes while the start waits for a copy is replaced") {
  const bool remove = GENERATE(false, true);
  const bool peer_has_trimmed = GENERATE(false, true);
  CAPTURE(remove, peer_has_trimmed);
  RottingCluster cluster(3);
  cluster.SnapshotTwice(peer_has_trimmed ? std::vector{1, 2} : std::vector{1});
  cluster.CrashAll();
  cluster.Flip(1, static_cast<int>(cluster.written.size()) - 2);
  cluster.Run(1);
  REQUIRE(cluster.Metric(1, "damaged") == 1);
  cluster.SpoilSnapshots(1, remove);
  cluster.Run(2);
  cluster.AwaitRepair(1);
}

TEST_CASE("repair: a founder doesn't lead alone when damage hides the later voters") {
  RottingCluster cluster(1);
  cluster.Run(cluster.AddMember());
  REQUIRE(cluster.AddVoter(1, 2).ok());
  cluster.Write(3);
  cluster.CrashAll();
  const RottingCluster::Place from = cluster.Find(1, 9);
  cluster.Overwrite(1, from, cluster.Find(1, 10).frame - from.frame);
  cluster.Run(1);
  cluster.Pass(absl::Seconds(5));
  CHECK(cluster.Leader() == 0);
  cluster.Run(2);
  cluster.AwaitRepair(1);
  CHECK(VotersOf(cluster, 1) == std::vector{1, 2});
}

TEST_CASE("repair: a snapshot of several pieces is copied") {
  RottingCluster cluster(3);
  cluster.written.push_back(std::string(kRepairBytesMax + 1000, '0'));
  REQUIRE(cluster.Propose(cluster.Leader(), {cluster.written.back()}).ok());
  cluster.Write(1);
  cluster.SnapshotTwice({1, 2});
  cluster.CrashAll();
  cluster.SpoilSnapshots(1, /*remove=*/true);
  cluster.Run(1);
  cluster.Run(2);
  cluster.AwaitRepair(1);
}

// Empties the answers to a repair, so that no peer seems able to help.
class TransportWithoutRepairs final : public Transport {
 public:
  explicit TransportWithoutRepairs(std::unique_ptr<Transport> inner) : inner_(std::move(inner)) {}
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    return inner_->Start(identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override {
    if (auto* answer = std::get_if<RepairAnswer>(&message.body)) answer->bytes = {};
    inner_->Send(std::move(message));
  }
  void Stop() override { inner_->Stop(); }

 private:
  const std::unique_ptr<Transport> inner_;
};

TEST_CASE("repair: where no peer gives a copy, only the last batch is fetched again (R-05)") {
  RottingCluster cluster(3);
  cluster.CrashAll();
  cluster.wrap_transport = [](std::unique_ptr<Transport> inner) {
    return std::make_unique<TransportWithoutRepairs>(std::move(inner));
  };
  cluster.Run(2);
  cluster.Run(3);
  SECTION("the last batch") {
    cluster.Flip(1, 9);
    cluster.Run(1);
    cluster.AwaitRecords(1);
    CHECK(cluster.CountLogged(1, "event=last_batch_damaged") == 1);
  }
  SECTION("an earlier batch") {
    cluster.Flip(1, 4);
    REQUIRE(cluster.Start(1).ok());
    cluster.Pass(absl::Seconds(2));
    CHECK(ReasonOf(cluster.At(1).fault) == Reason::kCorruption);
  }
}

TEST_CASE("repair: an answer that is cut short, damaged or from another history isn't used") {
  const Batch batch = *Batch::Make({Offset(5), Epoch(2)}, {"record"});
  const RepairResponse sent{.request = {Offset(5), Offset(6)}, .history = HistoryId(Uuid(1, 2)), .batches = {batch}};
  const auto decode = [](const std::string& bytes) {
    Message message;
    message.body = RepairAnswer{Bytes::FromString(bytes)};
    return RepairResponseIn(message);
  };
  std::string bytes(EncodeRepair(sent).view());
  REQUIRE(decode(bytes).has_value());
  CHECK_FALSE(decode(bytes)->IsForeign(sent.history, Epoch(2)));
  CHECK(decode(bytes)->IsForeign(HistoryId(Uuid(3, 4)), Epoch(2)));
  for (size_t size = 0; size < bytes.size(); ++size) CHECK_FALSE(decode(bytes.substr(0, size)).has_value());
  bytes.back() ^= 1;
  CHECK_FALSE(decode(bytes).has_value());
}

TEST_CASE("repair: a recovery does without the election state, if an operator accepts its loss") {
  const int voters = GENERATE(1, 3);
  const bool is_missing = GENERATE(false, true);
  RottingCluster cluster(voters);
  cluster.CrashAll();
  const auto storage_of = [&](int id) { return FileStorageOptions{.path = "/data", .files = &cluster.At(id).files}; };
  for (int id = 1; id <= voters; ++id) {
    testing::SimFileSystem& files = cluster.At(id).files;
    if (is_missing) REQUIRE(files.Remove("/data/quorum-state").ok());
    if (!is_missing) files.SetContents("/data/quorum-state", std::string(8192, 'x'));
    CHECK_THAT(InspectQuorumDirectory(storage_of(id)).status().ToString(), matchers::Contains("/data/accept-loss"));
    CHECK(ReasonOf(cluster.Start(id)) == Reason::kCorruption);
    cluster.Crash(id);
    REQUIRE(storage::WriteFile(&files, "/data/accept-loss", "").ok());
    REQUIRE(InspectQuorumDirectory(storage_of(id)).status() == absl::OkStatus());
    CHECK(absl::StrContains(cluster.Start(id).message(), "only after a recovery"));
    cluster.Crash(id);
  }
  const Epoch epoch = FormNewQuorum(storage_of(1)).value();
  for (int id = 2; id <= voters; ++id) REQUIRE(RejoinQuorum(storage_of(id), epoch).ok());
  cluster.StartAll();
  cluster.Write(1);
  for (int id = 1; id <= voters; ++id) cluster.AwaitRecords(id);
  cluster.Crash(1);
  cluster.Run(1);
  cluster.Write(1);
}

}  // namespace
}  // namespace quorate::quorum
