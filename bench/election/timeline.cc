#include "timeline.h"

#include <algorithm>

#include "absl/strings/str_format.h"

namespace quorate::bench {

std::vector<TimelineStep> MedianTimeline(const FailoverResult& result) {
  const std::vector<double>& elections = result.vote_won.milliseconds;
  if (elections.empty()) return {};
  const auto trial =
      std::find(elections.begin(), elections.end(), Percentile(Sorted(elections), 50)) - elections.begin();
  std::vector<TimelineStep> steps;
  const auto add = [&](const char* name, const Samples& ends) {
    if (trial >= std::ssize(ends.milliseconds)) return;
    const double from = steps.empty() ? 0 : steps.back().to_ms;
    steps.push_back({name, from, std::max(from, ends.milliseconds[trial])});
  };
  add("detection", result.noticed);
  add("pre-vote", result.pre_vote_won);
  add("vote", result.vote_won);
  add("first commit", result.first_write);
  add("caller's answer", result.caller_served);
  return steps;
}

std::string TimelineText(const std::vector<TimelineStep>& steps) {
  constexpr int kWidth = 50;
  std::string text;
  for (const TimelineStep& step : steps) {
    const double scale = kWidth / std::max(steps.back().to_ms, 1e-3);
    const int from = std::min(static_cast<int>(step.from_ms * scale), kWidth - 1);
    const int length = std::max(static_cast<int>(step.to_ms * scale) - from, step.to_ms > step.from_ms ? 1 : 0);
    absl::StrAppendFormat(&text, "  %-16s %-*s %8.1f\n", step.name, kWidth,
                          std::string(from, ' ') + std::string(length, '#'), step.to_ms - step.from_ms);
  }
  return text;
}

Chart TimelineChart(const std::string& name, const std::string& title, const std::vector<TimelineStep>& steps) {
  Chart chart{name, title, "milliseconds from the fault", "steps done", false, false, false, {}};
  for (const TimelineStep& step : steps) {
    const auto done = static_cast<double>(chart.lines.size());
    chart.lines.push_back({absl::StrFormat("%s, %.1f ms", step.name, step.to_ms - step.from_ms),
                           {{step.from_ms, done}, {step.to_ms, done}, {step.to_ms, done + 1}}});
  }
  return chart;
}

}  // namespace quorate::bench
