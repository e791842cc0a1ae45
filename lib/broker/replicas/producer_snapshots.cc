#include "broker/replicas/producer_snapshots.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/journal/catalog/catalog.h"
#include "broker/replicas/batch_walk.h"

namespace quorate::broker {
namespace {

constexpr uint64_t kSnapshotIntervalBytes = 1 << 20;
// The log must grow by at least this many times the snapshot's size before the next snapshot is saved. So snapshots add
// at most an eighth to the bytes written.
constexpr uint64_t kLogBytesPerSnapshotByte = 8;

// A producer snapshot is a saved copy of the producer state. A hole is a range of offsets that was corrupt when that
// state was built, so the snapshot doesn't reflect the hole's batches. If a hole has since been repaired, the log has
// batches that the snapshot has missed. The snapshot can't be used then.
bool HolesAreStillDamaged(const partition::Producers& producers, const journal::PartitionState& state) {
  return std::ranges::all_of(producers.holes(), [&](const partition::Producers::Hole& hole) {
    Offset from = std::max(hole.begin, state.start);
    for (const journal::OffsetRange& range : state.damaged) {
      if (range.begin <= from) from = std::max(from, range.end);
    }
    return from >= hole.end;
  });
}

// Rebuilds the producer state: loads a snapshot, and replays the batches that follow it.
class ProducerReplay : public std::enable_shared_from_this<ProducerReplay> {
 public:
  ProducerReplay(journal::Journal* journal, journal::PartitionKey key, int64_t now_ms, size_t capacity,
                 StoredLogDone done)
      : journal_(journal), key_(key), now_ms_(now_ms), capacity_(capacity), done_(std::move(done)) {}

  void Start(absl::StatusOr<journal::PartitionState> state) {
    if (!state.ok()) return std::move(done_)(state.status());
    log_.start = state->start;
    log_.high_watermark = state->high_watermark;
    log_.end = state->end;
    std::vector<partition::EpochStart> epochs;
    for (const journal::EpochStart& entry : state->epochs) epochs.push_back({entry.epoch.value(), entry.start});
    log_.epochs = partition::EpochList(std::move(epochs));
    next_ = state->start;
    if (state->snapshot_offset != kNoOffset) {
      absl::StatusOr<partition::Producers> producers = partition::Producers::Decode(state->snapshot);
      if (producers.ok() && HolesAreStillDamaged(*producers, *state)) {
        log_.producers = *std::move(producers);
        next_ = snapshot_offset_ = state->snapshot_offset;
        NoteOpenTransactions();
      }
    }
    log_.producers.SetCapacity(capacity_);
    Walk(std::max(next_, log_.start));
  }

 private:
  void NoteOpenTransactions() {
    if (!log_.producers.OldestOpenSinceMs().has_value()) return;
    for (const partition::Producers::Description& producer : log_.producers.Describe()) {
      if (producer.transaction != kNoOffset) unseen_.emplace(producer.id, producer);
    }
  }

  void OnGap() {
    has_gap_ = true;
    log_.producers.OnGap();
  }

  void Walk(Offset from) {
    WalkLog(
        journal_, key_, from, log_.end,
        [this](const wire::BatchHeader& header, const BatchWalk& walk) {
          Apply(header, walk);
          return true;
        },
        [self = shared_from_this()](const absl::Status& status) { self->OnWalked(status); },
        [this](journal::OffsetRange damaged) { OnDamage(damaged); });
  }

  // Skips the damaged range. The replica deals with the damage after the log has been opened.
  void OnDamage(journal::OffsetRange damaged) {
    log_.producers.OnHole(std::max({damaged.begin, next_, log_.start}), std::min(damaged.end, log_.end));
    unseen_.clear();
    OnGap();
    next_ = damaged.end;
  }

  void Apply(const wire::BatchHeader& header, const BatchWalk& walk) {
    if (Offset(header.base_offset) < next_) return;
    if (Offset(header.base_offset) > next_ || IsPlaceholder(header)) OnGap();
    unseen_.erase(header.producer_id);
    log_.producers.Observe(ToInfo(header, walk), now_ms_);
    log_.replayed_bytes += header.size();
    next_ = Offset(header.next_offset());
  }

  void OnWalked(const absl::Status& status) {
    if (!status.ok()) return std::move(done_)(status);
    if (next_ < log_.end) OnGap();
    log_.producers.AdvanceLogStart(log_.start);
    log_.producers_partial = !log_.producers.holes().empty();
    if (has_gap_ && !unseen_.empty()) return EndVanishedTransactions();
    std::move(done_)(std::move(log_));
  }

  // Ends each transaction that is open in the snapshot but has no batch left in the log. Retention or compaction may
  // have removed the transaction's batches and its commit or abort marker. Without this function, such a transaction
  // would stay open for ever. The function treats the transaction as committed. An abort would have the same effect,
  // because the transaction has no records left.
  void EndVanishedTransactions() {
    Offset from = snapshot_offset_;
    for (const auto& [id, producer] : unseen_) from = std::min(from, producer.transaction);
    WalkLog(
        journal_, key_, std::max(from, log_.start), snapshot_offset_,
        [this](const wire::BatchHeader& header, const BatchWalk& /*walk*/) {
          const auto found = unseen_.find(header.producer_id);
          if (found != unseen_.end() && Offset(header.base_offset) >= found->second.transaction) unseen_.erase(found);
          return !unseen_.empty();
        },
        [self = shared_from_this()](const absl::Status& status) { self->OnSearched(status); });
  }

  void OnSearched(const absl::Status& status) {
    if (status.ok() && !unseen_.empty()) {
      for (const auto& [id, producer] : unseen_) {
        log_.producers.Observe({.base = producer.transaction,
                                .producer_id = id,
                                .producer_epoch = producer.epoch,
                                .marker = partition::Marker::kCommit},
                               now_ms_);
      }
      log_.producers.OnGap();  // the latest batches of these producers may have been deleted too
    }
    std::move(done_)(std::move(log_));
  }

  journal::Journal* const journal_;
  const journal::PartitionKey key_;
  const int64_t now_ms_;
  const size_t capacity_;
  StoredLogDone done_;
  partition::StoredLog log_;
  Offset next_;  // the producer state covers all batches below this offset
  Offset snapshot_offset_ = kNoOffset;
  bool has_gap_ = false;  // some offsets after the snapshot have no readable batch
  // The producers that have an open transaction in the snapshot. A producer is removed when the replay finds one of its
  // batches.
  std::map<int64_t, partition::Producers::Description> unseen_;
};

}  // namespace

void ProducerSnapshots::OnOpened(const partition::Replica& replica, uint64_t replayed_bytes) {
  unsaved_bytes_ = 0;
  saved_at_ = kNoOffset;
  OnAppended(replica, replayed_bytes);
}

void ProducerSnapshots::OnAppended(const partition::Replica& replica, uint64_t bytes) {
  unsaved_bytes_ += bytes;
  if (unsaved_bytes_ >= std::max(kSnapshotIntervalBytes, kLogBytesPerSnapshotByte * snapshot_bytes_)) Save(replica);
}

void ProducerSnapshots::Flush(const partition::Replica& replica) {
  if (unsaved_bytes_ > 0 && replica.producers().size() > 0) Save(replica);
}

void ProducerSnapshots::Cover(const partition::Replica& replica, Offset start) {
  // A truncation may remove a snapshot above the high watermark.
  if (saved_at_ < start || saved_at_ > replica.high_watermark()) Flush(replica);
}

void ProducerSnapshots::Save(const partition::Replica& replica) {
  if (!replica.open() || replica.awaits_producers()) return;
  std::string snapshot = replica.producers().Encode(journal::kProducerSnapshotBytesMax);
  unsaved_bytes_ = 0;
  snapshot_bytes_ = snapshot.size();
  // It is harmless to skip or lose a snapshot: the log is then replayed from an older snapshot when it is next opened.
  if (snapshot.size() > journal::kProducerSnapshotBytesMax) return;
  saved_at_ = replica.end();
  journal_->SaveProducerSnapshot(key_, replica.end(), std::move(snapshot), [](const absl::Status& /*status*/) {});
}

void ReadStoredLog(journal::Journal* journal, journal::PartitionKey key, int64_t now_ms, size_t capacity,
                   StoredLogDone done) {
  journal->Open(key, [replay = std::make_shared<ProducerReplay>(journal, key, now_ms, capacity, std::move(done))](
                         absl::StatusOr<journal::PartitionState> state) { replay->Start(std::move(state)); });
}

}  // namespace quorate::broker
