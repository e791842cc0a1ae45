// Tests how the journal tracks corruption, which it stores as ranges of damaged offsets. The rest of the partition's
// log stays readable and writable. A range is dropped once its offsets are deleted. The scrubber is the background task
// that rereads segments to find corruption.
#include "broker/journal/catalog/damaged_ranges.h"

#include <cerrno>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "base/file_errors.h"
#include "broker/journal/compaction/compaction_pass.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/segments/bad_blocks.h"

namespace quorate::journal {
namespace {

using Ranges = std::vector<OffsetRange>;

Ranges OneRange(int64_t begin, int64_t end) { return {{Offset(begin), Offset(end)}}; }

// A log of three segments with ten batches each. Each batch has one record.
struct SettledLog {
  static constexpr int kBatches = 30;
  static constexpr char kFolder[] = "/data/orders-0";

  explicit SettledLog(uint64_t scrub_bytes_per_second = 0) : files(&machine.files) {
    machine.options.files = &files;
    machine.options.tail_bytes = 0;
    machine.options.scrub_bytes_per_second = scrub_bytes_per_second;
    machine.options.on_damage = [this](PartitionKey /*key*/) { ++reports; };
    machine.options.on_offline = [](const absl::Status& status) { FAIL_CHECK(status.message()); };
    Restart();
    REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
    for (int i = 0; i < kBatches; ++i) REQUIRE(machine.Append(Key(0), Batch(i), i + 1) == absl::OkStatus());
    machine.Settle();
  }
  ~SettledLog() { machine.Stop(); }

  static std::string Batch(int offset) { return MakeBatch(offset, 1, 1, 2000, 1'600'000'000'000 + offset); }
  static std::string Batches(int begin, int end) {
    std::string all;
    for (int i = begin; i < end; ++i) all += Batch(i);
    return all;
  }
  static std::string PathOf(int offset, absl::string_view suffix = kLogSuffix) {
    return JoinPath(kFolder, OffsetFileName(Offset(offset / 10 * 10), suffix));
  }
  void Restart() {
    machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
    machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 10 * Batch(0).size()});
  }
  void Flip(int offset, uint64_t byte, int bit = 0) {
    machine.files.FlipBit(PathOf(offset), 8 * (offset % 10 * Batch(0).size() + byte) + bit);
  }
  void RemoveFolder() {
    const std::vector<std::string> names = machine.files.List(kFolder).value();
    for (const std::string& name : names) REQUIRE(machine.files.Remove(JoinPath(kFolder, name)).ok());
    REQUIRE(machine.files.Remove(kFolder).ok());
  }
  [[nodiscard]] Ranges Damaged() const { return machine.journal->DamagedRanges(Key(0)); }
  // Reads at each offset, and returns the offset ranges whose reads fail with kCorruption. All other reads must return
  // the original batches.
  Ranges Refused(int end = kBatches) {
    Ranges refused;
    for (int i = 0; i < end; ++i) {
      const absl::StatusOr<std::vector<BufferSlice>> pieces = machine.Read(Key(0), i, 1 << 20);
      if (ReasonOf(pieces.status()) == Reason::kCorruption) {
        AddRange({Offset(i), Offset(i + 1)}, &refused);
        continue;
      }
      REQUIRE(pieces.status() == absl::OkStatus());
      const std::string bytes = Join(*pieces);
      REQUIRE(!bytes.empty());
      REQUIRE(Batches(i, i + static_cast<int>(bytes.size() / Batch(0).size())) == bytes);
    }
    return refused;
  }

  Machine machine;
  SendableFiles files;
  int reports = 0;
};

TEST_CASE("Damaged ranges can be merged, split, encoded as text and decoded again", "[journal]") {
  Ranges ranges;
  CHECK(AddRange({Offset(7), Offset(9)}, &ranges));
  CHECK(AddRange({Offset(2), Offset(3)}, &ranges));
  CHECK_FALSE(AddRange({Offset(8), Offset(9)}, &ranges));
  CHECK(EncodeDamage(ranges, "why") == "[2-3,7-9] why");
  Ranges decoded;
  CHECK(DecodeDamage("[2-3,7-9] why", &decoded) == "why");
  CHECK(DecodeDamage("/data/x is damaged", &decoded) == "/data/x is damaged");
  CHECK(decoded == ranges);
  CHECK(AddRange({Offset(3), Offset(7)}, &ranges));
  CHECK(ranges == OneRange(2, 9));
  CHECK(RemoveRange({Offset(3), Offset(7)}, &ranges));
  CHECK(ranges == decoded);
}

TEST_CASE("A flipped bit in any field of a batch damages only that batch, even if it was read before", "[journal]") {
  const int offset = GENERATE(10, 14, 19, 29);
  const uint64_t byte = GENERATE(0, 7, 8, 10, 11, 15, 16, 26, 100);  // offset, length, epoch, magic, count, a record
  INFO("offset " << offset << ", byte " << byte);
  SettledLog log;
  CHECK(log.Refused().empty());
  log.Flip(offset, byte, offset % 2 == 0 ? 1 : 7);
  CHECK(log.Refused() == OneRange(offset, offset + 1));
  CHECK(log.Damaged() == OneRange(offset, offset + 1));
  CHECK(log.reports == 1);
  CHECK(log.machine.journal->Partitions()[0].undamaged_end == Offset(offset));
}

TEST_CASE("Batches after an overwritten region are still found, with or without the index", "[journal]") {
  SettledLog log;
  std::string bytes = log.machine.files.Contents(SettledLog::PathOf(10));
  bytes.replace(3000, 4096, 4096, GENERATE('\0', '\2'));
  log.machine.files.SetContents(SettledLog::PathOf(10), bytes);
  if (GENERATE(false, true)) REQUIRE(log.machine.files.Remove(SettledLog::PathOf(10, kIndexSuffix)).ok());
  CHECK(log.Refused() == OneRange(11, 14));
}

TEST_CASE("Bytes that look like a batch inside a damaged batch's value aren't served as a batch", "[journal]") {
  SettledLog log;
  std::string bytes = log.machine.files.Contents(SettledLog::PathOf(10));
  const std::string inner = MakeBatch(15, 1, 1, 10) + MakeBatch(16, 1, 1, 10);
  bytes.replace(4 * SettledLog::Batch(0).size() + 200, inner.size(), inner);
  log.machine.files.SetContents(SettledLog::PathOf(10), bytes);
  log.Flip(14, 8);
  CHECK(log.Refused() == OneRange(14, 15));
}

// Makes reads of the second segment fail. With `whole_disk`, all writes fail too.
void FailReads(SettledLog* log, bool whole_disk = false) {
  log->machine.files.SetHook([whole_disk](const testing::FileCallInfo& call) {
    const bool is_bad = (call.call == testing::FileCall::kRead && call.path == SettledLog::PathOf(10)) ||
                        (call.call == testing::FileCall::kWrite && whole_disk);
    return is_bad ? ErrnoError("transfer", call.path, EIO) : absl::OkStatus();
  });
}

TEST_CASE("A lasting read error marks only the unreadable batches as damaged", "[journal]") {
  SettledLog log;
  FailReads(&log);
  CHECK(ErrnoOf(log.machine.Read(Key(0), 10, 1).status()) == EIO);
  log.machine.RunFor(BadBlocks::kLostAfter);
  CHECK(log.Refused() == OneRange(10, 20));
}

TEST_CASE("A temporary read error isn't recorded as damage", "[journal]") {
  SettledLog log(1u << 20);
  log.machine.RunFor(absl::Minutes(1));  // lets all background writes finish
  const auto fail_for = [&](absl::Duration time, bool whole_disk) {
    FailReads(&log, whole_disk);
    for (int i = 0; i < 4; ++i) {
      CHECK(ErrnoOf(log.machine.Read(Key(0), 10, 1 << 20).status()) == EIO);
      log.machine.RunFor(time / 4);
    }
    log.machine.files.SetHook(nullptr);
    CHECK(log.Refused().empty());
  };
  SECTION("repeated short errors") {
    for (int i = 0; i < 4; ++i) fail_for(BadBlocks::kLostAfter / 2, false);
  }
  SECTION("a long outage of the whole disk") { fail_for(10 * BadBlocks::kLostAfter, true); }
  SECTION("in a producer snapshot") {
    Machine& machine = log.machine;
    const auto save = [&](auto done) {
      machine.journal->SaveProducerSnapshot(Key(0), Offset(30), "all", std::move(done));
    };
    REQUIRE(machine.Call(save) == absl::OkStatus());
    if (GENERATE(false, true)) machine.Settle();
    machine.files.SetHook([](const testing::FileCallInfo& call) {
      return call.call == testing::FileCall::kRead ? ErrnoError("pread", call.path, EIO) : absl::OkStatus();
    });
    CHECK(ErrnoOf(machine.Open(Key(0)).status()) == EIO);
    machine.files.SetHook(nullptr);
    CHECK(machine.Open(Key(0)).value().snapshot == "all");
  }
  SECTION("while a producer snapshot is copied from the journal") {
    Machine& machine = log.machine;
    const auto save = [&](auto done) {
      machine.journal->SaveProducerSnapshot(Key(0), Offset(30), "all", std::move(done));
    };
    machine.options.on_offline = nullptr;  // the failed read takes the directory offline
    log.Restart();
    REQUIRE(machine.Call(save) == absl::OkStatus());
    machine.files.SetHook([](const testing::FileCallInfo& call) {
      const bool is_journal = call.call == testing::FileCall::kRead && !absl::StrContains(call.path, "orders-");
      return is_journal ? ErrnoError("pread", call.path, EIO) : absl::OkStatus();
    });
    machine.journal->Settle(absl::Minutes(1), [](const absl::Status& /*status*/) {});
    machine.RunFor(absl::Seconds(5));
    machine.files.SetHook(nullptr);
    machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
    CHECK(machine.Open(Key(0)).value().snapshot == "all");
  }
  SECTION("during a truncation") {
    FailReads(&log);
    CHECK_FALSE(log.machine.Truncate(Key(0), 15).ok());
    log.machine.files.SetHook(nullptr);
    CHECK(log.machine.Truncate(Key(0), 15).value() == Offset(15));
  }
  CHECK(log.reports == 0);
}

TEST_CASE("Appends continue after a partition's files are removed or shortened on disk", "[journal]") {
  SettledLog log;
  REQUIRE(log.machine.Truncate(Key(0), 25).value() == Offset(25));
  REQUIRE(log.machine.Append(Key(0), SettledLog::Batch(25)) == absl::OkStatus());
  log.machine.Settle();
  const bool restarts = GENERATE(false, true);
  Ranges expected;
  SECTION("the last segment is removed") {
    REQUIRE(log.machine.files.Remove(JoinPath(SettledLog::kFolder, OffsetFileName(Offset(25), kLogSuffix))).ok());
    expected = OneRange(25, 26);
  }
  SECTION("the last segment is shortened") {
    log.machine.files.SetContents(JoinPath(SettledLog::kFolder, OffsetFileName(Offset(25), kLogSuffix)), "x");
    expected = OneRange(25, 26);
  }
  SECTION("the partition's directory is removed") {
    log.RemoveFolder();
    expected = OneRange(0, 26);
  }
  if (restarts) log.Restart();
  for (int i = 26; i < 30; ++i) REQUIRE(log.machine.Append(Key(0), SettledLog::Batch(i)) == absl::OkStatus());
  log.machine.Settle();
  CHECK(log.machine.files.Exists(JoinPath(SettledLog::kFolder, OffsetFileName(Offset(26), kLogSuffix))).value());
  CHECK(log.Refused() == expected);
  CHECK(log.Damaged() == expected);
}

TEST_CASE("A data directory that is removed as a whole goes offline", "[journal]") {
  SettledLog log;
  bool is_offline = false;
  log.machine.options.on_offline = [&](const absl::Status& /*status*/) { is_offline = true; };
  log.Restart();
  REQUIRE(log.machine.Append(Key(0), SettledLog::Batch(30)) == absl::OkStatus());
  log.machine.RunFor(absl::Seconds(30));
  REQUIRE(log.machine.Append(Key(0), SettledLog::Batch(31)) == absl::OkStatus());
  log.RemoveFolder();
  const std::vector<std::string> names = log.machine.files.List(kPath).value();
  for (const std::string& name : names) REQUIRE(log.machine.files.Remove(JoinPath(kPath, name)).ok());
  log.machine.RunFor(absl::Seconds(30));
  CHECK(is_offline);
}

TEST_CASE("Compaction marks a missing segment as damaged, unless the whole data directory is gone", "[journal]") {
  SettledLog log;
  bool is_offline = false;
  log.machine.options.on_offline = [&](const absl::Status& /*status*/) { is_offline = true; };
  log.Restart();
  const bool is_all_gone = GENERATE(false, true);
  bool has_begun = false;
  CompactionLimits limits{.last_stable = Offset(30)};
  limits.permitted = [&] {
    if (std::exchange(has_begun, true)) return true;
    log.RemoveFolder();
    if (!is_all_gone) return true;
    const std::vector<std::string> names = log.machine.files.List(kPath).value();
    for (const std::string& name : names) REQUIRE(log.machine.files.Remove(JoinPath(kPath, name)).ok());
    return true;
  };
  std::optional<Ranges> damaged;
  log.machine.journal->Compact(Key(0), limits, [&](const absl::Status& status) {
    CHECK_FALSE(status.ok());
    damaged = log.Damaged();
  });
  log.machine.RunFor(absl::Seconds(30));
  CHECK(damaged.value() == (is_all_gone ? Ranges() : OneRange(0, 10)));
  CHECK(is_offline == is_all_gone);
}

TEST_CASE("Startup detects a removed directory, and opening a partition detects a removed segment", "[journal]") {
  SettledLog log;
  REQUIRE(log.machine.Call([&](auto done) { log.machine.journal->SetBrokerEpoch(7, std::move(done)); }).ok());
  REQUIRE(log.machine.files.Remove(SettledLog::PathOf(10)).ok());
  CHECK(log.machine.Open(Key(0)).value().damaged == OneRange(10, 20));
  log.RemoveFolder();
  log.Restart();
  CHECK(log.Damaged() == OneRange(0, 30));
  CHECK(log.machine.journal->LastBrokerEpoch() == 7);
}

TEST_CASE("Known damage survives a crash, and is cleared when its offsets are removed", "[journal]") {
  SettledLog log;
  const bool is_removed = GENERATE(false, true);
  log.Flip(14, 8);
  if (is_removed) REQUIRE(log.machine.files.Remove(SettledLog::PathOf(10)).ok());
  const Ranges damaged = is_removed ? OneRange(10, 20) : OneRange(14, 15);
  CHECK(log.Refused() == damaged);
  log.machine.RunFor(absl::Seconds(2));
  log.machine.files.Crash();
  log.machine.Stop();
  log.machine.files.Restart(testing::Survival::kAll);
  log.Restart();
  CHECK(log.Damaged() == damaged);
  Journal& journal = *log.machine.journal;
  SECTION("truncation") {
    const Offset end = log.machine.Truncate(Key(0), 14).value();
    CHECK(end == damaged[0].begin);
    for (auto i = static_cast<int>(end.value()); i < 30; ++i) {
      REQUIRE(log.machine.Append(Key(0), SettledLog::Batch(i)) == absl::OkStatus());
    }
    log.machine.Settle();
    CHECK(log.Refused().empty());
  }
  SECTION("a new log start offset") {
    REQUIRE(log.machine.Call([&](auto done) { journal.AdvanceLogStart(Key(0), Offset(20), std::move(done)); }).ok());
  }
  SECTION("a reset") {
    REQUIRE(log.machine.Call([&](auto done) { journal.Reset(Key(0), Offset(0), std::move(done)); }).ok());
  }
  log.Restart();
  CHECK(log.Damaged().empty());
  CHECK_FALSE(log.machine.journal->Partitions()[0].damaged);
}

TEST_CASE("Known damage survives a crash even if the catalog couldn't be written", "[journal]") {
  SettledLog log;
  log.machine.files.SetHook([](const testing::FileCallInfo& call) {
    return absl::EndsWith(call.path, kTemporaryCatalogName) ? ErrnoError("open", call.path, ENOSPC) : absl::OkStatus();
  });
  log.Flip(14, 100);
  const bool is_replaced = GENERATE(false, true);
  // The read finds the damage at offset 14. If `is_replaced`, a truncation to offset 12 is already queued by then.
  log.machine.journal->Read(Key(0), Offset(14), 1, [](const auto& /*pieces*/) {});
  if (is_replaced) {
    REQUIRE(log.machine.Truncate(Key(0), 12).ok());
    REQUIRE(log.machine.Append(Key(0), SettledLog::Batches(12, 30)) == absl::OkStatus());
  }
  log.machine.Run();
  REQUIRE(log.reports == 1);
  log.machine.files.Crash();
  log.machine.Stop();
  log.machine.files.Restart(testing::Survival::kNone);
  log.Restart();
  CHECK(log.Damaged() == (is_replaced ? Ranges() : OneRange(14, 15)));
}

TEST_CASE("Damage is recorded in the journal too", "[journal]") {
  SettledLog log;
  log.Flip(14, 100);
  CHECK(log.Refused() == OneRange(14, 15));
  log.machine.RunFor(absl::Seconds(1));
  bool has_frame = false;
  const std::vector<std::string> names = log.machine.files.List(kPath).value();
  for (const std::string& name : names) {
    if (!ParseSegmentName(name).has_value()) continue;
    has_frame = has_frame || absl::StrContains(log.machine.files.Contents(JoinPath(kPath, name)), "[14-15] ");
  }
  CHECK(has_frame);
  log.Restart();
  CHECK(log.Damaged() == OneRange(14, 15));
}

TEST_CASE("Compaction reports a corrupt base offset, and its next run cleans the later segments", "[journal]") {
  SettledLog log;
  log.Flip(9, 7, 6);
  const auto compact = [&] {
    std::optional<absl::Status> result;
    log.machine.journal->Compact(Key(0), {.last_stable = Offset(30)}, [&](absl::Status status) { result = status; });
    log.machine.RunFor(absl::Seconds(15));
    return result.value();
  };
  const std::string before = log.machine.files.Contents(SettledLog::PathOf(0));
  CHECK(ReasonOf(compact()) == Reason::kCorruption);
  CHECK(log.Damaged() == OneRange(9, 10));
  CHECK(compact() == absl::OkStatus());
  CHECK(log.machine.files.Contents(SettledLog::PathOf(0)) == before);
  CHECK(log.machine.ReadAll(Key(0), 11).value() == SettledLog::Batches(20, 30));  // compaction drops keyless records
  CHECK(log.Damaged() == OneRange(9, 10));
}

TEST_CASE("The scrubber finds damage in unread batches, and clears the damage once the bytes are intact", "[journal]") {
  SettledLog log(1u << 20);
  log.Flip(3, 7);
  log.Flip(24, 100);
  log.machine.RunFor(absl::Minutes(1));
  CHECK(log.Damaged() == Ranges{{Offset(3), Offset(4)}, {Offset(24), Offset(25)}});
  log.machine.RunFor(absl::Minutes(5));
  CHECK(log.reports == 2);
  log.Flip(3, 7);
  log.Flip(24, 100);
  log.machine.RunFor(absl::Minutes(1));
  CHECK(log.Damaged().empty());
  CHECK(log.Refused().empty());
}

TEST_CASE("A corrupt first batch marks all lower offsets as damaged too, until the batch is restored", "[journal]") {
  Machine machine;
  machine.options.tail_bytes = 0;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), SettledLog::Batches(10, 12)) == absl::OkStatus());
  machine.Settle();
  const uint64_t bit = 800;
  machine.files.FlipBit(SettledLog::PathOf(10), bit);
  CHECK(ReasonOf(machine.Read(Key(0), 0, 1).status()) == Reason::kCorruption);
  machine.RunFor(absl::Minutes(1));
  CHECK(machine.journal->DamagedRanges(Key(0)) == OneRange(0, 11));
  machine.files.FlipBit(SettledLog::PathOf(10), bit);
  machine.RunFor(absl::Minutes(1));
  CHECK(machine.journal->DamagedRanges(Key(0)).empty());
}

TEST_CASE("The scrubber keeps to its rate, and writes nothing to an intact log", "[journal]") {
  constexpr uint64_t kRate = 1000;
  SettledLog log(kRate);
  uint64_t read = 0;
  uint64_t writes = 0;
  log.machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.call == testing::FileCall::kRead) read += call.length;
    if (call.call == testing::FileCall::kWrite && !absl::StrContains(call.path, kScrubPositionName)) ++writes;
    return absl::OkStatus();
  });
  log.machine.RunFor(absl::Seconds(30));
  CHECK(read <= 30 * kRate);
  log.machine.RunFor(absl::Hours(1));
  CHECK(read >= SettledLog::Batches(0, 30).size());
  CHECK(writes == 0);
  log.machine.files.SetHook(nullptr);
}

TEST_CASE("The scrubber rebuilds an index that is damaged or gone", "[journal]") {
  const int base = GENERATE(10, 20);  // a closed segment, and the active one
  SettledLog log(1u << 20);
  const std::string path = SettledLog::PathOf(base, GENERATE(kIndexSuffix, kTimeIndexSuffix));
  const std::string intact = log.machine.files.Contents(path);
  REQUIRE(!intact.empty());
  if (GENERATE(false, true)) {
    log.machine.files.FlipBit(path, 8 * 7);
  } else {
    REQUIRE(log.machine.files.Remove(path).ok());
  }
  CHECK(log.Refused().empty());
  log.machine.RunFor(absl::Minutes(1));
  CHECK(log.machine.files.Contents(path) == intact);
  CHECK(log.reports == 0);
}

TEST_CASE("A segment's indexes need no rebuild if retention or a crash interrupts writes to the segment", "[journal]") {
  SettledLog log(1u << 20);
  const bool crashes = GENERATE(false, true);
  log.machine.journal->SetSegmentLimits(Key(0), {});
  bool has_advanced = crashes;
  int rebuilt = 0;
  log.machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.call == testing::FileCall::kOpen && call.path.ends_with("index.tmp")) ++rebuilt;
    const bool writes_index = call.call == testing::FileCall::kWrite && call.path.ends_with(".timeindex");
    if (writes_index && !std::exchange(has_advanced, true)) {
      log.machine.journal->AdvanceLogStart(Key(0), Offset(10), [](const absl::Status& /*status*/) {});
      log.machine.Run();  // runs the journal's writer in the middle of this index write
    }
    return absl::OkStatus();
  });
  REQUIRE(log.machine.Append(Key(0), SettledLog::Batches(30, 33), 33) == absl::OkStatus());
  log.machine.RunFor(absl::Seconds(15));
  if (crashes) log.Restart();
  log.machine.RunFor(absl::Minutes(3));
  CHECK(has_advanced);
  CHECK(rebuilt == 0);
  CHECK(log.machine.ReadAll(Key(0), 10).value() == SettledLog::Batches(10, 33));
  log.machine.files.SetHook(nullptr);
}

// ---- Stale copies ----

TEST_CASE("Deleted segments are closed", "[journal]") {
  SettledLog log;
  Journal& journal = *log.machine.journal;
  const size_t before = log.files.open();
  CHECK(log.Refused().empty());
  CHECK(log.files.open() > before);
  if (GENERATE(false, true)) {
    REQUIRE(log.machine.Call([&](auto done) { journal.Remove(Key(0), std::move(done)); }).ok());
  } else {
    REQUIRE(log.machine.Ask<Offset>([&](auto done) { journal.Retain(Key(0), {.bytes = 0}, std::move(done)); }).ok());
  }
  CHECK(log.files.open() == before);
}

TEST_CASE("Write-back from the journal removes truncated records from the segment files", "[journal]") {
  SettledLog log;
  REQUIRE(log.machine.Truncate(Key(0), 14).ok());
  log.machine.RunFor(absl::Seconds(GENERATE(0, 30)));
  log.machine.Settle();
  CHECK(log.machine.files.Contents(SettledLog::PathOf(10)) == SettledLog::Batches(10, 14));
  CHECK_FALSE(log.machine.files.Exists(SettledLog::PathOf(20)).value());
}

TEST_CASE("Records that compaction has removed aren't served from memory", "[journal]") {
  SettledLog log;
  log.machine.options.tail_bytes = 1u << 20;
  log.Restart();
  for (int i = 30; i < 50; ++i) REQUIRE(log.machine.Append(Key(0), SettledLog::Batch(i), i + 1) == absl::OkStatus());
  log.machine.Settle();
  REQUIRE(log.machine.journal->ReadTail(Key(0), Offset(30), 1).has_value());
  log.machine.journal->Compact(Key(0), {.last_stable = Offset(50)}, [](const absl::Status&) {});
  log.machine.RunFor(absl::Seconds(15));
  CHECK_FALSE(log.machine.journal->ReadTail(Key(0), Offset(30), 1).has_value());
  CHECK(log.machine.ReadAll(Key(0), 30).value() == SettledLog::Batches(40, 50));
}

// Adds partition 1 to a SettledLog. It has three segments too, and each of them holds the same ten keys.
struct KeyedLog {
  KeyedLog() {
    REQUIRE(machine.Create(Key(1)) == absl::OkStatus());
    machine.journal->SetSegmentLimits(Key(1), {.segment_bytes = Batches(0, 10).size()});
    for (int i = 0; i < 30; ++i) REQUIRE(machine.Append(Key(1), Batches(i, i + 1), i + 1) == absl::OkStatus());
    machine.Settle();
    machine.journal->SetSegmentLimits(Key(1), {});  // compaction merges the segments
  }

  static std::string Batches(int begin, int end, int32_t epoch = 1) {
    const std::string value(2000, 'v');
    std::string all;
    for (int i = begin; i < end; ++i) {
      wire::BatchBuilder builder({.base_offset = i, .leader_epoch = epoch});
      const std::string key = absl::StrCat(i % 10);
      builder.Add({.timestamp = 1'600'000'000'000, .key = key, .value = value});
      all += builder.Build();
    }
    return all;
  }
  // Compacts partition 1. Calls `change` after the compactor has chosen the segments, but before the pass begins.
  void CompactDespite(absl::FunctionRef<void()> change) {
    // A cancelled pass comes first. It waits for the catalog files, so the next pass can begin at once.
    machine.journal->Compact(Key(1), {.last_stable = Offset(30), .permitted = [] { return false; }},
                             [](const absl::Status& /*status*/) {});
    machine.RunFor(absl::Seconds(30));
    std::optional<absl::Status> result;
    machine.journal->Compact(Key(1), {.last_stable = Offset(30)}, [&](const absl::Status& status) { result = status; });
    // Partition 0 has nothing to compact, so its request completes at just that point.
    machine.journal->Compact(Key(0), {}, [&](const absl::Status& /*status*/) { change(); });
    machine.RunFor(absl::Seconds(30));
    CHECK(result == absl::OkStatus());
  }

  SettledLog log;
  Machine& machine = log.machine;
};

TEST_CASE("A truncation just before a compaction pass begins isn't undone by the pass", "[journal]") {
  KeyedLog log;
  log.CompactDespite([&] {
    REQUIRE(log.machine.Truncate(Key(1), 14).value() == Offset(14));
    REQUIRE(log.machine.Append(Key(1), KeyedLog::Batches(14, 22, 2)) == absl::OkStatus());
  });
  log.machine.Settle();
  // Offsets 4 to 9 hold the newest committed records of their keys, now that offsets 14 to 19 are truncated.
  const bool is_intact =
      log.machine.ReadAll(Key(1), 4).value_or("") == KeyedLog::Batches(4, 14) + KeyedLog::Batches(14, 22, 2);
  CHECK(is_intact);
  CHECK(log.machine.journal->DamagedRanges(Key(1)).empty());
}

TEST_CASE("Compaction skips no segment for damage that is deleted just before the pass begins", "[journal]") {
  KeyedLog log;
  Machine& machine = log.machine;
  machine.files.FlipBit("/data/orders-1/00000000000000000000.log", 800);
  REQUIRE(ReasonOf(machine.Read(Key(1), 0, 1).status()) == Reason::kCorruption);
  log.CompactDespite([&] {
    REQUIRE(
        machine.Call([&](auto done) { machine.journal->AdvanceLogStart(Key(1), Offset(5), std::move(done)); }).ok());
  });
  CHECK(wire::ReadBatchHeader(machine.ReadAll(Key(1), 5).value().data()).base_offset == 10);
}

// ---- Delete horizons ----

constexpr int64_t kCleanedAt = 1'700'000'000'000;

std::string TombstoneAt(int64_t timestamp) {
  wire::BatchBuilder builder({});
  builder.Add({.timestamp = timestamp, .key = "deleted"});
  return builder.Build();
}

// Returns what one pass leaves of `bytes`, which it treats as a marker if `is_marker` is set.
std::string AfterCleaning(const std::string& bytes, bool is_marker, const CleaningTimes& times) {
  absl::string_view rest = bytes;
  const wire::Batch batch = wire::TakeBatch(&rest).value();
  const auto is_newest = [](absl::string_view /*key*/, int64_t /*offset*/) { return true; };
  std::string changed;
  const BatchFate fate =
      is_marker ? CleanMarker(batch, false, times, &changed) : CleanBatch(batch, is_newest, false, times, &changed);
  return fate == BatchFate::kAsItIs ? bytes : changed;
}

TEST_CASE("Tombstones and markers stay while the delete retention time is unlimited", "[journal]") {
  const bool is_marker = GENERATE(false, true);
  const CleaningTimes unlimited{kCleanedAt, GENERATE(as<int64_t>(), INT64_MAX, INT64_MAX - 1000)};
  std::string bytes = TombstoneAt(kCleanedAt);
  for (int pass = 0; pass < 3; ++pass) {
    bytes = AfterCleaning(bytes, is_marker, unlimited);
    REQUIRE_FALSE(bytes.empty());
  }
  bytes = AfterCleaning(bytes, is_marker, {kCleanedAt, 1000});
  CHECK(AfterCleaning(bytes, is_marker, {kCleanedAt + 1000, 1000}).empty());
}

TEST_CASE("A delete horizon that has overflowed never passes", "[journal]") {
  std::string bytes = TombstoneAt(INT64_MIN + kCleanedAt);
  wire::BatchHeader header = wire::ReadBatchHeader(bytes.data());
  header.attributes |= wire::kDeleteHorizonBit;
  wire::WriteBatchHeader(header, bytes.data());
  const bool is_marker = GENERATE(false, true);
  CHECK_FALSE(AfterCleaning(bytes, is_marker, {kCleanedAt, INT64_MAX}).empty());
}

TEST_CASE("A record keeps its timestamp, however far away its batch's delete horizon is", "[journal]") {
  const int64_t timestamp = GENERATE(as<int64_t>(), INT64_MIN, -1, kCleanedAt, INT64_MAX);
  const int64_t retention = GENERATE(as<int64_t>(), 1000, INT64_MAX - kCleanedAt - 1);
  const std::string bytes = AfterCleaning(TombstoneAt(timestamp), false, {kCleanedAt, retention});
  absl::string_view rest = bytes;
  const wire::Batch batch = wire::TakeBatch(&rest).value();
  CHECK(batch.header.base_timestamp == kCleanedAt + retention);
  const int64_t delta = wire::RecordReader(batch.records()).Next().value().timestamp_delta;
  CHECK(static_cast<uint64_t>(batch.header.base_timestamp) + static_cast<uint64_t>(delta) ==
        static_cast<uint64_t>(timestamp));
}

}  // namespace
}  // namespace quorate::journal
