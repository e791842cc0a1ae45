// Tracks a partition's producers and their transactions. This file uses these terms:
//
// - A marker is the control batch that commits or aborts a transaction.
// - A hole is a damaged range of the log. Any markers in a hole are unreadable.
// - A producer snapshot is the tracked state, encoded as bytes (docs/internals/formats/producer-note.md).

#include "cluster/partition/producers.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/invariant.h"
#include "base/little_endian.h"
#include "base/simulation.h"
#include "quorate/status.h"
#include "wire/errors.h"
#include "wire/producer_epochs.h"

namespace quorate::partition {
namespace {

// The next two classes write and read the integer fields of a producer snapshot. A field is either little endian or a
// zigzag varint. If the caller passes `previous`, a varint is delta-encoded: it holds the field's value minus
// `*previous`. After a delta-encoded field, Put and Take set `*previous` to that field's value.
//
// Calls must come from one thread at a time.

class SnapshotFieldWriter {
 public:
  SnapshotFieldWriter(bool varints, std::string* out) : varints_(varints), out_(out) {}

  template <typename T>
  void Put(T value, int64_t* previous = nullptr) {
    if (!varints_) return AppendLittleEndian(value, out_);
    auto number = static_cast<uint64_t>(static_cast<int64_t>(value));
    if (previous != nullptr) number -= static_cast<uint64_t>(std::exchange(*previous, value));
    number = (number << 1) ^ (0 - (number >> 63));
    for (; number >= 0x80; number >>= 7) out_->push_back(static_cast<char>(number | 0x80));
    out_->push_back(static_cast<char>(number));
  }

 private:
  const bool varints_;
  std::string* const out_;
};

class SnapshotFieldReader {
 public:
  SnapshotFieldReader(bool varints, ByteReader* in) : varints_(varints), in_(in) {}

  template <typename T>
  T Take(int64_t* previous = nullptr) {
    if (!varints_) return in_->Take<T>();
    uint64_t number = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      const auto byte = in_->Take<uint8_t>();
      number |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    number = (number >> 1) ^ (0 - (number & 1));
    if (previous == nullptr) return static_cast<T>(number);
    *previous = static_cast<int64_t>(number + static_cast<uint64_t>(*previous));
    return static_cast<T>(*previous);
  }

 private:
  const bool varints_;
  ByteReader* const in_;
};

constexpr uint32_t kFixedMagic = 0x314e5051;    // "QPN1"
constexpr uint32_t kVarintMagic = 0x324e5051;   // "QPN2"
constexpr uint32_t kPartialMagic = 0x334e5051;  // "QPN3": adds holes and a summary of the forgotten aborts

// A producer snapshot must record whether a producer's next batch may skip sequence numbers. The format has no field
// for this flag. So if the flag is set, the snapshot stores the producer's coordinator epoch as a value below -1. For
// example, epoch 0 becomes -3. This function converts in both directions.
int32_t MirrorEpoch(int32_t epoch) { return static_cast<int32_t>(std::max<int64_t>(-3 - int64_t{epoch}, INT32_MIN)); }

absl::Status Damaged(absl::string_view what) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied, absl::StrCat("the producer snapshot ", what));
}

// The previous value of each delta-encoded field.
struct PreviousFields {
  int64_t id = 0;
  int64_t time = 0;
  int64_t base = 0;
};

Offset LastBaseOf(const auto& producer) {
  return producer.batches == 0 ? kNoOffset : producer.sent[producer.batches - 1].base;
}

// Returns the offset from which a producer's last batch makes it one of the newest `count` producers. Returns kNoOffset
// if there are no more than `count` producers.
Offset StartOfNewest(const auto& producers, size_t count) {
  if (producers.size() <= count) return kNoOffset;
  std::vector<Offset> bases;
  bases.reserve(producers.size());
  for (const auto& [id, producer] : producers) bases.push_back(LastBaseOf(producer));
  const auto first = bases.end() - static_cast<std::ptrdiff_t>(count);
  std::nth_element(bases.begin(), first, bases.end());
  return *first;
}

}  // namespace

Producers::Verdict Producers::Check(const BatchInfo& batch, size_t producers_max) const {
  if (batch.producer_id < 0) return {};
  if (batch.marker != Marker::kNone) return {.error = CheckEpochs(batch)};
  const auto found = producers_.find(batch.producer_id);
  if (found == producers_.end()) {
    if (producers_.size() >= producers_max) return {.error = wire::kPolicyViolation};
    // Accept any sequence number from an unknown producer. The producer may have expired on this partition, or the
    // topic may have been recreated (K-I5).
    return {.begins_late = batch.first_sequence != 0};
  }
  const Producer& known = found->second;
  if (batch.producer_epoch < known.epoch) return {.error = wire::kInvalidProducerEpoch};
  const bool may_skip = known.gaps != gaps_;
  if (batch.producer_epoch > known.epoch) {
    if (batch.first_sequence != 0 && !may_skip) return {.error = wire::kOutOfOrderSequenceNumber};
    if (known.transaction != kNoOffset && !batch.transactional) return {.error = wire::kInvalidTxnState};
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

wire::ErrorCode Producers::CheckEpochs(const BatchInfo& batch) const {
  const auto found = producers_.find(batch.producer_id);
  if (found == producers_.end()) return wire::kNone;
  const Producer& known = found->second;
  if (batch.producer_epoch < known.epoch) return wire::kInvalidProducerEpoch;
  if (batch.marker == Marker::kNone) return wire::kNone;
  // Refuse a late duplicate of the previous transaction's marker. The duplicate has the same epoch as the open
  // transaction, and would wrongly end that transaction (KIP-1228).
  if (batch.bumps_epoch && ContinuesTransaction(batch)) return wire::kInvalidProducerEpoch;
  return batch.coordinator_epoch < known.coordinator_epoch ? wire::kTransactionCoordinatorFenced : wire::kNone;
}

bool Producers::ContinuesTransaction(const BatchInfo& batch) const {
  const auto found = producers_.find(batch.producer_id);
  return found != producers_.end() && found->second.transaction != kNoOffset &&
         found->second.epoch == batch.producer_epoch;
}

bool Producers::MayHaveEnded(int64_t producer_id, Offset log_end, int32_t coordinator_epoch) const {
  const auto found = producers_.find(producer_id);
  return found != producers_.end() &&
         (found->second.last_marker >= log_end || found->second.coordinator_epoch > coordinator_epoch);
}

bool Producers::MayHaveForgottenMarker(int64_t producer_id, Offset from) const {
  const auto found = producers_.find(producer_id);
  return found != producers_.end() && found->second.last_marker == kNoOffset && found->second.transaction >= from;
}

void Producers::Observe(const BatchInfo& batch, int64_t now_ms, bool is_backlog) {
  if (batch.producer_id < 0) return;
  const size_t kept = std::max(capacity_.value_or(0), kProducersMax);
  if (producers_.size() >= kept + kept / 8 && idle_.size() >= kept / 8) ForgetOldest(kept);
  const auto [entry, is_new] = producers_.try_emplace(batch.producer_id);
  Producer& producer = entry->second;
  const std::optional<int64_t> before_ms = is_new ? std::nullopt : producer.IdleSinceMs();
  producer.is_backlog = is_backlog;
  Apply(batch, now_ms, producer);
  Reindex(batch.producer_id, before_ms, producer.IdleSinceMs());
}

void Producers::Reindex(int64_t producer_id, std::optional<int64_t> before_ms, std::optional<int64_t> after_ms) {
  if (before_ms == after_ms) return;
  // The insertion comes first, because an emptied tree frees its node.
  if (after_ms.has_value()) idle_.insert({*after_ms, producer_id});
  if (before_ms.has_value()) idle_.erase({*before_ms, producer_id});
}

void Producers::Apply(const BatchInfo& batch, int64_t now_ms, Producer& producer) {
  producer.last_seen_ms = now_ms;
  producer.timestamp_ms = batch.max_timestamp < 0 ? now_ms : std::min(batch.max_timestamp, now_ms);
  producer.gaps = gaps_;
  if (batch.producer_epoch != producer.epoch) {
    if (producer.transaction != kNoOffset &&
        wire::FollowsLostMarker(batch.producer_epoch, batch.marker != Marker::kNone, producer.epoch)) {
      EndTransaction(batch.producer_id, producer, batch.base - 1, /*aborts=*/true);
    }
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
    producer.transaction_ms = now_ms;
    const bool is_new = open_.emplace(batch.base, batch.producer_id).second;
    QUORATE_INVARIANT(is_new, "producer=", batch.producer_id, " began_at=", batch.base.value());
  }
}

void Producers::ObserveMarker(const BatchInfo& batch, Producer& producer) {
  producer.coordinator_epoch = std::max(producer.coordinator_epoch, batch.coordinator_epoch);
  // Remember the marker's offset, so that the leader can refuse late batches of the ended transaction. Skip this step
  // if the marker bumps the epoch, because late batches then fail the epoch check.
  if (!batch.bumps_epoch) producer.last_marker = batch.base;
  if (producer.transaction == kNoOffset || batch.marker == Marker::kEmptied) return;
  EndTransaction(batch.producer_id, producer, batch.base, batch.marker == Marker::kAbort);
}

void Producers::EndTransaction(int64_t producer_id, Producer& producer, Offset last, bool aborts) {
  ended_.push_back({producer.transaction, last});
  if (aborts) {
    aborted_.push_back({producer_id, producer.transaction, last});
    longest_aborted_ = std::max(longest_aborted_, last - producer.transaction);
  }
  // The transaction must leave `open_`. Otherwise read_committed consumers would never see any later record.
  const size_t closed = open_.erase({producer.transaction, producer_id});
  QUORATE_INVARIANT(closed == 1, "producer=", producer_id, " began_at=", producer.transaction.value());
  producer.transaction = kNoOffset;
  if (aborted_.size() <= aborted_max_) return;
  // The list of aborted transactions is too long. Keep the newest entries, because readers near the log end need them.
  // Forget at least half of the older entries. To learn that a forgotten transaction was aborted, a reader must search
  // the log for its marker. So forget the transactions that span the fewest offsets, which need the shortest search.
  std::vector<int64_t> lengths(aborted_.size() - aborted_max_ / 4);
  for (size_t i = 0; i < lengths.size(); ++i) lengths[i] = aborted_[i].last - aborted_[i].first;
  const auto median = lengths.begin() + static_cast<std::ptrdiff_t>(lengths.size() / 2);
  std::nth_element(lengths.begin(), median, lengths.end());
  ForgetAborted(lengths.size(), *median);
}

// Forgets each aborted transaction that spans at most `length_max` offsets. Checks only the oldest `among` entries.
void Producers::ForgetAborted(size_t among, int64_t length_max) {
  const auto end = aborted_.begin() + static_cast<std::ptrdiff_t>(among);
  const auto forget = [&](const Aborted& entry) {
    if (entry.last - entry.first > length_max) return false;
    forgotten_ = {std::max(forgotten_.below, entry.last + 1), std::max(forgotten_.length, entry.last - entry.first)};
    return true;
  };
  aborted_.erase(std::remove_if(aborted_.begin(), end, forget), end);
}

void Producers::OnHole(Offset begin, Offset end) {
  holes_.push_back({open_.empty() ? begin : open_.begin()->first, begin, end});
  // The hole may have contained the marker of any open transaction, so treat all open transactions as aborted. A
  // follower that copies this log later fills the hole with one abort marker per transaction. Each marker needs its own
  // offset, so end the transactions at different offsets if the hole is large enough.
  for (Offset last = begin; !open_.empty(); last = std::min(last + 1, end - 1)) {
    const int64_t id = open_.begin()->second;
    EndTransaction(id, producers_[id], last, /*aborts=*/true);
    Reindex(id, std::nullopt, producers_[id].IdleSinceMs());
  }
}

void Producers::Expire(int64_t now_ms, int64_t after_ms, size_t producers_max) {
  const bool is_crowded = producers_.size() * 2 >= producers_max;
  // IdleSinceMs is at most last_seen_ms, so a table that isn't crowded has all expired producers at the front.
  for (auto at = idle_.begin(); at != idle_.end() && (is_crowded || now_ms - at->first >= after_ms);) {
    const auto entry = producers_.find(at->second);
    const int64_t since_ms = is_crowded ? entry->second.timestamp_ms : entry->second.last_seen_ms;
    if (now_ms - since_ms < after_ms) {
      ++at;
      continue;
    }
    producers_.erase(entry);
    at = idle_.erase(at);
  }
}

void Producers::Evict(size_t count, int64_t until_ms) {
  for (; count > 0 && !idle_.empty() && idle_.begin()->first <= until_ms; --count) {
    producers_.erase(idle_.begin()->second);
    idle_.erase(idle_.begin());
  }
}

// Drops the oldest producers, down to `kept`. Producers with an open transaction stay.
//
// A leader that has reached the limit refuses new producers. So a replica exceeds the limit only while it copies or
// replays a log. The leader that wrote that log stayed within the limit, which means that it had expired some older
// producers. It is therefore safe to drop the oldest producers here too.
void Producers::ForgetOldest(size_t kept) {
  std::vector<std::pair<Offset, int64_t>> by_age;
  by_age.reserve(producers_.size());
  for (const auto& [id, producer] : producers_) {
    if (producer.transaction != kNoOffset) continue;
    by_age.emplace_back(LastBaseOf(producer), id);
  }
  const size_t excess = std::min(by_age.size(), producers_.size() - kept);
  std::nth_element(by_age.begin(), by_age.begin() + static_cast<std::ptrdiff_t>(excess), by_age.end());
  for (size_t i = 0; i < excess; ++i) {
    const auto entry = producers_.find(by_age[i].second);
    Reindex(entry->first, entry->second.IdleSinceMs(), std::nullopt);
    producers_.erase(entry);
  }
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
  for (auto entry = first; entry != aborted_.end() && entry->last - longest_aborted_ < to; ++entry) {
    if (entry->first < to) overlapping.push_back(*entry);
  }
  return overlapping;
}

std::optional<int64_t> Producers::OldestOpenSinceMs() const {
  if (open_.empty()) return std::nullopt;
  return producers_.find(open_.begin()->second)->second.transaction_ms;
}

std::optional<int16_t> Producers::EpochOf(int64_t producer_id) const {
  const auto found = producers_.find(producer_id);
  if (found == producers_.end()) return std::nullopt;
  return found->second.epoch;
}

std::vector<Producers::Description> Producers::Describe() const {
  std::vector<Description> all;
  for (const auto& [id, producer] : producers_) {
    all.push_back({id, producer.epoch, -1, producer.timestamp_ms, producer.coordinator_epoch, producer.transaction});
    if (producer.batches == 0) continue;
    const Sent& last = producer.sent[producer.batches - 1];
    all.back().last_sequence = SequenceAfter(last.first_sequence, last.last_delta);
  }
  return all;
}

void Producers::AdvanceLogStart(Offset start) {
  const auto kept = std::lower_bound(aborted_.begin(), aborted_.end(), start,
                                     [](const Aborted& entry, Offset offset) { return entry.last < offset; });
  aborted_.erase(aborted_.begin(), kept);
  std::erase_if(holes_, [start](const Hole& hole) { return hole.end <= start; });
  if (forgotten_.below <= start) forgotten_ = {};
}

// ---- The producer snapshot ----

std::string Producers::Encode(size_t bytes_max) const {
  const bool is_large = producers_.size() > kProducersMax / 2;
  std::string bytes = EncodeAs(/*varints=*/is_large, kBatchesKept);
  if (bytes.size() > bytes_max && !is_large) bytes = EncodeAs(true, kBatchesKept);
  // If the snapshot is still too large, keep only each producer's last batch. A retry of an earlier batch still can't
  // create a duplicate: the leader refuses the retry as out of order, as Kafka does.
  if (bytes.size() > bytes_max) bytes = EncodeAs(true, 1);
  if (bytes.size() <= bytes_max) return bytes;
  // Clients choose the timestamps, which may therefore be far apart. The deltas of this replica's own times are
  // shorter.
  Producers smaller = *this;
  for (auto& [id, producer] : smaller.producers_) producer.timestamp_ms = producer.last_seen_ms;
  bytes = smaller.EncodeAs(true, 1);
  if (bytes.size() <= bytes_max || aborted_.empty()) return bytes;
  smaller.ForgetAborted(aborted_.size(), INT64_MAX);
  return smaller.EncodeAs(true, 1);
}

std::string Producers::EncodeAs(bool varints, size_t batches_max) const {
  std::string bytes;
  const bool is_partial = !holes_.empty() || forgotten_.below != kNoOffset;
  AppendLittleEndian(is_partial ? kPartialMagic : varints ? kVarintMagic : kFixedMagic, &bytes);
  SnapshotFieldWriter out(varints || is_partial, &bytes);
  PreviousFields previous;
  // A snapshot has one time per producer. If that were always last_seen_ms, the idle producers of a copied log would
  // look active after a reload, and could fill the table. So the older producers of a crowded table store their
  // timestamps, which Expire uses for such a table anyway. The newest producers keep last_seen_ms, because a leader
  // whose table isn't crowded may still know them. So does a producer whose open transaction takes its age from it.
  // Under a memory budget, so do all producers that this replica saw writing, because they may still retry.
  const Offset newest_from = StartOfNewest(producers_, kProducersMax / 2);
  out.Put(static_cast<uint32_t>(producers_.size()));
  for (const auto& [id, producer] : producers_) {
    const size_t batches = std::min<size_t>(producer.batches, batches_max);
    const bool may_skip = producer.gaps != gaps_;
    const bool is_old = LastBaseOf(producer) < newest_from && producer.transaction == kNoOffset &&
                        (producer.is_backlog || !capacity_.has_value());
    out.Put(id, &previous.id);
    out.Put(producer.epoch);
    out.Put(static_cast<uint8_t>(batches));
    out.Put(may_skip ? MirrorEpoch(producer.coordinator_epoch) : producer.coordinator_epoch);
    out.Put(is_old ? producer.timestamp_ms : producer.last_seen_ms, &previous.time);
    out.Put(producer.transaction.value());
    for (size_t i = producer.batches - batches; i < producer.batches; ++i) {
      out.Put(producer.sent[i].first_sequence);
      out.Put(producer.sent[i].last_delta);
      out.Put(producer.sent[i].base.value(), &previous.base);
    }
  }
  out.Put(static_cast<uint32_t>(ended_.size()));
  for (const Ended& transaction : ended_) {
    out.Put(transaction.first.value());
    out.Put(transaction.marker.value());
  }
  out.Put(static_cast<uint32_t>(aborted_.size()));
  for (const Aborted& transaction : aborted_) {
    out.Put(transaction.producer_id);
    out.Put(transaction.first.value());
    out.Put(transaction.last.value());
  }
  if (is_partial) {
    out.Put(forgotten_.below.value());
    out.Put(forgotten_.length);
    out.Put(static_cast<uint32_t>(holes_.size()));
    for (const Hole& hole : holes_) {
      for (const Offset offset : {hole.undecided_from, hole.begin, hole.end}) out.Put(offset.value());
    }
  }
  AppendLittleEndian(Crc32c(bytes), &bytes);
  return bytes;
}

absl::StatusOr<Producers> Producers::Decode(absl::string_view snapshot) {
  if (snapshot.size() < 2 * sizeof(uint32_t)) return Damaged("is too short");
  const absl::string_view body = snapshot.substr(0, snapshot.size() - sizeof(uint32_t));
  if (Crc32c(body) != ReadLittleEndian<uint32_t>(snapshot.data() + body.size())) return Damaged("has a wrong checksum");
  ByteReader bytes(body);
  const auto magic = bytes.Take<uint32_t>();
  if (magic != kFixedMagic && magic != kVarintMagic && magic != kPartialMagic)
    return Damaged("has a format that this build can't read");
  SnapshotFieldReader in(magic != kFixedMagic, &bytes);
  PreviousFields previous;
  Producers table;
  table.gaps_ = 1;
  const auto producers = in.Take<uint32_t>();
  for (uint32_t i = 0; i < producers && bytes.ok(); ++i) {
    const auto id = in.Take<int64_t>(&previous.id);
    Producer producer;
    producer.epoch = in.Take<int16_t>();
    producer.batches = in.Take<uint8_t>();
    const auto coordinator_epoch = in.Take<int32_t>();
    const bool may_skip = coordinator_epoch < -1;
    producer.coordinator_epoch = may_skip ? MirrorEpoch(coordinator_epoch) : coordinator_epoch;
    producer.gaps = may_skip ? 0 : table.gaps_;
    producer.transaction_ms = producer.timestamp_ms = producer.last_seen_ms = in.Take<int64_t>(&previous.time);
    producer.transaction = Offset(in.Take<int64_t>());
    if (producer.batches > kBatchesKept) return Damaged("lists too many batches for one producer");
    for (size_t batch = 0; batch < producer.batches; ++batch) {
      Sent& sent = producer.sent[batch];
      sent.first_sequence = in.Take<int32_t>();
      sent.last_delta = in.Take<int32_t>();
      sent.base = Offset(in.Take<int64_t>(&previous.base));
    }
    if (producer.transaction != kNoOffset) table.open_.emplace(producer.transaction, id);
    if (table.producers_.emplace(id, producer).second) table.Reindex(id, std::nullopt, producer.IdleSinceMs());
  }
  const auto ended = in.Take<uint32_t>();
  for (uint32_t i = 0; i < ended && bytes.ok(); ++i) {
    const Offset first(in.Take<int64_t>());
    table.ended_.push_back({first, Offset(in.Take<int64_t>())});
  }
  const auto aborted = in.Take<uint32_t>();
  for (uint32_t i = 0; i < aborted && bytes.ok(); ++i) {
    const auto id = in.Take<int64_t>();
    const Offset first(in.Take<int64_t>());
    table.aborted_.push_back({id, first, Offset(in.Take<int64_t>())});
    table.longest_aborted_ = std::max(table.longest_aborted_, table.aborted_.back().last - first);
  }
  if (magic == kPartialMagic) {
    table.forgotten_.below = Offset(in.Take<int64_t>());
    table.forgotten_.length = in.Take<int64_t>();
    const auto holes = in.Take<uint32_t>();
    for (uint32_t i = 0; i < holes && bytes.ok(); ++i) {
      Hole& hole = table.holes_.emplace_back();
      for (Offset* offset : {&hole.undecided_from, &hole.begin, &hole.end}) *offset = Offset(in.Take<int64_t>());
    }
  }
  if (!bytes.AtEnd()) return Damaged("is truncated or has extra bytes");
  return table;
}

}  // namespace quorate::partition
