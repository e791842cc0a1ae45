// An event queue with a virtual clock. It drives tests of state machines that do no I/O and have no executor. Events
// run in time order. Events with the same time run in the order in which they were added.
#ifndef QUORATE_TESTS_SUPPORT_AGENDA_H_
#define QUORATE_TESTS_SUPPORT_AGENDA_H_

#include <functional>
#include <map>
#include <utility>

#include "absl/time/time.h"
#include "quorate/types.h"

namespace quorate::testing {

class Agenda {
 public:
  using Event = std::function<void()>;

  explicit Agenda(Instant start = Instant()) : now_(start) {}

  [[nodiscard]] Instant now() const { return now_; }
  void At(Instant when, Event event) { events_.emplace(when, std::move(event)); }
  void After(absl::Duration delay, Event event) { At(now_ + delay, std::move(event)); }

  void RunFor(absl::Duration time) {
    RunUntil([] { return false; }, time);
  }
  // Runs events until `done` returns true. Returns false if that doesn't happen within `time`.
  bool RunUntil(const std::function<bool()>& done, absl::Duration time) {
    const Instant end = now_ + time;
    while (!done()) {
      if (events_.empty() || events_.begin()->first > end) {
        now_ = end;
        return done();
      }
      const auto next = events_.extract(events_.begin());
      now_ = next.key();
      next.mapped()();
    }
    return true;
  }

 private:
  Instant now_;
  std::multimap<Instant, Event> events_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_AGENDA_H_
