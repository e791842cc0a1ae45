// Tests what begins at the database's key: the second rules, exact maths, keyed random numbers, and row hashes.
#include <set>
#include <string>

#include "service/databases/sql_replica.h"

namespace quorate::databases_test {
namespace {

TEST_CASE("From the key on, a program with default options has the second rules, also after a restart") {
  const testing::TempDir root;
  const SqliteOptions options{
      .directory = root.path(),
      .migrations = {
          "CREATE TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT, mail UNIQUE); INSERT INTO u VALUES (1, 'a');"
          "CREATE VIRTUAL TABLE f USING fts4 (a)",
          "PRAGMA recursive_triggers = ON"}};
  const std::string last_id = "INSERT INTO u VALUES (9223372036854775807, 'a') ON CONFLICT DO NOTHING";
  const std::string automerge = "INSERT INTO f (f) VALUES ('automerge=4')";
  {
    SqlReplica replica(options);
    REQUIRE(replica.Open().ok());
    REQUIRE(replica.Migrate(1) == "");
    CHECK(replica.Write(last_id) == "");
    CHECK(replica.Write(automerge) == "");
    CHECK(replica.TryAll({"SELECT 1"})[0] == "untried");
    REQUIRE(replica.TakeKey() == "");
    CHECK(replica.Read("SELECT value FROM f_stat WHERE id = 2") == "0");
    CHECK(replica.Write("INSERT INTO u (mail) VALUES ('b') RETURNING id") == "2");
    CHECK(replica.Migrate(2) == "");
  }
  SqlReplica replica(options);
  REQUIRE(replica.Open().ok());
  CHECK_THAT(replica.Write(last_id), matchers::Contains("the largest rowid is reserved"));
  CHECK_THAT(replica.Write(automerge), matchers::Contains("automerge"));
  CHECK(replica.Read("PRAGMA recursive_triggers") == "1");
  CHECK(replica.TryAll({"SELECT 1"})[0] == "1");
}

TEST_CASE("From the key on, maths is rounded correctly, in records, indexes and views") {
  const testing::TempDir root;
  SqlReplica replica(root.path(),
                     "CREATE TABLE t (x); CREATE INDEX i ON t (sinh(x));"
                     "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000)"
                     "INSERT INTO t SELECT i / 1024.0 FROM n");
  const std::string edges =
      "SELECT quote(ln(0)), quote(log(-1)), quote(log(1, 2)), quote(acos(2)), quote(exp('x')), quote(pow(NULL, 1)),"
      "exp('0'), log(100), log(2, 8), exp(1e308), pow(2, -1080), atan2(0, 1)";
  const std::string as_in_sqlite = replica.Write(edges);
  CHECK(replica.View().value().RunSql("SELECT sinh(1)").ok());  // its connection is used again
  REQUIRE(replica.TakeKey() == "");
  CHECK(replica.Write(edges) == as_in_sqlite);
  CHECK(replica.Read("PRAGMA integrity_check") == "ok");
  // The last bits of all results. The expected sum is from arithmetic with 80 decimal digits.
  const std::string bits =
      "SELECT sum(CAST(sinh(x) * 4503599627370496 AS INTEGER) % 1048576 + "
      "CAST(pow(1 + x / 10, 12) * 4503599627370496 AS INTEGER) % 1048576) FROM t";
  CHECK(replica.Write(bits) == "2075489843");
  CHECK(replica.View().value().RunSql(bits).value()[0][0].ToString() == "2075489843");
}

TEST_CASE("From the key on, random values need the key, which no client can read") {
  const testing::TempDir root;
  const auto draw = [&](const char* name, char key) {
    SqlReplica replica(root / name, "");
    REQUIRE(replica.TakeKey(key) == "");
    CHECK_THAT(replica.Read("client:SELECT quote(note) FROM quorate_note WHERE id = 3"), !matchers::Contains("X'"));
    return replica.Write("SELECT hex(randomblob(16))");
  };
  // The value is part of the format. It is from the commands `openssl mac` and `openssl enc`.
  CHECK(draw("first", 'k') == "AB21FF0B4BF2118F7B7F24E93585978B");
  CHECK(draw("other", 'x') != "AB21FF0B4BF2118F7B7F24E93585978B");
}

TEST_CASE("From the key on, each change of an ordinary table's rows is hashed") {
  const testing::TempDir root;
  int replicas = 0;
  const auto hash_of = [&](const std::string& text, bool has_key = true) {
    SqlReplica replica(root / std::to_string(++replicas),
                       "CREATE TABLE t (a UNIQUE, b); CREATE TABLE w (a PRIMARY KEY, b) WITHOUT ROWID;"
                       "CREATE VIRTUAL TABLE f USING fts5 (a); INSERT INTO t VALUES (1, 1), (2, 2);"
                       "INSERT INTO w SELECT * FROM t");
    if (has_key) REQUIRE(replica.TakeKey() == "");
    REQUIRE_FALSE(replica.ApplyAll({text})[0].starts_with("halt"));
    return replica.HashOfChanges(Offset(replica.next - 1), Offset(replica.next));
  };
  std::set<uint64_t> hashes = {0};
  for (const char* change :
       {"INSERT INTO t VALUES (3, 0.1)", "INSERT INTO t VALUES (3, 0.10000000000000002)",
        "INSERT INTO t VALUES (3, '0.1')", "INSERT INTO t VALUES (3, NULL)", "INSERT INTO t VALUES (NULL, 3)",
        "INSERT INTO w VALUES (3, NULL)", "UPDATE t SET b = 7 WHERE a = 1", "UPDATE t SET b = 7 WHERE a = 2",
        "DELETE FROM t", "DELETE FROM t WHERE a = 1", "DELETE FROM w WHERE a = 1", "DELETE FROM w WHERE a = 2"}) {
    INFO(change);
    CHECK(hashes.insert(hash_of(change)).second);
  }
  const std::string pairs =
      "CREATE TABLE p (x, org, usr, PRIMARY KEY (org, usr)) WITHOUT ROWID;;"
      "INSERT INTO p VALUES (0, 1, 1), (0, 1, 2);;ALTER TABLE p ADD late DEFAULT 7;;";
  for (const char* change : {"DELETE FROM p WHERE usr = ", "UPDATE p SET usr = 9 WHERE usr = "})
    CHECK(hash_of(pairs + change + "1") != hash_of(pairs + change + "2"));
  const std::string generated = "CREATE TABLE g (a, b AS (a + 1), c);;INSERT INTO g (a) VALUES ";
  CHECK(hash_of(generated + "(1)") == hash_of(generated + "(2)"));  // or SQLite 3.40 and 3.54 would differ
  CHECK(hash_of("DELETE FROM t", /*has_key=*/false) == 0);
  CHECK(hash_of("DELETE FROM w;;INSERT INTO t VALUES (1, 1)") == 0);
  CHECK(hash_of("INSERT INTO f VALUES ('word')") == 0);
  CHECK(hash_of("CREATE VIRTUAL TABLE r USING rtree (id, a, b);;INSERT INTO r VALUES (1, 2, 3)") == 0);
}

}  // namespace
}  // namespace quorate::databases_test
