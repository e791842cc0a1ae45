// Tests RocksDbStateMachine.
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "databases/conformance.h"
#include "databases/sole_member.h"
#include "quorate/rocksdb_state_machine.h"

namespace quorate::databases_test {
namespace {

// The record "KEY" adds a mark to that key, and "-KEY" deletes it.
struct RocksMarks final : RocksDbStateMachine {
  using RocksDbStateMachine::Delete;
  using RocksDbStateMachine::Put;
  using RocksDbStateMachine::RocksDbStateMachine;
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    absl::string_view key = record.data;
    return absl::ConsumePrefix(&key, "-") ? Delete(key) : Put(key, Get(key).value().value_or("") + "|");
  }
  std::string Dump(absl::string_view first = "") {
    std::string text;
    const absl::Status scanned = Scan(first, [&text](absl::string_view key, absl::string_view value) {
      absl::StrAppend(&text, key, value);
      return true;
    });
    CHECK(scanned.ok());
    return text;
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

}  // namespace
}  // namespace quorate::databases_test
