// Tests that a segment's age counts from the later of its newest timestamp and its last append. The journal doesn't
// know whether it leads, so all this holds for a follower too.
#include <chrono>
#include <filesystem>
#include <memory>
#include <string>

#include "broker/journal/busy_log.h"
#include "broker/journal/catalog/append_times.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/moving_log.h"
#include "broker/kept_log.h"
#include "quorate/system.h"
#include "support/temp_dir.h"

namespace quorate::journal {
namespace {

// MakeBatch's timestamps are then years old.
void SetClockYearsLater(Machine* machine) {
  machine->clock.JumpWall(absl::FromUnixMillis(1'700'000'000'000) - machine->clock.WallNow());
}

Offset StartAfter(Machine* machine, RetentionLimits limits) {
  return machine->Ask<Offset>([&](auto done) { machine->journal->Retain(Key(0), limits, std::move(done)); }).value();
}

// A partition with one batch in each segment.
struct Backfill : Machine {
  Backfill() {
    SetClockYearsLater(this);
    options.log_sink = lines;
    REQUIRE(Start() == absl::OkStatus());
    REQUIRE(Create(Key(0)) == absl::OkStatus());
    journal->SetSegmentLimits(Key(0), {.segment_bytes = 100});
  }
  void Add(int64_t offset) {
    REQUIRE(Append(Key(0), MakeBatch(offset, 1, 1, 100), offset + 1) == absl::OkStatus());
    Settle();
  }

  const std::shared_ptr<broker::KeptLog> lines = std::make_shared<broker::KeptLog>();
};

// A busy partition whose files have modification times.
struct DatedLog : BusyLog {
  DatedLog() {
    SetClockYearsLater(&machine);
    machine.options.files = &files;
    machine.options.stamp = [this](int64_t wall_ms, Instant) {
      return is_outvoted ? wall_ms + absl::ToInt64Milliseconds(absl::Hours(1000)) : wall_ms;
    };
  }
  ~DatedLog() { machine.Stop(); }

  void Backfill() {
    BecomeBusy();
    machine.journal->RaiseWatermark(Key(0), Offset(end()));
    machine.RunFor(absl::Seconds(2));
    files.modified_ms = absl::ToUnixMillis(machine.clock.WallNow());
  }

  SendableFiles files{&machine.files};
  bool is_outvoted = false;  // other nodes have shown that the clock is 1,000 hours behind
};

TEST_CASE("Retention counts from a backfill's append, and a restart neither forgets nor renews that time", "[age]") {
  Backfill log;
  log.Add(0);
  log.clock.Advance(absl::Hours(2));
  log.Add(1);
  log.clock.Advance(absl::Hours(2));
  if (GENERATE(false, true)) {
    log.Stop();
    REQUIRE(log.Start() == absl::OkStatus());
  }
  CHECK(StartAfter(&log, {.age = absl::Hours(5)}) == Offset(0));
  CHECK(StartAfter(&log, {.age = absl::Hours(3)}) == Offset(1));
  CHECK(StartAfter(&log, {.age = absl::Hours(1)}) == Offset(2));
}

TEST_CASE("A backfill that has bypassed the journal stays, also after a crash", "[age]") {
  BusyLog log;
  SetClockYearsLater(&log.machine);
  log.Start();
  log.BecomeBusy();
  log.machine.journal->RaiseWatermark(Key(0), Offset(log.end()));
  log.machine.RunFor(absl::Seconds(2));
  if (GENERATE(false, true)) {
    log.Crash(testing::Survival::kRandom);
    REQUIRE(log.machine.Start() == absl::OkStatus());
  }
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(1)}) == Offset(0));
  log.machine.clock.Advance(absl::Hours(2));
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(1)}) == Offset(log.end()));
}

TEST_CASE("A move to another directory keeps the segments' ages", "[age]") {
  MovingLog log;
  SetClockYearsLater(&log.machine);
  log.Append();
  log.machine.RunFor(absl::Seconds(15));
  log.journal().RaiseWatermark(kMoved, Offset(log.end));
  log.machine.clock.Advance(absl::Hours(2));
  REQUIRE(log.journal().Move(kMoved, kOtherPath) == absl::OkStatus());
  log.machine.RunFor(absl::Seconds(10));
  REQUIRE(log.Home() == kOtherPath);
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(3)}) == Offset(0));
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(1)}) == Offset(log.end));
}

TEST_CASE("A segment expires in time although the clock was far ahead at its append", "[age]") {
  Backfill log;
  log.clock.JumpWall(absl::Hours(1000));
  log.Add(0);
  log.clock.JumpWall(-absl::Hours(1000));
  CHECK(StartAfter(&log, {.age = absl::Minutes(1)}) == Offset(0));
  log.RunFor(absl::Minutes(2));
  CHECK(StartAfter(&log, {.age = absl::Minutes(1)}) == Offset(1));
}

TEST_CASE("A backfill outlasts the correction of a clock that was far behind at its append", "[age]") {
  Backfill log;
  log.clock.JumpWall(-absl::Hours(1000));
  log.Add(0);
  log.clock.JumpWall(absl::Hours(1000));
  if (GENERATE(false, true)) {
    log.Settle();
    log.Stop();
    REQUIRE(log.Start() == absl::OkStatus());
  }
  CHECK(StartAfter(&log, {.age = absl::Hours(1)}) == Offset(0));
  log.clock.Advance(absl::Hours(2));
  CHECK(StartAfter(&log, {.age = absl::Hours(1)}) == Offset(1));
}

TEST_CASE("A backfill outlasts a crash although a clock that was far behind has dated its files", "[age]") {
  DatedLog log;
  log.machine.clock.JumpWall(-absl::Hours(1000));
  log.Start();
  log.Backfill();
  log.Crash(testing::Survival::kRandom);
  const bool is_right_at_start = GENERATE(false, true);
  if (is_right_at_start) log.machine.clock.JumpWall(absl::Hours(1000));
  REQUIRE(log.machine.Start() == absl::OkStatus());
  if (!is_right_at_start) log.machine.clock.JumpWall(absl::Hours(1000));
  if (GENERATE(false, true)) {
    log.machine.Settle();
    log.machine.Stop();
    REQUIRE(log.machine.Start() == absl::OkStatus());
  }
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(1)}) == Offset(0));
  log.machine.clock.Advance(absl::Hours(2));
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(1)}) == Offset(log.end()));
}

TEST_CASE("A clock that is far behind only after a crash doesn't age a backfill", "[age]") {
  DatedLog log;
  log.Start();
  log.Backfill();
  log.Crash(testing::Survival::kRandom);
  log.machine.clock.JumpWall(-absl::Hours(1000));
  REQUIRE(log.machine.Start() == absl::OkStatus());
  log.machine.Settle();
  log.machine.Stop();
  log.machine.clock.JumpWall(absl::Hours(1000));
  REQUIRE(log.machine.Start() == absl::OkStatus());
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(1)}) == Offset(0));
}

TEST_CASE("A crash doesn't renew the segments that a partition had before it became busy", "[age]") {
  DatedLog log;
  log.Start();
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 20 * kBusyBytes});
  log.Append(20 * kBusyBytes);
  log.machine.Settle();
  log.machine.clock.Advance(absl::Hours(2));
  log.Backfill();
  log.Crash(testing::Survival::kRandom);
  REQUIRE(log.machine.Start() == absl::OkStatus());
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(1)}) == Offset(1));
}

TEST_CASE("An idle journal stores the correction of its clock, so that a crash doesn't undo it", "[age]") {
  DatedLog log;
  log.machine.options.shrink_after = absl::Minutes(1);
  log.machine.clock.JumpWall(-absl::Hours(1000));
  log.Start();
  log.Backfill();
  log.machine.Settle();
  log.machine.RunFor(absl::Minutes(5));
  if (GENERATE(false, true)) {
    log.machine.clock.JumpWall(absl::Hours(1000));
    log.machine.RunFor(absl::Seconds(10));
  } else {
    log.is_outvoted = true;
    log.machine.RunFor(absl::Seconds(10));
    log.machine.clock.JumpWall(absl::Hours(1000));
    log.is_outvoted = false;
  }
  log.Crash(testing::Survival::kRandom);
  REQUIRE(log.machine.Start() == absl::OkStatus());
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(1)}) == Offset(0));
  log.machine.clock.Advance(absl::Hours(2));
  CHECK(StartAfter(&log.machine, {.age = absl::Hours(1)}) == Offset(log.end()));
}

TEST_CASE("Appends whose timestamps stand still don't keep a segment open", "[age]") {
  Backfill log;
  log.journal->SetSegmentLimits(Key(0), {.segment_age = absl::Minutes(90)});
  for (int64_t offset = 0; offset < 4; ++offset) {
    log.Add(offset);
    log.clock.Advance(absl::Hours(1));
  }
  CHECK(StartAfter(&log, {.age = absl::Hours(2)}) == Offset(2));
}

TEST_CASE("Each deletion of a log's oldest records is logged once, with its cause", "[age]") {
  Backfill log;
  for (int64_t offset = 0; offset < 4; ++offset) log.Add(offset);
  const auto advance = [&](int64_t start) {
    REQUIRE(log.Call([&](auto done) { log.journal->AdvanceLogStart(Key(0), Offset(start), std::move(done)); }).ok());
  };
  advance(1);
  REQUIRE(StartAfter(&log, {.bytes = 2 * MakeBatch(0, 1, 1, 100).size(), .age = absl::Hours(1)}) == Offset(2));
  advance(2);
  log.clock.Advance(absl::Hours(2));
  for (int repeat = 0; repeat < 2; ++repeat) REQUIRE(StartAfter(&log, {.age = absl::Hours(1)}) == Offset(4));
  CHECK(log.lines->Count("event=records_deleted partition=orders-0 from=0 to=1 cause=log_start") == 1);
  CHECK(log.lines->Count("event=records_deleted partition=orders-0 from=1 to=2 cause=retention.bytes") == 1);
  CHECK(log.lines->Count("event=records_deleted partition=orders-0 from=2 to=4 cause=retention.ms") == 1);
  CHECK(log.lines->Count("event=records_deleted") == 3);
}

TEST_CASE("A segment that release 1.1 wrote is dated by its file, or else by the start", "[age]") {
  const testing::TempDir directory;
  std::filesystem::create_directory(directory / "orders-0");
  const std::string path = directory.Write("orders-0/00000000000000000000.log", "");
  std::filesystem::last_write_time(path, std::filesystem::last_write_time(path) - std::chrono::hours(48));
  Catalog catalog;
  PartitionLog& log = catalog.partitions[Key(0)];
  log.topic = "orders";
  log.segments = {LogSegment{Offset(0)}, LogSegment{Offset(5)}};
  const AppendTime now = AppendTime::Now(SystemClock(), JournalOptions().stamp);
  CompleteAppendTimes(PosixFileSystem(), directory.path(), now, &catalog);
  CHECK(log.segments[0].Age(now.wall_ms, now.monotonic) > absl::Hours(47));
  CHECK(log.segments[0].Age(now.wall_ms, now.monotonic) < absl::Hours(49));
  CHECK(log.segments[1].Age(now.wall_ms, now.monotonic) == absl::ZeroDuration());

  // A machine often starts with a clock that is far behind after a power cut.
  log.segments = {LogSegment{Offset(0)}};
  CompleteAppendTimes(PosixFileSystem(), directory.path(), {0, now.monotonic}, &catalog);
  CHECK(log.segments[0].Age(now.wall_ms, now.monotonic) < absl::Hours(49));
}

}  // namespace
}  // namespace quorate::journal
