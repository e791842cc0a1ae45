#include "broker/aborted_transactions.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "broker/batch_walk.h"
#include "wire/batch_builder.h"

namespace quorate::broker {
namespace {

// Finds the commit or abort marker of each transaction in a Fetch response. The search replays the response's batches
// into `producers`, which starts empty and tracks each producer's transactions. If transactions are still open at the
// end of the response, the search goes on with the log's later batches.
struct MarkerSearch {
  void Observe(const partition::BatchInfo& batch) {
    producers.Observe(batch, 0);
    if (producers.ContinuesTransaction(batch)) {
      open.insert(batch.producer_id);
    } else {
      open.erase(batch.producer_id);
    }
  }

  partition::Producers producers{SIZE_MAX};
  std::set<int64_t> open;
};

std::map<Offset, BufferSlice> MarkersByOffset(const partition::Replica& replica, partition::OffsetRange range) {
  std::map<Offset, BufferSlice> markers;
  for (const partition::Producers::Aborted& aborted : replica.producers().AbortedIn(range.begin, range.end)) {
    if (aborted.last >= range.end) break;
    const int16_t epoch = replica.producers().EpochOf(aborted.producer_id).value_or(0);
    const auto marker = std::make_shared<std::string>(
        wire::EndTransactionMarker(false, aborted.producer_id, epoch, /*coordinator_epoch=*/-1, /*timestamp=*/-1));
    wire::SetBaseOffset(aborted.last.value(), marker->data());
    wire::SetLeaderEpoch(LeaderEpochAt(replica, aborted.last), marker->data());
    markers.try_emplace(aborted.last, BufferSlice{marker, *marker});
  }
  return markers;
}

// A hole is a damaged range of the log that was skipped when the producer state was built. A transaction that was open
// at the start of a hole is treated as if its abort marker lay inside the hole. Its real outcome is unknown.
bool IsInHole(const partition::Replica& replica, Offset offset) {
  return std::ranges::any_of(replica.producers().holes(), [offset](const partition::Producers::Hole& hole) {
    return hole.begin <= offset && offset < hole.end;
  });
}

std::vector<BufferSlice> InOffsetOrder(const std::map<Offset, BufferSlice>& batches) {
  std::vector<BufferSlice> slices;
  slices.reserve(batches.size());
  for (const auto& [offset, batch] : batches) slices.push_back(batch);
  return slices;
}

}  // namespace

AbortedInResponse::AbortedInResponse(const std::vector<BufferSlice>& slices) {
  BatchWalk walk(slices);
  uint64_t bytes = 0;
  for (wire::BatchHeader header; walk.Next(&header); bytes += header.size()) {
    if (begin_ == kNoOffset) begin_ = Offset(header.base_offset);
    end_ = Offset(header.next_offset());
    if (!header.is_transactional()) continue;
    batches_.push_back(ToInfo(header, walk));
    // ToInfo returns kEmptied in two cases: compaction has removed the marker's record, or the record can't be read. A
    // positive records_count rules out the first case.
    if (batches_.back().marker == partition::Marker::kEmptied && header.records_count > 0) is_readable_ = false;
  }
  if (bytes != SizeOf(slices)) is_readable_ = false;
}

void AbortedInResponse::Add(const partition::Producers& producers, Offset from) {
  for (const partition::Producers::Aborted& aborted : producers.AbortedIn(from, end_)) {
    aborted_.try_emplace({aborted.last, aborted.producer_id}, aborted.first);
  }
}

void AbortedInResponse::AddKnown(const partition::Replica& replica, Offset from) { Add(replica.producers(), from); }

void AbortedInResponse::AddForgotten(journal::Journal* journal, journal::PartitionKey key,
                                     const partition::Replica& replica, journal::Journal::Done done) {
  if (!is_readable_) return std::move(done)(absl::UnavailableError("a batch of the response can't be read"));
  const partition::Producers::Forgotten forgotten = replica.producers().forgotten();
  if (batches_.empty() || begin_ >= forgotten.below) return std::move(done)(absl::OkStatus());
  const auto search = std::make_shared<MarkerSearch>();
  for (const partition::BatchInfo& batch : batches_) search->Observe(batch);
  // The search needs only the markers of the aborted transactions that the replica has dropped from memory. It stops at
  // the lower of two bounds:
  // * `end_ + forgotten.length`, because none of these transactions spans more than `forgotten.length` offsets.
  // * `forgotten.below`, because all of their markers lie below that offset.
  //
  // The + 1 includes a batch that begins exactly at the bound. That batch matters if disk damage has destroyed a
  // marker, because then only the producer's next batch shows that the transaction has ended.
  const Offset to = search->open.empty() ? end_ : std::min(end_ + forgotten.length, forgotten.below) + 1;
  const Offset limit = std::min(to, replica.end());
  if (limit > replica.durable()) return std::move(done)(absl::UnavailableError("the markers aren't on disk yet"));
  std::function<void(journal::OffsetRange)> on_skip;
  if (replica.assignment().replicas.size() <= 1) {
    on_skip = [search](journal::OffsetRange damaged) {
      search->producers.OnHole(damaged.begin, damaged.end);
      search->open.clear();
    };
  }
  WalkLog(
      journal, key, end_, limit,
      [search](const wire::BatchHeader& header, const BatchWalk& walk) {
        if (search->open.contains(header.producer_id)) search->Observe(ToInfo(header, walk));
        return !search->open.empty();
      },
      [this, search, done = std::move(done)](absl::Status status) mutable {
        Add(search->producers, begin_);
        std::move(done)(std::move(status));
      },
      std::move(on_skip));
}

std::vector<wire::FetchResponse::AbortedTransaction> AbortedInResponse::Finish(std::vector<BufferSlice>* slices) const {
  std::map<int64_t, std::vector<const partition::BatchInfo*>> by_producer;
  for (const partition::BatchInfo& batch : batches_) by_producer[batch.producer_id].push_back(&batch);
  std::vector<wire::FetchResponse::AbortedTransaction> listed;
  Offset end = end_;
  for (const auto& [ending, first] : aborted_) {
    const auto [last, producer_id] = ending;
    const std::vector<const partition::BatchInfo*>& batches = by_producer[producer_id];
    const auto inside = std::ranges::lower_bound(batches, first, {}, &partition::BatchInfo::base);
    const auto behind = std::ranges::upper_bound(batches, last, {}, &partition::BatchInfo::base);
    if (inside >= behind) continue;
    listed.push_back({producer_id, first.value()});
    if (behind != batches.end() && (*(behind - 1))->marker != partition::Marker::kAbort)
      end = std::min(end, (*behind)->base);
  }
  if (end < end_) TruncateAt(end, slices);
  return listed;
}

int32_t LeaderEpochAt(const partition::Replica& replica, Offset offset) {
  int32_t epoch = -1;
  for (const partition::EpochStart& entry : replica.epochs().entries()) {
    if (entry.start <= offset) epoch = entry.epoch;
  }
  return epoch;
}

std::vector<BufferSlice> AbortMarkersIn(const partition::Replica& replica, partition::OffsetRange range) {
  return InOffsetOrder(MarkersByOffset(replica, range));
}

void FitRepairToAborted(const partition::Replica& replica, partition::OffsetRange range,
                        std::vector<BufferSlice>* batches) {
  std::map<Offset, BufferSlice> merged = MarkersByOffset(replica, range);
  std::erase_if(merged, [&](const auto& marker) { return IsInHole(replica, marker.first); });
  std::map<int64_t, Offset> dropped_from;  // producer id → the first offset to drop
  for (const partition::Producers::Aborted& aborted : replica.producers().AbortedIn(range.end, range.end)) {
    if (replica.compacted() && !IsInHole(replica, aborted.last)) dropped_from[aborted.producer_id] = aborted.first;
  }
  if (merged.empty() && dropped_from.empty()) return;
  for (const BufferSlice& slice : *batches) {
    for (absl::string_view rest = slice.memory; const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);) {
      const Offset base(batch->header.base_offset);
      if (base >= range.end) break;
      // The leader may have only a placeholder where this replica needs its abort marker.
      if (IsPlaceholder(batch->header) && merged.contains(base)) continue;
      merged.erase(merged.lower_bound(base), merged.lower_bound(Offset(batch->header.next_offset())));
      const auto dropped = dropped_from.find(batch->header.producer_id);
      if (dropped != dropped_from.end() && base >= dropped->second) continue;
      merged.try_emplace(base, BufferSlice{slice.owner, batch->bytes});
    }
  }
  *batches = InOffsetOrder(merged);
}

}  // namespace quorate::broker
