#include "quorum/pending.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/state/session_table.h"

namespace quorate::quorum {
namespace {

std::pair<Instant, uint64_t> KeyOfHeld(const ProposalWaiter& waiter) { return {waiter.deadline, waiter.sequence}; }

}  // namespace

bool ProposalWaiter::Complete(absl::StatusOr<Proposed> result) {
  if (completed_.exchange(true) || !done) return false;
  ProposalDone call = std::move(done);
  done = nullptr;
  std::move(call)(std::move(result));
  return true;
}

absl::Status PendingProposals::Add(ProposalWaiterPtr waiter, size_t bytes_max) {
  if (total_bytes_ + waiter->bytes > bytes_max || queued_.size() + appended_.size() >= limits::kPendingProposalsMax) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat("the queue of proposals is full: ", queued_.size() + appended_.size(),
                                  " proposals with ", total_bytes_, " bytes wait (limits: pending_bytes_max = ",
                                  bytes_max, ", ", limits::kPendingProposalsMax, " proposals)"));
  }
  waiter->sequence = ++last_sequence_;
  total_bytes_ += waiter->bytes;
  queued_bytes_ += waiter->bytes;
  queued_records_ += static_cast<int64_t>(waiter->record_count);
  promises_ = promises_ || waiter->offset_promised;
  // Most callers wait equally long, so that the newest deadline is the last.
  by_deadline_.emplace_hint(by_deadline_.end(), std::make_pair(waiter->deadline, waiter->sequence), waiter);
  waiter->skips_queue && !promises_ ? queued_.push_front(std::move(waiter)) : queued_.push_back(std::move(waiter));
  return absl::OkStatus();
}

std::vector<ProposalWaiterPtr> PendingProposals::TakeQueued(size_t bytes_max, size_t records_max, Choose choose) {
  records_max = std::min<size_t>(records_max, limits::kBatchRecordsMax);
  std::vector<ProposalWaiterPtr> taken;
  if (queued_bytes_ <= bytes_max) taken.reserve(std::min(queued_.size(), records_max));
  size_t bytes = 0;
  size_t records = 0;
  bool in_session = false;
  while (!queued_.empty()) {
    const ProposalWaiter* const chosen = choose(records, bytes);
    if (chosen == nullptr) break;
    const ProposalWaiter& next = *chosen;
    if (!taken.empty() && (bytes + next.bytes > bytes_max || records + next.record_count > records_max)) break;
    // All records of a batch get a prefix if one of them has one.
    in_session = in_session || next.in_session;
    const size_t prefixed = bytes + next.bytes + (records + next.record_count) * kSessionPrefixBytes;
    if (!taken.empty() && in_session && prefixed > limits::kProposalBytesMax) break;
    bytes += next.bytes;
    records += next.record_count;
    queued_bytes_ -= next.bytes;
    queued_records_ -= static_cast<int64_t>(next.record_count);
    taken.push_back(chosen == &first_queued() ? TakeFirst() : TakeOvertaker());
  }
  return taken;
}

ProposalWaiterPtr PendingProposals::TakeFirst() {
  ProposalWaiterPtr first = std::move(queued_.front());
  queued_.pop_front();
  while (!queued_.empty() && queued_.front()->left) queued_.pop_front();
  if (has_held()) held_.erase(KeyOfHeld(*first));
  overtaking_credit_ = std::min<int64_t>(overtaking_credit_, 0) + static_cast<int64_t>(first->record_count);
  return first;
}

// An empty waiter keeps its place, as in LeaveQueue.
ProposalWaiterPtr PendingProposals::TakeOvertaker() {
  ProposalWaiterPtr& place = *held_.extract(held_.begin()).mapped();
  ProposalWaiterPtr taken = std::exchange(place, std::make_shared<ProposalWaiter>());
  place->left = true;
  overtaking_credit_ -= static_cast<int64_t>(taken->record_count);
  return taken;
}

void PendingProposals::HoldQueued() {
  for (auto at = queued_.rbegin(); at != queued_.rend() && (*at)->sequence > held_through_; ++at) {
    if (!(*at)->left) held_.emplace(KeyOfHeld(**at), &*at);
  }
  held_through_ = last_sequence_;
}

const ProposalWaiter* PendingProposals::overtaker() const {
  if (!has_held() || first_queued().skips_queue || !most_urgent().in_session) return nullptr;
  // Patient callers' repetitions use up the credit. A hasty one can't wait for more, so it may overdraw.
  return overtaking_credit_ >= (most_urgent().is_hasty ? -1 : 1) ? &most_urgent() : nullptr;
}

void PendingProposals::Refuse(const ProposalWaiter& queued, const absl::Status& why) {
  const ProposalWaiterPtr waiter = std::move(by_deadline_.extract({queued.deadline, queued.sequence}).mapped());
  LeaveQueue(*waiter);
  waiter->Complete(why);
}

void PendingProposals::SetTried(std::vector<ProposalWaiterPtr> taken) {
  tried_ = std::move(taken);
  for (const ProposalWaiterPtr& waiter : tried_) waiter->is_tried = true;
}

void PendingProposals::RequeueTried(size_t first) {
  for (; tried_.size() > first; tried_.pop_back()) {
    ProposalWaiterPtr& waiter = tried_.back();
    waiter->is_tried = false;
    if (waiter->left) {
      Untrack(*waiter);
      continue;
    }
    queued_bytes_ += waiter->bytes;
    queued_records_ += static_cast<int64_t>(waiter->record_count);
    queued_.push_front(std::move(waiter));
  }
}

std::vector<ProposalWaiterPtr> PendingProposals::TakeTried() {
  std::erase_if(tried_, [this](const ProposalWaiterPtr& waiter) {
    waiter->is_tried = false;
    if (waiter->left) Untrack(*waiter);
    return waiter->left;
  });
  return std::exchange(tried_, {});
}

void PendingProposals::AddAppended(ProposalWaiterPtr waiter) {
  waiter->FreeRecords();
  appended_.push_back(std::move(waiter));
}

std::vector<ProposalWaiterPtr> PendingProposals::CommitBelow(Offset end) {
  std::vector<ProposalWaiterPtr> committed;
  if (!kept_.empty()) {
    const auto rest = std::ranges::lower_bound(kept_, end, {}, &ProposalWaiter::base_offset);
    committed.assign(kept_.begin(), rest);
    kept_.erase(kept_.begin(), rest);
    for (const ProposalWaiterPtr& waiter : committed) waiter->committed = true;
    applying_.insert(applying_.end(), committed.begin(), committed.end());
  }
  if (!appended_.empty() && appended_.back()->base_offset < end) committed.reserve(appended_.size());
  while (!appended_.empty() && appended_.front()->base_offset < end) {
    appended_.front()->committed = true;
    total_bytes_ -= appended_.front()->bytes;
    applying_.push_back(appended_.front());
    committed.push_back(std::move(appended_.front()));
    appended_.pop_front();
  }
  return committed;
}

void PendingProposals::AppliedBelow(Offset end) {
  while (!applying_.empty() && applying_.front()->base_offset < end) {
    by_deadline_.erase({applying_.front()->deadline, applying_.front()->sequence});
    applying_.pop_front();
  }
}

void PendingProposals::KeepBelow(Offset committed) {
  if (promises_) return;
  std::erase_if(appended_, [&](const ProposalWaiterPtr& waiter) {
    if (waiter->in_session || waiter->base_offset >= committed || kept_.size() >= limits::kPendingProposalsMax)
      return false;
    kept_.push_back(waiter);
    return true;
  });
}

void PendingProposals::FailKept(const absl::Status& why) {
  if (!kept_.empty()) failed_.push_back({{kept_.begin(), kept_.end()}, why});
  kept_.clear();
}

void PendingProposals::Fail(const absl::Status& queued, const absl::Status& appended) {
  RequeueTried(0);
  if (!appended_.empty()) failed_.push_back({std::exchange(appended_, {}), appended});
  if (!queued_.empty()) failed_.push_back({std::exchange(queued_, {}), queued});
  failed_through_ = last_sequence_;
  held_.clear();
  queued_bytes_ = total_bytes_ = 0;
  queued_records_ = 0;
  if (promises_) FinishSome(SIZE_MAX);
}

bool PendingProposals::FinishSome(size_t most) {
  for (; !failed_.empty(); failed_.pop_front()) {
    while (!failed_.front().waiters.empty()) {
      if (most-- == 0) return true;
      // Taken first, completed after: a callback may come back in.
      const ProposalWaiterPtr waiter = std::move(failed_.front().waiters.front());
      failed_.front().waiters.pop_front();
      by_deadline_.erase({waiter->deadline, waiter->sequence});
      waiter->Complete(failed_.front().why);
    }
  }
  return false;
}

Instant PendingProposals::NextDeadline() const {
  return by_deadline_.empty() ? Instant::Infinite() : by_deadline_.begin()->first.first;
}

void PendingProposals::Untrack(const ProposalWaiter& waiter) {
  // An underflow would look like a full queue for ever (I-25).
  if (!QUORATE_INVARIANT(waiter.bytes <= total_bytes_, "bytes=", waiter.bytes, " of=", total_bytes_)) return;
  total_bytes_ -= waiter.bytes;
  by_deadline_.erase({waiter.deadline, waiter.sequence});
}

void PendingProposals::LeaveQueue(ProposalWaiter& waiter) {
  // For good, so that "not applied" stays true. The others keep their places; it keeps its own, empty, until it is the
  // first: to look for it would cost what all others do together.
  waiter.left = true;
  held_.erase(KeyOfHeld(waiter));
  waiter.FreeRecords();
  queued_bytes_ -= waiter.bytes;
  queued_records_ -= static_cast<int64_t>(waiter.record_count);
  total_bytes_ -= waiter.bytes;
  while (!queued_.empty() && queued_.front()->left) queued_.pop_front();
}

void PendingProposals::Expire(Instant now, size_t most) {
  for (; most > 0 && !by_deadline_.empty() && by_deadline_.begin()->first.first <= now; --most) {
    ProposalWaiterPtr waiter = std::move(by_deadline_.begin()->second);
    by_deadline_.erase(by_deadline_.begin());
    if (waiter->committed) {
      waiter->Complete(MakeError(
          Reason::kDeadlineExceeded, Outcome::kUnknown,
          absl::StrCat("the proposal is committed (offset ", waiter->base_offset.value(), ", epoch ",
                       waiter->epoch.value(), "), but its deadline passed before the state machine of this node ",
                       "had applied it")));
      continue;
    }
    const bool appended = waiter->records.empty();
    if (!appended && !waiter->offset_promised) {
      if (waiter->is_tried) {
        waiter->left = true;
      } else if (waiter->sequence > failed_through_) {
        LeaveQueue(*waiter);
      }
      waiter->Complete(MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                                 "the proposal's deadline passed while it waited for the log; it was not appended"));
      continue;
    }
    // In the log, or promised a place there: only the quorum knows what becomes of it. It stays where it
    // is, so that the offsets behind it hold; nobody waits for it any more.
    waiter->Complete(MakeError(
        Reason::kDeadlineExceeded, Outcome::kUnknown,
        absl::StrCat("the proposal's deadline passed before it was committed and applied", " (offset ",
                     waiter->base_offset.value(), ", epoch ", waiter->epoch.value(), "); it may still take effect")));
  }
}

}  // namespace quorate::quorum
