// Tests that a record's verdict depends on the log alone: not on the connection's past, on chance, or on an attempt
// that was undone.
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "service/databases/sql_replica.h"

namespace quorate::databases_test {
namespace {

TEST_CASE("A record that drops a full-text index's content has one verdict, whether or not the index was searched") {
  const std::string tables = R"(
      CREATE TABLE notes (body); INSERT INTO notes VALUES ('tea');
      CREATE VIRTUAL TABLE idx USING fts4 (content=notes); INSERT INTO idx (idx) VALUES ('rebuild'))";
  const std::string search = "SELECT count(*) FROM idx WHERE idx MATCH 'tea'";
  const std::string replace = R"(client:DROP TABLE notes; CREATE TABLE notes (title, body);
      INSERT INTO notes VALUES ('green', 'tea'); INSERT INTO idx (idx) VALUES ('rebuild'))";
  const std::string record = GENERATE_COPY(as<std::string>(), "client:DROP TABLE notes; DROP TABLE idx", replace);
  const testing::TempDir root;
  SqlReplica searched(root / "searched", tables), other(root / "other", tables);
  // The last record makes SQLite roll back, so that the others are applied again.
  const SqlTexts records = {"SELECT 1", record, "INSERT OR ROLLBACK INTO notes (rowid) VALUES (1)"};
  for (SqlReplica* replica : {&searched, &other}) REQUIRE(replica->Write("SELECT 1") == "1");
  REQUIRE(searched.Read(search) == "1");
  CHECK(searched.ApplyAll(records) == other.ApplyAll(records));
  CHECK(searched.Conclude("") == other.Conclude(""));
  CHECK(searched.Digest() == other.Digest());
}

TEST_CASE("The second rules refuse a table to which SQLite gives a random column name") {
  const testing::TempDir root;
  const std::string five = "CREATE TABLE IF NOT EXISTS main.Five AS SELECT * FROM t a, t b, t c, t d, t e";
  const std::string six = "CREATE TABLE six AS SELECT * FROM t a, t b, t c, t d, t e, t f";
  SecondRules replica(root.path(), "CREATE TABLE t (id)", "");
  const std::string marked = replica.DescribeDatabaseProgram().migrations[1];
  CHECK_THAT(replica.Migrate(2, marked + six), matchers::Contains("refused") && matchers::Contains("named id"));
  REQUIRE(replica.Migrate(2) == "");
  for (const char* caller : {"", "client:"}) {
    CHECK(replica.Write(caller + five) == "");
    CHECK_THAT(replica.Write(caller + six), matchers::Contains("refused") && matchers::Contains("named id"));
  }
  CHECK(replica.Write("CREATE TABLE slots (\"9:4\", \"9:30\")") == "");
}

TEST_CASE("The second rules refuse FTS4's automerge, and a pragma that the connection would keep") {
  const testing::TempDir root;
  const std::string tables =
      "CREATE VIRTUAL TABLE Idx USING fts4 (a); CREATE TABLE own (a); CREATE TABLE own_stat (id INTEGER PRIMARY KEY)";
  const std::string merge = "INSERT INTO idx (idx) VALUES ('automerge=2')";
  const std::string stop = "INSERT INTO idx (idx) VALUES ('automerge=0')";
  SecondRules replica(root.path(), tables, "");
  for (const std::string& text : {merge, stop, std::string("PRAGMA temp.user_version = 5")})
    CHECK(replica.Write(text) == "");
  const std::string marked = replica.DescribeDatabaseProgram().migrations[1];
  CHECK_THAT(replica.Migrate(2, marked + merge), matchers::Contains("refused") && matchers::Contains("automerge"));
  REQUIRE(replica.Write(merge) == "");
  CHECK_THAT(replica.Migrate(2), matchers::Contains("refused") && matchers::Contains("automerge=0"));
  REQUIRE(replica.Write(stop) == "");
  REQUIRE(replica.Migrate(2) == "");
  CHECK_THAT(replica.Write(merge), matchers::Contains("refused") && matchers::Contains("automerge"));
  CHECK(replica.Write(stop) == "");
  CHECK(replica.Write("INSERT INTO own_stat VALUES (2)") == "");
  CHECK_THAT(replica.Write("client:PRAGMA TEMP.user_version"), matchers::Contains("refused"));
  CHECK(replica.Write("client:PRAGMA user_version = 5") == "");
}

TEST_CASE("No table can hide a pragma's function that the adapter needs") {
  const testing::TempDir root;
  SecondRules replica(root.path(), "CREATE TABLE t (a)", "");
  CHECK_THAT(replica.Write("client:CREATE TABLE pragma_function_list (a)"), matchers::Contains("refused"));
  REQUIRE(replica.Migrate(2) == "");
  for (const char* text :
       {"client:CREATE VIEW Pragma_Table_List AS SELECT 1", "client:ALTER TABLE t RENAME TO 'pragma_quick_check'",
        "client:CREATE VIRTUAL TABLE pragma_user_version USING fts5 (a)"}) {
    CHECK_THAT(replica.Write(text), matchers::Contains("refused") && matchers::Contains("the name"));
  }
  CHECK(replica.Write("client:CREATE TABLE pragma_notes (a)") == "");
  CHECK(replica.Write("client:SELECT name FROM pragma_table_xinfo('t')") == "a");
}

TEST_CASE("A refused record leaves nothing of a full-text index that it has made") {
  const testing::TempDir root;
  const std::string make = absl::StrCat("CREATE VIRTUAL TABLE docs USING ", GENERATE("fts5", "fts4"), " (a)");
  const std::string fill = "INSERT INTO docs VALUES ('ant')";
  SqlReplica replica(root.path(), "CREATE TABLE t (a); INSERT INTO t VALUES (1)");
  const std::string empty = replica.Digest();
  CHECK_THAT(replica.Write(absl::StrCat("client:", make, ";", fill, "; SELEC")), matchers::Contains("refused: "));
  CHECK_THAT(
      replica.Write("client:CREATE VIRTUAL TABLE v USING fts5 (typo, content=t); INSERT INTO v (v) VALUES ('rebuild')"),
      matchers::Contains("refused: "));
  CHECK(replica.Write(absl::StrCat("SAVEPOINT s;;", make, ";;", fill, ";;ROLLBACK TO s")) == "");
  replica.apply = [&](const CommittedRecord& record) {
    CHECK(sqlite3_exec(replica.db(), absl::StrCat(make, ";", fill).c_str(), nullptr, nullptr, nullptr) == SQLITE_OK);
    *record.refusal = absl::FailedPreconditionError("no");
    return absl::OkStatus();
  };
  CHECK(replica.Write("") == "refused: no");
  replica.apply = nullptr;
  CHECK(replica.Digest() == empty);

  REQUIRE(replica.Write(make + ";;INSERT INTO docs VALUES ('old one'), ('old two')") == "");
  CHECK_THAT(replica.Write(absl::StrCat("client:DROP TABLE docs;", make, ";", fill, "; SELEC")),
             matchers::Contains("refused: "));
  CHECK(replica.Read("SELECT count(*) FROM docs WHERE docs MATCH 'ant'") == "0");
  CHECK(replica.Write("INSERT INTO docs (docs) VALUES ('integrity-check')") == "");
}

TEST_CASE("A refused record before the first migration leaves nothing of a full-text index that it has made") {
  const testing::TempDir root;
  SqlReplica replica({.directory = root.path(), .migrations = {""}});
  REQUIRE(replica.Open().ok());
  replica.apply = [&](const CommittedRecord& record) {
    std::string words;
    *record.refusal = replica.Run(record.data, &words);
    return absl::OkStatus();
  };
  const SqlTexts verdicts = replica.ApplyAll(
      {"CREATE TABLE t (a)", "CREATE VIRTUAL TABLE docs USING fts5 (a);;INSERT INTO docs VALUES ('ant');;SELEC"});
  CHECK_THAT(verdicts[1], matchers::Contains("refused: "));
  CHECK(replica.Conclude("") == "");
  CHECK(replica.Read("SELECT name FROM sqlite_schema WHERE name NOT LIKE 'quorate%'") == "t");
}

TEST_CASE("A refused change of a full-text index's rank is undone after a change that was kept") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE VIRTUAL TABLE Docs USING fts5 (a, b); INSERT INTO docs VALUES ('ant', 'b')");
  const std::string search = "SELECT rank FROM docs ('ant')";
  REQUIRE(replica.Write("INSERT INTO docs (docs, rank) VALUES ('rank', 'bm25(2, 1)')") == "");
  const std::string kept = replica.Write(search);
  CHECK_THAT(
      replica.Write("INSERT INTO docs (docs, rank) VALUES ('rank', 'bm25(9, 1)');;" + search + ";;SELECT json('{')"),
      matchers::Contains("refused: "));
  CHECK(replica.Write(search) == kept);
}

std::string CountingTo(int rows) {
  return absl::StrCat("WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ", rows, ") ");
}

TEST_CASE("A record that makes a full-text index can get a second attempt") {
  const testing::TempDir root;
  const std::string make = "client:CREATE VIRTUAL TABLE docs USING fts5 (a); INSERT INTO docs VALUES ('ant');";
  SqlReplica close(root / "close", "");
  CHECK(close.Write(make + CountingTo(5500) + "SELECT count(*) FROM n") == "5500");
  SqlReplica beside(root / "beside", "CREATE TABLE t (a); CREATE VIRTUAL TABLE idx USING fts4 (content=t)");
  CHECK(beside.Write(make) == "");
  for (SqlReplica* replica : {&close, &beside}) CHECK(replica->Read("SELECT a FROM docs ('ant')") == "ant");
}

TEST_CASE("The step limit takes the adapter's own query behind 'now' for no fault") {
  const testing::TempDir root;
  std::string tables;
  for (int i = 0; i < 100; ++i) absl::StrAppend(&tables, "CREATE TABLE t", i, " (a UNIQUE);");
  SqlReplica replica(root.path(), tables);
  CHECK_THAT(replica.Write("client:CREATE TABLE days AS " + CountingTo(10'000'000) +
                           "SELECT date('now', i || ' days') FROM n"),
             matchers::Contains("refused: ") && matchers::Contains("client_steps_max"));
}

// The most rows that a client's record can count between `before` and `after`.
int MostRowsWithinLimit(SqlReplica& replica, const std::string& before, const std::string& after) {
  int fits = 1;
  for (int exceeds = 100'000; exceeds - fits > 1;) {
    const int rows = (fits + exceeds) / 2;
    const std::string verdict = replica.Write(absl::StrCat("client:", before, CountingTo(rows), after, "; SELEC"));
    REQUIRE_THAT(verdict, matchers::Contains("refused: "));
    (absl::StrContains(verdict, "client_steps_max") ? exceeds : fits) = rows;
  }
  return fits;
}

TEST_CASE("The step limit doesn't depend on whether a read has opened TEMP") {
  const testing::TempDir root;
  const std::string alters = "ALTER TABLE t ADD b; ALTER TABLE t ADD c; ALTER TABLE t ADD d; ALTER TABLE t ADD e;";
  const SqliteOptions options{.directory = root.path(), .migrations = {"CREATE TABLE t (a)"}, .client_steps_max = 3000};
  const auto most_rows = [&](const std::string& read) {
    SqlReplica replica(options);
    REQUIRE(replica.Open().ok());
    REQUIRE(replica.Migrate(1) == "");
    REQUIRE(replica.Read(read) == "");
    return MostRowsWithinLimit(replica, alters, "SELECT count(*) FROM n");
  };
  most_rows("SELECT * FROM t");  // runs the migration
  CHECK(most_rows("SELECT * FROM t") == most_rows("SELECT * FROM temp.sqlite_schema"));
}

TEST_CASE("Records sort without worker threads, whose timing would order the ties") {
  const testing::TempDir root;
  SqlReplica replica({.directory = root.path(), .migrations = {""}, .set_up = SetUpWith("PRAGMA threads = 4")});
  REQUIRE(replica.Open().ok());
  CHECK(replica.Read("PRAGMA threads") == "0");
}

}  // namespace
}  // namespace quorate::databases_test
