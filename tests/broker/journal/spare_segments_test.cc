// Tests the recycling of segments. A busy partition keeps an expired segment's file as a "spare", and overwrites that
// file when it next rolls. crash_test.cc tests recycling with random crashes.
#include <cerrno>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "broker/journal/busy_log.h"
#include "broker/journal/import/log_copy.h"
#include "broker/journal/segments/log_segment.h"

namespace quorate::journal {
namespace {

constexpr size_t kSpareValueBytes = 5000;
constexpr int64_t kBatchesPerSegment = 20;

struct RecyclingLog : BusyLog {
  RecyclingLog() {
    machine.options.files = &files;
    machine.options.direct_io = true;
    machine.options.settle_age = absl::Seconds(1);
    machine.options.journal_retention = absl::Minutes(2);
  }
  ~RecyclingLog() { machine.Stop(); }
  RecyclingLog(const RecyclingLog&) = delete;
  RecyclingLog& operator=(const RecyclingLog&) = delete;

  // Writes the segments that begin at offsets 0 and 20, and one batch of the third.
  void Fill() {
    Start();
    const uint64_t batch_bytes = MakeBatch(0, 1, 1, kSpareValueBytes).size();
    machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = kBatchesPerSegment * batch_bytes});
    AppendUpTo(2 * kBatchesPerSegment + 1);
  }
  void AppendUpTo(int64_t offset) {
    while (end() < offset) Append(kSpareValueBytes);
  }
  // Keeps the partition busy with one batch per second.
  void AppendFor(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      Append(kSpareValueBytes);
      machine.RunFor(absl::Seconds(1));
    }
  }
  // Deletes the records below `offset`, and waits until their files are swept.
  void Expire(int64_t offset) {
    REQUIRE(machine.Call([&](auto done) {
      machine.journal->AdvanceLogStart(Key(0), Offset(offset), std::move(done));
    }) == absl::OkStatus());
    AppendFor(4);
    REQUIRE_FALSE(machine.files.Exists(PathOf(offset - kBatchesPerSegment)).value());
  }
  // Leaves the partition with a recycled active segment at offset 60, which has one batch.
  void Recycle() {
    Fill();
    Expire(kBatchesPerSegment);
    REQUIRE(Spares() == 1);
    AppendUpTo(3 * kBatchesPerSegment + 1);
    REQUIRE(HasExpiredRecords());
  }

  int64_t Spares() {
    return std::ranges::count_if(machine.files.List(kDirectoryPath).value(),
                                 [](const std::string& name) { return absl::EndsWith(name, kSpareSuffix); });
  }
  // Whether any of the partition's files has the first segment's last batch.
  bool HasExpiredRecords() {
    return std::ranges::any_of(machine.files.List(kDirectoryPath).value(), [&](const std::string& name) {
      return absl::StrContains(machine.files.Contents(JoinPath(kDirectoryPath, name)), batches[kBatchesPerSegment - 1]);
    });
  }

  static constexpr char kDirectoryPath[] = "/data/orders-0";
  SendableFiles files{&machine.files};
};

TEST_CASE("A busy partition overwrites an expired segment instead of allocating a new one", "[journal]") {
  RecyclingLog log;
  log.Recycle();
  CHECK(log.Spares() == 0);
  CHECK(absl::StartsWith(log.machine.files.Contents(BusyLog::PathOf(60)), absl::StrCat(log.From(60), kSegmentEndMark)));
  const uint64_t size = log.machine.files.Contents(BusyLog::PathOf(60)).size();
  log.AppendUpTo(78);
  CHECK(log.machine.files.Contents(BusyLog::PathOf(60)).size() == size);
  const std::string segment = log.From(60);
  log.Append(3 * kSpareValueBytes);  // doesn't fit, so the segment is closed before all its old bytes are overwritten
  log.machine.RunFor(absl::Seconds(2));
  CHECK(log.machine.files.Contents(BusyLog::PathOf(60)) == segment);
  CHECK(log.HasAllFrom(20));
}

TEST_CASE("A recycled segment takes batches that end anywhere near a block boundary", "[journal]") {
  RecyclingLog log;
  log.Recycle();
  const size_t overhead = MakeBatch(0, 1, 1, kBusyBytes).size() - kBusyBytes;
  for (const size_t short_by : {size_t{0}, size_t{1}, kSegmentEndMark.size(), kSegmentEndMark.size() + 1}) {
    // One block makes a single write. Three blocks fill the simulated buffer, so the mark may need a second write.
    for (const size_t blocks : {1, 3}) {
      const size_t used = log.From(60).size() % DirectIo::kBlockBytes;
      const size_t room = blocks * DirectIo::kBlockBytes - used;
      const size_t bytes = (room < kBusyBytes ? room + DirectIo::kBlockBytes : room) - short_by;
      log.Append(bytes - overhead - (bytes > 2 * DirectIo::kBlockBytes + 100 ? 2 : 0));  // two lengths grow by a byte
      REQUIRE((log.From(60).size() + short_by) % DirectIo::kBlockBytes == 0);
      const std::string expected = absl::StrCat(log.From(60), kSegmentEndMark);
      CHECK(absl::StartsWith(log.machine.files.Contents(BusyLog::PathOf(60)), expected));
    }
  }
}

TEST_CASE("Expired records leave the spares and the active segment when direct writes end", "[journal]") {
  RecyclingLog log;
  log.Recycle();
  log.Expire(40);
  REQUIRE(log.Spares() == 1);
  SECTION("the producer falls silent") { log.machine.RunFor(absl::Seconds(10)); }
  SECTION("the journal shuts down") { log.machine.Settle(); }
  SECTION("the batches become small") {
    for (int i = 0; i < 50; ++i) {
      log.Append(10);
      log.machine.RunFor(absl::Milliseconds(100));
    }
    log.machine.RunFor(absl::Seconds(3));  // the last batches settle
  }
  SECTION("the machine crashes") {
    log.Crash(GENERATE(testing::Survival::kNone, testing::Survival::kAll));
    log.Start();
    log.Append(10);
    log.machine.RunFor(absl::Seconds(10));
  }
  CHECK(log.Spares() == 0);
  CHECK(log.machine.files.Contents(BusyLog::PathOf(60)) == log.From(60));
  CHECK(log.HasAllFrom(40));
}

TEST_CASE("A truncation in a recycled segment leaves no expired records behind", "[journal]") {
  RecyclingLog log;
  log.Recycle();
  log.AppendUpTo(63);
  if (GENERATE(false, true)) {
    log.Crash(testing::Survival::kNone);
    log.Start();
  }
  REQUIRE(log.machine.Truncate(Key(0), 62).value() == Offset(62));
  log.batches.pop_back();
  log.machine.RunFor(absl::Seconds(5));
  CHECK_FALSE(log.HasExpiredRecords());
  log.AppendFor(10);
  CHECK(log.HasAllFrom(20));
}

TEST_CASE("Expired records are gone within journal_retention, even if the partition stays busy", "[journal]") {
  RecyclingLog log;
  if (GENERATE(false, true)) {
    log.Recycle();
  } else {
    log.Fill();
    log.Expire(20);
  }
  log.machine.journal->SetSegmentLimits(Key(0), {});  // the partition doesn't roll again
  // One batch in four seconds keeps the partition busy, but is too little to overwrite the expired batch.
  for (int second = 0; second < 68; second += 4) {
    if (second == 48) REQUIRE(log.HasExpiredRecords());
    log.Append(4000);
    log.machine.RunFor(absl::Seconds(4));
  }
  CHECK_FALSE(log.HasExpiredRecords());
  log.BecomeBusy();
  CHECK(log.HasAllFrom(20));
}

TEST_CASE("An expired segment is deleted if recycling it would be unsafe or wasteful", "[journal]") {
  RecyclingLog log;
  SECTION("the partition doesn't use direct I/O") { log.machine.options.direct_io = false; }
  SECTION("the file has another link") { log.files.has_links = true; }
  SECTION("the disk has little free space") { log.machine.files.SetQuotaBytes(600'000); }
  SECTION("the partition hasn't rolled recently") { log.machine.options.journal_retention = absl::Seconds(3); }
  log.Fill();
  log.Expire(20);
  CHECK(log.Spares() == 0);
  CHECK_FALSE(log.HasExpiredRecords());
}

TEST_CASE("A segment isn't recycled while a response refers to it", "[journal]") {
  RecyclingLog log;
  log.Fill();
  REQUIRE(log.machine.Read(Key(0), 0, 20'000).ok());
  std::vector<BufferSlice> held = log.machine.Read(Key(0), 0, 20'000).value();  // a repeated read refers to the file
  REQUIRE(held.front().file != nullptr);
  const std::string bytes = Join(held);
  const bool is_sent = GENERATE(false, true);
  if (is_sent) held.clear();
  log.Expire(20);
  CHECK(log.Spares() == (is_sent ? 1 : 0));
  log.AppendFor(12);
  log.AppendUpTo(70);
  if (!is_sent) CHECK(Join(held) == bytes);
}

TEST_CASE("A spare isn't overwritten if it has been linked meanwhile", "[journal]") {
  RecyclingLog log;
  log.Fill();
  log.Expire(20);
  const std::string path = absl::StrCat(BusyLog::PathOf(0), kSpareSuffix);
  const std::string bytes = log.machine.files.Contents(path);
  const std::unique_ptr<File> backup = log.machine.files.Open(path, OpenMode::kRead).value();
  log.files.has_links = true;
  log.AppendUpTo(70);
  std::string now;
  REQUIRE(backup->ReadAt(0, bytes.size(), &now) == absl::OkStatus());
  CHECK(now == bytes);
  CHECK(log.Spares() == 0);
}

TEST_CASE("Spares are deleted when the disk gets short of space", "[journal]") {
  RecyclingLog log;
  log.Fill();
  log.Expire(20);
  REQUIRE(log.Spares() == 1);
  log.machine.files.SetQuotaBytes(log.machine.files.TotalBytes() + 150'000);
  log.AppendFor(4);
  CHECK(log.Spares() == 0);
  CHECK(log.HasAllFrom(20));
}

TEST_CASE("A recycled segment gives up its old bytes when the disk gets short of space", "[journal]") {
  RecyclingLog log;
  log.machine.options.reserve_bytes = 1u << 20;
  log.Recycle();
  log.machine.files.SetQuotaBytes(log.machine.files.TotalBytes() + (3u << 19));
  log.AppendFor(4);
  CHECK_FALSE(log.HasExpiredRecords());
  CHECK(log.HasAllFrom(20));
}

TEST_CASE("A lagging consumer doesn't make a recycled segment use the page cache", "[journal]") {
  RecyclingLog log;
  log.Recycle();
  CHECK(log.HasAllFrom(20));
  log.AppendFor(3);
  CHECK(absl::StartsWith(log.machine.files.Contents(BusyLog::PathOf(60)), absl::StrCat(log.From(60), kSegmentEndMark)));
  CHECK(log.HasAllFrom(20));
}

TEST_CASE("Batches go to the journal if a spare can't be renamed", "[journal]") {
  RecyclingLog log;
  log.Fill();
  log.Expire(20);
  log.AppendUpTo(60);
  log.machine.files.SetHook([](const testing::FileCallInfo& info) {
    const bool fails = info.call == testing::FileCall::kRename && absl::EndsWith(info.path, kSpareSuffix);
    return fails ? ErrnoError("rename", info.path, EACCES) : absl::OkStatus();
  });
  CHECK_FALSE(log.Append(kSpareValueBytes));
  log.AppendFor(4);
  CHECK_FALSE(log.HasExpiredRecords());
  CHECK(log.HasAllFrom(20));
}

TEST_CASE("A removed partition doesn't keep its recycled segment open", "[journal]") {
  RecyclingLog log;
  log.Recycle();
  REQUIRE(log.machine.Call([&](auto done) { log.machine.journal->Remove(Key(0), std::move(done)); }).ok());
  log.machine.RunFor(absl::Seconds(2));
  const int64_t journal_files =
      std::ranges::count_if(log.machine.files.List(kPath).value(),
                            [](const std::string& name) { return ParseSegmentName(name).has_value(); });
  CHECK(static_cast<int64_t>(log.files.open()) == journal_files);
  CHECK_FALSE(log.machine.files.Exists(RecyclingLog::kDirectoryPath).value());
}

TEST_CASE("A crashed broker's partition can be imported although its last segment ends in old records", "[journal]") {
  RecyclingLog log;
  log.Fill();
  log.Expire(20);
  const int64_t end = GENERATE(60, 65);
  log.AppendUpTo(end);
  if (end == 60) {  // the spare gets its new name, but no batch
    log.FailSegments(testing::FileCall::kWrite, EIO);
    REQUIRE_FALSE(log.machine.Append(Key(0), MakeBatch(end, 1, 1, kSpareValueBytes)).ok());
    log.machine.files.SetHook(nullptr);
  }
  log.Crash(testing::Survival::kNone);
  REQUIRE(absl::StrContains(log.machine.files.Contents(BusyLog::PathOf(60)), log.batches[19]));
  const CopiedLog copy =
      CopyLog({.files = &log.machine.files, .from = RecyclingLog::kDirectoryPath, .data_directory = kPath}).value();
  CHECK(copy.start == Offset(20));
  CHECK(copy.end == Offset(end));
  CHECK(copy.bytes == log.From(20).size());
}

}  // namespace
}  // namespace quorate::journal
