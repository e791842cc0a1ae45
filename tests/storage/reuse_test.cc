// A segment that overwrites a trimmed one keeps the guarantees of a zeroed one. trim_crash_test.cc has the
// crashes at every call.
#include <optional>
#include <string>
#include <vector>

#include "quorate/log_repair.h"
#include "storage/fixtures.h"
#include "storage/log_surgery.h"
#include "storage/segment_format.h"
#include "support/catch.h"

namespace quorate::storage {
namespace {

using testing::FileCall;
using testing::SimDisk;
using testing::Survival;

constexpr size_t kFullRecordBytes = kSmallSegment - SegmentHeader::kBytes - 128;
constexpr int64_t kReusedBase = 8;

// Its segments from 0 to kReusedBase - 1 have held one such record each, and are trimmed.
struct WornLog : Machine {
  explicit WornLog(const std::string& record = std::string(kFullRecordBytes, 'x'),
                   int quorum_level = kMaskedSegmentsLevel) {
    level = quorum_level;
    REQUIRE(Format().ok());
    REQUIRE(Start().ok());
    for (int64_t offset = 0; offset < kReusedBase; ++offset) {
      REQUIRE(Append({TestBatch(Offset(offset), Epoch(1), record)}).ok());
      REQUIRE(Trim({Epoch(1), Offset(offset + 1)}).ok());
    }
  }

  // Each batch is a group of its own.
  void Add(const std::string& record) {
    batches.push_back(TestBatch(Offset(kReusedBase + std::ssize(batches)), Epoch(1), record));
    REQUIRE(Append({batches.back()}).ok());
  }
  void Kill() {
    files.Crash();
    Stop();
    files.Restart(Survival::kAll);
  }
  [[nodiscard]] bool HasOldBytes(int64_t base) const {
    return files.Contents(SegmentPath(base)).substr(kSmallSegment - 200, 64) != std::string(64, '\0');
  }
  [[nodiscard]] size_t CountSpares() {
    const auto is_spare = [](const std::string& name) { return absl::EndsWith(name, kSpareSegmentSuffix); };
    return static_cast<size_t>(std::ranges::count_if(files.List(kPath).value(), is_spare));
  }
  // For a log that isn't open.
  LogSurvey Survey() {
    return log->repair()->Survey([](const Batch&) { return absl::OkStatus(); }).value();
  }

  std::vector<Batch> batches;  // from kReusedBase on
};

TEST_CASE("a log that is trimmed as it grows zeroes only the headers of its new segments") {
  WornLog machine;
  uint64_t zeroed = 0;
  machine.files.SetHook([&](const testing::FileCallInfo& info) {
    if (info.call == FileCall::kZeroFill) zeroed += info.length;
    return absl::OkStatus();
  });
  for (int i = 0; i < 10; ++i) {
    machine.Add(std::string(kFullRecordBytes - 1000, static_cast<char>('a' + i)));
    REQUIRE(SameBytes(machine.Read(machine.batches.back().base_offset(), 1).value(), {machine.batches.back()}));
    REQUIRE(machine.Trim({Epoch(1), machine.batches.back().end_offset()}).ok());
  }
  CHECK(zeroed == 10 * SegmentHeader::kBytes);
}

TEST_CASE("below level 6, the files are those of release 1.0") {
  WornLog machine(std::string(kFullRecordBytes, 'x'), kMaskedSegmentsLevel - 1);
  machine.Add(std::string(1000, 'a'));
  const std::string segment = machine.files.Contents(SegmentPath(kReusedBase));
  CHECK_FALSE(ParseSegmentHeader(segment, kCluster, kDirectory, Offset(kReusedBase), "f")->mask.has_value());
  CHECK_FALSE(machine.HasOldBytes(kReusedBase));
  machine.Stop();
  const auto checkpoint =
      SlotFile::Open(&machine.files, JoinPath(kPath, kCheckpointName), kCheckpointMagic, kDirectory);
  CHECK(checkpoint->value() == EncodeCheckpoint({{Epoch(1), Offset(kReusedBase)}, Offset(kReusedBase + 1), {}, {}}));

  // The level rises, and the log has both versions.
  machine.level = kMaskedSegmentsLevel;
  REQUIRE(machine.Start().ok());
  for (int i = 0; i < 3; ++i) machine.Add(std::string(kFullRecordBytes, 'b'));
  machine.Kill();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(SameBytes(machine.recovered, machine.batches));
}

TEST_CASE("old contents behind the frames are neither damage nor a torn write") {
  WornLog machine;
  const bool is_killed = GENERATE(false, true);
  for (int life = 0; life < 3; ++life) {
    machine.Add(std::string(7000, 'a'));
    machine.Add(std::string(1001, 'b'));
    machine.Add(std::string(600'003, 'c'));  // more than one masked write takes
    machine.Add("d");
    REQUIRE(machine.HasOldBytes(kReusedBase));
    is_killed ? machine.Kill() : machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
    REQUIRE(SameBytes(machine.recovered, machine.batches));
    REQUIRE(SameBytes(machine.Read(Offset(kReusedBase), SIZE_MAX).value(), machine.batches));
  }
  CHECK_FALSE(absl::StrContains(machine.sink->text(), "torn_tail_cut"));
  machine.Stop();
  REQUIRE(machine.OpenDirectory().ok());
  machine.log = machine.directory->MakeLogStore();
  CHECK_FALSE(machine.Survey().repaired);
}

// A record that holds a frame, in the place where it would follow `first` in the segment kReusedBase.
std::string RecordWithFrame(const Batch& first, const Batch& forged, Offset synced_through) {
  const uint64_t position = SegmentHeader::kBytes + FrameBytes(first.size());
  FrameCodec::Buffer header;
  FrameCodec(kDirectory, Offset(kReusedBase))
      .Encode({static_cast<uint32_t>(forged.size()), forged.base_offset(), synced_through, first.crc()}, position,
              &header);
  const std::string frame = absl::StrCat(absl::string_view(header.data(), header.size()), forged.bytes().view());
  const uint64_t record_at = SegmentHeader::kBytes + FrameHeader::kBytes + Batch::kHeaderBytes + sizeof(uint32_t);
  return std::string(kFullRecordBytes, '\0').replace(position - record_at, frame.size(), frame);
}

TEST_CASE("a frame that a client has put into a record is neither a batch nor a mark once the file is reused") {
  const std::string first_record(1000, 'a');
  const Batch first = TestBatch(Offset(kReusedBase), Epoch(1), first_record);
  const bool is_mark = GENERATE(false, true);
  const Offset claimed(is_mark ? 1000 : kReusedBase + 1);
  const std::string record = RecordWithFrame(first, TestBatch(claimed, Epoch(1), "forged"), claimed);

  SECTION("the forgery would succeed without the mask") {
    WornLog machine(record, kMaskedSegmentsLevel - 1);
    const std::string old = machine.files.Contents(SegmentPath(kReusedBase - 1));
    machine.Add(first_record);
    machine.Kill();
    const size_t end = SegmentHeader::kBytes + FrameBytes(first.size());
    const std::string path = SegmentPath(kReusedBase);
    machine.files.SetContents(path, machine.files.Contents(path).substr(0, end) + old.substr(end));
    const absl::Status started = machine.Start();
    CHECK((is_mark ? ReasonOf(started) == Reason::kCorruption : machine.recovered.size() == 2));
  }
  SECTION("it fails") {
    WornLog machine(record);
    machine.Add(first_record);
    REQUIRE(machine.HasOldBytes(kReusedBase));
    machine.Kill();
    if (GENERATE(false, true)) {  // then the repair has to find out which version the file has
      machine.files.FlipBit(SegmentPath(kReusedBase), 100);
      REQUIRE(ReasonOf(machine.Start()) == Reason::kCorruption);
      REQUIRE(machine.Survey().gaps.empty());
      machine.Stop();
    }
    REQUIRE(machine.Start() == absl::OkStatus());
    CHECK(SameBytes(machine.recovered, {first}));
  }
}

TEST_CASE("a torn write over almost the same record is neither damage nor a lost tail (R-04)") {
  WornLog machine;
  machine.Add(std::string(1000, 'x'));
  const std::string path = SegmentPath(kReusedBase);
  const std::string before = machine.files.Contents(path);
  // Without the mask, a missing sector in its middle would leave one wrong byte.
  machine.Add(std::string(2000, 'x').replace(1000, 1, "y"));
  machine.Kill();
  const std::string after = machine.files.Contents(path);
  const SimDisk disk = machine.files.SaveDisk();
  const size_t begin = SegmentHeader::kBytes + FrameBytes(machine.batches[0].size());
  const size_t first = begin / SimDisk::kSectorBytes;
  const size_t sectors = (begin + FrameBytes(machine.batches[1].size()) - 1) / SimDisk::kSectorBytes - first + 1;
  for (size_t missing = 1; missing < size_t{1} << sectors; ++missing) {
    INFO("missing sectors " << missing);
    std::string torn = after;
    for (size_t i = 0; i < sectors; ++i) {
      const size_t at = (first + i) * SimDisk::kSectorBytes;
      if ((missing >> i & 1) != 0) torn.replace(at, SimDisk::kSectorBytes, before, at, SimDisk::kSectorBytes);
    }
    machine.files.LoadDisk(disk);
    machine.files.SetContents(path, torn);
    REQUIRE(machine.Start() == absl::OkStatus());
    CHECK(SameBytes(machine.recovered, {machine.batches[0]}));
    CHECK(machine.log->lost_end() == std::nullopt);
    machine.Stop();
  }
  CHECK(absl::StrContains(machine.sink->text(), "event=torn_tail_cut"));
}

TEST_CASE("a flipped bit in the last batch of a reused segment is a lost tail (R-05)") {
  WornLog machine;
  machine.Add(std::string(1000, 'a'));
  machine.Add(std::string(700, 'b'));
  machine.Kill();
  const SimDisk disk = machine.files.SaveDisk();
  const size_t begin = SegmentHeader::kBytes + FrameBytes(machine.batches[0].size());
  for (size_t at = 0; at < FrameHeader::kBytes + machine.batches[1].size(); at += at < 90 ? 1 : 61) {
    INFO("byte " << at << " of the frame");
    machine.files.LoadDisk(disk);
    machine.files.FlipBit(SegmentPath(kReusedBase), (begin + at) * 8 + at % 8);
    REQUIRE(machine.Start() == absl::OkStatus());
    CHECK(machine.log->lost_end() == LogPosition{Epoch(1), Offset(kReusedBase + 2)});
    machine.Stop();
  }
}

TEST_CASE("damage in a reused segment is found, and costs only the batches that it hits (F-D02, F-D06)") {
  WornLog machine;
  const std::string old = machine.files.Contents(JoinPath(kPath, kPreparedSegmentName));
  for (int i = 0; i < 3; ++i) machine.Add(std::string(2000, static_cast<char>('a' + i)));
  REQUIRE(machine.HasOldBytes(kReusedBase));
  if (GENERATE(false, true)) machine.Add(std::string(kFullRecordBytes, 'z'));  // closes the segment
  machine.Stop();
  const SimDisk disk = machine.files.SaveDisk();
  const std::string path = SegmentPath(kReusedBase);
  const size_t frame_bytes = FrameBytes(machine.batches[0].size());
  const bool is_lost_write = GENERATE(false, true);
  for (size_t at = 0; at < SegmentHeader::kBytes + 3 * frame_bytes; at += SimDisk::kSectorBytes) {
    INFO("byte " << at);
    machine.files.LoadDisk(disk);
    const std::string intact = machine.files.Contents(path);
    std::string bytes = intact;
    if (is_lost_write) bytes.replace(at, SimDisk::kSectorBytes, old, at, SimDisk::kSectorBytes);
    if (!is_lost_write) bytes[at] ^= 4;
    if (bytes == intact) continue;  // the header's zeros
    machine.files.SetContents(path, bytes);
    REQUIRE(ReasonOf(machine.Start()) == Reason::kCorruption);
    const LogSurvey survey = machine.Survey();
    CHECK(survey.end == machine.batches.back().end_offset());
    CHECK(survey.gaps.size() ==
          (at < SegmentHeader::kBytes || (at == SegmentHeader::kBytes && !is_lost_write) ? 0 : 1));
    for (const LogGap& gap : survey.gaps) {
      CHECK(gap.end - gap.begin <= 2);
      const auto copies = machine.batches.begin() + (gap.begin.value() - kReusedBase);
      CHECK(machine.log->repair()->Fill({copies, copies + (gap.end - gap.begin)}).value());
    }
    machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
    CHECK(SameBytes(machine.recovered, machine.batches));
    machine.Stop();
  }
}

TEST_CASE("a running log finds and mends damage in a reused segment") {
  WornLog machine;
  for (int i = 0; i < 3; ++i) machine.Add(std::string(2000, static_cast<char>('a' + i)));
  machine.files.FlipBit(SegmentPath(kReusedBase), (SegmentHeader::kBytes + 3000) * 8);
  CHECK(ReasonOf(machine.Read(Offset(kReusedBase + 1), 1).status()) == Reason::kCorruption);
  bool is_whole = false;
  machine.log->repair()->Mend(Offset(kReusedBase + 1), {machine.batches[1]},
                              [&](const absl::StatusOr<LogSurvey>& survey) { is_whole = survey->gaps.empty(); });
  machine.Add("life goes on");
  CHECK(is_whole);
  machine.Kill();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(SameBytes(machine.recovered, machine.batches));
}

TEST_CASE("a version 1 segment with a damaged header is repaired in a log that masks") {
  WornLog machine;
  machine.Add(std::string(1000, 'a'));
  machine.Kill();
  REQUIRE(machine.Start().ok());  // copies the frames to version 1
  machine.Stop();
  machine.files.FlipBit(SegmentPath(kReusedBase), 100);
  REQUIRE(ReasonOf(machine.Start()) == Reason::kCorruption);
  CHECK(machine.Survey().gaps.empty());
}

TEST_CASE("a file isn't reused for an offset that it has had, after a reset has gone back") {
  WornLog machine;
  const int64_t start = GENERATE(range(kReusedBase - 5, kReusedBase - 2));
  REQUIRE(machine.Reset({Epoch(1), Offset(start - 1)}).ok());
  REQUIRE(machine.Append({TestBatch(Offset(start - 1), Epoch(1), std::string(kFullRecordBytes, 'x'))}).ok());
  REQUIRE(machine.Append({TestBatch(Offset(start), Epoch(1), std::string(1000, 'a'))}).ok());
  CHECK_FALSE(machine.HasOldBytes(start));
}

TEST_CASE("spares are few, and go when they aren't needed") {
  WornLog machine;
  for (int i = 0; i < 10; ++i) machine.Add(std::string(kFullRecordBytes, 'a'));
  const bool is_short = GENERATE(false, true);
  if (is_short) machine.files.SetQuotaBytes(machine.files.TotalBytes() + 10 * kSmallSegment);
  REQUIRE(machine.Trim({Epoch(1), machine.batches.back().end_offset()}).ok());
  CHECK(machine.CountSpares() == (is_short ? 0 : SegmentRemover::kSparesMax));
  SECTION("the log is idle") { machine.executor.RunFor(SegmentRemover::kSpareTime + absl::Seconds(1)); }
  SECTION("it is closed") { machine.Stop(); }
  SECTION("it starts after a crash") {
    machine.Kill();
    REQUIRE(machine.Start().ok());
  }
  CHECK(machine.CountSpares() == 0);
}

}  // namespace
}  // namespace quorate::storage
