// Tests the RocksDB adapter's range deletions and backward scans, against a map.
#include <rocksdb/cache.h>
#include <rocksdb/comparator.h>
#include <rocksdb/db.h>
#include <rocksdb/perf_context.h>

#include <functional>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "quorate/rocksdb_state_machine.h"
#include "service/databases/conformance.h"
#include "service/databases/sole_member.h"

namespace quorate::databases_test {
namespace {

struct RocksSteps final : RocksDbStateMachine {
  using RocksDbStateMachine::DeleteIn;
  using RocksDbStateMachine::DeleteRange;
  using RocksDbStateMachine::DeleteRangeIn;
  using RocksDbStateMachine::Put;
  using RocksDbStateMachine::PutIn;
  using RocksDbStateMachine::RocksDbStateMachine;
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    if (!step()) *record.refusal = absl::FailedPreconditionError("refused");
    return absl::OkStatus();
  }
  // Runs `body` as a record, which is refused if it returns false.
  void Run(std::function<bool()> body) {
    step = std::move(body);
    absl::Status refusal;
    CommittedRecord record = RecordOf("");
    record.refusal = &refusal;
    REQUIRE(Apply({record}) == absl::OkStatus());
  }
  std::function<bool()> step;
};

// The family "reversed" has the opposite order.
class RangeModel {
 public:
  explicit RangeModel(uint64_t seed) : random_(seed) {}

  uint64_t Draw(uint64_t bound) { return random_.Next() % bound; }

  void Change(RocksSteps& machine) {
    const std::string family = DrawFamily(), key = DrawKey(), other = DrawKey();
    if (const uint64_t kind = Draw(8); kind == 0) {
      // Only a range with many keys gets a tombstone.
      for (int more = Precedes(family, key, other) && Draw(2) == 0 ? 1001 : 0; more > 0; --more) {
        machine.PutIn(family, absl::StrCat(std::min(key, other), "-", more), "").IgnoreError();
      }
      REQUIRE(machine.DeleteRangeIn(family, key, other).ok());
      std::erase_if(families[family], [&](const auto& entry) {
        return !Precedes(family, entry.first, key) && Precedes(family, entry.first, other);
      });
    } else if (kind == 1) {
      REQUIRE(machine.DeleteIn(family, key).ok());
      families[family].erase(key);
    } else {
      REQUIRE(machine.PutIn(family, key, families[family][key] = std::to_string(Draw(1000))).ok());
    }
  }

  template <typename Reader>
  void Check(Reader& reader) {
    const std::string family = DrawFamily(), key = DrawKey();
    const auto& entries = families[family];
    REQUIRE(reader.GetIn(family, key).value().value_or("none") == (entries.contains(key) ? entries.at(key) : "none"));
    const bool is_backward = Draw(2) == 0;
    const std::string from = Draw(3) == 0 ? "" : key;
    const size_t limit = 1 + Draw(20);
    std::vector<std::string> expected, seen;
    for (const auto& [name, value] : entries) {
      const bool is_passed = is_backward ? Precedes(family, from, name) : Precedes(family, name, from);
      if (from.empty() || !is_passed) expected.push_back(name + value);
    }
    if (is_backward != (family == "reversed")) std::ranges::reverse(expected);
    expected.resize(std::min(expected.size(), limit));
    const auto visit = [&](absl::string_view name, absl::string_view value) {
      seen.push_back(absl::StrCat(name, value));
      return seen.size() < limit;
    };
    REQUIRE((is_backward ? reader.ScanBackwardIn(family, from, visit) : reader.ScanIn(family, from, visit)).ok());
    REQUIRE(seen == expected);
  }

  std::map<std::string, std::map<std::string, std::string>> families;

 private:
  static bool Precedes(const std::string& family, const std::string& a, const std::string& b) {
    return family == "reversed" ? b < a : a < b;
  }
  std::string DrawFamily() { return Draw(2) == 0 ? "default" : "reversed"; }
  std::string DrawKey() { return {"abcdefghijklmnop", Draw(17) == 0 ? 0 : size_t{1} + Draw(16)}; }

  Xoshiro random_;
};

TEST_CASE("RocksDB's range deletions and scans equal a map's, before and after a commit") {
  rocksdb::Options options;
  rocksdb::ColumnFamilyOptions reversed;
  reversed.comparator = rocksdb::ReverseBytewiseComparator();
  SECTION("with range tombstones") {}
  SECTION("with a row cache, which allows none") { options.row_cache = rocksdb::NewLRUCache(1 << 20); }
  const testing::TempDir root;
  RocksSteps machine(root.path(), options, {{"reversed", reversed}});
  REQUIRE(machine.Open().ok());
  RangeModel model(1);
  for (int record = 0; record < 400; ++record) {
    machine.Run([&] {
      const auto before = model.families;
      for (uint64_t changes = model.Draw(5); changes > 0; --changes) {
        model.Change(machine);
        model.Check(machine);
      }
      const bool is_refused = model.Draw(4) == 0;
      if (is_refused) model.families = before;
      return !is_refused;
    });
    model.Check(machine);
    if (model.Draw(6) != 0) continue;
    REQUIRE(machine.Commit("note") == absl::OkStatus());
    if (model.Draw(20) == 0) REQUIRE(machine.Open().ok());
    const RocksDbView view = machine.View().value();
    model.Check(view);
  }
}

TEST_CASE("RocksDB deletes a range, and scans past it, without reading most of its keys") {
  const testing::TempDir root;
  RocksSteps machine(root.path());
  REQUIRE(machine.Open().ok());
  machine.Run([&] {
    for (int key = 10'000; key < 15'000; ++key) machine.Put(std::to_string(key), "").IgnoreError();
    return true;
  });
  REQUIRE(machine.Commit("note").ok());
  const uint64_t written = machine.db()->GetLatestSequenceNumber();
  rocksdb::SetPerfLevel(rocksdb::kEnableCount);
  rocksdb::get_perf_context()->Reset();
  machine.Run([&] { return machine.DeleteRange("10001", "14999").ok(); });
  CHECK(rocksdb::get_perf_context()->iter_read_bytes < 6000);
  rocksdb::get_perf_context()->Reset();
  CHECK_FALSE(machine.View().ok());
  std::string keys;
  const auto add = [&](absl::string_view key, absl::string_view) {
    absl::StrAppend(&keys, key, " ");
    return true;
  };
  CHECK((machine.Scan("", add).ok() && machine.ScanBackward("", add).ok()));
  CHECK(keys == "10000 14999 14999 10000 ");
  CHECK(rocksdb::get_perf_context()->iter_read_bytes < 200);
  rocksdb::SetPerfLevel(rocksdb::kDisable);
  REQUIRE(machine.Commit("note").ok());
  CHECK(machine.db()->GetLatestSequenceNumber() < written + 10);
}

TEST_CASE("RocksDB trims a queue from its start without tombstones that overlap") {
  struct Tombstones final : rocksdb::WriteBatch::Handler {
    rocksdb::Status PutCF(uint32_t, const rocksdb::Slice&, const rocksdb::Slice&) override { return {}; }
    rocksdb::Status DeleteCF(uint32_t, const rocksdb::Slice&) override { return {}; }
    rocksdb::Status SingleDeleteCF(uint32_t, const rocksdb::Slice&) override { return {}; }
    rocksdb::Status DeleteRangeCF(uint32_t, const rocksdb::Slice& first, const rocksdb::Slice& end) override {
      absl::StrAppend(&ranges, first.ToString(), "-", end.ToString(), " ");
      return {};
    }
    std::string ranges;
  };
  const testing::TempDir root;
  RocksSteps machine(root.path());
  REQUIRE(machine.Open().ok());
  machine.Run([&] {
    for (int key = 10'000; key < 15'000; ++key) machine.Put(std::to_string(key), "").IgnoreError();
    return true;
  });
  REQUIRE(machine.Commit("note").ok());
  for (const char* end : {"10001", "10001", "10100", "12000", "14000", "14001"}) {
    machine.Run([&] { return machine.DeleteRange("1", end).ok(); });
    REQUIRE(machine.Commit("note").ok());
  }
  CHECK(machine.Get("14000").value() == std::nullopt);
  CHECK(machine.Get("14001").value() == "");
  Tombstones written;
  std::unique_ptr<rocksdb::TransactionLogIterator> log;
  REQUIRE(machine.db()->GetUpdatesSince(1, &log).ok());
  for (; log->Valid(); log->Next()) REQUIRE(log->GetBatch().writeBatchPtr->Iterate(&written).ok());
  CHECK(written.ranges == "10100-12000 12000-14000 ");
}

TEST_CASE("RocksDB refuses each backward scan with inplace_update_support, whatever its memtable has") {
  rocksdb::Options options;
  options.inplace_update_support = true;
  options.allow_concurrent_memtable_write = false;
  const testing::TempDir root;
  RocksSteps machine(root.path(), options);
  REQUIRE(machine.Open().ok());
  const auto any = [](absl::string_view, absl::string_view) { return true; };
  CHECK_THAT(machine.ScanBackward("", any).ToString(), matchers::Contains("inplace_update_support"));
  CHECK(machine.Scan("", any).ok());
}

TEST_CASE("RocksDB refuses a range deletion from a read") {
  const testing::TempDir root;
  RocksSteps machine(root / "state");
  const auto member = OpenSoleMember(&machine, root / "quorum");
  CHECK_THAT(member->Read([&] { return machine.DeleteRange("a", "b"); }).ToString(), matchers::Contains("only Apply"));
}

}  // namespace
}  // namespace quorate::databases_test
