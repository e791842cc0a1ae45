// Tests moves of a partition's log between data directories, while it serves.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/journal/moving_log.h"
#include "quorate/kafka_errors.h"

namespace quorate::journal {
namespace {

using testing::FileCallInfo;
using testing::Survival;

TEST_CASE("A moved log keeps its batches, segments, epochs, offsets and producer snapshot", "[journal]") {
  MovingLog log(GENERATE(FlushMode::kJournal, FlushMode::kNone));
  Machine& machine = log.machine;
  log.Fill();
  REQUIRE(machine.Append(kMoved, MakeBatch(100, 3, 2, 50), 20).ok());  // after a gap
  machine.RunFor(absl::Seconds(12));
  REQUIRE(machine.Call([&](auto done) { log.journal().StartEpoch(kMoved, Epoch(5), std::move(done)); }).ok());
  REQUIRE(machine.Call([&](auto done) { log.journal().AdvanceLogStart(kMoved, Offset(11), std::move(done)); }).ok());
  REQUIRE(machine.Call([&](auto done) { log.journal().RaisePurged(kMoved, Offset(14), std::move(done)); }).ok());
  log.journal().SaveProducerSnapshot(kMoved, Offset(102), "producers", [](const absl::Status&) {});
  log.journal().RaiseWatermark(kMoved, Offset(24));
  const PartitionState before = machine.Open(kMoved).value();
  const std::string batches = machine.ReadAll(kMoved, 11).value();
  const std::vector<LogPart> parts = log.journal().Parts(kMoved);
  REQUIRE(parts.size() > 1);

  for (const std::string target : {kOtherPath, kPath, kOtherPath}) {
    REQUIRE(log.journal().Move(kMoved, target + "/").ok());
    machine.RunFor(absl::Milliseconds(100));
    log.Crash(Survival::kNone);
    REQUIRE(log.Start().ok());
    machine.RunFor(absl::Seconds(15));
    CHECK(log.Home() == target);
    CHECK(log.Traces() == std::vector{target + "/orders-0"});
    CHECK(machine.ReadAll(kMoved, 11).value() == batches);
    const PartitionState after = machine.Open(kMoved).value();
    CHECK(after.start == before.start);
    CHECK(after.high_watermark == Offset(24));
    CHECK(after.end == before.end);
    CHECK(after.epochs == before.epochs);
    CHECK(after.snapshot_offset == Offset(102));
    CHECK(after.snapshot == "producers");
    CHECK(log.journal().CompactionOf(kMoved).purged_to == Offset(14));
    CHECK(std::ranges::equal(log.journal().Parts(kMoved), parts, {}, &LogPart::end, &LogPart::end));
  }
}

TEST_CASE("Appends and reads succeed in order throughout a move", "[journal]") {
  MovingLog log(GENERATE(FlushMode::kJournal, FlushMode::kNone));
  log.Fill();
  REQUIRE(log.journal().Move(kMoved, kOtherPath).ok());
  int reads = 0;
  int tasks = 0;
  for (; tasks < 400; ++tasks) {
    if (tasks % 2 == 0) log.Append();
    // As a follower would, read what was just appended, and fall back to the disk.
    const auto tail = log.journal().ReadTail(kMoved, Offset(log.end - 2), 1);
    const auto check = [newest =
                            MakeBatch(log.end - 2, 1, 2, 200)](const absl::StatusOr<std::vector<BufferSlice>>& read) {
      REQUIRE(read.status() == absl::OkStatus());
      CHECK(Join(*read) == newest);
    };
    tail.has_value() ? check(*tail) : log.journal().Read(kMoved, Offset(log.end - 2), 1, check);
    log.journal().Read(kMoved, Offset(2), 1, [&](const absl::StatusOr<std::vector<BufferSlice>>& read) {
      reads += read.ok() && Join(*read) == MakeBatch(2, 1, 2, 200) ? 1 : 0;
    });
    CHECK(log.journal().Has(kMoved));
    CHECK(log.journal().Partitions().size() == 1);
    for (int i = 0; i < 3; ++i) log.machine.executor.RunOne();
  }
  CHECK(log.Home() == kOtherPath);
  log.machine.RunFor(absl::Seconds(2));
  CHECK(reads == tasks);
  CHECK(log.acknowledged == log.sent);
  log.CheckAndContinue();
}

TEST_CASE("A move follows a change of the log at any of its steps", "[journal]") {
  enum class Kind { kTruncate, kReset, kAdvanceStart, kRecreate };
  const Kind kind = GENERATE(Kind::kTruncate, Kind::kReset, Kind::kAdvanceStart, Kind::kRecreate);
  const auto ignore = [](const auto& /*result*/) {};
  for (size_t tasks = 0;; ++tasks) {
    INFO("after " << tasks << " tasks");
    MovingLog log;
    log.Fill();
    REQUIRE(log.journal().Move(kMoved, kOtherPath).ok());
    if (log.machine.executor.RunUntilIdle(tasks) < tasks) break;
    // Each change is followed by a batch that ends the log where it ended before, so that only its content tells.
    const int64_t first = kind == Kind::kRecreate ? 0 : kind == Kind::kAdvanceStart ? 24 : 6;
    const std::string last = MakeBatch(first, 2, static_cast<int>(std::max<int64_t>(24 - first, 1)), 9);
    const auto append = [&](const auto& /*result*/) {
      log.journal().Append({{kMoved, {ToPiece(last)}, Offset(0)}}, ignore);
    };
    if (kind == Kind::kTruncate) log.journal().Truncate(kMoved, Offset(6), append);
    if (kind == Kind::kReset) log.journal().Reset(kMoved, Offset(6), append);
    if (kind == Kind::kAdvanceStart) log.journal().AdvanceLogStart(kMoved, Offset(24), append);
    if (kind == Kind::kRecreate) {
      log.journal().Remove(kMoved, ignore);
      log.journal().Create(kMoved, "orders", append);
    }
    log.machine.RunFor(absl::Seconds(15));
    if (kind != Kind::kRecreate) CHECK(log.Home() == kOtherPath);
    REQUIRE(log.Start().ok());
    log.machine.RunFor(absl::Seconds(15));
    const PartitionState state = log.machine.Open(kMoved).value();
    const std::string kept = kind == Kind::kTruncate ? log.sent.substr(0, log.sent.size() / 4) : "";
    CHECK(log.machine.ReadAll(kMoved, state.start.value()).value() == kept + last);
    CHECK(state.damaged.empty());
    CHECK(log.Traces() == std::vector{log.Home() + "/orders-0"});
  }
}

TEST_CASE("A throttled move shows its progress, and can be cancelled or resumed after a restart", "[journal]") {
  MovingLog log;
  log.Fill();
  log.journal().SetDirectoryPolicy({.move_bytes_per_second = 500});
  REQUIRE(log.journal().Move(kMoved, kOtherPath).ok());
  log.machine.RunFor(absl::Seconds(4));
  const std::vector<Arrival> arrivals = log.ArrivalsIn(kOtherPath);
  REQUIRE(arrivals.size() == 1);
  CHECK((arrivals[0].bytes >= 2000 && arrivals[0].bytes <= 2600));
  CHECK(arrivals[0].lag == 14);
  CHECK(log.Home() == kPath);

  std::string home = kPath;
  SECTION("cancelled") { REQUIRE(log.journal().Move(kMoved, kPath).ok()); }
  SECTION("restarted") {
    log.Crash(Survival::kNone);
    REQUIRE(log.Start().ok());
    home = kOtherPath;
  }
  log.machine.RunFor(absl::Seconds(15));
  CHECK(log.Home() == home);
  CHECK(log.ArrivalsIn(kOtherPath).empty());
  CHECK(log.Traces() == std::vector{home + "/orders-0"});
  log.CheckAndContinue();
}

TEST_CASE("A hung copy holds a partition's calls back only for a while", "[journal]") {
  MovingLog log;
  log.Fill();
  REQUIRE(log.journal().Move(kMoved, kOtherPath).ok());
  const auto is_held = [&] { return !log.journal().ReadTail(kMoved, Offset(log.end), 1).has_value(); };
  REQUIRE(log.machine.executor.RunUntilTrue(is_held, absl::Seconds(1)));
  log.copier.Stall();
  log.Append();
  log.machine.RunFor(absl::Seconds(3));
  CHECK(log.acknowledged != log.sent);
  log.machine.RunFor(absl::Seconds(2));
  CHECK(log.acknowledged == log.sent);
  log.copier.Resume();
  log.machine.RunFor(absl::Seconds(15));
  CHECK(log.Traces() == std::vector<std::string>{"/data/orders-0"});
  log.CheckAndContinue();
}

TEST_CASE("A source that outlives its move counts as outdated if the target is lost", "[journal]") {
  MovingLog log;
  log.Fill();
  REQUIRE(log.journal().Move(kMoved, kOtherPath).ok());
  REQUIRE(log.machine.executor.RunUntilTrue([&] { return log.Home() == kOtherPath; }, absl::Seconds(1)));
  log.machine.files.SetHook([](const FileCallInfo& call) {
    return absl::StartsWith(call.path, kPath) ? ErrnoError("call", call.path, EIO) : absl::OkStatus();
  });
  const std::string copied = log.sent;
  log.Append();
  log.machine.RunFor(absl::Seconds(1));
  REQUIRE(log.acknowledged == log.sent);
  log.Crash(Survival::kNone);
  log.machine.files.SetHook(nullptr);

  // The second start shows that the doubt outlasts the mark.
  for (int start = 0; start < 2; ++start) {
    log.machine.Stop();
    absl::StatusOr<std::unique_ptr<RoutingJournal>> alone = RoutingJournal::Open({log.machine.options}, {});
    REQUIRE(alone.ok());
    log.machine.journal = *std::move(alone);
    CHECK(log.journal().LastBrokerEpoch() == std::nullopt);
    CHECK(log.machine.ReadAll(kMoved, 0).value() == copied);
    CHECK_FALSE(log.HasMark(kPath, "outgoing"));
  }
}

TEST_CASE("A move that can't succeed leaves the log where it is", "[journal]") {
  MovingLog log;
  log.Fill();
  const auto error_of_move = [&](const char* path) { return KafkaErrorOf(log.journal().Move(kMoved, path)); };
  CHECK(error_of_move("/elsewhere") == kafka_errors::kLogDirNotFound);
  SECTION("the target is cordoned") {
    log.journal().SetDirectoryPolicy({.cordoned = {GENERATE("/more/", "*")}});
    CHECK(error_of_move(kOtherPath) == kafka_errors::kInvalidReplicaAssignment);
    CHECK(error_of_move(kPath) == 0);
  }
  SECTION("a directory is unavailable") {
    REQUIRE(log.Start(GENERATE("/data", "/more")).ok());
    CHECK(error_of_move(kOtherPath) == kafka_errors::kKafkaStorageError);
    REQUIRE(log.Start().ok());
  }
  SECTION("the disk has no room for the copy") {
    log.machine.files.SetQuotaBytes(log.machine.files.TotalBytes() + 1000);
    CHECK(error_of_move(kOtherPath) == 0);
  }
  SECTION("the copy finds damage") {
    log.machine.files.FlipBit("/data/orders-0/00000000000000000008.log", 2000);
    CHECK(error_of_move(kOtherPath) == 0);
    log.machine.Run();
    CHECK(error_of_move(kOtherPath) == kafka_errors::kKafkaStorageError);
  }
  log.machine.RunFor(absl::Seconds(4));
  CHECK(log.Home() == kPath);
  CHECK(log.ArrivalsIn(kOtherPath).empty());
  CHECK(log.Traces() == std::vector<std::string>{"/data/orders-0"});
}

TEST_CASE("A move uses space that is freed just after its request", "[journal]") {
  MovingLog log;
  log.Fill();
  log.machine.files.SetQuotaBytes(log.machine.files.TotalBytes() + 1000);
  REQUIRE(log.journal().Move(kMoved, kOtherPath).ok());
  log.machine.RunFor(absl::Milliseconds(100));
  log.machine.files.SetQuotaBytes(UINT64_MAX);
  log.machine.RunFor(absl::Seconds(4));
  CHECK(log.Home() == kOtherPath);
}

TEST_CASE("A new log goes where a move has asked for it, and avoids a cordoned directory", "[journal]") {
  MovingLog log;
  REQUIRE(log.journal().Move(Key(1), kPath).ok());
  REQUIRE(log.machine.Create(Key(1)).ok());
  log.journal().SetDirectoryPolicy({.cordoned = {kOtherPath}});
  REQUIRE(log.machine.Create(Key(2)).ok());
  const std::vector<DirectoryState> directories = log.journal().Directories();
  CHECK(directories[0].partitions.size() == 3);
  CHECK((!directories[0].is_cordoned && directories[1].is_cordoned));
}

TEST_CASE("A move that can't keep up with its producer lets another move go first", "[journal]") {
  MovingLog log;
  const PartitionKey quiet = Key(1);  // begins in the other directory
  REQUIRE(log.machine.Create(quiet).ok());
  REQUIRE(log.machine.Append(quiet, MakeBatch(0, 1, 1, 10)).ok());
  log.Fill();
  log.journal().SetDirectoryPolicy({.move_bytes_per_second = 200});
  REQUIRE(log.journal().Move(kMoved, kOtherPath).ok());
  REQUIRE(log.journal().Move(quiet, kPath).ok());
  for (int second = 0; second < 80; ++second) {
    log.Append();
    log.machine.RunFor(absl::Seconds(1));
  }
  CHECK(log.ArrivalsIn(kPath).empty());
  CHECK(log.Home() == kPath);
  CHECK(log.journal().Problems().empty());

  log.journal().SetDirectoryPolicy({});
  log.machine.RunFor(absl::Seconds(15));
  CHECK(log.Home() == kOtherPath);
  log.CheckAndContinue();
}

}  // namespace
}  // namespace quorate::journal
