// Tests what keeps one member's trouble from its callers and its peers: an unsound state, a hung read, a full disk,
// a repair and a stop.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "quorum/strand_watch.h"
#include "support/catch.h"

namespace quorate::quorum::guards_test {
namespace {

using matchers::Contains;

class ProbedDatabase final : public DiskStateMachine {
 public:
  explicit ProbedDatabase(DiskStateMachine* inner) : inner_(inner) {}
  absl::Status Apply(absl::Span<const CommittedRecord> records) override { return inner_->Apply(records); }
  void OnLeadership(const Leadership& leadership) override { inner_->OnLeadership(leadership); }
  absl::StatusOr<OpenedDatabase> Open() override { return inner_->Open(); }
  absl::Status Commit(absl::string_view note) override { return inner_->Commit(note); }
  absl::Status Sync() override { return inner_->Sync(); }
  void Checkpoint(const std::string& directory, Done done) override { inner_->Checkpoint(directory, std::move(done)); }
  absl::Status Install(const std::string& directory) override { return inner_->Install(directory); }
  absl::Status ProbeDatabaseFiles() override { return damage; }

  absl::Status damage;  // a restart forgets it, as with the shipped adapters

 private:
  DiskStateMachine* const inner_;
};

// These outlive the nodes.
struct Settings {
  std::map<int, std::unique_ptr<ProbedDatabase>> databases;
  std::map<int, int32_t> versions;
  std::map<int, std::string> digest_formats;
  std::optional<StrandWatch> own_snapshots;  // with it, a node doesn't recognise its store
};

// Member 1 leads, and every sum is 1234567.
class Quorum : public Settings, public QuorumCluster {
 public:
  explicit Quorum(bool on_disk = false, int voters = 3) : QuorumCluster(voters) {
    segment_bytes = 16u << 10;
    adjust = [this](QuorumOptions& options) {
      const int id = options.self.id.value();
      options.disk_reserve_bytes = 256u << 10;
      options.host_version = versions[id];
      options.digest = [this, id] { return absl::StrCat(digest_formats[id], At(id).machine->sum); };
    };
    adjust_dependencies = [this, on_disk](Member& member, QuorumDependencies& dependencies) {
      dependencies.files = &member.files;
      if (own_snapshots.has_value())
        dependencies.snapshots = std::make_unique<WatchedSnapshots>(std::move(dependencies.snapshots), &*own_snapshots);
      if (!on_disk) return;
      member.database = std::make_unique<testing::simulator::SimulatedDatabase>(member.machine.get(), &member.files,
                                                                                "/database", [] { return Offset(); });
      const auto& database = databases[member.key.id.value()] = std::make_unique<ProbedDatabase>(member.database.get());
      dependencies.state_machine = nullptr;
      dependencies.disk_state_machine = database.get();
      dependencies.checkpoint_directory = "/checkpoints";
    };
    StartAll();
    Pass(2);
    REQUIRE(Transfer(AwaitLeader(), NodeId(1)).ok());
    REQUIRE(Write(1, "1234567").ok());
    Pass(1);
  }

  void Pass(int seconds) {
    Await([] { return false; }, absl::Seconds(seconds));
  }
  using Pending = std::shared_ptr<std::optional<absl::Status>>;
  template <typename Call>
  Pending Begin(int id, Call call) {
    auto result = std::make_shared<std::optional<absl::Status>>();
    call(*At(id).node, [result](const auto& given) { *result = given.status(); });
    return result;
  }
  absl::Status Finish(const Pending& result) {
    REQUIRE(Await([&] { return result->has_value(); }, absl::Minutes(2)));
    return **result;
  }
  absl::Status Write(int id, const std::string& record = "0") {
    return Finish(Begin(id, [&](QuorumNode& node, auto done) { node.Write({.records = {record}}, done); }));
  }
  absl::Status Backup(int id) {
    return Finish(Begin(id, [](QuorumNode& node, auto done) { node.Backup("/backup", absl::Seconds(9), done); }));
  }
  void Compare(int id) {
    REQUIRE(Finish(Begin(id, [](QuorumNode& node, auto done) { node.CompareReplicas(absl::Seconds(6), done); })).ok());
  }
  void Tamper(int id, int amount) {
    At(id).machine->sum += amount;
    At(id).machine->applied.push_back(absl::StrCat(amount));  // which its snapshots hold
  }
  void Trim(int id) {
    for (int round = 0; round < 2; ++round) {
      REQUIRE(Write(id).ok());
      REQUIRE(TakeSnapshot(id).ok());
    }
  }
  void Restart(int id) {
    if (At(id).node != nullptr) Crash(id);
    REQUIRE(Start(id).ok());
    Pass(3);
  }
  bool Reports(int id, const std::string& kind) {
    return std::ranges::count(At(id).node->Describe().problems, kind, &HealthProblem::kind) > 0;
  }
  std::string Remedy(int id, const std::string& kind) {
    const std::vector<HealthProblem> problems = At(id).node->Describe().problems;
    const auto found = std::ranges::find(problems, kind, &HealthProblem::kind);
    return found == problems.end() ? "" : found->remedy;
  }
  void CheckStandsBack(int id, const std::string& kind) {
    REQUIRE(Reports(id, kind));
    CHECK_FALSE(At(id).node->Describe().not_ready.empty());
    CHECK(ReasonOf(Backup(id)) == Reason::kRefused);
    CHECK(Await([&] { return Leader() != 0 && Leader() != id; }, absl::Seconds(3)));
    CHECK(Write(id).ok());
    const absl::Status read = Read(id).status();
    CHECK(LeaderHintFrom(read).value_or(LeaderHint()).id == NodeId(Leader()));
    CHECK_FALSE(IsRetriable(read));
    CHECK(IsRetriable(DecodeStatus(EncodeStatus(read))));
  }
};

TEST_CASE("M-160: an outvoted member refuses stale reads until it agrees again", "[quorum]") {
  Quorum cluster(/*on_disk=*/GENERATE(false, true));
  const auto serves = [&](int id) {
    std::optional<LogPosition> shown;
    cluster.At(id).node->ReadStale([&](LogPosition position) { shown = position; });
    REQUIRE(cluster.Await([&] { return shown.has_value(); }));
    return shown->end != kNoOffset;
  };
  cluster.Tamper(1, 1);
  cluster.Trim(1);
  cluster.Compare(2);
  REQUIRE(cluster.Reports(1, "replica_unsound"));
  CHECK_FALSE(serves(1));
  CHECK(serves(2));

  cluster.Tamper(1, -1);
  cluster.Trim(1);
  cluster.Compare(3);
  REQUIRE(cluster.Await([&] { return !cluster.Reports(1, "replica_unsound"); }));
  CHECK(serves(1));
}

TEST_CASE("M-160: an outvoted leader stands back until its state is replaced or agrees", "[quorum]") {
  Quorum cluster(/*on_disk=*/GENERATE(false, true));
  if (GENERATE(false, true)) {
    cluster.own_snapshots.emplace();
    cluster.Restart(1);
  }
  cluster.Tamper(1, 1);
  cluster.Trim(1);
  cluster.Compare(GENERATE(1, 2));
  cluster.CheckStandsBack(1, "replica_unsound");
  cluster.Restart(1);
  cluster.CheckStandsBack(1, "replica_unsound");
  SECTION("it agrees again") {
    cluster.Tamper(1, -1);
    cluster.Trim(1);
    cluster.Compare(3);
  }
  SECTION("it gets a peer's state") {
    cluster.Isolate(1, true);
    for (const int id : {2, 3}) cluster.Trim(id);
    cluster.Isolate(1, false);
  }
  CHECK(cluster.Await([&] { return !cluster.Reports(1, "replica_unsound"); }));
  cluster.Pass(1);
  CHECK(cluster.Transfer(cluster.AwaitLeader(), NodeId(1)).ok());
  cluster.Restart(1);
  CHECK(cluster.Read(1).ok());
  CHECK(cluster.At(1).machine->sum == 1234567);
}

TEST_CASE("M-160: an unsound member with the best log passes that on, but its state only by force", "[quorum]") {
  Quorum cluster(/*on_disk=*/GENERATE(false, true));
  const bool is_trimmed = GENERATE(false, true);
  cluster.Tamper(1, 1);
  cluster.Compare(2);
  cluster.Pass(2);
  cluster.Crash(3);
  REQUIRE(cluster.Write(1, "10").ok());
  cluster.Pass(2);
  if (is_trimmed) cluster.Trim(1);
  cluster.Crash(2);
  cluster.Restart(3);
  cluster.Pass(10);
  if (is_trimmed) {
    REQUIRE(cluster.At(3).machine->sum <= 1234567);
    cluster.Crash(1);
    REQUIRE(cluster.At(1).files.Remove("/data/unsound").ok());
    cluster.Restart(1);
    CHECK(cluster.Backup(1).ok());
  } else {
    CHECK(cluster.Leader() == 3);
  }
  CHECK(cluster.Write(3).ok());
  CHECK(cluster.At(3).machine->sum == (is_trimmed ? 1234578 : 1234577));
}

TEST_CASE("M-160: a database keeps its verdict when the data directory is lost", "[quorum]") {
  Quorum cluster(/*on_disk=*/true);
  const bool differs = GENERATE(false, true);
  if (differs) {
    cluster.Tamper(1, 1);
    cluster.Trim(1);
    cluster.Compare(2);
  } else {
    cluster.databases[1]->damage = absl::DataLossError("a page is torn");
    cluster.Pass(2);
    cluster.Trim(1);
  }
  cluster.Crash(1);
  FileSystem* const files = &cluster.At(1).files;
  const DirectoryIdentity identity{cluster.At(2).node->Describe().cluster_id, NodeId(1), cluster.At(1).key.directory};
  REQUIRE(RemoveTree(files, "/data").ok());
  REQUIRE(FormatDirectory(files, "/data", identity).ok());
  for (int start = 0; start < 2; ++start) {
    cluster.Restart(1);
    cluster.CheckStandsBack(1, differs ? "replica_unsound" : "database_unsound");
  }
  cluster.Crash(1);
  REQUIRE(files->Remove("/data/unsound").ok());
  cluster.Restart(1);
  CHECK(cluster.Read(1).ok());
}

TEST_CASE("M-160: only a majority of all voters, at the member's version, makes it unsound", "[quorum]") {
  Quorum cluster(/*on_disk=*/false, 5);
  SECTION("two of five agree") {
    for (const int id : {4, 5}) cluster.Crash(id);
  }
  SECTION("the others run another version") {
    cluster.versions[3] = 1;
    cluster.Restart(3);
  }
  cluster.Tamper(3, 1);
  cluster.Compare(2);
  cluster.Pass(1);
  CHECK(cluster.Reports(3, "replica_differs"));
  CHECK(cluster.Read(3).ok());
}

TEST_CASE("M-160: a leader with a damaged database stands back until it has another", "[quorum]") {
  Quorum cluster(/*on_disk=*/true);
  cluster.Trim(1);
  cluster.databases[1]->damage = absl::DataLossError("a page is torn");
  cluster.Pass(2);
  cluster.CheckStandsBack(1, "database_unsound");
  cluster.Restart(1);
  cluster.CheckStandsBack(1, "database_unsound");
  cluster.Crash(1);
  REQUIRE(RemoveTree(&cluster.At(1).files, "/database").ok());
  cluster.Restart(1);
  CHECK(cluster.Read(1).ok());
  CHECK(cluster.At(1).node->Describe().not_ready.empty());
}

TEST_CASE("M-160: if all databases are damaged, the remedy keeps them, and brings the members back",
          "[quorum][remedy]") {
  Quorum cluster(/*on_disk=*/true);
  for (const int id : {1, 2, 3}) cluster.Trim(id);
  for (const int id : {1, 2, 3}) cluster.databases[id]->damage = absl::DataLossError("a page is torn");
  cluster.Pass(2);
  for (const int id : {1, 2, 3}) {
    CHECK_FALSE(cluster.At(id).node->Describe().not_ready.empty());
    CHECK_THAT(cluster.Remedy(id, "database_unsound"), Contains("Only if another voter is ready, stop this member") &&
                                                           Contains("may be the last copy") &&
                                                           Contains("remove /data/unsound"));
  }
  cluster.Crash(1);
  REQUIRE(cluster.At(1).files.Remove("/data/unsound").ok());
  cluster.Restart(1);
  REQUIRE(cluster.At(1).node->Describe().not_ready.empty());
  for (const int id : {2, 3}) {
    cluster.Crash(id);
    REQUIRE(RemoveTree(&cluster.At(id).files, "/database").ok());
    cluster.Restart(id);
    CHECK(cluster.Await([&] { return cluster.At(id).node->Describe().not_ready.empty(); }));
    CHECK(cluster.At(id).machine->sum == 1234567);
  }
}

TEST_CASE("M-160: a member whose release has another digest is told of host_version", "[quorum][remedy]") {
  Quorum cluster;
  cluster.digest_formats[3] = "new ";
  cluster.Compare(2);
  cluster.Pass(1);
  CHECK_THAT(cluster.Remedy(3, "replica_unsound"), Contains("higher host_version") && Contains("remove /data/unsound"));
  cluster.Crash(3);
  REQUIRE(cluster.At(3).files.Remove("/data/unsound").ok());
  cluster.versions[3] = 1;
  cluster.Restart(3);
  cluster.Compare(2);
  cluster.Pass(1);
  CHECK(cluster.Read(3).ok());
}

TEST_CASE("M-160: a sole member reads from its damaged database, and recovers when its probe does", "[quorum]") {
  Quorum cluster(/*on_disk=*/true, 1);
  cluster.databases[1]->damage = absl::DataLossError("a page is torn");
  cluster.Pass(2);
  CHECK(cluster.Read(1).ok());
  CHECK_THAT(std::string(cluster.Backup(1).message()), Contains("a page is torn"));
  cluster.databases[1]->damage = absl::OkStatus();
  cluster.Pass(2);
  cluster.Restart(1);
  CHECK(cluster.Backup(1).ok());
}

TEST_CASE("M-161: a read that hangs counts as work, although no record waits", "[quorum]") {
  Quorum cluster;
  cluster.At(1).threads.Keep("quorate-apply");
  const auto read = cluster.Begin(1, [](QuorumNode& node, auto done) { node.ReadBarrier(absl::Seconds(1), done); });
  cluster.Pass(6);
  CHECK_FALSE(cluster.At(1).node->Describe().problems.empty());
  CHECK(cluster.Await([&] { return cluster.Leader() > 1; }, absl::Seconds(40)));
  CHECK(cluster.Await([&] { return read->has_value(); }, absl::Seconds(40)));
  CHECK(ReasonOf(read->value_or(absl::OkStatus())) == Reason::kDeadlineExceeded);
  cluster.At(1).threads.LetGo();
  cluster.Pass(2);
  CHECK(cluster.At(1).node->Describe().problems.empty());
  CHECK(cluster.Transfer(cluster.AwaitLeader(), NodeId(1)).ok());
}

TEST_CASE("M-101: what waits for a slow disk still fits after another program has taken most of it", "[quorum]") {
  Quorum cluster;
  Quorum::Member& member = cluster.At(GENERATE(1, 2));
  member.files.SetQuotaBytes(member.files.TotalBytes() + (1000u << 10));
  cluster.Pass(2);
  member.threads.Keep("quorate-log");
  for (int i = 0; i < 40; ++i) {
    const Proposal proposal{.records = {std::string(5000, '0')}};
    const auto write = cluster.Begin(1, [&](QuorumNode& node, auto done) { node.Write(proposal, done); });
    if (!cluster.Await([&] { return write->has_value(); }, absl::Milliseconds(50))) break;
  }
  member.files.SetQuotaBytes(member.files.TotalBytes() + (100u << 10));
  member.threads.LetGo();
  cluster.Pass(5);
  CHECK(member.fault == absl::OkStatus());
  CHECK(cluster.Write(3).ok());
}

TEST_CASE("Calls wait for the repair of a start", "[quorum]") {
  Quorum cluster;
  REQUIRE(cluster.Write(3).ok());
  cluster.Pass(3);
  cluster.CrashAll();
  const std::string path = "/data/00000000000000000000.log";
  std::string bytes = cluster.At(3).files.Contents(path);
  cluster.At(3).files.SetContents(path, bytes.replace(bytes.find("1234567"), 7, "damaged"));
  REQUIRE(cluster.Start(3).ok());
  constexpr absl::Duration kLong = absl::Minutes(1);
  const auto calls = {
      cluster.Begin(3, [&](QuorumNode& node, auto done) { node.Write({.records = {"1"}, .timeout = kLong}, done); }),
      cluster.Begin(3, [&](QuorumNode& node, auto done) { node.ReadBarrier(kLong, done); }),
      cluster.Begin(3, [&](QuorumNode& node, auto done) { node.Backup("/backup", kLong, done); }),
      cluster.Begin(3, [&](QuorumNode& node, auto done) { node.CompareReplicas(kLong, done); })};
  const absl::Status late = cluster.Write(3);
  CHECK(ReasonOf(late) == Reason::kDeadlineExceeded);
  CHECK(OutcomeOf(late) == Outcome::kNotApplied);
  SECTION("the peers come") {
    for (const int id : {1, 2}) REQUIRE(cluster.Start(id).ok());
    for (const Quorum::Pending& call : calls) CHECK(cluster.Finish(call) == absl::OkStatus());
  }
  SECTION("the member stops") {
    cluster.At(3).node->ShutdownAsync(absl::Seconds(1), nullptr);
    for (const Quorum::Pending& call : calls) CHECK(ReasonOf(cluster.Finish(call)) == Reason::kShuttingDown);
  }
}

TEST_CASE("Only a remote caller may repeat a call that a stopped member has refused", "[quorum]") {
  Quorum cluster;
  cluster.At(2).node->ShutdownAsync(absl::Seconds(1), nullptr);
  for (const absl::Status& refusal :
       {cluster.Write(2), cluster.Read(2).status(), cluster.Backup(2), cluster.Propose(2, {"1"}).status()}) {
    CHECK(ReasonOf(refusal) == Reason::kShuttingDown);
    CHECK_FALSE(IsRetriable(refusal));
    CHECK(IsRetriable(DecodeStatus(EncodeStatus(refusal))));
  }
}

TEST_CASE("Replicas can be compared while the disks are full", "[quorum]") {
  Quorum cluster(/*on_disk=*/false);
  for (int id = 1; id <= 3; ++id) cluster.At(id).files.SetQuotaBytes(cluster.At(id).files.TotalBytes() + (200u << 10));
  cluster.Pass(3);
  REQUIRE(ReasonOf(cluster.Write(1)) == Reason::kDiskFull);
  cluster.Compare(GENERATE(1, 2));
}

}  // namespace
}  // namespace quorate::quorum::guards_test
