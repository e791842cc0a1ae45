// A repair fills a damaged range with another replica's batches. It must never put an intact batch at risk.
#include <cerrno>
#include <optional>
#include <string>
#include <vector>

#include "base/file_errors.h"
#include "broker/journal/fixtures.h"

namespace quorate::journal {
namespace {

using DamagedOffsets = std::vector<OffsetRange>;

// A journal with one partition, which holds ten batches of two records each.
struct RepairedLog {
  explicit RepairedLog(uint64_t segment_bytes = 1u << 20, uint64_t seed = 1) : machine(seed) {
    machine.options.tail_bytes = 0;
    REQUIRE(machine.Start().ok());
    REQUIRE(machine.Create(Key(0)).ok());
    machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = segment_bytes});
    for (int i = 0; i < 10; ++i) {
      batches.push_back(MakeBatch(2 * i, 1, 2, 100));
      REQUIRE(machine.Append(Key(0), batches.back(), 2 * i + 2).ok());
    }
    machine.Settle();
  }

  void Damage(size_t batch) {
    machine.files.FlipBit(kSegment, 8 * (machine.files.Contents(kSegment).find(batches[batch]) + 100));
    REQUIRE_FALSE(machine.Read(Key(0), static_cast<int64_t>(2 * batch), 1).ok());
  }
  std::string Bytes(int64_t from, int64_t to) const {
    std::string bytes;
    for (int64_t offset = from; offset < to; offset += 2) bytes += batches[static_cast<size_t>(offset / 2)];
    return bytes;
  }
  // Repairs the offsets [from, to). Returns the end offset of the repaired part, or -1 if the repair failed.
  int64_t Repair(int64_t from, int64_t to, std::optional<std::string> bytes = std::nullopt) {
    const auto reached = std::make_shared<std::optional<int64_t>>();
    machine.journal->Repair(Key(0), {Offset(from), Offset(to)}, {ToPiece(bytes.value_or(Bytes(from, 20)))},
                            [reached](absl::StatusOr<Offset> end) { *reached = end.value_or(kNoOffset).value(); });
    for (int i = 0; i < 4000 && !reached->has_value(); ++i) machine.RunFor(absl::Milliseconds(10));
    return reached->value();
  }
  void Restart() {
    machine.Stop();
    machine.options.create = false;
    REQUIRE(machine.Start().ok());
  }
  DamagedOffsets Damaged() const { return machine.journal->DamagedRanges(Key(0)); }

  static constexpr char kSegment[] = "/data/orders-0/00000000000000000000.log";
  Machine machine;
  std::vector<std::string> batches;
};

TEST_CASE("A repair fills one damaged range, and the other ranges stay marked as damaged", "[journal]") {
  RepairedLog log;
  for (const size_t batch : {1u, 3u, 5u, 9u}) log.Damage(batch);
  CHECK(log.Repair(0, 2) == -1);
  CHECK(log.Repair(6, 8) == 8);
  if (GENERATE(false, true)) log.Restart();
  log.machine.RunFor(absl::Minutes(1));  // the background checksum scan must leave the damaged ranges unchanged
  CHECK(log.Damaged() == DamagedOffsets{{Offset(2), Offset(4)}, {Offset(10), Offset(12)}, {Offset(18), Offset(20)}});
  for (const int64_t from : {18, 2, 10}) CHECK(log.Repair(from, from + 2) == from + 2);
  CHECK(log.Damaged().empty());
  REQUIRE(log.machine.Append(Key(0), MakeBatch(20, 1, 2, 100)).ok());
  log.machine.Settle();
  log.Restart();
  CHECK(log.machine.ReadAll(Key(0), 0).value() == log.Bytes(0, 20) + MakeBatch(20, 1, 2, 100));
}

TEST_CASE("A repair that fails on a read error loses no intact batch", "[journal]") {
  RepairedLog log;
  log.Damage(3);
  log.machine.files.SetHook([](const testing::FileCallInfo& call) {
    const bool is_bad = call.call == testing::FileCall::kRead && call.path == RepairedLog::kSegment;
    return is_bad ? ErrnoError("pread", call.path, EIO) : absl::OkStatus();
  });
  CHECK(log.Repair(6, 8) == -1);
  log.machine.files.SetHook(nullptr);
  CHECK(log.Repair(6, 8) == 8);
  CHECK(log.machine.ReadAll(Key(0), 0).value() == log.Bytes(0, 20));
}

TEST_CASE("Successive repairs restore a removed directory, at most one segment at a time", "[journal]") {
  RepairedLog log(1200);
  const std::vector<std::string> names = log.machine.files.List("/data/orders-0").value();
  for (const std::string& name : names) REQUIRE(log.machine.files.Remove("/data/orders-0/" + name).ok());
  REQUIRE(log.machine.files.Remove("/data/orders-0").ok());
  log.Restart();
  REQUIRE(log.machine.Open(Key(0)).value().damaged == DamagedOffsets{{Offset(0), Offset(20)}});
  CHECK(log.Repair(0, 2) == 2);
  CHECK(log.Repair(2, 6, log.Bytes(4, 6)) == 6);  // compaction removed offsets 2 and 3 on the other replica
  log.machine.RunFor(absl::Seconds(5));
  CHECK(log.Damaged() == DamagedOffsets{{Offset(6), Offset(20)}});
  CHECK(log.Repair(6, 20) == 8);
  CHECK(log.Repair(8, 20) == 16);
  CHECK(log.Repair(16, 20) == 20);
  log.Restart();
  log.machine.RunFor(absl::Minutes(1));
  CHECK(log.Damaged().empty());
  CHECK(log.machine.ReadAll(Key(0), 0).value() == log.Bytes(0, 2) + log.Bytes(4, 20));
}

TEST_CASE("A power loss at any step of a repair loses no intact batch", "[journal]") {
  bool is_repaired = false;
  for (int calls = 0; !is_repaired; ++calls) {
    CAPTURE(calls);
    RepairedLog log(1u << 20, static_cast<uint64_t>(calls) + 1);
    log.Damage(4);
    log.machine.RunFor(absl::Seconds(3));
    int left = calls;
    log.machine.files.SetHook([&](const testing::FileCallInfo& /*call*/) {
      return left-- > 0 ? absl::OkStatus() : MakeError(Reason::kStorage, Outcome::kUnknown, "the power is off");
    });
    const bool is_acknowledged = log.Repair(8, 10) == 10;
    log.machine.RunFor(absl::Seconds(12));  // the repaired segment is renamed into place
    is_repaired = left > 0;
    log.machine.files.Crash();
    log.machine.Stop();
    log.machine.files.SetHook(nullptr);
    log.machine.files.Restart(testing::Survival::kRandom);
    log.Restart();
    CHECK(Join(log.machine.Read(Key(0), 0, log.Bytes(0, 8).size()).value()) == log.Bytes(0, 8));
    CHECK(log.machine.ReadAll(Key(0), 10).value() == log.Bytes(10, 20));
    if (!is_acknowledged && !log.machine.Read(Key(0), 8, 1).ok()) CHECK(log.Repair(8, 10) == 10);
    CHECK(log.machine.ReadAll(Key(0), 0).value() == log.Bytes(0, 20));
  }
}

}  // namespace
}  // namespace quorate::journal
