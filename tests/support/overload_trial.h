// File: tests/support/overload_trial.h
//
// What every entry point must do under more writes than it can finish (M-73). The simulators share this check.
#ifndef QUORATE_TESTS_SUPPORT_OVERLOAD_TRIAL_H_
#define QUORATE_TESTS_SUPPORT_OVERLOAD_TRIAL_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "quorate/status.h"

namespace quorate::testing {

struct OverloadTrial {
  using Ended = std::function<void(const absl::Status&)>;
  struct Calls {
    int64_t begun = 0;
    int64_t succeeded = 0;
    int64_t unknown = 0;

    [[nodiscard]] std::string Text() const {
      return absl::StrCat("of ", begun, " writes, ", succeeded, " succeeded and ", unknown, " ended as unknown");
    }
  };
  static constexpr absl::Duration kPeriod = absl::Seconds(5);  // also the timeout of a write

  std::function<void(Ended)> write;
  std::function<void(absl::Duration)> run_for;
  std::function<bool()> reports_overload;
  std::function<void(const std::string&)> trace;

  void Offer(absl::Duration every, absl::Duration span, const std::shared_ptr<Calls>& calls) const {
    for (int64_t left = span / every; left > 0; --left) {
      ++calls->begun;
      write([calls](const absl::Status& status) {
        calls->succeeded += status.ok() ? 1 : 0;
        calls->unknown += !status.ok() && OutcomeOf(status) == Outcome::kUnknown ? 1 : 0;
      });
      run_for(every);
    }
  }

  // The capacity is one write in `per_write`. Returns what went wrong, or "".
  [[nodiscard]] std::string Run(absl::Duration per_write, int factor, int periods) const {
    const auto calls = std::make_shared<Calls>();
    const int64_t capacity = kPeriod / per_write;
    for (int period = 0; period < periods; ++period) {
      const int64_t before = calls->succeeded;
      Offer(per_write / factor, kPeriod, calls);
      const int64_t percent = 100 * (calls->succeeded - before) / capacity;
      std::string text = absl::StrCat("at ", factor, " times the capacity, ", percent, " % of it succeeds");
      trace(text);
      // A batch that ends just after the period counts for the next one, so the target applies to the sum.
      if (percent < 50) return text;
      // A leader that has only just taken over needs a moment to notice.
      if (period > 0 && !reports_overload()) Offer(per_write / factor, kPeriod / 2, std::make_shared<Calls>());
      if (period > 0 && !reports_overload()) return "no problem names the overload";
    }
    if (10 * calls->succeeded < 8 * capacity * periods) return "under 80 % of the capacity: " + calls->Text();
    Offer(4 * per_write, kPeriod, calls);
    const auto later = std::make_shared<Calls>();
    Offer(4 * per_write, absl::Seconds(1), later);
    run_for(absl::Milliseconds(500));
    trace(calls->Text());
    // The problem stays for a second after its cause.
    if (reports_overload()) return "the problem outlasts the overload";
    if (later->succeeded < later->begun) return "after the overload, " + later->Text();
    return 100 * calls->unknown < calls->begun ? "" : calls->Text();
  }
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_OVERLOAD_TRIAL_H_
