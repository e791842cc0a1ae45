#include "broker/replicas/marker_search.h"

#include <algorithm>
#include <functional>

#include "broker/batches/records.h"
#include "broker/replicas/aborted_transactions.h"

namespace quorate::broker {
namespace {

constexpr uint64_t kSearchStepBytesMin = 512;
constexpr size_t kWaitingSearchesMax = 1024;
constexpr size_t kWaitingTransactionsMax = 200'000;
constexpr absl::Duration kSearchIdleMax = absl::Seconds(30);

}  // namespace

MarkerSearch::MarkerSearch(journal::Journal* journal, journal::PartitionKey key, Offset from, Room room)
    : journal_(journal),
      key_(key),
      room_(std::move(room)),
      compacted_to_(journal->CompactionOf(key).compacted_to),
      from_(from),
      scanned_(from) {}

// A kept batch must not outlive a compaction, which may go on to remove its abort marker.
bool MarkerSearch::StillMatches(const partition::Replica& replica) const {
  return replica.damaged().empty() && committed_.end <= replica.high_watermark() &&
         LeaderEpochAt(replica, committed_.end - 1) == committed_.epoch &&
         journal_->CompactionOf(key_).compacted_to == compacted_to_;
}

void MarkerSearch::MoveTo(Offset from) {
  from_ = from;
  while (!aborted_.empty() && aborted_.front().last < from) aborted_.pop_front();
  for (; !kept_.empty() && kept_.front().end <= from; kept_.pop_front()) {
    kept_bytes_ -= kept_.front().cost();
    *room_ += static_cast<int64_t>(kept_.front().cost());
  }
}

std::vector<BufferSlice> MarkerSearch::Read(uint64_t max_bytes) const {
  std::string bytes;
  Offset next = from_;
  for (const Kept& batch : kept_) {
    if (batch.begin > next) break;
    if (!bytes.empty() && bytes.size() + batch.bytes.size() > max_bytes) return {CopyToSlice(bytes)};
    bytes += batch.bytes;
    next = batch.end;
  }
  if (bytes.size() <= std::min<uint64_t>(max_bytes, kWalkStepBytes) / 4) return {};
  return {CopyToSlice(bytes)};
}

void MarkerSearch::Observe(const partition::BatchInfo& batch) {
  using partition::Marker;
  if (const auto open = open_.find(batch.producer_id); open != open_.end()) {
    const bool is_lost =
        wire::FollowsLostMarker(batch.producer_epoch, batch.marker != Marker::kNone, open->second.epoch);
    const bool aborts = is_lost || batch.marker == Marker::kAbort;
    if (aborts) aborted_.push_back({batch.producer_id, open->second.first, is_lost ? batch.base - 1 : batch.base});
    if (aborts || batch.marker == Marker::kCommit) open_.erase(open);
  }
  if (batch.transactional && batch.marker == Marker::kNone)
    open_.try_emplace(batch.producer_id, Open{batch.base, batch.producer_epoch});
}

void MarkerSearch::Keep(const wire::BatchHeader& header, const BatchWalk& walk) {
  Kept batch{scanned_, Offset(header.next_offset()), {}};
  if (!is_reusable_ || *room_ < static_cast<int64_t>(header.size()) || !walk.ReadBatch(&batch.bytes).ok()) return;
  kept_bytes_ += batch.cost();
  *room_ -= static_cast<int64_t>(batch.cost());
  kept_.push_back(std::move(batch));
}

bool MarkerSearch::HasOpenBelow(Offset end) const {
  return std::ranges::any_of(open_, [end](const auto& entry) { return entry.second.first < end; });
}

void MarkerSearch::Decide(const std::vector<partition::BatchInfo>& batches, Offset end, uint64_t bytes,
                          const partition::Replica& replica, journal::Journal::Done done) {
  for (const partition::BatchInfo& batch : batches) {
    if (batch.end() > scanned_) Observe(batch);
  }
  scanned_ = std::max(scanned_, end);
  // The search needs only the markers of the forgotten transactions. None of these spans more than `forgotten.length`
  // offsets, and all their markers lie below `forgotten.below`.
  //
  // The + 1 includes a batch that begins exactly at the bound. That batch matters if disk damage has destroyed a
  // marker, because then only the producer's next batch shows that the transaction has ended.
  const partition::Producers::Forgotten forgotten = replica.producers().forgotten();
  const Offset bound = HasOpenBelow(end) ? std::min(end + forgotten.length, forgotten.below) + 1 : end;
  const Offset limit = std::min(bound, replica.end());
  if (limit > replica.durable()) return std::move(done)(absl::UnavailableError("the markers aren't on disk yet"));
  const Offset committed = std::min(replica.high_watermark(), replica.durable());
  committed_ = {LeaderEpochAt(replica, committed - 1), committed};
  is_reusable_ = limit <= committed && end < forgotten.below && replica.damaged().empty();
  if (scanned_ >= limit) return std::move(done)(absl::OkStatus());
  std::function<void(journal::OffsetRange)> on_skip;
  if (replica.assignment().replicas.size() <= 1) {
    on_skip = [this](journal::OffsetRange damaged) {
      is_reusable_ = false;
      for (const auto& [id, open] : std::exchange(open_, {})) aborted_.push_back({id, open.first, damaged.begin});
    };
  }
  // Most markers are near, so the first step is small enough to be read twice. The walk ends only between two steps, so
  // that the next fetch needn't repeat one.
  const uint64_t step = std::max({bytes / 8, kept_bytes_ / 2, kSearchStepBytesMin});
  WalkLog(
      journal_, key_, scanned_, is_reusable_ ? committed : limit,
      [this, end, limit](const wire::BatchHeader& header, const BatchWalk& walk) {
        if (header.producer_id >= 0) Observe(ToInfo(header, walk));
        Keep(header, walk);
        scanned_ = Offset(header.next_offset());
        return !walk.is_at_last() || (scanned_ < limit && HasOpenBelow(end));
      },
      [self = shared_from_this(), done = std::move(done)](absl::Status status) mutable {
        std::move(done)(std::move(status));
      },
      std::move(on_skip), step);
}

std::shared_ptr<MarkerSearch> MarkerSearches::Remove(std::list<Waiting>::iterator at) {
  std::shared_ptr<MarkerSearch> search = std::move(at->search);
  transactions_ -= search->open_.size() + search->aborted_.size();
  waiting_.erase(at);
  return search;
}

std::shared_ptr<MarkerSearch> MarkerSearches::Take(journal::PartitionKey key, Offset from,
                                                   const partition::Replica& replica) {
  std::shared_ptr<MarkerSearch> search;
  {
    const MutexLock lock(mutex_);
    // The nearest search is probably this consumer's own. Another one would be missed by a slower consumer.
    auto nearest = waiting_.end();
    for (auto at = waiting_.begin(); at != waiting_.end(); ++at) {
      const MarkerSearch& one = *at->search;
      if (one.key_ != key || from < one.from_ || from > one.scanned_) continue;
      if (nearest == waiting_.end() || one.from_ > nearest->search->from_) nearest = at;
    }
    if (nearest != waiting_.end()) search = Remove(nearest);
  }
  if (search == nullptr || !search->StillMatches(replica))
    return std::make_shared<MarkerSearch>(journal_, key, from, room_);
  search->MoveTo(from);
  return search;
}

std::optional<std::vector<BufferSlice>> MarkerSearches::Read(journal::PartitionKey key, Offset from, uint64_t max_bytes,
                                                             const partition::Replica& replica, Instant now) {
  std::shared_ptr<MarkerSearch> search = Take(key, from, replica);
  std::vector<BufferSlice> slices = search->Read(max_bytes);
  PutBack(std::move(search), now);
  if (slices.empty()) return std::nullopt;
  return slices;
}

void MarkerSearches::PutBack(std::shared_ptr<MarkerSearch> search, Instant now) {
  if (!search->is_reusable_) return;
  const MutexLock lock(mutex_);
  transactions_ += search->open_.size() + search->aborted_.size();
  waiting_.push_back({std::move(search), now});
  while (waiting_.size() > kWaitingSearchesMax || transactions_ > kWaitingTransactionsMax) Remove(waiting_.begin());
}

void MarkerSearches::DropIdle(Instant now) {
  const MutexLock lock(mutex_);
  while (!waiting_.empty() && now - waiting_.front().since > kSearchIdleMax) Remove(waiting_.begin());
}

}  // namespace quorate::broker
