// Tests what a record's SQL does from the first migration on, and that it does what it always did before.
#include "service/databases/sql_replica.h"

namespace quorate::databases_test {
namespace {

TEST_CASE("A SQL record that fails is refused whole, and its neighbours stay") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), R"(
      CREATE TABLE t (a UNIQUE CHECK (a >= 0));
      CREATE TABLE docs (doc); CREATE INDEX by_app ON docs (json_extract(doc, '$.app'));
      CREATE TABLE late (a REFERENCES t (a) DEFERRABLE INITIALLY DEFERRED);
      CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT);
      CREATE TABLE defaults (a DEFAULT (total_changes()), b DEFAULT (datetime('now', 'localtime')));
      CREATE TABLE days (a, b); CREATE INDEX by_day ON days (date(a), date(b, 'start of month'));
      CREATE TRIGGER unlucky BEFORE INSERT ON t WHEN new.a = 13 BEGIN SELECT RAISE(ROLLBACK, 'unlucky'); END)");
  const std::pair<std::string, std::string> failures[] = {
      {"UPDATE t SET a = a - 50", "CHECK"},
      {"INSERT INTO docs VALUES ('{oops')", "JSON"},
      {"INSERT INTO late VALUES (99)", "FOREIGN KEY"},
      {"SELECT abs(-9223372036854775807 - 1)", "overflow"},
      {"SELECT randomblob(3000000000)", "too big"},
      {"INSERT INTO counted VALUES ('text')", "mismatch"},
      {"INSERT OR FAIL INTO t VALUES (6), (1)", "UNIQUE"},
      {"INSERT OR ROLLBACK INTO t VALUES (1)", "UNIQUE"},
      {"INSERT INTO t VALUES (13)", "unlucky"},
      {"INSERT INTO t (rowid, a) VALUES (9223372036854775807, 3)", "largest rowid"},
      {"UPDATE t SET rowid = 9223372036854775807 WHERE a = 1", "largest rowid"},
      {"INSERT INTO counted VALUES (9223372036854775807), (NULL)", "largest rowid"},
      {"UPDATE sqlite_sequence SET seq = 9223372036854775807", "sqlite_sequence"},
      {"INSERT INTO defaults (b) VALUES (1)", "total_changes"},
      {"INSERT INTO defaults (a) VALUES (1)", "time zone"},
      {"SELECT time('12:00', 'U' || 'TC')", "time zone"},
      {"INSERT INTO days (a) VALUES ('now')", "index"},
      {"INSERT INTO days (b) VALUES ('now')", "index"},
      {"CREATE INDEX recent ON t (a) WHERE a > unixepoch('now', '-1 day')", "index"},
      {"SELECT sqlite_version()", "sqlite_version"},
      {"SELECT file FROM pragma_database_list", "database_list"},
      {"SELECT count(*) FROM pragma_data_version", "data_version"},
      {"PRAGMA data_version", "data_version"},
      {"SELECT * FROM sqlite_schema", "rootpage"},
      {"SELECT count(*) FROM quorate_note", "quorate_note"},
      {"DROP TABLE quorate_note", "quorate_note"},
      {"DELETE FROM quorate_migrations", "quorate_migrations"},
      {"ALTER TABLE quorate_note ADD more", "quorate_note"},
      {"CREATE TRIGGER u AFTER INSERT ON quorate_note BEGIN DELETE FROM t; END", "quorate_note"},
      {"CREATE TABLE u (a REFERENCES quorate_note (note))", "quorate_note"},
      {"CREATE TEMP TABLE u (a)", "TEMP"},
      {"CREATE TRIGGER temp.u AFTER INSERT ON t BEGIN DELETE FROM t; END", "TEMP"},
      {"PRAGMA foreign_keys = OFF", "foreign_keys"},
      {"PRAGMA query_only = ON", "query_only"},
      {"COMMIT", "COMMIT"},
      {"ROLLBACK", "ROLLBACK"},
      {"RELEASE quorate_record", "savepoint"},
      {"ATTACH ':memory:' AS other", "another database"},
      {"ANALYZE", "ANALYZE"},
      {"EXPLAIN SELECT 1", "EXPLAIN"},
      {"VACUUM", "VACUUM"},
  };
  for (const auto& [text, why] : failures) {
    for (const int way : {0, 1, 2}) {
      INFO(text << ", in way " << way);
      replica.handles_errors = way == 1;
      replica.ApplyAll({"DELETE FROM t", "INSERT INTO t VALUES (1)"});
      const SqlTexts results = replica.ApplyAll(
          {absl::StrCat(way == 2 ? "client:" : "", "INSERT INTO t VALUES (5);;", text), "INSERT INTO t VALUES (2)"});
      CHECK_THAT(replica.Conclude(results[0]), matchers::Contains("refused: ") && matchers::Contains(why));
      replica.Read("client:" + text);  // nor may it change anything as a read
      CHECK(replica.Read("SELECT a FROM t ORDER BY a") == "1 2");
    }
  }
  CHECK(replica.Write("INSERT INTO late VALUES (7);;INSERT INTO t VALUES (7)") == "");
  CHECK(replica.Write("SAVEPOINT mine;;DELETE FROM late;;ROLLBACK TO mine;;SELECT a FROM late") == "7");
  CHECK(replica.Write("SELECT date('now'), date('now', '+1 day'), date(CURRENT_TIMESTAMP, 'start of month')") ==
        "2001-09-09,2001-09-10,2001-09-01");
}

TEST_CASE("A client's SQL is bounded, and its mistakes are refusals") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (a)");
  const std::string endless = "client:WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) ";
  const SqlTexts results = replica.ApplyAll({"client:INSERT INTO t VALUES (1); SELECT a FROM t; -- done",
                                             endless + "INSERT INTO t SELECT count(*) FROM n",
                                             endless + "SELECT zeroblob(1000000) FROM n", "client:DELETE FROM t; no"});
  CHECK(replica.Conclude(results[0]) == "1");
  CHECK_THAT(results[1], matchers::Contains("client_steps_max"));
  CHECK_THAT(results[2], matchers::Contains("64 MiB"));
  CHECK_THAT(results[3], matchers::Contains("syntax error"));
  CHECK_THAT(replica.Read(endless + "SELECT count(*) FROM n"), matchers::Contains("client_steps_max"));
  CHECK_THAT(replica.Write(std::string("client:DELETE FROM t") + '\0' + " WHERE 0"), matchers::Contains("NUL"));
  CHECK_THAT(replica.Read("client:DELETE FROM t"), matchers::Contains("in a read"));
  CHECK(replica.Read("client:SELECT a, date('now', 'localtime') > '2020', random() != random() FROM t") == "1,1,1");
}

TEST_CASE("A statement that can't be prepared halts, unless the application handles it") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (a)");
  replica.apply = [&](const CommittedRecord&) {
    CHECK(replica.RunSql("SELECT a FROM t").ok());
    CHECK(sqlite3_exec(replica.db(), "DROP TABLE t", nullptr, nullptr, nullptr) == SQLITE_OK);
    CHECK(absl::IsInvalidArgument(replica.RunSql("SELECT a FROM t").status()));
    CHECK(absl::IsInvalidArgument(replica.RunSql("SELECT ?, ?", {1}).status()));
    return absl::OkStatus();
  };
  CHECK(replica.Write("") == "");
  replica.apply = nullptr;
  CHECK(replica.Write("SELECT a FROM t") == "halt: SQLite: no such table: t");
}

TEST_CASE("A full database halts its member, also if the application ignores the error") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (a)");
  replica.handles_errors = true;
  sqlite3_exec(replica.db(), "PRAGMA max_page_count = 20", nullptr, nullptr, nullptr);
  CHECK(replica.Write("INSERT INTO t VALUES (zeroblob(1000000))") == "halt: SQLite: database or disk is full");
}

TEST_CASE("The application's own refusal rolls its SQL back") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (a)");
  replica.apply = [&](const CommittedRecord& record) {
    *record.refusal = absl::InvalidArgumentError("not today");
    return replica.RunSql("INSERT INTO t VALUES (1)").status();
  };
  CHECK(replica.Write("") == "refused: not today");
  CHECK(replica.Read("SELECT count(*) FROM t") == "0");
}

TEST_CASE("A query for a record's result also runs where nobody waits for it") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (a)");
  replica.apply = [&](const CommittedRecord& record) {
    absl::Status inserted = replica.RunSql("INSERT INTO t VALUES ('{')").status();
    return record.result == nullptr ? inserted : replica.Run("SELECT json(a) FROM t", record.result);
  };
  CHECK(replica.Apply({RecordOf("")}).ok());
  CHECK(replica.Read("SELECT count(*) FROM t") == "0");
}

TEST_CASE("A record's SQL sees its time, its own random values, and nothing of the connection") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (at DEFAULT CURRENT_TIMESTAMP, id DEFAULT (hex(randomblob(9))))");
  // Later releases must draw the same values, and compute the same digest.
  CHECK(replica.ApplyAll({"INSERT INTO t DEFAULT VALUES RETURNING *;;SELECT last_insert_rowid(), changes(), random()",
                          "SELECT last_insert_rowid(), changes(), unixepoch()"}) ==
        SqlTexts{"2001-09-09 01:46:41,FF83A5FF12A1CF136C 1,1,-3270783613098271313", "0,0,1000000002"});
  CHECK(replica.Digest() == "4e63b9c108d1e7ca");
  CHECK(replica.Read("SELECT count(*) > 0 FROM quorate_note") == "1");
  CHECK_THAT(replica.Write("SELECT count(*) > 0 FROM quorate_note"), matchers::Contains("refused"));
}

TEST_CASE("SQL's parameters and rows have types") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE locks (since, ttl); INSERT INTO locks VALUES (100, 10)");
  CHECK(replica.RunSql("SELECT 1 FROM locks WHERE since + ttl < ?", {105})->empty());
  CHECK(replica.RunSql("SELECT 1 FROM locks WHERE since + ttl < ?", {111})->size() == 1);
  const std::string bytes("a\0\xff", 3);
  const SqlRow values = {
      nullptr, std::optional<int>(), 0, INT64_MIN, 1.0, "", bytes, SqlValue::Blob({}), SqlValue::Blob(bytes)};
  std::string types;
  for (const SqlValue& value : values) {
    const SqlRow row = replica.RunSql("SELECT ?1, typeof(?1)", {value}).value()[0];
    CHECK(row[0] == value);
    types += row[1].text() + " ";
  }
  CHECK(types == "null null integer integer real text text blob blob ");
  CHECK(replica.Read("SELECT NULL, 1.0, 2") == "NULL,1.0,2");
}

TEST_CASE("SQLite's rules begin at the first migration, and not with the program that has it") {
  const testing::TempDir root;
  SqlReplica replica({.directory = root.path(),
                      .schema = "CREATE TABLE t (a UNIQUE); CREATE TABLE child (a REFERENCES t (a))",
                      .migrations = {""}});
  REQUIRE(replica.Open().ok());
  CHECK_THAT(replica.Migrate(1, "no SQL"), matchers::Contains("refused"));
  CHECK(replica.Write("SELECT json('{')") == "halt: SQLite: malformed JSON");
  REQUIRE(replica.Open().ok());
  replica.handles_errors = true;
  CHECK_THAT(replica.Write("INSERT INTO t VALUES (1);;INSERT INTO t VALUES (1)"), matchers::Contains("handled"));
  CHECK(replica.Write("INSERT INTO child VALUES (9);;DELETE FROM child;;SELECT a, date() > '2020' FROM t") == "1,1");
  CHECK(replica.Write("SELECT name FROM sqlite_schema WHERE type = 'table'") == "quorate_note t child");

  for (const char* text : {"INSERT OR ROLLBACK INTO t VALUES (1)", "SELECT random()", "SELECT CURRENT_TIME"}) {
    const SqlTexts results =
        replica.ApplyAll({"REPLACE INTO t VALUES (2)", absl::StrCat("client:INSERT INTO t VALUES (5);", text)});
    CHECK_THAT(replica.Conclude(results[1]), matchers::Contains("handled"));
    CHECK(replica.Read("SELECT a FROM t ORDER BY a") == "1 2");
  }
  CHECK(replica.Migrate(1) == "");
  CHECK_THAT(replica.Write("INSERT INTO t VALUES (3);;INSERT INTO child VALUES (9)"), matchers::Contains("refused"));
  CHECK(replica.Write("SELECT max(a), date() FROM t") == "2,2001-09-09");
}

TEST_CASE("SQLite's digest sees each difference in the contents, and none in the file") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (a, b); CREATE TABLE k (a PRIMARY KEY) WITHOUT ROWID");
  SqlTexts digests = {replica.Digest()};
  for (const char* change :
       {"INSERT INTO t VALUES (NULL, '')", "UPDATE t SET a = ''", "UPDATE t SET a = 1", "UPDATE t SET a = 1.0",
        "UPDATE t SET a = x'31'", "UPDATE t SET a = '1'", "UPDATE t SET a = b, b = a", "UPDATE t SET rowid = 2",
        "INSERT INTO k VALUES (1)", "CREATE INDEX i ON t (a)", "PRAGMA user_version = 4",
        "CREATE VIRTUAL TABLE f USING fts5 (a)", "INSERT INTO f VALUES ('one')", "INSERT INTO f VALUES ('two')"}) {
    INFO(change);
    CHECK(replica.Write(change) == "");
    CHECK(std::count(digests.begin(), digests.end(), replica.Digest()) == 0);
    digests.push_back(replica.Digest());
  }
  CHECK(replica.Write(
            "CREATE TABLE u AS SELECT zeroblob(99999);;DROP TABLE u;;INSERT INTO f (f) VALUES ('optimize')") == "");
  CHECK(replica.Digest() == digests.back());
}

}  // namespace
}  // namespace quorate::databases_test
