// File: base/guarded_log_sink.h
//
// Keeps an exception of the application's log sink out of the library. It costs only that line.
//
// Thread-safe.
#ifndef QUORATE_BASE_GUARDED_LOG_SINK_H_
#define QUORATE_BASE_GUARDED_LOG_SINK_H_

#include <memory>
#include <utility>

#include "base/caught.h"
#include "quorate/log_sink.h"

namespace quorate {

class GuardedLogSink final : public LogSink {
 public:
  explicit GuardedLogSink(std::shared_ptr<LogSink> sink) : sink_(std::move(sink)) {}

  [[nodiscard]] bool Enabled(LogLevel level) const override {
    return CaughtSilently([&] { return sink_->Enabled(level); });
  }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    CaughtSilently([&] { sink_->Write(level, component, line); });
  }
  [[nodiscard]] bool CanWriteAnyLevel() const override {
    return CaughtSilently([&] { return sink_->CanWriteAnyLevel(); });
  }
  void WriteAnyLevel(LogLevel level, absl::string_view component, absl::string_view line) override {
    CaughtSilently([&] { sink_->WriteAnyLevel(level, component, line); });
  }

 private:
  const std::shared_ptr<LogSink> sink_;
};

// Null stays null.
inline std::shared_ptr<LogSink> GuardSink(std::shared_ptr<LogSink> sink) {
  return sink == nullptr ? nullptr : std::make_shared<GuardedLogSink>(std::move(sink));
}

}  // namespace quorate

#endif  // QUORATE_BASE_GUARDED_LOG_SINK_H_
