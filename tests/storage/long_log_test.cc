// A long log keeps few files open, and opens the others again when it needs them (F-P09).
#include <cerrno>
#include <optional>
#include <string>
#include <vector>

#include "base/file_errors.h"
#include "quorate/log_repair.h"
#include "storage/file_log_store.h"
#include "storage/fixtures.h"
#include "storage/segment_file.h"
#include "support/catch.h"

namespace quorate::storage {
namespace {

// Each batch has a segment of its own.
struct LongLog : Machine {
  static constexpr int kSegments = 40;
  // The lock, the checkpoint, the ledger of starts, the active segment and the prepared one.
  static constexpr size_t kOpenFilesMax = OpenSegments::kMax + 5;

  LongLog() {
    REQUIRE(Format().ok());
    REQUIRE(Start().ok());
    for (int i = 0; i < kSegments; ++i) batches.push_back(TestBatch(Offset(i), Epoch(1), std::string(10'000, 'x')));
    REQUIRE(Append(batches).ok());
    REQUIRE(files.Exists(SegmentPath(kSegments - 1)).value());
  }

  // With 0, other threads take every descriptor that the log gives back.
  void LimitOpenFiles(size_t limit) {
    files.SetHook([this, limit](const testing::FileCallInfo& info) {
      const bool is_short = info.call == testing::FileCall::kOpen && files.open_files() >= limit;
      return is_short ? ErrnoError("open", info.path, EMFILE) : absl::OkStatus();
    });
  }
  absl::StatusOr<ScrubStep> Scrub(Offset from) {
    std::optional<absl::StatusOr<ScrubStep>> result;
    log->repair()->Scrub(from, 1u << 20, [&](absl::StatusOr<ScrubStep> step) { result = std::move(step); });
    executor.RunUntilIdle();
    return result.value();
  }
  absl::StatusOr<LogSurvey> Mend(Offset at, std::vector<Batch> copies) {
    std::optional<absl::StatusOr<LogSurvey>> result;
    log->repair()->Mend(at, std::move(copies), [&](absl::StatusOr<LogSurvey> survey) { result = std::move(survey); });
    executor.RunUntilIdle();
    return result.value();
  }
  bool ReadsAll() { return SameBytes(Read(Offset(0), SIZE_MAX).value(), batches); }

  std::vector<Batch> batches;
};

TEST_CASE("a long log keeps few files open: as it grows, after reads and repairs, and at a start") {
  LongLog machine;
  CHECK(machine.files.open_files() <= LongLog::kOpenFilesMax);
  CHECK(machine.ReadsAll());
  for (int i = 0; i < LongLog::kSegments; ++i) {
    machine.files.FlipBit(SegmentPath(i), 100);
    REQUIRE(machine.Mend(Offset(i), {})->repaired);
  }
  CHECK(machine.files.open_files() <= LongLog::kOpenFilesMax);
  machine.Stop();
  machine.LimitOpenFiles(LongLog::kOpenFilesMax);
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(SameBytes(machine.recovered, machine.batches));
}

TEST_CASE("a log without spare descriptors reads old segments with those of the others") {
  LongLog machine;
  machine.LimitOpenFiles(machine.files.open_files() - 3);
  CHECK(machine.ReadsAll());
}

TEST_CASE("a shortage of descriptors fails reads of old segments, is no damage, and holds up no append or trim") {
  LongLog machine;
  machine.LimitOpenFiles(0);
  for (const absl::Status& failed : {machine.Read(Offset(0), 1).status(), machine.Scrub(Offset(0)).status()}) {
    CHECK(IsOutOfDescriptors(failed));
    CHECK(ReasonOf(failed) != Reason::kCorruption);
  }
  REQUIRE(machine.Append({TestBatch(Offset(LongLog::kSegments), Epoch(1), "more")}).ok());
  REQUIRE(machine.Trim({Epoch(1), Offset(3)}).ok());
  machine.files.SetHook(nullptr);
  CHECK(machine.Read(Offset(3), SIZE_MAX)->size() == LongLog::kSegments - 2);
}

TEST_CASE("a truncation into an old segment waits for a descriptor, and later calls wait for it") {
  LongLog machine;
  machine.LimitOpenFiles(0);
  std::vector<absl::Status> results;
  const Batch next = TestBatch(Offset(2), Epoch(2), "next");
  machine.log->TruncateSuffix(Offset(2), [&](const absl::Status& cut) { results.push_back(cut); });
  machine.executor.RunFor(absl::Seconds(1));
  machine.log->Append({next}, [&](const absl::StatusOr<Offset>& end) { results.push_back(end.status()); });
  machine.executor.RunFor(absl::Seconds(1));
  CHECK(results.empty());
  CHECK(absl::StrContains(machine.sink->text(), "event=truncation_postponed"));
  machine.files.SetHook(nullptr);
  SECTION("the shortage ends") {
    machine.executor.RunFor(absl::Seconds(1));
    CHECK(results == std::vector<absl::Status>(2));
    machine.Stop();
    REQUIRE(machine.Start().ok());
    CHECK(SameBytes(machine.recovered, {machine.batches[0], machine.batches[1], next}));
  }
  SECTION("the log is closed") {
    machine.Stop();
    REQUIRE(results.size() == 2);
    CHECK(ReasonOf(results[0]) == Reason::kShuttingDown);
    REQUIRE(machine.Start().ok());
    CHECK(SameBytes(machine.recovered, machine.batches));
  }
}

TEST_CASE("a trimmed segment stays until its last reader is done") {
  LongLog machine;
  std::shared_ptr<const SegmentFile> reader = static_cast<FileLogStore&>(*machine.log).segments().front()->file();
  REQUIRE(machine.Trim({Epoch(1), Offset(3)}).ok());
  machine.executor.RunFor(absl::Seconds(1));
  CHECK_FALSE(machine.files.Exists(SegmentPath(1)).value());
  std::string bytes;
  REQUIRE(reader->ReadAt(SegmentHeader::kBytes + FrameHeader::kBytes, machine.batches[0].size(), &bytes).ok());
  CHECK(bytes == machine.batches[0].bytes().view());
  reader.reset();
  machine.executor.RunFor(absl::Seconds(1));
  CHECK_FALSE(machine.files.Exists(SegmentPath(0)).value());
}

TEST_CASE("an old segment that has vanished is damage, which a copy repairs") {
  LongLog machine;
  REQUIRE(machine.files.Remove(SegmentPath(1)).ok());
  CHECK(ReasonOf(machine.Read(Offset(1), 1).status()) == Reason::kCorruption);
  CHECK(machine.Scrub(Offset(1))->damage == Offset(1));
  CHECK(machine.Mend(Offset(1), {})->gaps.size() == 1);
  CHECK(machine.Mend(Offset(1), {machine.batches[1]})->gaps.empty());
  CHECK(machine.ReadsAll());
}

TEST_CASE("a directory that is away for a while isn't damage") {
  LongLog machine;
  REQUIRE(machine.files.Rename(kPath, "/data/elsewhere").ok());
  CHECK(ReasonOf(machine.Read(Offset(1), 1).status()) == Reason::kStorage);
  REQUIRE(machine.files.Rename("/data/elsewhere", kPath).ok());
  CHECK(machine.ReadsAll());
}

}  // namespace
}  // namespace quorate::storage
