// Members of two releases apply one log, so what release 1.0 made of a record or a migration is part of the format.
// The expected transcripts are what 1.0.0 gives: this file uses nothing newer, and passes when it is built against it.
#include "absl/strings/str_join.h"
#include "service/databases/sql_replica.h"

namespace quorate::databases_test {
namespace {

// A step is a record, or "migrate" for the next migration. Gives each outcome without SQLite's message, and the digest.
std::string TranscriptOf(const SqlTexts& migrations, const SqlTexts& steps,
                         const std::function<void(SqlReplica&)>& prepare = {}) {
  const testing::TempDir root;
  SqlReplica replica({.directory = root.path(), .migrations = migrations, .client_steps_max = 100'000});
  REQUIRE(replica.Open().ok());
  replica.handles_errors = true;
  if (prepare) prepare(replica);
  SqlTexts outcomes = {replica.Migrate(1)};
  for (const std::string& step : steps) {
    outcomes.push_back(step == "migrate" ? replica.Migrate(replica.applied_migrations() + 1) : replica.Write(step));
  }
  for (std::string& outcome : outcomes) outcome = outcome.substr(0, outcome.find(':'));
  return absl::StrCat(absl::StrJoin(outcomes, "|"), "|", replica.Digest());
}

constexpr char kReleasedRoles[] = R"(
    CREATE TABLE roles (id INTEGER PRIMARY KEY); INSERT INTO roles VALUES (1), (2);
    CREATE TABLE grants (role REFERENCES roles ON DELETE CASCADE); INSERT INTO grants VALUES (1), (2))";

TEST_CASE("As in release 1.0, an upsert may use up a counter") {
  CHECK(TranscriptOf({"CREATE TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT, mail UNIQUE, name)", ""},
                     {"INSERT INTO u VALUES (NULL, 'a', 1)",
                      "INSERT INTO u VALUES (9223372036854775807, 'a', 2) ON CONFLICT DO UPDATE SET name = 2",
                      "INSERT INTO u VALUES (7, 'b', 3);;SELECT seq FROM sqlite_sequence", "migrate"}) ==
        "|||9223372036854775807|refused|4c80306db24e8866");
}

TEST_CASE("As in release 1.0, a migration may give an own table an inner one's name") {
  CHECK(TranscriptOf({"CREATE TABLE t (a); CREATE TABLE x_content (a);"
                      "CREATE VIRTUAL TABLE x USING fts5 (a, content = x_content)"},
                     {"INSERT INTO t VALUES (1);;INSERT INTO x_content VALUES (1)",
                      "client:INSERT INTO t VALUES (2); INSERT INTO x_content VALUES (2)", "SELECT a FROM t"}) ==
        "|handled|refused|1|73b5a4228a2067b2");
}

TEST_CASE("As in release 1.0, a migration's PRAGMA foreign_keys = ON does nothing") {
  CHECK(TranscriptOf({kReleasedRoles,
                      "PRAGMA foreign_keys = ON; DELETE FROM roles WHERE id = 2; INSERT INTO roles VALUES (NULL)"},
                     {"migrate", "SELECT role FROM grants"}) == "||1 2|fb41bedccbbe2846");
}

TEST_CASE("As in release 1.0, a migration may neither switch a setting nor make a temporary table") {
  for (const char* text : {"PRAGMA recursive_triggers = ON", "PRAGMA legacy_alter_table = ON",
                           "CREATE TEMP TABLE t AS SELECT 1; DROP TABLE t"}) {
    CHECK(TranscriptOf({kReleasedRoles, text}, {"migrate"}) == "|refused|0339496ed502ec97");
  }
}

TEST_CASE("As in release 1.0, a violated foreign key fails a migration that has nothing to do with it") {
  const auto without_keys = [](SqlReplica& replica) {
    replica.apply = [&replica](const CommittedRecord& record) {
      sqlite3_db_config(replica.db(), SQLITE_DBCONFIG_ENABLE_FKEY, 0, nullptr);
      const absl::Status status = replica.RunSql(std::string(record.data)).status();
      sqlite3_db_config(replica.db(), SQLITE_DBCONFIG_ENABLE_FKEY, 1, nullptr);
      return status;
    };
  };
  CHECK(TranscriptOf({kReleasedRoles, "CREATE TABLE t (a)"}, {"INSERT INTO grants VALUES (9)", "migrate"},
                     without_keys) == "||refused|42a638494256a713");
}

// How many steps a statement takes depends on the release of SQLite, so this asks SQLite.
TEST_CASE("As in release 1.0, the step limit counts each statement's whole thousandths") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE VIRTUAL TABLE f USING fts5 (a)");
  const auto counting = [](int rows) {
    return absl::StrCat("WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < ", rows, ") ");
  };
  const auto steps_of = [&](const std::string& text) {
    sqlite3_stmt* statement = nullptr;
    REQUIRE(sqlite3_prepare_v2(replica.db(), text.c_str(), -1, &statement, nullptr) == SQLITE_OK);
    while (sqlite3_step(statement) == SQLITE_ROW) continue;
    const int steps = sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 0);
    sqlite3_finalize(statement);
    return steps;
  };
  int most = 0;
  for (int step = 16384; step > 0; step /= 2) {
    if (steps_of(counting(most + step) + "SELECT count(*) FROM n") < 100'000) most += step;
  }
  std::string small;
  for (int i = 0; i < 500; ++i) small += "; SELECT 1 WHERE 0";
  CHECK(replica.Write("client:" + counting(most) + "SELECT count(*) FROM n" + small) == std::to_string(most));
  CHECK_THAT(replica.Write("client:" + counting(most + 1) + "SELECT count(*) FROM n"),
             matchers::Contains("client_steps_max"));
  // The steps of inner statements count too.
  REQUIRE(replica.Write(counting(9000) + "INSERT INTO f SELECT i FROM n") == "");
  CHECK_THAT(replica.Write("client:INSERT INTO f (f) VALUES ('rebuild')"), matchers::Contains("client_steps_max"));
}

}  // namespace
}  // namespace quorate::databases_test
