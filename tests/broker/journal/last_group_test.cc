// Tests recovery from damage to the journal's last group commit. After a power loss, recovery can't tell whether that
// commit was never fully written, or was acknowledged and corrupted later. Dropping the commit may therefore lose
// acknowledged records. LastBrokerEpoch() reports this risk: it returns nullopt instead of the stored broker epoch.
//
// Survival::kAll simulates a killed process: unsynced writes survive. Survival::kNone simulates a power loss.
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "broker/journal/catalog/change.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/wal/frame_codec.h"

namespace quorate::journal {
namespace {

using testing::Survival;

// A journal that stores broker epoch 7, and whose last write was one acknowledged batch.
struct LastGroup {
  explicit LastGroup(size_t value_bytes, bool is_recycled = false) {
    REQUIRE(machine.Start() == absl::OkStatus());
    REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
    Register(7);
    for (; end < (is_recycled ? 50 : 1); ++end) {
      REQUIRE(machine.Append(Key(0), MakeBatch(end, 1, 1, 20'000)) == absl::OkStatus());
      machine.RunFor(absl::Seconds(2));
    }
    batch = MakeBatch(end, 1, 1, value_bytes);
    REQUIRE(machine.Append(Key(0), batch) == absl::OkStatus());
    const std::vector<std::string> names = machine.files.List(kPath).value();
    for (const std::string& name : names) {
      if (ParseSegmentName(name).has_value()) path = JoinPath(kPath, name);
    }
    frame = machine.files.Contents(path).find(batch) - FrameHeader::kBytes;
    REQUIRE(frame % kBlockBytes == 0);
  }

  void Register(int64_t epoch) {
    REQUIRE(machine.Call([&](auto done) { machine.journal->SetBrokerEpoch(epoch, std::move(done)); }).ok());
  }
  void Crash(Survival survival) {
    machine.files.Crash();
    machine.Stop();
    machine.files.Restart(survival);
  }
  void Overwrite(uint64_t at, const std::string& bytes) {
    machine.files.SetContents(path, machine.files.Contents(path).replace(frame + at, bytes.size(), bytes));
  }
  std::optional<int64_t> Start() {
    REQUIRE(machine.Start() == absl::OkStatus());
    return machine.journal->LastBrokerEpoch();
  }

  Machine machine;
  int64_t end = 0;  // the end offset before the last batch
  std::string batch;
  std::string path;
  uint64_t frame = 0;  // the position of the last batch's frame in the journal file
};

TEST_CASE("After a kill, corrupt records in the last group commit are recorded as a damaged range", "[journal]") {
  LastGroup last(3000);
  last.Crash(Survival::kAll);
  last.Overwrite(512, std::string(GENERATE(1, 512), '\0'));
  for (int start = 0; start < 2; ++start) {
    CHECK(last.Start() == 7);
    CHECK(last.machine.journal->Partitions().at(0).end == Offset(2));
    CHECK(last.machine.journal->DamagedRanges(Key(0)) == std::vector<OffsetRange>{{Offset(1), Offset(2)}});
    last.Crash(Survival::kNone);
  }
}

TEST_CASE("After a kill, the journal reports no broker epoch if the last group commit is missing", "[journal]") {
  LastGroup last(100);
  last.Crash(Survival::kAll);
  last.Overwrite(0, std::string(kBlockBytes, '\0'));
  CHECK(last.Start() == std::nullopt);
}

TEST_CASE("The journal reports no broker epoch if the last batch is too damaged to show where the log ends",
          "[journal]") {
  LastGroup last(100);
  last.Crash(Survival::kAll);
  last.Overwrite(FrameHeader::kBytes + wire::kBatchCrcStart, std::string(60, '\0'));
  CHECK(last.Start() == std::nullopt);
}

TEST_CASE("If a power loss damages the last group commit, no broker epoch is reported until the next registration",
          "[journal]") {
  LastGroup last(9000, /*is_recycled=*/GENERATE(false, true));
  last.Crash(Survival::kNone);
  SECTION("one bit of a record") { last.machine.files.FlipBit(last.path, 8 * (last.frame + 700)); }
  SECTION("a sector of records") { last.Overwrite(512, std::string(512, '\0')); }
  SECTION("the header's beginning") { last.Overwrite(0, std::string(12, 'x')); }
  SECTION("the header's end") { last.Overwrite(16, std::string(48, 'x')); }
  SECTION("the first sector") { last.Overwrite(0, std::string(512, '\0')); }
  SECTION("the first block") { last.Overwrite(0, std::string(kBlockBytes, '\0')); }
  for (int start = 0; start < 2; ++start) {
    CHECK(last.Start() == std::nullopt);
    CHECK(last.machine.journal->Partitions().at(0).end == Offset(last.end));
    last.Crash(Survival::kNone);
  }
  last.Start();
  last.Register(8);
  last.Crash(Survival::kNone);
  CHECK(last.Start() == 8);
}

TEST_CASE("The broker epoch survives a crash if the last write reached the disk completely or not at all",
          "[journal]") {
  LastGroup last(9000, /*is_recycled=*/GENERATE(false, true));
  if (GENERATE(false, true)) {
    last.machine.files.CrashAtCall(1, testing::CrashMoment::kAfter);
    CHECK_FALSE(last.machine.Append(Key(0), MakeBatch(last.end + 1, 1, 1, 100)).ok());
  }
  last.Crash(GENERATE(Survival::kNone, Survival::kAll));
  CHECK(last.Start() == 7);
  CHECK(last.machine.journal->Partitions().at(0).end > Offset(last.end));
}

TEST_CASE("Startup fails on a frame from a later release, and changes no file", "[journal]") {
  LastGroup last(100);
  last.Crash(Survival::kNone);
  Change change;
  change.type = static_cast<Change::Type>(99);
  const std::string body = EncodeChange(change);
  FrameHeader header;
  header.position = kBlockBytes + last.frame + kBlockBytes;
  header.synced_through = RoundUp(kBlockBytes + last.frame + FrameHeader::kBytes + last.batch.size(), kFrameAlignment);
  header.kind = GENERATE(FrameKind::kChange, static_cast<FrameKind>(99));
  header.body_bytes = static_cast<uint32_t>(body.size());
  std::string frame(FrameHeader::kBytes, '\0');
  FrameCodec(kDirectory).Encode(header, {body}, frame.data());
  last.Overwrite(kBlockBytes, frame + body);
  const std::vector<std::string> names = last.machine.files.List(kPath).value();

  const absl::Status refused = last.machine.Start();
  CHECK(ReasonOf(refused) == Reason::kUnsupportedVersion);
  CHECK(absl::StrContains(refused.message(), last.path));
  CHECK(last.machine.files.List(kPath).value() == names);
}

}  // namespace
}  // namespace quorate::journal
