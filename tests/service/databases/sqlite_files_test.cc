// Tests how SqliteStateMachine looks after its files.
#include <sqlite3.h>

#include <filesystem>
#include <memory>
#include <string>

#include "quorate/sqlite_state_machine.h"
#include "service/databases/conformance.h"
#include "service/databases/file_modes.h"

namespace quorate::databases_test {
namespace {

struct SqliteBlobs final : SqliteStateMachine {
  explicit SqliteBlobs(const std::string& directory)
      : SqliteStateMachine({.directory = directory, .schema = "CREATE TABLE t (a)", .migrations = {""}}) {}
  absl::Status ApplyRecord(const CommittedRecord& record) override { return RunSql(std::string(record.data)).status(); }
  absl::Status Write(const char* text) {
    const absl::Status applied = Apply({RecordOf(text)});
    return applied.ok() ? Commit("note") : applied;
  }
};

TEST_CASE("SQLite's files have the log's modes, unless an operator has chosen others") {
  CheckFileModes([](const std::string& directory) { return std::make_unique<SqliteBlobs>(directory); },
                 "INSERT INTO t VALUES (1)", "database.sqlite");
}

TEST_CASE("Two state machines can't share a SQLite database") {
  const testing::TempDir root;
  SqliteBlobs second(root / ".");
  {
    SqliteBlobs first(root.path());
    REQUIRE(first.Open().ok());
    CHECK_THAT(second.Open().status().ToString(), matchers::Contains("a directory of its own"));
    CHECK_FALSE(second.Write("INSERT INTO t VALUES (1)").ok());
  }
  CHECK(second.Open().ok());
}

TEST_CASE("A failed sync in SQLite's automatic checkpoint fails the commit, and each later sync") {
  const int which = GENERATE(SQLITE_FCNTL_JOURNAL_POINTER, SQLITE_FCNTL_FILE_POINTER);
  const char* const pragma = GENERATE("PRAGMA user_version", "PRAGMA wal_autocheckpoint = 500");
  const testing::TempDir root;
  {
    SqliteBlobs blobs(root.path());
    REQUIRE(blobs.Open().ok());
    REQUIRE(blobs.RunSql(pragma).ok());
    REQUIRE(blobs.Write("INSERT INTO t VALUES (1)").ok());
    sqlite3_file* file = nullptr;
    REQUIRE(sqlite3_file_control(blobs.db(), "main", which, &file) == SQLITE_OK);
    auto& sync = const_cast<sqlite3_io_methods*>(file->pMethods)->xSync;  // each file has its own
    const auto sound = std::exchange(sync, [](sqlite3_file*, int) { return SQLITE_IOERR_FSYNC; });
    CHECK_THAT(blobs.Write("INSERT INTO t VALUES (zeroblob(5000000))").ToString(), matchers::Contains("I/O error"));
    sync = sound;
    CHECK_FALSE(blobs.Sync().ok());
  }
  SqliteBlobs restarted(root.path());
  REQUIRE(restarted.Open().ok());
  CHECK(std::filesystem::file_size(root / "database.sqlite") > 5'000'000);
  CHECK(restarted.Sync().ok());
}

TEST_CASE("Deleting rows shrinks SQLite's files, also without further commits") {
  const testing::TempDir root;
  SqliteBlobs blobs(root.path());
  REQUIRE(blobs.Open().ok());
  const auto bytes = [&] {
    return std::filesystem::file_size(root / "database.sqlite") +
           std::filesystem::file_size(root / "database.sqlite-wal");
  };
  REQUIRE(blobs.Write("INSERT INTO t VALUES (zeroblob(19000000)), (zeroblob(100000))").ok());
  REQUIRE(blobs.Write("DELETE FROM t WHERE rowid = 1").ok());
  CHECK(bytes() < 4'000'000);
  CHECK(blobs.ProbeDatabaseFiles().ok());
  CHECK(bytes() < 200'000);
  CHECK(blobs.Sync().ok());
  CHECK(blobs.RunSql("SELECT rowid FROM t WHERE a = zeroblob(100000)").value() == SqlRows{SqlRow{SqlValue(2)}});
}

}  // namespace
}  // namespace quorate::databases_test
