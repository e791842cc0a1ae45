#include "base/recent_problems.h"

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"

namespace quorate {

void RecentProblems::Note(Instant now, HealthProblem problem, absl::string_view subject, std::function<bool()> holds) {
  const MutexLock lock(mutex_);
  Entry& entry = entries_[{problem.kind, std::string(subject)}];
  entry = {std::move(problem), now + kLapse, std::move(holds)};
}

std::vector<HealthProblem> RecentProblems::List(Instant now) const {
  Entries entries;
  {
    const MutexLock lock(mutex_);
    entries = entries_;
  }
  std::vector<HealthProblem> problems;
  for (auto& [key, entry] : entries) {
    if (now < entry.lapses_at && (entry.holds == nullptr || entry.holds()))
      problems.push_back(std::move(entry.problem));
  }
  return problems;
}

HealthProblem LimitProblem(absl::string_view refused, absl::string_view limit, absl::string_view remedy) {
  return MakeProblem("limit_reached", absl::StrCat(refused, " are refused, because ", limit, " is reached"), remedy);
}

void AppendProblems(std::vector<HealthProblem> more, std::vector<HealthProblem>* problems) {
  for (HealthProblem& problem : more) problems->push_back(std::move(problem));
}

}  // namespace quorate
