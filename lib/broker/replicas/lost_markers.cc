#include "broker/replicas/lost_markers.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <tuple>
#include <utility>

#include "broker/batches/records.h"
#include "broker/replicas/aborted_transactions.h"
#include "broker/replicas/batch_walk.h"

namespace quorate::broker {

// Copies what the replica knows, and compares it with the log. The journal's threads own the object while it runs.
class LostMarkers::Scan {
 public:
  enum class State : uint8_t { kRunning, kFailed, kDone };

  explicit Scan(const partition::Replica& replica)
      : damaged_(replica.damaged()),
        leader_epoch_(replica.assignment().leader_epoch),
        forgotten_(replica.producers().forgotten()) {
    const partition::Producers& producers = replica.producers();
    for (const auto& aborted : producers.AbortedIn(replica.start(), replica.end())) {
      aborted_[{aborted.producer_id, aborted.last}] = aborted.first;
    }
    for (const partition::OffsetRange& range : damaged_) markers_.merge(RememberedAborts(replica, range));
    for (const auto& producer : producers.Describe()) {
      if (producer.transaction != kNoOffset) open_[producer.id] = producer.transaction;
    }
  }

  void Observe(const partition::BatchInfo& batch) {
    if (batch.marker == partition::Marker::kEmptied) return;
    if (const auto last = unended_.extract(batch.producer_id)) Compare(last.mapped(), &batch);
    if (batch.marker == partition::Marker::kNone) unended_[batch.producer_id] = batch;
  }

  void Finish(bool is_complete) {
    for (const auto& [id, last] : std::exchange(unended_, {})) Compare(last, nullptr);
    // Each marker needs an offset of its own. The markers that were certainly lost choose first, and among them those
    // with the fewest choices.
    std::ranges::stable_sort(needs_, {}, [](const Need& need) { return std::tuple(need.is_guess, need.before); });
    for (const Need& need : needs_) Place(need);
    aborted_.clear();
    state_ = is_complete ? State::kDone : State::kFailed;
  }

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool Covers(const partition::Replica& replica) const {
    return state_ == State::kDone && damaged_ == replica.damaged() &&
           leader_epoch_ == replica.assignment().leader_epoch;
  }
  [[nodiscard]] const std::map<Offset, RebuiltMarker>& markers() const { return markers_; }

 private:
  enum class Fate : uint8_t { kCommitted, kAborted, kOpen };
  struct Need {
    RebuiltMarker marker;
    Offset after;
    Offset before;
    bool is_guess = false;  // the transaction may in truth have continued behind the damage
  };

  [[nodiscard]] Fate FateOf(const partition::BatchInfo& batch) const {
    if (batch.marker != partition::Marker::kNone)
      return batch.marker == partition::Marker::kCommit ? Fate::kCommitted : Fate::kAborted;
    const auto open = open_.find(batch.producer_id);
    if (open != open_.end() && open->second <= batch.base) return Fate::kOpen;
    const auto next = aborted_.lower_bound({batch.producer_id, batch.base});
    const bool is_aborted =
        next != aborted_.end() && next->first.first == batch.producer_id && next->second <= batch.base;
    return is_aborted ? Fate::kAborted : Fate::kCommitted;
  }

  // Decides whether a marker must lie between a data batch and its producer's `next` batch, which may be null.
  void Compare(const partition::BatchInfo& last, const partition::BatchInfo* next) {
    const Offset before = next == nullptr ? Offset(INT64_MAX) : next->base;
    const auto damage = std::ranges::upper_bound(damaged_, last.base, {}, &partition::OffsetRange::begin);
    if (damage == damaged_.end() || damage->begin >= before) return;
    Fate fate = FateOf(last);
    const auto is_own = [&](const auto& entry) { return entry.second.producer_id == last.producer_id; };
    if (fate == Fate::kOpen || std::any_of(markers_.lower_bound(last.base), markers_.lower_bound(before), is_own))
      return;
    // The marker of a forgotten abort may have lain in the damage. This leader's readers skip such a transaction too.
    if (damage->begin < forgotten_.below && damage->begin - last.base <= forgotten_.length) fate = Fate::kAborted;
    const bool is_marker = next != nullptr && next->marker != partition::Marker::kNone;
    const bool has_ended =
        next == nullptr || wire::FollowsLostMarker(next->producer_epoch, is_marker, last.producer_epoch);
    const bool differs = !has_ended && FateOf(*next) != fate;
    if (!has_ended && !differs && (is_marker || before >= forgotten_.below)) return;
    const bool commits = fate == Fate::kCommitted;
    needs_.push_back(
        {{last.producer_id, last.producer_epoch, commits}, last.base, before, !has_ended && !(commits && differs)});
  }

  void Place(const Need& need) {
    for (const partition::OffsetRange& range : damaged_) {
      if (range.begin <= need.after || range.begin >= need.before) continue;
      // The highest offset also reaches a follower that has the start of the range.
      for (Offset offset = std::min(range.end, need.before) - 1; offset >= range.begin; offset = offset - 1) {
        if (markers_.try_emplace(offset, need.marker).second) return;
      }
    }
  }

  const std::vector<partition::OffsetRange> damaged_;
  const int32_t leader_epoch_;
  const partition::Producers::Forgotten forgotten_;
  std::map<std::pair<int64_t, Offset>, Offset> aborted_;  // (producer id, last offset) → first offset
  std::map<int64_t, Offset> open_;                        // producer id → first offset
  std::map<int64_t, partition::BatchInfo> unended_;       // each producer's last batch, unless that is a marker
  std::vector<Need> needs_;
  std::map<Offset, RebuiltMarker> markers_;
  std::atomic<State> state_{State::kRunning};
};

std::optional<std::vector<BufferSlice>> LostMarkers::In(const partition::Replica& replica,
                                                        partition::OffsetRange range) const {
  if (scan_ == nullptr || !scan_->Covers(replica)) return std::nullopt;
  std::vector<BufferSlice> batches;
  for (const auto& [offset, marker] : scan_->markers()) {
    if (range.begin <= offset && offset < range.end) batches.push_back(marker.BuildAt(offset, replica));
  }
  return batches;
}

bool LostMarkers::is_searching() const { return scan_ != nullptr && scan_->state() == Scan::State::kRunning; }

void LostMarkers::Search(journal::Journal* journal, journal::PartitionKey key, const partition::Replica& replica,
                         journal::Journal::Done done) {
  scan_ = std::make_shared<Scan>(replica);
  // Open waits for the earlier appends, so the walk sees every batch that the replica knows of.
  journal->Open(key, [journal, key, scan = scan_, end = replica.end(),
                      done = std::move(done)](const absl::StatusOr<journal::PartitionState>& state) mutable {
    auto finish = [scan, done = std::move(done)](absl::Status status) mutable {
      scan->Finish(status.ok());
      std::move(done)(std::move(status));
    };
    if (!state.ok()) return finish(state.status());
    WalkLog(
        journal, key, state->start, end,
        [scan](const wire::BatchHeader& header, const BatchWalk& walk) {
          if (header.is_transactional()) scan->Observe(ToInfo(header, walk));
          return true;
        },
        std::move(finish), [](journal::OffsetRange /*damaged*/) {});
  });
}

}  // namespace quorate::broker
