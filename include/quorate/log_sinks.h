// File: quorate/log_sinks.h
//
// Two ready-made log sinks. Both are thread-safe.
//
//   options.log_sink = quorate::StderrLogSink();
#ifndef QUORATE_LOG_SINKS_H_
#define QUORATE_LOG_SINKS_H_

#include <memory>

#include "absl/strings/string_view.h"
#include "quorate/log_sink.h"

// Abseil has a log since its release of January 2023.
#if __has_include("absl/log/absl_log.h")
#include "absl/log/absl_log.h"
#define QUORATE_HAS_ABSL_LOG 1
#endif

namespace quorate {

// Writes lines such as "2026-03-01T12:00:00.000Z INFO [raft] event=…". A closed stderr loses them, and raises no
// signal.
std::shared_ptr<LogSink> StderrLogSink(LogLevel least = LogLevel::kInfo);

#ifdef QUORATE_HAS_ABSL_LOG
// Writes to Abseil's log, with kDebug as INFO. The application links absl::absl_log. As a template, this costs
// nothing unless it is called: gcc would otherwise guess that any LogSink may be this one, and need that library.
template <typename = void>
std::shared_ptr<LogSink> AbslLogSink(LogLevel least = LogLevel::kInfo) {
  struct Sink final : LogSink {
    explicit Sink(LogLevel level) : threshold(level) {}
    [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= threshold; }
    void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
      if (!Enabled(level)) return;
      absl::LogSeverity severity = level == LogLevel::kError ? absl::LogSeverity::kError : absl::LogSeverity::kInfo;
      if (level == LogLevel::kWarning) severity = absl::LogSeverity::kWarning;
      ABSL_LOG(LEVEL(severity)) << '[' << component << "] " << line;
    }
    const LogLevel threshold;
  };
  return std::make_shared<Sink>(least);
}
#endif

}  // namespace quorate

#endif  // QUORATE_LOG_SINKS_H_
