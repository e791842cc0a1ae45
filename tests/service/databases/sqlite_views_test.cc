// Tests SqliteView.
#include <sqlite3.h>
#include <sys/resource.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "quorate/sqlite_view.h"
#include "quorate/status.h"
#include "service/databases/sole_member.h"
#include "service/databases/sql_replica.h"

namespace quorate::databases_test {
namespace {

constexpr char kViewedTable[] = "CREATE TABLE t (n)";
constexpr char kEndlessQuery[] =
    "WITH RECURSIVE c(i) AS (SELECT signal() UNION ALL SELECT i + 1 FROM c) SELECT count(*) FROM c";

// The SQL function signal() counts its calls. It blocks while `blocks` is set.
struct SqlSignal {
  std::atomic<int> calls{0};
  std::atomic<bool> blocks{false};
  std::atomic<int> connections{0};  // that are open
  std::atomic<int> set_ups{0};

  absl::Status Register(sqlite3* db) {
    const auto call = [](sqlite3_context* context, int, sqlite3_value**) {
      auto& self = *static_cast<SqlSignal*>(sqlite3_user_data(context));
      ++self.calls;
      while (self.blocks) std::this_thread::yield();
      sqlite3_result_int(context, 1);
    };
    ++connections;
    ++set_ups;
    sqlite3_create_function_v2(db, "signal", 0, SQLITE_UTF8, this, call, nullptr, nullptr,
                               [](void* self) { --static_cast<SqlSignal*>(self)->connections; });
    return absl::OkStatus();
  }

  // Returns once the query runs.
  std::future<absl::Status> Start(const SqliteView& view, const std::string& query = kEndlessQuery) {
    const int before = calls;
    auto ended = std::async(std::launch::async, [view, query] { return view.RunSql(query).status(); });
    REQUIRE(testing::WaitUntil([&] { return calls > before; }, absl::Minutes(1)));
    return ended;
  }
};

struct ViewedSql final : SqlReplica {
  explicit ViewedSql(SqliteOptions options) : SqlReplica(std::move(options)) {}
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override { return DigestFromView(); }
};

// Opens the database, and applies the first migration.
std::unique_ptr<ViewedSql> OpenViewed(SqliteOptions options, SqlSignal* signal = nullptr) {
  if (options.migrations.empty()) options.migrations = {kViewedTable};
  if (signal != nullptr) options.set_up = [signal](sqlite3* db) { return signal->Register(db); };
  auto replica = std::make_unique<ViewedSql>(std::move(options));
  REQUIRE(replica->Open().status() == absl::OkStatus());
  REQUIRE(replica->Migrate(1) == "");
  return replica;
}

std::string WordsOfRows(const absl::StatusOr<SqlRows>& rows) {
  if (!rows.ok()) return rows.status().ToString(absl::StatusToStringMode::kWithNoExtraData);
  std::string words;
  for (const SqlRow& row : *rows) {
    for (const SqlValue& value : row) absl::StrAppend(&words, words.empty() ? "" : " ", value.ToString());
  }
  return words;
}

std::string Seen(const SqliteView& view, const std::string& query = "SELECT * FROM t") {
  return WordsOfRows(view.RunSql(query));
}
Reason WhyRevoked(const SqliteView& view) { return ReasonOf(view.RunSql("SELECT 1").status()); }
uint64_t WalBytesIn(const std::string& directory) {
  return std::filesystem::file_size(directory + "/database.sqlite-wal");
}

TEST_CASE("A SQLite view keeps the state of its moment") {
  const testing::TempDir root;
  const auto replica = OpenViewed({.directory = root.path(), .migrations = {kViewedTable, "ALTER TABLE t ADD m"}});
  REQUIRE(replica->Write("INSERT INTO t VALUES (1)") == "");
  const SqliteView first = replica->View().value();
  REQUIRE(replica->Write("INSERT INTO t VALUES (2)") == "");
  CHECK(Seen(replica->View().value()) == "1 2");
  REQUIRE(replica->Migrate(2) == "");
  CHECK(Seen(first) == "1");
  CHECK(first.applied_migrations() == 1);
  CHECK(Seen(replica->View().value()) == "1 NULL 2 NULL");
  CHECK(replica->View()->applied_migrations() == 2);
  CHECK(WordsOfRows(first.RunSql("SELECT n + ? FROM t", {4})) == "5");

  // The pooled connection has a statement for the old schema.
  REQUIRE(replica->Write("ALTER TABLE t RENAME TO u") == "");
  CHECK(Seen(replica->View().value()) == "INVALID_ARGUMENT: SQLite: no such table: t");
  CHECK(Seen(replica->View().value(), "SELECT n FROM u") == "1 2");
  // SQLite wouldn't notice by itself that this statement needs a newer schema.
  REQUIRE(replica->Write("CREATE TABLE child (k REFERENCES u)") == "");
  CHECK_THAT(Seen(replica->View().value(), "PRAGMA foreign_key_list(child)"), matchers::Contains("u k"));
  CHECK(Seen(first) == "1");
  CHECK_THAT(Seen(SqliteView()), matchers::Contains("empty"));
}

TEST_CASE("SQLite gives no view of uncommitted changes") {
  const testing::TempDir root;
  CHECK_FALSE(SqlReplica({.directory = root.path()}).View().ok());
  const auto replica = OpenViewed({.directory = root.path()});
  const SqliteView before = replica->View().value();
  REQUIRE(replica->ApplyAll({"INSERT INTO t VALUES (1)"})[0] == "");
  CHECK(absl::IsFailedPrecondition(replica->View().status()));
  CHECK(replica->CaptureDigestForComparison().value() == nullptr);
  CHECK(Seen(before) == "");
  REQUIRE(replica->Commit("note").ok());
  replica->apply = [&](const CommittedRecord&) {
    CHECK(absl::IsFailedPrecondition(replica->View().status()));
    CHECK_FALSE(replica->RunSql("INSERT OR ROLLBACK INTO t (rowid) VALUES (1)").ok());
    CHECK(absl::IsFailedPrecondition(replica->View().status()));
    return absl::OkStatus();
  };
  CHECK_THAT(replica->Write(""), matchers::Contains("refused"));
  CHECK(Seen(replica->View().value()) == "1");
}

TEST_CASE("A SQLite view's SQL changes nothing, and has a read's limits") {
  const testing::TempDir root;
  const auto replica = OpenViewed({.directory = root / "db", .client_steps_max = 100'000});
  REQUIRE(replica->Write("INSERT INTO t VALUES ('a')") == "");
  const SqliteView view = replica->View().value();
  REQUIRE(replica->Write("INSERT INTO t VALUES ('b')") == "");
  for (const std::string& text :
       SqlTexts{"DELETE FROM t", "COMMIT", "ROLLBACK", "CREATE TEMP TABLE t (n)", "ATTACH ':memory:' AS other",
                "PRAGMA case_sensitive_like = ON", "PRAGMA wal_checkpoint", "PRAGMA user_version = 1",
                "VACUUM INTO '" + root / "copy" + "'", "SELECT json('{')"}) {
    INFO(text);
    CHECK(absl::IsFailedPrecondition(view.RunSql(text).status()));
    CHECK(absl::IsFailedPrecondition(view.RunClientSql(text).status()));
  }
  for (const char* text : {"SELEKT", "", "SELECT 1; SELECT 2", "SELECT ?"}) {
    CHECK(absl::IsInvalidArgument(view.RunSql(text).status()));
  }
  const std::string count = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 100000) ";
  CHECK(Seen(view, count + "SELECT count(*) FROM c") == "100000");
  const auto for_client = [&](const std::string& text) { return WordsOfRows(view.RunClientSql(text)); };
  CHECK_THAT(for_client(count + "SELECT count(*) FROM c"), matchers::Contains("client_steps_max"));
  CHECK_THAT(for_client(count + "SELECT zeroblob(1000000) FROM c"), matchers::Contains("64 MiB"));
  CHECK_THAT(for_client("SELEKT"), matchers::Contains("FAILED_PRECONDITION"));
  CHECK_THAT(for_client(std::string("SELECT 1\0 WHERE 0", 17)), matchers::Contains("NUL"));
  CHECK(for_client("SELECT n FROM t WHERE n LIKE 'A'; SELECT date('2001-01-01', '+1 day'); -- end") == "a 2001-01-02");
}

TEST_CASE("SQLite's views are bounded, and share a pool of connections") {
  const testing::TempDir root;
  SqlSignal signal;
  const auto replica = OpenViewed({.directory = root.path(), .views_max = 3}, &signal);
  const int set_ups = signal.set_ups;
  std::vector<SqliteView> views;
  for (int round = 0; round < 5; ++round, views.clear()) {
    for (int i = 0; i < 3; ++i) views.push_back(replica->View().value());
    CHECK(ReasonOf(replica->View().status()) == Reason::kOverloaded);
    CHECK(Seen(views[0], "SELECT signal()") == "1");
  }
  CHECK(signal.set_ups == set_ups + 3);
  REQUIRE(replica->ProbeDatabaseFiles().ok());
  REQUIRE(replica->View().ok());
  REQUIRE(replica->ProbeDatabaseFiles().ok());
  CHECK(signal.connections == 2);
  REQUIRE(replica->ProbeDatabaseFiles().ok());
  CHECK(signal.connections == 1);

  for (int i = 0; i < 3; ++i) views.push_back(replica->View().value());
  CHECK(replica->CaptureDigestForComparison().value()().value() == replica->Digest());
  replica->RevokeDatabaseViews(absl::OkStatus());
  CHECK(absl::IsCancelled(views[0].RunSql("SELECT 1").status()));
  CHECK(replica->View().ok());
}

TEST_CASE("A pooled view ranks by a full-text index's present configuration") {
  const testing::TempDir root;
  const auto replica = OpenViewed({.directory = root.path(), .migrations = {R"(
      CREATE VIRTUAL TABLE docs USING fts5 (title, body);
      INSERT INTO docs VALUES ('ant', 'x'), ('x', 'ant ant'), ('y', 'y'), ('y', 'y'), ('y', 'y'))"}});
  const std::string search = "SELECT rowid FROM docs WHERE docs MATCH 'ant' ORDER BY rank";
  for (const char* weights : {"10.0, 1.0", "1.0, 10.0", "10.0, 1.0"}) {
    REQUIRE(replica->Write(absl::StrCat("INSERT INTO docs (docs, rank) VALUES ('rank', 'bm25(", weights, ")')")) == "");
    CHECK(Seen(replica->View().value(), search) == replica->Read(search));
  }
}

TEST_CASE("SQLite's views are revoked before their write-ahead log fills the disk, and a start frees it") {
  const testing::TempDir root;
  const auto replica = OpenViewed({.directory = root / "first", .view_wal_bytes_max = UINT64_MAX});
  const SqliteView view = replica->View().value();
  REQUIRE(replica->Write("INSERT INTO t VALUES (zeroblob(1000000))") == "");
  CHECK(Seen(view, "SELECT count(*) FROM t") == "0");

  std::filesystem::copy(root / "first", root / "crashed");
  const auto restarted = OpenViewed({.directory = root / "crashed"});
  CHECK(WalBytesIn(root / "crashed") < 100'000);
  CHECK(restarted->Read("SELECT count(*) FROM t") == "1");

  // A hole stands for the growth.
  std::filesystem::resize_file(root / "first/database.sqlite-wal", std::filesystem::space(root.path()).available);
  REQUIRE(replica->Write("INSERT INTO t VALUES (1)") == "");
  CHECK(WhyRevoked(view) == Reason::kDiskFull);
}

TEST_CASE("The views of all SQLite databases leave the process most of its descriptors") {
  const testing::TempDir root;
  std::vector<std::unique_ptr<ViewedSql>> replicas;
  for (const char* name : {"a", "b", "c", "d"}) replicas.push_back(OpenViewed({.directory = root / name}));
  rlimit usual{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &usual) == 0);
  const absl::Cleanup restore = [&] { ::setrlimit(RLIMIT_NOFILE, &usual); };
  const rlimit low{256, usual.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &low) == 0);
  std::vector<SqliteView> views;
  for (const auto& replica : replicas) {
    absl::StatusOr<SqliteView> view = replica->View();
    CHECK(view.ok());
    for (; view.ok(); view = replica->View()) views.push_back(*view);
    CHECK(ReasonOf(view.status()) == Reason::kOverloaded);
    CHECK(replica->CaptureDigestForComparison().ok());
  }
  CHECK(views.size() == 16);
}

TEST_CASE("A revocation interrupts a SQLite view's call, and waits for none") {
  const testing::TempDir root, copy;
  SqlSignal signal;
  auto replica = OpenViewed({.directory = root / "one"}, &signal);
  const auto other = OpenViewed({.directory = root / "two"});
  REQUIRE(other->Write("INSERT INTO t VALUES (2)") == "");
  REQUIRE(AwaitCheckpoint(*other, copy.path()).ok());
  REQUIRE(replica->Write("INSERT INTO t VALUES (1)") == "");
  const SqliteView idle = replica->View().value();
  std::future<absl::Status> running = signal.Start(replica->View().value());
  signal.blocks = true;
  std::future<absl::Status> blocked = signal.Start(replica->View().value(), "SELECT signal()");
  Reason reason = Reason::kDiskFull;
  std::string rows = "1 3";
  SECTION("by the node") {
    std::thread([&] { replica->RevokeDatabaseViews(MakeError(reason, Outcome::kNotApplied, "full")); }).join();
  }
  SECTION("by an installation") {
    reason = Reason::kNotCaughtUp;
    rows = "2 3";
    CHECK(replica->Install(copy.path()) == absl::OkStatus());
    CHECK(replica->Open().ok());
  }
  SECTION("by the destructor, before another state machine takes the directory") {
    reason = Reason::kShuttingDown;
    replica.reset();
    replica = OpenViewed({.directory = root / "one"});
  }
  SECTION("by the destructor, before the directory is made anew") {
    reason = Reason::kShuttingDown;
    rows = "3";
    replica.reset();
    std::filesystem::remove_all(root / "one");
    replica = OpenViewed({.directory = root / "one"});
  }
  CHECK(ReasonOf(running.get()) == reason);
  CHECK(WhyRevoked(idle) == reason);
  CHECK(replica->Write("INSERT INTO t VALUES (3)") == "");
  signal.blocks = false;
  CHECK(ReasonOf(blocked.get()) == reason);
  CHECK(replica->Sync() == absl::OkStatus());
  CHECK(Seen(replica->View().value()) == rows);
  replica.reset();
  CHECK(signal.connections == 0);
}

TEST_CASE("SQLite installs a checkpoint with another page size beside views") {
  const testing::TempDir root, copy;
  std::filesystem::create_directory(root / "two");
  sqlite3* db = nullptr;
  sqlite3_open((root / "two/database.sqlite").c_str(), &db);
  REQUIRE(sqlite3_exec(db, "PRAGMA page_size = 8192; VACUUM", nullptr, nullptr, nullptr) == SQLITE_OK);
  sqlite3_close(db);
  REQUIRE(AwaitCheckpoint(*OpenViewed({.directory = root / "two"}), copy.path()).ok());
  SqlSignal signal;
  const auto replica = OpenViewed({.directory = root / "one"}, &signal);
  const SqliteView idle = replica->View().value();
  std::future<absl::Status> running = signal.Start(replica->View().value());
  REQUIRE(replica->View().ok());  // leaves a connection in the pool
  CHECK(replica->Install(copy.path()) == absl::OkStatus());
  CHECK(ReasonOf(running.get()) == Reason::kNotCaughtUp);
  REQUIRE(replica->Open().ok());
  CHECK(Seen(replica->View().value(), "PRAGMA page_size") == "8192");
}

TEST_CASE("SQLite syncs, copies, migrates and shrinks beside a view") {
  const testing::TempDir root, copy;
  SqlSignal signal;
  const auto replica = OpenViewed({.directory = root / "one", .migrations = {kViewedTable, "DROP TABLE t"}}, &signal);
  REQUIRE(replica->Write("INSERT INTO t VALUES (zeroblob(5000000))") == "");
  SqliteView view = replica->View().value();
  std::future<absl::Status> running = signal.Start(replica->View().value());
  for (int i = 0; i < 4; ++i) REQUIRE(replica->Write("INSERT INTO t VALUES (zeroblob(5000000))") == "");
  CHECK(replica->Sync() == absl::OkStatus());
  CHECK(AwaitCheckpoint(*replica, copy.path()) == absl::OkStatus());
  std::filesystem::copy(root / "one", root / "crashed");
  for (const std::string& directory : {copy.path(), root / "crashed"}) {
    CHECK(SqlReplica(directory, kViewedTable).Read("SELECT count(*) FROM t") == "5");
  }
  CHECK(replica->Migrate(2) == "");
  CHECK(replica->ProbeDatabaseFiles() == absl::OkStatus());
  CHECK(Seen(view, "SELECT count(*), sum(n = zeroblob(5000000)) FROM t") == "1 1");
  CHECK(WalBytesIn(root / "one") > 20'000'000);

  // A member whose disk is full gets the space back without a commit.
  replica->RevokeDatabaseViews(absl::ResourceExhaustedError("full"));
  CHECK(absl::IsResourceExhausted(running.get()));
  for (int i = 0; i < 8; ++i) REQUIRE(replica->ProbeDatabaseFiles().ok());
  CHECK(WalBytesIn(root / "one") + std::filesystem::file_size(root / "one/database.sqlite") < 1'000'000);
}

TEST_CASE("SQLite's views don't let the write-ahead log grow without limit") {
  constexpr uint64_t kLimit = 12'000'000;
  const testing::TempDir root;
  SqlSignal signal;
  const auto replica = OpenViewed({.directory = root.path(), .view_wal_bytes_max = kLimit}, &signal);
  const auto write = [&] {
    REQUIRE(replica->Write("INSERT INTO t VALUES (zeroblob(1000000))") == "");
    REQUIRE(WalBytesIn(root.path()) < 2 * kLimit);
  };
  SECTION("views with gaps between them aren't revoked") {
    for (int i = 0; i < 30; ++i) {
      const SqliteView view = replica->View().value();
      write();
      REQUIRE(Seen(view, "SELECT count(*) FROM t") == std::to_string(i));
    }
  }
  SECTION("overlapping views are") {
    int revoked = 0;
    SqliteView view;
    for (int i = 0; i < 30; ++i) {
      view = replica->View().value();
      write();
      if (WhyRevoked(view) == Reason::kOverloaded) ++revoked;
    }
    CHECK((revoked == 1 || revoked == 2));
  }
  SECTION("no new view begins before the interrupted calls have ended") {
    const SqliteView idle = replica->View().value();
    signal.blocks = true;
    std::future<absl::Status> blocked = signal.Start(replica->View().value());
    for (int i = 0; i < 13; ++i) write();
    CHECK_THAT(Seen(idle), matchers::Contains("view_wal_bytes_max"));
    CHECK(ReasonOf(replica->View().status()) == Reason::kOverloaded);
    signal.blocks = false;
    CHECK(ReasonOf(blocked.get()) == Reason::kOverloaded);
    const SqliteView next = replica->View().value();
    write();
    CHECK(Seen(next, "SELECT count(*) FROM t") == "13");
  }
}

TEST_CASE("SQLite's digest from a view has the same bytes") {
  const testing::TempDir root;
  const auto replica = OpenViewed({.directory = root.path(),
                                   .migrations = {"CREATE TABLE t (n); CREATE VIRTUAL TABLE words USING fts5 (text);"
                                                  "CREATE VIRTUAL TABLE bare USING fts4 (text, content='');"
                                                  "CREATE VIRTUAL TABLE boxes USING rtree (id, low, high);"
                                                  "PRAGMA user_version = 7"}});
  for (const char* change : {"INSERT INTO t VALUES (0.5)", "INSERT INTO words VALUES ('a b')",
                             "INSERT INTO boxes VALUES (1, 2, 3)", "CREATE TABLE u (k PRIMARY KEY) WITHOUT ROWID"}) {
    const std::string before = replica->Digest();
    DeferredAnswer digest = replica->CaptureDigestForComparison().value();
    REQUIRE(digest != nullptr);
    REQUIRE(replica->Write(change) == "");
    CHECK(std::async(std::launch::async, [&] { return std::move(digest)(); }).get().value() == before);
    CHECK(replica->Digest() != before);
  }
  CHECK(Seen(replica->View().value(), "SELECT text, id FROM words('b'), boxes WHERE low < 5 ORDER BY rank") == "a b 1");
  DeferredAnswer revoked = replica->CaptureDigestForComparison().value();
  replica->RevokeDatabaseViews(absl::AbortedError("revoked"));
  const absl::Status digested = std::move(revoked)().status();
  CHECK(absl::IsAborted(digested));
}

TEST_CASE("SQLite takes no digest from a view that lacks a table's module") {
  const testing::TempDir root;
  const auto drop_modules = [](sqlite3* db) {
    if (sqlite3_db_readonly(db, "main") == 1) sqlite3_drop_modules(db, nullptr);
    return absl::OkStatus();
  };
  const auto replica = OpenViewed({.directory = root.path(),
                                   .migrations = {"CREATE VIRTUAL TABLE words USING fts5 (text)"},
                                   .set_up = drop_modules});
  CHECK(replica->CaptureDigestForComparison().value() == nullptr);
}

TEST_CASE("A SQLite view reports damage, and opens no other file than the member's") {
  const testing::TempDir root;
  REQUIRE(OpenViewed({.directory = root.path()})->Write("INSERT INTO t VALUES (zeroblob(100000))") == "");
  const std::string file = root / "database.sqlite";
  std::fstream(file).seekp(-50'000, std::ios::end) << std::string(20'000, '\xff');
  const auto replica = OpenViewed({.directory = root.path()});
  REQUIRE(replica->ProbeDatabaseFiles().ok());
  const SqliteView view = replica->View().value();
  CHECK(absl::IsInternal(view.RunSql("SELECT * FROM t").status()));
  CHECK(absl::IsDataLoss(replica->ProbeDatabaseFiles()));
  std::filesystem::remove(file + "-wal");
  CHECK_THAT(replica->View().status().ToString(), matchers::Contains("was removed"));
}

TEST_CASE("Views of a member's SQLite have each acknowledged write, beside writes and through a shutdown") {
  const testing::TempDir root;
  auto replica = std::make_unique<ViewedSql>(SqliteOptions{.directory = root / "state", .migrations = {kViewedTable}});
  auto member = OpenSoleMember(replica.get(), root / "quorum");
  std::atomic<int> acknowledged{0};
  std::atomic<int> wrong{0};
  std::atomic<int> reading{3};
  std::vector<std::thread> readers;
  for (int i = 0; i < 3; ++i) {
    readers.emplace_back([&] {
      for (int round = 0; round < 50; ++round) {
        const int least = acknowledged;
        const absl::StatusOr<SqliteView> view = member->Read([&] { return replica->View(); }, absl::Minutes(1));
        const std::string query = "SELECT count(*) / 2, total(n) FROM t";
        const SqlRows rows = view.value_or(SqliteView()).RunSql(query).value_or(SqlRows());
        if (rows.empty() || rows[0][0].integer() < least || rows[0][1].real() != 0 || *view->RunSql(query) != rows)
          ++wrong;
      }
      --reading;
    });
  }
  for (; reading > 0; ++acknowledged) {
    CHECK(member->Write("INSERT INTO t VALUES (1);;INSERT INTO t VALUES (-1)", {.timeout = absl::Minutes(1)}).ok());
  }
  for (std::thread& reader : readers) reader.join();
  CHECK(wrong == 0);
  const SqliteView last = member->Read([&] { return replica->View(); }, absl::Minutes(1)).value();
  member.reset();
  CHECK(WhyRevoked(last) == Reason::kShuttingDown);
}

TEST_CASE("A member writes and compares beside an endless query on a reader, and its shutdown ends that") {
  const testing::TempDir root;
  SqlSignal signal;
  ViewedSql replica({.directory = root / "state", .migrations = {kViewedTable}, .set_up = [&](sqlite3* db) {
                       return signal.Register(db);
                     }});
  auto member = OpenSoleMember(&replica, root / "quorum");
  const SqliteView view = member->Read([&] { return replica.View(); }, absl::Minutes(1)).value();
  std::promise<absl::Status> ended;
  member->node()->RunBesideApply(
      [view]() -> absl::StatusOr<std::string> { return view.RunSql(kEndlessQuery).status(); }, absl::Minutes(10),
      [&](const absl::StatusOr<std::string>& answer) { ended.set_value(answer.status()); });
  REQUIRE(testing::WaitUntil([&] { return signal.calls > 0; }, absl::Minutes(1)));
  CHECK(member->Write("INSERT INTO t VALUES (1)", {.timeout = absl::Minutes(1)}).ok());
  const std::string digest = member->CompareReplicas(absl::Minutes(1)).value().digests.at(NodeId(1)).value();
  CHECK(digest.starts_with(member->Read([&] { return replica.Digest(); }, absl::Minutes(1)).value() + " changes="));
  member.reset();
  CHECK(ReasonOf(ended.get_future().get()) == Reason::kShuttingDown);
}

}  // namespace
}  // namespace quorate::databases_test
