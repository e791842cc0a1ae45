// Tests how SqliteStateMachine runs, stores and checks its schema and its migrations.
#include <fstream>

#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/state/apply/local_call.h"
#include "service/databases/sole_member.h"
#include "service/databases/sql_replica.h"

namespace quorate::databases_test {
namespace {

constexpr char kShopTables[] = R"(
    CREATE TABLE users (id INTEGER PRIMARY KEY, name); INSERT INTO users VALUES (1, 'ann');
    CREATE TABLE orders (user REFERENCES users ON DELETE CASCADE); INSERT INTO orders VALUES (1), (1), (1))";

// SQLite's recipe, word for word.
constexpr char kRebuildUsers[] = R"(
    PRAGMA foreign_keys = OFF; BEGIN;
    CREATE TABLE next (id INTEGER PRIMARY KEY, name TEXT NOT NULL); INSERT INTO next SELECT * FROM users;
    DROP TABLE users; ALTER TABLE next RENAME TO users;
    PRAGMA foreign_key_check; COMMIT; PRAGMA foreign_keys = ON)";

std::string OpeningOf(SqliteOptions options) { return SqlReplica(std::move(options)).Open().status().ToString(); }

struct MigratedWords final : SqlReplica {
  explicit MigratedWords(const std::string& directory)
      : SqlReplica({.directory = directory, .migrations = {"CREATE TABLE words (a)", "ALTER TABLE words ADD word"}}) {}
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    return RunSql("INSERT INTO words (word) VALUES (?)", {record.data}).status();
  }
  std::string Dump() { return Read("SELECT word FROM words"); }
};

TEST_CASE("The SQLite adapter passes the conformance suite with migrations") { CheckConformance<MigratedWords>(); }

TEST_CASE("A migration rebuilds a table without deleting its children, and a failing one changes nothing") {
  const testing::TempDir root;
  SqlReplica replica({.directory = root.path(), .migrations = {kShopTables, kRebuildUsers}});
  REQUIRE(replica.Open().ok());
  REQUIRE(replica.Migrate(1) == "");
  const std::string before = replica.Digest();
  for (const char* failing :
       {"no SQL", "COMMIT; SELECT json('{')", "DELETE FROM users", "DROP TABLE users", "ROLLBACK", "VACUUM",
        "INSERT OR ROLLBACK INTO users VALUES (1, 'bob')", "PRAGMA recursive_triggers = ON", "SELECT misspelt()",
        "CREATE TABLE c (a REFERENCES users (name))", "CREATE TEMP TABLE t (a)",
        "DELETE FROM orders; ALTER TABLE users RENAME TO old; DROP TABLE old",
        "CREATE VIEW v AS SELECT a FROM more; DROP TABLE more",
        "CREATE TRIGGER g AFTER UPDATE OF name ON Users BEGIN DELETE FROM more; END; DROP TABLE more",
        "INSERT INTO sqlite_sequence VALUES ('more', 9223372036854775807)"}) {
    INFO(failing);
    CHECK_THAT(replica.Migrate(2, absl::StrCat("CREATE TABLE more (a INTEGER PRIMARY KEY AUTOINCREMENT);", failing)),
               matchers::Contains("refused: "));
    CHECK(replica.applied_migrations() == 1);
    CHECK_THAT(replica.Write("INSERT INTO orders VALUES (2)"), matchers::Contains("FOREIGN KEY"));
    CHECK(replica.Digest() == before);
  }
  CHECK(replica.Migrate(2) == "");
  CHECK(replica.applied_migrations() == 2);
  CHECK(replica.Read("SELECT count(*) FROM orders") == "3");
  CHECK_THAT(replica.Write("INSERT INTO users VALUES (2, NULL)"), matchers::Contains("NOT NULL"));
  CHECK(replica.Write("DELETE FROM users;;SELECT count(*) FROM orders") == "0");
}

TEST_CASE("A migration fails if it breaks a view's trigger") {
  const std::string event = GENERATE("INSERT", "DELETE", "UPDATE OF b");
  const testing::TempDir root;
  SqlReplica replica(root.path(), absl::StrCat("CREATE TABLE audit (a); CREATE VIEW Both AS SELECT 1 a, 2 b;",
                                               "CREATE TRIGGER g INSTEAD OF ", event,
                                               " ON both BEGIN INSERT INTO audit VALUES (1); END"));
  for (const char* breaking : {"DROP TABLE audit", "DROP TABLE audit; CREATE VIEW audit AS SELECT 1"}) {
    CHECK_THAT(replica.Migrate(2, breaking), matchers::Contains("refused: SQLite: a trigger on Both doesn't work"));
  }
}

TEST_CASE("A read can't change what later records do in SQLite") {
  const testing::TempDir root;
  SqlReplica replica(root.path(), kShopTables);
  REQUIRE(replica.Write("SELECT 1") == "1");
  for (const char* setting : {"PRAGMA foreign_keys = OFF", "; pragma main.'foreign_keys'(0)", "PRAGMA optimize",
                              "EXPLAIN PRAGMA foreign_keys = 0", "PRAGMA query_only = 1", "VACUUM",
                              "PRAGMA synchronous = OFF", "PRAGMA max_page_count = 1", "ATTACH ':memory:' AS a"}) {
    CHECK_THAT(replica.Read(setting), matchers::Contains("isn't allowed in a read"));
  }
  CHECK_FALSE(replica.RunSql("CREATE TEMP TABLE users (a)").ok());
  CHECK(replica.Read("PRAGMA main.foreign_keys;;PRAGMA cache_size = 100;;PRAGMA quick_check(users)") == "1 ok");
  CHECK(replica.Write("DELETE FROM users;;SELECT count(*) FROM orders") == "0");
}

TEST_CASE("A read before the first migration can't change what the records after it do") {
  const testing::TempDir root;
  SqlReplica replica({.directory = root / "state", .schema = "CREATE TABLE t (a)", .migrations = {""}});
  const auto set = [&] { return replica.RunSql("PRAGMA case_sensitive_like = ON").status(); };
  REQUIRE(replica.Open().ok());
  {
    const quorum::LocalCall read(&replica);
    CHECK_THAT(set().ToString(), matchers::Contains("isn't allowed in a read"));
  }
  CHECK(replica.Write("PRAGMA defer_foreign_keys = ON") == "");  // as on a member of release 0.5
  REQUIRE(replica.Migrate(1) == "");
  CHECK(replica.Write("SELECT 'a' LIKE 'A'") == "1");
}

constexpr char kMegabytesTable[] = R"(
    CREATE TABLE Big (a, b); INSERT INTO big VALUES (zeroblob(2000000), 1); CREATE VIEW seen AS SELECT * FROM big;
    CREATE TABLE tiny (a); INSERT INTO tiny VALUES (1))";

TEST_CASE("Only a migration that rewrites rows needs room") {
  const testing::TempDir root;
  const auto check = [&](const char* text, double factor) {
    SqlReplica replica(
        {.directory = root.path(), .migrations = {kMegabytesTable, text}, .migration_room_factor = factor});
    REQUIRE(replica.Open().ok());
    CHECK(replica.CheckRoomForMigration(1).ok());
    REQUIRE(replica.Migrate(1) == "");
    return replica.CheckRoomForMigration(2).ToString();
  };
  constexpr double kBeyondAnyDisk = 1e12;
  for (const char* text :
       {"CREATE TABLE n (a, b); INSERT INTO n SELECT * FROM big; DROP TABLE big", "UPDATE [BIG] SET b = 2",
        "UPDATE 'Big' SET b = 2", "CREATE UNIQUE INDEX i ON big (a)", "ALTER TABLE big DROP b",
        "DELETE FROM big WHERE b", "REINDEX", "CREATE TABLE n AS SELECT * FROM seen",
        "ALTER TABLE big RENAME TO old; CREATE TABLE n AS SELECT * FROM old",
        "CREATE TRIGGER g AFTER UPDATE ON tiny BEGIN UPDATE big SET b = 2; END; UPDATE tiny SET a = 2"}) {
    INFO(text);
    CHECK_THAT(check(text, kBeyondAnyDisk), matchers::Contains("migration_room_factor"));
    CHECK(check(text, 2) == "OK");
    CHECK(check(text, 0) == "OK");
  }
  for (const char* text :
       {"", "ALTER TABLE big ADD c DEFAULT '; UPDATE big'", "ALTER TABLE big RENAME TO large", "DROP TABLE big",
        "CREATE TABLE n (a REFERENCES big ON UPDATE CASCADE); CREATE INDEX i ON n (a)", "INSERT INTO big VALUES (1, 2)",
        "UPDATE tiny SET a = 2", "CREATE VIEW v AS SELECT * FROM big",
        "CREATE TRIGGER g AFTER UPDATE ON tiny BEGIN SELECT 1; UPDATE big SET b = 2; END"}) {
    INFO(text);
    CHECK(check(text, kBeyondAnyDisk) == "OK");
  }
}

TEST_CASE("A migration that fits doesn't wait for room for the other tables") {
  const testing::TempDir root;
  const double factor = static_cast<double>(PosixFileSystem()->FreeBytes(root.path()).value()) / 10e6;
  const std::string tables = absl::StrCat(kMegabytesTable, "; CREATE TABLE huge AS SELECT zeroblob(40000000) AS a");
  SqlReplica replica({.directory = root.path(),
                      .migrations = {tables, "UPDATE big SET b = 2", "UPDATE huge SET a = 1"},
                      .migration_room_factor = factor});
  REQUIRE(replica.Open().ok());
  REQUIRE(replica.Migrate(1) == "");
  for (int check = 0; check < 2; ++check) CHECK(replica.CheckRoomForMigration(2) == absl::OkStatus());
  CHECK_FALSE(replica.CheckRoomForMigration(3).ok());
  REQUIRE(replica.CheckRoomForMigration(2).ok());
  REQUIRE(replica.Write("INSERT INTO big VALUES (zeroblob(30000000), 1)") == "");
  CHECK_FALSE(replica.CheckRoomForMigration(2).ok());
}

TEST_CASE("The migrations of databases on one disk need room together") {
  const testing::TempDir root;
  const SqlTexts texts = {kMegabytesTable, "UPDATE big SET b = 2"};
  SqlReplica huge({.directory = root / "huge", .migrations = texts, .migration_room_factor = 1e12});
  SqlReplica usual({.directory = root / "usual", .migrations = texts});
  for (SqlReplica* replica : {&usual, &huge}) {
    REQUIRE(replica->Open().ok());
    REQUIRE(replica->Migrate(1) == "");
    CHECK(replica->CheckRoomForMigration(2).ok() == (replica == &usual));
  }
  REQUIRE(huge.Write("SELECT 1") == "1");
  CHECK_THAT(usual.CheckRoomForMigration(2).ToString(), matchers::Contains("for other databases"));
  GENERATE(false, true) ? huge.Migrate(2) : huge.Migrate(2, "no SQL");
  CHECK(usual.CheckRoomForMigration(2).ok());
}

TEST_CASE("A SQLite program works unmigrated unless its first migration makes its tables") {
  const auto works = [](const char* schema, const char* first) {
    return SqlReplica({.schema = schema, .migrations = {first}}).DescribeDatabaseProgram().works_unmigrated;
  };
  CHECK(works("CREATE TABLE t (a)", "ALTER TABLE t ADD b"));
  CHECK(works("", "-- only the rules"));
  CHECK_FALSE(works("", kShopTables));
}

TEST_CASE("SQLite's foreign keys begin at a migration, which the log names") {
  const testing::TempDir root;
  SqliteOptions options{.directory = root.path(), .migrations = {kShopTables, ""}, .foreign_keys_from = INT32_MAX};
  {
    SqlReplica replica(options);
    REQUIRE(replica.Open().ok());
    REQUIRE(replica.Migrate(1) == "");
    CHECK(replica.Write("DELETE FROM users;;SELECT count(*) FROM orders") == "3");
    CHECK(replica.Migrate(2) == "");
  }
  options.foreign_keys_from = 2;
  CHECK_THAT(OpeningOf(options), matchers::Contains("foreign_keys_from"));
  options.foreign_keys_from = 3;
  options.migrations.emplace_back("DELETE FROM orders");
  SqlReplica replica(options);
  REQUIRE(replica.Open().ok());
  CHECK(replica.Write("INSERT INTO orders VALUES (2)") == "");
  CHECK(replica.Migrate(3) == "");
  CHECK_THAT(replica.Write("INSERT INTO orders VALUES (2)"), matchers::Contains("FOREIGN KEY"));
}

TEST_CASE("A program that lacks or has edited an applied migration is refused") {
  const testing::TempDir root, copy;
  {
    SqlReplica replica(root.path(), kShopTables);
    const std::string before = replica.Digest();
    CHECK_THAT(replica.Migrate(2, kRebuildUsers), matchers::Contains("halt: SQLite: the quorum has migration 2"));
    CHECK_THAT(replica.Migrate(2, "SELECT function_of_release_2()"), matchers::Contains("halt: "));
    CHECK_THAT(replica.Migrate(2, "no SQL"), matchers::Contains("refused: "));
    CHECK(replica.Digest() == before);
    REQUIRE(AwaitCheckpoint(replica, copy.path()).ok());
  }
  {
    SqlReplica newer({.directory = root / "newer", .migrations = {kShopTables, ""}});
    REQUIRE(newer.Open().ok());
    REQUIRE(newer.Migrate(1) == "");
    REQUIRE(newer.Migrate(2) == "");
  }
  CHECK_THAT(OpeningOf({.directory = root / "newer", .migrations = {kShopTables}}),
             matchers::Contains("which this program lacks"));
  CHECK_THAT(OpeningOf({.directory = root.path(), .migrations = {""}}), matchers::Contains("edited migration 1"));

  SqlReplica edited({.directory = root / "new", .migrations = {"CREATE TABLE users (id)"}});
  REQUIRE(edited.Open().ok());
  CHECK_THAT(edited.Migrate(1, kShopTables), matchers::Contains("halt: SQLite: this program has edited migration 1"));
  REQUIRE(edited.Install(copy.path()).ok());
  CHECK_THAT(edited.Open().status().ToString(), matchers::Contains("edited migration 1"));
}

TEST_CASE("A migration without its Commit is lost whole") {
  const testing::TempDir root;
  for (int start = 0; start < 2; ++start) {
    SqlReplica replica({.directory = root.path(), .migrations = {absl::StrCat(kShopTables, "; COMMIT")}});
    CHECK_FALSE(replica.Open().value().has_data);
    CHECK(replica.applied_migrations() == 0);
    CHECK(replica.ApplyLoggedMigration({1, replica.DescribeDatabaseProgram().migrations[0]}).ok());
  }
}

TEST_CASE("SQLite refuses an edited schema, also in a database of release 0.5") {
  const testing::TempDir root;
  const auto run = [&](const std::string& schema) {
    SqlReplica replica({.directory = root.path(), .schema = schema, .migrations = {""}});
    const absl::Status opened = replica.Open().status();
    return opened.ok() ? replica.Write("INSERT INTO users VALUES (1)") : opened.ToString();
  };
  if (GENERATE(false, true)) {
    sqlite3* old = nullptr;
    sqlite3_open((root / "database.sqlite").c_str(), &old);
    CHECK(sqlite3_exec(old,
                       "CREATE TABLE quorate_note (id INTEGER PRIMARY KEY, note BLOB); CREATE TABLE users (mail);"
                       "INSERT INTO quorate_note VALUES (1, 'note')",
                       nullptr, nullptr, nullptr) == SQLITE_OK);
    sqlite3_close(old);
    CHECK(run("CREATE TABLE users (unknown)") == "");
  }
  CHECK(run("CREATE TABLE users (mail)") == "");
  for (const char* edited : {"CREATE TABLE users (mail UNIQUE)", "CREATE TABLE users (mail); CREATE TABLE t (a)", ""}) {
    CHECK_THAT(run(edited), matchers::Contains("has edited its schema"));
  }
  CHECK(run("create table users(\n  mail -- at work\n);") == "");
}

TEST_CASE("A member converts its SQLite database, and a lost one replays each record by the rules of its offset") {
  const testing::TempDir root;
  const SqliteOptions options{.directory = root / "state",
                              .schema = "CREATE TABLE t (a UNIQUE)",
                              .migrations = {"ALTER TABLE t ADD b; UPDATE t SET b = random()"}};
  int32_t migrations_max = 0;
  const auto run = [&](const std::function<void(QuorumMember&)>& use) {
    SqlReplica replica(options);
    replica.handles_errors = true;
    const auto member = OpenSoleMember(&replica, root / "quorum", /*keeps_log=*/true, migrations_max);
    const auto is_migrated = [&] { return replica.applied_migrations() == migrations_max; };
    REQUIRE(testing::WaitUntil([&] { return member->Read(is_migrated).value_or(false); }, absl::Minutes(1)));
    use(*member);
    CHECK(member->CompareReplicas(absl::Minutes(1)).value().AllAgree());
    return member->Read([&] { return replica.Read("SELECT * FROM t"); }).value();
  };
  CHECK(run([](QuorumMember& member) {
          CHECK(member.Write("INSERT INTO t VALUES (1);;INSERT INTO t VALUES (1)").ok());
        }) == "1");

  migrations_max = 1;
  const std::string rows = run([](QuorumMember& member) {
    const absl::Status refused = member.Write("DELETE FROM t;;SELECT json('{')").status();
    CHECK(ReasonOf(refused) == Reason::kRefused);
    CHECK_THAT(refused.ToString(), matchers::Contains("malformed JSON"));
    CHECK(member.Write("INSERT INTO t VALUES (2, julianday());;SELECT count(*), date() > '2020' FROM t").value() ==
          "2,1");
  });
  std::filesystem::remove_all(root / "state");
  CHECK(run([](QuorumMember&) {}) == rows);
}

TEST_CASE("Functions and collations are registered before SQLite's schema, and stay the application's") {
  const testing::TempDir root;
  const auto set_up = [](sqlite3* db) {
    const auto four = [](sqlite3_context* call, int, sqlite3_value**) { sqlite3_result_int(call, 4); };
    const auto by_length = [](void*, int left, const void*, int right, const void*) { return left - right; };
    sqlite3_create_function(db, "four", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, nullptr, four, nullptr, nullptr);
    sqlite3_create_function(db, "random", 0, SQLITE_UTF8, nullptr, four, nullptr, nullptr);
    sqlite3_create_collation(db, "by_length", SQLITE_UTF8, nullptr, by_length);
    return absl::OkStatus();
  };
  const SqliteOptions options{.directory = root.path(),
                              .schema = "CREATE TABLE t (a UNIQUE COLLATE by_length CHECK (four(a)))",
                              .migrations = {"CREATE INDEX i ON t (four(a))"},
                              .set_up = set_up};
  for (const char* word : {"one", "two"}) {
    const testing::TempDir copy;
    SqlReplica replica(options);
    REQUIRE(replica.Open().status() == absl::OkStatus());
    CHECK(replica.Migrate(1) == "");
    CHECK(replica.Write(absl::StrCat("INSERT OR IGNORE INTO t VALUES ('", word, "');;SELECT a, random() FROM t")) ==
          "one,4");
    CHECK(AwaitCheckpoint(replica, copy.path()).ok());
  }
  {
    const testing::TempDir copy;
    SqlReplica replica(options);
    REQUIRE(replica.Open().ok());
    const std::string place =
        replica.Read("SELECT (rootpage - 1) * page_size FROM sqlite_schema, pragma_page_size WHERE name = 'i'");
    std::fstream(root / "database.sqlite").seekp(std::stol(place)) << "damage";
    CHECK_THAT(AwaitCheckpoint(replica, copy.path()).ToString(), matchers::Contains("is damaged"));
  }
  CHECK(OpeningOf({.directory = root.path(), .migrations = {""}, .set_up = [](sqlite3*) {
                     return absl::AbortedError("no");
                   }}) == "ABORTED: no");
}

}  // namespace
}  // namespace quorate::databases_test
