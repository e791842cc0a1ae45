#include "broker/replicas/aborted_transactions.h"

#include <algorithm>
#include <optional>
#include <string>

#include "broker/batches/batch_builder.h"
#include "broker/replicas/batch_walk.h"
#include "broker/replicas/marker_search.h"

namespace quorate::broker {
namespace {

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
  for (wire::BatchHeader header; walk.Next(&header); bytes_ += header.size()) {
    end_ = Offset(header.next_offset());
    if (!header.is_transactional()) continue;
    batches_.push_back(ToInfo(header, walk));
    // ToInfo returns kEmptied in two cases: compaction has removed the marker's record, or the record can't be read. A
    // positive records_count rules out the first case.
    if (batches_.back().marker == partition::Marker::kEmptied && header.records_count > 0) is_readable_ = false;
  }
  if (bytes_ != SizeOf(slices)) is_readable_ = false;
}

void AbortedInResponse::AddKnown(const partition::Replica& replica, Offset from) {
  for (const partition::Producers::Aborted& aborted : replica.producers().AbortedIn(from, end_)) {
    aborted_.try_emplace({aborted.last, aborted.producer_id}, aborted.first);
  }
}

void AbortedInResponse::AddForgotten(MarkerSearch* search, const partition::Replica& replica,
                                     journal::Journal::Done done) {
  if (!is_readable_) return std::move(done)(absl::UnavailableError("a batch of the response can't be read"));
  if (search == nullptr) return std::move(done)(absl::OkStatus());
  search->Decide(batches_, end_, bytes_, replica, [this, search, done = std::move(done)](absl::Status status) mutable {
    for (const partition::Producers::Aborted& aborted : search->aborted()) {
      if (aborted.first < end_) aborted_.try_emplace({aborted.last, aborted.producer_id}, aborted.first);
    }
    std::move(done)(std::move(status));
  });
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

BufferSlice RebuiltMarker::BuildAt(Offset offset, const partition::Replica& replica) const {
  std::string batch =
      wire::EndTransactionMarker(commits, producer_id, producer_epoch, /*coordinator_epoch=*/-1, /*timestamp=*/-1);
  wire::SetBaseOffset(offset.value(), batch.data());
  wire::SetLeaderEpoch(LeaderEpochAt(replica, offset), batch.data());
  return CopyToSlice(batch);
}

std::map<Offset, RebuiltMarker> RememberedAborts(const partition::Replica& replica, partition::OffsetRange range) {
  std::map<Offset, RebuiltMarker> markers;
  for (const partition::Producers::Aborted& aborted : replica.producers().AbortedIn(range.begin, range.end)) {
    if (aborted.last >= range.end) break;
    if (IsInHole(replica, aborted.last)) continue;
    const int16_t epoch = replica.producers().EpochOf(aborted.producer_id).value_or(0);
    markers.try_emplace(aborted.last, RebuiltMarker{aborted.producer_id, epoch});
  }
  return markers;
}

void FitRepairToAborted(const partition::Replica& replica, partition::OffsetRange range,
                        std::vector<BufferSlice>* batches) {
  std::map<Offset, BufferSlice> merged;
  for (const auto& [offset, marker] : RememberedAborts(replica, range))
    merged[offset] = marker.BuildAt(offset, replica);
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
