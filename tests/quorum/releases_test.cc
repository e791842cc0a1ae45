// An application's releases on whole nodes: migrations, named versions, rollbacks and refused records.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/restated.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/session_support.h"
#include "quorum/snapshot_support.h"
#include "quorum/state/refusals.h"
#include "quorum/state/state_versions.h"
#include "quorum/state/trial_order.h"
#include "storage/identity_files.h"
#include "storage/layout.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

struct TestRelease {
  std::vector<std::string> migrations = {};
  int32_t host_version = 0;
  int32_t migrations_max = INT32_MAX;
  std::string library = "Adder 1";
  std::string refuses = "-1";  // as a record or as a migration
  bool is_plain = false;
  bool keeps_log = false;
  bool works_unmigrated = false;
  const bool* has_room = nullptr;  // null: always
  std::function<void()> during_migration = {};
  std::map<std::string, std::string> settings = {};
  const uint64_t* trial_room = nullptr;  // if it is set, a trial of a record needs so many bytes as its number says
};

// A migration is a number, like a record. So the list of applied numbers shows what ran, and in which order.
class MigratingAdder final : public DiskStateMachine {
 public:
  MigratingAdder(QuorumCluster::Member& member, TestRelease release)
      : adder_(*member.machine),
        release_(std::move(release)),
        database_(&adder_, &member.files, "/database", [] { return Offset(); }) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    is_committed_ = false;
    absl::Status status;
    for (const CommittedRecord& record : records) {
      if (record.data == release_.refuses) *record.refusal = absl::OutOfRangeError("no debts");
      if (record.refusal->ok()) status.Update(database_.Apply({record}));
    }
    return status;
  }
  absl::Status ApplyLoggedMigration(const LoggedMigration& migration) override {
    CHECK(is_committed_);
    CHECK(migration.time > absl::InfinitePast());
    if (release_.during_migration) release_.during_migration();
    return Apply({{migration.offset, Epoch(), migration.text, nullptr, migration.time, migration.refusal}});
  }
  [[nodiscard]] DatabaseProgram DescribeDatabaseProgram() const override {
    return {release_.migrations, release_.library, release_.works_unmigrated};
  }
  absl::Status CheckRoomForMigration(int32_t) override {
    return release_.has_room == nullptr || *release_.has_room ? absl::OkStatus() : absl::ResourceExhaustedError("1 MB");
  }
  [[nodiscard]] bool has_trials() const override { return release_.trial_room != nullptr; }
  absl::StatusOr<TrialResult> TryRecords(absl::Span<const CommittedRecord> records,
                                         const TrialLimits& limits) override {
    if (std::stoull(std::string(records.front().data)) <= limits.bytes_max) return TrialResult();
    return TrialResult{true, absl::ResourceExhaustedError(absl::StrCat("at most ", limits.bytes_max))};
  }
  uint64_t MeasureDatabaseRoom() override { return *release_.trial_room; }
  absl::Status ApplyLoggedKey(Offset /*offset*/, absl::string_view /*key*/) override { return absl::OkStatus(); }
  absl::StatusOr<std::string> DigestForComparison() override { return absl::StrCat(adder_.sum); }
  absl::StatusOr<OpenedDatabase> Open() override {
    absl::StatusOr<OpenedDatabase> opened = database_.Open();
    if (opened.ok()) opened->settings = release_.settings;
    return opened;
  }
  absl::Status Commit(absl::string_view note) override {
    is_committed_ = true;
    return database_.Commit(note);
  }
  void OnLeadership(const Leadership& leadership) override { adder_.OnLeadership(leadership); }
  absl::Status Sync() override { return database_.Sync(); }
  void Checkpoint(const std::string& directory, Done done) override {
    database_.Checkpoint(directory, std::move(done));
  }
  absl::Status Install(const std::string& directory) override { return database_.Install(directory); }

 private:
  Adder& adder_;
  const TestRelease release_;
  testing::simulator::SimulatedDatabase database_;
  bool is_committed_ = true;
};

class ReleasesCluster : public QuorumCluster {
 public:
  explicit ReleasesCluster(const TestRelease& first, int voters = 3, uint64_t seed = 1) : QuorumCluster(voters, seed) {
    segment_bytes = 16u << 10;
    for (int id = 1; id <= voters; ++id) REQUIRE(Run(id, first) == absl::OkStatus());
  }
  ~ReleasesCluster() {
    for (int id = 1; id <= size(); ++id) At(id).node.reset();
  }

  absl::Status Run(int id, const TestRelease& release) {
    if (At(id).node != nullptr) Crash(id);
    adjust = [release](QuorumOptions& options) {
      options.founding = Founding::kAll;
      options.host_version = release.host_version;
      options.migrations_max = release.migrations_max;
      if (release.keeps_log) options.snapshots.log_bytes = 0;
    };
    adjust_dependencies = [this, id, release](Member& member, QuorumDependencies& dependencies) {
      dependencies.files = &member.files;
      if (release.is_plain) return;
      databases_[id] = std::make_unique<MigratingAdder>(member, release);
      dependencies.state_machine = nullptr;
      dependencies.disk_state_machine = databases_[id].get();
      dependencies.checkpoint_directory = "/checkpoints";
    };
    return Start(id);
  }
  void Roll(const TestRelease& release, const std::vector<int>& ids = {1, 2, 3}) {
    for (const int id : ids) {
      REQUIRE(Run(id, release) == absl::OkStatus());
      REQUIRE(Await([&] { return At(id).node->Describe().not_ready.empty(); }));
    }
  }
  // Why the release doesn't start, or stops.
  std::string RefusalOf(int id, const TestRelease& release) {
    absl::Status refusal = Run(id, release);
    if (refusal.ok() && Await([&] { return !At(id).fault.ok(); })) refusal = At(id).fault;
    CHECK(ReasonOf(refusal) == Reason::kUnsupportedVersion);
    return std::string(refusal.message());
  }

  template <typename Result, typename Begin>
  absl::StatusOr<Result> Call(Begin begin) {
    std::optional<absl::StatusOr<Result>> result;
    begin([&](absl::StatusOr<Result> ended) { result = std::move(ended); });
    REQUIRE(Await([&] { return result.has_value(); }));
    return result.value_or(absl::UnknownError("no result"));
  }
  absl::Status Write(int id, const std::string& record, int32_t version = 0) {
    return Call<Proposed>([&](auto done) { At(id).node->Write({.records = {record}, .host_version = version}, done); })
        .status();
  }
  ReplicaComparison Compare() {
    return Call<ReplicaComparison>([&](auto done) { At(1).node->CompareReplicas(absl::Seconds(5), done); }).value();
  }

  // The sum after all that is due has had its time.
  int64_t LaterSum(int id = 1) {
    executor().RunFor(absl::Seconds(7));
    return At(id).machine->sum;
  }
  bool Reports(int id, const std::string& kind) {
    return std::ranges::count(At(id).node->Describe().problems, kind, &HealthProblem::kind) > 0;
  }
  void Wipe(int id) {
    Crash(id);
    ReformatDisk(id);
  }
  void TrimLogs() {
    for (int round = 0; round < 2 * size(); ++round) {
      REQUIRE(Write(round % size() + 1, "0").ok());
      REQUIRE(TakeSnapshot(round % size() + 1).ok());
    }
  }
  // Leaves all members empty, and the first one prepared from its backup.
  BackupInfo BackUpAndRestore() {
    testing::SimFileSystem& files = At(1).files;
    const BackupInfo info =
        Call<BackupInfo>([&](auto done) { At(1).node->Backup("/backup", absl::Seconds(5), done); }).value();
    const std::string manifest = files.Contents("/backup/manifest"), state = files.Contents("/backup/state");
    for (int id = 1; id <= size(); ++id) Wipe(id);
    REQUIRE(files.CreateDirectories("/backup").ok());
    REQUIRE(storage::ReplaceFile(&files, "/backup", "manifest", manifest).ok());
    REQUIRE(storage::ReplaceFile(&files, "/backup", "state", state).ok());
    REQUIRE(Restore("/backup", {.path = "/data", .files = &files}).value() == info);
    return info;
  }

 private:
  std::map<int, std::unique_ptr<MigratingAdder>> databases_;
};

TEST_CASE("M-240: a program below a named version stops, whatever it starts from", "[quorum][releases]") {
  const bool is_plain = GENERATE(true, false);
  const TestRelease first{.host_version = 1, .is_plain = is_plain}, second{.host_version = 2, .is_plain = is_plain};
  const auto too_old = matchers::Contains("needs host_version 2, and this program has 1");
  ReleasesCluster cluster(second);
  REQUIRE(cluster.Write(1, "1", 1).ok());
  cluster.Roll(first, {3});
  CHECK(ReasonOf(cluster.Write(1, "10", 2)) == Reason::kUnsupportedVersion);
  cluster.Roll(second, {3});
  REQUIRE(cluster.Write(1, "10", 2).ok());

  cluster.Wipe(3);
  CHECK_THAT(cluster.RefusalOf(3, first), too_old);  // the log
  CHECK(cluster.At(3).machine->sum == 1);
  cluster.Roll(second, {3});
  cluster.TrimLogs();
  CHECK_THAT(cluster.RefusalOf(3, first), too_old);  // its own snapshot or database
  cluster.Wipe(3);
  CHECK_THAT(cluster.RefusalOf(3, first), too_old);  // the leader's
  CHECK(cluster.At(3).machine->sum == 0);
  cluster.Roll(second, {3});
  CHECK(cluster.At(3).machine->sum == 11);

  CHECK(cluster.BackUpAndRestore().host_version == 2);
  CHECK_THAT(cluster.RefusalOf(1, first), too_old);
  CHECK(cluster.At(1).machine->sum == 0);
  for (const int id : {1, 2}) REQUIRE(cluster.Run(id, second).ok());
  CHECK_THAT(cluster.RefusalOf(3, first), too_old);  // the restored quorum's
  CHECK(cluster.LaterSum(2) == 11);
}

TEST_CASE("M-242: a new or restored quorum serves only after its migrations", "[quorum][releases]") {
  const bool works_unmigrated = GENERATE(false, true);
  ReleasesCluster cluster({.migrations = {"100", "200"}, .works_unmigrated = works_unmigrated}, GENERATE(1, 3));
  int64_t first_read = 0;
  cluster.At(1).node->ReadBarrier(absl::Seconds(5), [&](const auto&) { first_read = cluster.At(1).machine->sum; });
  REQUIRE(cluster.Write(1, "1").ok());
  CHECK(cluster.BackUpAndRestore().migrations == 2);
  CHECK(first_read >= 300);
  CHECK_THAT(cluster.RefusalOf(1, {{"100"}}), matchers::Contains("the backup needs migration 2"));
  for (int id = 1; id <= cluster.size(); ++id) REQUIRE(cluster.Run(id, {{"100", "200", "400"}}).ok());
  REQUIRE(cluster.Write(1, "2") == absl::OkStatus());
  CHECK(cluster.At(1).machine->applied == std::vector<std::string>{"100", "200", "1", "400", "2"});
}

TEST_CASE("A quorum that begins in the middle of a roll serves with the common migrations", "[quorum][releases]") {
  ReleasesCluster cluster({{"100", "200"}});
  cluster.Roll({{"100"}}, {GENERATE(1, 2, 3)});
  CHECK(cluster.Write(1, "1").ok());
  CHECK(cluster.LaterSum() == 101);
}

TEST_CASE("M-241: a new quorum runs its migrations without a voter that is lost", "[quorum][releases]") {
  ReleasesCluster cluster({{"100", "200"}});
  int leader = 0;
  REQUIRE(cluster.Await([&] {
    for (const int id : {1, 2, 3}) leader = cluster.At(id).node->Describe().role == ReplicaRole::kLeader ? id : leader;
    return leader != 0;
  }));
  const int lost = leader % 3 + 1;
  cluster.Crash(lost);
  cluster.executor().RunFor(absl::Seconds(1));
  REQUIRE(cluster.At(leader).machine->sum == 0);
  CHECK(cluster.LaterSum(leader) == 300);
  CHECK(cluster.Write(leader, "1").ok());
  CHECK_THAT(cluster.RefusalOf(lost, {{"100"}}), matchers::Contains("needs migration 2, and this program has 1"));
}

TEST_CASE("A new quorum whose migration fails says so, and takes no write", "[quorum][releases]") {
  ReleasesCluster cluster({{"-1"}});
  CHECK_THAT(cluster.Write(1, "1").ToString(), matchers::Contains("migration 1: it has failed: no debts"));
  for (const int id : {1, 2, 3}) {
    CHECK_THAT(cluster.At(id).node->Describe().not_ready, matchers::Contains("no debts"));
    REQUIRE(cluster.Run(id, {{"100"}}).ok());
    CHECK(cluster.Write(1, "1").ok() == (id == 3));
  }
  CHECK(cluster.LaterSum() == 101);
}

TEST_CASE("M-241: a migration waits for every voter, and ends the time for a rollback", "[quorum][releases]") {
  const TestRelease first{{"100"}}, second{{"100", "200"}};
  ReleasesCluster cluster(first);
  REQUIRE(cluster.Read(1).ok());
  cluster.Roll(second, {1, 2});
  for (const TestRelease& last :
       {TestRelease{.migrations = second.migrations, .migrations_max = 1}, first, TestRelease{{"100", "201"}}}) {
    cluster.Roll(last, {3});
    CHECK(cluster.LaterSum() == 100);
    CHECK(cluster.Reports(cluster.AwaitLeader(), "migration_blocked") == (last.migrations.back() == "201"));
  }
  cluster.Crash(3);
  CHECK(cluster.LaterSum() == 100);
  CHECK(cluster.Write(1, "1").ok());

  // The node has no seat between the removal of its old disk and the addition of its new one.
  const std::vector<Voter> listed = cluster.At(3).initial_voters;
  cluster.ReplaceDisk(3);
  cluster.At(3).initial_voters = listed;
  for (Voter& voter : cluster.At(3).initial_voters) voter.key.directory = {};
  REQUIRE(cluster.Run(3, first).ok());
  const int leader = cluster.AwaitLeader();
  REQUIRE(cluster.Await([&] { return VotersOf(cluster, leader).size() == 2; }));
  cluster.Crash(3);
  CHECK(cluster.LaterSum() == 101);
  REQUIRE(VotersOf(cluster, leader).size() == 2);

  cluster.Roll(second, {3});
  CHECK(cluster.LaterSum(3) == 301);
  CHECK_THAT(cluster.RefusalOf(3, first), matchers::Contains("needs migration 2, and this program has 1"));
  CHECK_THAT(cluster.RefusalOf(3, {{"100", "201"}}), matchers::Contains("undo the edit"));
  cluster.Roll(second, {3});
  CHECK(cluster.Compare().AllAgree());
}

TEST_CASE("A member that holds a migration says so, whether it leads or not", "[quorum][releases]") {
  const int holder = GENERATE(1, 2, 3);
  ReleasesCluster cluster({.migrations = {"100"}, .migrations_max = 1});
  REQUIRE(cluster.LaterSum() == 100);
  CHECK_FALSE(cluster.Reports(holder, "migration_held"));
  for (const int id : {1, 2, 3})
    cluster.Roll({.migrations = {"100", "200"}, .migrations_max = id == holder ? 1 : INT32_MAX}, {id});
  CHECK(cluster.LaterSum() == 100);
  for (const int id : {1, 2, 3}) CHECK(cluster.Reports(id, "migration_held") == (id == holder));
  CHECK(cluster.CountLogged(holder, absl::StrCat("node ", holder, " holds migration 2")) > 0);
  cluster.Roll({{"100", "200"}}, {holder});
  CHECK(cluster.LaterSum() == 300);
  CHECK_FALSE(cluster.Reports(holder, "migration_held"));
}

TEST_CASE("A voter that lacks the room holds a migration until it has it", "[quorum][releases]") {
  const int cramped = GENERATE(1, 2, 3);
  bool has_room = false;
  ReleasesCluster cluster({{"100"}});
  REQUIRE(cluster.Write(1, "1").ok());
  for (const int id : {1, 2, 3})
    cluster.Roll({.migrations = {"100", "200"}, .has_room = id == cramped ? &has_room : nullptr}, {id});
  CHECK(cluster.LaterSum() == 101);
  CHECK(cluster.Write(cramped, "1").ok());
  const int leader = cluster.AwaitLeader();
  CHECK(cluster.Reports(leader, "migration_blocked"));
  CHECK(cluster.CountLogged(leader, absl::StrCat("node ", cramped, " lacks the room for it: 1 MB")) > 0);
  has_room = true;
  CHECK(cluster.LaterSum() == 302);
  for (const int id : {1, 2, 3}) CHECK(cluster.At(id).node->Describe().problems.empty());
}

TEST_CASE("A new quorum that holds its first migration serves only if it has a schema", "[quorum][releases]") {
  const bool has_schema = GENERATE(false, true);
  ReleasesCluster cluster({.migrations = {"100"}, .migrations_max = 0, .works_unmigrated = has_schema});
  for (const int id : {1, 2}) REQUIRE(cluster.Run(id, {.migrations = {"100"}, .works_unmigrated = has_schema}).ok());
  REQUIRE(cluster.LaterSum() == 0);
  for (const int id : {1, 2, 3}) {
    CHECK(absl::StrContains(cluster.At(id).node->Describe().not_ready, "holds it with migrations_max") != has_schema);
    CHECK(cluster.Write(id, "1").ok() == has_schema);
  }
  cluster.Roll({{"100"}}, {3});
  CHECK(cluster.LaterSum() == (has_schema ? 103 : 100));
}

TEST_CASE("A restored quorum serves while it holds its first migration", "[quorum][releases]") {
  ReleasesCluster cluster(TestRelease{});
  REQUIRE(cluster.Write(1, "1").ok());
  cluster.BackUpAndRestore();
  for (const int id : {1, 2, 3}) REQUIRE(cluster.Run(id, {.migrations = {"100"}, .migrations_max = 0}).ok());
  CHECK(cluster.LaterSum() == 1);
  for (const int id : {1, 2, 3}) CHECK(cluster.Read(id).ok());
}

TEST_CASE("The remedy for a long call warns against restarting a migration", "[quorum][releases]") {
  CHECK_THAT(MakeProblem(GENERATE("apply_stalled", "apply_hangs"), "").remedy, matchers::Contains("is a migration"));
}

TEST_CASE("A sole voter leaves no refusal for newcomers to judge again", "[quorum][releases]") {
  ReleasesCluster cluster({{"100"}}, 1);
  REQUIRE(cluster.Write(1, "1").ok());
  REQUIRE(cluster.LaterSum() == 101);
  const Offset refused = cluster.At(1).node->Describe().high_watermark;
  CHECK(cluster.At(1).node->Describe().log_start == Offset(0));
  REQUIRE_FALSE(cluster.Write(1, "-1").ok());
  CHECK(cluster.Await([&] { return cluster.At(1).node->Describe().log_start > refused; }));
}

TEST_CASE("A failed migration is reported, tried once, and replayed by other programs", "[quorum][releases]") {
  const TestRelease first{.migrations = {"100"}, .keeps_log = true},
      broken{.migrations = {"100", "-1"}, .keeps_log = true};
  ReleasesCluster cluster(first);
  REQUIRE(cluster.Write(1, "1").ok());
  for (int round = 0; round < 2; ++round) {
    cluster.Roll(broken);
    CHECK(cluster.LaterSum() == 101);
  }
  int attempts = 0;
  for (const int id : {1, 2, 3}) {
    CHECK(cluster.Reports(id, "migration_failed"));
    attempts += cluster.CountLogged(id, "event=migration_proposed number=2");
  }
  CHECK(attempts == 1);
  CHECK(cluster.Write(1, "1").ok());
  cluster.Wipe(3);
  cluster.Roll(first, {3});
  cluster.Wipe(2);
  cluster.Roll({{"100", "200"}}, {2, 1, 3});
  CHECK(cluster.LaterSum(2) == 302);
  CHECK(cluster.Compare().AllAgree());
  for (const int id : {1, 2, 3}) CHECK(cluster.At(id).node->Describe().problems.empty());
}

TEST_CASE("An empty member doesn't judge an old refusal again", "[quorum][releases]") {
  ReleasesCluster cluster({{"100"}});
  REQUIRE(cluster.Write(1, "1").ok());
  GENERATE(false, true) ? cluster.Roll({{"100", "-1"}}) : cluster.Write(1, "-1").IgnoreError();
  REQUIRE(cluster.LaterSum() == 101);
  cluster.Wipe(3);
  cluster.Roll({.migrations = {"100"}, .refuses = "nothing"}, {3});
  CHECK(cluster.LaterSum(3) == 101);
  CHECK(cluster.Compare().AllAgree());
}

TEST_CASE("A refusal reaches its caller, also at a repetition after a restart", "[quorum][releases]") {
  ReleasesCluster cluster({{"100"}});
  const StatusDetail refused{.reason = Reason::kRefused, .outcome = Outcome::kNotApplied};
  for (const int id : {1, 2, 3})
    CHECK(cluster.Write(id, "-1") == MakeRefusal(absl::StatusCode::kOutOfRange, refused, "no debts"));
  const SessionId session = OpenSessionAt(cluster, cluster.AwaitLeader()).value();
  for (int attempt = 0; attempt < 2; ++attempt) {
    const Proposed both = ProposeWithId(cluster, cluster.AwaitLeader(), {"-1", "1"}, {session, 1, 0}).value();
    CHECK(ResultOrRefusal(both.results.at(0)).status().message() == "no debts");
    CHECK(ResultOrRefusal(both.results.at(1)).value() == "101");
    std::string lookalike = both.results.at(0);
    EncodeRefusal(absl::OkStatus(), kQuorumLevelMax, &lookalike);
    CHECK(ResultOrRefusal(lookalike).value() == both.results.at(0));
    cluster.Roll({{"100"}});
  }
}

TEST_CASE("M-243: a member that refuses other records or migrations is found unasked", "[quorum][releases]") {
  const bool in_migration = GENERATE(false, true);
  const TestRelease usual{{"100", in_migration ? "0" : "200"}};
  ReleasesCluster cluster(usual);
  cluster.Roll({.migrations = {"100"}, .library = "Adder 2"}, {3});
  REQUIRE(cluster.Write(1, "1").ok());
  for (const int id : {1, 2, 3}) CHECK(cluster.Await([&] { return cluster.Reports(id, "releases_differ"); }));
  REQUIRE(cluster.Run(3, {.migrations = usual.migrations, .refuses = "0"}).ok());
  if (!in_migration) cluster.Write(1, "0").IgnoreError();  // the result depends on who leads
  CHECK(cluster.Await([&] { return cluster.Reports(3, "replica_unsound"); }));
  CHECK(cluster.Compare().Differing() == std::vector{NodeId(3)});
  cluster.Wipe(3);
  cluster.Roll(usual, {3});
  CHECK(cluster.LaterSum(3) == (in_migration ? 101 : 301));
  for (const int id : {1, 2, 3}) CHECK(cluster.At(id).node->Describe().problems.empty());
}

TEST_CASE("Health names the voters whose databases have other settings", "[quorum][releases]") {
  TestRelease usual{.migrations = {"100"}, .settings = {{"rounding", "up"}}};
  // With so many, the one that differs can't be named.
  const bool has_many = GENERATE(false, true);
  for (int i = 0; has_many && i < 2000; ++i) usual.settings[absl::StrCat("function ", i)] = "registered";
  TestRelease other = usual;
  other.settings["rounding"] = "down";
  ReleasesCluster cluster(usual);
  const auto report = [&](int id) {
    for (const auto& problem : cluster.At(id).node->Describe().problems) {
      if (problem.kind == "settings_differ") return problem.message;
    }
    return std::string();
  };
  cluster.Roll(other, {3});
  REQUIRE(cluster.Write(1, "1").ok());
  for (const int id : {1, 2, 3}) CHECK(cluster.Await([&] { return !report(id).empty(); }));
  CHECK(report(1).starts_with(has_many ? "node 1 has other settings than node 3: the checksum"
                                       : "node 1 has other settings than node 3: rounding is up here, and down there"));
  // A member that doesn't tell, as one of release 1.0, counts as equal.
  cluster.Roll(GENERATE(false, true) ? usual : TestRelease{{"100"}}, {3});
  for (const int id : {1, 2, 3}) CHECK(cluster.Await([&] { return report(id).empty(); }));
}

TEST_CASE("Under random rolls, rollbacks and power failures, each migration applies once", "[quorum][releases][slow]") {
  const int seed = GENERATE(1, 2, 3, 4, 5, 6, 7, 8);
  INFO("seed " << seed);
  Xoshiro random(static_cast<uint64_t>(seed));
  const std::vector<TestRelease> releases = {
      {{"100"}, 1}, {{"100", "-1"}, 1}, {{"100", "200"}, 2}, {{"100", "200", "400", "800"}, 3}};
  int acknowledged = 0, in_doubt = 0;
  const auto count = [&](const absl::StatusOr<Proposed>& written) {
    acknowledged += written.ok() ? 1 : 0;
    in_doubt += !written.ok() && OutcomeOf(written.status()) == Outcome::kUnknown ? 1 : 0;
  };
  ReleasesCluster cluster(releases.front(), 3, static_cast<uint64_t>(seed));
  for (size_t step = 0; step < 20 * releases.size(); ++step) {
    const int id = 1 + static_cast<int>(random.Below(3));
    const TestRelease& release = releases[step / 20 - (step >= 20 && random.Below(5) == 0 ? 1 : 0)];
    const absl::Status started = random.Below(3) == 0 ? absl::OkStatus() : cluster.Run(id, release);
    REQUIRE((started.ok() || ReasonOf(started) == Reason::kUnsupportedVersion));
    QuorumNode& node = *cluster.At(1 + static_cast<int>(random.Below(3))).node;
    node.Write({.records = {"1"}, .host_version = random.Below(4) == 0 ? release.host_version : 0}, count);
    node.Write({.records = {"-1"}}, nullptr);
    if (random.Below(3) == 0) node.TakeSnapshot(nullptr);
    cluster.executor().RunFor(absl::Microseconds(int64_t{500} << random.Below(13)));
    for (const int each : {1, 2, 3}) {
      INFO(cluster.At(each).fault);
      REQUIRE((cluster.At(each).fault.ok() || absl::StrContains(cluster.At(each).fault.message(), "nothing is lost")));
    }
  }
  for (const int id : {1, 2, 3}) REQUIRE(cluster.Run(id, releases.back()).ok());
  const int64_t writes = cluster.LaterSum() - 1500;
  CHECK(acknowledged > 0);
  CHECK(writes >= acknowledged);
  CHECK(writes <= acknowledged + in_doubt);
  CHECK(cluster.Compare().AllAgree());
  for (const int id : {1, 2, 3}) {
    CHECK(cluster.At(id).machine->applied == cluster.At(1).machine->applied);
    CHECK(cluster.CountLogged(id, "replica_differs") + cluster.CountLogged(id, "replica_unsound") == 0);
  }
}

TEST_CASE("Versions keep their bytes and their hashes", "[quorum][releases]") {
  CHECK(absl::BytesToHexString(EncodeVersionRecord({.host_version = 7})) == "0000690007000000");
  CHECK(absl::BytesToHexString(EncodeVersionRecord({0, 2, true, "ab"})) == "00006a000200000001020000006162");
  const DatabaseNote note{.versions = {1, 2, 3, 4, 5, "x"}, .is_unwritten = true};
  const std::string bytes = NoteEncoder(note).Finish();
  CHECK(absl::BytesToHexString(bytes.substr(0, 2) + bytes.substr(54, 41)) ==
        "02202500000001000000020000000300000000000000040000000000000005000000000000000100000078");
  SessionResults results;
  CHECK(DecodeNote(bytes, &results).value() == note);
  CHECK(HashOfRefusal(Offset(1)) == 0xE220A8397B1DCDAF);
  CHECK(ExtendMigrationsHash(ExtendMigrationsHash(0, "a"), "") == 0xBD78B8BE2579BA97U);
}

TEST_CASE("A member that a long migration holds up says so", "[quorum][releases]") {
  ReleasesCluster cluster({.migrations = {"10"}}, /*voters=*/1);
  REQUIRE(cluster.Write(1, "1").ok());
  std::string complaint;
  const auto take_long = [&] {
    cluster.clock().Advance(absl::Seconds(6));
    for (const HealthProblem& problem : cluster.At(1).node->Describe().problems) {
      if (problem.kind == "apply_behind") complaint = problem.message;
    }
  };
  cluster.Roll({.migrations = {"10", "100"}, .during_migration = take_long}, {1});
  REQUIRE(cluster.LaterSum() == 111);
  CHECK_THAT(complaint, matchers::Contains("migration 2"));
  cluster.At(1).machine->on_apply = [&](size_t /*records*/) { take_long(); };
  cluster.Write(1, "1").IgnoreError();
  CHECK_THAT(complaint, !matchers::Contains("migration"));
}

TEST_CASE("A leader that has been idle asks for the voters' room before a large write", "[quorum]") {
  const uint64_t plenty = uint64_t{1} << 40;
  uint64_t room = plenty;
  ReleasesCluster cluster({.migrations = {"1"}, .trial_room = &plenty});
  const int follower = cluster.AwaitLeader() % 3 + 1;
  cluster.Roll({.migrations = {"1"}, .trial_room = &room}, {follower});
  const int leader = cluster.AwaitLeader();
  REQUIRE(leader != follower);
  REQUIRE(cluster.Write(leader, "4000000").ok());
  cluster.Await([] { return false; }, absl::Minutes(1));
  room = 9'000'000;
  cluster.Await([] { return false; }, 2 * kRoomPeriod);
  CHECK_THAT(cluster.Write(leader, "4000000").ToString(), matchers::Contains("at most 3000000"));
  CHECK(cluster.Write(leader, "2000000").ok());
}

}  // namespace
}  // namespace quorate::quorum
