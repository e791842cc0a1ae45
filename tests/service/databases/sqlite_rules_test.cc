// Tests what SqliteOptions::rules_2_from and `baseline` bring, and what the adapter says about a program at its start.
#include <atomic>
#include <cstring>
#include <filesystem>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/substitute.h"
#include "quorate/log_sink.h"
#include "service/databases/sole_member.h"
#include "service/databases/sql_replica.h"

namespace quorate::databases_test {
namespace {

constexpr char kRoleTables[] = R"(
    CREATE TABLE roles (id INTEGER PRIMARY KEY, name UNIQUE, note); INSERT INTO roles (name) VALUES ('admin'), ('guest');
    CREATE TABLE grants (role REFERENCES roles ON DELETE CASCADE, note); INSERT INTO grants (role) VALUES (1), (2))";

void MakeExistingSqlite(const std::string& directory, const std::string& text) {
  std::filesystem::create_directories(directory);
  sqlite3* db = nullptr;
  sqlite3_open((directory + "/database.sqlite").c_str(), &db);
  CHECK(sqlite3_exec(db, text.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK);
  sqlite3_close(db);
}

TEST_CASE("SQLite's second rules begin at a migration, which the log names") {
  const testing::TempDir root;
  const std::string table =
      "CREATE TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE); INSERT INTO u VALUES (1, 1)";
  const std::string use_up = "INSERT INTO u VALUES (9223372036854775807, 1) ON CONFLICT DO UPDATE SET a = 1";
  {
    SecondRules replica(root.path(), table, "");
    CHECK(replica.DescribeDatabaseProgram().migrations == SqlTexts{table, "SELECT quorate_rules_2_from(); "});
    CHECK(replica.Write(use_up) == "");
    CHECK_THAT(absl::StrJoin(replica.Open().value().warnings, ""), matchers::Contains("counter"));
    CHECK(replica.Write("DELETE FROM sqlite_sequence") == "");
    CHECK(replica.Migrate(2) == "");
    CHECK(replica.Write(use_up) == "refused: SQLite: the largest rowid is reserved");
  }
  for (const int32_t from : {1, 3}) {
    SqlReplica edited({.directory = root.path(), .migrations = {table, ""}, .rules_2_from = from});
    CHECK_THAT(edited.Open().status().ToString(),
               matchers::Contains("edited migration") && matchers::Contains("SqliteOptions::rules_2_from"));
  }
  SecondRules restarted(root.path(), table, "");
  CHECK_THAT(restarted.Write(use_up), matchers::Contains("refused"));
  CHECK(SqlReplica({.migrations = {""}, .rules_2_from = 1}).DescribeDatabaseProgram().works_unmigrated);
}

TEST_CASE("A migration that would mislead fails under the second rules, and warns before") {
  const std::string index = "CREATE VIRTUAL TABLE x USING fts5 (a, content = '');";
  const std::string on = "PRAGMA foreign_keys = ON;";
  const std::pair<std::string, std::string> cases[] = {
      {"CREATE TABLE X_content (a);" + index, "X_content"},
      {"ALTER TABLE grants RENAME TO 'x_content';" + index, "x_content"},
      {"CREATE TABLE y_content (a);" + index + "ALTER TABLE x RENAME TO y", "y_content"},
      {"CREATE TABLE x_content (a); DROP TABLE x_content; CREATE VIRTUAL TABLE x USING fts5 (a)", ""},
      {"CREATE TABLE x_notes (a); CREATE VIRTUAL TABLE x USING fts5 (a); ALTER TABLE x RENAME TO y", ""},
      {on + "DELETE FROM roles WHERE id = 2; INSERT INTO roles (name) VALUES ('root')", "from grants to roles"},
      {"PRAGMA main.foreign_keys(1); REPLACE INTO roles VALUES (2, 'root', 0)", "from grants to roles"},
      {on + "DROP TABLE roles; CREATE TABLE roles (id PRIMARY KEY); INSERT INTO roles VALUES (1), (2)", "from grants"},
      {on + "INSERT INTO roles (name) VALUES ('root'); UPDATE roles SET note = 1; DELETE FROM grants", ""},
      {on + "DROP TABLE grants; DROP TABLE roles", ""},
      {on + "PRAGMA foreign_keys = OFF; REPLACE INTO roles VALUES (2, 'root', 0);" + on, ""},
  };
  for (const auto& [text, why] : cases) {
    INFO(text);
    const testing::TempDir root;
    const std::string verdict = SecondRules(root / "second", kRoleTables, text).Migrate(2);
    CHECK_THAT(verdict, matchers::Contains(why));
    CHECK(verdict.empty() == why.empty());
    SecondRules first(root / "first", kRoleTables, text, 3);
    SqlTexts warnings;
    CHECK(first.ApplyLoggedMigration({.number = 2, .text = text, .warnings = &warnings}) == absl::OkStatus());
    CHECK_THAT(absl::StrJoin(warnings, ""), matchers::Contains(why));
    CHECK(warnings.empty() == why.empty());
  }
}

TEST_CASE("A migration switches a pragma at its offset, for restarted members and views too") {
  const testing::TempDir root, early, late;
  const std::string tables = R"(
      CREATE TABLE stock (item PRIMARY KEY); CREATE TABLE history (item); INSERT INTO stock VALUES ('tea');
      CREATE VIRTUAL TABLE boxes USING rtree (id, a, b);
      CREATE TRIGGER kept AFTER DELETE ON stock BEGIN INSERT INTO history VALUES (old.item); END)";
  const std::string switching = R"(
      INSERT INTO boxes VALUES (1, 2, 3); PRAGMA recursive_triggers = ON; PRAGMA main.automatic_index('no');
      REPLACE INTO stock VALUES ('tea'); PRAGMA legacy_alter_table = 1; PRAGMA legacy_alter_table = 0)";
  const std::string probe = "DELETE FROM history;;REPLACE INTO stock VALUES ('tea');;SELECT count(*) FROM history";
  {
    SecondRules replica(root.path(), tables, switching);
    const std::string marked = replica.DescribeDatabaseProgram().migrations[1];
    for (const char* failing : {"; no SQL", "; PRAGMA recursive_triggers = maybe", "; PRAGMA query_only = ON"}) {
      CHECK_THAT(replica.Migrate(2, marked + failing), matchers::Contains("refused"));
      CHECK(replica.Write(probe) == "0");
    }
    REQUIRE(AwaitCheckpoint(replica, early.path()).ok());
    REQUIRE(replica.Migrate(2) == "");
    CHECK(replica.Read("SELECT count(*) FROM history;;PRAGMA legacy_alter_table") == "1 0");
    CHECK(replica.Write(probe) == "1");
    CHECK(replica.View().value().RunSql("SELECT count(*) FROM history").value() == SqlRows{{1}});
    CHECK_THAT(replica.Write("PRAGMA recursive_triggers = OFF"), matchers::Contains("refused"));
    REQUIRE(AwaitCheckpoint(replica, late.path()).ok());
  }
  SecondRules replica(root.path(), tables, switching);
  CHECK(replica.Write(probe) == "1");
  for (const testing::TempDir* copy : {&early, &late}) {
    REQUIRE(replica.Install(copy->path()).ok());
    REQUIRE(replica.Open().ok());
    CHECK(replica.Write(probe) == (copy == &late ? "1" : "0"));
  }
}

TEST_CASE("A migration can't switch a pragma that leaves a trace, or changes how the schema is read") {
  const testing::TempDir root;
  const std::string text = GENERATE("PRAGMA case_sensitive_like = ON; PRAGMA case_sensitive_like = OFF",  //
                                    "PRAGMA trusted_schema = OFF");
  SecondRules replica(root.path(), "CREATE TABLE issues (title, labels CHECK (json_valid(labels)))", text);
  CHECK_THAT(replica.Migrate(2), matchers::Contains("isn't allowed in a migration"));
  CHECK(replica.Write("CREATE INDEX bugs ON issues (title) WHERE title LIKE 'bug%'") == "");
  CHECK(replica.Write("INSERT INTO issues VALUES ('bug', '[]')") == "");
}

TEST_CASE("An R-tree's shape ignores a restart under the second rules, and an unrelated refusal under both") {
  const int32_t from = GENERATE(2, 3);
  const testing::TempDir root;
  const std::string tables = R"(
      CREATE VIRTUAL TABLE free USING rtree (id, x0, x1, y0, y1); CREATE TABLE jobs (courier NOT NULL);
      CREATE TABLE app_config (a);
      CREATE VIRTUAL TABLE notes USING fts5 (a); INSERT INTO notes (notes, rank) VALUES ('automerge', 8))";
  const auto shape_after = [&](const std::string& event) {
    auto replica = std::make_unique<SecondRules>(root / event, tables, "", from);
    REQUIRE(replica->Migrate(2) == "");
    REQUIRE(replica->Write("WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 211) "
                           "INSERT INTO free SELECT i, i*7919%1000, i*7919%1000, i*i%997, i*i%997 FROM n") == "");
    if (event == "refusal") {
      REQUIRE(replica->Write("INSERT INTO notes (notes) VALUES ('rebuild')") == "");
      REQUIRE(replica
                  ->Write("INSERT INTO notes VALUES (1);;INSERT INTO app_config VALUES (1);;"
                          "INSERT INTO jobs VALUES (NULL)")
                  .starts_with("refused"));
    } else if (event == "restart") {
      replica.reset();
      replica = std::make_unique<SecondRules>(root / event, tables, "", from);
    }
    REQUIRE(replica->Write("DELETE FROM free WHERE x0 >= 700 AND x1 <= 900") == "");
    return replica->Write("SELECT id FROM free WHERE y0 >= 400 AND y1 <= 600");
  };
  const std::string undisturbed = shape_after("nothing");
  CHECK(shape_after("refusal") == undisturbed);
  if (from == 2) CHECK(shape_after("restart") == undisturbed);
}

TEST_CASE("Few records that change an R-tree make the connection read the schema again") {
  const testing::TempDir root;
  SecondRules replica(root.path(), "CREATE VIRTUAL TABLE boxes USING rtree (id, a, b); CREATE TABLE own_node (a)", "");
  REQUIRE(replica.Migrate(2) == "");
  REQUIRE(replica.Write("SELECT 1") == "1");
  sqlite3_stmt* witness = nullptr;
  REQUIRE(sqlite3_prepare_v2(replica.db(), "SELECT a FROM own_node", -1, &witness, nullptr) == SQLITE_OK);
  const auto readings_for = [&](absl::string_view text) {
    for (int id = 0; id < 300; ++id) {
      CHECK(replica.ApplyAll({absl::Substitute(text, id, id * 7919 % 1000)})[0] == "");
      sqlite3_step(witness);
      sqlite3_reset(witness);
    }
    return sqlite3_stmt_status(witness, SQLITE_STMTSTATUS_REPREPARE, 1);
  };
  CHECK(readings_for("INSERT INTO boxes VALUES ($0, $1, $1)") == 0);
  CHECK(readings_for("INSERT INTO own_node VALUES ($0);;DELETE FROM own_node WHERE a = $0") == 0);
  const int readings = readings_for("DELETE FROM boxes WHERE id = $0");
  CHECK((readings > 0 && readings < 30));
  sqlite3_finalize(witness);
}

TEST_CASE("A migration may use a temporary table that is gone at its end") {
  const testing::TempDir root;
  // Rails changes a column so.
  const std::string copying = R"(
      CREATE TEMPORARY TABLE "ausers" ("id" integer PRIMARY KEY AUTOINCREMENT NOT NULL, "name" varchar);
      INSERT INTO "ausers" SELECT * FROM "users"; DROP TABLE "users";
      CREATE TABLE "users" ("id" integer PRIMARY KEY AUTOINCREMENT NOT NULL, "name" varchar NOT NULL);
      INSERT INTO "users" SELECT * FROM "ausers"; )";
  SecondRules replica(root.path(),
                      "CREATE TABLE users (id INTEGER PRIMARY KEY, name); INSERT INTO users VALUES (7, 'ann')",
                      copying + "DROP TABLE ausers");
  CHECK_THAT(replica.Migrate(2, "SELECT quorate_rules_2_from(); " + copying), matchers::Contains("has left ausers"));
  CHECK(replica.Migrate(2) == "");
  CHECK(replica.Write("SELECT * FROM users;;SELECT * FROM sqlite_sequence") == "7,ann users,7");
  CHECK(replica.Read("SELECT count(*) FROM temp.sqlite_schema;;PRAGMA temp_store") == "0 0");
  CHECK_THAT(replica.Write("CREATE TEMP TABLE t (a);;DROP TABLE t"), matchers::Contains("refused"));
}

TEST_CASE("A migration reads only the tables whose foreign keys it can have violated") {
  const std::string tables = absl::StrCat(kRoleTables, R"(;
      CREATE TABLE badges (n, twice UNIQUE AS (2 * n)); INSERT INTO badges VALUES (1);
      CREATE TABLE worn (badge REFERENCES badges (twice)); INSERT INTO worn VALUES (2);
      CREATE TABLE tags (id INTEGER PRIMARY KEY, name UNIQUE ON CONFLICT REPLACE); INSERT INTO tags VALUES (1, 'a');
      CREATE TABLE tagged (tag REFERENCES tags (id)); INSERT INTO tagged VALUES (1);
      CREATE TABLE bell (a); CREATE TRIGGER rung AFTER INSERT ON bell BEGIN DELETE FROM roles; END;
      WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500) INSERT INTO grants SELECT 1, zeroblob(3000) FROM n)");
  const testing::TempDir root;
  {
    SecondRules replica(root / "first", tables, "");
    for (const char* violating : {
             "DELETE FROM roles",
             "INSERT INTO Grants (role) VALUES (9)",
             "UPDATE grants SET ROLE = 9",
             "UPDATE roles SET id = id + 9",
             "UPDATE roles SET rowid = id + 9",
             "UPDATE tags SET _rowid_ = 9",
             "UPDATE OR REPLACE roles SET name = 'all'",
             "REPLACE INTO roles (name) VALUES ('admin')",
             "INSERT INTO tags VALUES (2, 'a')",
             "INSERT INTO roles (name) VALUES ('admin') ON CONFLICT DO UPDATE SET id = 9",
             "UPDATE badges SET n = 2",
             "INSERT INTO bell VALUES (1)",
             "CREATE TRIGGER g AFTER UPDATE ON worn BEGIN REPLACE INTO roles (name) VALUES ('admin'); END;"
             "UPDATE worn SET badge = 2",
             "CREATE TEMP TRIGGER g AFTER UPDATE ON worn BEGIN REPLACE INTO roles (name) VALUES ('admin'); END;"
             "UPDATE worn SET badge = 2; DROP TRIGGER g",
             "CREATE TEMP TABLE t (a); CREATE TRIGGER g AFTER INSERT ON t BEGIN "
             "REPLACE INTO roles (name) VALUES ('admin'); END; INSERT INTO t VALUES (1); DROP TABLE t",
             "DROP TABLE roles; CREATE TABLE roles (id PRIMARY KEY)",
             "CREATE TABLE n (role REFERENCES roles ON DELETE CASCADE); INSERT INTO n VALUES (9); DROP TABLE grants;"
             "ALTER TABLE n RENAME TO grants",
             "ALTER TABLE grants ADD more DEFAULT 9 REFERENCES roles",
             "ALTER TABLE grants RENAME role TO r; UPDATE grants SET r = 9; ALTER TABLE grants RENAME r TO role",
             "PRAGMA legacy_alter_table = ON; ALTER TABLE roles RENAME TO old; CREATE TABLE roles (id PRIMARY KEY)",
         }) {
      INFO(violating);
      CHECK_THAT(replica.Migrate(2, absl::StrCat("SELECT quorate_rules_2_from(); ", violating)),
                 matchers::Contains("refused: SQLite: FOREIGN KEY"));
    }
  }
  const std::string harmless = R"(
      CREATE TABLE settings (role REFERENCES roles); INSERT INTO settings VALUES (1); ALTER TABLE grants ADD more;
      ALTER TABLE grants RENAME note TO remark; INSERT INTO roles (name) VALUES (replace('root', 'r', 'b'));
      UPDATE roles SET note = 1; CREATE INDEX by_note ON roles (note); DELETE FROM tagged)";
  for (const int32_t from : {2, 3}) {
    const std::string directory = root / std::to_string(from);
    std::make_unique<SecondRules>(directory, tables, harmless, from).reset();
    SecondRules replica(directory, tables, harmless, from);
    REQUIRE(replica.Migrate(2) == "");
    int pages = 0, unused = 0;
    sqlite3_db_status(replica.db(), SQLITE_DBSTATUS_CACHE_MISS, &pages, &unused, 0);
    CHECK((pages < 100) == (from == 2));
  }
}

TEST_CASE("The first migration that enforces foreign keys checks them all") {
  const testing::TempDir root;
  SqlReplica replica(
      {.directory = root.path(), .migrations = {kRoleTables, ""}, .foreign_keys_from = 2, .rules_2_from = 1});
  REQUIRE(replica.Open().ok());
  REQUIRE(replica.Migrate(1) == "");
  REQUIRE(replica.Write("DELETE FROM roles") == "");
  CHECK_THAT(replica.Migrate(2), matchers::Contains("FOREIGN KEY"));
}

TEST_CASE("Existing data skip the migrations of their baseline, and an empty database runs them") {
  const testing::TempDir root;
  SqliteOptions options{
      .migrations = {kRoleTables, "INSERT INTO roles (name) VALUES ('b'); PRAGMA recursive_triggers = 1",
                     "INSERT INTO roles (name) VALUES ('c')"},
      .rules_2_from = 1,
      .baseline = 2};
  const auto run = [&](const std::string& name, bool is_existing) {
    options.directory = root / name;
    SqlReplica replica(options);
    QuorumMemberOptions member{.cluster_name = "databases",
                               .members = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1)[0]),
                               .id = NodeId(1)};
    member.storage.path = root / (name + "-quorum");
    member.quorum.existing_state = is_existing;
    member.disk_state_machine = &replica;
    const auto opened = QuorumMember::OpenTcp(std::move(member)).value();
    const auto is_migrated = [&] { return replica.applied_migrations() == 3; };
    REQUIRE(testing::WaitUntil([&] { return opened->Read(is_migrated).value_or(false); }, absl::Minutes(1)));
    return opened->Read([&] { return replica.Read("SELECT name FROM roles ORDER BY id;;PRAGMA recursive_triggers"); })
        .value();
  };
  MakeExistingSqlite(root / "old", kRoleTables);
  CHECK(run("old", true) == "admin guest c 1");
  CHECK(run("new", false) == "admin guest b c 1");
  options.baseline = 0;
  CHECK(run("old", false) == "admin guest c 1");

  options.directory = root / "orphans";
  options.baseline = 1;
  MakeExistingSqlite(options.directory, absl::StrCat(kRoleTables, "; DELETE FROM roles"));
  CHECK_THAT(SqlReplica(options).Open().status().ToString(), matchers::Contains("FOREIGN KEY"));
  options.baseline = 4;
  CHECK_THAT(SqlReplica(options).Open().status().ToString(), matchers::Contains("baseline"));
}

TEST_CASE("An empty member installs a copy of existing data in UTF-16") {
  const testing::TempDir root, copy;
  const std::string pages = GENERATE("4096", "8192");
  MakeExistingSqlite(root / "old",
                     absl::StrCat("PRAGMA encoding = 'UTF-16le'; PRAGMA page_size = ", pages, ";", kRoleTables));
  SqlReplica founder(root / "old", "");
  REQUIRE(AwaitCheckpoint(founder, copy.path()).ok());
  const SqliteOptions options{.directory = root / "new", .migrations = {""}};
  auto newcomer = std::make_unique<SqlReplica>(options);
  REQUIRE(newcomer->Open().ok());
  if (GENERATE(false, true)) {
    REQUIRE(newcomer->db() != nullptr);
    CHECK_THAT(newcomer->Install(copy.path()).ToString(), matchers::Contains("start this member again"));
    newcomer = std::make_unique<SqlReplica>(options);
  } else {
    REQUIRE(newcomer->Install(copy.path()) == absl::OkStatus());
  }
  REQUIRE(newcomer->Open().status() == absl::OkStatus());
  CHECK(newcomer->Digest() == founder.Digest());
  CHECK(newcomer->Write("UPDATE roles SET note = 'a' WHERE id = 1 RETURNING hex(note)") == "6100");
  CHECK(newcomer->Sync() == absl::OkStatus());
}

TEST_CASE("A pragma that breaks the adapter is named at the start") {
  for (const char* pragma : {"PRAGMA journal_mode = delete", "PRAGMA locking_mode = exclusive",
                             "PRAGMA max_page_count = 1000", "PRAGMA synchronous = 0"}) {
    for (const int32_t from : {1, 2}) {
      const testing::TempDir root;
      SqlReplica replica(
          {.directory = root.path(), .migrations = {""}, .set_up = SetUpWith(pragma), .rules_2_from = from});
      const absl::StatusOr<OpenedDatabase> opened = replica.Open();
      CHECK(opened.ok() == (from == 2 && !absl::StrContains(pragma, "journal_mode")));
      CHECK_THAT(opened.ok() ? absl::StrJoin(opened->warnings, "") : opened.status().ToString(),
                 matchers::Contains(std::string(pragma, std::strchr(pragma, '=') - 1)));
    }
  }
}

TEST_CASE("A database notices that set_up has changed a pragma") {
  const testing::TempDir root;
  const auto run = [&](const char* pragma, int32_t from) {
    SqlReplica replica(
        {.directory = root.path(), .migrations = {"", ""}, .set_up = SetUpWith(pragma), .rules_2_from = from});
    const absl::StatusOr<OpenedDatabase> opened = replica.Open();
    if (!opened.ok()) return opened.status().ToString();
    REQUIRE(replica.Migrate(1) == "");
    return absl::StrJoin(opened->warnings, "");
  };
  const char* const changed = "PRAGMA recursive_triggers = ON";
  CHECK(run("", 2) == "");
  CHECK(run("PRAGMA cache_size = 9", 2) == "");
  CHECK_THAT(run("PRAGMA case_sensitive_like = OFF", 2), matchers::Contains("like()"));
  CHECK_THAT(run(changed, 2), matchers::Contains("FAILED_PRECONDITION") && matchers::Contains("recursive_triggers"));
  CHECK_THAT(run(changed, INT32_MAX),
             matchers::Contains("FAILED_PRECONDITION") && matchers::Contains("database.pragmas"));
  std::filesystem::remove(root / "database.pragmas");
  CHECK(run(changed, 2) == "");
}

TEST_CASE("A member's wrong pragma doesn't travel in its checkpoint, and Open names the way out") {
  const testing::TempDir root, copy;
  const auto options = [&](const char* name, const char* pragma) {
    return SqliteOptions{.directory = root / name, .migrations = {""}, .set_up = SetUpWith(pragma), .rules_2_from = 1};
  };
  const char* const wrong = GENERATE("PRAGMA recursive_triggers = ON", "PRAGMA case_sensitive_like = ON");
  REQUIRE(SqlReplica(options("wrong", "")).Open().ok());
  {
    SqlReplica replica(options("wrong", wrong));
    REQUIRE(replica.Open().status() == absl::OkStatus());
    REQUIRE(replica.Migrate(1) == "");
    REQUIRE(AwaitCheckpoint(replica, copy.path()).ok());
  }
  CHECK_THAT(SqlReplica(options("wrong", "")).Open().status().ToString(), matchers::Contains("start it empty"));
  {
    SqlReplica newcomer(options("right", ""));
    REQUIRE(newcomer.Open().ok());
    REQUIRE(newcomer.Install(copy.path()).ok());
  }
  CHECK(SqlReplica(options("right", "")).Open().status() == absl::OkStatus());
  CHECK_FALSE(SqlReplica(options("right", wrong)).Open().ok());
}

TEST_CASE("SQLite's settings show what set_up has done, and nothing of the data") {
  const testing::TempDir root;
  const auto settings = [&](SqliteOptions options, const char* name = "usual") {
    options.directory = root / name;
    options.migrations = {"CREATE VIRTUAL TABLE f USING fts5 (a); PRAGMA recursive_triggers = ON"};
    options.rules_2_from = 1;
    SqlReplica replica(options);
    const OpenedDatabase opened = replica.Open().value();
    CHECK(opened.warnings.empty());
    REQUIRE(replica.Migrate(1) == "");
    return opened.settings;
  };
  const auto usual = settings({});
  CHECK(settings({.set_up = SetUpWith("PRAGMA cache_size = 9; PRAGMA foreign_keys = ON")}) == usual);
  CHECK(settings({.client_steps_max = 9}).at("client_steps_max") == "9");
  const auto changed =
      settings({.set_up =
                    [](sqlite3* db) {
                      sqlite3_limit(db, SQLITE_LIMIT_LENGTH, 9000);
                      const auto nothing = [](sqlite3_context*, int, sqlite3_value**) {};
                      sqlite3_create_function(db, "mine", 2, SQLITE_UTF8, nullptr, nothing, nullptr, nullptr);
                      return SetUpWith("PRAGMA recursive_triggers = ON; PRAGMA case_sensitive_like = ON")(db);
                    }},
               "changed");
  for (const char* name : {"PRAGMA recursive_triggers", "PRAGMA case_sensitive_like", "SQLITE_LIMIT_LENGTH"}) {
    CHECK(changed.at(name) != usual.at(name));
  }
  CHECK(changed.contains("function mine/2"));
}

TEST_CASE("A member logs its database's warnings, each once") {
  struct Lines final : LogSink {
    [[nodiscard]] bool Enabled(LogLevel level) const override { return level == LogLevel::kWarning; }
    void Write(LogLevel, absl::string_view, absl::string_view line) override {
      unsafe += absl::StrContains(line, "event=database_warning") && absl::StrContains(line, "synchronous");
      misleading += absl::StrContains(line, "event=migration_warning number=2");
    }
    std::atomic<int> unsafe = 0, misleading = 0;
  };
  const testing::TempDir root;
  const auto lines = std::make_shared<Lines>();
  const SqlTexts migrations = {kRoleTables, "PRAGMA foreign_keys = ON; REPLACE INTO roles (id) VALUES (1)"};
  SqlReplica replica(
      {.directory = root / "state", .migrations = migrations, .set_up = SetUpWith("PRAGMA synchronous = 0")});
  QuorumMemberOptions options{
      .cluster_name = "databases", .members = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1)[0]), .id = NodeId(1)};
  options.storage.path = root / "quorum";
  options.log_sink = lines;
  options.quorum.level_max = 6;  // at level 7, that migration fails
  options.disk_state_machine = &replica;
  const auto member = QuorumMember::OpenTcp(std::move(options)).value();
  REQUIRE(member->WaitUntilReady(absl::Minutes(1)).ok());
  REQUIRE(member->Write("SELECT 1").ok());
  CHECK(lines->unsafe == 1);
  CHECK(lines->misleading == 1);
}

}  // namespace
}  // namespace quorate::databases_test
