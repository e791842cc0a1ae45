#include "cluster/data_plane/lease_renewer.h"

namespace quorate::shards {
namespace {

constexpr int kRetriesPerLease = 20;

}  // namespace

void LeaseRenewer::SetShortestLease(absl::Duration lease) {
  if (lease < std::exchange(lease_, lease)) Schedule(context_->clock->Now());
}

void LeaseRenewer::Schedule(Instant when) {
  context_->table_thread.Cancel(std::exchange(timer_, Executor::kNoTimer));
  if (lease_ == absl::InfiniteDuration()) return;
  timer_ = context_->table_thread.PostAt(when, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Send();
  });
}

void LeaseRenewer::Send() {
  if (lease_ == absl::InfiniteDuration() || std::exchange(is_in_flight_, true)) return;
  const Moment sent = Moment::Of(*context_->clock);
  barrier_(lease_ / 2, [context = context_, weak = weak_from_this(), sent](absl::StatusOr<Offset> end) {
    // A timer, because Post runs a task in place once the thread has ended.
    context->table_thread.PostAt(Instant(), [weak, sent, end = std::move(end)] {
      if (const auto self = weak.lock()) self->OnAnswer(sent, end);
    });
  });
}

void LeaseRenewer::OnAnswer(Moment sent, const absl::StatusOr<Offset>& end) {
  is_in_flight_ = false;
  // An earlier barrier that only waits for the table's queue stays, or a busy table would never confirm any.
  if (end.ok() && !(answered_.has_value() && answered_->queued.has_value())) answered_ = Answered{sent, *end};
  Schedule(Instant::FromNanos(sent.monotonic) + lease_ / (end.ok() ? kRenewalsPerLease : kRetriesPerLease));
  on_barrier_();
}

bool LeaseRenewer::Confirm(Offset known_end, uint64_t queued, uint64_t handled) {
  if (!answered_.has_value() || known_end < answered_->end) return false;
  const uint64_t needed = answered_->queued.value_or(queued);
  answered_->queued = needed;
  if (handled < needed) return false;
  context_->confirmed.Store(answered_->sent);
  ++context_->renewals;
  answered_.reset();
  return true;
}

}  // namespace quorate::shards
