// Tests SqliteStateMachine in the public simulator.
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>

#include "absl/strings/str_replace.h"
#include "quorate/sqlite_state_machine.h"
#include "service/databases/simulation.h"
#include "service/databases/sql_replica.h"
#include "support/temp_dir.h"

namespace quorate::databases_test {
namespace {

// Counts each letter, with a schema that predates its migration.
struct SqliteLetters : SqliteStateMachine {
  using SqliteStateMachine::SqliteStateMachine;
  explicit SqliteLetters(const std::string& directory)
      : SqliteStateMachine(
            {.directory = directory, .schema = "CREATE TABLE letters (letter PRIMARY KEY, n)", .migrations = {""}}) {}
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    return RunSql("INSERT INTO letters VALUES (?, 1) ON CONFLICT DO UPDATE SET n = n + 1", {record.data}).status();
  }
  std::string Dump() {
    const auto rows = RunSql("SELECT group_concat(letter || n) FROM letters");
    return rows.ok() ? rows->at(0).at(0).text() : rows.status().ToString();
  }
};

// Refuses the letter "h", and answers with the time and random bytes.
struct MigratedSqliteLetters final : SqliteLetters {
  explicit MigratedSqliteLetters(const std::string& directory)
      : SqliteLetters({.directory = directory,
                       .migrations = {"CREATE TABLE letters (letter PRIMARY KEY CHECK (letter <> 'h'))",
                                      "ALTER TABLE letters ADD COLUMN n"}}) {}
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    const auto rows = RunSql("SELECT CURRENT_TIMESTAMP || hex(randomblob(4))");
    if (!rows.ok()) return rows.status();
    if (record.result != nullptr) *record.result = rows->at(0).at(0).text();
    return SqliteLetters::ApplyRecord(record);
  }
};

// Its clients also send SQL that fails, never ends, or would fill the disk.
struct CarelessSql final : SqlReplica {
  explicit CarelessSql(const std::string& directory)
      : SqlReplica({.directory = directory,
                    .migrations = {"CREATE TABLE t (a UNIQUE, b); CREATE VIRTUAL TABLE words USING fts5 (a, b);"
                                   "CREATE VIRTUAL TABLE boxes USING rtree (id, a, b)"},
                    .rules_2_from = 1}) {}  // so that it has trials at level 6 too
  absl::Status UndoTrial() override { return forgets_to_undo ? absl::OkStatus() : SqlReplica::UndoTrial(); }

  bool forgets_to_undo = false;
};

struct CarelessClients final : testing::Workload {
  testing::WorkloadCall Next(int client, uint64_t serial, Random* random) override {
    static const SqlTexts usual = {
        "INSERT INTO t VALUES ('$', random());;SELECT count(*) FROM t",
        "INSERT INTO t VALUES ('$', pow(1.01, (SELECT count(*) FROM t))) RETURNING b",
        "INSERT INTO t VALUES ('once', '$')",
        "INSERT INTO words VALUES ('word $', 'word word');;SELECT round(min(rank), 9) FROM words('word')",
        "INSERT INTO words (words, rank) VALUES ('rank', 'bm25(' || (abs(random()) % 9) || ')') -- $",
        "INSERT INTO boxes SELECT NULL, rowid, rowid + 1 FROM t LIMIT 20 -- $",
        "DELETE FROM boxes WHERE a < 15;;SELECT group_concat(id) FROM (SELECT id FROM boxes LIMIT 3) -- $"};
    static const SqlTexts harmful = {
        "INSERT INTO words (words, rank) VALUES ('rank', 'bm25(0.5)');;SELECT misspelt FROM t -- $",
        "DELETE FROM t;;WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n -- $",
        "client:WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) INSERT INTO t SELECT -i, zeroblob(90000) FROM n "
        "-- $",
        "INSERT INTO words VALUES ('$', 'b');;CREATE VIRTUAL TABLE terms USING fts5vocab (words, row);;"
        "INSERT INTO words SELECT term, doc FROM terms;;SELECT misspelt"};
    const SqlTexts& texts = random->Below(20) == 0 ? harmful : usual;
    const std::string name = absl::StrCat(client, "x", serial);
    return {.read = random->Below(4) == 0,
            .record = absl::StrReplaceAll(texts[random->Below(texts.size())], {{"$", name}})};
  }
  std::string Answer(StateMachine* machine, const testing::WorkloadCall& /*call*/) override {
    return static_cast<CarelessSql*>(machine)->Read("SELECT count(*), max(rowid) FROM t;;SELECT count(*) FROM words");
  }
};

// Clients of even seeds repeat their writes in sessions.
std::string SimulateCarelessSql(uint64_t seed, bool forgets_to_undo = false) {
  const auto make = [&](const testing::SimulatedProcess& process) {
    auto machine = std::make_unique<CarelessSql>(process.directory());
    machine->forgets_to_undo = forgets_to_undo;
    return machine;
  };
  const testing::SimulationOptions options{
      .first_seed = seed, .seeds = 1, .duration_max = absl::Seconds(3), .shrink = false, .exactly_once = seed % 2 == 0};
  return Simulation<CarelessSql>::ReportOf(
      testing::RunSimulation(options, make, [] { return std::make_unique<CarelessClients>(); }));
}

// QUORATE_SQL_SEEDS=FIRST..LAST chooses the seeds.
TEST_CASE("Careless SQL halts no simulated member, and leaves them equal") {
  unsigned first = 1;
  unsigned last = 4;
  if (const char* const seeds = std::getenv("QUORATE_SQL_SEEDS"))
    REQUIRE(std::sscanf(seeds, "%u..%u", &first, &last) == 2);  // NOLINT(cert-err34-c)
  for (unsigned seed = first; seed <= last; ++seed) CHECK(SimulateCarelessSql(seed) == "");
}

TEST_CASE("The simulator finds a trial that isn't undone") {
  std::string report;
  for (uint64_t seed = 1; report.empty() && seed <= 10; ++seed)
    report = SimulateCarelessSql(seed, /*forgets_to_undo=*/true);
  CHECK_FALSE(report.empty());
}

TEST_CASE("SQLite runs in the simulator") { Simulation<SqliteLetters>::CheckPlan(); }

TEST_CASE("SQLite runs in the simulator with migrations and refusals") {
  Simulation<MigratedSqliteLetters>::CheckPlan();
  Simulation<MigratedSqliteLetters>::CheckSeeds(1, 2, absl::Seconds(3));
}

TEST_CASE("SQLite runs in the simulator for many seeds", "[.][seeds]") {
  Simulation<MigratedSqliteLetters>::CheckSeeds(SeedOfCommandLine(), 10, absl::Seconds(15));
}

TEST_CASE("The simulator leaves a database at a path of its own alone, and says what to do") {
  const testing::TempDir own;
  const testing::SimulationResult result = testing::ReplaySimulation(
      {}, "seed=1", [&](const testing::SimulatedProcess&) { return std::make_unique<SqliteLetters>(own.path()); },
      Simulation<SqliteLetters>::MakeWorkload);
  CHECK_THAT(result.failure.value().report, matchers::Contains("SimulatedProcess::directory()"));
  CHECK(std::filesystem::is_empty(own.path()));
}

}  // namespace
}  // namespace quorate::databases_test
