#include "quorum/writes/record_timer.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/retry.h"
#include "quorate/limits.h"
#include "quorum/state/refusals.h"

namespace quorate::quorum {
namespace {

constexpr char kTimerProblem[] = "timer_failing";
// A timer that its own record doesn't move would otherwise fill the log.
constexpr absl::Duration kPauseAfterScheduledRecord = absl::Milliseconds(10);
constexpr absl::Duration kPauseAfterTimerFailure = absl::Seconds(1);
// The wait runs on the monotonic clock, and the stamping clock may jump meanwhile.
constexpr absl::Duration kTimerWaitMax = absl::Milliseconds(250);
// Many timers may share a time and need several records. So many take over ten seconds.
constexpr int kTimerRepetitionsMax = 1000;
constexpr int kTimeoutDoublingsMax = 5;
// No write passes a trial, so a timer that never ends gets only a tenth of the time.
constexpr int kPausePerStoppedTrial = 9;
constexpr int64_t kLogTimeLeadMaxMs = 60'000;

bool IsSameTimer(const NextRecord& a, const NextRecord& b) {
  if (!a.ok() || !b.ok()) return !a.ok() && !b.ok();
  if (!a->has_value() || !b->has_value()) return a->has_value() == b->has_value();
  const auto fields = [](const ScheduledRecord& of) {
    return std::tie(of.time, of.data, of.frees_space, of.host_version);
  };
  return fields(**a) == fields(**b);
}

}  // namespace

void RecordTimer::SetLeadership(const Leadership& leadership) {
  const Epoch epoch = leadership.is_self ? leadership.epoch : Epoch();
  if (std::exchange(leads_in_, epoch) == epoch) return;
  // M-242: a new quorum's state machine gets no read before its schema exists.
  asks_in_ = context_.awaited_migration.empty() ? epoch : Epoch();
  is_writing_ = must_ask_ = false;
  paused_until_ = Instant();
  repetitions_ = 0;
  Take(std::nullopt);
}

void RecordTimer::Report(Epoch epoch, NextRecord next, int64_t log_time_ms, bool is_awaited) {
  log_time_ms_.store(log_time_ms, std::memory_order_relaxed);
  const bool is_none = next.ok() && !next->has_value();
  const bool is_known =
      reported_ != nullptr && reported_->epoch == epoch ? IsSameTimer(reported_->next, next) : is_none;
  if (is_known && !is_awaited) return;
  reported_ = is_none ? nullptr : std::make_unique<Reported>(Reported{epoch, next});
  context_.RunUnlessStopped([this, epoch, next = std::move(next)]() mutable {
    if (epoch == leads_in_) Take(std::move(next));
  });
}

void RecordTimer::Take(NextRecord next) {
  next_.reset();
  if (next.ok()) {
    if (!next->has_value()) repetitions_ = 0;
    if (next->has_value()) next_ = std::make_unique<ScheduledRecord>(**std::move(next));
    // The endless timer is gone, and the next one needn't wait out its pause.
    if (long_failures_ > 0 && (next_ == nullptr || next_->time != written_for_)) {
      long_failures_ = 0;
      paused_until_ = Instant();
    }
    if (next_ == nullptr || failure_ == Failure::kAsking) NoteFailure(Failure::kNone);
  } else {
    NoteFailure(Failure::kAsking, next.status());
    AskAgainAfter(kPauseAfterTimerFailure);
  }
  look_at_ = is_writing_ || (next_ == nullptr && !must_ask_) ? Instant::Infinite() : paused_until_;
}

void RecordTimer::AfterEvents() {
  if (leads_in_ == Epoch()) return;
  if (asks_in_.load(std::memory_order_relaxed) != leads_in_ && context_.awaited_migration.empty()) {
    asks_in_ = leads_in_;
    ask_();
  }
  if (look_at_.is_infinite()) return;
  if (const Instant now = context_.Now(); now >= look_at_) Look(now);
}

void RecordTimer::Look(Instant now) {
  look_at_ = Instant::Infinite();
  if (context_.stopping) return;
  if (std::exchange(must_ask_, false)) return ask_();
  if (next_ == nullptr) return;
  // A stamp has whole milliseconds, and one below the timer's time would find nothing due.
  const int64_t stamp_ms = clocks_.StampMs();
  const absl::Duration left = next_->time - absl::FromUnixMillis(stamp_ms);
  if (left <= absl::ZeroDuration()) return Write();
  // A clock that was ahead has moved the log's time, from which the state machine computes its deadlines.
  if (const int64_t lead_ms = log_time_ms_.load(std::memory_order_relaxed) - stamp_ms;
      stamp_ms > 0 && lead_ms > kLogTimeLeadMaxMs) {
    NoteFailure(Failure::kWaiting,
                absl::FailedPreconditionError(absl::StrCat("the log's time stands still, because it is ",
                                                           absl::FormatDuration(absl::Seconds(lead_ms / 1000)),
                                                           " ahead of the leader's clock")));
  } else if (failure_ == Failure::kWaiting) {
    NoteFailure(Failure::kNone);
  }
  const absl::Duration wait_max = stamp_ms == 0 ? kTimerWaitMax : context_.tenancy.IdlePeriod(kTimerWaitMax);
  look_at_ = now + absl::Ceil(std::min(left, wait_max), absl::Milliseconds(1));
}

void RecordTimer::Write() {
  is_writing_ = true;
  const bool is_repeated = std::exchange(written_for_, next_->time) == next_->time;
  repetitions_ = is_repeated ? std::min(repetitions_ + 1, kTimerRepetitionsMax) : 0;
  Proposal proposal{
      .expected_epoch = leads_in_, .host_version = next_->host_version, .frees_space = next_->frees_space};
  proposal.records.push_back(std::move(next_->data));
  next_.reset();
  // No caller can choose a longer timeout for a record whose trial needs one.
  proposal.timeout *= 1 << long_failures_;
  auto done = [this, epoch = leads_in_, began = context_.Now(),
               timeout = proposal.timeout](absl::StatusOr<Proposed> written) {
    HeedRefusal(&written);
    context_.RunUnlessStopped([this, epoch, began, timeout, result = written.status()] {
      const absl::Duration took = context_.Now() - began;
      const bool was_stopped = ReasonOf(result) == Reason::kRefused && took >= timeout / 2;
      if (result.ok()) long_failures_ = 0;
      if (was_stopped) long_failures_ = std::min(long_failures_ + 1, kTimeoutDoublingsMax);
      if (epoch == leads_in_) OnWritten(result, was_stopped ? kPausePerStoppedTrial * took : kPauseAfterTimerFailure);
    });
  };
  // The core notes a new host version in its next turn, and holds the proposal until then.
  if (proposal.host_version > context_.core->agreed_host_version()) context_.strand.Run([] {});
  calls_.Propose(std::move(proposal), std::move(done), /*skips_queue=*/true);
}

void RecordTimer::OnWritten(const absl::Status& result, absl::Duration pause_after_failure) {
  is_writing_ = false;
  if (result.ok() && repetitions_ < kTimerRepetitionsMax) NoteFailure(Failure::kNone);
  if (result.ok() && repetitions_ == kTimerRepetitionsMax) {
    NoteFailure(Failure::kWaiting,
                absl::FailedPreconditionError(
                    absl::StrCat("the earliest one is still due after ", kTimerRepetitionsMax, " of its records")));
  }
  // An error that can pass, such as a full disk, has a problem of its own.
  if (!result.ok() && RetryConditionOf(result) == RetryCondition::kNone) NoteFailure(Failure::kWriting, result);
  // What the state machine has reported meanwhile may precede the record.
  AskAgainAfter(result.ok() ? kPauseAfterScheduledRecord : pause_after_failure);
}

void RecordTimer::AskAgainAfter(absl::Duration pause) {
  must_ask_ = true;
  look_at_ = paused_until_ = context_.Now() + pause;
}

void RecordTimer::NoteFailure(Failure failure, const absl::Status& cause) {
  const Failure before = std::exchange(failure_, failure);
  if (failure == Failure::kNone) {
    if (before != Failure::kNone) context_.problems.Clear(kTimerProblem);
    return;
  }
  context_.problems.Raise(MakeProblem(
      kTimerProblem,
      absl::StrCat("no timer fires: ", failure == Failure::kWriting ? "the scheduled record is refused: " : "",
                   cause.message().substr(0, limits::kPeerTextBytesMax))));
}

}  // namespace quorate::quorum
