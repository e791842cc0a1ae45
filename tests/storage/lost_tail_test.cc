// Recovery drops a damaged batch at the end of the log. It must distinguish two kinds of damage:
// * A power failure interrupted the write. The batch was never acknowledged, so nothing is lost.
// * The batch was written completely and corrupted later. It may have been acknowledged, so the log must record the
//   loss. lost_end() then returns the position where the log ended before the loss.
#include "storage/lost_tail.h"

#include "base/xoshiro.h"
#include "storage/log_recovery_support.h"
#include "support/catch.h"

namespace quorate::storage {
namespace {

using testing::SimDisk;

constexpr LogPosition kWhole{Epoch(1), Offset(6)};  // the log end after three batches of two records each

// Writes three batches. If `ends_with_sector` is set, the last batch ends exactly at a sector boundary.
Written TwoAndALast(bool ends_with_sector) {
  const Written probe(Groups{{100}, {300}, {700}});
  if (!ends_with_sector) return probe;
  // Pad the last batch up to the sector boundary. The batch has two records of equal size, so each record gets half of
  // the padding.
  const uint64_t end = probe.PositionOf(2) + FrameBytes(probe.batches[2].size());
  const uint64_t missing = (SimDisk::kSectorBytes - end % SimDisk::kSectorBytes) % SimDisk::kSectorBytes;
  Written aligned(Groups{{100}, {300}, {700 + missing / 2}});
  REQUIRE((aligned.PositionOf(2) + FrameBytes(aligned.batches[2].size())) % SimDisk::kSectorBytes == 0);
  return aligned;
}

TEST_CASE("R-05: a flipped bit in the last batch is reported as a loss until the batch is appended again",
          "[storage]") {
  const Written written = TwoAndALast(GENERATE(false, true));
  const uint64_t begin = written.PositionOf(2);
  const uint64_t end = begin + FrameHeader::kBytes + written.batches[2].size();
  for (uint64_t position = begin; position < end; position += position < begin + 90 ? 1 : 61) {
    INFO("byte " << position - begin << " of the frame");
    Revived machine(written);
    machine.files.FlipBit(SegmentPath(0), position * 8 + position % 8);
    for (int start = 0; start < 2; ++start) {
      REQUIRE(machine.Start() == absl::OkStatus());
      REQUIRE(SameBytes(machine.recovered, written.First(2)));
      REQUIRE(machine.log->lost_end() == kWhole);
      machine.Stop();
    }
    REQUIRE(machine.Start().ok());
    REQUIRE(machine.Append({written.batches[2]}).ok());
    machine.Stop();
    REQUIRE(machine.Start().ok());
    CHECK(machine.log->lost_end() == std::nullopt);
  }
}

TEST_CASE("R-04: a write torn by a power failure isn't recorded as a loss", "[storage]") {
  const Written written = TwoAndALast(GENERATE(false, true));
  const uint64_t begin = written.PositionOf(2);
  const uint64_t end = begin + FrameBytes(written.batches[2].size());
  const uint64_t first = begin / SimDisk::kSectorBytes;
  const uint64_t sectors = (end - 1) / SimDisk::kSectorBytes - first + 1;
  Xoshiro random(5);
  for (uint64_t lost = 1; lost < (1u << sectors); ++lost) {
    for (const bool garbage : {false, true}) {
      INFO("sectors " << lost << (garbage ? ", garbage" : ", zeros"));
      Revived machine(written);
      std::string bytes = machine.files.Contents(SegmentPath(0));
      for (uint64_t at = begin; at < (first + sectors) * SimDisk::kSectorBytes; ++at) {
        if ((lost >> (at / SimDisk::kSectorBytes - first) & 1) == 0) continue;
        bytes[at] = garbage ? static_cast<char>(random.Next()) : '\0';
      }
      machine.files.SetContents(SegmentPath(0), bytes);
      REQUIRE(machine.Start() == absl::OkStatus());
      CHECK(machine.log->lost_end() == std::nullopt);
    }
  }
}

TEST_CASE("a log doesn't open if the file that records its lost tail is corrupt", "[storage]") {
  const Written written(Groups{{100}, {300}});
  Revived machine(written);
  const std::string path = JoinPath(kPath, kLostTailName);
  REQUIRE(RememberLostEnd(&machine.files, kPath, kDirectory, kWhole).ok());
  machine.files.FlipBit(path, 200);
  CheckRefused(machine, path, "which records");
}

}  // namespace
}  // namespace quorate::storage
