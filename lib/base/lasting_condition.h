// File: base/lasting_condition.h
//
// Rate-limits the log lines about a persistent condition. One line is logged when the condition begins, one per minute
// while it lasts, and one when it ends. The later lines include the duration and a count. Without the limit, a repeated
// line could hide all other lines and fill the disk.
//
//   LastingCondition no_leader_;
//   no_leader_.Holds(clock->Now(), [&](absl::string_view lasts) { Log("event=no_leader epoch=7", lasts); });
//   no_leader_.Ends(clock->Now(), [&](absl::string_view lasts) { Log("event=leader_found", lasts); });
//
// Call Holds() each time that the condition is observed. The callback runs only if a line is due. The count in the log
// line says how often the condition has occurred. Each call adds its argument `times` to that count. Pass 0 if the call
// reports no new occurrence, for example if a periodic check finds that the condition still holds.
//
// A condition may end and begin again within a minute. Its duration and count then continue instead of restarting at
// zero, and Holds() still logs at most one line per minute. Ends() logs a line only if Holds() has logged a line since
// the previous Ends().
//
// The caller supplies the time and writes the line. Calls must come from one thread at a time.
#ifndef QUORATE_BASE_LASTING_CONDITION_H_
#define QUORATE_BASE_LASTING_CONDITION_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate {

class LastingCondition {
 public:
  static constexpr absl::Duration kInterval = absl::Minutes(1);
  // Writes the log line. `lasts` is a suffix for it, such as " lasts=63s times=180", and may be empty.
  using Say = absl::FunctionRef<void(absl::string_view lasts)>;

  void Holds(Instant now, Say say, int64_t times = 1);
  void Ends(Instant now, Say say);
  [[nodiscard]] bool holds() const { return holds_; }

 private:
  [[nodiscard]] std::string Lasts(Instant now) const;

  bool holds_ = false;
  bool reported_ = false;  // Holds() has logged a line since the previous Ends()
  Instant since_;
  std::optional<Instant> ended_;
  std::optional<Instant> last_reported_;
  int64_t times_ = 0;  // the sum of Holds()'s `times` arguments since the condition began
};

}  // namespace quorate

#endif  // QUORATE_BASE_LASTING_CONDITION_H_
