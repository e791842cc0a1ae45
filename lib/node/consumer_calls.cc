#include "node/consumer_calls.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

constexpr size_t kCallsMax = 10'000;

}  // namespace

std::optional<Instant> ConsumerCalls::Now() {
  std::optional<Instant> now;
  access_->Enter([&now](const RecordAccess::Parts& node) { now = node.clock->Now(); });
  return now;
}

uint64_t ConsumerCalls::Expect(absl::Duration patience, absl::AnyInvocable<void(absl::Status) &&> fail) {
  const std::optional<Instant> now = Now();
  absl::Status refused;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    refused = ended_;
    if (refused.ok() && !now.has_value()) {
      refused = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node was shut down");
    }
    if (refused.ok() && calls_in_flight_.size() >= kCallsMax) {
      refused = MakeError(Reason::kOverloaded, Outcome::kNotApplied, absl::StrCat(kCallsMax, " calls are under way"));
    }
    if (refused.ok()) {
      const Instant late = *now + patience;
      calls_in_flight_.emplace(++last_call_, Pending{std::move(fail), late});
      Watch(late);
      return last_call_;
    }
  }
  calls_->Add([fail = std::move(fail), refused]() mutable { std::move(fail)(refused); });
  return 0;
}

void ConsumerCalls::Finish(uint64_t id, Task call) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (calls_in_flight_.erase(id) == 0) return;
    calls_->Put(std::move(call));
  }
  calls_->Start();
}

void ConsumerCalls::Watch(Instant late) {
  if (std::exchange(watched_, true)) return;
  access_->PostAt(late, [weak = weak_from_this()] {
    if (const std::shared_ptr<ConsumerCalls> self = weak.lock()) self->FinishLate();
  });
}

void ConsumerCalls::FinishLate() {
  const std::optional<Instant> now = Now();
  if (!now.has_value()) return;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    watched_ = false;
    Instant earliest = Instant::Infinite();
    for (auto call = calls_in_flight_.begin(); call != calls_in_flight_.end();) {
      if (*now < call->second.late) {
        earliest = std::min(earliest, call->second.late);
        ++call;
        continue;
      }
      calls_->Put([fail = std::move(call->second.fail)]() mutable {
        std::move(fail)(MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "there was no answer in time"));
      });
      call = calls_in_flight_.erase(call);
    }
    if (!earliest.is_infinite()) Watch(earliest);
  }
  calls_->Start();
}

bool ConsumerCalls::IsInFlight(uint64_t id) {
  const std::lock_guard<std::mutex> lock(mutex_);
  return calls_in_flight_.contains(id);
}

void ConsumerCalls::End(const absl::Status& why) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!ended_.ok()) return;
    ended_ = why;
    for (auto& [id, call] : calls_in_flight_) {
      calls_->Put([fail = std::move(call.fail), why]() mutable { std::move(fail)(why); });
    }
    calls_in_flight_.clear();
  }
  calls_->Start();
}

}  // namespace quorate::node
