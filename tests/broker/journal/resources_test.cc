// The journal stays within its size limit. When descriptors or inodes run out, it waits instead of failing.
#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "base/file_errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/held_far_lanes.h"
#include "broker/journal/wal/frame_codec.h"
#include "storage/fixtures.h"

namespace quorate::journal {
namespace {

void AppendWhenRoom(Machine* machine, const std::string& batch) {
  for (int i = 0; i < 100 && !machine->journal->HasQueueSpace(); ++i) machine->RunFor(absl::Milliseconds(100));
  REQUIRE(machine->journal->HasQueueSpace());
  REQUIRE(machine->Append(Key(0), batch) == absl::OkStatus());
}

TEST_CASE("A journal that is limited to one file keeps accepting batches of any size", "[journal]") {
  Machine machine;
  machine.options.segment_bytes = machine.options.journal_bytes = 128u << 10;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  std::string all;
  for (int i = 0; i < 60; ++i) {
    const std::string batch = MakeBatch(i, 1, 1, i % 20 == 7 ? 200'000 : 5000);
    all += batch;
    AppendWhenRoom(&machine, batch);
  }
  CHECK(machine.ReadAll(Key(0), 0).value() == all);
}

TEST_CASE("A lagging reader delays neither the opening of a partition nor a read near the log end", "[journal]") {
  Machine machine;
  HeldFarLanes lanes(&machine);
  machine.options.executors = &lanes;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  std::vector<std::string> batches;
  for (int i = 0; i < 40; ++i) AppendWhenRoom(&machine, batches.emplace_back(MakeBatch(i, 1, 1, 3000)));
  if (GENERATE(false, true)) machine.Settle();

  std::optional<std::string> oldest;
  const auto read_oldest = [&] {
    machine.journal->Read(Key(0), Offset(0), 1, [&](absl::StatusOr<std::vector<BufferSlice>> slices) {
      oldest = slices.ok() ? Join(*slices) : slices.status().ToString();
    });
  };
  read_oldest();
  CHECK(machine.Open(Key(0)).ok());
  CHECK(machine.ReadAll(Key(0), 38).value() == batches[38] + batches[39]);
  CHECK_FALSE(oldest.has_value());
  lanes.held.RunUntilIdle();
  CHECK(oldest == batches[0]);

  oldest.reset();
  read_oldest();
  machine.Stop();
  CHECK(oldest == batches[0]);
}

TEST_CASE("Batches that a reader still holds aren't overwritten by later reads", "[journal]") {
  Machine machine;
  machine.options.segment_bytes = 256u << 10;
  machine.options.journal_bytes = 4u << 20;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  std::vector<std::string> batches;
  for (int i = 0; i < 6; ++i) AppendWhenRoom(&machine, batches.emplace_back(MakeBatch(i, 1, 1, 50'000 - 500 * i)));
  if (GENERATE(false, true)) machine.Settle();
  const std::vector<BufferSlice> held = machine.Read(Key(0), 0, 60'000).value();
  for (int i = 1; i < 6; ++i) CHECK(Join(machine.Read(Key(0), i, 60'000).value()) == batches[i]);
  machine.Stop();
  CHECK(Join(held) == batches[0]);
}

TEST_CASE("Crashes don't make the journal grow beyond its limit", "[journal]") {
  Machine machine;
  machine.options.journal_bytes = 8 * machine.options.segment_bytes;
  for (int i = 0; i < 40; ++i) {
    REQUIRE(machine.Start() == absl::OkStatus());
    REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
    AppendWhenRoom(&machine, MakeBatch(i, 1, 1, 100));
    machine.files.Crash();
    machine.Stop();
    machine.files.Restart(testing::Survival::kAll);
    const std::vector<std::string> names = machine.files.List(kPath).value();
    REQUIRE(std::count_if(names.begin(), names.end(), [](const auto& name) { return ParseSegmentName(name); }) <= 9);
  }
}

TEST_CASE("The journal survives a brief lack of descriptors, inodes or quota at any open() call", "[journal]") {
  const int error = GENERATE(EMFILE, ENOSPC, EDQUOT);
  const auto log = std::make_shared<storage::LineSink>();
  for (int failing = 1, seen = 1; failing <= seen; ++failing) {
    INFO("errno " << error << " from call " << failing);
    Machine machine;
    machine.options.log_sink = log;
    machine.options.scrub_bytes_per_second = 0;
    machine.options.on_offline = [](const absl::Status& status) { FAIL_CHECK(status.message()); };
    REQUIRE(machine.Start() == absl::OkStatus());
    seen = 0;
    machine.files.SetHook([&](const testing::FileCallInfo& call) {
      using testing::FileCall;
      const bool opens = call.call == FileCall::kList || call.call == FileCall::kSyncDirectory;
      const bool counts =
          call.call == FileCall::kOpen || (error == EMFILE ? opens : call.call == FileCall::kCreateDirectories);
      const bool fails = counts && ++seen >= failing && seen < failing + 2;
      return fails ? ErrnoError("open", call.path, error) : absl::OkStatus();
    });
    int answers = 0;
    const auto count = [&](const absl::Status& status) { answers += status.ok() ? 1 : 0; };
    const std::string batch = MakeBatch(0, 1, 1, 40'000);
    for (int p = 0; p < 2; ++p) {
      machine.journal->Create(Key(p), "orders", count);
      machine.journal->Append({{Key(p), {ToPiece(batch)}, Offset(0)}}, count);
      machine.RunFor(absl::Seconds(1));
    }
    machine.RunFor(absl::Seconds(30));
    machine.files.SetHook(nullptr);
    CHECK(answers == 4);
    CHECK(machine.files.Contents("/data/orders-0/00000000000000000000.log") == batch);
    CHECK(machine.files.Contents("/data/orders-1/00000000000000000000.log") == batch);
  }
  CHECK(absl::StrContains(log->text(), "event=out_of_descriptors") == (error == EMFILE));
  CHECK(absl::StrContains(log->text(), "event=disk_full") == (error != EMFILE));
}

TEST_CASE("Crash recovery works without a free inode or block, and the recovered records are durable", "[journal]") {
  const testing::FileCall refused = GENERATE(testing::FileCall::kOpen, testing::FileCall::kWrite);
  const int64_t synced = GENERATE(0, 2);
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  std::string all;
  machine.journal->Create(Key(0), "orders", [](const absl::Status& /*status*/) {});
  for (int64_t i = 0; i <= synced; ++i) {
    // The sync of the last batch fails. The batch stays in the page cache, where recovery can still read it.
    machine.files.SetHook([&](const testing::FileCallInfo& call) {
      return i == synced && call.call == testing::FileCall::kSync ? ErrnoError("fsync", call.path, EIO)
                                                                  : absl::OkStatus();
    });
    all += MakeBatch(i, 1, 1, 5000);
    REQUIRE(machine.Append(Key(0), MakeBatch(i, 1, 1, 5000)).ok() == (i < synced));
  }
  machine.Stop();
  machine.files.SetHook([&](const testing::FileCallInfo& call) {
    return call.call == refused && absl::EndsWith(call.path, kTemporarySegmentName)
               ? ErrnoError("open", call.path, ENOSPC)
               : absl::OkStatus();
  });
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == all);
  machine.files.Crash();
  machine.Stop();
  machine.files.Restart(testing::Survival::kNone);
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == all);

  machine.files.SetHook(nullptr);
  const std::string later = MakeBatch(synced + 1, 1, 1, 10);
  REQUIRE(machine.Append(Key(0), later) == absl::OkStatus());
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == all + later);
}

TEST_CASE("Appends fail at once if the journal is full and can't move its batches into segments", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  machine.files.SetHook([](const testing::FileCallInfo& call) {
    return call.call == testing::FileCall::kCreateDirectories ? ErrnoError("mkdir", call.path, ENOSPC)
                                                              : absl::OkStatus();
  });
  int end = 0;
  for (; machine.journal->CheckAppend().ok(); ++end) {
    REQUIRE(end < 100);
    AppendWhenRoom(&machine, MakeBatch(end, 1, 1, 25'000));
    machine.RunFor(absl::Seconds(1));
  }
  CHECK(ReasonOf(machine.journal->CheckAppend()) == Reason::kDiskFull);
  CHECK(machine.journal->HasQueueSpace());
  machine.files.SetHook(nullptr);
  machine.RunFor(absl::Seconds(3));
  CHECK(machine.journal->CheckAppend() == absl::OkStatus());
  AppendWhenRoom(&machine, MakeBatch(end, 1, 1, 25'000));
}

// Simulates a lack of inodes: no file or directory can be created until partition 0's directory is removed.
void UseUpInodes(Machine* machine) {
  machine->files.SetHook([machine](const testing::FileCallInfo& call) {
    const bool makes = call.call == testing::FileCall::kOpen || call.call == testing::FileCall::kCreateDirectories;
    const bool fails =
        makes && !machine->files.Exists(call.path).value() && machine->files.Exists("/data/orders-0").value();
    return fails ? ErrnoError("open", call.path, ENOSPC) : absl::OkStatus();
  });
}

TEST_CASE("A journal that starts without a free inode keeps appending to its last file", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  std::string all = MakeBatch(0, 1, 1, 100);
  REQUIRE(machine.Append(Key(0), all) == absl::OkStatus());
  machine.Settle();
  if (GENERATE(false, true)) {
    // Simulate a crash with several group commits in flight: the first is lost, but a later one reaches the disk.
    const std::string path = JoinPath(kPath, SegmentName(kBlockBytes));
    const std::string lost = MakeBatch(1, 1, 1, 100);
    machine.Stop();
    std::string bytes = machine.files.Contents(path);
    const uint64_t at = RoundUp(bytes.find_last_not_of('\0') + 1, kBlockBytes) + kBlockBytes;
    FrameHeader header;
    header.position = kBlockBytes + at;
    header.key = Key(0);
    header.kind = FrameKind::kBatches;
    header.body_bytes = static_cast<uint32_t>(lost.size());
    bytes.replace(at + FrameHeader::kBytes, lost.size(), lost);
    FrameCodec(kDirectory).Encode(header, {absl::string_view(lost).substr(0, wire::kBatchCrcStart)}, &bytes[at]);
    machine.files.SetContents(path, bytes);
  }
  for (int i = 1; i <= 3; ++i) {
    machine.Stop();
    UseUpInodes(&machine);
    REQUIRE(machine.Start() == absl::OkStatus());
    CHECK(machine.ReadAll(Key(0), 0).value() == all);
    const std::string batch = MakeBatch(i, 1, 1, 200);
    REQUIRE(machine.Append(Key(0), batch) == absl::OkStatus());
    all += batch;
    machine.files.Crash();
    machine.Stop();
    machine.files.Restart(testing::Survival::kNone);
  }
  machine.files.SetHook(nullptr);
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == all);
}

TEST_CASE("If no inode is free for a new journal file, appends are refused until a partition is removed", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < 2; ++p) REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 1, 100)) == absl::OkStatus());
  machine.Settle();
  UseUpInodes(&machine);
  int answers = 0;
  const auto count = [&](const absl::Status& status) { answers += status.ok() ? 1 : 0; };
  const std::string batch = MakeBatch(0, 1, 1, 60'000);
  machine.journal->Append({{Key(1), {ToPiece(batch)}, Offset(0)}}, count);
  const bool is_same_group = GENERATE(false, true);
  if (!is_same_group) {
    machine.RunFor(absl::Seconds(5));
    CHECK(answers == 0);
    machine.journal->AllowReserve(Key(1));
    CHECK(ReasonOf(machine.journal->CheckAppendTo(Key(1))) == Reason::kDiskFull);
  }
  machine.journal->Remove(Key(0), count);
  machine.RunFor(absl::Seconds(1));
  CHECK(answers == 2);
  CHECK(machine.journal->CheckAppendTo(Key(1)) == absl::OkStatus());
  CHECK(machine.ReadAll(Key(1), 0).value() == batch);
  machine.Stop();
}

TEST_CASE("A partition with no pending changes can be opened while the journal waits for a free inode", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < 2; ++p) REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
  const std::string stored = MakeBatch(0, 1, 1, 100);
  REQUIRE(machine.Append(Key(0), stored) == absl::OkStatus());
  machine.Settle();
  UseUpInodes(&machine);
  machine.journal->Append({{Key(1), {ToPiece(MakeBatch(0, 1, 1, 60'000))}, Offset(0)}}, [](const absl::Status&) {});
  if (GENERATE(false, true)) {
    machine.RunFor(absl::Seconds(1));
    machine.journal->Retain(Key(0), {}, [](const absl::StatusOr<Offset>&) {});
  }
  std::array<Offset, 2> ends = {kNoOffset, kNoOffset};
  for (size_t p = 0; p < ends.size(); ++p) {
    const PartitionKey key = Key(static_cast<int>(p));
    machine.journal->Create(key, "orders", [](const absl::Status&) {});
    machine.journal->Open(key, [&ends, p](absl::StatusOr<PartitionState> state) { ends.at(p) = state.value().end; });
  }
  machine.RunFor(absl::Seconds(1));
  CHECK(ends[0] == Offset(1));
  CHECK(machine.ReadAll(Key(0), 0).value() == stored);
  CHECK(ends[1] == kNoOffset);  // its append is still pending

  machine.files.SetHook(nullptr);
  machine.RunFor(absl::Seconds(1));
  CHECK(ends[1] == Offset(1));
  machine.Stop();
}

uint64_t JournalFileBytes(Machine* machine, absl::string_view containing = "") {
  uint64_t bytes = 0;
  const std::vector<std::string> names = machine->files.List(kPath).value();
  for (const std::string& name : names) {
    if (!ParseSegmentName(name).has_value()) continue;
    const std::string contents = machine->files.Contents(JoinPath(kPath, name));
    if (absl::StrContains(contents, containing)) bytes += contents.size();
  }
  return bytes;
}

TEST_CASE("The journal takes an eighth of a small volume, and shrinks when it is idle", "[journal]") {
  constexpr uint64_t kVolume = 8u << 20;
  Machine machine;
  machine.options.journal_bytes = machine.options.segment_bytes = 1u << 30;
  machine.options.journal_bytes_min = 256u << 10;
  machine.options.shrink_after = absl::Minutes(1);
  machine.files.SetQuotaBytes(kVolume);
  int end = 0;
  for (int start = 0; start < 2; ++start) {
    machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
    REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
    for (int i = 0; i < 130; ++i) {
      AppendWhenRoom(&machine, MakeBatch(end++, 1, 1, 20'000));
      REQUIRE(JournalFileBytes(&machine) <= kVolume / 8);
    }
    CHECK(JournalFileBytes(&machine) >= kVolume / 32);
  }
  machine.RunFor(absl::Seconds(80));
  CHECK(JournalFileBytes(&machine) <= kVolume / 128);
  const uint64_t writes = machine.files.CountOf(testing::FileCall::kWrite);
  machine.RunFor(absl::Minutes(10));
  CHECK(machine.files.CountOf(testing::FileCall::kWrite) == writes);
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), end - 1).value() == MakeBatch(end - 1, 1, 1, 20'000));
}

TEST_CASE("A deleted record disappears from the journal's files after journal_retention", "[journal]") {
  const bool is_busy = GENERATE(false, true);
  const bool restarts = GENERATE(false, true);
  const std::string secret(100, 'a');  // the value of offset 0
  Machine machine;
  machine.options.journal_retention = absl::Minutes(1);
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < 2; ++p) REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(1), MakeBatch(0, 1, 1, secret.size())) == absl::OkStatus());
  REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(Key(1), std::move(done)); }).ok());
  if (restarts) {
    machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
  }
  REQUIRE(JournalFileBytes(&machine, secret) > 0);
  std::string all;
  for (int second = 0; second < 80; ++second) {
    if (is_busy && second % 10 == 0) {
      const std::string batch = MakeBatch(second / 10, 1, 1, 10);
      all += batch;
      REQUIRE(machine.Append(Key(0), batch) == absl::OkStatus());
    }
    machine.RunFor(absl::Seconds(1));
  }
  CHECK(JournalFileBytes(&machine, secret) == 0);
  machine.files.Crash();
  machine.Stop();
  machine.files.Restart(testing::Survival::kNone);
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == all);
}

TEST_CASE("Frequent restarts don't keep a deleted record in the journal's files", "[journal]") {
  const std::string secret(100, 'a');  // the value of offset 0
  Machine machine;
  machine.options.journal_retention = absl::Hours(1);
  machine.options.shrink_after = absl::Minutes(1);
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(1)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(1), MakeBatch(0, 1, 1, secret.size())) == absl::OkStatus());
  REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(Key(1), std::move(done)); }).ok());
  const int run_seconds = GENERATE(4, 40);
  for (int seconds = 0; seconds < 120; seconds += run_seconds) {
    machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
    machine.RunFor(absl::Seconds(run_seconds));
    if (seconds == 0) CHECK(JournalFileBytes(&machine, secret) > 0);  // a single start isn't burdened
  }
  CHECK(JournalFileBytes(&machine, secret) == 0);
}

}  // namespace
}  // namespace quorate::journal
