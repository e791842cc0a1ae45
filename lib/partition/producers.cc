#include "partition/producers.h"

#include <algorithm>

#include "base/crc32c.h"
#include "base/invariant.h"
#include "base/little_endian.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

constexpr uint32_t kMagic = 0x314e5051;  // "QPN1"

absl::Status Damaged(absl::string_view what) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied, absl::StrCat("a note about producers ", what));
}

}  // namespace

Producers::Verdict Producers::Check(const BatchInfo& batch, bool log_was_ever_used) const {
  if (batch.producer_id < 0) return {};
  const auto found = producers_.find(batch.producer_id);
  if (found == producers_.end()) {
    // Sequences that a new partition never saw are retries whose first batch failed: taking a later one would lose the
    // first for good (K-I5).
    if (!log_was_ever_used && batch.first_sequence != 0) return {.error = wire::kOutOfOrderSequenceNumber};
    return {.begins_late = batch.first_sequence != 0};
  }
  const Producer& known = found->second;
  if (batch.producer_epoch < known.epoch) return {.error = wire::kInvalidProducerEpoch};
  if (batch.producer_epoch > known.epoch) {
    if (batch.first_sequence != 0) return {.error = wire::kOutOfOrderSequenceNumber};
    return {};
  }
  for (size_t i = 0; i < known.batches; ++i) {
    const Sent& sent = known.sent[i];
    if (sent.first_sequence == batch.first_sequence && sent.last_delta == batch.last_delta) {
      return {.duplicate_of = sent.base, .duplicate_end = sent.base + sent.last_delta + 1};
    }
  }
  if (known.batches > 0) {
    const Sent& last = known.sent[known.batches - 1];
    if (batch.first_sequence != SequenceAfter(last.first_sequence, last.last_delta + 1)) {
      return {.error = wire::kOutOfOrderSequenceNumber};
    }
  }
  if (known.transaction != kNoOffset && !batch.transactional) return {.error = wire::kInvalidTxnState};
  return {.begins_late = known.batches == 0 && batch.first_sequence != 0};
}

void Producers::Observe(const BatchInfo& batch, int64_t now_ms) {
  if (batch.producer_id < 0) return;
  if (producers_.size() >= kProducersMax && !producers_.contains(batch.producer_id)) ForgetSilent();
  Producer& producer = producers_[batch.producer_id];
  producer.last_seen_ms = now_ms;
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

void Producers::Expire(int64_t now_ms, int64_t after_ms) {
  absl::erase_if(producers_, [&](const auto& entry) {
    return entry.second.transaction == kNoOffset && now_ms - entry.second.last_seen_ms >= after_ms;
  });
}

// An eighth at a time, so that its cost is spread over many new producers.
void Producers::ForgetSilent() {
  std::vector<int64_t> times;
  times.reserve(producers_.size());
  for (const auto& [id, producer] : producers_) times.push_back(producer.last_seen_ms);
  const auto nth = times.begin() + static_cast<std::ptrdiff_t>(times.size() / 8);
  std::nth_element(times.begin(), nth, times.end());
  const int64_t limit = *nth;
  size_t to_forget = times.size() / 8 + 1;
  absl::erase_if(producers_, [&](const auto& entry) {
    if (to_forget == 0 || entry.second.transaction != kNoOffset || entry.second.last_seen_ms > limit) return false;
    --to_forget;
    return true;
  });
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

// ---- As bytes (docs/formats/producer-note.md) ----

std::string Producers::Encode() const {
  std::string out;
  AppendLittleEndian(kMagic, &out);
  AppendLittleEndian(static_cast<uint32_t>(producers_.size()), &out);
  for (const auto& [id, producer] : producers_) {
    AppendLittleEndian(id, &out);
    AppendLittleEndian(producer.epoch, &out);
    AppendLittleEndian(producer.batches, &out);
    AppendLittleEndian(producer.coordinator_epoch, &out);
    AppendLittleEndian(producer.last_seen_ms, &out);
    AppendLittleEndian(producer.transaction.value(), &out);
    for (size_t i = 0; i < producer.batches; ++i) {
      AppendLittleEndian(producer.sent[i].first_sequence, &out);
      AppendLittleEndian(producer.sent[i].last_delta, &out);
      AppendLittleEndian(producer.sent[i].base.value(), &out);
    }
  }
  AppendLittleEndian(static_cast<uint32_t>(ended_.size()), &out);
  for (const Ended& transaction : ended_) {
    AppendLittleEndian(transaction.first.value(), &out);
    AppendLittleEndian(transaction.marker.value(), &out);
  }
  AppendLittleEndian(static_cast<uint32_t>(aborted_.size()), &out);
  for (const Aborted& transaction : aborted_) {
    AppendLittleEndian(transaction.producer_id, &out);
    AppendLittleEndian(transaction.first.value(), &out);
    AppendLittleEndian(transaction.last.value(), &out);
  }
  AppendLittleEndian(Crc32c(out), &out);
  return out;
}

absl::StatusOr<Producers> Producers::Decode(absl::string_view note) {
  Producers table;
  if (note.size() < 2 * sizeof(uint32_t)) return Damaged("is too short");
  const absl::string_view body = note.substr(0, note.size() - sizeof(uint32_t));
  if (Crc32c(body) != ReadLittleEndian<uint32_t>(note.data() + body.size())) return Damaged("has a wrong checksum");
  ByteReader in(body);
  if (in.Take<uint32_t>() != kMagic) return Damaged("has another format than this build reads");
  const auto producers = in.Take<uint32_t>();
  for (uint32_t i = 0; i < producers && in.ok(); ++i) {
    const auto id = in.Take<int64_t>();
    Producer producer;
    producer.epoch = in.Take<int16_t>();
    producer.batches = in.Take<uint8_t>();
    producer.coordinator_epoch = in.Take<int32_t>();
    producer.last_seen_ms = in.Take<int64_t>();
    producer.transaction = Offset(in.Take<int64_t>());
    if (producer.batches > kBatchesKept) return Damaged("has more batches of a producer than are kept");
    for (size_t batch = 0; batch < producer.batches; ++batch) {
      Sent& sent = producer.sent[batch];
      sent.first_sequence = in.Take<int32_t>();
      sent.last_delta = in.Take<int32_t>();
      sent.base = Offset(in.Take<int64_t>());
    }
    if (producer.transaction != kNoOffset) table.open_.emplace(producer.transaction, id);
    table.producers_.emplace(id, producer);
  }
  const auto ended = in.Take<uint32_t>();
  for (uint32_t i = 0; i < ended && in.ok(); ++i) {
    const Offset first(in.Take<int64_t>());
    table.ended_.push_back({first, Offset(in.Take<int64_t>())});
  }
  const auto aborted = in.Take<uint32_t>();
  for (uint32_t i = 0; i < aborted && in.ok(); ++i) {
    const auto id = in.Take<int64_t>();
    const Offset first(in.Take<int64_t>());
    table.aborted_.push_back({id, first, Offset(in.Take<int64_t>())});
  }
  if (!in.AtEnd()) return Damaged("ends early or late");
  return table;
}

}  // namespace quorate::partition
