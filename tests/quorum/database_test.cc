// A DiskStateMachine under whole nodes: restarts, checkpoints, databases that don't belong to the log, and conversion.
#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "quorate/quorum_recovery.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/session_support.h"
#include "quorum/snapshot_file.h"
#include "quorum/snapshot_support.h"
#include "quorum/state/database/note_budget.h"
#include "quorum/state/database_note.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

using testing::simulator::SimulatedDatabase;

constexpr char kCommitsPath[] = "/database/commits";

class DatabaseCluster : public QuorumCluster {
 public:
  explicit DatabaseCluster(int voters) : QuorumCluster(voters) {
    SnapshotEvery(*this, 0);
    adjust_dependencies = [this](Member& member, QuorumDependencies& dependencies) {
      if (plain.contains(member.key.id.value())) return;
      member.database = std::make_unique<SimulatedDatabase>(member.machine.get(), &member.files, "/database",
                                                            [] { return Offset(); });
      member.database->keeps_whole_snapshots = keeps_whole_snapshots;
      dependencies.state_machine = nullptr;
      dependencies.disk_state_machine = member.database.get();
      dependencies.checkpoint_directory = "/checkpoints";
      dependencies.files = &member.files;
    };
  }

  // Like kill -9, which loses no commit.
  void Kill(int id) {
    At(id).files.Crash();
    At(id).node.reset();
    At(id).directory.reset();
    At(id).files.Restart(testing::Survival::kAll);
  }

  void PutDatabase(int id, const std::string& bytes) {
    REQUIRE(At(id).files.CreateDirectories("/database").ok());
    const auto file = At(id).files.Open(kCommitsPath, OpenMode::kOpenOrCreate).value();
    REQUIRE(file->Truncate(0).ok());
    REQUIRE(file->WriteAt(0, {bytes}).ok());
  }

  // Adds 6, and trims the log of each running member past the earlier records.
  void AddSixAndTrim(int leader) {
    for (int round = 0; round < 2; ++round) {
      ProposeOnes(*this, leader, 3);
      for (int id = 1; id <= size(); ++id) {
        if (At(id).node == nullptr) continue;
        REQUIRE(Read(id).ok());
        REQUIRE(TakeSnapshot(id).ok());
      }
    }
  }

  bool Reaches(int id, int64_t sum) {
    return Await([&] { return At(id).machine->sum == sum; }) && Read(id).ok() && At(id).machine->sum == sum;
  }
  std::string AwaitFault(int id) {
    REQUIRE(Await([&] { return !At(id).fault.ok(); }));
    return std::string(At(id).fault.message());
  }
  int CountCheckpoints() {
    int count = 0;
    for (int id = 1; id <= size(); ++id) count += CountLogged(id, "event=checkpoint_made");
    return count;
  }

  std::set<int> plain;
  bool keeps_whole_snapshots = false;
};

int AnotherThan(int id) { return id % 3 + 1; }

TEST_CASE("A restart applies only what the database lacks, and remembers results", "[quorum][database]") {
  DatabaseCluster cluster(1);
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() == 1);
  const SessionId session = OpenSessionAt(cluster, 1).value();
  REQUIRE(ProposeWithId(cluster, 1, {"10"}, {session, 1, 0}).ok());
  cluster.AddSixAndTrim(1);
  REQUIRE(ProposeWithId(cluster, 1, {"100"}, {session, 2, 0}).ok());
  const std::string before = cluster.At(1).files.Contents(kCommitsPath);
  REQUIRE(ProposeWithId(cluster, 1, {"1000"}, {session, 3, 0}).ok());
  cluster.Kill(1);
  const bool loses_last_commit = GENERATE(false, true);
  if (loses_last_commit) cluster.PutDatabase(1, before);
  REQUIRE(cluster.Start(1).ok());
  size_t replayed = 0;
  cluster.At(1).machine->on_apply = [&](size_t records) { replayed += records; };
  REQUIRE(cluster.AwaitLeader() == 1);
  CHECK(ProposeWithId(cluster, 1, {"10"}, {session, 1, 0}).value().results.at(0) == "10");
  CHECK(ProposeWithId(cluster, 1, {"100"}, {session, 2, 0}).value().results.at(0) == "116");
  CHECK(ProposeWithId(cluster, 1, {"1000"}, {session, 3, 0}).value().results.at(0) == "1116");
  CHECK(replayed == (loses_last_commit ? 1 : 0));
  CHECK(LogStartOf(cluster, 1) > Offset(0));
  CHECK(cluster.CountCheckpoints() == 0);
}

TEST_CASE("Results survive the loss of the newest snapshot", "[quorum][database]") {
  const int snapshots = GENERATE(1, 2, 3);
  const bool restarts_first = GENERATE(false, true);
  DatabaseCluster cluster(1);
  const auto start = [&] {
    REQUIRE(cluster.Start(1).ok());
    REQUIRE(cluster.AwaitLeader() == 1);
  };
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() == 1);
  const SessionId session = OpenSessionAt(cluster, 1).value();
  const auto add_ten = [&](int sequence) {
    return ProposeWithId(cluster, 1, {"10"}, {session, static_cast<uint64_t>(sequence), 0});
  };
  for (int sequence = 1; sequence <= snapshots; ++sequence) {
    REQUIRE(add_ten(sequence).ok());
    REQUIRE(cluster.TakeSnapshot(1).ok());
  }
  if (restarts_first) {
    cluster.Kill(1);
    start();
  }
  ProposeOnes(cluster, 1, 1);  // stores a note after the last snapshot
  cluster.Kill(1);
  REQUIRE(cluster.At(1).files.Remove(std::ranges::max(SnapshotFiles(cluster, 1))).ok());
  start();
  for (int sequence = 1; sequence <= snapshots; ++sequence) {
    const absl::StatusOr<Proposed> repeated = add_ten(sequence);
    INFO(repeated.status());
    REQUIRE(repeated.ok());
    CHECK(repeated->results.at(0) == std::to_string(10 * sequence));
  }
}

TEST_CASE("Large notes make snapshots take over their results", "[quorum][database]") {
  DatabaseCluster cluster(1);
  cluster.StartAll();
  REQUIRE(cluster.AwaitLeader() == 1);
  const SessionId session = OpenSessionAt(cluster, 1).value();
  for (uint64_t sequence = 1; sequence <= 12; ++sequence) {
    REQUIRE(ProposeWithId(cluster, 1, std::vector<std::string>(1000, "1"), {session, sequence, 0}).ok());
  }
  for (int second = 0; second < 5; ++second) {
    ProposeOnes(cluster, 1, 1);
    cluster.executor().RunFor(absl::Seconds(1));
  }
  CHECK(cluster.CountLogged(1, "event=snapshot_taken") == 2);  // then both have the results, and notes omit them
}

TEST_CASE("Only results that stay in the notes earn a snapshot", "[quorum][database]") {
  const bool client_leaves = GENERATE(false, true);
  const bool are_whole = GENERATE(false, true);
  const SessionId session{Epoch(1), Offset(0)};
  SessionTable sessions;
  sessions.Open(session, 1);
  NoteBudget budget;
  budget.set_snapshots_are_whole(are_whole);
  int wanted = 0;
  for (uint64_t sequence = 1; sequence <= 1000; ++sequence) {
    const Offset offset(static_cast<int64_t>(sequence));
    const ProposalId id{session, sequence, sequence};
    if ((sequence == 1 || !client_leaves) && !sessions.Admit(id, offset).has_value()) {
      sessions.Remember(id, {offset, Epoch(1), {std::string(30'000, 'r')}});
    }
    wanted += budget.Spend(30'000, Offset(0), offset + 1, sessions, Instant());
  }
  CHECK(wanted == (client_leaves && !are_whole ? 1 : 0));  // no time passes, so the pause allows one
}

TEST_CASE("A member behind the log gets a checkpoint, which is then removed on both sides",
          "[quorum][database][slow]") {
  DatabaseCluster cluster(3);
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  const int behind = AnotherThan(leader);
  REQUIRE(cluster.Read(behind).ok());
  cluster.Crash(behind);
  cluster.AddSixAndTrim(leader);
  CHECK(cluster.CountCheckpoints() == 0);

  SimulatedDatabase& database = *cluster.At(leader).database;
  int64_t sum = 6;
  SECTION("while the leader goes on, and takes snapshots") {
    cluster.At(behind).threads.Keep("quorate-snapshot");
    REQUIRE(cluster.Start(behind).ok());
    REQUIRE(cluster.Await([&] { return cluster.CountCheckpoints() == 1; }));
    for (int round = 0; round < 3; ++round) {
      ProposeOnes(cluster, leader, 1);
      REQUIRE(cluster.TakeSnapshot(leader).ok());
    }
    sum += 3;
    cluster.At(behind).threads.LetGo();
  }
  SECTION("from the next leader, if this one's attempts keep failing") {
    database.instead_of_checkpoint = [](const std::string& /*directory*/, DiskStateMachine::Done done) {
      std::move(done)(absl::InternalError("asked to fail"));
    };
    REQUIRE(cluster.Start(behind).ok());
    CHECK(cluster.Reaches(behind, sum));
    CHECK(cluster.Leader() != leader);
    return;
  }
  SECTION("from the next leader, if this one's attempt never ends") {
    std::optional<DiskStateMachine::Done> never;
    database.instead_of_checkpoint = [&](const std::string& /*directory*/, auto done) { never = std::move(done); };
    REQUIRE(cluster.Start(behind).ok());
    REQUIRE(cluster.Await([&] { return cluster.CountLogged(leader, "checkpoint_slow") > 0; }, absl::Minutes(2)));
    CHECK(cluster.Leader() == leader);
    CHECK(cluster.Await([&] { return cluster.At(behind).machine->sum == sum; }, absl::Minutes(5)));
    return;
  }
  SECTION("after failed attempts") {
    const int how = GENERATE(0, 1, 2, 3);
    database.instead_of_checkpoint = [how](const std::string& /*directory*/, DiskStateMachine::Done done) {
      if (how == 0) return std::move(done)(absl::InternalError("asked to fail"));
      if (how == 1) throw std::runtime_error("asked to throw");
      if (how == 2) std::move(done)(absl::OkStatus());  // and has no files
    };
    REQUIRE(cluster.Start(behind).ok());
    REQUIRE(cluster.Await([&] { return cluster.CountLogged(leader, "event=checkpoint_failed") > 0; }));
    database.instead_of_checkpoint = nullptr;
  }
  REQUIRE(cluster.Reaches(behind, sum));
  CHECK(cluster.CountCheckpoints() == 1);

  cluster.executor().RunFor(absl::Minutes(2));
  CHECK(cluster.At(leader).files.List("/checkpoints/made").value().empty());
  CHECK(cluster.At(leader).files.List("/checkpoints/sending").value().empty());
  for (const std::string& path : SnapshotFiles(cluster, behind)) {
    CHECK_FALSE(absl::StrContains(cluster.At(behind).files.Contents(path), "tables"));
  }
  cluster.Crash(behind);
  REQUIRE(cluster.Start(behind).ok());
  CHECK(cluster.Reaches(behind, sum));
  CHECK(cluster.CountLogged(behind, "event=checkpoint_installed") == 1);
}

TEST_CASE("A checkpoint may end after its node", "[quorum][database]") {
  std::optional<DiskStateMachine::Done> late;
  {
    DatabaseCluster cluster(1);
    cluster.StartAll();
    cluster.AddSixAndTrim(cluster.AwaitLeader());
    cluster.At(1).database->instead_of_checkpoint = [&](const std::string&, auto done) { late = std::move(done); };
    REQUIRE(cluster.Start(cluster.AddMember()).ok());
    REQUIRE(cluster.Await([&] { return late.has_value(); }));
  }
  if (late.has_value()) std::move (*late)(absl::OkStatus());
}

TEST_CASE("A power failure at any step of an installation loses nothing", "[quorum][database][slow]") {
  bool crashed = true;
  for (uint64_t call = 1; crashed; ++call) {
    INFO("call " << call);
    DatabaseCluster cluster(1);
    cluster.StartAll();
    cluster.AddSixAndTrim(cluster.AwaitLeader());
    cluster.At(cluster.AddMember()).threads.Keep("quorate-snapshot");
    REQUIRE(cluster.Start(2).ok());
    REQUIRE(cluster.Await([&] { return cluster.CountLogged(2, "event=snapshot_progress") > 0; }));
    crashed = false;
    cluster.At(2).files.SetCrashListener([&] { crashed = true; });
    cluster.At(2).files.CrashAtCall(call, testing::CrashMoment::kAfter);
    cluster.At(2).threads.LetGo();
    cluster.executor().RunFor(absl::Milliseconds(200));
    cluster.At(2).files.SetCrashListener(nullptr);
    cluster.Crash(2);
    REQUIRE(cluster.Start(2).ok());
    CHECK(ReasonOf(cluster.Read(2).status()) != Reason::kShuttingDown);
    ProposeOnes(cluster, 1, 1);
    REQUIRE(cluster.Reaches(2, 7));
  }
}

TEST_CASE("A missing or too old database is fetched again", "[quorum][database]") {
  DatabaseCluster cluster(3);
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  const int victim = AnotherThan(leader);
  ProposeOnes(cluster, leader, 1);
  REQUIRE(cluster.Read(victim).ok());
  const std::string old = GENERATE(false, true) ? cluster.At(victim).files.Contents(kCommitsPath) : "";
  cluster.AddSixAndTrim(leader);
  ProposeOnes(cluster, leader, 1);
  std::vector<int> victims = {victim};
  SECTION("from the leader") { cluster.Kill(victim); }
  SECTION("from the only member that has one, after all have restarted") {
    for (int id = 1; id <= 3; ++id) cluster.Kill(id);
    REQUIRE(cluster.Start(leader).ok());
    victims.push_back(AnotherThan(victim));
  }
  for (const int id : victims) {
    cluster.PutDatabase(id, old);
    REQUIRE(cluster.Start(id).ok());
  }
  REQUIRE(cluster.AwaitLeader() != 0);
  for (const int id : victims) {
    CHECK(cluster.Reaches(id, 8));
    CHECK(cluster.CountLogged(id, "the database is missing or too old") > 0);
  }
}

TEST_CASE("A sole member refuses to start without its database, and starts once it is back", "[quorum][database]") {
  DatabaseCluster cluster(1);
  cluster.StartAll();
  cluster.AddSixAndTrim(cluster.AwaitLeader());
  cluster.Kill(1);
  const std::string database = cluster.At(1).files.Contents(kCommitsPath);
  cluster.PutDatabase(1, "");
  CHECK(absl::StrContains(cluster.Start(1).message(), "the database is missing or too old"));
  cluster.Kill(1);
  cluster.PutDatabase(1, database);
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.AwaitLeader() == 1);
  CHECK(cluster.At(1).machine->sum == 6);
}

TEST_CASE("A database ahead of an empty log waits for it", "[quorum][database]") {
  DatabaseCluster cluster(3);
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  const int victim = AnotherThan(leader);
  GENERATE(false, true) ? cluster.AddSixAndTrim(leader) : ProposeOnes(cluster, leader, 6);
  REQUIRE(cluster.Read(victim).ok());
  const std::string database = cluster.At(victim).files.Contents(kCommitsPath);
  cluster.Crash(victim);
  cluster.ReplaceDisk(victim);
  cluster.PutDatabase(victim, database);
  REQUIRE(cluster.Start(victim).ok());
  REQUIRE(cluster.Read(victim).ok());
  ProposeOnes(cluster, leader, 1);
  CHECK(cluster.Reaches(victim, 7));
  CHECK(cluster.CountLogged(victim, "event=checkpoint_installed") == 0);
}

TEST_CASE("A database of another history is left alone, unless it is to found a quorum", "[quorum][database]") {
  DatabaseCluster cluster(1);
  cluster.StartAll();
  cluster.AddSixAndTrim(cluster.AwaitLeader());
  const std::string database = cluster.At(1).files.Contents(kCommitsPath);
  cluster.Crash(1);
  cluster.ReformatDisk(1);
  cluster.PutDatabase(1, database);
  SECTION("as it is") {
    REQUIRE(cluster.Start(1).ok());
    cluster.executor().RunFor(absl::Seconds(5));
    CHECK(absl::StrContains(cluster.At(1).node->Describe().not_ready, "no new quorum is founded"));
    CHECK(cluster.At(1).node->Describe().log_end == Offset(0));
    cluster.Kill(1);
    cluster.Start(1).IgnoreError();
    cluster.executor().RunFor(absl::Seconds(5));
    CHECK(cluster.Leader() == 0);
    CHECK(cluster.At(1).files.Contents(kCommitsPath) == database);
  }
  SECTION("with existing_state") {
    cluster.adjust = [](QuorumOptions& options) { options.existing_state = true; };
    REQUIRE(cluster.Start(1).ok());
    cluster.Kill(1);
    cluster.adjust = nullptr;
    REQUIRE(cluster.Start(1).ok());
    REQUIRE(cluster.Start(cluster.AddMember()).ok());
    ProposeOnes(cluster, cluster.AwaitLeader(), 1);
    CHECK(cluster.Reaches(2, 7));
  }
}

TEST_CASE("Data without a note are refused", "[quorum][database]") {
  DatabaseCluster cluster(1);
  Adder data;
  data.applied = {"40"};
  SimulatedDatabase before(&data, &cluster.At(1).files, "/database", [] { return Offset(); });
  REQUIRE(before.Open().ok());
  SECTION("no note") {
    REQUIRE(before.Commit("").ok());
    CHECK(absl::StrContains(cluster.Start(1).message(), "no note"));
  }
  SECTION("a damaged note") {
    REQUIRE(before.Commit("some text").ok());
    CHECK(absl::StrContains(cluster.Start(1).message(), "note is damaged"));
  }
  SECTION("the note of another cluster") {
    REQUIRE(before.Commit(NoteEncoder({.cluster = ClusterId(Uuid(1, 2))}).Finish()).ok());
    CHECK(absl::StrContains(cluster.Start(1).message(), "belongs to cluster"));
  }
}

TEST_CASE("After a recovery, a database with lost records halts its member", "[quorum][database]") {
  DatabaseCluster cluster(1);
  cluster.StartAll();
  ProposeOnes(cluster, cluster.AwaitLeader(), 2);
  cluster.Kill(1);
  testing::SimDisk backup = cluster.At(1).files.SaveDisk();
  REQUIRE(cluster.Start(1).ok());
  ProposeOnes(cluster, cluster.AwaitLeader(), 10);
  cluster.Kill(1);
  const std::string newer = cluster.At(1).files.Contents(kCommitsPath);
  cluster.At(1).files.LoadDisk(std::move(backup));
  REQUIRE(FormNewQuorum({.path = "/data", .files = &cluster.At(1).files}).ok());
  const bool is_ahead = GENERATE(false, true);
  if (is_ahead) cluster.PutDatabase(1, newer);
  REQUIRE(cluster.Start(1).ok());
  if (is_ahead) {
    CHECK(absl::StrContains(cluster.AwaitFault(1), "records that the quorum lacks"));
  } else {
    CHECK(cluster.Propose(cluster.AwaitLeader(), {"1"}).value().results.at(0) == "3");
  }
}

TEST_CASE("A database halts its member if the log was restored and repeats an epoch", "[quorum][database]") {
  DatabaseCluster cluster(1);
  cluster.StartAll();
  ProposeOnes(cluster, cluster.AwaitLeader(), 2);
  cluster.Kill(1);
  const testing::SimDisk backup = cluster.At(1).files.SaveDisk();
  REQUIRE(cluster.Start(1).ok());
  ProposeOnes(cluster, cluster.AwaitLeader(), 5);
  cluster.Kill(1);
  const std::string newer = cluster.At(1).files.Contents(kCommitsPath);
  cluster.At(1).files.LoadDisk(backup);
  const bool has_grown_again = GENERATE(false, true);
  if (has_grown_again) {
    REQUIRE(cluster.Start(1).ok());
    REQUIRE(cluster.AwaitLeader() == 1);
    cluster.executor().RunFor(absl::Seconds(1));
    ProposeOnes(cluster, 1, 8);
    cluster.Kill(1);
  }
  cluster.PutDatabase(1, newer);
  REQUIRE(cluster.Start(1).ok());
  if (!has_grown_again) CHECK_FALSE(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
  CHECK(absl::StrContains(cluster.AwaitFault(1), "records that the quorum lacks"));
}

TEST_CASE("A quorum is converted member by member", "[quorum][database]") {
  DatabaseCluster cluster(3);
  cluster.plain = {1, 2, 3};
  cluster.keeps_whole_snapshots = true;
  cluster.StartAll();
  int64_t sum = 0;
  const auto restart_behind = [&](int id) {
    cluster.Crash(id);
    cluster.AddSixAndTrim(cluster.AwaitLeader());
    REQUIRE(cluster.Start(id).ok());
    sum += 6;
    REQUIRE(cluster.Reaches(id, sum));
  };
  for (int id = 1; id <= 3; ++id) {
    REQUIRE(cluster.Read(id).ok());
    cluster.plain.erase(id);
    restart_behind(id);
    // A converted leader still serves a member that isn't.
    REQUIRE(cluster.Transfer(cluster.AwaitLeader(), NodeId(id)).ok());
    restart_behind(AnotherThan(id));
  }
  cluster.keeps_whole_snapshots = false;
  for (const int id : {1, 2, 3, 1}) restart_behind(id);
  CHECK(cluster.CountLogged(1, "event=checkpoint_installed") > 0);

  cluster.Crash(1);
  cluster.plain = {1};
  REQUIRE(cluster.Start(1).ok());
  CHECK(absl::StrContains(cluster.AwaitFault(1), "was made for a DiskStateMachine"));
}

TEST_CASE("A DiskStateMachine in the place of a plain one is refused", "[quorum][database]") {
  DatabaseCluster cluster(1);
  cluster.adjust_dependencies = [usual = cluster.adjust_dependencies](auto& member, QuorumDependencies& dependencies) {
    usual(member, dependencies);
    dependencies.state_machine = std::exchange(dependencies.disk_state_machine, nullptr);
  };
  CHECK(absl::StrContains(cluster.Start(1).message(), "as disk_state_machine"));
}

TEST_CASE("A note has fixed bytes, and any change of them is noticed", "[quorum][database]") {
  const DatabaseNote note{ClusterId(Uuid(1, 2)), HistoryId(Uuid(3, 4)), {Epoch(5), Offset(6)}, true, true, 7};
  NoteEncoder encoder(note);
  encoder.AddResults(Offset(4), {"ok"});
  const std::string bytes = std::move(encoder).Finish();
  CHECK(absl::BytesToHexString(bytes.substr(0, bytes.size() - 4)) ==
        "0103"
        "01000000000000000200000000000000"
        "03000000000000000400000000000000"
        "050000000600000000000000"
        "0700000000000000"
        "040000000000000001000000020000006f6b");
  SessionResults results;
  CHECK(DecodeNote(bytes, &results).value() == note);
  CHECK(results == SessionResults{{Offset(4), {"ok"}}});
  for (size_t at = 0; at < bytes.size(); ++at) {
    std::string changed = bytes;
    changed[at] ^= 1;
    CHECK_FALSE(DecodeNote(changed, &results).ok());
    CHECK_FALSE(DecodeNote(bytes.substr(0, at), &results).ok());
  }
}

TEST_CASE("A reader of voter sets takes a database's snapshot for a later version's", "[quorum][database]") {
  CHECK(ReasonOf(DecodeVotersAt(absl::HexStringToBytes("00000000000000000000680001")).status()) ==
        Reason::kUnsupportedVersion);
}

TEST_CASE("A checkpoint can't name a file outside its directory", "[quorum][database]") {
  struct OneRecord final : SnapshotRecords {
    absl::StatusOr<std::optional<absl::string_view>> Next() override { return std::exchange(record, std::nullopt); }
    std::optional<absl::string_view> record;
  } records;
  testing::SimFileSystem files;
  REQUIRE(files.CreateDirectories("/received").ok());
  records.record = GENERATE("F../x", "F/x", "Da/../..", "F", "", "Bbytes", "X");
  CHECK(ReasonOf(WriteCheckpoint(&files, "/received", records, [] {})) == Reason::kCorruption);
}

}  // namespace
}  // namespace quorate::quorum
