#include "partition/following.h"

#include <algorithm>
#include <utility>

#include "absl/time/time.h"
#include "base/simulation.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

constexpr absl::Duration kBackoff = absl::Seconds(1);  // of one partition, after an error of its own (K-R36)

}  // namespace

bool MayHaveLostRecords(const ReplicaOptions& options, const PartitionInfo& assignment, int32_t last_epoch) {
  return !options.knows_lossy_elections || last_epoch < assignment.lossy_leader_epoch;
}

std::optional<FetchPosition> Following::NextFetch(Instant now) const {
  // The fetch offset acknowledges the records below it, so they have to be durable.
  const bool all_durable = log_.durable() == log_.end();
  if (!log_.open() || !all_durable || stands_still_ || now < backoff_until_) return std::nullopt;
  FetchPosition position{.leader = assignment_.leader,
                         .leader_epoch = assignment_.leader_epoch,
                         .last_epoch = log_.epochs().last_epoch(),
                         .from = log_.end(),
                         .start = log_.durable_start(),
                         .request_offsets = request_offsets_,
                         .in_isr = Contains(assignment_.isr, options_.self)};
  // The leader doesn't admit a follower that sends no log start offset to the ISR, so this log may still shrink.
  if (IsVerifying() || MayHideRecords()) position.start = kNoOffset;
  if (IsVerifying() && history_matches_) {
    position.from = VerifyFrom();
    position.last_epoch = -1;
  }
  return position;
}

// Whether a response to `asked` still applies. The leader may have changed since, for example.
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
    stands_still_ = true;  // the leader is ahead; our metadata will follow
    return 0;
  }
  if (response.error != wire::kNone && !(requested.start == kNoOffset && response.error == wire::kCorruptMessage)) {
    BackOff(now + kBackoff);
    return 0;
  }
  if (response.diverging.has_value()) {
    const EpochEnd ours = log_.epochs().EndOf(response.diverging->epoch, log_.end());
    // If this log has no records of that epoch, keep only the earlier epochs. The next fetch checks those against the
    // leader (KIP-279).
    Offset common = std::min(ours.epoch < 0 ? response.diverging->end : ours.end, log_.end());
    if (ours.epoch == response.diverging->epoch) common = std::min(common, response.diverging->end);
    Discard(now, common, response.start, out);
    return 0;
  }
  const bool hides_records = MayHideRecords() && response.start >= Offset(0) && response.start < log_.start();
  const bool matched_before = std::exchange(history_matches_, true);
  if (hides_records) {
    log_.Reset(response.start, out);
    return 0;
  }
  if (!IsVerifying()) return AppendBatches(now, response, wall_ms, out);
  if (matched_before) Verify(now, response, out);
  return 0;
}

// A log without epochs can't diverge, so nothing else reveals that its start lies above records of an unclean leader.
bool Following::MayHideRecords() const {
  const bool is_blank = log_.epochs().last_epoch() < 0 && log_.start() == log_.end();
  return !history_matches_ && is_blank && log_.start() > Offset(0) && !Contains(assignment_.isr, options_.self) &&
         MayHaveLostRecords(options_, assignment_, -1);
}

size_t Following::AppendBatches(Instant now, const Fetched& response, int64_t wall_ms, Effects* out) {
  TakeLeaderStart(response.start, out);
  size_t taken = 0;
  for (const BatchInfo& batch : response.batches) {
    if (batch.leader_epoch > assignment_.leader_epoch) break;  // not written by this leader (K-R34)
    if (batch.base < log_.end()) {
      // A batch may begin below our end only if our log is empty and starts inside it. Then take the whole batch.
      if (taken > 0 || log_.start() != log_.end() || batch.end() <= log_.end()) {
        BackOff(now + kBackoff);
        break;
      }
      log_.Reset(batch.base, out);
    }
    if (batch.leader_epoch > log_.epochs().last_epoch()) log_.BeginEpoch(batch.leader_epoch, batch.base);
    log_.Append(batch, wall_ms);
    ++taken;
  }
  const Offset committed = std::min(response.high_watermark, log_.end());
  if (committed > log_.high_watermark()) log_.SetWatermark(committed, out);
  return taken;
}

void Following::TakeLeaderStart(Offset leader_start, Effects* out) {
  // Everything below the leader's log start offset is committed.
  if (leader_start > log_.high_watermark() && leader_start <= log_.end()) log_.SetWatermark(leader_start, out);
  log_.RaiseStart(leader_start, out);
}

void Following::Discard(Instant now, Offset offset, Offset leader_start, Effects* out) {
  const bool loses_committed = log_.SkipDamage(std::max(offset, log_.start())) < log_.high_watermark();
  if (loses_committed && !MayHaveLostRecords(options_, assignment_, log_.epochs().last_epoch())) {
    if (!std::exchange(refusal_reported_, true)) {
      out->incidents.push_back({Incident::Kind::kTruncationRefused, assignment_.leader, offset});
    }
    return BackOff(now + kBackoff);
  }
  history_matches_ = false;
  verified_ = {};
  if (offset >= log_.start()) return log_.Truncate(offset, out);
  // The logs diverge below this one's start, at an offset that the remaining epochs don't show.
  log_.Reset(std::max(leader_start, Offset(0)), out);
}

void Following::OnLeaderOffsets(Instant now, const FetchPosition& requested, Offset leader_start, Offset leader_end,
                                Effects* out) {
  if (!IsCurrent(now, requested)) return;
  request_offsets_ = false;
  out->fetch = true;
  if (leader_end < log_.end()) {
    Discard(now, leader_end, leader_start, out);
  } else if (log_.end() < leader_start) {
    log_.Reset(leader_start, out);
    history_matches_ = true;
  } else {
    if (history_matches_) TakeLeaderStart(leader_start, out);  // the leader may have deleted the range that is verified
    BackOff(now + kBackoff);                                   // the offset was in range after all, or will be
  }
}

// ---- Repair of a damaged log ----

bool Following::IsVerifying() const { return !log_.damaged().empty() && !repair_impossible_; }

Offset Following::VerifyFrom() const {
  const Offset first_damaged = log_.damaged().front().begin;
  return verified_.begin <= first_damaged ? std::clamp(verified_.end, first_damaged, log_.end()) : first_damaged;
}

void Following::Verify(Instant now, const Fetched& response, Effects* out) {
  // The controller relies on the members of the ISR and the ELR to hold every committed record. Fetching from an
  // earlier offset takes the follower out of the ISR, and its broker's damage report takes it out of the ELR.
  if (Contains(assignment_.isr, options_.self) || Contains(assignment_.elr, options_.self))
    return BackOff(now + kBackoff);
  const Offset first_damaged = log_.damaged().front().begin;
  Offset reached = VerifyFrom();
  bool leader_lacks = false;
  if (response.error != wire::kNone) {
    // A range that both have lost stays lost, whatever this follower does.
    leader_lacks = log_.SkipDamage(reached) == reached;
    reached = log_.SkipDamage(reached);
  }
  for (const BatchInfo& batch : response.batches) {
    leader_lacks = !options_.compacted && log_.SkipDamage(reached) < std::min(batch.base, log_.end());
    if (leader_lacks) break;
    reached = std::max(reached, batch.end());
  }
  if (leader_lacks) {
    repair_impossible_ = true;
    out->incidents.push_back({Incident::Kind::kRepairImpossible, assignment_.leader, reached});
    return;
  }
  verified_ = {first_damaged, reached};
  if (log_.SkipDamage(reached) < log_.end()) return;
  verified_ = {};
  out->incidents.push_back({Incident::Kind::kRepairStarted, assignment_.leader, first_damaged});
  first_damaged > log_.start() ? log_.Truncate(first_damaged, out) : log_.Reset(log_.start(), out);
}

}  // namespace quorate::partition
