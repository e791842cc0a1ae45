// File: base/recent_problems.h
//
// The problems that a node notices only when they strike, such as a limit that refuses a client (K-B240). Nothing
// announces their end, so each lapses a minute after it was last noted. A condition that a component can read off its
// state doesn't belong here.
//
//   problems.Note(now, LimitProblem("new groups", key, remedy), key);
//
// Thread-safe.
#ifndef QUORATE_BASE_RECENT_PROBLEMS_H_
#define QUORATE_BASE_RECENT_PROBLEMS_H_

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/health.h"

namespace quorate {

class RecentProblems {
 public:
  static constexpr absl::Duration kLapse = absl::Minutes(1);

  // Replaces the problem of the same kind and subject. The caller bounds the number of subjects. `holds` hides the
  // problem as soon as it is remedied; List calls it, without a lock.
  void Note(Instant now, HealthProblem problem, absl::string_view subject = {}, std::function<bool()> holds = nullptr);
  [[nodiscard]] std::vector<HealthProblem> List(Instant now) const;

 private:
  struct Entry {
    HealthProblem problem;
    Instant lapses_at;
    std::function<bool()> holds;
  };
  using Entries = std::map<std::pair<std::string, std::string>, Entry>;

  mutable Mutex mutex_;
  Entries entries_ QUORATE_GUARDED_BY(mutex_);
};

// `refused` is a plural, such as "new groups".
HealthProblem LimitProblem(absl::string_view refused, absl::string_view limit, absl::string_view remedy);

void AppendProblems(std::vector<HealthProblem> more, std::vector<HealthProblem>* problems);

}  // namespace quorate

#endif  // QUORATE_BASE_RECENT_PROBLEMS_H_
