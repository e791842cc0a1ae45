// Backups, restores, and the guards of data that no log has. `quorate-sim --restores` mixes them with faults.
#include "quorate/backup.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quorate/quorum_recovery.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/session_support.h"
#include "quorum/snapshot_support.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "raft/lineage.h"
#include "storage/layout.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

class BackupCluster : public QuorumCluster {
 public:
  BackupCluster(int voters, bool with_database) : QuorumCluster(voters), has_database(with_database) {
    segment_bytes = 16u << 10;
    adjust = [](QuorumOptions& options) { options.founding = Founding::kAll; };
    adjust_dependencies = [this](Member& member, QuorumDependencies& dependencies) {
      dependencies.files = &member.files;
      if (!has_database) return;
      member.database = std::make_unique<testing::simulator::SimulatedDatabase>(member.machine.get(), &member.files,
                                                                                "/database", [] { return Offset(); });
      dependencies.state_machine = nullptr;
      dependencies.disk_state_machine = member.database.get();
      dependencies.checkpoint_directory = "/checkpoints";
    };
    StartAll();
    REQUIRE(Propose(AwaitLeader(), {"40"}).ok());
    executor().RunFor(absl::Seconds(1));
  }

  absl::StatusOr<BackupInfo> BackUp(int id, const std::string& directory = "/backup") {
    std::optional<absl::StatusOr<BackupInfo>> result;
    At(id).node->Backup(directory, absl::Seconds(5), [&](absl::StatusOr<BackupInfo> taken) { result = taken; });
    REQUIRE(Await([&] { return result.has_value(); }));
    if (result->ok()) {
      manifest = At(id).files.Contents(directory + "/manifest");
      state = At(id).files.Contents(directory + "/state");
    }
    return *result;
  }

  // Gives the member an empty disk with the last backup on it.
  void Destroy(int id) {
    Crash(id);
    ReformatDisk(id);
    REQUIRE(At(id).files.CreateDirectories("/backup").ok());
    REQUIRE(storage::ReplaceFile(&At(id).files, "/backup", "manifest", manifest).ok());
    REQUIRE(storage::ReplaceFile(&At(id).files, "/backup", "state", state).ok());
    REQUIRE(At(id).files.SyncDirectory("/").ok());
  }
  absl::Status Prepare(int id) { return Restore("/backup", {.path = "/data", .files = &At(id).files}).status(); }

  // Like kill -9, which loses no commit.
  void Kill(int id) {
    At(id).files.Crash();
    At(id).node.reset();
    At(id).directory.reset();
    At(id).files.Restart(testing::Survival::kAll);
  }

  bool Serves(int id, int64_t sum) {
    return Await([&] { return At(id).node->Describe().not_ready.empty(); }) && Read(id).ok() &&
           At(id).machine->sum == sum;
  }
  std::string LaterComplaintOf(int id) {
    executor().RunFor(absl::Seconds(5));
    return At(id).node->Describe().not_ready;
  }

  bool has_database;
  std::string manifest;
  std::string state;
};

TEST_CASE("M-94: a restore has the backup's state, a higher epoch, and no old session", "[quorum][backup][slow]") {
  BackupCluster cluster(3, GENERATE(false, true));
  const SessionId session = OpenSessionAt(cluster, cluster.Leader()).value();
  const BackupInfo backup = cluster.BackUp(2).value();
  CHECK(VerifyBackup("/backup", &cluster.At(2).files).value() == backup);
  CHECK_THAT(cluster.BackUp(2).status().ToString(), matchers::Contains("isn't empty"));
  CHECK_THAT(cluster.Prepare(2).ToString(), matchers::Contains("a member has run"));
  REQUIRE(cluster.Propose(cluster.Leader(), {"100"}).ok());
  for (const int id : {1, 2, 3}) cluster.Destroy(id);
  cluster.has_database |= GENERATE(false, true);
  for (int id = GENERATE(1, 3); id <= 3; ++id) REQUIRE(cluster.Prepare(id).ok());
  for (const int id : {1, 3}) REQUIRE(cluster.Start(id).ok());
  cluster.executor().RunFor(absl::Seconds(3));
  CHECK(cluster.Leader() == 0);
  REQUIRE(cluster.Start(2).ok());
  CHECK(cluster.Propose(cluster.AwaitLeader(), {"2"}).value().epoch > backup.position.epoch + 1000);
  CHECK(ReasonOf(ProposeWithId(cluster, cluster.Leader(), {"1"}, {session, 1, 0}).status()) == Reason::kSessionExpired);
  for (const int id : {1, 2, 3}) {
    CHECK(cluster.Serves(id, 42));
    CHECK_FALSE(cluster.At(id).files.Exists("/data/pending-restore").value());
  }
}

TEST_CASE("Founding::kNever allows a restore", "[quorum][backup]") {
  BackupCluster cluster(3, GENERATE(false, true));
  REQUIRE(cluster.BackUp(2).ok());
  for (const int id : {1, 2, 3}) cluster.Destroy(id);
  cluster.adjust = [](QuorumOptions& options) { options.founding = Founding::kNever; };
  REQUIRE(cluster.Prepare(2).ok());
  cluster.StartAll();
  for (const int id : {1, 2, 3}) CHECK(cluster.Serves(id, 40));
}

TEST_CASE("A power failure at any step of a restore and its founding loses nothing", "[quorum][backup]") {
  BackupCluster cluster(1, GENERATE(false, true));
  REQUIRE(cluster.BackUp(1).ok());
  testing::SimFileSystem& files = cluster.At(1).files;
  bool crashed = true;
  for (uint64_t call = 1; crashed; ++call) {
    INFO("call " << call);
    cluster.Destroy(1);
    files.CrashAtCall(call, testing::CrashMoment::kAfter);
    const bool is_prepared = cluster.Prepare(1).ok();
    if (is_prepared && cluster.Start(1).ok()) cluster.executor().RunFor(absl::Milliseconds(100));
    crashed = files.crashed();
    files.DisarmCrash();
    cluster.Crash(1);
    if (!is_prepared) REQUIRE(cluster.Prepare(1) == absl::OkStatus());
    REQUIRE(cluster.Start(1) == absl::OkStatus());
    REQUIRE(cluster.Serves(1, 40));
  }
}

TEST_CASE("A truncated, damaged or foreign backup is refused, and changes nothing", "[quorum][backup]") {
  BackupCluster cluster(1, /*with_database=*/false);
  REQUIRE(cluster.BackUp(1).ok());
  testing::SimFileSystem& files = cluster.At(1).files;
  const auto refusal = [&](const std::string& name = "") {
    return Restore("/backup", {"/new", name, &files}).status();
  };
  CHECK(ReasonOf(refusal("another")) == Reason::kWrongCluster);
  for (const char* path : {"/backup/state", "/backup/manifest"}) {
    const std::string whole = files.Contents(path);
    for (size_t at = 0; at < whole.size(); ++at) {
      files.FlipBit(path, at * 8 + at % 8);
      REQUIRE_FALSE(refusal().ok());
      files.SetContents(path, whole.substr(0, at));
      REQUIRE_THAT(refusal().ToString(), matchers::Contains("truncated"));
      files.SetContents(path, whole);
    }
  }
  CHECK_FALSE(files.Exists("/new").value());
}

TEST_CASE("A backup leaves the log's reserve alone (M-101)", "[quorum][backup]") {
  BackupCluster cluster(1, /*with_database=*/false);
  testing::SimFileSystem& files = cluster.At(1).files;
  files.SetQuotaBytes(files.TotalBytes() + (1u << 20));
  CHECK(ReasonOf(cluster.BackUp(1).status()) == Reason::kDiskFull);
  files.SetQuotaBytes(UINT64_MAX);
  CHECK(cluster.BackUp(1).ok());
}

TEST_CASE("A backup isn't loaded under a log that began without it", "[quorum][backup]") {
  BackupCluster cluster(1, GENERATE(false, true));
  REQUIRE(cluster.BackUp(1, "/data/pending-restore").ok());
  cluster.Crash(1);
  CHECK_THAT(cluster.Start(1).ToString(), matchers::Contains("has begun a log without it"));
}

TEST_CASE("Whatever has survived refuses a restore", "[quorum][backup]") {
  BackupCluster cluster(3, /*with_database=*/true);
  REQUIRE(cluster.BackUp(1).ok());
  REQUIRE(cluster.Propose(cluster.Leader(), {"2"}).ok());
  REQUIRE(cluster.Serves(2, 42));
  const std::string newer = cluster.At(2).files.Contents("/database/commits");
  const auto put_database = [&](int id) {
    REQUIRE(cluster.At(id).files.CreateDirectories("/database").ok());
    REQUIRE(storage::WriteFile(&cluster.At(id).files, "/database/commits", newer).ok());
  };
  cluster.Destroy(1);
  REQUIRE(cluster.Prepare(1).ok());
  SECTION("a living quorum") {
    REQUIRE(cluster.Start(1).ok());
    CHECK_THAT(cluster.LaterComplaintOf(1), matchers::Contains("is prepared from a backup, but node"));
    CHECK(cluster.Serves(2, 42));
  }
  SECTION("its own database") {
    put_database(1);
    CHECK_THAT(cluster.Start(1).ToString(), matchers::Contains("its database has other data"));
  }
  SECTION("M-91: another member's database, or another backup") {
    REQUIRE(cluster.Serves(2, 42));
    REQUIRE(cluster.BackUp(2).ok());
    for (const int id : {2, 3}) cluster.Destroy(id);
    GENERATE(false, true) ? put_database(2) : cluster.Prepare(2).IgnoreError();
    cluster.StartAll();
    CHECK_THAT(cluster.LaterComplaintOf(1), matchers::Contains("doesn't restore its backup"));
    CHECK(cluster.Leader() == 0);
  }
  SECTION("a lone member of an earlier restore of the same backup") {
    const auto restore_all = [&] {
      for (const int id : {2, 3}) cluster.Destroy(id);
      cluster.StartAll();
      REQUIRE(cluster.Serves(2, 40));
    };
    restore_all();
    cluster.executor().RunFor(absl::Seconds(5));
    for (const int id : {1, 3}) cluster.Destroy(id);
    REQUIRE(cluster.Prepare(1).ok());
    for (const int id : {1, 3}) REQUIRE(cluster.Start(id).ok());
    CHECK_THAT(cluster.LaterComplaintOf(1), matchers::Contains("repeat the restore"));
    CHECK(cluster.Leader() == 0);
    cluster.Destroy(1);
    REQUIRE(cluster.Prepare(1).ok());
    restore_all();
  }
  SECTION("an interrupted restore") {
    REQUIRE(cluster.At(1).files.Remove("/data/pending-restore/manifest").ok());
    CHECK_THAT(cluster.Start(1).ToString(), matchers::Contains("Repeat the restore"));
    cluster.Kill(1);
    CHECK(cluster.Prepare(1).ok());
  }
}

TEST_CASE("A backup waits for a running checkpoint, and ends at its deadline or with its node", "[quorum][backup]") {
  BackupCluster cluster(1, /*with_database=*/true);
  std::vector<DiskStateMachine::Done> running;
  cluster.At(1).database->instead_of_checkpoint = [&](const std::string&, auto done) {
    running.push_back(std::move(done));
  };
  for (int n = 0; n < 2; ++n) CHECK(ReasonOf(cluster.BackUp(1).status()) == Reason::kDeadlineExceeded);
  CHECK(running.size() == 1);
  absl::Status result = absl::UnknownError("no answer");
  cluster.At(1).node->Backup("/backup", absl::Hours(1), [&](const auto& taken) { result = taken.status(); });
  CHECK(ReasonOf(cluster.BackUp(1, "/other").status()) == Reason::kInUse);
  if (GENERATE(false, true)) {
    cluster.Kill(1);
    CHECK(ReasonOf(result) == Reason::kShuttingDown);
  } else {
    cluster.At(1).database->instead_of_checkpoint = nullptr;
    running.clear();
    CHECK(cluster.Await([&] { return result.ok(); }));
  }
}

TEST_CASE("M-90: a founder that loses its existing state before any snapshot doesn't start", "[quorum][backup]") {
  BackupCluster cluster(1, GENERATE(false, true));
  cluster.Destroy(1);
  cluster.adjust = [](QuorumOptions& options) { options.existing_state = true; };
  cluster.At(1).files.SetHook([](const testing::FileCallInfo& call) {
    return call.path.ends_with(".checkpoint.tmp") ? absl::InternalError("no snapshot") : absl::OkStatus();
  });
  cluster.StartAll();
  REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"2"}).ok());
  cluster.Kill(1);
  REQUIRE(RemoveTree(&cluster.At(1).files, "/database").ok());
  if (!cluster.has_database) cluster.adjust = nullptr;
  CHECK_THAT(cluster.Start(1).ToString(), matchers::Contains("began with existing data"));
}

TEST_CASE("M-96: a rejoining member sets its database aside as a backup", "[quorum][backup]") {
  BackupCluster cluster(3, /*with_database=*/true);
  for (int round = 0; round < 2; ++round) {
    ProposeOnes(cluster, cluster.Leader(), 1);
    REQUIRE(cluster.Read(1).ok());
    REQUIRE(cluster.TakeSnapshot(1).ok());
  }
  for (const int id : {1, 2, 3}) cluster.Kill(id);
  const auto storage_of = [&](int id) {
    return FileStorageOptions{.path = "/data", .segment_bytes = cluster.segment_bytes, .files = &cluster.At(id).files};
  };
  REQUIRE(RejoinQuorum(storage_of(2), FormNewQuorum(storage_of(1)).value()).ok());
  for (const int id : {1, 2}) REQUIRE(cluster.Start(id).ok());
  CHECK(cluster.Serves(2, 42));
  testing::SimFileSystem& files = cluster.At(2).files;
  CHECK(VerifyBackup("/checkpoints/" + files.List("/checkpoints").value().front(), &files).ok());
}

TEST_CASE("M-95: a sole member starts over a damaged record only if its database has it", "[quorum][backup]") {
  BackupCluster cluster(1, /*with_database=*/true);
  cluster.adjust = [](QuorumOptions& options) {
    if (options.self.id == NodeId(1)) options.bootstrap_servers.clear();
  };
  REQUIRE(cluster.Start(cluster.AddMember()).ok());
  testing::SimFileSystem& files = cluster.At(1).files;
  const std::string older = files.Contents("/database/commits");
  const SessionId session = OpenSessionAt(cluster, 1).value();
  REQUIRE(ProposeWithId(cluster, 1, {"777000"}, {session, 1, 0}).ok());
  ProposeOnes(cluster, 1, 2);
  REQUIRE(cluster.Serves(2, 777042));
  cluster.Kill(1);
  const std::string segment = "/data/" + storage::SegmentName(Offset(0));
  std::string bytes = files.Contents(segment);
  const size_t length = GENERATE(1, 60);
  files.SetContents(segment, bytes.replace(bytes.find("777000") + 1 - length, length, length, '6'));
  if (GENERATE(false, true)) {
    files.SetContents("/database/commits", older);
    CHECK(ReasonOf(cluster.Start(1)) == Reason::kCorruption);
    return;
  }
  REQUIRE(cluster.Start(1) == absl::OkStatus());
  cluster.Crash(1);
  REQUIRE(cluster.Start(1) == absl::OkStatus());
  CHECK(ReasonOf(ProposeWithId(cluster, cluster.AwaitLeader(), {"5"}, {session, 2, 0}).status()) ==
        Reason::kSessionExpired);
  ProposeOnes(cluster, 1, 1);
  for (const int id : {1, 2}) CHECK(cluster.Serves(id, 777043));
}

TEST_CASE("M-93: a snapshot's lineage tells a prefix of its log from another log", "[quorum][backup]") {
  raft::Lineage written, lineage;
  written.Append({Epoch(2), Offset(10), 0xabc1234}, 3);
  written.Append({Epoch(4), Offset(20), 7}, 3);
  CHECK(lineage.TakeFrom(written.AddTo({}, Offset(30))).removed.empty());
  const auto parts = [&](int epoch, int end, uint32_t fingerprint) {
    return lineage.FindDivergence({Epoch(epoch), Offset(end)}, fingerprint);
  };
  CHECK_FALSE(parts(0, 0, 0).has_value());
  CHECK_FALSE(parts(1, 10, 9).has_value());
  CHECK_FALSE(parts(2, 20, 0xabc1234).has_value());
  CHECK(parts(1, 11, 9) == LogPosition{Epoch(1), Offset(10)});
  CHECK(parts(2, 15, 9).value().epoch == Epoch(1));
  CHECK(parts(3, 15, 0).value().epoch == Epoch(2));
}

}  // namespace

}  // namespace quorate::quorum
