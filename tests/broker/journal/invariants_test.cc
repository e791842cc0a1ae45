// The journal's classes check their preconditions at every call. Each test violates a precondition on purpose.
#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "broker/journal/catalog/partition_log.h"
#include "broker/journal/wal/tail.h"
#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::journal {
namespace {

BatchesSummary Between(int64_t first, int64_t last) { return {Offset(first), Offset(last), 100, {}}; }

TEST_CASE("PartitionLog::Append detects offsets and positions that are out of order", "[journal]") {
  const auto notices = [](absl::string_view condition, absl::FunctionRef<void(PartitionLog&)> spoil) {
    PartitionLog log;
    log.Append(Between(0, 9), 4096, Offset(0));
    spoil(log);
    return Breaks(condition, [&] { log.Append(Between(10, 19), 8192, Offset(0)); });
  };
  CHECK_FALSE(notices("broken", [](PartitionLog&) {}));
  CHECK(notices("log.start <=", [](PartitionLog& log) { log.start = Offset(5); }));
  CHECK(notices("log.high_watermark <=", [](PartitionLog& log) { log.high_watermark = Offset(21); }));
  CHECK(notices("log.cleaned_to <=", [](PartitionLog& log) { log.cleaned_to = Offset(21); }));
  CHECK(notices("log.epochs.back().start <=", [](PartitionLog& log) { log.epochs.push_back({Epoch(1), Offset(21)}); }));
  CHECK(
      notices("log.segments.back().base <=", [](PartitionLog& log) { log.segments.push_back(LogSegment{Offset(5)}); }));
  CHECK(notices("position > runs.back()", [](PartitionLog& log) { log.runs.back().position = 8192; }));
  CHECK(Breaks("batches.first <= batches.last", [] { PartitionLog().Append(Between(5, 4), 4096, Offset(0)); }));
}

TEST_CASE("The cache of the newest batches detects appends and truncations that are out of order", "[journal]") {
  Tail tail(1000);
  const PartitionKey key;
  Tail::Partition* const partition = tail.Add(key, Offset(0), Offset(0));
  tail.Append(key, partition, {Offset(0), Offset(9), 2, {}});
  CHECK(Breaks("entry.first >= partition->end", [&] { tail.Append(key, partition, {Offset(9), Offset(9), 3, {}}); }));
  CHECK(Breaks("entry.call >=", [&] { tail.Append(key, partition, {Offset(10), Offset(10), 1, {}}); }));
  CHECK(Breaks("end <= partition->end", [&] { tail.Truncate(partition, Offset(12)); }));
}

}  // namespace
}  // namespace quorate::journal
