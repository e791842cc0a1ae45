// Tests that a leader tries SQL before it logs it, and that members compare the rows that they change.
#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "base/awaited.h"
#include "quorate/blocking.h"
#include "quorate/test_quorum.h"
#include "service/databases/sql_replica.h"
#include "support/wait.h"

namespace quorate::databases_test {
namespace {

constexpr absl::Duration kTrialTestWait = absl::Minutes(1);
constexpr char kTriedTables[] = R"(
    CREATE TABLE t (a UNIQUE, b); CREATE TABLE archive (a, b);
    CREATE TABLE folders (id INTEGER PRIMARY KEY, parent REFERENCES folders, depth);
    INSERT INTO folders (id, parent) VALUES (1, 2), (2, 1);
    CREATE VIRTUAL TABLE words USING fts5 (a); CREATE VIRTUAL TABLE terms USING fts5vocab (words, row);
    WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000)
    INSERT INTO t SELECT -i, printf('%1000d', i) FROM n;
    INSERT INTO words SELECT 'word' || -a FROM t)";
constexpr char kEndlessAncestors[] =
    "UPDATE folders SET depth = (WITH RECURSIVE up(id) AS (SELECT 2 UNION ALL SELECT parent FROM folders JOIN up "
    "USING (id)) SELECT count(id) FROM up) WHERE id = 2";

// The record "throw" throws. A record "own" inserts this member's id.
struct TriedReplica final : SqlReplica {
  TriedReplica(const std::string& directory, int id)
      : SqlReplica({.directory = directory, .migrations = {kTriedTables}}) {
    apply = [this, id](const CommittedRecord& record) {
      ++runs;
      if (record.data == kEndlessAncestors) ++endless_runs;
      if (record.data == "throw") throw std::runtime_error("a bug");
      if (record.data == "own") return RunSql("INSERT INTO archive VALUES (?, 0)", {id == 3}).status();
      return Run(record.data, record.result);
    };
  }
  uint64_t MeasureDatabaseRoom() override { return std::min(room.load(), SqlReplica::MeasureDatabaseRoom()); }
  // A row of `archive` that has only `b` is a timer for that text, and its rowid is the time.
  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override {
    const SqlRows rows = RunSql("SELECT rowid, b FROM archive WHERE a IS NULL").value_or(SqlRows());
    if (rows.empty()) return std::nullopt;
    return ScheduledRecord{.time = absl::FromUnixSeconds(rows[0][0].integer()), .data = rows[0][1].text()};
  }

  std::atomic<int> runs = 0;
  std::atomic<int> endless_runs = 0;
  std::atomic<uint64_t> room = UINT64_MAX;
};

class TriedQuorum {
 public:
  TriedQuorum() {
    const auto configure = [this](int id, QuorumMemberOptions& options) {
      auto made = std::make_shared<TriedReplica>(root / absl::StrCat(id), id);
      options.disk_state_machine = made.get();
      return made;
    };
    quorum = TestQuorum::Create(3, configure, {kTrialTestWait}).value();
    REQUIRE(Write("SELECT 1").ok());
    REQUIRE(quorum->WaitUntilInSync().ok());
  }

  absl::Status Write(const std::string& text, absl::Duration timeout = kTrialTestWait) const {
    return quorum->member(quorum->leader().value())->Write(text, timeout).status();
  }
  [[nodiscard]] TriedReplica& replica(int id) const { return *quorum->state_machine<TriedReplica>(id); }
  [[nodiscard]] std::string Read(int id, const std::string& text) const {
    return quorum->member(id)->Read([&] { return replica(id).Read(text); }, kTrialTestWait).value();
  }
  [[nodiscard]] int CountEndlessRuns() const {
    return replica(1).endless_runs + replica(2).endless_runs + replica(3).endless_runs;
  }
  [[nodiscard]] bool Reports(int id, const char* kind) const {
    return std::ranges::count(quorum->member(id)->node()->Describe().problems, kind, &HealthProblem::kind) > 0;
  }
  void CheckGoesOn() const {
    for (const int id : {1, 2, 3})
      CHECK(quorum->member(id)->Write(absl::StrCat("INSERT INTO t VALUES (", id, ", 0)"), kTrialTestWait).ok());
    CHECK(quorum->member(1)->CompareReplicas(kTrialTestWait).value().AllAgree());
  }

  const testing::TempDir root;
  std::unique_ptr<TestQuorum> quorum;
};

TEST_CASE("A record that would halt every member is refused, and never enters the log") {
  const TriedQuorum three;
  for (const auto& [text, why] :
       {std::pair{"DELETE FROM t;;SELECT misspelt FROM t", "no such column"}, std::pair{"throw", "threw a bug"},
        std::pair{"client:INSERT INTO words (rowid, a) SELECT random() % 1000000000000, term FROM terms",
                  "fts5vocab"}}) {
    for (const int id : {1, 2, 3}) {
      const absl::Status status = three.quorum->member(id)->Write(text, kTrialTestWait).status();
      CHECK(ReasonOf(status) == Reason::kRefused);
      CHECK(OutcomeOf(status) == Outcome::kNotApplied);
      CHECK_THAT(status.ToString(), matchers::Contains(why));
    }
  }
  CHECK(three.Read(2, "SELECT count(*) FROM t") == "1000");
  three.CheckGoesOn();
}

TEST_CASE("No statement changes a full-text index while it reads that index's vocabulary") {
  const TriedQuorum three;
  REQUIRE(three.Write("CREATE VIRTUAL TABLE others USING fts5 (a);;CREATE VIEW shown AS SELECT term FROM terms").ok());
  for (const char* const text :
       {"INSERT INTO Words SELECT term FROM shown LIMIT 1", "DELETE FROM words WHERE a IN (SELECT term FROM terms)",
        "CREATE VIRTUAL TABLE v USING FTS5VOCAB ('Others', row);;INSERT INTO others SELECT count(*) FROM v"}) {
    CHECK_THAT(three.Write(text).ToString(), matchers::Contains("fts5vocab"));
  }
  CHECK(three.Write("INSERT INTO others SELECT term FROM terms;;INSERT INTO words SELECT a FROM others").ok());
  CHECK(three.Read(2, "SELECT count(*) FROM words") == "2000");
  three.CheckGoesOn();
}

TEST_CASE("A recursion over a cycle is stopped within its write's timeout") {
  const TriedQuorum three;
  const absl::Status status = three.Write(kEndlessAncestors, absl::Seconds(2));
  // On a loaded machine, the deadline can pass first.
  CHECK((absl::StrContains(status.message(), "endless recursion") || ReasonOf(status) == Reason::kDeadlineExceeded));
  three.CheckGoesOn();
}

TEST_CASE("An endless write that has shared a proposal isn't tried again in its neighbours' last moments") {
  const TriedQuorum three;
  QuorumMember& leader = *three.quorum->member(three.quorum->leader().value());
  std::vector<Awaited<absl::StatusOr<std::string>>> writes(20);
  for (size_t i = 0; i < writes.size(); ++i)
    leader.Write(i == 10 ? kEndlessAncestors : "SELECT 1", {.timeout = absl::Seconds(3)}, writes[i].Callback());
  for (auto& write : writes) write.Take().IgnoreError();
  CHECK(three.CountEndlessRuns() <= 1);
  three.CheckGoesOn();
}

TEST_CASE("An endless timer pauses for longer than it has run, until it is removed", "[slow]") {
  const TriedQuorum three;
  REQUIRE(three.Write(absl::StrCat("INSERT INTO archive (rowid, b) VALUES (1, '", kEndlessAncestors, "')")).ok());
  const auto is_stopped = [&] {
    return std::ranges::any_of(std::array{1, 2, 3}, [&](int id) {
      return std::ranges::any_of(three.quorum->member(id)->Problems(), [](const HealthProblem& problem) {
        return problem.kind == "timer_failing" && absl::StrContains(problem.message, "endless recursion");
      });
    });
  };
  REQUIRE(testing::WaitUntil(is_stopped, kTrialTestWait));
  const int runs = three.CountEndlessRuns();
  CHECK_FALSE(testing::WaitUntil([&] { return three.CountEndlessRuns() > runs; }, absl::Seconds(2)));
  REQUIRE(three.Write("DELETE FROM archive;;INSERT INTO archive (rowid, b) VALUES (2, 'DELETE FROM archive')").ok());
  CHECK(testing::WaitUntil([&] { return three.Read(1, "SELECT count(*) FROM archive") == "0"; }, absl::Seconds(30)));
}

TEST_CASE("A forgotten join is stopped at a third of the fullest voter's room, and gives the space back") {
  const TriedQuorum three;
  const int leader = three.quorum->leader().value();
  three.replica(leader % 3 + 1).room = 9'000'000;
  // The leader hears of that room in the course of other writes.
  const std::string large = "INSERT INTO archive SELECT a, zeroblob(4000) FROM t;;DELETE FROM archive";
  REQUIRE(testing::WaitUntil([&] { return ReasonOf(three.Write(large)) == Reason::kRefused; }, kTrialTestWait));
  // The second fills a temporary file first.
  for (const char* text : {"client:INSERT INTO archive SELECT t.* FROM t JOIN t AS other",
                           "INSERT INTO t SELECT NULL, t.b FROM t JOIN t AS other"}) {
    CHECK_THAT(three.Write(text).ToString(), matchers::Contains("more than 3000000 bytes"));
  }
  three.CheckGoesOn();
  three.replica(leader % 3 + 1).room = UINT64_MAX;
  CHECK(testing::WaitUntil([&] { return three.Write(large).ok(); }, kTrialTestWait));
}

TEST_CASE("A stopped trial leaves no large write-ahead log, and no change escapes the count in the cache") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (a)");
  REQUIRE(replica.TakeKey() == "");
  for (const int bytes : {20'000'000, 1'000'000}) {
    CHECK_THAT(replica.TryAll({absl::StrCat("INSERT INTO t VALUES (zeroblob(", bytes, "))")},
                              {.bytes_max = static_cast<uint64_t>(bytes / 2)})[0],
               matchers::Contains("writes more than"));
    REQUIRE(replica.UndoTrial().ok());
    CHECK(std::filesystem::file_size(root / "database.sqlite-wal") < 100'000);
  }
  CHECK(replica.Write("SELECT count(*) FROM t") == "0");
}

TEST_CASE("A trial stops a loop of short statements, but a failed file halts the member") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (a)");
  REQUIRE(replica.TakeKey() == "");
  replica.apply = [&](const CommittedRecord&) {
    while (replica.RunSql("SELECT 1").ok()) continue;
    return absl::OkStatus();
  };
  CHECK_THAT(replica.TryAll({""}, SqlReplica::AfterChecks(100))[0],
             matchers::Contains("failed: ") && matchers::Contains("timeout"));
  REQUIRE(replica.UndoTrial().ok());
  replica.apply = nullptr;
  sqlite3_file* log = nullptr;
  REQUIRE(sqlite3_file_control(replica.db(), "main", SQLITE_FCNTL_JOURNAL_POINTER, static_cast<void*>(&log)) ==
          SQLITE_OK);
  // The adapter's methods end with a pointer to those of the real file.
  struct Watched : sqlite3_io_methods {
    const sqlite3_io_methods* inner;
  };
  auto* const watched = static_cast<Watched*>(const_cast<sqlite3_io_methods*>(log->pMethods));
  sqlite3_io_methods failing = *watched->inner;
  failing.xWrite = [](sqlite3_file*, const void*, int, sqlite3_int64) { return SQLITE_IOERR_WRITE; };
  const sqlite3_io_methods* const sound = std::exchange(watched->inner, &failing);
  CHECK(replica.TryAll({"INSERT INTO t VALUES (zeroblob(9000000))"})[0].starts_with("halt"));
  watched->inner = sound;
}

TEST_CASE("A failing proposal costs no other one in its batch") {
  const TriedQuorum three;
  QuorumNode& node = *three.quorum->member(1)->node();
  std::vector<Awaited<absl::StatusOr<Proposed>>> writes(60);
  for (size_t i = 0; i < writes.size(); ++i) {
    const std::string text = absl::StrCat("INSERT INTO archive VALUES (", i, i % 7 == 3 ? ", misspelt)" : ", 0)");
    node.Write({.records = {text}, .timeout = kTrialTestWait}, writes[i].Callback());
  }
  for (size_t i = 0; i < writes.size(); ++i) CHECK(writes[i].Take().ok() == (i % 7 != 3));
  CHECK(three.Read(3, "SELECT count(*), count(DISTINCT a) FROM archive") == "51,51");
}

TEST_CASE("A repeated write isn't tried, so it gets its first result") {
  const TriedQuorum three;
  QuorumNode& node = *three.quorum->member(1)->node();
  const SessionId session = three.quorum->member(1)->OpenSession(kTrialTestWait).value();
  // A second run couldn't be prepared.
  const Proposal proposal{
      .records = {"DROP TABLE archive;;SELECT 7"}, .timeout = kTrialTestWait, .id = ProposalId{session, 0}};
  for (int round = 0; round < 2; ++round) {
    std::vector<Awaited<absl::StatusOr<Proposed>>> attempts(5);
    for (auto& attempt : attempts) node.Write(proposal, attempt.Callback());
    for (auto& attempt : attempts) CHECK(attempt.Take().value().results[0] == "7");
  }
}

TEST_CASE("Nobody reads a trial that isn't committed, and the next leader's records replace it") {
  const TriedQuorum three;
  const int leader = three.quorum->leader().value();
  QuorumNode& node = *three.quorum->member(leader)->node();
  REQUIRE(three.quorum->Isolate(leader).ok());
  const int runs = three.replica(leader).runs;
  Awaited<absl::StatusOr<Proposed>> lost;
  node.Propose({.records = {"DELETE FROM t"}, .timeout = kTrialTestWait}, lost.Callback());
  // It may notice the isolation before it tries the record.
  REQUIRE(testing::WaitUntil([&] { return three.replica(leader).runs > runs || lost.WaitFor({}); }, kTrialTestWait));
  const auto read = [&](auto done) {
    node.ReadStale([&, done](LogPosition) { done(three.replica(leader).Read("SELECT count(*) FROM t")); });
  };
  CHECK(Await<std::string>(read) == "1000");
  REQUIRE(three.Write("DELETE FROM t WHERE a = -1").ok());
  REQUIRE(three.quorum->Reconnect(leader).ok());
  CHECK_FALSE(lost.Take().ok());
  CHECK(three.Read(leader, "SELECT count(*) FROM t") == "999");
  three.CheckGoesOn();
}

TEST_CASE("A member whose rows differ is named unasked, and gives no backup") {
  const TriedQuorum three;
  // The difference doesn't last, so only the hash of the changes can show it.
  REQUIRE(three.Write("own").ok());
  REQUIRE(three.Write("DELETE FROM archive").ok());
  CHECK(testing::WaitUntil([&] { return three.Reports(3, "replica_unsound"); }, kTrialTestWait));
  CHECK_THAT(three.quorum->member(3)->Backup(three.root / "backup").status().ToString(),
             matchers::Contains("gives no copy"));
  for (const int id : {1, 2}) CHECK_FALSE(three.Reports(id, "replica_unsound"));
}

TEST_CASE("A new quorum with default options has the second rules, and a key of its own") {
  const auto token = [] {
    const TriedQuorum three;
    CHECK_THAT(three.Write("CREATE TABLE pragma_table_list (a)").ToString(), matchers::Contains("isn't allowed"));
    return three.Read(1, "SELECT hex(note) FROM quorate_note WHERE id = 3");
  };
  const std::string first = token();
  CHECK(first.size() == 64);
  CHECK(token() != first);
}

}  // namespace
}  // namespace quorate::databases_test
