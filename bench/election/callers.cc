#include "callers.h"

#include <algorithm>
#include <utility>

#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::bench {
namespace {

constexpr absl::Duration kCallerPause = absl::Milliseconds(2);
constexpr absl::Duration kCrowdBackoff = absl::Milliseconds(100);

std::string FailureName(const absl::Status& status) {
  const Reason reason = ReasonOf(status);
  return reason == Reason::kUnspecified ? absl::StatusCodeToString(status.code()) : std::string(ToString(reason));
}

}  // namespace

Callers::Callers(std::string crowd, MemberTrace* trace, Call call)
    : crowd_(std::move(crowd)),
      trace_(trace),
      call_(std::move(call)),
      executor_(ThreadExecutorFactory()->MakeSerial("callers")) {}

void Callers::Start(int count) {
  executor_->Post([this, count] {
    resting_ = false;
    active_ = count;
    for (int i = 0; i < count; ++i) Attempt(NowNanos(), 0);
  });
}

void Callers::Rest() {
  executor_->Post([this] { resting_ = true; });
}

void Callers::Attempt(int64_t began, int failures) {
  if (resting_) {
    if (--active_ == 0) trace_->Say(NowNanos(), "rested");
    return;
  }
  call_([this, began, failures](const absl::Status& status) {
    executor_->Post([this, began, failures, now = NowNanos(), status] { Ended(began, failures, now, status); });
  });
}

void Callers::Ended(int64_t began, int failures, int64_t now, const absl::Status& status) {
  const bool ok = status.ok();
  const std::string report = ok ? absl::StrCat("call ", now - began) : "failed " + FailureName(status);
  absl::Duration pause = ok || failures > 0 ? kCallerPause : absl::ZeroDuration();
  if (crowd_.empty()) {
    trace_->Say(now, report);
  } else {
    trace_->Note(now, crowd_, report);
    // Callers that were answered together would call together again, and never meet a round that is under way.
    const uint64_t spread = SystemRandom()->Below(static_cast<uint64_t>(now - began) + 1);
    pause = ok ? std::min(absl::Nanoseconds(static_cast<int64_t>(spread)), absl::Seconds(1)) : kCrowdBackoff;
  }
  executor_->PostAt(Instant::FromNanos(now) + pause,
                    [this, ok, began, failures] { ok ? Attempt(NowNanos(), 0) : Attempt(began, failures + 1); });
}

}  // namespace quorate::bench
