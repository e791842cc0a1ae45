#include "base/lasting_condition.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate {

std::string LastingCondition::Lasts(Instant now) const {
  if (now == since_) return "";
  const absl::Duration lasts = absl::Trunc(now - since_, absl::Milliseconds(1));
  return absl::StrCat(" lasts=", absl::FormatDuration(lasts), times_ > 1 ? absl::StrCat(" times=", times_) : "");
}

void LastingCondition::Holds(Instant now, Say say, int64_t times) {
  if (!std::exchange(holds_, true)) {
    const bool again = ended_.has_value() && now - *ended_ < kInterval;
    if (!again) {
      since_ = now;
      times_ = 0;
    }
  }
  times_ += times;
  if (last_reported_.has_value() && now - *last_reported_ < kInterval) return;
  reported_ = true;
  last_reported_ = now;
  say(Lasts(now));
}

void LastingCondition::Ends(Instant now, Say say) {
  if (!std::exchange(holds_, false)) return;
  ended_ = now;
  if (std::exchange(reported_, false)) say(Lasts(now));
}

}  // namespace quorate
