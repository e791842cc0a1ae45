// The comparisons that nobody asks for: after a start, before a copy or a backup, and daily.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/snapshot_support.h"
#include "support/catch.h"

namespace quorate::quorum::routine_comparisons_test {
namespace {

// Each member's database is an Adder, and both its digests are the sum. Member 1 leads.
struct ComparedCluster : QuorumCluster {
  ComparedCluster() : QuorumCluster(3) {
    segment_bytes = 16u << 10;
    adjust = [this](QuorumOptions& options) {
      options.level_max = level_max;
      options.digest = [this, id = options.self.id.value()] {
        ++own_digests;
        return absl::StrCat(At(id).machine->sum + (own_digest_sees_changes ? changes[id] : 0));
      };
    };
    adjust_dependencies = [this](Member& member, QuorumDependencies& dependencies) {
      const int id = member.key.id.value();
      member.database = std::make_unique<testing::simulator::SimulatedDatabase>(member.machine.get(), &member.files,
                                                                                "/database", [] { return Offset(); });
      member.database->database_digest = [this, id]() -> absl::StatusOr<DeferredAnswer> {
        ++views[id];
        return [sum = At(id).machine->sum + changes[id]] { return absl::StrCat(sum); };
      };
      dependencies.state_machine = nullptr;
      dependencies.disk_state_machine = member.database.get();
      dependencies.checkpoint_directory = "/checkpoints";
      dependencies.files = &member.files;
    };
  }
  ~ComparedCluster() {
    for (int id = 1; id <= size(); ++id) {
      At(id).threads.LetGo();
      At(id).node.reset();
    }
  }

  void Found() {
    StartAll();
    REQUIRE(Transfer(AwaitLeader(), NodeId(1)).ok());
    REQUIRE(Await([this] { return Leader() == 1; }));
    ProposeOnes(*this, 1, 5);
    executor().RunFor(absl::Seconds(30));
    views.clear();
  }
  void Restart(int id) {
    Crash(id);
    REQUIRE(Start(id).ok());
  }
  // Member 3 then needs a copy.
  void LeaveThirdBehind() {
    Crash(3);
    for (int round = 0; round < 3; ++round) {
      ProposeOnes(*this, 1, 2);
      REQUIRE(Read(2).ok());
      for (const int id : {1, 2}) REQUIRE(TakeSnapshot(id).ok());
    }
  }
  bool Has(int id, const std::string& problem) {
    return std::ranges::count(At(id).node->Describe().problems, problem, &HealthProblem::kind) > 0;
  }
  bool IsReady(int id) { return At(id).node->Describe().not_ready.empty(); }
  absl::StatusOr<BackupInfo> Backup(int id) {
    std::optional<absl::StatusOr<BackupInfo>> result;
    At(id).node->Backup("/backup", absl::Minutes(1),
                        [&](absl::StatusOr<BackupInfo> info) { result = std::move(info); });
    REQUIRE(Await([&] { return result.has_value(); }, absl::Minutes(2)));
    return result.value_or(absl::UnknownError("no result"));
  }

  int level_max = kQuorumLevelMax;
  std::map<int, int64_t> changes;  // of a member's data, which no record has made
  bool own_digest_sees_changes = true;
  std::map<int, int> views;
  int own_digests = 0;
};

TEST_CASE_METHOD(ComparedCluster, "A member that starts with changed data is found unasked", "[routine]") {
  Found();
  const int id = GENERATE(1, 3);
  changes[id] = 1;
  Restart(id);
  CHECK(Await([&] { return Has(id, "replica_unsound"); }));
  CHECK_FALSE(Read(id).ok());
  CHECK(Await([this] { return IsReady(2); }));
}

TEST_CASE_METHOD(ComparedCluster, "Members that start together compare once, and only from views", "[routine]") {
  Found();
  CrashAll();
  StartAll();
  executor().RunFor(absl::Minutes(2));
  CHECK(views == std::map<int, int>{{1, 1}, {2, 1}, {3, 1}});
  CHECK(own_digests == 0);
}

TEST_CASE_METHOD(ComparedCluster, "A start's comparison holds up no write, readiness or request", "[routine]") {
  Found();
  At(3).threads.Keep("quorate-reader");
  Restart(3);
  REQUIRE(Await([this] { return views[3] > 0; }));
  CHECK(IsReady(3));
  CHECK(Propose(1, {"1"}).ok());
  CHECK(Read(3).ok());
  std::optional<absl::StatusOr<ReplicaComparison>> compared;
  At(3).node->CompareReplicas(absl::Seconds(6), [&](absl::StatusOr<ReplicaComparison> result) { compared = result; });
  REQUIRE(Await([&] { return compared.has_value(); }));
  CHECK(compared.value_or(absl::UnknownError("")).value().AllAgree());
}

TEST_CASE_METHOD(ComparedCluster, "A start's comparison is repeated until a majority has taken part", "[routine]") {
  Found();
  Crash(2);
  changes[3] = 1;
  Restart(3);
  CHECK(Await([this] { return Has(3, "replica_differs"); }));
  CHECK_FALSE(Has(1, "replica_unsound"));
  CHECK_FALSE(Has(3, "replica_unsound"));
  REQUIRE(Start(2).ok());
  CHECK(Await([this] { return Has(3, "replica_unsound") && !Has(1, "replica_differs"); }));
}

TEST_CASE_METHOD(ComparedCluster, "Data that the application's digest leaves out make no member unsound", "[routine]") {
  Found();
  own_digest_sees_changes = false;
  changes[3] = 1;
  Restart(3);
  REQUIRE(Await([this] { return own_digests == 3; }));
  executor().RunFor(absl::Minutes(1));
  CHECK(At(3).node->Describe().problems.empty());
  CHECK(own_digests == 3);
}

TEST_CASE_METHOD(ComparedCluster, "The replicas are compared daily", "[routine]") {
  Found();
  changes[2] = 1;
  clock().Advance(absl::Hours(23));
  executor().RunFor(absl::Seconds(10));
  CHECK(views.empty());
  clock().Advance(absl::Hours(1));
  CHECK(Await([this] { return Has(2, "replica_unsound"); }));
}

TEST_CASE_METHOD(ComparedCluster, "A backup is compared first", "[routine]") {
  Found();
  const int id = GENERATE(1, 2);
  if (GENERATE(false, true)) Crash(3);
  CHECK(Backup(id).value().is_confirmed);
  CHECK(VerifyBackup("/backup", &At(id).files).value().is_confirmed);
}

TEST_CASE_METHOD(ComparedCluster, "Changed data reach no backup", "[routine]") {
  Found();
  const int id = GENERATE(1, 2);
  changes[id] = 1;
  CHECK_THAT(Backup(id).status().ToString(), matchers::Contains("gives no copy"));
}

TEST_CASE_METHOD(ComparedCluster, "A backup that no majority confirms proceeds, and says so", "[routine]") {
  const bool holds_level = GENERATE(false, true);
  if (holds_level) level_max = 6;
  Found();
  for (const int id : {2, 3}) At(id).threads.Keep("quorate-reader");
  CHECK_FALSE(Backup(1).value().is_confirmed);
  CHECK_FALSE(VerifyBackup("/backup", &At(1).files).value().is_confirmed);
  CHECK(CountLogged(1, "event=state_unconfirmed") == 1);
  CHECK(views.empty() == holds_level);
}

TEST_CASE_METHOD(ComparedCluster, "A leader with changed data gives no copy", "[routine]") {
  Found();
  changes[1] = 1;
  for (int round = 0; round < 3; ++round) {
    ProposeOnes(*this, 1, 2);
    for (const int id : {1, 2, 3}) REQUIRE((Read(id).ok() && TakeSnapshot(id).ok()));
  }
  const int joiner = AddMember();
  REQUIRE(Start(joiner).ok());
  CHECK(Await([&] { return At(joiner).machine->sum == 11; }));
  CHECK(Has(1, "replica_unsound"));
  CHECK(CountLogged(1, "event=checkpoint_made") == 0);
}

TEST_CASE_METHOD(ComparedCluster, "No copy decides between two members that differ, but each can be backed up",
                 "[routine]") {
  Found();
  LeaveThirdBehind();
  changes[1] = 1;
  REQUIRE(Start(3).ok());
  REQUIRE(Await([this] { return Has(1, "checkpoint_failing") && Has(2, "replica_differs"); }));
  executor().RunFor(absl::Minutes(2));
  CHECK(At(3).machine->sum < 11);
  CHECK(Propose(AwaitLeader(), {"0"}).ok());
  CHECK_FALSE(Backup(2).value().is_confirmed);
  // The operator sides with member 2.
  Crash(1);
  Restart(2);
  CHECK(Await([this] { return At(3).machine->sum == 11; }));
}

TEST_CASE_METHOD(ComparedCluster, "A copy waits neither for its receiver nor for a lost majority", "[routine]") {
  Found();
  LeaveThirdBehind();
  const bool has_majority = GENERATE(true, false);
  REQUIRE(Start(3).ok());
  if (!has_majority) Crash(2);
  CHECK(Await([this] { return At(3).machine->sum == 11; }, absl::Seconds(4)));
  CHECK(views[1] == (has_majority ? 1 : 0));
  CHECK(CountLogged(1, "event=state_unconfirmed") == (has_majority ? 0 : 1));
}

}  // namespace
}  // namespace quorate::quorum::routine_comparisons_test
