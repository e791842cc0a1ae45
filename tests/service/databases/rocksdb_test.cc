// Tests RocksDbStateMachine.
#include <rocksdb/db.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/rocksdb_state_machine.h"
#include "service/databases/conformance.h"
#include "service/databases/file_modes.h"
#include "service/databases/rocks_marks.h"
#include "service/databases/simulation.h"
#include "service/databases/sole_member.h"

namespace quorate::databases_test {
namespace {

TEST_CASE("RocksDB's files have the log's modes, unless an operator has chosen others") {
  CheckFileModes([](const std::string& directory) { return std::make_unique<RocksMarks>(directory); }, "a",
                 "db/IDENTITY");
}

TEST_CASE("RocksDB offers its digest for routine comparisons, from a view", "[routine]") {
  const testing::TempDir root;
  RocksMarks marks(root.path());
  REQUIRE(marks.Open().ok());
  CHECK(marks.has_database_digest());
  const std::string digest = marks.DigestForComparison().value();
  DeferredAnswer routine = marks.CaptureDatabaseDigest().value();
  DeferredAnswer requested = marks.CaptureDigestForComparison().value();
  REQUIRE((marks.Apply({RecordOf("a")}).ok() && marks.Commit("note").ok()));
  const std::string routine_digest = std::move(routine)().value();
  const std::string requested_digest = std::move(requested)().value();
  CHECK(routine_digest == digest);
  CHECK(requested_digest == digest);
}

// Also keeps each key's last time in the family "times", and refuses the key "h" after it has written both.
struct TimedRocksMarks final : RocksMarks {
  using RocksMarks::DeleteIn;
  using RocksMarks::PutIn;
  using RocksMarks::RocksMarks;
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    absl::Status status = RocksMarks::ApplyRecord(record);
    if (record.result != nullptr) *record.result += GetIn("times", record.data).value().value_or("");
    status.Update(PutIn("times", record.data, absl::StrCat(absl::ToUnixMillis(record.time))));
    if (record.data == "h") *record.refusal = absl::FailedPreconditionError("no h");
    return status;
  }
};

TEST_CASE("The RocksDB adapter passes the conformance suite") { CheckConformance<RocksMarks>(); }

TEST_CASE("RocksDB's reads see uncommitted records, and an interrupted install is finished") {
  const testing::TempDir root;
  RocksMarks marks(root / "one");
  REQUIRE(marks.Open().ok());
  REQUIRE(marks.Apply({RecordOf("a"), RecordOf("b"), RecordOf("c")}).ok());
  REQUIRE(marks.Commit("first").ok());
  REQUIRE(marks.Apply({RecordOf("-b"), RecordOf("c"), RecordOf("c")}).ok());
  CHECK(marks.Dump("b") == "c|||");
  REQUIRE(marks.Commit("second").ok());
  std::filesystem::create_directory(root / "copy");
  REQUIRE(AwaitCheckpoint(marks, root / "copy").ok());
  {
    RocksMarks other(root / "two");
    REQUIRE(other.Open().ok());
    std::filesystem::copy(root / "one/db", root / "two/db.partial");  // from an earlier attempt
    REQUIRE(other.Install(root / "copy").ok());
  }
  std::filesystem::remove(root / "two/db/CURRENT");  // the old database is half removed
  RocksMarks other(root / "two");
  CHECK(other.Open().value().note == "second");
  CHECK(other.Dump() == "a|c|||");
}

TEST_CASE("RocksDB makes no checkpoint of a damaged table") {
  const testing::TempDir root, first, second;
  RocksMarks marks(root.path());
  REQUIRE(marks.Open().ok());
  REQUIRE(marks.Apply({RecordOf("a")}).ok());
  REQUIRE(marks.Commit("note").ok());
  REQUIRE(AwaitCheckpoint(marks, first.path()).ok());
  for (const auto& file : std::filesystem::directory_iterator(root / "db")) {
    if (file.path().extension() == ".sst") std::fstream(file.path()) << "damage";
  }
  CHECK_THAT(AwaitCheckpoint(marks, second.path()).ToString(), matchers::Contains("Corruption"));
  CHECK_THAT(marks.ProbeDatabaseFiles().ToString(), matchers::Contains("is damaged"));
}

TEST_CASE("RocksDB takes no space ahead of its data") {
  const testing::TempDir root;
  RocksMarks marks(root.path());
  REQUIRE(marks.Open().ok());
  REQUIRE(marks.Commit("note").ok());
  for (const auto& file : std::filesystem::directory_iterator(root / "db")) {
    struct stat info = {};
    REQUIRE(stat(file.path().c_str(), &info) == 0);
    CHECK(info.st_blocks * 512 < (8 << 20));
  }
}

TEST_CASE("RocksDB refuses a write from a read") {
  const testing::TempDir root;
  RocksMarks marks(root / "state");
  const auto member = OpenSoleMember(&marks, root / "quorum");
  REQUIRE(member->Write("a").ok());
  CHECK_THAT(member->Read([&] { return marks.Put("b", "|"); }).ToString(), matchers::Contains("only ApplyRecord"));
  CHECK_FALSE(member->Read([&] { return marks.Delete("a"); }).ok());
  REQUIRE(member->Write("c").ok());
  CHECK(member->Read([&] { return marks.Dump(); }).value() == "a|c|");
}

TEST_CASE("A member reports that its RocksDB was removed") { CheckRemovalIsReported<RocksMarks>("db"); }

TEST_CASE("RocksDB commits, copies and orders further column families") {
  const testing::TempDir root, copy;
  rocksdb::ColumnFamilyOptions reversed;
  reversed.comparator = rocksdb::ReverseBytewiseComparator();
  const auto keys_of = [](RocksMarks& machine) {
    std::string keys;
    const absl::Status scanned = machine.ScanIn("times", "", [&keys](absl::string_view key, absl::string_view) {
      absl::StrAppend(&keys, key);
      return true;
    });
    return scanned.ok() ? keys : scanned.ToString();
  };
  TimedRocksMarks marks(root / "one", {}, {{"times", reversed}});
  REQUIRE(marks.Open().ok());
  REQUIRE(marks.DeleteIn("times", "a").ok());
  CHECK(keys_of(marks).empty());
  CHECK(marks.column_family("times") == nullptr);  // so release 0.5 still opens the database
  REQUIRE(marks.Apply({RecordOf("a"), RecordOf("c")}).ok());
  REQUIRE(marks.Commit("note").ok());
  REQUIRE(AwaitCheckpoint(marks, copy.path()) == absl::OkStatus());
  REQUIRE(marks.Apply({RecordOf("b"), RecordOf("d")}).ok());
  REQUIRE(marks.DeleteIn("times", "a").ok());
  CHECK(keys_of(marks) == "dcb");
  CHECK_FALSE(marks.PutIn("quorate_note", "quorate_note", "").ok());

  RocksMarks other(root / "two");
  REQUIRE(other.Install(copy.path()).ok());
  REQUIRE(other.Open().ok());
  CHECK(keys_of(other) == "ca");
}

TEST_CASE("RocksDB's digest covers the data of all families, and nothing else") {
  const testing::TempDir root;
  rocksdb::Options with_blobs;
  with_blobs.enable_blob_files = true;
  TimedRocksMarks one(root / "one"), two(root / "two", with_blobs);
  REQUIRE((one.Open().ok() && one.Put("ab", "c").ok() && one.Commit("one").ok()));
  const std::string digest = one.DigestForComparison().value();
  CHECK(digest == "bf4849bd4a1e990d");
  REQUIRE((two.Open().ok() && two.Put("a", "bc").ok()));
  CHECK(two.DigestForComparison().value() != digest);
  REQUIRE((two.Delete("a").ok() && two.PutIn("times", "ab", "c").ok()));
  CHECK(two.DigestForComparison().value() != digest);
  REQUIRE(two.Put("ab", "c").ok());
  CHECK(two.DigestForComparison().value() != digest);
  REQUIRE((two.DeleteIn("times", "ab").ok() && two.Commit("two").ok() && two.Open().ok()));
  CHECK(two.DigestForComparison().value() == digest);
}

TEST_CASE("RocksDB has no digest if its compactions drop data") {
  const testing::TempDir root;
  rocksdb::Options options;
  options.compaction_style = rocksdb::kCompactionStyleFIFO;
  RocksMarks marks(root.path(), options);
  REQUIRE(marks.Open().ok());
  CHECK(absl::IsUnimplemented(marks.DigestForComparison().status()));
}

TEST_CASE("A refused record changes nothing in RocksDB") {
  const testing::TempDir root;
  TimedRocksMarks marks(root.path());
  REQUIRE(marks.Open().ok());
  absl::Status refusal;
  CommittedRecord refused = RecordOf("h");
  refused.refusal = &refusal;
  REQUIRE(marks.Apply({RecordOf("a"), refused, RecordOf("a")}).ok());
  REQUIRE(marks.Commit("note").ok());
  CHECK(marks.Dump() == "a||");
  CHECK_FALSE(marks.GetIn("times", "h").value().has_value());
}

TEST_CASE("RocksDB refuses each call before Open") {
  const testing::TempDir root;
  RocksMarks marks(root.path());
  for (const absl::Status& status : {marks.Apply({RecordOf("a")}), marks.Commit("note"), marks.Sync(),
                                     AwaitCheckpoint(marks, root.path()), marks.DigestForComparison().status()}) {
    CHECK_THAT(status.ToString(), matchers::Contains("isn't open"));
  }
}

TEST_CASE("RocksDB runs in the simulator") {
  Simulation<TimedRocksMarks>::CheckPlan();
  Simulation<TimedRocksMarks>::CheckSeeds(1, 2, absl::Seconds(3));
}

TEST_CASE("RocksDB runs in the simulator for many seeds", "[.][seeds]") {
  Simulation<TimedRocksMarks>::CheckSeeds(SeedOfCommandLine(), 10, absl::Seconds(15));
}

TEST_CASE("The simulator finds a database's faults") {
  // No result or read shows this count, so only the digest can.
  struct CountsInMemory final : RocksMarks {
    using RocksMarks::RocksMarks;
    absl::Status ApplyRecord(const CommittedRecord&) override { return PutIn("hidden", "n", absl::StrCat(++count)); }
    int count = 0;
  };
  CHECK_THAT(Simulation<CountsInMemory>::Replay(), matchers::Contains("differs at offset"));

  struct StoresNoteLate final : RocksMarks {
    using RocksMarks::RocksMarks;
    absl::Status Commit(absl::string_view note) override {
      return RocksMarks::Commit(std::exchange(last, std::string(note)));
    }
    std::string last;
  };
  CHECK_THAT(Simulation<StoresNoteLate>::Replay(), matchers::Contains("breaks I-"));
}

}  // namespace
}  // namespace quorate::databases_test
