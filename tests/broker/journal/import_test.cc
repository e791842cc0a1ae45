// Tests the import of a Kafka broker's log into a partition. The import verifies the log and is atomic.
#include <optional>

#include "absl/strings/match.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/import/log_copy.h"

namespace quorate::journal {
namespace {

constexpr char kTheirs[] = "/kafka/orders-7";

void WriteFile(FileSystem* files, const std::string& path, const std::string& bytes) {
  const std::unique_ptr<File> file = files->Open(path, OpenMode::kOpenOrCreate).value();
  REQUIRE(file->Truncate(0) == absl::OkStatus());
  REQUIRE(file->WriteAt(0, {bytes}) == absl::OkStatus());
  REQUIRE(file->Sync() == absl::OkStatus());
}

// Writes a Kafka log with three segments. The first holds offsets 100 to 119, the second holds offsets 130 to 139, and
// the third is empty. Returns the batches that the import must store: the same batches, but with leader epoch 0.
std::string WriteTheirs(FileSystem* files) {
  REQUIRE(files->CreateDirectories(kTheirs) == absl::OkStatus());
  const std::string first = MakeBatch(100, 4, 10, 50) + MakeBatch(110, 9, 10, 700);
  const std::string second = MakeBatch(130, 9, 10, 50);
  WriteFile(files, absl::StrCat(kTheirs, "/00000000000000000100.log"), first);
  WriteFile(files, absl::StrCat(kTheirs, "/00000000000000000100.index"), "theirs");
  WriteFile(files, absl::StrCat(kTheirs, "/00000000000000000130.log"), second);
  WriteFile(files, absl::StrCat(kTheirs, "/00000000000000000140.log"), "");
  for (const char* directory : {"/", "/kafka", kTheirs}) REQUIRE(files->SyncDirectory(directory) == absl::OkStatus());
  return MakeBatch(100, 0, 10, 50) + MakeBatch(110, 0, 10, 700) + MakeBatch(130, 0, 10, 50);
}

LogCopy JobFor(FileSystem* files) { return {.files = files, .from = kTheirs, .data_directory = kPath}; }

absl::Status Import(Machine* machine, PartitionKey key = Key(0)) {
  const absl::StatusOr<CopiedLog> copy = CopyLog(JobFor(&machine->files));
  if (!copy.ok()) return copy.status();
  return machine->Call([&](auto done) { machine->journal->Import(key, *copy, std::move(done)); });
}

TEST_CASE("An imported log can be read, survives a restart, and accepts appends", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Call([&](auto done) { machine.journal->StartEpoch(Key(0), Epoch(3), std::move(done)); }).ok());
  std::string expected = WriteTheirs(&machine.files);
  REQUIRE(Import(&machine) == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 100).value() == expected);
  const PartitionState state = machine.Open(Key(0)).value();
  CHECK(state.start == Offset(100));
  CHECK(state.end == Offset(140));
  CHECK(state.high_watermark == Offset(140));
  CHECK(state.epochs == std::vector<EpochStart>{{Epoch(0), Offset(100)}});
  const bool settles = GENERATE(false, true);
  if (settles) machine.Settle();
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  const std::string next = MakeBatch(140, 5, 1, 900);
  expected += next;
  REQUIRE(machine.Append(Key(0), next) == absl::OkStatus());
  machine.Settle();
  CHECK(machine.ReadAll(Key(0), 100).value() == expected);
  CHECK(machine.files.List("/data/orders-0").value() ==
        std::vector<std::string>{"00000000000000000100.index", "00000000000000000100.log",
                                 "00000000000000000100.timeindex", "00000000000000000130.index",
                                 "00000000000000000130.log", "00000000000000000130.timeindex",
                                 "leader-epoch-checkpoint", "partition.metadata"});
  CHECK_FALSE(machine.files.Exists("/data/quorate-import").value());
}

TEST_CASE("Preallocated zeros after a log's last batch aren't imported", "[journal]") {
  Machine machine;
  WriteTheirs(&machine.files);
  const auto add_tail = [&](int64_t base, const std::string& tail) {
    const std::string path = JoinPath(kTheirs, OffsetFileName(Offset(base), kLogSuffix));
    WriteFile(&machine.files, path, machine.files.Contents(path) + tail);
  };
  const std::string zeros(GENERATE(10, 1'100'000), '\0');
  add_tail(130, zeros);
  add_tail(140, zeros);
  CHECK(CopyLog(JobFor(&machine.files)).value().batches == 3);
  SECTION("zeros count as damage if a gap in the offsets follows them") { add_tail(100, zeros); }
  SECTION("zeros count as damage if the log ends below Kafka's high watermark") {
    WriteFile(&machine.files, "/kafka/replication-offset-checkpoint", "0\n1\norders 7 141\n");
  }
  SECTION("zeros count as damage if other bytes follow them") { add_tail(140, "x"); }
  CHECK(ReasonOf(CopyLog(JobFor(&machine.files)).status()) == Reason::kCorruption);
}

TEST_CASE("A copy for Kafka leaves out placeholders, but keeps the log's end", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  WriteTheirs(&machine.files);
  WriteFile(&machine.files, absl::StrCat(kTheirs, "/00000000000000000090.log"), wire::EmptyBatch(90, 2));
  WriteFile(&machine.files, absl::StrCat(kTheirs, "/00000000000000000140.log"), wire::EmptyBatch(140, 9));
  LogCopy job = JobFor(&machine.files);
  job.drops_placeholders = true;
  const CopiedLog copy = CopyLog(job).value();
  REQUIRE(copy.segments.size() == 3);
  CHECK(copy.segments.front().base == Offset(100));
  CHECK(copy.start == Offset(100));
  CHECK(copy.end == Offset(141));
}

TEST_CASE("A copied segment's time index ends with its largest timestamp", "[journal]") {
  Machine machine;
  REQUIRE(machine.files.CreateDirectories(kTheirs) == absl::OkStatus());
  WriteFile(&machine.files, JoinPath(kTheirs, OffsetFileName(Offset(0), kLogSuffix)),
            MakeBatch(0, 1, 1, 5000, 100) + MakeBatch(1, 1, 1, 10, 900) + MakeBatch(2, 1, 1, 10, 800));
  const CopiedLog copy = CopyLog(JobFor(&machine.files)).value();
  std::string entries;
  AppendTimeIndexEntry(100, 0, &entries);
  AppendTimeIndexEntry(900, 1, &entries);
  CHECK(machine.files.Contents(JoinPath(copy.directory, CleanedFileName(Offset(0), kTimeIndexSuffix, kImportPass))) ==
        entries);
}

TEST_CASE("An imported segment ages from the time of the import", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.files.CreateDirectories(kTheirs) == absl::OkStatus());
  WriteFile(&machine.files, JoinPath(kTheirs, OffsetFileName(Offset(0), kLogSuffix)),
            MakeBatch(0, 1, 3, 10, GENERATE(-1, 1000)));
  REQUIRE(Import(&machine) == absl::OkStatus());
  if (GENERATE(true, false)) {
    machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
  }
  const RetentionLimits limits{.age = absl::Hours(1)};
  const auto retain = [&] {
    return machine.Ask<Offset>([&](auto done) { machine.journal->Retain(Key(0), limits, std::move(done)); }).value();
  };
  CHECK(retain() == Offset(0));
  machine.clock.Advance(absl::Hours(2));
  CHECK(retain() == Offset(3));
}

TEST_CASE("Imported producers get ids that this cluster never hands out", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const auto marker_of = [](int64_t producer) {
    std::string marker = wire::EndTransactionMarker(false, producer, 3, 0, 1);
    wire::SetLeaderEpoch(0, marker.data());
    return marker;
  };
  REQUIRE(machine.files.CreateDirectories(kTheirs) == absl::OkStatus());
  WriteFile(&machine.files, absl::StrCat(kTheirs, "/00000000000000000000.log"), marker_of(7));
  REQUIRE(Import(&machine) == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == marker_of((int64_t{1} << 48) + 7));
}

TEST_CASE("An import doesn't restore records below Kafka's log start offset", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  WriteTheirs(&machine.files);
  const auto import_from = [&](int start) {
    WriteFile(&machine.files, "/kafka/log-start-offset-checkpoint",
              absl::StrCat("0\n2\norders 1 999\norders 7 ", start, "\n"));
    REQUIRE(Import(&machine) == absl::OkStatus());
    return machine.Open(Key(0)).value();
  };
  SECTION("the log start offset is inside the first segment") { CHECK(import_from(115).start == Offset(115)); }
  SECTION("the log start offset is past the first segment") {
    CHECK(import_from(135).start == Offset(135));
    CHECK(machine.ReadAll(Key(0), 135).value() == MakeBatch(130, 0, 10, 50));
    CHECK(machine.journal->Parts(Key(0)).size() == 1);
  }
  SECTION("all records were deleted") {
    const PartitionState state = import_from(140);
    CHECK(state.start == Offset(140));
    CHECK(state.end == Offset(140));
    REQUIRE(machine.Append(Key(0), MakeBatch(140, 1, 1, 10)) == absl::OkStatus());
    machine.Settle();
    CHECK(machine.ReadAll(Key(0), 140).value() == MakeBatch(140, 1, 1, 10));
  }
}

TEST_CASE("An import refuses an invalid Kafka log, and names the file and the byte position", "[journal]") {
  Machine machine;
  const std::string first = absl::StrCat(kTheirs, "/00000000000000000100.log");
  const auto problem = [&] { return std::string(CopyLog(JobFor(&machine.files)).status().message()); };
  CHECK(absl::StrContains(problem(), "the directory /kafka/orders-7 can't be read"));
  REQUIRE(machine.files.CreateDirectories(kTheirs) == absl::OkStatus());
  CHECK(absl::StrContains(problem(), "/kafka/orders-7 is no partition's directory"));
  WriteTheirs(&machine.files);
  REQUIRE(problem().empty());
  const std::string good = MakeBatch(100, 4, 10, 50);
  SECTION("an incomplete last batch") {
    WriteFile(&machine.files, first, good + MakeBatch(110, 4, 1, 50).substr(0, 90));
    CHECK(absl::StrContains(problem(), absl::StrCat(first, " is damaged at byte ", good.size())));
  }
  SECTION("a flipped bit") {
    machine.files.FlipBit(first, 8 * (good.size() + 200));
    CHECK(
        absl::StrContains(problem(), absl::StrCat(first, " is damaged at byte ", good.size(), ": a batch's checksum")));
  }
  SECTION("decreasing offsets") {
    WriteFile(&machine.files, first, good + MakeBatch(105, 4, 1, 50));
    CHECK(absl::StrContains(problem(), "a batch's offset is wrong"));
  }
  SECTION("decreasing leader epochs") {
    WriteFile(&machine.files, first, good + MakeBatch(110, 3, 1, 50));
    CHECK(absl::StrContains(problem(), "a batch of leader epoch 3 lies behind one of epoch 4"));
  }
  SECTION("files that overlap") {
    WriteFile(&machine.files, first, good + MakeBatch(110, 4, 30, 50));
    CHECK(absl::StrContains(problem(), "00000000000000000130.log is damaged at byte 0"));
  }
  SECTION("an interrupted compaction") {
    WriteFile(&machine.files, first + ".swap", "");
    CHECK(absl::StrContains(problem(), "stop it in order"));
  }
}

TEST_CASE("An import refuses a last batch whose offset is too high for its segment", "[journal]") {
  Machine machine;
  REQUIRE(machine.files.CreateDirectories(kTheirs) == absl::OkStatus());
  const auto copy_ending_at = [&](int64_t last) {
    WriteFile(&machine.files, JoinPath(kTheirs, OffsetFileName(Offset(100), kLogSuffix)),
              MakeBatch(100, 4, 10, 50) + MakeBatch(last - 1, 4, 2, 50));
    return CopyLog(JobFor(&machine.files)).status();
  };
  CHECK(copy_ending_at(int64_t{100} + INT32_MAX) == absl::OkStatus());
  CHECK(ReasonOf(copy_ending_at(int64_t{101} + INT32_MAX)) == Reason::kCorruption);
}

TEST_CASE("An import is refused for a partition that has or had records", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  WriteTheirs(&machine.files);
  CHECK(ReasonOf(Import(&machine)) == Reason::kInvalidArgument);  // there is no partition
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::string ours = MakeBatch(0, 1, 1, 10);
  REQUIRE(machine.Append(Key(0), ours) == absl::OkStatus());
  CHECK(ReasonOf(Import(&machine)) == Reason::kInvalidArgument);
  machine.Settle();
  CHECK(ReasonOf(Import(&machine)) == Reason::kInvalidArgument);
  CHECK(machine.ReadAll(Key(0), 0).value() == ours);
  REQUIRE(machine.Append(Key(0), MakeBatch(1, 1, 1, 10)) == absl::OkStatus());
}

// Returns whether the imported log survived the crash, or nullopt if no crash happened.
std::optional<bool> IsThereAfterCrash(uint64_t call, testing::CrashMoment moment) {
  Machine machine(call);
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::string expected = WriteTheirs(&machine.files);
  machine.files.CrashAtCall(call, moment);
  const absl::Status imported = Import(&machine);
  if (imported.ok()) machine.RunFor(absl::Seconds(20));
  if (!machine.files.crashed()) return std::nullopt;
  machine.Stop();
  machine.files.Restart(testing::Survival::kRandom);
  machine.options.create = false;
  REQUIRE(machine.Start() == absl::OkStatus());
  const bool is_there = machine.Open(Key(0)).value().end > Offset(0);
  if (imported.ok()) REQUIRE(is_there);
  if (!is_there) REQUIRE(Import(&machine) == absl::OkStatus());
  machine.RunFor(absl::Seconds(20));
  REQUIRE(machine.ReadAll(Key(0), 100).value() == expected);
  machine.Settle();
  REQUIRE(machine.files.List("/data/orders-0").value().size() == 8);
  return is_there;
}

TEST_CASE("A crash at any moment of an import leaves either the whole log or an empty partition", "[journal]") {
  int whole = 0;
  int nothing = 0;
  // The loop schedules a crash at the import's first file call, then at its second, and so on. No crash happens if that
  // call is a read, or if the import makes fewer calls. The loop ends after 40 attempts in a row without a crash.
  int passed = 0;
  for (uint64_t call = 1; passed < 40; ++call) {
    for (const testing::CrashMoment moment : {testing::CrashMoment::kBefore, testing::CrashMoment::kAfter}) {
      INFO("crash at call " << call);
      const std::optional<bool> is_there = IsThereAfterCrash(call, moment);
      passed = is_there.has_value() ? 0 : passed + 1;
      if (is_there.has_value()) ++(*is_there ? whole : nothing);
    }
  }
  CHECK(whole > 5);
  CHECK(nothing > 20);
}

}  // namespace
}  // namespace quorate::journal
