#include "quorum/writes/pending_reads.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::quorum {

void PendingReads::Add(Instant deadline, ReadDone done) {
  if (reads_.size() >= limits::kPendingReadsMax) {
    return std::move(done)(
        MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                  absl::StrCat("the queue of reads is full (limit ", limits::kPendingReadsMax, ")")));
  }
  const uint64_t id = ++last_id_;
  // The new read has the highest id and usually the latest deadline, so pass end() as the insertion hint.
  by_deadline_.emplace_hint(by_deadline_.end(), deadline, id);
  reads_.emplace_hint(reads_.end(), id, Read{deadline, std::move(done)});
}

// ---- Probing ----------------------------------------------------------------------------------------

bool PendingReads::MayProbe() const {
  if (reads_.empty() || probes_.size() >= kProbesMax) return false;
  uint64_t asked = failed_through_;
  if (!probes_.empty()) asked = std::max(asked, probes_.back().up_to);
  if (!confirmed_.empty()) asked = std::max(asked, confirmed_.back().up_to);
  return reads_.rbegin()->first > asked;
}

Instant PendingReads::NextProbeAt() const {
  return probes_.empty() ? retry_at_ : std::max(retry_at_, probes_.back().began + probe_distance_);
}

uint64_t PendingReads::BeginProbe(Instant now) {
  probes_.push_back({++last_probe_, last_id_, now});
  return last_probe_;
}

void PendingReads::Confirmed(uint64_t probe, Offset offset, Instant now) {
  const auto found = std::find_if(probes_.begin(), probes_.end(), [&](const Probe& p) { return p.id == probe; });
  if (found == probes_.end()) return;
  const uint64_t up_to = found->up_to;
  last_refusal_ = absl::OkStatus();
  latency_.Note(found->began, now);
  probe_distance_ = std::max(kProbeDistanceMin, latency_.least() / kProbesPerRoundTrip + latency_.queueing());
  probes_.erase(found);
  // A confirmation says that all reads with ids up to `up_to` may complete once the log is applied up to `offset`. So
  // the new confirmation also covers the reads of earlier confirmations. An earlier confirmation is worth keeping
  // only if it has a lower offset, which lets its reads complete sooner.
  while (!confirmed_.empty() && (confirmed_.back().offset >= offset || confirmed_.size() >= kConfirmedMax)) {
    confirmed_.pop_back();
  }
  confirmed_.push_back({up_to, offset});
}

void PendingReads::Refused(uint64_t probe, Instant when, absl::Status why) {
  std::erase_if(probes_, [&](const Probe& p) { return p.id == probe; });
  retry_at_ = when;
  last_refusal_ = std::move(why);
}

// ---- Completing -------------------------------------------------------------------------------------

void PendingReads::CompleteFirst(const absl::StatusOr<Offset>& result) {
  // Remove the read before completing it, because the callback may call this object again.
  const auto first = reads_.begin();
  by_deadline_.erase({first->second.deadline, first->first});
  ReadDone done = std::move(first->second.done);
  reads_.erase(first);
  std::move(done)(result);
}

bool PendingReads::CompleteUpTo(Offset applied_end, size_t most) {
  while (!confirmed_.empty() && confirmed_.front().offset <= applied_end) {
    const uint64_t up_to = confirmed_.front().up_to;
    while (!reads_.empty() && reads_.begin()->first <= up_to) {
      if (most-- == 0) return true;
      CompleteFirst(applied_end);
    }
    confirmed_.pop_front();
  }
  return false;
}

void PendingReads::Expire(Instant now, size_t most, absl::string_view suffix) {
  if (by_deadline_.empty() || by_deadline_.begin()->first > now) return;
  StatusDetail detail;
  detail.reason = Reason::kDeadlineExceeded;
  detail.outcome = Outcome::kNotApplied;
  detail.leader = LeaderHintFrom(last_refusal_);
  const absl::Status late = MakeError(
      detail, last_refusal_.ok()
                  ? absl::StrCat("the read's deadline passed before a majority of the voters confirmed it", suffix)
                  : absl::StrCat("the read's deadline passed; last error: ", last_refusal_.message(), suffix));
  const absl::Status unapplied = MakeError(
      detail, absl::StrCat("the read's deadline passed before the state machine of this node had caught up", suffix));
  for (; most > 0 && !by_deadline_.empty() && by_deadline_.begin()->first <= now; --most) {
    const auto read = reads_.find(by_deadline_.begin()->second);
    by_deadline_.erase(by_deadline_.begin());
    ReadDone done = std::move(read->second.done);
    const bool is_confirmed = !confirmed_.empty() && read->first <= confirmed_.back().up_to;
    reads_.erase(read);
    std::move(done)(is_confirmed ? unapplied : late);
  }
}

void PendingReads::FailAll(const absl::Status& why) {
  failed_through_ = last_id_;
  failed_why_ = why;
  confirmed_.clear();
}

bool PendingReads::FinishSome(size_t most) {
  while (!reads_.empty() && reads_.begin()->first <= failed_through_) {
    if (most-- == 0) return true;
    CompleteFirst(failed_why_);
  }
  return false;
}

Instant PendingReads::NextDeadline() const {
  Instant next = by_deadline_.empty() ? Instant::Infinite() : by_deadline_.begin()->first;
  if (MayProbe()) next = std::min(next, NextProbeAt());
  return next;
}

}  // namespace quorate::quorum
