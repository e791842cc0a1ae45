// Tests SqliteStateMachine.
#include <sqlite3.h>

#include <algorithm>
#include <fstream>
#include <string>

#include "quorate/sqlite_state_machine.h"
#include "service/databases/conformance.h"
#include "service/databases/sole_member.h"

namespace quorate::databases_test {
namespace {

// A record with a space is a careless statement, and any other is a new row.
struct SqliteWords final : SqliteStateMachine {
  explicit SqliteWords(const std::string& directory, const std::string& more_schema = "")
      : SqliteStateMachine({.directory = directory,
                            .schema = more_schema + "CREATE TABLE words (word NOT NULL)",
                            .migrations = {""}}) {}
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    if (record.data.find(' ') == absl::string_view::npos)
      return RunSql("INSERT INTO words VALUES (?)", {record.data}).status();
    ignored = RunSql(std::string(record.data)).status();
    return absl::OkStatus();
  }
  std::string Dump() {
    const SqlRows rows = RunSql("SELECT word FROM words ORDER BY rowid").value();
    std::string text;
    for (const auto& row : rows) text += row[0].text() + ";";
    return text;
  }
  absl::Status ignored;
};

TEST_CASE("The SQLite adapter passes the conformance suite") { CheckConformance<SqliteWords>(); }

TEST_CASE("SQLite refuses a program without migrations, and names the step") {
  struct Unmigrated final : SqliteStateMachine {
    using SqliteStateMachine::SqliteStateMachine;
    absl::Status ApplyRecord(const CommittedRecord& /*record*/) override { return absl::OkStatus(); }
  };
  const testing::TempDir root;
  CHECK_THAT(Unmigrated({.directory = root.path(), .schema = "CREATE TABLE t (a)"}).Open().status().ToString(),
             matchers::Contains("add a first migration"));
}

TEST_CASE("SQLite stores nothing without the note") {
  const testing::TempDir root;
  SqliteWords words(root / "new/folder");
  CHECK_FALSE(words.RunSql("SELECT 1").ok());
  REQUIRE(words.Open().ok());
  CHECK_THAT(words.RunSql("INSERT INTO words VALUES (1)").status().ToString(), matchers::Contains("only ApplyRecord"));
  for (const char* beginning : {"BEGIN", "SAVEPOINT mine"}) {
    CHECK_FALSE(words.RunSql(beginning).ok());
    CHECK_FALSE(words.RunSql("INSERT INTO words VALUES (1)").ok());
  }
  for (const char* ending : {"COMMIT TRANSACTION", "INSERT OR ROLLBACK INTO words VALUES (NULL)"}) {
    CHECK_THAT(words.Apply({RecordOf("a"), RecordOf(ending)}).ToString(),
               matchers::Contains("offset 7 has rolled back"));
  }
  CHECK(words.Dump().empty());
}

TEST_CASE("SQLite keeps any bytes, and tells a violated constraint from a failure") {
  const testing::TempDir root;
  SqliteWords words(root.path());
  REQUIRE(words.Open().ok());
  const std::string binary("a\0\xff", 3);
  REQUIRE(words.Apply({RecordOf(binary), RecordOf({}), RecordOf("INSERT INTO words VALUES (NULL)")}).ok());
  CHECK(absl::IsFailedPrecondition(words.ignored));
  CHECK(words.Dump() == binary + ";;");
  CHECK(absl::IsInvalidArgument(words.RunSql("SELECT 1; SELECT 2").status()));
}

TEST_CASE("SQLite's kept statements act like new ones") {
  const testing::TempDir root;
  SqliteWords words(root.path(), "CREATE VIEW one AS SELECT 1;");
  REQUIRE(words.Open().ok());
  const auto first = [&](const std::string& text) { return words.RunSql(text).value()[0][0].ToString(); };
  CHECK(words.RunSql("SELECT typeof(?)", {"7"}).value()[0][0].text() == "text");
  CHECK_FALSE(words.RunSql("SELECT typeof(?)").ok());
  CHECK(first("SELECT * FROM one") == "1");
  REQUIRE(words.Apply({RecordOf("DROP VIEW one"), RecordOf("CREATE VIEW one AS SELECT 2")}).ok());
  CHECK(first("SELECT * FROM one") == "2");

  for (int i = 0; i < 1000; ++i) first(absl::StrCat("SELECT ", i));
  for (int i = 0; i < 50; ++i) first("SELECT 'again'");
  int kept = 0, most_runs = 0;
  for (sqlite3_stmt* one = nullptr; (one = sqlite3_next_stmt(words.db(), one)) != nullptr; ++kept) {
    most_runs = std::max(most_runs, sqlite3_stmt_status(one, SQLITE_STMTSTATUS_RUN, 0));
  }
  CHECK(kept < 200);
  CHECK(most_runs == 50);
}

TEST_CASE("SQLite refuses a schema that a restart would partly lose") {
  const testing::TempDir root;
  for (const char* lost : {"PRAGMA foreign_keys = ON;", "CREATE TEMP TABLE t (a);", "ATTACH ':memory:' AS other;"}) {
    CHECK_THAT(SqliteWords(root.path(), lost).Open().status().ToString(), matchers::Contains("runs only once"));
  }
  CHECK(SqliteWords(root.path(), "PRAGMA user_version = 3; CREATE TABLE t (a); ALTER TABLE t ADD b CHECK (b);")
            .Open()
            .ok());
}

TEST_CASE("SQLite's rows count as data, but its schema doesn't") {
  const testing::TempDir root;
  for (int start = 0; start < 2; ++start) CHECK_FALSE(SqliteWords(root.path()).Open().value().has_data);
  sqlite3* outside = nullptr;
  sqlite3_open((root / "database.sqlite").c_str(), &outside);
  CHECK(sqlite3_exec(outside, "INSERT INTO words VALUES (1)", nullptr, nullptr, nullptr) == SQLITE_OK);
  sqlite3_close(outside);
  CHECK(SqliteWords(root.path()).Open().value().has_data);
}

void MakeSqliteWithLargePages(const testing::TempDir& root) {
  sqlite3* outside = nullptr;
  sqlite3_open((root / "database.sqlite").c_str(), &outside);
  CHECK(sqlite3_exec(outside, "PRAGMA page_size = 8192; CREATE TABLE words (word); INSERT INTO words VALUES ('old')",
                     nullptr, nullptr, nullptr) == SQLITE_OK);
  sqlite3_close(outside);
}

TEST_CASE("SQLite installs an imported database that has another page size") {
  const testing::TempDir root, copy;
  MakeSqliteWithLargePages(root);
  SqliteWords founder(root.path()), joiner(root / "joiner");
  REQUIRE(founder.Open().ok());
  REQUIRE(joiner.Open().ok());
  REQUIRE(AwaitCheckpoint(founder, copy.path()).ok());
  REQUIRE(joiner.Install(copy.path()) == absl::OkStatus());
  REQUIRE(joiner.Apply({RecordOf("new")}).ok());
  REQUIRE(joiner.Commit("note").ok());
  CHECK(joiner.Sync().ok());
  CHECK(joiner.Dump() == "old;new;");
}

TEST_CASE("SQLite makes no checkpoint of a damaged database") {
  const testing::TempDir root, copy;
  MakeSqliteWithLargePages(root);
  SqliteWords words(root.path());
  REQUIRE(words.Open().ok());
  std::fstream(root / "database.sqlite").seekp(8192) << "damage";
  CHECK_THAT(AwaitCheckpoint(words, copy.path()).ToString(), matchers::Contains("is damaged"));
  CHECK_THAT(words.ProbeDatabaseFiles().ToString(), matchers::Contains("is damaged"));
}

TEST_CASE("SQLite remembers the damage that a read has met") {
  const testing::TempDir root;
  MakeSqliteWithLargePages(root);
  SqliteWords words(root.path());
  REQUIRE(words.Open().ok());
  CHECK(words.ProbeDatabaseFiles().ok());
  std::fstream(root / "database.sqlite").seekp(8192) << "damage";
  sqlite3_db_release_memory(words.db());
  CHECK_FALSE(words.RunSql("SELECT word FROM words").ok());
  CHECK_THAT(words.ProbeDatabaseFiles().ToString(), matchers::Contains("is damaged"));
}

TEST_CASE("A member reports that one of its SQLite files was removed") {
  for (const char* name : {"database.sqlite", "database.sqlite-wal"}) CheckRemovalIsReported<SqliteWords>(name);
}

}  // namespace
}  // namespace quorate::databases_test
