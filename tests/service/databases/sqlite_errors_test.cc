// Tests that an error of the data is a refusal on each member, and that one of the machine never is.
#include <sys/resource.h>

#include <algorithm>
#include <cerrno>
#include <future>
#include <memory>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "base/threads.h"
#include "service/databases/sql_replica.h"

namespace quorate::databases_test {
namespace {

TEST_CASE("A record that needs a temporary file waits for a descriptor") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (n)");
  rlimit usual{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &usual) == 0);
  const rlimit none{0, usual.rlim_max};
  std::promise<std::string> verdict;
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &none) == 0);
  Thread apply = StartThread("test", [&] {
    verdict.set_value(replica.Write(R"(
        WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 100)
        INSERT INTO t SELECT zeroblob(100000) || i FROM c ORDER BY -i)"));
  });
  std::future<std::string> result = verdict.get_future();
  const bool waits = result.wait_for(std::chrono::milliseconds(500)) == std::future_status::timeout;
  CHECK(::setrlimit(RLIMIT_NOFILE, &usual) == 0);
  apply.join();
  CHECK(waits);
  CHECK(result.get() == "");
}

TEST_CASE("A search in a full-text index that is out of step fails alone") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), R"(
      CREATE TABLE notes (id INTEGER PRIMARY KEY, text);
      CREATE VIRTUAL TABLE search USING fts5 (text, content = notes, content_rowid = id);
      INSERT INTO search (rowid, text) VALUES (1, 'milk'), (1, 'tea'), (2, 'bread');
      INSERT INTO search (search, rowid, text) VALUES ('delete', 1, 'tea'))");
  const std::string query = "SELECT rowid FROM search WHERE search MATCH 'milk' ORDER BY rank";
  for (const char* way : {"", "client:"}) {
    CHECK_THAT(replica.Read(way + query), matchers::Contains("refused: "));
    CHECK(replica.ProbeDatabaseFiles() == absl::OkStatus());
    const SqlTexts results = replica.ApplyAll({way + ("INSERT INTO notes (id) " + query), "DELETE FROM notes"});
    CHECK_THAT(results[0], matchers::Contains("refused: "));
    CHECK(replica.Conclude(results[1]) == "");
  }
  CHECK_THAT(replica.Migrate(2, query), matchers::Contains("refused: "));
  CHECK(replica.ProbeDatabaseFiles() == absl::OkStatus());
  CHECK(replica.Write("INSERT INTO search (search) VALUES ('rebuild');;" + query) == "");
}

TEST_CASE("The application's own calls of SQLite keep their result codes") {
  const bool wants_extended = GENERATE(false, true);
  const testing::TempDir root;
  SqlReplica replica({.directory = root.path(), .migrations = {"CREATE TABLE t (a UNIQUE); INSERT INTO t VALUES (1)"}});
  REQUIRE(replica.Open().ok());
  sqlite3_extended_result_codes(replica.db(), wants_extended ? 1 : 0);
  REQUIRE(replica.Migrate(1) == "");
  replica.apply = [&](const CommittedRecord&) {
    CHECK(replica.RunSql("SELECT a FROM t").ok());
    CHECK(sqlite3_exec(replica.db(), "INSERT INTO t VALUES (1)", nullptr, nullptr, nullptr) ==
          (wants_extended ? SQLITE_CONSTRAINT_UNIQUE : SQLITE_CONSTRAINT));
    return absl::OkStatus();
  };
  CHECK(replica.Write("") == "");
}

TEST_CASE("An insert after an upsert has used up the counter gets the next free id") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT, mail UNIQUE)");
  const std::string use_up = "INSERT INTO users VALUES (9223372036854775807, 'ann') ON CONFLICT DO NOTHING";
  const std::string add = "INSERT INTO users (mail) VALUES (random()) RETURNING id";
  REQUIRE(replica.Write("INSERT INTO users (mail) VALUES ('ann')") == "");
  CHECK_THAT(replica.Write(use_up + ";;" + add), matchers::Contains("refused: SQLite: a table has used up its rowids"));
  // The last but one makes the others run again.
  const SqlTexts results = replica.ApplyAll({use_up, add, "INSERT OR ROLLBACK INTO users VALUES (1, 1)", add});
  CHECK(results == SqlTexts{"", "2", "refused: SQLite: UNIQUE constraint failed: users.id", "3"});
}

TEST_CASE("A full disk halts its member, also beside a counter that is used up") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE)");
  REQUIRE(replica.Write("INSERT OR IGNORE INTO t VALUES (1, 1), (9223372036854775807, 1)") == "");
  // The disk is full below the adapter's VFS.
  sqlite3_vfs* const system = sqlite3_vfs_find("unix");
  const auto full = [](int, const void*, size_t, int64_t) -> ssize_t { return errno = ENOSPC, -1; };
  const auto full_at_end = [](int, const void*, size_t) -> ssize_t { return errno = ENOSPC, -1; };
  const absl::Cleanup restore = [&] { system->xSetSystemCall(system, nullptr, nullptr); };
  for (const char* name : {"pwrite", "pwrite64"}) {
    system->xSetSystemCall(system, name, reinterpret_cast<sqlite3_syscall_ptr>(+full));
  }
  system->xSetSystemCall(system, "write", reinterpret_cast<sqlite3_syscall_ptr>(+full_at_end));
  replica.handles_errors = true;
  CHECK(replica.ApplyAll({"INSERT INTO t VALUES (2, zeroblob(5000000))"})[0] ==
        "halt: SQLite: database or disk is full");
}

TEST_CASE("A full-text index that can take no more segments refuses the record") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), R"(
      CREATE VIRTUAL TABLE f USING fts5 (a);
      INSERT INTO f (f, rank) VALUES ('automerge', 0), ('crisismerge', 2), ('pgsz', 64))");
  // Three large segments on higher levels leave the lowest one too few to be merged.
  for (int i = 0; i < 7; ++i) REQUIRE(replica.Write("INSERT INTO f VALUES (hex(randomblob(200)))") == "");
  REQUIRE(replica.Write("INSERT INTO f (f, rank) VALUES ('crisismerge', 1999)") == "");
  const SqlTexts results = replica.ApplyAll(SqlTexts(1999, "INSERT INTO f VALUES ('word')"));
  CHECK(results.front() == "");
  CHECK_THAT(replica.Conclude(results.back()), matchers::Contains("refused: ") && matchers::Contains("segments"));
  CHECK(replica.Read("SELECT count(*) FROM f") == std::to_string(7 + std::ranges::count(results, "")));
}

TEST_CASE("A write to an own table with the name of an inner one is refused") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), R"(
      CREATE TABLE t (a); CREATE TABLE posts_content (text);
      CREATE VIRTUAL TABLE posts USING fts5 (text, content = posts_content))");
  CHECK(replica.Write("INSERT INTO t VALUES (1);;INSERT INTO posts_content VALUES ('x')") ==
        "refused: SQLite: table posts_content may not be modified");
  CHECK(replica.Read("SELECT count(*) FROM t") == "0");
}

TEST_CASE("A change of a full-text index's rank that is rolled back leaves nothing in the connection") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), R"(
      CREATE VIRTUAL TABLE f USING fts5 (a, b); INSERT INTO f VALUES ('x', 'y'), ('y', 'x'), ('z', 'z'))");
  const std::string change = "INSERT INTO f (f, rank) VALUES ('rank', 'bm25(1, 9)')";
  const std::string search = "SELECT rowid FROM f WHERE f MATCH 'x' ORDER BY rank";
  const std::string before = replica.Read(search);
  const std::function<std::string()> ways[] = {
      [&] { return replica.Write(change + ";;SELECT json('{')"); },
      [&] { return replica.Write("SAVEPOINT mine;;" + change + ";;ROLLBACK TO mine"); },
      [&] { return replica.Migrate(2, change + "; no SQL"); }, [&] { return replica.Read(change); }};
  for (const auto& way : ways) {
    INFO(way());
    CHECK(replica.Read(search) == before);
    CHECK(replica.Write(search) == before);
  }
  CHECK(replica.Write(change + ";;" + search) != before);
}

TEST_CASE("The step limit falls on the same record on connections of any age") {
  const char* const table = GENERATE("fts5 (a, b)", "rtree (id, a, b)");
  const int32_t limit = GENERATE(3000, 40'000);
  const testing::TempDir root;
  const auto open = [&] {
    auto replica =
        std::make_unique<SqlReplica>(SqliteOptions{.directory = root.path(),
                                                   .migrations = {absl::StrCat("CREATE VIRTUAL TABLE v USING ", table)},
                                                   .client_steps_max = limit});
    REQUIRE(replica->Open().ok());
    return replica;
  };
  auto replica = open();
  REQUIRE(replica->Migrate(1) == "");
  // Each trial is refused at its end at the latest, so the rows stay the same.
  const auto fits = [&](int padding) {
    const std::string count = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < ";
    const std::string result =
        replica->Write(absl::StrCat("client:", count, "7) INSERT INTO v (a, b) SELECT i, i FROM n;", count, padding,
                                    ") SELECT count(*) FROM n; no SQL"));
    return absl::StrContains(result, "syntax error");
  };
  int most = 0;
  for (int step = 4096; step > 0; step /= 2) {
    replica.reset();
    replica = open();
    if (fits(most + step)) most += step;
  }
  REQUIRE(most > 0);
  for (int age = 0; age < 30; ++age) {
    INFO(table << ", age " << age);
    replica->Read("SELECT * FROM v WHERE rowid = 1");
    REQUIRE(fits(most));
    REQUIRE_FALSE(fits(most + 1));
  }
}

}  // namespace
}  // namespace quorate::databases_test
