// File: tests/support/workload_trial.h
//
// Seven workloads, and what members and hosts must achieve under each (M-73, M-74). overload_trial.h has the random
// ones. The simulators share these checks.
#ifndef QUORATE_TESTS_SUPPORT_WORKLOAD_TRIAL_H_
#define QUORATE_TESTS_SUPPORT_WORKLOAD_TRIAL_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "quorate/state_machine.h"
#include "quorate/status.h"
#include "support/overload_trial.h"

namespace quorate::testing {

// One timer, which all replicas of a state machine share. As any timer, it is set by a record: the next one after
// Request. It is due at once.
class TrialTimer {
 public:
  void Request() { is_requested_ = true; }
  [[nodiscard]] bool is_set() const { return !record_.empty(); }
  [[nodiscard]] std::optional<ScheduledRecord> Next() const {
    return is_set() ? std::optional(ScheduledRecord{.time = absl::UnixEpoch(), .data = record_}) : std::nullopt;
  }
  // Returns false for a record that isn't a timer's.
  bool Apply(absl::string_view record) {
    if (record == record_) record_.clear();
    if (std::exchange(is_requested_, false)) record_ = absl::StrCat("timer ", ++count_);
    return absl::StartsWith(record, "timer ");
  }

 private:
  std::string record_;
  bool is_requested_ = false;
  int count_ = 0;
};

enum class LoadPattern : uint8_t { kImport, kBurst, kHopelessVoter, kSlowerVoter, kPatient, kHasty, kVoterChange };
inline constexpr uint64_t kLoadPatterns = 7;

// There are three members. Member 0 leads at first, and member 2 is the one that may turn slow.
struct WorkloadTrial {
  std::function<void(int member, absl::Duration timeout, OverloadTrial::Ended)> write;
  std::function<void(absl::Duration)> run_for;
  std::function<bool(const std::string& problem)> reports;
  std::function<int64_t()> epochs;
  std::function<void(int percent)> slow_down;           // member 2 then needs so much of the others' time
  std::function<std::function<bool()>()> change_voter;  // replaces member 2; the result tells whether that has ended
  std::function<void(const std::string&)> trace;
  TrialTimer* timer = nullptr;
  absl::Duration per_write;  // the capacity is one write in this time

  // Returns what went wrong, or "".
  [[nodiscard]] std::string Run(LoadPattern pattern) const {
    const Verdict verdict = Judge(pattern);
    trace(verdict.figures);
    return verdict.holds ? "" : verdict.figures;
  }

 private:
  using Calls = std::shared_ptr<OverloadTrial::Calls>;
  struct Verdict {
    bool holds;
    std::string figures;
  };
  static constexpr absl::Duration kUsual = OverloadTrial::kPeriod;
  static constexpr absl::Duration kSpan = absl::Seconds(15);

  static Calls NewCalls() { return std::make_shared<OverloadTrial::Calls>(); }

  [[nodiscard]] Verdict Judge(LoadPattern pattern) const {
    switch (pattern) {
      case LoadPattern::kImport:
        return Import();
      case LoadPattern::kBurst:
        return Burst();
      case LoadPattern::kHopelessVoter:
        return HopelessVoter();
      case LoadPattern::kSlowerVoter:
        return SlowerVoter();
      case LoadPattern::kPatient:
        return Overload(200, kUsual);
      case LoadPattern::kHasty:
        return Overload(150, absl::Milliseconds(200));
      default:
        return VoterChange();
    }
  }

  void Write(int64_t member, absl::Duration timeout, const Calls& calls) const {
    ++calls->begun;
    write(static_cast<int>(member), timeout, [calls](const absl::Status& status) { calls->Note(status); });
  }
  // Calls `step` with its number, as often as that load has writes.
  void Repeat(int load_percent, absl::Duration span, const std::function<void(int64_t)>& step) const {
    const absl::Duration every = per_write * 100 / load_percent;
    for (int64_t turn = 0; turn < span / every; ++turn, run_for(every)) step(turn);
  }
  [[nodiscard]] int64_t PercentOfCapacity(int64_t writes, absl::Duration span) const {
    return 100 * writes / (span / per_write);
  }

  // An import keeps 5 s of work open. Short deadlines, at its own member and at others, and timers must pass it.
  [[nodiscard]] Verdict Import() const {
    const Calls import = NewCalls();
    const Calls hasty = NewCalls();
    const absl::Duration span = absl::Seconds(35);
    absl::Duration timer_age;
    absl::Duration timer_age_max;
    Repeat(100, span, [&](int64_t turn) {
      while (import->begun - import->ended < kUsual / per_write) Write(1, absl::Seconds(30), import);
      if (turn % 25 == 24) Write(turn % 3, absl::Seconds(2), hasty);
      timer_age = timer->is_set() ? timer_age + per_write : absl::ZeroDuration();
      timer_age_max = std::max(timer_age_max, timer_age);
      if (!timer->is_set() && turn % (absl::Seconds(1) / per_write) == 0) timer->Request();
    });
    const int64_t percent = PercentOfCapacity(import->succeeded + hasty->succeeded, span);
    run_for(2 * kUsual);
    return {percent >= 85 && 100 * import->succeeded >= 99 * import->begun &&
                100 * hasty->succeeded >= 95 * hasty->begun && timer_age_max <= absl::Seconds(2),
            absl::StrCat("an import gets ", percent, " % of the capacity: ", import->Text(), "; beside it, ",
                         hasty->Text(), ", and a timer waits up to ", absl::FormatDuration(timer_age_max))};
  }

  // A minute's work arrives at once.
  [[nodiscard]] Verdict Burst() const {
    const Calls burst = NewCalls();
    const Calls later = NewCalls();
    const int64_t before = epochs();
    while (burst->begun < absl::Minutes(1) / per_write) Write(0, kUsual, burst);
    run_for(kUsual + absl::Milliseconds(500));
    const bool have_all_ended = burst->ended == burst->begun;
    Repeat(25, absl::Seconds(2), [&](int64_t turn) { Write(turn % 3, absl::Seconds(1), later); });
    run_for(absl::Seconds(1));
    const int64_t percent = PercentOfCapacity(burst->succeeded, kUsual);
    return {have_all_ended && percent >= 70 && 100 * burst->unknown < burst->begun && epochs() == before &&
                later->succeeded == later->begun,
            absl::StrCat("a burst gets ", percent, " % of the capacity, with ", epochs() - before,
                         " elections: ", burst->Text(), "; afterwards, ", later->Text())};
  }

  // No rest could let this voter keep up, so it must cost the others nothing.
  [[nodiscard]] Verdict HopelessVoter() const {
    slow_down(150);
    const auto offer = [&] {
      Calls calls = NewCalls();
      Repeat(85, kSpan, [&](int64_t turn) { Write(turn % 2, absl::Seconds(1), calls); });
      return calls;
    };
    offer();
    const Calls calls = offer();
    return {100 * calls->succeeded >= 97 * calls->ended,
            "beside a voter with two thirds of the speed, " + calls->Text()};
  }

  // A rest could let this voter keep up, but a majority sets the pace.
  [[nodiscard]] Verdict SlowerVoter() const {
    slow_down(125);
    const Calls others = NewCalls();
    const Calls own = NewCalls();
    const auto step = [&](int64_t turn) {
      Write(turn % 10 == 0 ? 2 : turn % 2, kUsual, turn % 10 == 0 ? own : others);
    };
    Repeat(130, kSpan, step);
    const int64_t before = others->succeeded + own->succeeded;
    Repeat(130, kSpan, step);
    const int64_t percent = PercentOfCapacity(others->succeeded + own->succeeded - before, kSpan);
    const bool is_named = reports("voter_behind");
    return {percent >= 90 && 100 * own->unknown <= 5 * own->begun && is_named,
            absl::StrCat("beside a slower voter, which health ", is_named ? "names, " : "doesn't name, ", percent,
                         " % of the capacity succeeds; at that voter, ", own->Text())};
  }

  [[nodiscard]] Verdict Overload(int load_percent, absl::Duration timeout) const {
    const Calls calls = NewCalls();
    Repeat(load_percent, kSpan, [&](int64_t turn) { Write(turn % 3, timeout, calls); });
    const int64_t percent = PercentOfCapacity(calls->succeeded, kSpan);
    return {percent >= 90, absl::StrCat("at ", load_percent, " % load with timeouts of ", absl::FormatDuration(timeout),
                                        ", ", percent, " % of the capacity succeeds; ", calls->Text())};
  }

  [[nodiscard]] Verdict VoterChange() const {
    const Calls calls = NewCalls();
    int64_t succeeded = 0;
    absl::Duration gap;
    absl::Duration gap_max;
    const auto step = [&](int64_t turn) {
      Write(turn % 2, kUsual, calls);
      gap = std::exchange(succeeded, calls->succeeded) == calls->succeeded ? gap + per_write * 100 / 120 : gap * 0;
      gap_max = std::max(gap_max, gap);
    };
    Repeat(120, kUsual, step);
    const std::function<bool()> has_ended = change_voter();
    const absl::Duration limit = absl::Seconds(10) + 6 * kUsual;
    absl::Duration took;
    for (; took < limit && !has_ended(); took += absl::Milliseconds(500)) Repeat(120, absl::Milliseconds(500), step);
    Repeat(120, absl::Seconds(2), step);
    return {took < limit && gap_max < absl::Seconds(1),
            absl::StrCat("at 120 % load, a voter change takes ", absl::FormatDuration(took), ", with a gap of ",
                         absl::FormatDuration(gap_max), "; ", calls->Text())};
  }
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_WORKLOAD_TRIAL_H_
