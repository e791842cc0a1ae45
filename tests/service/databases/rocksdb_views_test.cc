// Tests RocksDbView.
#include <rocksdb/db.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "quorate/rocksdb_view.h"
#include "quorate/status.h"
#include "service/databases/conformance.h"
#include "service/databases/rocks_marks.h"
#include "service/databases/sole_member.h"

namespace quorate::databases_test {
namespace {

struct ViewedRocks final : RocksMarks {
  using RocksMarks::PutIn;
  using RocksMarks::RocksMarks;
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    return record.data == "view" ? View().status() : RocksMarks::ApplyRecord(record);
  }
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override { return DigestFromView(); }
  void Write(const std::vector<std::string>& keys) {
    for (const std::string& key : keys) REQUIRE(Apply({RecordOf(key)}).ok());
    REQUIRE(Commit("note").ok());
  }
};

std::unique_ptr<ViewedRocks> OpenViewedRocks(const std::string& directory, const rocksdb::Options& options = {}) {
  auto marks = std::make_unique<ViewedRocks>(directory, options);
  REQUIRE(marks->Open().status() == absl::OkStatus());
  return marks;
}

std::string MarksIn(const RocksDbView& view, bool is_backward = false) {
  std::string text;
  const auto add = [&text](absl::string_view key, absl::string_view value) {
    absl::StrAppend(&text, key, value);
    return true;
  };
  const absl::Status scanned = is_backward ? view.ScanBackward("", add) : view.Scan("", add);
  return scanned.ok() ? text : scanned.ToString();
}

TEST_CASE("A RocksDB view keeps the state of its moment") {
  const testing::TempDir root, copy;
  const auto marks = OpenViewedRocks(root.path());
  marks->Write({"a", "b"});
  const RocksDbView view = marks->View().value();
  const std::string digest = marks->DigestForComparison().value();
  DeferredAnswer deferred = marks->CaptureDigestForComparison().value();
  REQUIRE(marks->PutIn("later", "a", "1").ok());
  marks->Write({"-a", "b", "c"});
  CHECK(marks->Sync().ok());
  CHECK(AwaitCheckpoint(*marks, copy.path()).ok());
  REQUIRE(marks->db()->CompactRange({}, nullptr, nullptr).ok());
  CHECK(MarksIn(view) == "a|b|");
  CHECK(MarksIn(view, /*is_backward=*/true) == "b|a|");
  CHECK(view.Get("a").value() == "|");
  CHECK(view.Get("c").value() == std::nullopt);
  CHECK(view.GetIn("later", "a").value() == std::nullopt);
  CHECK(absl::IsInvalidArgument(view.GetIn("quorate_note", "a").status()));
  CHECK(view.Scan("", [&](absl::string_view key, absl::string_view value) { return *view.Get(key) == value; }).ok());
  CHECK(std::async(std::launch::async, [&] { return std::move(deferred)(); }).get().value() == digest);
  CHECK(MarksIn(marks->View().value()) == "b||c|");
  CHECK(marks->CaptureDigestForComparison().value()().value() == marks->DigestForComparison().value());
  CHECK(marks->DigestForComparison().value() != digest);
  CHECK_THAT(MarksIn(RocksDbView()), matchers::Contains("empty"));
}

TEST_CASE("RocksDB gives no view of uncommitted changes, and only so many") {
  const testing::TempDir root;
  CHECK_FALSE(ViewedRocks(root.path()).View().ok());
  const auto marks = OpenViewedRocks(root.path());
  CHECK(absl::IsFailedPrecondition(marks->Apply({RecordOf("view")})));
  REQUIRE(marks->Apply({RecordOf("a")}).ok());
  CHECK(absl::IsFailedPrecondition(marks->View().status()));
  CHECK(marks->CaptureDigestForComparison().value() == nullptr);
  REQUIRE(marks->Commit("note").ok());
  std::vector<RocksDbView> views(1024);
  for (RocksDbView& view : views) view = marks->View().value();
  CHECK(ReasonOf(marks->View().status()) == Reason::kOverloaded);
  views.clear();
  uint64_t snapshots = 1;
  CHECK((marks->db()->GetIntProperty("rocksdb.num-snapshots", &snapshots) && snapshots == 0));
  CHECK(marks->View().ok());
}

TEST_CASE("RocksDB's options can rule out views and their digest") {
  const testing::TempDir root;
  rocksdb::Options options;
  SECTION("updates in place") {
    options.inplace_update_support = true;
    options.allow_concurrent_memtable_write = false;
  }
  SECTION("FIFO compaction") { options.compaction_style = rocksdb::kCompactionStyleFIFO; }
  const auto marks = OpenViewedRocks(root.path(), options);
  CHECK(marks->View().ok() == !options.inplace_update_support);
  CHECK(marks->CaptureDigestForComparison().value() == nullptr);
}

TEST_CASE("A revocation ends a RocksDB view's scans, and waits for no visitor") {
  const testing::TempDir root, copy;
  auto marks = OpenViewedRocks(root / "one");
  const auto other = OpenViewedRocks(root / "two");
  other->Write({"z"});
  REQUIRE(AwaitCheckpoint(*other, copy.path()).ok());
  marks->Write({"a", "b"});
  const RocksDbView view = marks->View().value();
  DeferredAnswer digest = marks->CaptureDigestForComparison().value();
  std::promise<void> visiting, revoked;
  std::string visited;
  auto blocked = std::async(std::launch::async, [&] {
    return view.Scan("", [&](absl::string_view key, absl::string_view value) {
      visiting.set_value();
      revoked.get_future().wait();
      absl::StrAppend(&visited, key, value);
      return true;
    });
  });
  auto busy = std::async(std::launch::async, [&] {
    while (MarksIn(view) == "a|b|") continue;
    return view.Get("a").status();
  });
  visiting.get_future().wait();
  Reason reason = Reason::kDiskFull;
  std::string expected = "a|b|";
  SECTION("by the node") {
    std::thread([&] { marks->RevokeDatabaseViews(MakeError(reason, Outcome::kNotApplied, "full")); }).join();
  }
  SECTION("by an installation") {
    reason = Reason::kNotCaughtUp;
    expected = "z|";
    CHECK(marks->Install(copy.path()) == absl::OkStatus());
    CHECK(marks->Open().status() == absl::OkStatus());
  }
  SECTION("by the destructor") {
    reason = Reason::kShuttingDown;
    marks.reset();
    marks = OpenViewedRocks(root / "one");
  }
  revoked.set_value();
  CHECK(ReasonOf(blocked.get()) == reason);
  CHECK(visited == "a|");
  CHECK(ReasonOf(busy.get()) == reason);
  const absl::Status digested = std::move(digest)().status();
  CHECK(ReasonOf(digested) == reason);
  CHECK(MarksIn(marks->View().value()) == expected);
}

TEST_CASE("A RocksDB view reports damage") {
  const testing::TempDir root;
  const auto marks = OpenViewedRocks(root.path());
  marks->Write({"a"});
  REQUIRE(marks->Open().ok());  // puts the key into a table
  for (const auto& file : std::filesystem::directory_iterator(root / "db")) {
    if (file.path().extension() == ".sst") std::fstream(file.path()) << "damage";
  }
  REQUIRE(marks->ProbeDatabaseFiles().ok());
  CHECK_THAT(MarksIn(marks->View().value()), matchers::Contains("DATA_LOSS"));
  CHECK(absl::IsDataLoss(marks->ProbeDatabaseFiles()));
}

TEST_CASE("Views of a member's RocksDB have each acknowledged write, beside writes and through a shutdown") {
  const testing::TempDir root;
  auto marks = std::make_unique<ViewedRocks>(root / "state");
  auto member = OpenSoleMember(marks.get(), root / "quorum");
  const auto take = [&] { return member->Read([&] { return marks->View(); }, absl::Minutes(1)); };
  std::atomic<size_t> acknowledged{0};
  auto wrong = std::async(std::launch::async, [&] {
    int count = 0;
    for (int round = 0; round < 100; ++round) {
      const size_t least = acknowledged;
      const RocksDbView view = take().value();
      const std::string value = view.Get("a").value().value_or("");
      if (value.size() < least || MarksIn(view) != (value.empty() ? "" : "a" + value)) ++count;
    }
    return count;
  });
  for (; wrong.wait_for(std::chrono::seconds(0)) != std::future_status::ready; ++acknowledged) {
    CHECK(member->Write("a", {.timeout = absl::Minutes(1)}).ok());
  }
  CHECK(wrong.get() == 0);
  const RocksDbView last = take().value();
  member.reset();
  CHECK(ReasonOf(last.Get("a").status()) == Reason::kShuttingDown);
}

}  // namespace
}  // namespace quorate::databases_test
