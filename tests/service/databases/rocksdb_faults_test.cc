// Tests RocksDbStateMachine with lost and damaged files, unusual options, and the databases of other programs.
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "service/databases/conformance.h"
#include "service/databases/rocks_marks.h"
#include "service/databases/sole_member.h"

namespace quorate::databases_test {
namespace {

// A table ends with its format, as 4 bytes, and a magic number of 8.
constexpr std::streamoff kRocksFormatFromEnd = 12;

// Oldest first.
std::vector<std::string> RocksFiles(const std::string& folder, absl::string_view part) {
  std::vector<std::string> paths;
  for (const auto& file : std::filesystem::directory_iterator(folder)) {
    if (absl::StrContains(file.path().filename().string(), part)) paths.push_back(file.path());
  }
  std::ranges::sort(paths);
  return paths;
}

void RemoveRocksLogs(const std::string& folder) {
  for (const std::string& path : RocksFiles(folder, ".log")) std::filesystem::remove(path);
}

void DamageRocksFile(const std::string& path, uintmax_t at) {
  std::fstream(path).seekp(static_cast<std::streamoff>(at)) << "damage";
}

// Marks "n", and stores the state that results as the note.
void CommitRocksMark(RocksMarks& marks, size_t padding = 0) {
  REQUIRE(marks.Apply({RecordOf("n")}).ok());
  if (padding > 0) REQUIRE(marks.Put("padding", std::string(padding, 'p')).ok());
  REQUIRE(marks.Commit(*marks.Get("n").value()).ok());
}

rocksdb::Options SmallMemtables() {
  rocksdb::Options options;
  options.write_buffer_size = 64 << 10;
  options.max_write_buffer_number = 8;
  return options;
}

// RocksDB itself, with the options that release 0.5 gives it.
struct BareRocks {
  BareRocks(const std::string& folder, const std::vector<rocksdb::ColumnFamilyDescriptor>& described) {
    rocksdb::DBOptions options;
    options.create_if_missing = options.create_missing_column_families = true;
#if ROCKSDB_MAJOR >= 10
    REQUIRE(rocksdb::DB::Open(options, folder, described, &families, &db).ToString() == "OK");
#else
    rocksdb::DB* opened = nullptr;
    REQUIRE(rocksdb::DB::Open(options, folder, described, &families, &opened).ToString() == "OK");
    db.reset(opened);
#endif
  }
  ~BareRocks() {
    for (rocksdb::ColumnFamilyHandle* family : families) db->DestroyColumnFamilyHandle(family);
  }
  std::unique_ptr<rocksdb::DB> db;
  std::vector<rocksdb::ColumnFamilyHandle*> families;
};

TEST_CASE("Without its write-ahead logs, RocksDB has the note of its data") {
  const testing::TempDir root;
  {
    RocksMarks marks(root.path(), SmallMemtables());
    REQUIRE(marks.Open().ok());
    CommitRocksMark(marks, 100'000);
    CommitRocksMark(marks);
    REQUIRE(testing::WaitUntil(
        [&] {
          std::vector<rocksdb::LiveFileMetaData> tables;
          marks.db()->GetLiveFilesMetaData(&tables);
          return !tables.empty();
        },
        absl::Minutes(1)));
  }
  RemoveRocksLogs(root / "db");
  RocksMarks marks(root.path());
  CHECK(marks.Open().value().note == "|");
  CHECK(marks.Get("n").value() == "|");
}

TEST_CASE("RocksDB opens no state with a gap if a write-ahead log before the last has lost its commits") {
  const testing::TempDir root, crashed;
  RocksMarks marks(root.path(), SmallMemtables());
  REQUIRE(marks.Open().ok());
  REQUIRE(marks.db()->PauseBackgroundWork().ok());
  for (int i = 0; i < 3; ++i) CommitRocksMark(marks, 100'000);
  std::filesystem::copy(root / "db", crashed / "db");
  REQUIRE(marks.db()->ContinueBackgroundWork().ok());
  const std::vector<std::string> logs = RocksFiles(crashed / "db", ".log");
  REQUIRE(logs.size() == 3);
  SECTION("a power cut has shortened it, and the commits before the gap count") {
    const size_t cut = GENERATE(0u, 1u, 2u);
    std::filesystem::resize_file(logs[cut], 0);
    for (size_t commits = cut; commits < cut + 2; ++commits) {
      RocksMarks restarted(crashed.path());
      const absl::StatusOr<OpenedDatabase> opened = restarted.Open();
      REQUIRE(opened.status() == absl::OkStatus());
      CHECK(opened->note == std::string(commits, '|'));
      CHECK(restarted.Get("n").value().value_or("") == opened->note);
      CommitRocksMark(restarted);
    }
    CHECK(RocksFiles(crashed / "db", "dropped-").size() == 2 - cut);
  }
  SECTION("somebody has removed all but the last") {
    for (const size_t removed : {0u, 1u}) std::filesystem::remove(logs[removed]);
    for (int start = 0; start < 2; ++start) {
      CHECK_THAT(RocksMarks(crashed.path()).Open().status().ToString(), matchers::Contains("lacks commits"));
    }
  }
}

TEST_CASE("RocksDB's Sync makes commits durable whose write-ahead log was removed") {
  const testing::TempDir root;
  RocksMarks marks(root.path());
  REQUIRE(marks.Open().ok());
  CommitRocksMark(marks);
  RemoveRocksLogs(root / "db");
  REQUIRE(marks.Sync().ok());
  CHECK(marks.Open().value().note == "|");
}

TEST_CASE("RocksDB keeps what it has synced, whatever the options") {
  rocksdb::Options options;
  const int which = GENERATE(range(0, 5));
  CAPTURE(which);
  options.allow_mmap_writes = which == 0;
  options.best_efforts_recovery = which == 1;
  options.error_if_exists = which == 2;
  options.enable_pipelined_write = which == 3;
  options.manual_wal_flush = which == 4;
  const testing::TempDir root;
  RocksMarks marks(root.path(), options);
  REQUIRE(marks.Open().ok());
  CommitRocksMark(marks);
  CHECK(marks.Sync() == absl::OkStatus());
  CHECK(marks.Open().value().note == "|");
}

TEST_CASE("RocksDB passes over no damaged commit, whatever the options") {
  rocksdb::Options options;
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kSkipAnyCorruptedRecords;
  const testing::TempDir root;
  RocksMarks marks(root.path(), options);
  REQUIRE(marks.Open().ok());
  for (const size_t padding : {0u, 100'000u, 0u}) CommitRocksMark(marks, padding);
  DamageRocksFile(RocksFiles(root / "db", ".log").at(0), 50'000);
  CHECK(marks.Open().value().note == "|");
}

TEST_CASE("RocksDB leaves its tables alone if the file CURRENT is missing") {
  const testing::TempDir root;
  RocksMarks marks(root.path());
  REQUIRE(marks.Open().ok());
  CommitRocksMark(marks);
  REQUIRE(marks.Open().ok());
  std::filesystem::rename(root / "db/CURRENT", root / "kept");
  for (int start = 0; start < 2; ++start) CHECK_FALSE(marks.Open().ok());
  std::filesystem::rename(root / "kept", root / "db/CURRENT");
  CHECK(marks.Open().value().note == "|");
}

TEST_CASE("RocksDB lets no log go once a file is removed that its next start needs") {
  rocksdb::Options options;
  options.enable_blob_files = true;
  const testing::TempDir root;
  RocksMarks marks(root.path(), options);
  REQUIRE(marks.Open().ok());
  CommitRocksMark(marks);
  REQUIRE(marks.Open().ok());
  REQUIRE(marks.ProbeDatabaseFiles().ok());
  std::filesystem::remove(RocksFiles(root / "db", GENERATE(".sst", ".blob", "MANIFEST")).at(0));
  CHECK_THAT(marks.ProbeDatabaseFiles().ToString(), matchers::Contains("was removed"));
  CHECK_FALSE(marks.Sync().ok());
}

TEST_CASE("RocksDB makes no checkpoint of a damaged blob file or manifest") {
  rocksdb::Options options;
  options.enable_blob_files = true;
  options.blob_cache = rocksdb::NewLRUCache(1 << 20);
  const testing::TempDir root, first, second;
  RocksMarks marks(root.path(), options);
  REQUIRE(marks.Open().ok());
  CommitRocksMark(marks, 10'000);
  REQUIRE(AwaitCheckpoint(marks, first.path()) == absl::OkStatus());
  CHECK(RocksFiles(first.path(), "LO").empty());  // the check leaves no LOG or LOCK
  REQUIRE(marks.Get("padding").ok());
  const std::string path = RocksFiles(root / "db", GENERATE(".blob", "MANIFEST")).at(0);
  CAPTURE(path);
  DamageRocksFile(path, std::filesystem::file_size(path) / 2);
  CHECK(absl::IsDataLoss(AwaitCheckpoint(marks, second.path())));
  CHECK(absl::IsDataLoss(marks.ProbeDatabaseFiles()));
}

TEST_CASE("A record that ignores a failed read of RocksDB halts its member") {
  rocksdb::Options options;
  options.enable_blob_files = true;  // no cache hides their damage
  const testing::TempDir root;
  RocksMarks marks(root.path(), options);
  REQUIRE(marks.Open().ok());
  CommitRocksMark(marks, 10'000);
  REQUIRE(AwaitCheckpoint(marks, testing::TempDir().path()).ok());
  DamageRocksFile(RocksFiles(root / "db", ".blob").at(0), 5'000);
  CHECK(absl::IsDataLoss(marks.Apply({RecordOf("padding")})));
}

TEST_CASE("RocksDB opens with a second column family, whose keys count as data") {
  const testing::TempDir root, copy;
  {
    rocksdb::ColumnFamilyOptions reversed;
    reversed.comparator = rocksdb::ReverseBytewiseComparator();
    const BareRocks bare(root / "db", {{"default", {}}, {"index", reversed}});
    REQUIRE(bare.db->Put({}, bare.families[1], "key", "value").ok());
  }
  RocksMarks marks(root.path());
  CHECK(marks.Open().value().has_data);
  CHECK(AwaitCheckpoint(marks, copy.path()) == absl::OkStatus());
}

TEST_CASE("A RocksDB goes back and forth between release 0.5's layout and this one") {
  const testing::TempDir root;
  std::string state;
  for (int round = 0; round < 2; ++round) {
    {
      const BareRocks bare(root / "db", {{"default", {}}, {"quorate_note", {}}});
      std::string note;
      bare.db->Get({}, bare.families[1], "quorate_note", &note);
      CHECK(note == state);
      state += "|";
      rocksdb::WriteBatch batch;
      batch.Put("n", state);
      batch.Put(bare.families[1], "quorate_note", state);
      REQUIRE(bare.db->Write({}, &batch).ok());
      REQUIRE(bare.db->Flush({}).ok());  // only the data
    }
    RocksMarks marks(root.path());
    CHECK(marks.Open().value().note == state);
    CommitRocksMark(marks);
    state += "|";
    CHECK(marks.Dump() == "n" + state);
  }
}

TEST_CASE("Notes shrink after 3,800 clients have left, and each client's write still applies once") {
  struct Noted final : RocksMarks {
    using RocksMarks::RocksMarks;
    absl::Status Commit(absl::string_view note) override {
      note_bytes = note.size();
      return RocksMarks::Commit(note);
    }
    std::atomic<size_t> note_bytes = 0;
  };
  const testing::TempDir root;
  std::vector<SessionId> sessions(3800);
  std::vector<absl::StatusOr<Proposed>> responses(sessions.size());
  std::atomic<size_t> ended = 0;
  const auto for_each_client = [&](const auto& call) {
    ended = 0;
    for (size_t i = 0; i < sessions.size();) {
      call(i++);
      if (i % 200 == 0) REQUIRE(testing::WaitUntil([&] { return ended == i; }, absl::Minutes(2)));
    }
  };
  const auto write_all = [&](QuorumNode& node) {
    for_each_client([&](size_t i) {
      node.Propose({.records = {absl::StrCat(i)}, .timeout = absl::Minutes(1), .id = ProposalId{sessions[i], 1, 0}},
                   [&, i](absl::StatusOr<Proposed> response) {
                     responses[i] = std::move(response);
                     ++ended;
                   });
    });
    CHECK(std::ranges::all_of(responses, [](const auto& response) { return response.value().results.at(0) == "|"; }));
  };
  {
    Noted marks(root / "state");
    const auto member = OpenSoleMember(&marks, root / "quorum");
    for_each_client([&](size_t i) {
      member->node()->OpenSession(absl::Minutes(1), [&, i](const absl::StatusOr<SessionId>& id) {
        sessions[i] = id.value_or(SessionId());
        ++ended;
      });
    });
    write_all(*member->node());
    for (int i = 0; i < 2000 && marks.note_bytes > 1000; ++i) REQUIRE(member->Write("-other").ok());
    CHECK(marks.note_bytes <= 1000);
  }
  Noted marks(root / "state");
  write_all(*OpenSoleMember(&marks, root / "quorum")->node());
}

TEST_CASE("Every family of a RocksDB writes tables that an older release can read") {
  struct Marks : RocksMarks {
    using RocksDbStateMachine::PutIn;
    using RocksMarks::RocksMarks;
  };
  rocksdb::BlockBasedTableOptions newer;
  newer.format_version = 6;
  rocksdb::Options options;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(newer));
  const testing::TempDir root;
  for (int start = 0; start < 2; ++start) {
    Marks marks(root.path(), options, {{"described", rocksdb::ColumnFamilyOptions(options)}});
    REQUIRE(marks.Open().status() == absl::OkStatus());
    REQUIRE((marks.PutIn("described", "k", "v").ok() && marks.PutIn("other", "k", "v").ok()));
    CommitRocksMark(marks);
    CHECK(marks.DescribeDatabaseProgram().release == "RocksDB " + rocksdb::GetRocksVersionAsString());
  }
  const std::vector<std::string> tables = RocksFiles(root / "db", ".sst");
  CHECK(tables.size() == 4);  // the second Open has flushed three families and the note's
  for (const std::string& table : tables) {
    CHECK(std::ifstream(table).seekg(-kRocksFormatFromEnd, std::ios::end).get() == 5);
  }
  CHECK(options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()->format_version == 6);
}

TEST_CASE("A copy that this RocksDB can't open replaces nothing, and the error names both releases") {
  const testing::TempDir root;
  {
    // More tables than RocksDB reads when it opens a database.
    rocksdb::Options uncompacted;
    uncompacted.disable_auto_compactions = true;
    RocksMarks sender(root / "sender", uncompacted);
    for (int table = 0; table < 20; ++table) {
      REQUIRE(sender.Open().ok());
      CommitRocksMark(sender);
    }
    REQUIRE(sender.Open().ok());
  }
  const std::vector<std::string> tables = RocksFiles(root / "sender/db", ".sst");
  const std::string table = GENERATE(true, false) ? tables.front() : tables.back();
  std::fstream(table).seekp(-kRocksFormatFromEnd, std::ios::end).put(99);
  std::ofstream(root / "sender/db/OPTIONS-999999") << "[Version]\n  rocksdb_version=99.1.0\n";

  RocksMarks marks(root / "receiver");
  REQUIRE(marks.Open().ok());
  CommitRocksMark(marks);
  const std::string refusal(marks.Install(root / "sender/db").message());
  INFO(refusal);
  CHECK(absl::StrContains(refusal, rocksdb::GetRocksVersionAsString() + " can't open the copy from RocksDB 99.1.0"));
  CHECK(marks.Open().value_or(OpenedDatabase()).note == "|");
}

}  // namespace
}  // namespace quorate::databases_test
