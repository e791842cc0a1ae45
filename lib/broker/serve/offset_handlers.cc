#include "broker/serve/offset_handlers.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/batches/record_batch.h"
#include "broker/batches/records.h"
#include "broker/journal/decompression_turn.h"
#include "broker/journal/journal.h"
#include "broker/replicas/batch_walk.h"
#include "broker/replicas/replicas.h"
#include "wire/errors.h"
#include "wire/messages/log_offsets.h"

namespace quorate::broker {
namespace {

// The code below finds a record by its timestamp. The journal (the storage layer) knows each segment's newest
// timestamp. It also knows where in a segment the search for a timestamp should begin. Each batch header has the
// batch's newest timestamp. So a search reads a few headers and one batch, however long the log is.
//
// Thread-safe.

// All fields are -1 if no record matches.
struct FoundOffset {
  Offset offset = kNoOffset;
  int64_t timestamp = -1;
  int32_t leader_epoch = -1;
};

using Done = absl::AnyInvocable<void(absl::StatusOr<FoundOffset>) &&>;
using OnSkip = std::function<void(journal::OffsetRange)>;

// Calls `visit` for each record of the walk's current batch that has an offset of at least `start`, until `visit`
// returns false. An unreadable batch counts as empty. A lack of memory is an error, because the batch may be valid.
absl::Status VisitRecordsFrom(const wire::BatchHeader& header, const BatchWalk& walk, Offset start,
                              absl::FunctionRef<bool(const FoundOffset&)> visit) {
  std::string batch;
  if (!walk.ReadBatch(&batch).ok()) return absl::OkStatus();
  journal::PlainRecords plain;
  const absl::StatusOr<absl::string_view> records = plain.Decompress({header, batch});
  if (!records.ok()) return absl::IsUnavailable(records.status()) ? records.status() : absl::OkStatus();
  wire::RecordReader reader(*records);
  while (const std::optional<wire::RecordView> record = reader.Next()) {
    const int64_t timestamp = header.is_log_append_time() ? header.max_timestamp : wire::CreateTimeOf(header, *record);
    const Offset offset(header.base_offset + record->offset_delta);
    if (offset >= start && !visit({offset, timestamp, header.partition_leader_epoch})) break;
  }
  return absl::OkStatus();
}

// Returns the largest timestamp of the current batch's records from `start` on, or -1. The header's max_timestamp may
// belong to a deleted record: one below `start`, or one that compaction removed when it emptied the batch.
absl::StatusOr<int64_t> LargestTimeFrom(const wire::BatchHeader& header, const BatchWalk& walk, Offset start) {
  if (header.records_count > 0 && Offset(header.base_offset) >= start) return header.max_timestamp;
  int64_t largest = -1;
  absl::Status status = VisitRecordsFrom(header, walk, start, [&](const FoundOffset& record) {
    largest = std::max(largest, record.timestamp);
    return true;
  });
  if (!status.ok()) return status;
  return largest;
}

// The state of one search by timestamp. The journal divides a log into parts, which are offset ranges, and knows the
// newest timestamp of each part. The search reads only the parts that may contain the timestamp, one after the other.
struct Search {
  journal::Journal* journal;
  journal::PartitionKey key;
  Offset start;
  int64_t time;
  OnSkip on_skip;
  Done done;
  std::vector<journal::LogPart> parts = {};
  size_t next = 0;
  FoundOffset found = {};
  absl::Status status = absl::OkStatus();  // of the last batch that was searched
};

// Returns the parts of the log, cut to [`start`, `limit`). The records that aren't on disk yet form one more part,
// which may hold any timestamp.
std::vector<journal::LogPart> PartsBetween(const journal::Journal& journal, const journal::PartitionKey& key,
                                           Offset start, Offset limit) {
  std::vector<journal::LogPart> parts = journal.Parts(key);
  const Offset known = parts.empty() ? start : parts.back().end;
  if (known < limit) parts.push_back({.begin = known, .end = limit});
  for (journal::LogPart& part : parts) {
    part.begin = std::max(part.begin, start);
    part.end = std::min(part.end, limit);
  }
  std::erase_if(parts, [](const journal::LogPart& part) { return part.begin >= part.end; });
  return parts;
}

void SearchNextPart(std::shared_ptr<Search> search) {
  const auto may_have = [&](const journal::LogPart& part) { return part.newest_ms >= search->time; };
  while (search->next < search->parts.size() && !may_have(search->parts[search->next])) ++search->next;
  if (search->next == search->parts.size()) return std::move(search->done)(search->found);
  const journal::LogPart& part = search->parts[search->next++];
  const Offset end = part.end;
  const Offset from = part.begin;
  journal::Journal* journal = search->journal;
  journal->SeekTime(search->key, from, search->time, [search, end](const absl::StatusOr<Offset>& from) mutable {
    if (!from.ok()) return std::move(search->done)(from.status());
    WalkLog(
        search->journal, search->key, *from, end,
        [search](const wire::BatchHeader& header, const BatchWalk& walk) {
          if (header.max_timestamp < search->time) return true;
          // The search is linear, because the timestamps within a batch aren't ordered.
          search->status = VisitRecordsFrom(header, walk, search->start, [&](const FoundOffset& record) {
            if (record.timestamp >= search->time) search->found = record;
            return search->found.offset == kNoOffset;
          });
          return search->status.ok() && search->found.offset == kNoOffset;
        },
        [search](const absl::Status& status) mutable {
          if (!status.ok()) return std::move(search->done)(status);
          if (!search->status.ok()) return std::move(search->done)(search->status);
          if (search->found.offset != kNoOffset) return std::move(search->done)(search->found);
          SearchNextPart(std::move(search));
        },
        search->on_skip);
  });
}

void SearchTime(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset limit, int64_t time,
                const OnSkip& on_skip, Done done) {
  auto search = std::make_shared<Search>(Search{journal, key, start, time, on_skip, std::move(done)});
  search->parts = PartsBetween(*journal, key, start, limit);
  SearchNextPart(std::move(search));
}

// Finds the first record with the largest timestamp by reading batch headers. `at_least` is -1, or the timestamp of a
// record in [`start`, `limit`). The time index lets the walk skip the records that are older than `at_least`.
void ReadLargestTime(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset limit, int64_t at_least,
                     const OnSkip& on_skip, Done done) {
  journal->SeekTime(key, start, at_least, [=, done = std::move(done)](const absl::StatusOr<Offset>& from) mutable {
    if (!from.ok()) return std::move(done)(from.status());
    auto largest = std::make_shared<absl::StatusOr<int64_t>>(at_least);
    WalkLog(
        journal, key, *from, limit,
        [largest, start](const wire::BatchHeader& header, const BatchWalk& walk) {
          const absl::StatusOr<int64_t> time = LargestTimeFrom(header, walk, start);
          if (!time.ok() || *time > **largest) *largest = time;
          return time.ok();
        },
        [=, done = std::move(done)](const absl::Status& status) mutable {
          if (!status.ok()) return std::move(done)(status);
          if (!largest->ok()) return std::move(done)(largest->status());
          if (**largest < 0) return std::move(done)(FoundOffset());
          SearchTime(journal, key, start, limit, **largest, on_skip, std::move(done));
        },
        on_skip);
  });
}

// Finds the first record with the largest timestamp in `part`. The part's newest_ms is only an upper bound, because it
// may belong to a deleted or uncommitted record.
void SearchLargestIn(journal::Journal* journal, journal::PartitionKey key, journal::LogPart part, const OnSkip& on_skip,
                     Done done) {
  if (part.newest_ms == INT64_MAX) {
    return ReadLargestTime(journal, key, part.begin, part.end, -1, on_skip, std::move(done));
  }
  SearchTime(journal, key, part.begin, part.end, part.newest_ms, on_skip,
             [=, done = std::move(done)](absl::StatusOr<FoundOffset> found) mutable {
               if (!found.ok() || found->offset != kNoOffset) return std::move(done)(std::move(found));
               // Timestamps usually rise, so the last record's timestamp lets the walk skip most of the part.
               SearchTime(journal, key, part.end - 1, part.end, 0, on_skip,
                          [=, done = std::move(done)](const absl::StatusOr<FoundOffset>& last) mutable {
                            if (!last.ok()) return std::move(done)(last.status());
                            ReadLargestTime(journal, key, part.begin, part.end, last->timestamp, on_skip,
                                            std::move(done));
                          });
             });
}

// Whether MAX_TIMESTAMP prefers a record with `timestamp` and `offset` to `best`.
bool Outranks(int64_t timestamp, Offset offset, const FoundOffset& best) {
  return timestamp > best.timestamp || (timestamp == best.timestamp && offset < best.offset);
}

// Searches `parts`, newest first, until none of the remaining parts can hold a better record than `best`.
void SearchLargest(journal::Journal* journal, journal::PartitionKey key, std::vector<journal::LogPart> parts,
                   FoundOffset best, const OnSkip& on_skip, Done done) {
  const auto newest = std::ranges::max_element(parts, {}, &journal::LogPart::newest_ms);
  if (newest == parts.end() || !Outranks(newest->newest_ms, newest->begin, best)) return std::move(done)(best);
  const journal::LogPart part = *newest;
  parts.erase(newest);
  SearchLargestIn(journal, key, part, on_skip,
                  [=, parts = std::move(parts), done = std::move(done)](absl::StatusOr<FoundOffset> found) mutable {
                    if (!found.ok()) return std::move(done)(std::move(found));
                    if (Outranks(found->timestamp, found->offset, best)) best = *found;
                    SearchLargest(journal, key, std::move(parts), best, on_skip, std::move(done));
                  });
}

// Finds the first record in [`start`, `limit`) whose timestamp is `time` or later (K-O2). Without a `time`, finds the
// first record with the largest timestamp (K-O3). `done` runs once, on a thread of the journal. The search fails if it
// meets corrupt or lost records, unless `skips_damage` is set.
void SearchOffset(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset limit,
                  std::optional<int64_t> time, bool skips_damage, Done done) {
  const OnSkip on_skip = skips_damage ? OnSkip([](journal::OffsetRange /*range*/) {}) : nullptr;
  if (time.has_value()) return SearchTime(journal, key, start, limit, *time, on_skip, std::move(done));
  SearchLargest(journal, key, PartsBetween(*journal, key, start, limit), FoundOffset(), on_skip, std::move(done));
}

using partition::Replica;
using OffsetSlot = wire::ListOffsetsResponse::ListOffsetsPartitionResponse;

// Special timestamps of ListOffsets, besides earliest and latest (K-O1, O3, O4). IsKnown checks that the request's
// version supports them.
constexpr int64_t kOfLargestTime = -3;
constexpr int64_t kEarliestLocal = -4;
constexpr int64_t kLatestTiered = -5;
constexpr int64_t kEarliestToUpload = -6;

constexpr int16_t kVersionWithUnavailable = 5;

bool IsKnown(int64_t timestamp, int16_t version) {
  switch (timestamp) {
    case kOfLargestTime:
      return version >= 7;
    case kEarliestLocal:
      return version >= 8;
    case kLatestTiered:
      return version >= 9;
    case kEarliestToUpload:
      return version >= 11;
    default:
      return timestamp >= wire::kEarliestTimestamp;
  }
}

int32_t EpochAt(const partition::EpochList& epochs, Offset offset) {
  int32_t epoch = -1;
  for (const partition::EpochStart& entry : epochs.entries()) {
    if (entry.start <= offset) epoch = entry.epoch;
  }
  return epoch;
}

struct OffsetQuery {
  int16_t version = 0;
  bool stable_only = false;
  bool from_replica = false;
  int64_t timestamp = 0;
  int32_t leader_epoch = -1;
  Offset first_stored = {};  // the earliest offset is at least this one
};

// Returns the retriable error for a consumer whose answer depends on the latest offset, if a new leader doesn't know
// that offset yet (KIP-207). Otherwise returns kNone.
wire::ErrorCode CheckKnowsLatest(const OffsetQuery& request, const Replica& replica) {
  if (request.from_replica || replica.KnowsLatest()) return wire::kNone;
  return request.version >= kVersionWithUnavailable ? wire::kOffsetNotAvailable : wire::kLeaderNotAvailable;
}

// Segments that were removed by hand leave a gap once no replica has them, and damage on a sole replica. The earliest
// offset lies after both. The stored start offset stays, because the operator may still put the segments back.
Offset EarliestOffset(const OffsetQuery& request, const Replica& replica) {
  Offset earliest = std::max(replica.start(), request.first_stored);
  const auto& damaged = replica.damaged();
  if (replica.assignment().replicas.size() == 1 && !damaged.empty() && damaged.front().begin <= earliest) {
    earliest = damaged.front().end;
  }
  return std::max(replica.start(), std::min(earliest, replica.last_stable()));
}

// Returns true if the replica's in-memory state was enough to fill `slot`. Returns false if the caller must search the
// log up to `*limit`.
bool FillFromState(const OffsetQuery& request, const Replica& replica, OffsetSlot* slot, Offset* limit) {
  slot->error_code = replica.CheckLeader(request.leader_epoch);
  if (slot->error_code != wire::kNone) return true;
  *limit = request.stable_only ? replica.last_stable() : replica.high_watermark();
  const auto response = [slot](Offset offset, int32_t epoch) {
    slot->offset = offset.value();
    slot->leader_epoch = epoch;
    return true;
  };
  switch (request.timestamp) {
    case wire::kLatestTimestamp:
      // A follower gets the log end offset, committed or not (K-R32).
      if (request.from_replica) return response(replica.end(), replica.epochs().last_epoch());
      slot->error_code = CheckKnowsLatest(request, replica);
      if (slot->error_code != wire::kNone) return true;
      return response(*limit, replica.epochs().last_epoch());
    case kOfLargestTime:
      // Any committed record above the high watermark may have the largest timestamp.
      slot->error_code = CheckKnowsLatest(request, replica);
      return slot->error_code != wire::kNone;
    case wire::kEarliestTimestamp:
    case kEarliestLocal: {
      const Offset earliest = EarliestOffset(request, replica);
      return response(earliest, EpochAt(replica.epochs(), earliest));
    }
    case kLatestTiered:
    case kEarliestToUpload:
      return true;  // there is no tiered storage
    default:
      return false;
  }
}

// A monitor asks for the offsets of all partitions, and would keep each one open. Returns whether `slot` is filled.
bool FillIfUnused(PartitionTable& table, absl::string_view topic,
                  const wire::ListOffsetsRequest::ListOffsetsPartition& requested, OffsetSlot* slot) {
  const std::optional<int32_t> epoch = table.LeaderEpochIfUnused(topic, requested.partition_index);
  if (!epoch.has_value() || (requested.current_leader_epoch >= 0 && requested.current_leader_epoch != *epoch))
    return false;
  const int64_t time = requested.timestamp;
  if (time == wire::kLatestTimestamp || time == wire::kEarliestTimestamp || time == kEarliestLocal) {
    slot->offset = 0;
    slot->leader_epoch = *epoch;
  }
  return true;
}

// If a request names a partition more than once, the response has a single error for that partition (K-B6). This map
// holds the repeated partitions. A partition's value is true once its error has been added to the response.
using Twice = std::map<std::pair<std::string, int32_t>, bool>;

Twice FindTwice(const wire::ListOffsetsRequest& request) {
  std::set<std::pair<std::string, int32_t>> seen;
  Twice twice;
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      std::pair<std::string, int32_t> name(topic.name, partition.partition_index);
      if (!seen.insert(name).second) twice.emplace(std::move(name), false);
    }
  }
  return twice;
}

wire::ErrorCode ErrorOf(const PartitionTable::LookupResult& found) {
  return found.error == wire::kNone && found.partition == nullptr ? wire::kNotLeaderOrFollower : found.error;
}

}  // namespace

void HandleListOffsets(PartitionTable& table, journal::Journal* journal, int16_t version,
                       const wire::ListOffsetsRequest& request, ResponseCallback<wire::ListOffsetsResponse> respond) {
  auto pending = PendingResponse<wire::ListOffsetsResponse>::Make(std::move(respond));
  Twice twice = FindTwice(request);
  pending->response.topics.resize(request.topics.size());
  for (size_t t = 0; t < request.topics.size(); ++t) {
    const wire::ListOffsetsRequest::ListOffsetsTopic& topic = request.topics[t];
    wire::ListOffsetsResponse::ListOffsetsTopicResponse& out = pending->response.topics[t];
    out.name = topic.name;
    out.partitions.reserve(topic.partitions.size());  // keeps the `slot` pointers valid
    for (const wire::ListOffsetsRequest::ListOffsetsPartition& requested : topic.partitions) {
      const auto named_twice = twice.find({topic.name, requested.partition_index});
      if (named_twice != twice.end() && std::exchange(named_twice->second, true)) continue;
      OffsetSlot* slot = &out.partitions.emplace_back();
      slot->partition_index = requested.partition_index;
      const bool is_valid = named_twice == twice.end() && IsKnown(requested.timestamp, version);
      // A leader's request is meant to wake the partition.
      if (is_valid && request.replica_id < 0 && FillIfUnused(table, topic.name, requested, slot)) continue;
      const PartitionTable::LookupResult found = table.Find(absl::string_view(topic.name), requested.partition_index);
      slot->error_code = ErrorOf(found);
      if (named_twice != twice.end()) slot->error_code = wire::kInvalidRequest;
      if (slot->error_code == wire::kNone && !IsKnown(requested.timestamp, version))
        slot->error_code = wire::kUnsupportedVersion;
      if (slot->error_code != wire::kNone) continue;
      OffsetQuery query{version, request.isolation_level == 1, request.replica_id >= 0, requested.timestamp,
                        requested.current_leader_epoch};
      // As in Kafka, a gap that compaction has left doesn't move the earliest offset.
      const bool is_earliest = query.timestamp == wire::kEarliestTimestamp || query.timestamp == kEarliestLocal;
      if (is_earliest && !query.from_replica && !found.rules->settings.compact) {
        const std::vector<journal::LogPart> parts = journal->Parts(found.partition->key());
        if (!parts.empty()) query.first_stored = parts.front().begin;
      }
      pending->Expect();
      found.partition->Do(
          [pending, slot, query, journal, key = found.partition->key()](Replica& replica, partition::Effects* /*out*/) {
            Offset limit;
            if (FillFromState(query, replica, slot, &limit)) return pending->Done();
            const std::optional<int64_t> time =
                query.timestamp == kOfLargestTime ? std::nullopt : std::make_optional(query.timestamp);
            // A sole replica can't repair damaged records from another copy. Skip those records, as Fetch does.
            const bool is_sole = replica.assignment().replicas.size() == 1;
            const wire::ErrorCode if_missing = CheckKnowsLatest(query, replica);
            SearchOffset(journal, key, replica.start(), limit, time, is_sole,
                         [pending, slot, if_missing](absl::StatusOr<FoundOffset> found) {
                           if (found.ok()) {
                             if (found->offset == kNoOffset) slot->error_code = if_missing;
                             slot->offset = found->offset.value();
                             slot->timestamp = found->timestamp;
                             slot->leader_epoch = found->leader_epoch;
                           } else {
                             slot->error_code = wire::kKafkaStorageError;
                           }
                           pending->Done();
                         });
          });
    }
  }
  pending->Done();
}

void HandleOffsetForLeaderEpoch(PartitionTable& table, const wire::OffsetForLeaderEpochRequest& request,
                                ResponseCallback<wire::OffsetForLeaderEpochResponse> respond) {
  auto pending = PendingResponse<wire::OffsetForLeaderEpochResponse>::Make(std::move(respond));
  pending->response.topics.resize(request.topics.size());
  for (size_t t = 0; t < request.topics.size(); ++t) {
    const wire::OffsetForLeaderEpochRequest::OffsetForLeaderTopic& topic = request.topics[t];
    wire::OffsetForLeaderEpochResponse::OffsetForLeaderTopicResult& out = pending->response.topics[t];
    out.topic = topic.topic;
    out.partitions.resize(topic.partitions.size());
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      const wire::OffsetForLeaderEpochRequest::OffsetForLeaderPartition& requested = topic.partitions[p];
      wire::OffsetForLeaderEpochResponse::EpochEndOffset* slot = &out.partitions[p];
      slot->partition = requested.partition;
      const PartitionTable::LookupResult found = table.Find(absl::string_view(topic.topic), requested.partition);
      slot->error_code = ErrorOf(found);
      if (slot->error_code != wire::kNone) continue;
      pending->Expect();
      found.partition->Do([pending, slot, requested](Replica& replica, partition::Effects* /*out*/) {
        slot->error_code = replica.CheckLeader(requested.current_leader_epoch);
        if (slot->error_code == wire::kNone && requested.leader_epoch >= 0) {
          const partition::EpochEnd end = replica.epochs().EndOf(requested.leader_epoch, replica.end());
          slot->leader_epoch = end.epoch;
          slot->end_offset = end.end.value();
        }
        pending->Done();
      });
    }
  }
  pending->Done();
}

}  // namespace quorate::broker
