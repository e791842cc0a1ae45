#include "broker/offset_search.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/batch_walk.h"
#include "wire/batch_records.h"
#include "wire/record_batch.h"
#include "wire/records.h"

namespace quorate::broker {
namespace {

using Done = absl::AnyInvocable<void(absl::StatusOr<FoundOffset>) &&>;
using OnSkip = std::function<void(journal::OffsetRange)>;

// The first record of a batch at or after `start` whose timestamp is `time` or later. The timestamps within a batch
// aren't ordered.
std::optional<FoundOffset> SearchBatch(const wire::BatchHeader& header, absl::string_view batch, Offset start,
                                       int64_t time) {
  std::string memory;
  const absl::StatusOr<absl::string_view> records = wire::DecompressRecords({header, batch}, &memory);
  if (!records.ok()) return std::nullopt;
  wire::RecordReader reader(*records);
  while (const std::optional<wire::RecordView> record = reader.Next()) {
    const int64_t timestamp =
        header.is_log_append_time() ? header.max_timestamp : header.base_timestamp + record->timestamp_delta;
    const Offset offset(header.base_offset + record->offset_delta);
    if (offset >= start && timestamp >= time) return FoundOffset{offset, timestamp, header.partition_leader_epoch};
  }
  return std::nullopt;
}

// Searches the parts of a log that may contain the timestamp, one after the other.
struct Search {
  journal::Journal* journal;
  journal::PartitionKey key;
  Offset start;
  Offset limit;
  int64_t time;
  OnSkip on_skip;
  Done done;
  std::vector<journal::LogPart> parts = {};
  size_t next = 0;
  FoundOffset found = {};
};

// The parts that overlap [`start`, `limit`). The records that aren't on disk yet form one more part, with any
// timestamp.
std::vector<journal::LogPart> PartsBetween(const journal::Journal& journal, const journal::PartitionKey& key,
                                           Offset start, Offset limit) {
  std::vector<journal::LogPart> parts = journal.Parts(key);
  const Offset known = parts.empty() ? start : parts.back().end;
  if (known < limit) parts.push_back({.begin = known, .end = limit});
  std::erase_if(parts, [&](const journal::LogPart& part) { return part.end <= start || part.begin >= limit; });
  return parts;
}

void SearchNextPart(std::shared_ptr<Search> search) {
  const auto may_have = [&](const journal::LogPart& part) { return part.newest_ms >= search->time; };
  while (search->next < search->parts.size() && !may_have(search->parts[search->next])) ++search->next;
  if (search->next == search->parts.size()) return std::move(search->done)(search->found);
  const journal::LogPart& part = search->parts[search->next++];
  const Offset end = std::min(part.end, search->limit);
  const Offset from = std::max(part.begin, search->start);
  journal::Journal* journal = search->journal;
  journal->SeekTime(search->key, from, search->time, [search, end](const absl::StatusOr<Offset>& from) mutable {
    if (!from.ok()) return std::move(search->done)(from.status());
    WalkLog(
        search->journal, search->key, *from, end,
        [search](const wire::BatchHeader& header, const BatchWalk& walk) {
          if (header.max_timestamp < search->time) return true;
          std::string batch;
          if (!walk.ReadBatch(&batch).ok()) return true;
          const std::optional<FoundOffset> here = SearchBatch(header, batch, search->start, search->time);
          if (here.has_value()) search->found = *here;
          return !here.has_value();
        },
        [search](const absl::Status& status) mutable {
          if (!status.ok()) return std::move(search->done)(status);
          if (search->found.offset != kNoOffset) return std::move(search->done)(search->found);
          SearchNextPart(std::move(search));
        },
        search->on_skip);
  });
}

void SearchTime(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset limit, int64_t time,
                const OnSkip& on_skip, Done done) {
  auto search = std::make_shared<Search>(Search{journal, key, start, limit, time, on_skip, std::move(done)});
  search->parts = PartsBetween(*journal, key, start, limit);
  SearchNextPart(std::move(search));
}

// The largest time of all, off the headers: what is known of a part may be that of a record that was deleted.
void ReadLargestTime(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset limit,
                     const OnSkip& on_skip, Done done) {
  auto largest = std::make_shared<int64_t>(-1);
  WalkLog(
      journal, key, start, limit,
      [largest](const wire::BatchHeader& header, const BatchWalk& /*walk*/) {
        *largest = std::max(*largest, header.max_timestamp);
        return true;
      },
      [=, done = std::move(done)](const absl::Status& status) mutable {
        if (!status.ok()) return std::move(done)(status);
        if (*largest < 0) return std::move(done)(FoundOffset());
        SearchTime(journal, key, start, limit, *largest, on_skip, std::move(done));
      },
      on_skip);
}

}  // namespace

void SearchOffset(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset limit,
                  std::optional<int64_t> time, bool skips_damage, Done done) {
  const OnSkip on_skip = skips_damage ? OnSkip([](journal::OffsetRange /*range*/) {}) : nullptr;
  if (time.has_value()) return SearchTime(journal, key, start, limit, *time, on_skip, std::move(done));
  int64_t largest = -1;
  for (const journal::LogPart& part : PartsBetween(*journal, key, start, limit)) {
    largest = std::max(largest, part.newest_ms);
  }
  if (largest == INT64_MAX) return ReadLargestTime(journal, key, start, limit, on_skip, std::move(done));
  if (largest < 0) return std::move(done)(FoundOffset());
  SearchTime(journal, key, start, limit, largest, on_skip,
             [=, done = std::move(done)](absl::StatusOr<FoundOffset> found) mutable {
               const bool is_there = !found.ok() || found->offset != kNoOffset;
               if (is_there) return std::move(done)(std::move(found));
               ReadLargestTime(journal, key, start, limit, on_skip, std::move(done));
             });
}

}  // namespace quorate::broker
