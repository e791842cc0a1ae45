// If a partition's directory is unusable, its records stay in the journal, and the other partitions keep working.
#include <algorithm>
#include <cerrno>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "base/file_errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/sendable_files.h"

namespace quorate::journal {
namespace {

struct TwoPartitions {
  TwoPartitions() {
    machine.options.tail_bytes = 0;
    machine.options.scrub_bytes_per_second = 0;
    machine.options.on_offline = [](const absl::Status& status) { FAIL_CHECK(status.message()); };
    REQUIRE(machine.Start() == absl::OkStatus());
    for (int p = 0; p < 2; ++p) REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
  }
  ~TwoPartitions() { machine.Stop(); }

  // Makes every call on partition 0's directory, or on a file in it, fail with `error`.
  void Deny(int error) {
    machine.files.SetHook([this, error](const testing::FileCallInfo& call) {
      if (!absl::StartsWith(call.path, "/data/orders-0")) return absl::OkStatus();
      ++denied;
      return ErrnoError("open", call.path, error);
    });
  }
  absl::Status Append(int partition, size_t bytes) {
    for (int i = 0; i < 100 && !machine.journal->HasQueueSpace(); ++i) machine.RunFor(absl::Milliseconds(100));
    REQUIRE(machine.journal->HasQueueSpace());
    const std::string batch = MakeBatch(ends[partition], 1, 1, bytes);
    absl::Status status = machine.Append(Key(partition), batch);
    if (!status.ok()) return status;
    ++ends[partition];
    written[partition] += batch;
    return status;
  }
  // Appends twice the journal's capacity to partition 1.
  void PassJournalTwice() {
    for (int i = 0; i < 100; ++i) {
      REQUIRE(machine.journal->CheckAppendTo(Key(1)) == absl::OkStatus());
      REQUIRE(Append(1, 21'000) == absl::OkStatus());
      machine.RunFor(absl::Milliseconds(200));
    }
  }
  std::string Segment(int partition) {
    const std::string path = absl::StrCat("/data/orders-", partition, "/", OffsetFileName(Offset(0), kLogSuffix));
    return machine.files.Exists(path).value() ? machine.files.Contents(path) : std::string();
  }

  Machine machine;
  int64_t ends[2] = {0, 0};
  std::string written[2];
  int denied = 0;
};

TEST_CASE("A partition with an unusable directory refuses appends, but loses no record", "[journal]") {
  TwoPartitions two;
  Machine& machine = two.machine;
  two.Deny(GENERATE(EACCES, ENOTDIR));
  REQUIRE(two.Append(0, 1000) == absl::OkStatus());
  two.PassJournalTwice();
  CHECK(absl::StrContains(machine.journal->CheckAppendTo(Key(0)).message(), "/data/orders-0"));
  CHECK(OutcomeOf(two.Append(0, 1000)) == Outcome::kNotApplied);
  CHECK(machine.ReadAll(Key(0), 0).value() == two.written[0]);
  if (GENERATE(false, true)) {
    machine.files.Crash();
    machine.Stop();
    machine.files.Restart(testing::Survival::kNone);
    two.Deny(EACCES);
    REQUIRE(machine.Start() == absl::OkStatus());
    two.PassJournalTwice();
  }
  two.denied = 0;
  machine.RunFor(absl::Minutes(1));
  CHECK(two.denied <= 10);
  CHECK(two.Segment(1) == two.written[1]);

  machine.files.SetHook(nullptr);
  machine.RunFor(absl::Seconds(20));
  CHECK(two.Segment(0) == two.written[0]);
  CHECK(machine.journal->CheckAppendTo(Key(0)) == absl::OkStatus());
  CHECK(two.Append(0, 1000) == absl::OkStatus());
}

TEST_CASE("Appends fail at once while the journal is full of batches for an unusable directory", "[journal]") {
  TwoPartitions two;
  two.machine.options.journal_bytes = 8 * two.machine.options.segment_bytes;
  two.machine.Stop();
  REQUIRE(two.machine.Start() == absl::OkStatus());
  two.Deny(EACCES);
  // All seven batches arrive before the journal first tries to write one into a segment.
  for (int i = 0; i < 7; ++i) {
    two.machine.journal->Append({{Key(0), {ToPiece(MakeBatch(i, 1, 1, 60'000))}, Offset(0)}},
                                [](const absl::Status& status) { CHECK(status == absl::OkStatus()); });
  }
  two.machine.RunFor(absl::Seconds(20));
  CHECK(two.machine.journal->HasQueueSpace());
  CHECK(ReasonOf(two.machine.journal->CheckAppendTo(Key(1))) == Reason::kDiskFull);
  two.machine.files.SetHook(nullptr);
  two.machine.RunFor(absl::Seconds(20));
  two.PassJournalTwice();
}

TEST_CASE("A graceful shutdown reports the unusable directory, and writes the other partitions' segments",
          "[journal]") {
  TwoPartitions two;
  two.Deny(EACCES);
  for (int p = 0; p < 2; ++p) REQUIRE(two.Append(p, 1000) == absl::OkStatus());
  std::optional<absl::Status> settled;
  two.machine.journal->Settle(absl::Minutes(1), [&](const absl::Status& status) { settled = status; });
  two.machine.RunFor(absl::Seconds(1));
  CHECK(absl::StrContains(settled.value_or(absl::OkStatus()).message(), "/data/orders-0"));
  CHECK(two.Segment(1) == two.written[1]);
}

TEST_CASE("A directory that can't be removed blocks only a new partition of the same name", "[journal]") {
  TwoPartitions two;
  Machine& machine = two.machine;
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 1, 500)) == absl::OkStatus());
  machine.Settle();
  machine.files.SetHook([](const testing::FileCallInfo& call) {
    const bool is_denied = call.call == testing::FileCall::kRename && absl::StartsWith(call.path, "/data/orders-0");
    return is_denied ? ErrnoError("rename", call.path, EACCES) : absl::OkStatus();
  });
  REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(Key(0), std::move(done)); }).ok());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(two.Append(0, 1000) == absl::OkStatus());
  two.PassJournalTwice();
  machine.files.SetHook(nullptr);
  machine.RunFor(absl::Minutes(1));
  CHECK(two.Segment(0) == two.written[0]);
  CHECK(two.Segment(1) == two.written[1]);
}

TEST_CASE("A full disk behind a partition's link is reported, and stops only that partition", "[journal]") {
  TwoPartitions two;
  Machine& machine = two.machine;
  SendableFiles files(&machine.files);
  files.on_other_disk = "/data/orders-0";
  machine.Stop();
  machine.options.files = &files;
  REQUIRE(machine.Start() == absl::OkStatus());
  machine.files.SetHook([](const testing::FileCallInfo& call) {
    const bool is_full = call.call == testing::FileCall::kWrite && absl::StartsWith(call.path, "/data/orders-0/");
    return is_full ? ErrnoError("write", call.path, ENOSPC) : absl::OkStatus();
  });
  for (int p = 0; p < 2; ++p) CHECK(two.Append(p, 1000) == absl::OkStatus());
  machine.RunFor(absl::Seconds(15));
  std::string reported;
  for (const HealthProblem& problem : machine.journal->Problems()) reported += problem.kind + ": " + problem.message;
  CHECK_THAT(reported, matchers::Contains("records_refused: the directory of orders-0"));
  CHECK(two.Segment(1) == two.written[1]);
  CHECK(machine.journal->CheckAppendTo(Key(1)) == absl::OkStatus());

  machine.files.SetHook(nullptr);
  machine.RunFor(absl::Seconds(20));
  CHECK(two.Segment(0) == two.written[0]);
  CHECK(machine.journal->Problems().empty());
  machine.Stop();
}

}  // namespace
}  // namespace quorate::journal
