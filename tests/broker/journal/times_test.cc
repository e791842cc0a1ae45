// A lookup by timestamp needs only a few reads, regardless of the log's length.
#include "absl/strings/match.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/segments/log_segment.h"

namespace quorate::journal {
namespace {

constexpr int64_t kBegin = 1'600'000'000'000;

Offset Seek(Machine* machine, int64_t from, int64_t timestamp) {
  return machine
      ->Ask<Offset>([&](auto done) { machine->journal->SeekTime(Key(0), Offset(from), timestamp, std::move(done)); })
      .value();
}

TEST_CASE("A search by timestamp finds the right part of the log, and then uses that part's time index", "[journal]") {
  Machine machine;
  machine.options.journal_bytes = 16u << 20;  // so that all batches stay in the journal until Settle
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 100'000, .index_interval_bytes = 4096});
  constexpr int kBatches = 1000;
  for (int i = 0; i < kBatches; ++i) {
    REQUIRE(machine.Append(Key(0), MakeBatch(2 * i, 1, 2, 250, kBegin + 1000 * i)) == absl::OkStatus());
  }
  const auto check_parts = [&](bool settled) {
    const std::vector<LogPart> parts = machine.journal->Parts(Key(0));
    REQUIRE(!parts.empty());
    CHECK(parts.front().begin == Offset(0));
    CHECK(parts.back().end == Offset(2 * kBatches));
    for (size_t i = 0; i < parts.size(); ++i) {
      if (i > 0) CHECK(parts[i].begin == parts[i - 1].end);
      CHECK(parts[i].newest_ms == kBegin + 1000 * ((parts[i].end.value() - 1) / 2));
    }
    CHECK((parts.size() > 4) == settled);
  };
  check_parts(false);
  machine.Settle();
  check_parts(true);
  for (const int wanted : {0, 1, 7, 400, 401, 999}) {
    const int64_t time = kBegin + 1000 * wanted;
    const std::vector<LogPart> parts = machine.journal->Parts(Key(0));
    const auto part = std::find_if(parts.begin(), parts.end(), [&](const LogPart& p) { return p.newest_ms >= time; });
    REQUIRE(part != parts.end());
    const uint64_t reads = machine.files.CountOf(testing::FileCall::kRead);
    const Offset from = Seek(&machine, part->begin.value(), time);
    CHECK(machine.files.CountOf(testing::FileCall::kRead) - reads < 30);
    CHECK(from <= Offset(2 * wanted));
    CHECK(from >= Offset(2 * wanted - 20));  // the index has an entry about every 4 KiB
  }
}

TEST_CASE("A read uses an index that the segment didn't have when it was first read", "[journal]") {
  Machine machine;
  machine.options.journal_bytes = 16u << 20;
  machine.options.tail_bytes = 0;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 1, 10)) == absl::OkStatus());
  machine.Settle();
  REQUIRE_FALSE(machine.files.Exists("/data/orders-0/00000000000000000000.index").value());
  REQUIRE(Join(machine.Read(Key(0), 0, 1).value()) == MakeBatch(0, 1, 1, 10));
  constexpr int kLast = 200;
  for (int i = 1; i <= kLast; ++i) REQUIRE(machine.Append(Key(0), MakeBatch(i, 1, 1, 5000)) == absl::OkStatus());
  machine.Settle();
  const uint64_t reads = machine.files.CountOf(testing::FileCall::kRead);
  CHECK(Join(machine.Read(Key(0), kLast, 1).value()) == MakeBatch(kLast, 1, 1, 5000));
  CHECK(machine.files.CountOf(testing::FileCall::kRead) - reads < 30);
}

TEST_CASE("A closed segment's time index ends with its largest timestamp", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 10'000});
  REQUIRE(machine.Append(Key(0), MakeBatch(0, 1, 1, 10, kBegin)) == absl::OkStatus());
  REQUIRE(machine.Append(Key(0), MakeBatch(1, 1, 1, 10, kBegin + 7)) == absl::OkStatus());
  const bool rolls_later = GENERATE(false, true);
  if (rolls_later) machine.Settle();
  REQUIRE(machine.Append(Key(0), MakeBatch(2, 1, 1, 9'900, kBegin + 9)) == absl::OkStatus());
  machine.Settle();
  std::string entry;
  AppendTimeIndexEntry(kBegin + 7, 1, &entry);
  const std::string path = "/data/orders-0/00000000000000000000.timeindex";
  REQUIRE(machine.files.Exists(path).value());
  CHECK(machine.files.Contents(path) == entry);
}

TEST_CASE("A corrupt time index is ignored", "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  for (int i = 0; i < 100; ++i) {
    REQUIRE(machine.Append(Key(0), MakeBatch(i, 1, 1, 500, kBegin + i)) == absl::OkStatus());
  }
  machine.Settle();
  REQUIRE(Seek(&machine, 0, kBegin + 50) > Offset(30));
  const std::string path = "/data/orders-0/00000000000000000000.timeindex";
  std::string index = machine.files.Contents(path);
  REQUIRE(index.size() >= 24);
  for (size_t at = 11; at < index.size(); at += 12) index[at] = static_cast<char>(index[at] + 3);
  machine.files.SetContents(path, index);
  CHECK(Seek(&machine, 0, kBegin + 50) == Offset(0));
}

TEST_CASE("Appending to an index doesn't truncate the file, even if the largest timestamp stays the same",
          "[journal]") {
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  int truncations = 0;
  machine.files.SetHook([&](const testing::FileCallInfo& info) {
    if (info.call == testing::FileCall::kTruncate && absl::EndsWith(info.path, "index")) ++truncations;
    return absl::OkStatus();
  });
  for (int64_t offset = 0; offset < 9; ++offset) {
    REQUIRE(machine.Append(Key(0), MakeBatch(offset, 1, 1, 5000), offset) == absl::OkStatus());
    if (offset % 3 == 2) machine.RunFor(absl::Seconds(15));
  }
  machine.files.SetHook(nullptr);
  CHECK(truncations == 0);
  CHECK(machine.files.Contents("/data/orders-0/00000000000000000000.index").size() == 8 * 8);
  CHECK(machine.files.Contents("/data/orders-0/00000000000000000000.timeindex").size() == 12);
}

TEST_CASE("A segment rolls by its own age where timestamps are missing", "[journal]") {
  const int64_t first = GENERATE(int64_t{-1}, kBegin);
  const int64_t later = first < 0 ? GENERATE(int64_t{-1}, kBegin) : -1;
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  machine.journal->SetSegmentLimits(Key(0), {.segment_age = absl::Seconds(50)});
  for (int i = 0; i < 4; ++i) {
    REQUIRE(machine.Append(Key(0), MakeBatch(i, 1, 1, 10, i == 0 ? first : later)) == absl::OkStatus());
    machine.RunFor(absl::Seconds(20));
  }
  const std::vector<LogPart> parts = machine.journal->Parts(Key(0));
  REQUIRE(parts.size() == 2);
  CHECK(parts.back().begin == Offset(3));
}

}  // namespace
}  // namespace quorate::journal
