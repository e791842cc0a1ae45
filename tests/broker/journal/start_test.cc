// Tests which files the journal reads at startup, and when it can vouch that no acknowledged data was lost.
#include <cerrno>

#include "absl/strings/match.h"
#include "base/file_errors.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/segments/log_reader.h"

namespace quorate::journal {
namespace {

TEST_CASE("Startup doesn't open the files of any partition, even after a crash", "[journal]") {
  Machine machine;
  machine.options.segment_bytes = 4u << 20;
  machine.options.journal_bytes = 32u << 20;
  REQUIRE(machine.Start() == absl::OkStatus());
  constexpr int kPartitions = 200;
  for (int p = 0; p < kPartitions; ++p) {
    machine.journal->Create(Key(p), "orders", [](const absl::Status&) {});
    machine.journal->Append({{Key(p), {ToPiece(MakeBatch(0, 1, 1, 100))}, Offset(1)}}, [](const absl::Status&) {});
  }
  machine.RunFor(absl::Minutes(1));  // all batches move into segments
  machine.files.Crash();
  machine.Stop();
  machine.files.Restart(testing::Survival::kRandom);
  std::vector<std::string> opened;
  machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.path.find("/orders-") != std::string::npos) opened.push_back(call.path);
    return absl::OkStatus();
  });
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.journal->Partitions().size() == kPartitions);
  CHECK(opened.empty());
  machine.files.SetHook(nullptr);
  CHECK(machine.ReadAll(Key(77), 0).value() == MakeBatch(0, 1, 1, 100));
}

// A journal that crashed before it had copied its batches into segments. After the restart, it doesn't copy them until
// the test reports that the segment limits (such as segment.bytes) are set. 26 batches fill the journal.
struct RecoveredBatches {
  static constexpr size_t kValueBytes = 24'000;

  explicit RecoveredBatches(int count) {
    machine.options.waits_for_segment_limits = true;
    REQUIRE(machine.Start() == absl::OkStatus());
    REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
    // Make every call on the partition's directory fail, so that the batches stay in the journal.
    machine.files.SetHook([](const testing::FileCallInfo& call) {
      return absl::StrContains(call.path, "/orders-") ? ErrnoError("call", call.path, ENOMEM) : absl::OkStatus();
    });
    while (end < count) Append();
    machine.files.SetHook(nullptr);
    Restart();
  }
  void Restart() {
    machine.files.Crash();
    machine.Stop();
    machine.files.Restart(testing::Survival::kNone);
    REQUIRE(machine.Start() == absl::OkStatus());
  }
  void Append() { REQUIRE(machine.Append(Key(0), MakeBatch(end++, 1, 1, kValueBytes)) == absl::OkStatus()); }
  int Segments() {
    int count = 0;
    for (const std::string& name : machine.files.List("/data/orders-0").value_or(std::vector<std::string>())) {
      if (absl::EndsWith(name, ".log")) ++count;
    }
    return count;
  }

  Machine machine;
  int end = 0;
};

TEST_CASE("Recovered batches wait for the segment limits, even in a full journal", "[journal]") {
  const int count = GENERATE(2, 12, 26);
  RecoveredBatches log(count);
  Machine& machine = log.machine;
  REQUIRE(machine.journal->HasQueueSpace() == (count < 26));
  machine.RunFor(absl::Minutes(1));
  machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = RecoveredBatches::kValueBytes * 3 / 2});
  machine.journal->OnSegmentLimitsSet();
  machine.RunFor(absl::Seconds(2));
  CHECK(log.Segments() == count);
}

TEST_CASE("Recovered batches keep waiting for the segment limits when older segments expire", "[journal]") {
  RecoveredBatches log(12);
  Machine& machine = log.machine;
  machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = RecoveredBatches::kValueBytes * 3 / 2});
  machine.Settle();
  log.Restart();
  for (int i = 0; i < 3; ++i) log.Append();
  REQUIRE(machine.Call([&](auto done) { machine.journal->AdvanceLogStart(Key(0), Offset(11), std::move(done)); }).ok());
  machine.RunFor(absl::Minutes(1));
  machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = RecoveredBatches::kValueBytes * 3 / 2});
  machine.journal->OnSegmentLimitsSet();
  machine.RunFor(absl::Seconds(2));
  CHECK(log.Segments() == 4);
}

TEST_CASE("Recovered batches stop waiting for the segment limits when space is needed or at shutdown", "[journal]") {
  RecoveredBatches log(26);
  Machine& machine = log.machine;
  bool has_space = false;
  SECTION("a producer waits for space") {
    machine.RunFor(absl::Seconds(5));
    machine.journal->WhenQueueSpace([&] { has_space = true; });
    machine.RunFor(absl::Seconds(2));
    CHECK(has_space);
  }
  SECTION("a caller appends without waiting") { log.Append(); }
  SECTION("the disk is short of space") {
    machine.options.reserve_bytes = 32u << 20;
    log.Restart();
    machine.files.SetQuotaBytes(16u << 20);
  }
  SECTION("the journal shuts down") { machine.Settle(); }
  machine.RunFor(absl::Seconds(2));
  CHECK(log.Segments() == 1);
}

std::optional<int64_t> EpochAfter(FlushMode flush, bool in_order, FlushMode next) {
  Machine machine;
  machine.options.flush = flush;
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK_FALSE(machine.journal->LastBrokerEpoch().has_value());
  REQUIRE(machine.Call([&](auto done) { machine.journal->SetBrokerEpoch(41, std::move(done)); }).ok());
  if (in_order) {
    machine.journal->Settle(absl::Seconds(10), [](const absl::Status&) {});
    machine.RunFor(absl::Seconds(10));
  } else {
    machine.files.Crash();
  }
  machine.Stop();
  if (!in_order) machine.files.Restart(testing::Survival::kNone);
  machine.options.flush = next;
  REQUIRE(machine.Start() == absl::OkStatus());
  return machine.journal->LastBrokerEpoch();
}

TEST_CASE("A directory reports its broker's last epoch only if it is sure that no record was lost", "[journal]") {
  CHECK(EpochAfter(FlushMode::kJournal, /*in_order=*/false, FlushMode::kJournal) == 41);
  CHECK(EpochAfter(FlushMode::kJournal, /*in_order=*/true, FlushMode::kNone) == 41);
  CHECK(EpochAfter(FlushMode::kNone, /*in_order=*/true, FlushMode::kJournal) == 41);
  CHECK(EpochAfter(FlushMode::kNone, /*in_order=*/false, FlushMode::kJournal) == std::nullopt);
}

TEST_CASE("A graceful shutdown stores the latest high watermarks", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 3, 100)) == absl::OkStatus());
  machine.journal->RaiseWatermark(Key(0), Offset(2));
  bool is_settled = false;
  machine.journal->Settle(absl::Seconds(10), [&](const absl::Status& status) { is_settled = status.ok(); });
  machine.RunFor(absl::Milliseconds(100));
  REQUIRE(is_settled);
  CHECK(machine.files.Contents("/data/replication-offset-checkpoint") == "0\n1\norders 0 2\n");
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.Open(Key(0)).value().high_watermark == Offset(2));
}

TEST_CASE("With FlushMode::kNone, an append completes at once and reaches the disk in about a second", "[journal]") {
  Machine machine;
  machine.options.flush = FlushMode::kNone;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const uint64_t syncs = machine.files.CountOf(testing::FileCall::kSync);
  const std::string batch = MakeBatch(0, 1, 1, 100);
  REQUIRE(machine.Append(Key(0), batch) == absl::OkStatus());
  CHECK(machine.files.CountOf(testing::FileCall::kSync) == syncs);
  machine.RunFor(absl::Milliseconds(1500));
  machine.files.Crash();
  machine.Stop();
  machine.files.Restart(testing::Survival::kNone);
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == batch);
}

TEST_CASE("The number of open files is bounded, however many partitions are written and read", "[journal]") {
  Machine machine;
  SendableFiles counted(&machine.files);
  machine.options.files = &counted;
  machine.options.open_files = 20;
  machine.options.segment_bytes = 1u << 20;
  machine.options.journal_bytes = 8u << 20;
  REQUIRE(machine.Start() == absl::OkStatus());
  constexpr int kPartitions = 100;
  SegmentLimits limits;
  limits.segment_bytes = 2000;
  for (int p = 0; p < kPartitions; ++p) {
    REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
    machine.journal->SetSegmentLimits(Key(p), limits);
  }
  for (int i = 0; i < 5 * kPartitions; ++i) {
    REQUIRE(machine.Append(Key(i % kPartitions), MakeBatch(i / kPartitions, 1, 1, 1500)) == absl::OkStatus());
  }
  for (int i = 5; i < 100; ++i) REQUIRE(machine.Append(Key(0), MakeBatch(i, 1, 1, 1500)) == absl::OkStatus());
  machine.Settle();
  for (int p = 1; p < kPartitions; ++p) CHECK(machine.ReadAll(Key(p), 0).value().size() > 5 * 1500);
  CHECK(machine.ReadAll(Key(0), 0).value().size() > 100 * 1500);
  // A few files may be open beyond the limit: the journal's own files, a catalog, and the files of the partition whose
  // batches are being moved into segments.
  CHECK(counted.most_open() > 10);
  CHECK(counted.most_open() <= 20 + 2 + 4);
  machine.Stop();
}

TEST_CASE("The cache of open segments keeps the most recently used files open", "[journal]") {
  testing::SimFileSystem files;
  OpenFiles open(6);  // holds three segments: each counts as two files, its log and its index
  std::vector<std::weak_ptr<File>> handles;
  for (int i = 0; i < 10; ++i) {
    OpenSegmentFiles log;
    log.file = files.Open(absl::StrCat("/", i), OpenMode::kOpenOrCreate).value();
    handles.push_back(log.file);
    open.Add({Key(i), Offset(0), kNearLane}, std::make_shared<OpenSegmentFiles>(std::move(log)));
    open.Find({Key(0), Offset(0), kNearLane}, 0);  // the recently used entry stays open
  }
  CHECK(std::count_if(handles.begin(), handles.end(), [](const auto& handle) { return !handle.expired(); }) == 3);
  CHECK_FALSE(handles[0].expired());
  // The last argument is the log's generation. The cached files belong to generation 0, so a lookup for generation 1
  // treats them as outdated and closes them.
  CHECK(open.Find({Key(0), Offset(0), kNearLane}, 1) == nullptr);
  CHECK(handles[0].expired());
}

TEST_CASE("Queued appends share one flush", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < 50; ++p) REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
  const uint64_t syncs = machine.files.CountOf(testing::FileCall::kSync);
  int answers = 0;
  for (int p = 0; p < 50; ++p) {
    machine.journal->Append({{Key(p), {ToPiece(MakeBatch(0, 1, 1, 100))}, Offset(0)}}, [&](const absl::Status& status) {
      CHECK(status == absl::OkStatus());
      ++answers;
    });
  }
  machine.Run();
  CHECK(answers == 50);
  CHECK(machine.files.CountOf(testing::FileCall::kSync) == syncs + 1);
}

}  // namespace
}  // namespace quorate::journal
