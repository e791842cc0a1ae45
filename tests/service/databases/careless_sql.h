// A simulated quorum on SQLite whose clients also send SQL that fails, never ends, or would fill the disk.
#ifndef QUORATE_TESTS_SERVICE_DATABASES_CARELESS_SQL_H_
#define QUORATE_TESTS_SERVICE_DATABASES_CARELESS_SQL_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/strings/str_replace.h"
#include "quorate/testing/simulator.h"
#include "service/databases/sql_replica.h"

namespace quorate::databases_test {

struct CarelessSql final : SqlReplica {
  explicit CarelessSql(const std::string& directory)
      : SqlReplica({.directory = directory,
                    .migrations = {"CREATE TABLE t (a UNIQUE, b); CREATE VIRTUAL TABLE words USING fts5 (a, b);"
                                   "CREATE VIRTUAL TABLE boxes USING rtree (id, a, b)"},
                    .rules_2_from = 1}) {}  // so that it has trials at level 6 too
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
        "INSERT INTO words (rowid, a) SELECT random(), term FROM terms;;SELECT misspelt"};
    const SqlTexts& texts = random->Below(20) == 0 ? harmful : usual;
    const std::string name = absl::StrCat(client, "x", serial);
    return {.read = random->Below(4) == 0,
            .record = absl::StrReplaceAll(texts[random->Below(texts.size())], {{"$", name}})};
  }
  std::string Answer(StateMachine* machine, const testing::WorkloadCall& /*call*/) override {
    return static_cast<CarelessSql*>(machine)->Read("SELECT count(*), max(rowid) FROM t;;SELECT count(*) FROM words");
  }
};

// Returns the report of a failure. Clients of even seeds repeat their writes in sessions.
inline std::string SimulateCarelessSql(uint64_t seed) {
  const testing::SimulationOptions options{
      .first_seed = seed, .seeds = 1, .duration_max = absl::Seconds(3), .shrink = false, .exactly_once = seed % 2 == 0};
  const testing::SimulationResult result = testing::RunSimulation(
      options,
      [](const testing::SimulatedProcess& process) { return std::make_unique<CarelessSql>(process.directory()); },
      [] { return std::make_unique<CarelessClients>(); });
  return result.ok() ? "" : result.failure->report;
}

}  // namespace quorate::databases_test

#endif  // QUORATE_TESTS_SERVICE_DATABASES_CARELESS_SQL_H_
