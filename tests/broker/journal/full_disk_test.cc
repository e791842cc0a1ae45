// A full disk doesn't take the data directory offline. The journal waits for free space instead. The "reserve" is the
// amount of disk space that appends must leave free.
#include "broker/journal/fixtures.h"

namespace quorate::journal {
namespace {

TEST_CASE("While free space is below the reserve, the journal refuses appends but accepts other changes", "[journal]") {
  Machine machine;
  machine.options.reserve_bytes = 1u << 20;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  const std::string first = MakeBatch(0, 1, 1, 1000);
  REQUIRE(machine.Append(Key(0), first, 1) == absl::OkStatus());
  machine.files.SetQuotaBytes(machine.files.TotalBytes() + (400u << 10));
  machine.RunFor(absl::Seconds(1));
  CHECK(ReasonOf(machine.journal->CheckAppend()) == Reason::kDiskFull);
  CHECK(ReasonOf(machine.Append(Key(0), MakeBatch(1, 1, 1, 1000))) == Reason::kDiskFull);
  CHECK(machine.journal->ReadTail(Key(0), Offset(1), 100)->empty());
  CHECK(machine.ReadAll(Key(0), 0).value() == first);
  CHECK(machine.Call([&](auto done) { machine.journal->StartEpoch(Key(0), Epoch(3), std::move(done)); }).ok());
  CHECK(machine.Call([&](auto done) { machine.journal->Remove(Key(0), std::move(done)); }).ok());
  machine.files.SetQuotaBytes(UINT64_MAX);
  machine.RunFor(absl::Seconds(1));
  CHECK(machine.journal->CheckAppend() == absl::OkStatus());
}

TEST_CASE("Appends never use the reserved disk space, and resume after a partition is deleted", "[journal]") {
  constexpr uint64_t kReserve = 1u << 20;
  constexpr uint64_t kDisk = 8u << 20;
  Machine machine;
  machine.options.reserve_bytes = kReserve;
  machine.files.SetQuotaBytes(kDisk);
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Create(Key(1)) == absl::OkStatus());
  const auto free = [&] { return kDisk - machine.files.TotalBytes(); };
  int64_t ends[2] = {0, 0};
  for (int i = 0; machine.journal->CheckAppend().ok(); ++i) {
    REQUIRE(i < 1000);
    int64_t& end = ends[i % 2];
    REQUIRE(machine.Append(Key(i % 2), MakeBatch(end, 1, 1, 20'000), end) == absl::OkStatus());
    ++end;
    // Moving the batches from the journal into segments may free a little space.
    machine.RunFor(absl::Milliseconds(20));
    if (!machine.journal->CheckAppend().ok()) machine.RunFor(absl::Minutes(1));
    REQUIRE(free() >= kReserve);
  }
  CHECK(ReasonOf(machine.journal->CheckAppend()) == Reason::kDiskFull);
  CHECK(free() < 2 * kReserve);
  REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(Key(0), std::move(done)); }).ok());
  machine.RunFor(absl::Seconds(5));
  CHECK(machine.journal->CheckAppend() == absl::OkStatus());
  CHECK(machine.Append(Key(1), MakeBatch(ends[1], 1, 1, 20'000)) == absl::OkStatus());
}

TEST_CASE("If another program fills the disk, the journal holds accepted appends until space is freed", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  machine.RunFor(absl::Seconds(3));
  machine.files.SetQuotaBytes(machine.files.TotalBytes());
  std::string all;
  int answers = 0;
  for (int i = 0; i < 40; ++i) {
    const std::string batch = MakeBatch(i, 1, 1, i == 0 ? 1'500'000 : 100);  // batch 0 needs a new journal file
    all += batch;
    machine.journal->Append({{Key(0), {ToPiece(batch)}, Offset(0)}}, [&](const absl::Status& status) {
      CHECK(status == absl::OkStatus());
      ++answers;
    });
    machine.RunFor(absl::Milliseconds(10));
  }
  machine.RunFor(absl::Minutes(1));
  CHECK(answers == 0);
  CHECK(ReasonOf(machine.journal->CheckAppend()) == Reason::kDiskFull);
  machine.files.SetQuotaBytes(UINT64_MAX);
  machine.RunFor(absl::Seconds(1));
  CHECK(answers == 40);
  CHECK(machine.ReadAll(Key(0), 0).value() == all);
  machine.Stop();
  REQUIRE(machine.Start() == absl::OkStatus());
  CHECK(machine.ReadAll(Key(0), 0).value() == all);
}

TEST_CASE("A journal that is closed while its disk is full completes its waiting calls", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  machine.RunFor(absl::Seconds(3));
  machine.files.SetQuotaBytes(machine.files.TotalBytes());
  std::optional<absl::Status> answer;
  machine.journal->Append({{Key(0), {ToPiece(MakeBatch(0, 1, 1, 1'500'000))}, Offset(0)}},
                          [&](absl::Status status) { answer = std::move(status); });
  machine.RunFor(absl::Seconds(1));
  CHECK_FALSE(answer.has_value());
  machine.Stop();
  REQUIRE(answer.has_value());
  CHECK(ReasonOf(*answer) == Reason::kShuttingDown);
  CHECK(OutcomeOf(*answer) == Outcome::kUnknown);
}

}  // namespace
}  // namespace quorate::journal
