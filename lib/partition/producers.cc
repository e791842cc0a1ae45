#include "partition/producers.h"

#include <algorithm>

#include "base/invariant.h"
#include "wire/errors.h"

namespace quorate::partition {

Producers::Verdict Producers::Check(const BatchInfo& batch, size_t producers_max) const {
  if (batch.producer_id < 0) return {};
  const auto found = producers_.find(batch.producer_id);
  if (found == producers_.end()) {
    if (producers_.size() >= producers_max) return {.error = wire::kPolicyViolation};
    // Any sequence is accepted: the producer has expired here, or its topic was created anew (K-I5).
    return {.begins_late = batch.first_sequence != 0};
  }
  const Producer& known = found->second;
  if (batch.producer_epoch < known.epoch) return {.error = wire::kInvalidProducerEpoch};
  const bool may_skip = known.gaps != gaps_;
  if (batch.producer_epoch > known.epoch) {
    if (batch.first_sequence != 0 && !may_skip) return {.error = wire::kOutOfOrderSequenceNumber};
    return {.begins_late = batch.first_sequence != 0};
  }
  for (size_t i = 0; i < known.batches; ++i) {
    const Sent& sent = known.sent[i];
    if (sent.first_sequence == batch.first_sequence && sent.last_delta == batch.last_delta) {
      return {.duplicate_of = sent.base, .duplicate_end = sent.base + sent.last_delta + 1};
    }
  }
  bool begins_late = batch.first_sequence != 0;
  if (known.batches > 0) {
    const Sent& last = known.sent[known.batches - 1];
    const int32_t expected = SequenceAfter(last.first_sequence, last.last_delta + 1);
    begins_late = batch.first_sequence != expected;
    if (begins_late && !(may_skip && IsSequenceAhead(batch.first_sequence, expected))) {
      return {.error = wire::kOutOfOrderSequenceNumber};
    }
  }
  if (known.transaction != kNoOffset && !batch.transactional) return {.error = wire::kInvalidTxnState};
  return {.begins_late = begins_late};
}

void Producers::Observe(const BatchInfo& batch, int64_t now_ms) {
  if (batch.producer_id < 0) return;
  if (producers_.size() >= kProducersMax + kProducersMax / 8) ForgetOldest();
  Producer& producer = producers_[batch.producer_id];
  producer.last_seen_ms = now_ms;
  producer.timestamp_ms = batch.max_timestamp < 0 ? now_ms : std::min(batch.max_timestamp, now_ms);
  producer.gaps = gaps_;
  if (batch.producer_epoch != producer.epoch) {
    producer.epoch = batch.producer_epoch;
    producer.batches = 0;
  }
  if (batch.marker != Marker::kNone) return ObserveMarker(batch, producer);
  if (producer.batches == kBatchesKept) {
    std::move(producer.sent.begin() + 1, producer.sent.end(), producer.sent.begin());
    --producer.batches;
  }
  if (!QUORATE_INVARIANT(producer.batches < kBatchesKept, "batches=", producer.batches)) return;
  producer.sent[producer.batches++] = {batch.first_sequence, batch.last_delta, batch.base};
  if (batch.transactional && producer.transaction == kNoOffset) {
    producer.transaction = batch.base;
    const bool is_new = open_.emplace(batch.base, batch.producer_id).second;
    QUORATE_INVARIANT(is_new, "producer=", batch.producer_id, " began_at=", batch.base.value());
  }
}

void Producers::ObserveMarker(const BatchInfo& batch, Producer& producer) {
  producer.coordinator_epoch = std::max(producer.coordinator_epoch, batch.coordinator_epoch);
  if (producer.transaction == kNoOffset) return;
  ended_.push_back({producer.transaction, batch.base});
  if (batch.marker == Marker::kAbort) aborted_.push_back({batch.producer_id, producer.transaction, batch.base});
  // One that stays open for ever would hide all that comes behind it from those who read only what is committed.
  const size_t closed = open_.erase({producer.transaction, batch.producer_id});
  QUORATE_INVARIANT(closed == 1, "producer=", batch.producer_id, " began_at=", producer.transaction.value());
  producer.transaction = kNoOffset;
}

void Producers::Expire(int64_t now_ms, int64_t after_ms, size_t producers_max) {
  const bool is_crowded = producers_.size() * 2 >= producers_max;
  absl::erase_if(producers_, [&](const auto& entry) {
    const Producer& producer = entry.second;
    const int64_t since_ms = is_crowded ? producer.timestamp_ms : producer.last_seen_ms;
    return producer.transaction == kNoOffset && now_ms - since_ms >= after_ms;
  });
}

// Only a replica that copies or replays a log gets here. No leader knew more than the newest kProducersMax.
void Producers::ForgetOldest() {
  std::vector<std::pair<Offset, int64_t>> by_age;
  by_age.reserve(producers_.size());
  for (const auto& [id, producer] : producers_) {
    if (producer.transaction != kNoOffset) continue;
    by_age.emplace_back(producer.batches == 0 ? kNoOffset : producer.sent[producer.batches - 1].base, id);
  }
  const size_t excess = std::min(by_age.size(), producers_.size() - kProducersMax);
  std::nth_element(by_age.begin(), by_age.begin() + static_cast<std::ptrdiff_t>(excess), by_age.end());
  for (size_t i = 0; i < excess; ++i) producers_.erase(by_age[i].second);
}

Offset Producers::LastStable(Offset high_watermark) const {
  Offset stable = high_watermark;
  if (!open_.empty()) stable = std::min(stable, open_.begin()->first);
  for (const Ended& transaction : ended_) {
    if (transaction.marker >= high_watermark) stable = std::min(stable, transaction.first);
  }
  return stable;
}

void Producers::OnHighWatermark(Offset high_watermark) {
  size_t below = 0;
  while (below < ended_.size() && ended_[below].marker < high_watermark) ++below;
  ended_.erase(ended_.begin(), ended_.begin() + static_cast<std::ptrdiff_t>(below));
}

std::vector<Producers::Aborted> Producers::AbortedIn(Offset from, Offset to) const {
  const auto first = std::lower_bound(aborted_.begin(), aborted_.end(), from,
                                      [](const Aborted& entry, Offset offset) { return entry.last < offset; });
  std::vector<Aborted> overlapping;
  std::copy_if(first, aborted_.end(), std::back_inserter(overlapping),
               [to](const Aborted& entry) { return entry.first < to; });
  return overlapping;
}

void Producers::RaiseStart(Offset start) {
  const auto kept = std::lower_bound(aborted_.begin(), aborted_.end(), start,
                                     [](const Aborted& entry, Offset offset) { return entry.last < offset; });
  aborted_.erase(aborted_.begin(), kept);
}

}  // namespace quorate::partition
