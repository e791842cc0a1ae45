// File: tests/support/overload_trial.h
//
// What every entry point must do under more writes than it can finish (M-73), and while a replica catches up under
// such a load (M-74). The simulators share these checks.
#ifndef QUORATE_TESTS_SUPPORT_OVERLOAD_TRIAL_H_
#define QUORATE_TESTS_SUPPORT_OVERLOAD_TRIAL_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/status.h"

namespace quorate::testing {

struct OverloadTrial {
  using Ended = std::function<void(const absl::Status&)>;
  struct Calls {
    int64_t begun = 0;
    int64_t ended = 0;
    int64_t succeeded = 0;
    int64_t unknown = 0;

    void Note(const absl::Status& status) {
      ++ended;
      succeeded += status.ok() ? 1 : 0;
      unknown += !status.ok() && OutcomeOf(status) == Outcome::kUnknown ? 1 : 0;
    }
    [[nodiscard]] std::string Text() const {
      return absl::StrCat("of ", begun, " writes, ", succeeded, " succeeded and ", unknown, " ended as unknown");
    }
  };
  static constexpr absl::Duration kPeriod = absl::Seconds(5);  // also the longest timeout of a write
  static constexpr int kWorstPercent = 40;                     // of the capacity, in any period
  static constexpr absl::Duration kTimeoutMin = absl::Milliseconds(100);

  std::function<void(absl::Duration timeout, Ended)> write;
  std::function<void(absl::Duration)> run_for;
  std::function<bool()> reports_overload;
  std::function<void(const std::string&)> trace;
  std::vector<absl::Duration> timeouts = {kPeriod};  // of the callers that offer the load, in turn
  std::vector<absl::Duration> others = {};           // of those that add a write to every 20th, in turn

  // One to three kinds of callers offer the load. A lone write takes `batch_time`.
  void MixDeadlines(Random& random, absl::Duration batch_time) {
    const auto draw = [&](absl::Duration least) {
      const absl::Duration range = kPeriod - least;
      const auto part = static_cast<int64_t>(random.Below(11));
      return least + range * (part * part * part) / 1000;  // mostly short ones
    };
    timeouts.resize(1 + random.Below(3));
    std::string text = "the callers' timeouts:";
    for (absl::Duration& timeout : timeouts) {
      timeout = draw(std::max(kTimeoutMin, 10 * batch_time));
      absl::StrAppend(&text, " ", absl::FormatDuration(timeout));
    }
    others = {kPeriod, kTimeoutMin, draw(kTimeoutMin)};
    trace(text);
  }

  void Offer(absl::Duration every, absl::Duration span, const std::shared_ptr<Calls>& calls) const {
    for (int64_t left = span / every; left > 0; --left) OfferOne(every, calls);
  }

  // The capacity is one write in `per_write`. These two return what went wrong, or "".
  [[nodiscard]] std::string Run(absl::Duration per_write, int load_percent, int periods) const {
    const auto calls = std::make_shared<Calls>();
    const absl::Duration every = per_write * 100 / load_percent;
    for (int period = 0; period < periods; ++period) {
      const int64_t before = calls->succeeded;
      Offer(every, kPeriod, calls);
      const int64_t percent = 100 * (calls->succeeded - before) / (kPeriod / per_write);
      std::string text = absl::StrCat("at ", load_percent, " % load, ", percent, " % of the capacity succeeds");
      trace(text);
      if (percent < kWorstPercent) return text;
      // A slight overload takes long to fill the queue, and a leader that has just taken over needs a moment.
      if (period == 0 || load_percent < 200) continue;
      if (!reports_overload()) Offer(every, kPeriod / 2, std::make_shared<Calls>());
      if (!reports_overload()) return "no problem names the overload";
    }
    trace(absl::StrCat("in all, ", 100 * calls->succeeded / (periods * kPeriod / per_write), " % of the capacity"));
    Offer(4 * per_write, kPeriod, calls);
    OverloadTrial usual = *this;
    usual.timeouts = {kPeriod};
    usual.others = {};
    const auto later = std::make_shared<Calls>();
    usual.Offer(4 * per_write, absl::Seconds(1), later);
    run_for(absl::Milliseconds(500));
    trace(calls->Text());
    // The problem stays for a second after its cause.
    if (reports_overload()) return "the problem outlasts the overload";
    if (later->succeeded < later->begun) return "after the overload, " + later->Text();
    // A timeout below a few batches' time is promised nothing.
    return !others.empty() || 100 * calls->unknown < calls->begun ? "" : calls->Text();
  }

  struct Change {
    absl::Duration lag;  // the first one of the replica that catches up
    std::function<bool()> has_ended;
  };
  // Offers the load for `before`, then until a change has ended, and for one more period.
  [[nodiscard]] std::string RunChange(absl::Duration per_write, int load_percent, absl::Duration before,
                                      const std::function<Change()>& begin) const {
    const auto calls = std::make_shared<Calls>();
    const absl::Duration every = per_write * 100 / load_percent;
    Offer(every, before, calls);
    const auto [lag, has_ended] = begin();
    const absl::Duration limit = absl::Seconds(10) + 6 * lag;
    const int64_t capacity = kPeriod / every * 100 / load_percent;
    std::deque<int64_t> sums;  // of the successes, after each write of the last period
    absl::Duration passed;
    absl::Duration took = absl::InfiniteDuration();
    int64_t worst = INT64_MAX;
    for (; passed < took + kPeriod; passed += every) {
      sums.push_back(calls->succeeded);
      OfferOne(every, calls);
      if (std::ssize(sums) == kPeriod / every) {
        worst = std::min(worst, 100 * (calls->succeeded - sums.front()) / capacity);
        sums.pop_front();
      }
      if (worst < kWorstPercent)
        return absl::StrCat(absl::FormatDuration(passed), " into a change, ", worst, " % of the capacity succeeds");
      if (passed < took && has_ended()) took = passed;
      if (std::min(passed, took) > limit) return "a change hasn't ended after " + absl::FormatDuration(limit);
    }
    trace(absl::StrCat("at ", load_percent, " % load, a change takes ", absl::FormatDuration(took), " of ",
                       absl::FormatDuration(limit), "; in all, ",
                       100 * calls->succeeded / ((before + passed) / per_write), " % of the capacity, and ", worst,
                       " % at worst; ", calls->Text()));
    return "";
  }

 private:
  void OfferOne(absl::Duration every, const std::shared_ptr<Calls>& calls) const {
    const auto begin = [&](const std::vector<absl::Duration>& choice, int64_t turn) {
      ++calls->begun;
      write(choice[static_cast<size_t>(turn) % choice.size()],
            [calls](const absl::Status& status) { calls->Note(status); });
    };
    begin(timeouts, calls->begun);
    if (!others.empty() && calls->begun % 20 == 0) begin(others, calls->begun / 20);
    run_for(every);
  }
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_OVERLOAD_TRIAL_H_
