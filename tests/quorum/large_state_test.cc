// A large database under whole nodes: the retained log, the space that a transfer takes, and a nearly full disk.
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/session_support.h"
#include "quorum/snapshot_support.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

constexpr uint64_t kBallastBytes = 2u << 20;
constexpr uint64_t kTestReserve = 128u << 10;

void AddBallast(QuorumCluster::Member& member) {
  member.database->instead_of_checkpoint = [&member](const std::string& directory, DiskStateMachine::Done done) {
    const absl::Status made =
        member.files.Open(directory + "/ballast", OpenMode::kCreate).value()->ZeroFill(0, kBallastBytes);
    made.ok() ? member.database->CopyInto(directory, std::move(done)) : std::move(done)(made);
  };
}

// Three members whose checkpoints have a large file beside the state. One follower is down.
class LargeState : public QuorumCluster {
 public:
  explicit LargeState(SnapshotPolicy policy = {.send_bytes_per_second = kBallastBytes / 4}) : QuorumCluster(3) {
    segment_bytes = 16u << 10;
    adjust = [policy](QuorumOptions& options) {
      options.snapshots = policy;
      options.disk_reserve_bytes = kTestReserve;
    };
    adjust_dependencies = [this](Member& member, QuorumDependencies& dependencies) {
      member.database = std::make_unique<testing::simulator::SimulatedDatabase>(member.machine.get(), &member.files,
                                                                                "/database", [] { return Offset(); });
      AddBallast(member);
      member.database->before_install = std::exchange(before_install, nullptr);
      dependencies.state_machine = nullptr;
      dependencies.disk_state_machine = member.database.get();
      dependencies.checkpoint_directory = "/checkpoints";
      dependencies.files = &member.files;
    };
    StartAll();
    leader = AwaitLeader();
    away = leader % 3 + 1;
    REQUIRE(OpenSessionAt(*this, leader).ok());
    Trim({leader, away, away % 3 + 1});
    Crash(away);
  }

  void Trim(const std::vector<int>& ids) {
    for (int round = 0; round < 2; ++round) {
      ProposeOnes(*this, leader, 1);
      for (const int id : ids) {
        REQUIRE(Read(id).ok());
        REQUIRE(TakeSnapshot(id).ok());
      }
    }
  }
  void LeaveBehind() {
    ProposeOnes(*this, leader, 1);
    Trim({leader});
  }
  void LeaveFree(int id, uint64_t bytes) { At(id).files.SetQuotaBytes(At(id).files.TotalBytes() + bytes); }
  bool CatchesUp() {
    return Await([&] { return At(away).machine->sum == At(leader).machine->sum; }) && Read(away).ok();
  }
  bool Logs(int id, absl::string_view text) {
    return Await([&] { return CountLogged(id, text) > 0; });
  }
  // The only folder in `directory`.
  std::string FolderIn(int id, const std::string& directory) {
    return directory + "/" + At(id).files.List(directory).value().at(0);
  }

  int leader = 0;
  int away = 0;
  std::function<void()> before_install;  // for the next start
};

TEST_CASE("Snapshots for session results leave the log to a follower that was away", "[quorum][large_state]") {
  LargeState cluster;
  for (int round = 0; round < 2; ++round) {
    const LogPosition before = SnapshotOf(cluster, cluster.leader);
    const SessionId session = OpenSessionAt(cluster, cluster.leader).value();
    for (uint64_t sequence = 1; sequence <= 4; ++sequence) {
      REQUIRE(
          ProposeWithId(cluster, cluster.leader, std::vector<std::string>(1000, "100000000000"), {session, sequence, 0})
              .ok());
    }
    cluster.executor().RunFor(absl::Seconds(2));
    REQUIRE(SnapshotOf(cluster, cluster.leader) != before);
  }
  REQUIRE(cluster.Start(cluster.away).ok());
  CHECK(cluster.CatchesUp());
  CHECK(cluster.CountLogged(cluster.leader, "event=checkpoint_begun") == 0);
}

TEST_CASE("The retained log keeps its size, also across restarts", "[quorum][large_state]") {
  QuorumCluster cluster(1);
  cluster.adjust = [](QuorumOptions& options) { options.snapshots.retained_log_bytes = 200'000; };
  cluster.StartAll();
  const bool restarts = GENERATE(false, true);
  std::vector<Offset> offsets;
  for (int round = 0; round < 8; ++round) {
    offsets.push_back(cluster.Propose(cluster.AwaitLeader(), {std::string(70'000, '0')}).value().base_offset);
    REQUIRE(cluster.TakeSnapshot(1).ok());
    if (!restarts) continue;
    REQUIRE(cluster.Read(1).ok());
    cluster.executor().RunFor(absl::Milliseconds(10));
    cluster.Crash(1);
    REQUIRE(cluster.Start(1).ok());
  }
  cluster.executor().RunFor(absl::Milliseconds(10));
  CHECK(LogStartOf(cluster, 1) > offsets[4]);
  CHECK(LogStartOf(cluster, 1) <= offsets[5]);
  CHECK(SnapshotFiles(cluster, 1).size() == 2);
}

TEST_CASE("No checkpoint is made for a dead follower", "[quorum][large_state]") {
  LargeState cluster;
  cluster.adjust = [](QuorumOptions& options) { options.fetch_credit_bytes = 1024; };
  REQUIRE(cluster.Start(cluster.away).ok());
  REQUIRE(cluster.CatchesUp());
  cluster.Isolate(cluster.away, true);
  ProposeOnes(cluster, cluster.leader, 40);  // more than its credit
  cluster.LeaveBehind();
  cluster.executor().RunFor(absl::Seconds(1));
  CHECK(cluster.CountLogged(cluster.leader, "event=checkpoint_begun") == 0);
}

TEST_CASE("A transfer needs room for one copy, and returns it soon", "[quorum][large_state]") {
  LargeState cluster;
  cluster.LeaveBehind();
  cluster.LeaveFree(GENERATE(false, true) ? cluster.leader : cluster.away, kBallastBytes + 3 * kTestReserve);
  REQUIRE(cluster.Start(cluster.away).ok());
  REQUIRE(cluster.CatchesUp());
  cluster.executor().RunFor(absl::Seconds(3));
  for (const int id : {cluster.leader, cluster.away}) CHECK(cluster.At(id).files.TotalBytes() < kBallastBytes / 4);
}

TEST_CASE("A transfer is throttled and resumed, also for a lost database", "[quorum][large_state]") {
  LargeState cluster;
  cluster.LeaveBehind();
  testing::SimFileSystem& files = cluster.At(cluster.away).files;
  if (GENERATE(false, true)) files.SetContents("/database/commits", "");
  const Instant began = cluster.clock().Now();
  REQUIRE(cluster.Start(cluster.away).ok());
  REQUIRE(cluster.Await([&] { return files.TotalBytes() > kBallastBytes * 7 / 8; }));
  CHECK(cluster.clock().Now() - began > absl::Seconds(3));
  cluster.Crash(cluster.away);
  cluster.executor().RunFor(absl::Seconds(5));
  const Instant restarted = cluster.clock().Now();
  REQUIRE(cluster.Start(cluster.away).ok());
  REQUIRE(cluster.CatchesUp());
  CHECK(cluster.clock().Now() - restarted < absl::Seconds(3));  // all of it takes four
}

TEST_CASE("A checkpoint that changes during its transfer isn't installed", "[quorum][large_state][slow]") {
  LargeState cluster;
  cluster.LeaveBehind();
  REQUIRE(cluster.Start(cluster.away).ok());
  REQUIRE(cluster.Await([&] { return cluster.At(cluster.away).files.TotalBytes() > kBallastBytes / 2; }));
  const std::string sent = cluster.FolderIn(cluster.leader, "/checkpoints/made") + "/ballast";
  SECTION("on the sender") { cluster.At(cluster.leader).files.FlipBit(sent, 8 * kBallastBytes - 1); }
  SECTION("by getting shorter") { cluster.At(cluster.leader).files.SetContents(sent, ""); }
  SECTION("on the receiver") {
    cluster.At(cluster.away)
        .files.FlipBit(cluster.FolderIn(cluster.away, "/checkpoints/incoming") + "/files/ballast", 0);
  }
  REQUIRE(cluster.Logs(cluster.away, "transfer_failing"));
  CHECK(cluster.CountLogged(cluster.away, "event=checkpoint_installed") == 0);
  CHECK(cluster.CatchesUp());
}

TEST_CASE("An interrupted Install is repeated, with new files if it has moved some (M-100)", "[quorum][large_state]") {
  LargeState cluster;
  cluster.LeaveBehind();
  testing::SimFileSystem& files = cluster.At(cluster.away).files;
  const bool moves = GENERATE(false, true);
  cluster.before_install = [&] {
    const std::string directory = cluster.FolderIn(cluster.away, "/checkpoints/incoming") + "/files";
    if (moves) REQUIRE(files.Remove(directory + "/ballast").ok());
    REQUIRE(files.SyncAll("/").ok());
    files.Crash();
  };
  REQUIRE(cluster.Start(cluster.away).ok());
  REQUIRE(cluster.Await([&] { return files.crashed(); }));
  cluster.Crash(cluster.away);
  cluster.Isolate(cluster.away, true);
  REQUIRE(cluster.Start(cluster.away).ok());
  cluster.executor().RunFor(absl::Seconds(1));
  CHECK(cluster.CountLogged(cluster.away, "event=checkpoint_installed") == (moves ? 0 : 1));
  cluster.Isolate(cluster.away, false);
  CHECK(cluster.CatchesUp());
}

TEST_CASE("A checkpoint leaves the reserve alone, and waits for room (M-101)", "[quorum][large_state]") {
  LargeState cluster;
  cluster.LeaveBehind();
  const bool sends = GENERATE(false, true);
  const int tight = sends ? cluster.leader : cluster.away;
  cluster.LeaveFree(tight, sends ? kTestReserve * 5 / 4 : kBallastBytes + kTestReserve / 2);
  cluster.executor().RunFor(absl::Seconds(2));
  REQUIRE(cluster.Start(cluster.away).ok());
  REQUIRE(cluster.Logs(tight, sends ? "checkpoint_failing" : "transfer_failing"));
  CHECK(cluster.CountLogged(tight, "reserve") > 0);
  ProposeOnes(cluster, cluster.leader, 1);
  cluster.At(tight).files.SetQuotaBytes(UINT64_MAX);
  CHECK(cluster.CatchesUp());
  CHECK(cluster.Logs(tight, "event=problem_ended"));
}

TEST_CASE("Members with full disks refuse writes, serve reads, and resume (M-101)", "[quorum][large_state]") {
  LargeState cluster;
  REQUIRE(cluster.Start(cluster.away).ok());
  for (int id = 1; id <= 3; ++id) cluster.LeaveFree(id, kTestReserve * 3 / 4);
  cluster.executor().RunFor(absl::Seconds(5));
  const int leader = cluster.AwaitLeader();
  CHECK(ReasonOf(cluster.Propose(leader, {"1"}).status()) == Reason::kDiskFull);
  for (int id = 1; id <= 3; ++id) {
    CHECK(cluster.Read(id).ok());
    CHECK(cluster.CountLogged(id, "disk_full") > 0);
    cluster.At(id).files.SetQuotaBytes(UINT64_MAX);
  }
  cluster.executor().RunFor(absl::Seconds(5));
  ProposeOnes(cluster, cluster.AwaitLeader(), 1);
}

TEST_CASE("A follower that lacks records and has no room for them isn't ready", "[quorum][large_state]") {
  LargeState cluster;
  cluster.adjust = [](QuorumOptions& options) { options.disk_reserve_bytes = 64u << 20; };
  REQUIRE(cluster.Start(cluster.away).ok());
  REQUIRE(cluster.CatchesUp());
  const auto later_complaint = [&] {
    cluster.executor().RunFor(absl::Seconds(3));
    return cluster.At(cluster.away).node->Describe().not_ready;
  };
  cluster.LeaveFree(cluster.away, 16u << 20);
  CHECK(later_complaint().empty());
  for (int i = 0; i < 5; ++i) {
    REQUIRE(cluster.Propose(cluster.leader, {std::string(100'000, '0')}).ok());
    cluster.executor().RunFor(absl::Milliseconds(100));
  }
  CHECK_THAT(later_complaint(), matchers::Contains("takes no more records"));
  cluster.At(cluster.away).files.SetQuotaBytes(UINT64_MAX);
  CHECK(later_complaint().empty());
}

}  // namespace
}  // namespace quorate::quorum
