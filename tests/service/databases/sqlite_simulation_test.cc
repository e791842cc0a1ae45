// Tests SqliteStateMachine in the public simulator.
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>

#include "quorate/sqlite_state_machine.h"
#include "service/databases/careless_sql.h"
#include "service/databases/simulation.h"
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

// QUORATE_SQL_SEEDS=FIRST..LAST chooses the seeds.
TEST_CASE("Careless SQL halts no simulated member, and leaves them equal") {
  unsigned first = 1;
  unsigned last = 4;
  if (const char* const seeds = std::getenv("QUORATE_SQL_SEEDS"))
    REQUIRE(std::sscanf(seeds, "%u..%u", &first, &last) == 2);  // NOLINT(cert-err34-c)
  for (unsigned seed = first; seed <= last; ++seed) CHECK(SimulateCarelessSql(seed) == "");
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
