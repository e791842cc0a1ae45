#include "base/problem_list.h"

#include "absl/strings/str_cat.h"
#include "base/metrics_builder.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"

namespace quorate {

void ProblemList::Raise(HealthProblem problem, absl::string_view subject) {
  LogLevel level = problem.severity == HealthSeverity::kError ? LogLevel::kError : LogLevel::kWarning;
  if (problem.severity == HealthSeverity::kNotice) level = LogLevel::kInfo;
  std::string line;
  {
    const MutexLock lock(mutex_);
    Kind& kind = kinds_[problem.kind];
    const auto say = [&](absl::string_view lasts) {
      line = absl::StrCat("event=problem kind=", problem.kind, " cause=", QuotedText(problem.message),
                          " remedy=", QuotedText(problem.remedy), lasts);
    };
    const auto [entry, is_new] = kind.by_subject.try_emplace(std::string(subject));
    kind.logged.Holds(clock_->Now(), say, is_new ? 1 : 0);
    entry->second = std::move(problem);
  }
  // The sink is the application's code, and a probe must not wait for it.
  if (!line.empty()) log_sink_->Write(level, "health", line);
}

void ProblemList::Clear(absl::string_view kind, absl::string_view subject) {
  std::string line;
  {
    const MutexLock lock(mutex_);
    if (kinds_.empty()) return;
    const auto found = kinds_.find(std::string(kind));
    if (found == kinds_.end()) return;
    Kind& raised = found->second;
    if (raised.by_subject.erase(std::string(subject)) == 0 || !raised.by_subject.empty()) return;
    raised.logged.Ends(clock_->Now(),
                       [&](absl::string_view lasts) { line = absl::StrCat("event=problem_ended kind=", kind, lasts); });
  }
  if (!line.empty()) log_sink_->Write(LogLevel::kInfo, "health", line);
}

std::vector<HealthProblem> ProblemList::List(std::vector<HealthProblem> observed) const {
  const MutexLock lock(mutex_);
  for (const auto& [name, kind] : kinds_) {
    for (const auto& [subject, problem] : kind.by_subject) observed.push_back(problem);
  }
  SortProblems(&observed);
  return observed;
}

std::string WhatBlocks(const std::vector<HealthProblem>& problems, Blocks probe) {
  std::string causes;
  for (const HealthProblem& problem : problems) {
    if (problem.blocks < probe) continue;
    absl::StrAppend(&causes, causes.empty() ? "" : "; ", problem.message.empty() ? problem.kind : problem.message);
  }
  return causes;
}

void CollectProblems(const std::vector<HealthProblem>& problems, MetricsBuilder* out) {
  out->Gauge("quorate_node_ready", WhatBlocks(problems, Blocks::kReadiness).empty());
  std::map<std::string, int> counts;
  for (const HealthProblem& problem : problems) {
    if (problem.severity != HealthSeverity::kNotice) ++counts[problem.kind];
  }
  for (const auto& [kind, count] : counts) out->Gauge("quorate_health_problems", count, kind);
}

absl::string_view ToString(HealthSeverity severity) {
  if (severity == HealthSeverity::kNotice) return "notice";
  return severity == HealthSeverity::kWarning ? "warning" : "error";
}

}  // namespace quorate
