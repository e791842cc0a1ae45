// Tests faults that don't go away: slow disks, dead machines and corrupt bits. A healthy majority must still make
// progress. The nodes must report the fault without flooding the log output.
#include <cerrno>

#include "base/file_errors.h"
#include "quorum/snapshot_support.h"
#include "storage/layout.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

TEST_CASE("F-D12: when every disk is slow, commits are slow and the leader stays the same", "[quorum][lasting][slow]") {
  const int seed = GENERATE(1, 2, 3);
  QuorumCluster cluster(3, static_cast<uint64_t>(seed));
  Xoshiro random(static_cast<uint64_t>(seed));
  for (int id = 1; id <= 3; ++id) {
    for (const char* thread : {"quorate-log", "quorate-vote"}) {
      cluster.At(id).threads.Slow(thread, cluster.executor().clock(),
                                  [&] { return absl::Milliseconds(400 + random.Below(1100)); });
    }
  }
  INFO("seed " << seed);
  cluster.StartAll();
  const auto await_leader = [&] { return cluster.Await([&] { return cluster.Leader() != 0; }, absl::Minutes(1)); };
  REQUIRE(await_leader());
  const Epoch epoch = cluster.At(cluster.Leader()).node->Describe().epoch;
  int commits = 0;
  const Instant end = cluster.executor().clock()->Now() + absl::Minutes(2);
  while (cluster.executor().clock()->Now() < end) {
    REQUIRE(await_leader());
    if (cluster.Propose(cluster.Leader(), {"1"}, absl::Seconds(10)).ok()) ++commits;
  }
  CHECK(commits >= 40);
  CHECK(cluster.At(cluster.Leader()).node->Describe().epoch - epoch <= 1);
  CHECK(cluster.CountLogged(cluster.Leader(), "event=slow_disk log=/data") > 0);

  const int dead = cluster.Leader();
  cluster.At(dead).threads.Hurry();
  cluster.Crash(dead);
  REQUIRE(await_leader());
  CHECK(cluster.Propose(cluster.Leader(), {"1"}, absl::Seconds(10)).ok());
  for (int id = 1; id <= 3; ++id) cluster.At(id).threads.Hurry();
}

// ---- No descriptor for an old segment ------------------------------------------------------------------

TEST_CASE("F-P09: a replay, a follower's catch-up and a scrub wait for a descriptor", "[quorum][lasting]") {
  constexpr int kRecords = 30;
  QuorumCluster cluster(3);
  cluster.segment_bytes = 8u << 10;
  cluster.adjust = [](QuorumOptions& options) { options.scrub_interval = absl::Seconds(2); };
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() != 0);
  cluster.Crash(3);
  REQUIRE(cluster.AwaitLeader() != 0);
  for (int i = 0; i < kRecords; ++i) REQUIRE(cluster.Propose(cluster.Leader(), {std::string(3000, '0') + "1"}).ok());
  // The restart empties the memory, so the old records must come from the segments.
  cluster.CrashAll();
  int refusals = 0;
  for (const int id : {1, 2}) {
    REQUIRE(cluster.Start(id).ok());
    cluster.At(id).files.SetHook([&](const testing::FileCallInfo& info) {
      if (info.call != testing::FileCall::kOpen || !absl::EndsWith(info.path, storage::kSegmentSuffix)) {
        return absl::OkStatus();
      }
      ++refusals;
      return ErrnoError("open", info.path, EMFILE);
    });
  }
  REQUIRE(cluster.Start(3).ok());
  cluster.executor().RunFor(absl::Seconds(10));
  CHECK(refusals > 0);
  CHECK(refusals < 1000);
  for (const int id : {1, 2}) cluster.At(id).files.SetHook(nullptr);
  for (const int id : {1, 2, 3}) {
    CHECK(cluster.Await([&] { return cluster.At(id).machine->sum == kRecords; }, absl::Seconds(5)));
    CHECK(cluster.At(id).fault == absl::OkStatus());
    CHECK(cluster.CountLogged(id, "event=log_damaged") + cluster.CountLogged(id, "event=scrub_failed") == 0);
  }
}

// ---- Corrupt bits --------------------------------------------------------------------------------------

// A quorum of three in which one voter lags: only the leader and the other follower have the last record.
struct LastRecord : QuorumCluster {
  LastRecord() : QuorumCluster(3) {
    StartAll();
    leader = AwaitLeader();
    REQUIRE(leader != 0);
    follower = leader % 3 + 1;
    lagging = follower % 3 + 1;
    REQUIRE(Propose(leader, {"1"}).ok());
    executor().RunFor(absl::Seconds(2));
    Crash(lagging);
    REQUIRE(Propose(leader, {"20"}).ok());
  }
  // Commits one more record, and checks that no running member lacks a record. The state machine adds up the records:
  // 1 + 20 + 300 = 321.
  void CheckNothingLost() {
    REQUIRE(Await([&] { return Leader() != 0; }, absl::Minutes(1)));
    REQUIRE(Propose(Leader(), {"300"}).ok());
    for (int id = 1; id <= 3; ++id) {
      if (At(id).node != nullptr) CHECK(Await([&] { return At(id).machine->sum == 321; }));
    }
  }
  int leader = 0;
  int follower = 0;
  int lagging = 0;
};

TEST_CASE("R-05: a voter with a corrupt last batch doesn't vote for a candidate that lacks that batch",
          "[quorum][lasting][slow]") {
  LastRecord cluster;
  cluster.Crash(cluster.leader);
  cluster.Crash(cluster.follower);
  testing::SimFileSystem& files = cluster.At(cluster.follower).files;
  const std::string segment = storage::JoinPath("/data", storage::SegmentName(Offset(0)));
  const std::string bytes = files.Contents(segment);
  const size_t end = bytes.find_last_not_of('\0');
  // `back` selects the byte to corrupt. 0 is in the last record's payload, 29 is in that record's epoch, and 45 is in
  // its batch's checksum.
  const size_t back = GENERATE(0, 29, 45);
  INFO(back << " bytes before the end");
  files.FlipBit(segment, (end - back) * 8 + 1);
  REQUIRE(cluster.Start(cluster.lagging).ok());
  REQUIRE(cluster.Start(cluster.follower).ok());
  CHECK(cluster.CountLogged(cluster.follower, "event=log_damaged") == 1);
  for (int restart = 0; restart < 2; ++restart) {
    CHECK_FALSE(cluster.Await([&] { return cluster.Leader() != 0; }, absl::Seconds(30)));
    cluster.Crash(cluster.follower);
    REQUIRE(cluster.Start(cluster.follower).ok());
  }
  REQUIRE(cluster.Start(cluster.leader).ok());
  cluster.CheckNothingLost();
}

TEST_CASE("R-05: a lost batch that no other voter had doesn't block elections", "[quorum][lasting]") {
  QuorumCluster cluster(3);
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  const int other = leader % 3 + 1;
  const int third = other % 3 + 1;
  cluster.executor().RunFor(absl::Seconds(2));
  // This record reaches only the leader's log, and is never committed.
  cluster.Isolate(leader, true);
  cluster.At(leader).node->Propose({{"1"}, {}}, [](const absl::StatusOr<Proposed>&) {});
  cluster.executor().RunFor(absl::Milliseconds(20));
  cluster.CrashAll();
  cluster.Isolate(leader, false);
  testing::SimFileSystem& files = cluster.At(leader).files;
  const std::string segment = storage::JoinPath("/data", storage::SegmentName(Offset(0)));
  const std::string bytes = files.Contents(segment);
  files.FlipBit(segment, bytes.find_last_not_of('\0') * 8);
  for (const int id : {leader, other, third}) REQUIRE(cluster.Start(id).ok());
  REQUIRE(cluster.AwaitLeader() != 0);
  CHECK(cluster.Propose(cluster.Leader(), {"1"}).ok());
}

TEST_CASE("a voter that returns with an empty disk doesn't vote for a candidate with records", "[quorum][lasting]") {
  LastRecord cluster;
  cluster.Crash(cluster.leader);
  cluster.Crash(cluster.follower);
  cluster.ReformatDisk(cluster.follower);
  REQUIRE(cluster.Start(cluster.lagging).ok());
  REQUIRE(cluster.Start(cluster.follower).ok());
  CHECK_FALSE(cluster.Await([&] { return cluster.Leader() != 0; }, absl::Seconds(30)));
  REQUIRE(cluster.Start(cluster.leader).ok());
  cluster.CheckNothingLost();
  // The reformatted voter has caught up, so it may vote again. With the original leader down, an election succeeds only
  // if that voter takes part.
  cluster.executor().RunFor(absl::Seconds(1));
  cluster.Crash(cluster.leader);
  REQUIRE(cluster.Await([&] { return cluster.Leader() != 0; }));
}

TEST_CASE("F-D03: a leader whose newest snapshot is corrupt serves the previous snapshot, and takes a new one",
          "[quorum][lasting]") {
  QuorumCluster cluster(3);
  cluster.segment_bytes = 8192;
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  const int late = leader % 3 + 1;
  cluster.Crash(late);
  for (int i = 0; i < 3; ++i) {
    REQUIRE(cluster.Propose(leader, std::vector<std::string>(1000, "1")).ok());
    cluster.executor().RunFor(absl::Milliseconds(100));
    REQUIRE(cluster.TakeSnapshot(leader).ok());
  }
  const LogPosition newest = SnapshotOf(cluster, leader);
  testing::SimFileSystem& files = cluster.At(leader).files;
  const std::string file = SnapshotFiles(cluster, leader).back();
  files.FlipBit(file, files.Contents(file).size() * 4);
  REQUIRE(cluster.Start(late).ok());
  REQUIRE(cluster.Await([&] { return cluster.At(late).machine->sum == 3000; }, absl::Seconds(30)));
  CHECK(cluster.CountLogged(late, "event=snapshot_refused") >= 1);
  CHECK(cluster.CountLogged(leader, "event=snapshot_damaged") == 1);
  CHECK(cluster.Await([&] { return SnapshotOf(cluster, leader).end >= newest.end; }));
  CHECK(cluster.Leader() == leader);
}

}  // namespace
}  // namespace quorate::quorum
