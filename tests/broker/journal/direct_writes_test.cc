// Tests direct writes: the batches of a busy partition bypass the journal (the shared write-ahead log) and go straight
// to the partition's segments. The journal stores only an "extent", a small entry that describes those batches.
// crash_test.cc tests direct writes with random crashes.
#include <cerrno>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "base/file_errors.h"
#include "broker/journal/busy_log.h"
#include "broker/journal/catalog/extent.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/segments/direct_io_appender.h"

namespace quorate::journal {
namespace {

using testing::FileCall;
using testing::FileCallInfo;
using testing::Survival;

TEST_CASE("A busy partition bypasses the journal, and uses it again when its batches become small", "[journal]") {
  BusyLog log;
  log.Start();
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 40; ++i) CHECK_FALSE(log.Append(500));
    log.machine.RunFor(absl::Seconds(1));
    log.BecomeBusy();
    const uint64_t syncs = log.machine.files.CountOf(FileCall::kSync);
    CHECK(log.Append());
    CHECK(log.machine.files.CountOf(FileCall::kSync) == syncs + 2);  // the segment and the journal
    CHECK(log.machine.files.Contents(BusyLog::PathOf(0)) == log.From(0));
    for (int i = 0; i < 6; ++i) {
      log.Append(100);
      log.machine.RunFor(absl::Milliseconds(100));
    }
  }
  log.Crash(Survival::kNone);
  log.Start();
  CHECK(log.HasAllFrom(0));
}

TEST_CASE("Direct writes can be switched off", "[journal]") {
  BusyLog log;
  const bool is_off = GENERATE(false, true);
  if (is_off) log.machine.options.direct_bytes = 0;
  log.Start();
  for (int i = 0; i < 20; ++i) log.Append();
  CHECK(log.Append() == !is_off);
}

TEST_CASE("A partition with a backlog in the journal catches up over several group commits", "[journal]") {
  BusyLog log(GENERATE(FlushMode::kJournal, FlushMode::kNone));
  log.machine.options.journal_bytes = 64u << 20;
  log.machine.options.segment_bytes = 4u << 20;
  const uint64_t direct_bytes = std::exchange(log.machine.options.direct_bytes, 0);
  log.Start();
  for (int i = 0; i < 5; ++i) log.Append(600'000);
  log.Crash(Survival::kAll);
  log.machine.options.direct_bytes = direct_bytes;
  log.Start();
  for (int i = 0; i < 3; ++i) CHECK_FALSE(log.Append(20'000));
  if (GENERATE(false, true)) {
    CHECK(log.Append(20'000));
  } else {  // the producer stops, so a background task copies the journal's batches into the segment
    log.machine.RunFor(absl::Seconds(15));
  }
  CHECK(log.machine.files.Contents(BusyLog::PathOf(0)) == log.From(0));
  log.Crash(Survival::kAll);
  log.Start();
  CHECK(log.HasAllFrom(0));
}

TEST_CASE("Retention and producer snapshots don't interrupt direct writes", "[journal]") {
  BusyLog log;
  log.machine.options.settle_age = absl::Seconds(1);
  log.Start();
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 10 * MakeBatch(0, 1, 1, kBusyBytes).size()});
  log.BecomeBusy();
  while (log.end() < 35) CHECK(log.Append());
  log.machine.journal->SaveProducerSnapshot(Key(0), Offset(35), "producers", [](const absl::Status&) {});
  const RetentionLimits limits{.bytes = 12 * kBusyBytes};
  CHECK(log.machine.Ask<Offset>([&](auto done) { log.machine.journal->Retain(Key(0), limits, std::move(done)); })
            .value() == Offset(20));
  for (int i = 0; i < 30; ++i) {
    CHECK(log.Append(5000));
    log.machine.RunFor(absl::Milliseconds(100));
  }
  CHECK_FALSE(log.machine.files.Exists(BusyLog::PathOf(10)).value());
  CHECK(log.machine.files.Exists(BusyLog::PathOf(35, kProducerSnapshotSuffix)).value());
  CHECK(log.HasAllFrom(20));
}

TEST_CASE("If a segment loses a synced batch, recovery reports damage and Repair restores the batch", "[journal]") {
  BusyLog log;
  log.Start();
  REQUIRE(log.machine.Call([&](auto done) { log.machine.journal->SetBrokerEpoch(7, std::move(done)); }).ok());
  log.BecomeBusy();
  log.Append();
  log.Crash(Survival::kNone);
  const std::string path = BusyLog::PathOf(0);
  if (GENERATE(false, true)) {
    log.machine.files.FlipBit(path, 8 * (log.From(0).size() - 100));
  } else {
    log.machine.files.SetContents(path, log.From(0).substr(0, log.From(0).size() - log.batches.back().size()));
  }
  log.Start();
  const OffsetRange lost{Offset(log.end() - 1), Offset(log.end())};
  CHECK(log.machine.journal->LastBrokerEpoch() == 7);
  CHECK(log.machine.journal->DamagedRanges(Key(0)) == std::vector{lost});
  const std::string batch = log.batches.back();
  for (int i = 0; i < 20; ++i) CHECK_FALSE(log.Append());
  log.machine.RunFor(absl::Seconds(15));
  log.machine.journal->Repair(Key(0), lost, {ToPiece(batch)}, [](const absl::StatusOr<Offset>&) {});
  log.machine.RunFor(absl::Seconds(5));
  log.BecomeBusy();
  CHECK(log.HasAllFrom(0));
}

TEST_CASE("With FlushMode::kNone, recovery stops at an extent whose batches are torn", "[journal]") {
  BusyLog log(FlushMode::kNone);
  log.Start();
  log.BecomeBusy();
  const uint64_t syncs = log.machine.files.CountOf(FileCall::kSync);
  for (int i = 0; i < 3; ++i) CHECK(log.Append());
  CHECK(log.machine.files.CountOf(FileCall::kSync) == syncs);
  log.Crash(Survival::kAll);
  log.machine.files.FlipBit(BusyLog::PathOf(0), 8 * (log.From(0).size() - kBusyBytes - 500));
  log.batches.resize(log.batches.size() - 2);
  log.Start();
  CHECK(log.machine.journal->DamagedRanges(Key(0)).empty());
  CHECK(log.HasAllFrom(0));
  log.machine.Settle();
  CHECK(log.machine.files.Contents(BusyLog::PathOf(0)) == log.From(0));
}

TEST_CASE("With FlushMode::kNone, recovery doesn't mistake a removed partition's extent for a torn write",
          "[journal]") {
  BusyLog log(FlushMode::kNone);
  log.Start();
  log.BecomeBusy();
  log.Append();
  REQUIRE(log.machine.Call([&](auto done) { log.machine.journal->Remove(Key(0), std::move(done)); }).ok());
  log.Crash(Survival::kNone);
  log.machine.files.SetContents(BusyLog::PathOf(0), "");
  REQUIRE(log.machine.Start() == absl::OkStatus());
  CHECK(log.machine.journal->Partitions().empty());
}

TEST_CASE("With FlushMode::kNone, a missing segment causes no record loss in other partitions", "[journal]") {
  BusyLog log(FlushMode::kNone);
  log.Start();
  REQUIRE(log.machine.Create(Key(1)) == absl::OkStatus());
  log.BecomeBusy();
  log.Append();
  const std::string later = MakeBatch(0, 1, 1, 100);
  REQUIRE(log.machine.Append(Key(1), later, 1) == absl::OkStatus());
  log.Crash(Survival::kAll);
  REQUIRE(log.machine.files.Remove(BusyLog::PathOf(0)) == absl::OkStatus());
  REQUIRE(log.machine.Start() == absl::OkStatus());
  CHECK(log.machine.ReadAll(Key(1), 0, 100'000).value() == later);
  CHECK_FALSE(log.machine.journal->DamagedRanges(Key(0)).empty());
}

TEST_CASE("Batches go to the journal when a write to their segment fails with ENOSPC", "[journal]") {
  BusyLog log(GENERATE(FlushMode::kJournal, FlushMode::kNone));
  log.Start();
  log.BecomeBusy();
  log.Append();
  log.FailSegments(FileCall::kWrite, ENOSPC);
  for (int i = 0; i < 20; ++i) CHECK_FALSE(log.Append());
  log.machine.files.SetHook(nullptr);
  log.machine.RunFor(absl::Seconds(11));
  log.BecomeBusy();
  log.machine.RunFor(absl::Seconds(2));
  log.Crash(Survival::kNone);
  log.Start();
  CHECK(log.HasAllFrom(0));
}

TEST_CASE("An I/O error on a segment takes the directory offline, and no acknowledged batch is lost", "[journal]") {
  BusyLog log;
  log.Start();
  log.BecomeBusy();
  log.FailSegments(GENERATE(FileCall::kWrite, FileCall::kSync), EIO);
  CHECK_FALSE(log.machine.Append(Key(0), MakeBatch(log.end(), 1, 1, kBusyBytes)).ok());
  CHECK(log.machine.journal->IsOffline(Key(0)));
  log.machine.files.SetHook(nullptr);
  log.Crash(Survival::kAll);
  log.Start();
  CHECK(log.HasAllFrom(0));
  log.machine.Settle();
  CHECK(log.machine.files.Contents(BusyLog::PathOf(0)) == log.From(0));
}

TEST_CASE("Direct writes stop using a segment whose file was deleted", "[journal]") {
  BusyLog log;
  log.Start();
  log.BecomeBusy();
  REQUIRE(log.machine.files.Remove(BusyLog::PathOf(0)) == absl::OkStatus());
  log.machine.RunFor(absl::Milliseconds(400));
  const int64_t lost_end = log.end();
  CHECK_FALSE(log.Append());
  log.machine.RunFor(absl::Seconds(15));
  CHECK(log.machine.journal->DamagedRanges(Key(0)) == std::vector<OffsetRange>{{Offset(0), Offset(lost_end)}});
  CHECK(log.HasAllFrom(lost_end));
}

TEST_CASE("Direct writes produce the same files as writes that pass through the journal", "[journal]") {
  BusyLog direct;
  BusyLog settled;
  direct.machine.options.direct_io = GENERATE(false, true);
  settled.machine.options.direct_bytes = 0;
  for (BusyLog* log : {&direct, &settled}) {
    log->Start();
    log->machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 30'000});
    for (int i = 0; i < 40; ++i) log->Append();
    log->machine.Settle();
  }
  const std::string directory = absl::StrCat(kPath, "/orders-0");
  const std::vector<std::string> names = settled.machine.files.List(directory).value();
  REQUIRE(direct.machine.files.List(directory).value() == names);
  for (const std::string& name : names) {
    INFO(name);
    const std::string path = JoinPath(directory, name);
    CHECK(direct.machine.files.Contents(path) == settled.machine.files.Contents(path));
  }
}

// A BusyLog whose direct writes may also bypass the page cache ("direct I/O").
struct DirectIoLog : BusyLog {
  DirectIoLog() { machine.options.direct_io = true; }

  // Appends a batch, and returns whether it was written with direct I/O. Zeros at the segment's end reveal direct I/O,
  // which pads its writes to whole blocks.
  bool AppendWithDirectIo(size_t bytes = kBusyBytes) {
    REQUIRE(Append(bytes));
    const std::string file = machine.files.Contents(PathOf(0));
    const std::string data = From(0);
    REQUIRE(file.substr(0, data.size()) == data);
    REQUIRE(file.find_first_not_of('\0', data.size()) == std::string::npos);
    return file.size() > data.size();
  }
};

TEST_CASE("Direct I/O makes batches of any size durable, and its zero padding is removed later", "[journal]") {
  DirectIoLog log;
  log.Start();
  log.BecomeBusy();
  const size_t overhead = MakeBatch(0, 1, 1, kBusyBytes).size() - kBusyBytes;
  const size_t to_boundary = 2 * DirectIo::kBlockBytes - log.From(0).size() % DirectIo::kBlockBytes - overhead;
  for (const size_t bytes : {to_boundary, size_t{1000}, size_t{1000}, size_t{40'000}})
    CHECK(log.AppendWithDirectIo(bytes));
  SECTION("the producer falls silent") { log.machine.RunFor(absl::Seconds(6)); }
  SECTION("the journal stops") { log.machine.Stop(); }
  SECTION("the power fails") {
    log.Crash(Survival::kNone);
    log.Start();
    CHECK(log.HasAllFrom(0));
    log.machine.RunFor(absl::Seconds(15));
  }
  CHECK(log.machine.files.Contents(BusyLog::PathOf(0)) == log.From(0));
}

TEST_CASE("A partition stops using direct I/O for ten seconds after its segment is read", "[journal]") {
  DirectIoLog log;
  log.Start();
  log.BecomeBusy();
  CHECK(log.AppendWithDirectIo());
  CHECK(log.HasAllFrom(0));
  for (int second = 1; second <= 12; ++second) {
    log.machine.RunFor(absl::Seconds(1));
    const bool uses_direct_io = log.AppendWithDirectIo(5000);
    if (second != 10) CHECK(uses_direct_io == (second > 10));
  }
}

TEST_CASE("Batches go to the journal when space for direct I/O can't be preallocated", "[journal]") {
  DirectIoLog log;
  log.Start();
  log.BecomeBusy();
  CHECK(log.AppendWithDirectIo());
  log.FailSegments(FileCall::kZeroFill, ENOSPC);
  CHECK_FALSE(log.Append(60'000));
  CHECK_FALSE(log.machine.journal->IsOffline(Key(0)));
  log.Crash(Survival::kNone);
  log.Start();
  CHECK(log.HasAllFrom(0));
}

TEST_CASE("Direct I/O still works when a segment is close to the file size limit", "[journal]") {
  DirectIoLog log;
  log.Start();
  log.BecomeBusy();
  const uint64_t limit = log.From(0).size() + 3 * DirectIo::kBlockBytes;
  log.machine.files.SetHook([limit](const FileCallInfo& info) {
    const bool fails = absl::EndsWith(info.path, kLogSuffix) && info.offset + info.length > limit;
    return fails ? ErrnoError(ToString(info.call), info.path, EFBIG) : absl::OkStatus();
  });
  for (int i = 0; i < 3; ++i) CHECK(log.AppendWithDirectIo());
}

TEST_CASE("A failed write with direct I/O is never acknowledged", "[journal]") {
  DirectIoLog log;
  log.Start();
  log.BecomeBusy();
  CHECK(log.AppendWithDirectIo());
  // The small batch stays in the write buffer until the sync. The 40,000-byte batch fills the buffer, so it is written
  // before the sync. A write can fail at either moment.
  const size_t bytes = GENERATE(as<size_t>{}, kBusyBytes, 40'000);
  const FileCall call = GENERATE(FileCall::kWrite, FileCall::kSync);
  log.FailSegments(call, GENERATE(EIO, ENOSPC));
  CHECK_FALSE(log.machine.Append(Key(0), MakeBatch(log.end(), 1, 1, bytes)).ok());
  CHECK(log.machine.journal->IsOffline(Key(0)));
  log.machine.files.SetHook(nullptr);
  log.Crash(Survival::kNone);
  log.Start();
  CHECK(log.HasAllFrom(0));
}

// A partition that isn't busy, so its batches pass through the journal. A background task, the settler, then copies
// them to the segment.
struct JournaledLog : DirectIoLog {
  JournaledLog() { machine.options.direct_bytes = 0; }

  // Appends batches and lets the settler copy them. Returns whether the settler used direct I/O. Only direct I/O
  // preallocates space, so a kZeroFill call reveals it.
  bool Settle(size_t bytes, int count) {
    bool allocates = false;
    for (int i = 0; i < count; ++i) Append(bytes);
    machine.files.SetHook([&](const FileCallInfo& info) {
      allocates = allocates || (info.call == FileCall::kZeroFill && absl::EndsWith(info.path, kLogSuffix));
      return absl::OkStatus();
    });
    machine.Settle();
    machine.files.SetHook(nullptr);
    REQUIRE(machine.files.Contents(PathOf(0)) == From(0));
    return allocates;
  }
};

TEST_CASE("The settler bypasses the page cache for large writes, unless a segment was just read", "[journal]") {
  JournaledLog log;
  const bool is_enabled = log.machine.options.direct_io = GENERATE(true, false);
  log.Start();
  CHECK_FALSE(log.Settle(100, 1));
  CHECK(log.Settle(3000, 9) == is_enabled);
  CHECK(log.Settle(3000, 1) == is_enabled);
  CHECK(log.HasAllFrom(0));
  CHECK_FALSE(log.Settle(3000, 9));
  log.machine.RunFor(kPageCacheTime);
  CHECK(log.Settle(3000, 9) == is_enabled);
  log.Crash(Survival::kNone);
  log.Start();
  CHECK(log.HasAllFrom(0));
}

TEST_CASE("Expired segments are deleted at once when their total size exceeds journal_bytes / 4", "[journal]") {
  BusyLog log;
  log.Start();
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 50'000});
  log.BecomeBusy();
  while (log.From(0).size() < log.machine.options.journal_bytes / 4 + 100'000) log.Append(20'000);
  REQUIRE(log.machine.files.Exists(BusyLog::PathOf(0)).value());
  log.machine.journal->AdvanceLogStart(Key(0), Offset(log.end() - 1),
                                       [](const absl::Status& status) { CHECK(status == absl::OkStatus()); });
  log.machine.RunFor(absl::Milliseconds(500));
  CHECK_FALSE(log.machine.files.Exists(BusyLog::PathOf(0)).value());
  CHECK(log.HasAllFrom(log.end() - 1));
}

TEST_CASE("The settler loses nothing when its direct I/O fails", "[journal]") {
  JournaledLog log;
  log.Start();
  CHECK(log.Settle(3000, 9));
  for (int i = 0; i < 9; ++i) log.Append(3000);
  const FileCall call = GENERATE(FileCall::kZeroFill, FileCall::kWrite, FileCall::kSync, FileCall::kTruncate);
  const int error = GENERATE(EIO, ENOSPC);
  log.FailSegments(call, error);
  log.machine.RunFor(absl::Seconds(15));
  log.machine.files.SetHook(nullptr);
  CHECK(log.machine.journal->IsOffline(Key(0)) == (error == EIO));
  if (error == ENOSPC) CHECK(log.Settle(3000, 9));
  log.Crash(Survival::kNone);
  log.Start();
  CHECK(log.HasAllFrom(0));
}

// These bytes come from docs/internals/formats/journal.md. A release that changes them can't read older journals.
TEST_CASE("An extent keeps the encoding of release 0.3", "[journal]") {
  const std::string bytes = absl::HexStringToBytes(
      "0300000044332211"
      "0a000000000000000b000000000000004600000000000000"
      "01000000050000000a00000000000000"
      "0200000000000000bc020000000000000700000000000000"
      "09000000000000000b000000000000000000000000000000");
  const Extent extent{true,
                      true,
                      0x11223344,
                      {Offset(10), Offset(11), 70, {{Epoch(5), Offset(10)}}},
                      {LogSegment{Offset(2), 700, 7, 9, Offset(11)}}};
  CHECK(EncodeExtent(extent) == bytes);
  CHECK(EncodeExtent(DecodeExtent(bytes).value()) == bytes);
  for (size_t length = 0; length < bytes.size(); ++length)
    CHECK_FALSE(DecodeExtent(bytes.substr(0, length)).has_value());
}

}  // namespace
}  // namespace quorate::journal
