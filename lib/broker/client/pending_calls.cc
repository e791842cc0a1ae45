#include "broker/client/pending_calls.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "cluster/client/errors.h"
#include "quorate/status.h"

namespace quorate::client {
namespace {

constexpr size_t kPendingCallsMax = 10'000;

Task Failing(PendingCalls::OnFailure fail, absl::Status cause) {
  return [fail = std::move(fail), cause = std::move(cause)]() mutable { std::move(fail)(std::move(cause)); };
}

}  // namespace

uint64_t PendingCalls::Add(absl::Duration timeout, OnFailure fail, Outcome if_closed) {
  const std::optional<Instant> now = node_->Now();
  absl::Status refused;
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok()) {
      refused = closed_;
    } else if (!now.has_value()) {
      refused = NodeStopped();
    } else if (calls_.size() >= kPendingCallsMax) {
      refused = MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                          absl::StrCat(kPendingCallsMax, " calls are in flight, the maximum for one consumer"));
    } else {
      calls_.emplace(++last_id_, Call{std::move(fail), *now + timeout, if_closed});
      WatchLocked(*now + timeout);
      return last_id_;
    }
  }
  callbacks_->Add(Failing(std::move(fail), std::move(refused)));
  return 0;
}

void PendingCalls::Complete(uint64_t id, Task callback) {
  {
    const MutexLock lock(mutex_);
    if (calls_.erase(id) == 0) return;
    callbacks_->Push(std::move(callback));
  }
  callbacks_->Schedule();
}

void PendingCalls::WatchLocked(Instant deadline) {
  if (deadline >= watched_) return;
  watched_ = deadline;
  node_->PostAt(deadline, [weak = weak_from_this(), deadline] {
    if (const std::shared_ptr<PendingCalls> self = weak.lock()) self->ExpireLateCalls(deadline);
  });
}

void PendingCalls::ExpireLateCalls(Instant watched) {
  const std::optional<Instant> now = node_->Now();
  if (!now.has_value()) return;
  {
    const MutexLock lock(mutex_);
    if (watched != watched_) return;  // a newer timer has replaced this timer
    watched_ = Instant::Infinite();
    Instant earliest = Instant::Infinite();
    for (auto call = calls_.begin(); call != calls_.end();) {
      if (*now < call->second.deadline) {
        earliest = std::min(earliest, call->second.deadline);
        ++call;
        continue;
      }
      callbacks_->Push(Failing(std::move(call->second.fail),
                               MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "no response came in time")));
      call = calls_.erase(call);
    }
    if (!earliest.is_infinite()) WatchLocked(earliest);
  }
  callbacks_->Schedule();
}

bool PendingCalls::IsPending(uint64_t id) {
  const MutexLock lock(mutex_);
  return calls_.contains(id);
}

void PendingCalls::Close(const absl::Status& cause) {
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok()) return;
    closed_ = cause;
    for (auto& [id, call] : calls_) {
      callbacks_->Push(Failing(std::move(call.fail), WithOutcome(cause, call.if_closed)));
    }
    calls_.clear();
  }
  callbacks_->Schedule();
}

}  // namespace quorate::client
