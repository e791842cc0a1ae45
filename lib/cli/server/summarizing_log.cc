#include "cli/server/summarizing_log.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace quorate::cli {

void SummarizingLog::Write(LogLevel level, absl::string_view component, absl::string_view line) {
  if (!Enabled(level)) return;
  if (level != LogLevel::kDebug && component != "admin" && absl::StartsWith(line, "event=")) {
    const std::lock_guard<std::mutex> lock(mutex_);
    Event& event = events_[{level, std::string(line.substr(0, line.find(' ')))}];
    if (event.lines++ == 0) event.period_ends = clock_->Now() + kPeriod;
    if (event.lines > kBurst) {
      event.component = std::string(component);
      event.last_line = std::string(line);
      return;
    }
  }
  sink_->Write(level, component, line);
}

void SummarizingLog::FlushUntil(Instant now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (auto& [key, event] : events_) {
    if (now < event.period_ends) continue;
    const int64_t held_back = std::exchange(event.lines, 0) - kBurst;
    if (held_back > 0) sink_->Write(key.first, event.component, absl::StrCat(event.last_line, " repeated=", held_back));
  }
}

}  // namespace quorate::cli
