#include "cluster/partition/following.h"

#include <algorithm>
#include <utility>

#include "absl/time/time.h"
#include "base/simulation.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

constexpr absl::Duration kBackoff = absl::Seconds(1);  // delays one partition after its fetch fails (K-R36)

// Returns whether compaction explains why the leader lacks this log's last epochs, although they hold committed
// records. A replica learns the epochs from the batches that it copies, and the compaction of release 0.2 can remove
// all batches of an epoch. `response` must have a diverging epoch.
bool IsExplainedByCompaction(const ReplicaOptions& options, const PartitionInfo& assignment, const LogState& log,
                             const Fetched& response) {
  if (!options.compacted || MayHaveLostRecords(assignment, log.epochs().last_epoch())) return false;
  // The controller may elect a member of the ISR or the ELR, so such a replica must keep its committed records.
  if (Contains(assignment.isr, options.self) || Contains(assignment.elr, options.self)) return false;
  // Compaction preserves offsets, and removes only committed records. So the leader's next epoch and its high watermark
  // can't lie below this log's high watermark.
  return std::min(response.diverging->end, response.high_watermark) >= log.high_watermark();
}

}  // namespace

bool MayHaveLostRecords(const PartitionInfo& assignment, int32_t last_epoch) {
  return last_epoch < assignment.lossy_leader_epoch;
}

std::optional<FetchPosition> Following::NextFetch(Instant now) const {
  // Fetch only when the whole log is durable, because a fetch acknowledges all records below its offset.
  const bool all_durable = log_.durable() == log_.end();
  const bool is_busy = repair_in_flight_ || comparison_in_flight_;
  if (!log_.open() || !all_durable || is_busy || stands_still_ || now < backoff_until_) return std::nullopt;
  FetchPosition position{.leader = assignment_.leader,
                         .leader_epoch = assignment_.leader_epoch,
                         .last_epoch = log_.epochs().last_epoch(),
                         .from = log_.end(),
                         .start = log_.durable_start(),
                         .request_offsets = request_offsets_,
                         .in_isr = Contains(assignment_.isr, options_.self)};
  const std::optional<OffsetRange> repair = NextRepair();
  // The follower omits its log start offset to signal that it doesn't belong in the ISR. It does so while it checks or
  // repairs its log, and after a failed append. The leader doesn't admit such a follower to the ISR. If the follower is
  // already a member, the leader may remove it without waiting for a timeout.
  const bool cannot_append = position.in_isr && log_.end() < unstored_end_;
  if (repair.has_value() || MayHideRecords() || cannot_append) position.start = kNoOffset;
  if (MustCompare()) {
    position.from = log_.end() - 1;
    position.start = kNoOffset;
  }
  if (repair.has_value() && history_matches_) {
    position.from = repair->begin;
    position.last_epoch = kRepairEpoch;
    position.repair_end = repair->end;
  }
  return position;
}

// Returns whether the response to `requested` still applies. A leader change, for example, makes the response obsolete.
bool Following::IsCurrent(Instant now, const FetchPosition& requested) const {
  const std::optional<FetchPosition> next = NextFetch(now);
  return next.has_value() && next->leader_epoch == requested.leader_epoch && next->from == requested.from &&
         next->last_epoch == requested.last_epoch && (next->start == kNoOffset) == (requested.start == kNoOffset);
}

size_t Following::OnFetched(Instant now, const FetchPosition& requested, const Fetched& response, int64_t wall_ms,
                            Effects* out) {
  if (!IsCurrent(now, requested)) return 0;
  out->fetch = true;
  if (response.error == wire::kOffsetOutOfRange) {
    request_offsets_ = true;
    return 0;
  }
  if (response.error == wire::kFencedLeaderEpoch) {
    stands_still_ = true;  // the leader has a newer epoch; wait for the metadata to catch up
    return 0;
  }
  if (CopyAgainIfOutdated(now, response, out)) return 0;
  if (requested.last_epoch == kRepairEpoch) {
    Repair(now, requested, response, out);
    return 0;
  }
  if (MustCompare() && !response.diverging.has_value() &&
      (response.error == wire::kNone || response.error == wire::kCorruptMessage)) {
    Compare(requested, response, out);
    return 0;
  }
  if (response.error != wire::kNone) {
    BackOff(now + kBackoff);
    return 0;
  }
  if (response.diverging.has_value()) {
    const EpochEnd ours = log_.epochs().EndOf(response.diverging->epoch, log_.end());
    // If both logs have the diverging epoch, they agree up to the lower of its two end offsets. If this log lacks that
    // epoch, keep only the earlier epochs. The next fetch then compares the remaining log with the leader's log
    // (KIP-279).
    Offset common = std::min(ours.epoch < 0 ? response.diverging->end : ours.end, log_.end());
    if (ours.epoch == response.diverging->epoch) common = std::min(common, response.diverging->end);
    if (common < log_.high_watermark() && IsExplainedByCompaction(options_, assignment_, log_, response)) {
      // Copy the whole log again. A truncation could leave this log's end in a gap, where the leader has an epoch that
      // this log lacks. The next fetch would then make the leader conclude that it has lost records, and resign.
      history_matches_ = false;
      repaired_ = {};
      log_.Reset(std::max(response.start, Offset(0)), out);
      return 0;
    }
    Discard(now, common, response.start, out);
    return 0;
  }
  const bool hides_records = MayHideRecords() && response.start >= Offset(0) && response.start < log_.start();
  history_matches_ = true;
  if (hides_records) {
    log_.Reset(response.start, out);
    return 0;
  }
  ReloadIfDue(out);
  return !log_.open() || NextRepair().has_value() ? 0 : AppendBatches(now, response, wall_ms, out);
}

bool Following::CopyAgainIfOutdated(Instant now, const Fetched& response, Effects* out) {
  if (response.missed_purge == kNoOffset || response.error != wire::kNone || response.diverging.has_value())
    return false;
  if (log_.start() == log_.end() || response.missed_purge > response.high_watermark) return false;
  // A replica that the controller may elect keeps its log if it has all those tombstones itself. Otherwise it lacks
  // committed records, and the leader is about to remove it from the ISR.
  const bool in_isr = Contains(assignment_.isr, options_.self);
  if (response.missed_purge <= log_.end() && (in_isr || Contains(assignment_.elr, options_.self))) return false;
  if (in_isr) {
    BackOff(now + kBackoff);
    return true;
  }
  out->incidents.push_back({Incident::Kind::kCopiedAgain, assignment_.leader, response.missed_purge});
  history_matches_ = true;
  repaired_ = {};
  log_.Reset(std::max(response.start, Offset(0)), out);
  return true;
}

// Returns true if this log is empty and the leader may have records below this log's start offset. That can happen
// after an unclean election. This follower would never fetch those records, because it fetches from its own log end.
// The usual divergence check misses this case: it compares leader epochs, and an empty log has none.
bool Following::MayHideRecords() const {
  const bool is_blank = log_.epochs().last_epoch() < 0 && log_.start() == log_.end();
  return !history_matches_ && is_blank && log_.start() > Offset(0) && !Contains(assignment_.isr, options_.self) &&
         MayHaveLostRecords(assignment_, -1);
}

size_t Following::AppendBatches(Instant now, const Fetched& response, int64_t wall_ms, Effects* out) {
  TakeLeaderStart(response.start, out);
  size_t taken = 0;
  for (const BatchInfo& batch : response.batches) {
    if (batch.leader_epoch > assignment_.leader_epoch) break;  // not written by this leader (K-R34)
    if (batch.base < log_.end()) {
      // A batch normally must not begin below this log's end. The exception is an empty log that starts inside the
      // batch. Restart such a log at the batch's base offset.
      if (taken > 0 || log_.start() != log_.end() || batch.end() <= log_.end()) {
        BackOff(now + kBackoff);
        break;
      }
      log_.Reset(batch.base, out);
    }
    if (batch.leader_epoch > log_.epochs().last_epoch()) log_.BeginEpoch(batch.leader_epoch, batch.base);
    log_.Append(batch, wall_ms, /*is_backlog=*/batch.end() <= response.high_watermark);
    ++taken;
  }
  const Offset committed = std::min(response.high_watermark, log_.end());
  if (committed > log_.high_watermark()) log_.SetWatermark(committed, out);
  return taken;
}

void Following::TakeLeaderStart(Offset leader_start, Effects* out) {
  // Every record below the leader's log start offset is committed, so the high watermark can rise to that offset.
  if (leader_start > log_.high_watermark() && leader_start <= log_.end()) log_.SetWatermark(leader_start, out);
  log_.AdvanceLogStart(leader_start, out);
}

void Following::Discard(Instant now, Offset offset, Offset leader_start, Effects* out) {
  const bool loses_committed = log_.SkipDamage(std::max(offset, log_.start())) < log_.high_watermark();
  if (loses_committed && !MayHaveLostRecords(assignment_, log_.epochs().last_epoch())) {
    if (!std::exchange(refusal_reported_, true)) {
      out->incidents.push_back({Incident::Kind::kTruncationRefused, assignment_.leader, offset});
    }
    return BackOff(now + kBackoff);
  }
  history_matches_ = false;
  repaired_ = {};
  if (SetAsideOldHistory(std::max(offset, log_.start()), out)) return;
  if (offset >= log_.start()) return log_.Truncate(offset, out);
  // The two logs diverge below this log's start offset, so no record can be kept. Start again with an empty log at the
  // leader's log start offset.
  log_.Reset(std::max(leader_start, Offset(0)), out);
}

bool Following::SetAsideOldHistory(Offset offset, Effects* out) {
  // A quorum recovery counts as a lossy election of every partition. The last member of an ISR that was given up may
  // return with the only copy of records that it has acknowledged with acks=1.
  const int32_t first_new = std::max(assignment_.lossy_leader_epoch, options_.successor_epoch);
  const auto is_new = [&](const EpochStart& each) { return each.epoch >= first_new && each.start <= offset; };
  if (first_new <= 0 || offset >= log_.end() || std::ranges::any_of(log_.epochs().entries(), is_new)) return false;
  log_.Truncate(offset, out, /*sets_aside=*/true);
  return true;
}

void Following::OnLeaderOffsets(Instant now, const FetchPosition& requested, Offset leader_start, Offset leader_end,
                                Effects* out) {
  if (!IsCurrent(now, requested)) return;
  request_offsets_ = false;
  out->fetch = true;
  if (leader_end < log_.end()) {
    Discard(now, leader_end, leader_start, out);
  } else if (log_.end() < leader_start) {
    // The logs can't be compared. Unless this one has records of the new history, the leader may never have had its
    // records.
    if (PrecedesRecovery() && SetAsideOldHistory(log_.start(), out)) return;
    log_.Reset(leader_start, out);
    history_matches_ = true;
  } else if (MustCompare() && (leader_start == log_.end() || options_.compacted)) {
    compared_end_ = log_.end();  // the leader has deleted the batch
  } else {
    // This log's end lies within the leader's log, so keep this log and fetch again later.
    //
    // The fetch that got OFFSET_OUT_OF_RANGE may have tried to repair damaged records that the leader has already
    // deleted. Adopt the leader's log start offset, so that this follower deletes those records too.
    if (history_matches_) TakeLeaderStart(leader_start, out);
    BackOff(now + kBackoff);
  }
}

// ---- Comparison after a recovery ----

// Whether this log has no record of the new history, and the leader hasn't accepted it yet. A topic that was created
// after the recovery has lower epochs, and no old history.
bool Following::PrecedesRecovery() const {
  return !history_matches_ && log_.epochs().last_epoch() < options_.recovery_epoch &&
         assignment_.leader_epoch >= options_.recovery_epoch;
}

// A recovery empties the ISR and the ELR, so their members have been compared already.
bool Following::MustCompare() const {
  if (options_.recovery_epoch == 0 || !PrecedesRecovery() || compared_end_ == log_.end()) return false;
  const Offset last = log_.end() - 1;
  return last >= log_.start() && log_.SkipDamage(last) == last && !Contains(assignment_.isr, options_.self) &&
         !Contains(assignment_.elr, options_.self);
}

void Following::Compare(const FetchPosition& requested, const Fetched& response, Effects* out) {
  if (response.error == wire::kNone && response.batches.empty()) {
    // The leader's log may be shorter. Otherwise a byte limit has withheld the batch, and a later response brings it.
    request_offsets_ = response.high_watermark <= requested.from || options_.compacted;
  } else if (response.error != wire::kNone || response.batches.front().base > requested.from) {
    compared_end_ = log_.end();  // the leader's batch is damaged, or compacted away
  } else {
    comparison_in_flight_ = out->compare = true;
  }
}

void Following::OnCompared(Instant now, const FetchPosition& requested, std::optional<bool> differs, Effects* out) {
  if (requested.leader_epoch != assignment_.leader_epoch || !std::exchange(comparison_in_flight_, false)) return;
  out->fetch = true;
  if (!differs.has_value()) return BackOff(now + kBackoff);
  if (!IsCurrent(now, requested)) return;
  if (*differs && SetAsideOldHistory(log_.start(), out)) {
    out->incidents.push_back({Incident::Kind::kLogsDiffer, requested.leader, requested.from});
  } else {
    compared_end_ = log_.end();
  }
}

// ---- Repair of a damaged log ----

std::optional<OffsetRange> Following::NextRepair() const {
  for (OffsetRange range : log_.damaged()) {
    const auto skip = [&range](const OffsetRange& other) {
      if (other.begin <= range.begin) range.begin = std::max(range.begin, other.end);
    };
    for (const OffsetRange& lacking : leader_damage_) {
      skip(repaired_);
      skip(lacking);
    }
    skip(repaired_);
    if (range.begin < range.end) return range;
  }
  return std::nullopt;
}

void Following::Repair(Instant now, const FetchPosition& requested, const Fetched& response, Effects* out) {
  if (response.error == wire::kCorruptMessage) {
    if (leader_damage_.empty())
      out->incidents.push_back({Incident::Kind::kRepairImpossible, requested.leader, requested.from});
    // The leader's copy is damaged too. `response.start` says where the leader's damage ends. A leader that runs an
    // earlier release doesn't send that offset, so assume that such a leader lacks the whole requested range.
    const OffsetRange lacking{requested.from, response.start > requested.from ? response.start : requested.repair_end};
    leader_damage_.insert(std::ranges::upper_bound(leader_damage_, lacking.begin, {}, &OffsetRange::begin), lacking);
    return ReloadIfDue(out);
  }
  if (response.error != wire::kNone) return BackOff(now + kBackoff);
  if (response.batches.empty()) return;
  const Offset end = std::min(response.batches.back().end(), requested.repair_end);
  if (end <= requested.from) return BackOff(now + kBackoff);
  // If this log ends in the middle of one of the leader's batches, truncate the damaged range and fetch it normally.
  // This case arises when corruption has changed the record count of this log's last batch. The truncation loses no
  // intact record, because the damaged range is at the end of the log.
  const auto holds_end = [this](const BatchInfo& batch) { return batch.base < log_.end() && batch.end() > log_.end(); };
  if (end == log_.end() && std::ranges::any_of(response.batches, holds_end)) {
    // Don't truncate if this replica is in the ISR or is an eligible leader replica (ELR), because the controller may
    // elect it. As the leader of a truncated log, it might reuse the offsets of committed records.
    if (Contains(assignment_.isr, options_.self) || Contains(assignment_.elr, options_.self))
      return BackOff(now + kBackoff);
    repaired_ = {};
    return requested.from > log_.start() ? log_.Truncate(requested.from, out) : log_.Reset(log_.start(), out);
  }
  if (!std::exchange(repair_reported_, true)) {
    out->incidents.push_back({Incident::Kind::kRepairStarted, requested.leader, requested.from});
  }
  repair_in_flight_ = true;
  out->repair = OffsetRange{requested.from, end};
}

void Following::OnRepaired(Instant now, const FetchPosition& requested, std::optional<Offset> reached, Effects* out) {
  if (requested.leader_epoch != assignment_.leader_epoch || !std::exchange(repair_in_flight_, false)) return;
  out->fetch = true;
  if (!reached.has_value()) {
    repaired_ = {};
    return BackOff(now + kBackoff);
  }
  repaired_ = {repaired_.end == requested.from ? repaired_.begin : requested.from, *reached};
  // NextRepair skips repaired_, because the log may list those offsets as damaged for a while after their repair. Clear
  // repaired_ once the log has stopped listing them. Otherwise NextRepair would skip new damage in the same range.
  if (log_.SkipDamage(requested.from) == requested.from) repaired_ = {};
  ReloadIfDue(out);
}

void Following::ReloadIfDue(Effects* out) {
  const bool is_idle = log_.open() && log_.durable() == log_.end() && !repair_in_flight_;
  if (is_idle && log_.producers_outdated() && !NextRepair().has_value()) log_.Truncate(log_.end(), out);
}

}  // namespace quorate::partition
