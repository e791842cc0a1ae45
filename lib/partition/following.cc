#include "partition/following.h"

#include <algorithm>

#include "absl/time/time.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

constexpr absl::Duration kPause = absl::Seconds(1);  // of one partition, after an error of its own (K-R36)

}  // namespace

std::optional<FetchPosition> Following::NextFetch(Instant now) const {
  // The fetch offset acknowledges the records below it, so they have to be durable.
  const bool all_durable = log_.durable() == log_.end();
  if (!log_.open() || !all_durable || stands_still_ || now < paused_until_) return std::nullopt;
  return FetchPosition{leader_,    leader_epoch_,        log_.epochs().last_epoch(),
                       log_.end(), log_.durable_start(), ask_offsets_};
}

// Whether an answer to `asked` still fits: a new leader, say, may have come since.
bool Following::IsCurrent(Instant now, const FetchPosition& asked) const {
  const std::optional<FetchPosition> next = NextFetch(now);
  return next.has_value() && next->leader_epoch == asked.leader_epoch && next->from == asked.from &&
         next->last_epoch == asked.last_epoch;
}

size_t Following::OnFetched(Instant now, const FetchPosition& asked, const Fetched& answer, int64_t wall_ms,
                            Effects* out) {
  if (!IsCurrent(now, asked)) return 0;
  out->fetch = true;
  if (answer.error == wire::kOffsetOutOfRange) {
    ask_offsets_ = true;
    return 0;
  }
  if (answer.error == wire::kFencedLeaderEpoch) {
    stands_still_ = true;  // the leader is ahead; our metadata will follow
    return 0;
  }
  if (answer.error != 0) {
    Pause(now + kPause);
    return 0;
  }
  if (answer.diverging.has_value()) {
    const EpochEnd ours = log_.epochs().EndOf(answer.diverging->epoch, log_.end());
    // Without records of that epoch, ours end before it: what the leader has there we learn with the next fetch
    // (KIP-279).
    Offset common = std::min(ours.epoch < 0 ? answer.diverging->end : ours.end, log_.end());
    if (ours.epoch == answer.diverging->epoch) common = std::min(common, answer.diverging->end);
    log_.Truncate(std::max(common, log_.start()), out);
    return 0;
  }
  // All below the leader's start is committed.
  if (answer.start > log_.high_watermark() && answer.start <= log_.end()) log_.SetWatermark(answer.start, out);
  log_.RaiseStart(answer.start, out);
  size_t taken = 0;
  for (const BatchInfo& batch : answer.batches) {
    if (batch.leader_epoch > asked.leader_epoch) break;  // written after this leader epoch: not by this leader (K-R34)
    if (batch.base < log_.end()) {
      // The leader's log begins inside a batch, and so does ours, which is empty: then the whole batch comes.
      if (taken > 0 || log_.start() != log_.end() || batch.end() <= log_.end()) {
        stands_still_ = true;
        break;
      }
      log_.Reset(batch.base, out);
    }
    if (batch.leader_epoch > log_.epochs().last_epoch()) log_.BeginEpoch(batch.leader_epoch, batch.base);
    log_.Append(batch, wall_ms);
    ++taken;
  }
  const Offset committed = std::min(answer.high_watermark, log_.end());
  if (committed > log_.high_watermark()) log_.SetWatermark(committed, out);
  return taken;
}

void Following::OnLeaderOffsets(Instant now, const FetchPosition& asked, Offset leader_start, Offset leader_end,
                                Effects* out) {
  if (!IsCurrent(now, asked)) return;
  ask_offsets_ = false;
  out->fetch = true;
  if (leader_end < log_.end()) {
    log_.Truncate(std::max(leader_end, log_.start()), out);
  } else if (log_.end() < leader_start) {
    log_.Reset(leader_start, out);
  } else {
    Pause(now + kPause);  // it was in range after all, or will be
  }
}

}  // namespace quorate::partition
