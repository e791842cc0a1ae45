// File: multiraft/queued_log_sink.h
//
// Calls the application's log sink on a thread of its own (M-173). Thousands of groups log on the few threads that they
// share, so a sink that is quick enough for one quorum would stall them all.
//
// The queue is bounded. Warnings and errors have room of their own, and a later line counts what was dropped.
//
// Thread-safe.
#ifndef QUORATE_MULTIRAFT_QUEUED_LOG_SINK_H_
#define QUORATE_MULTIRAFT_QUEUED_LOG_SINK_H_

#include <cstddef>
#include <memory>

#include "quorate/environment.h"
#include "quorate/log_sink.h"

namespace quorate::multiraft {

class QueuedLogSink final : public LogSink {
 public:
  static constexpr size_t kBytesMax = 4u << 20;

  // Throws std::system_error if there is no thread.
  explicit QueuedLogSink(std::shared_ptr<LogSink> sink);
  // Flushes, and drops the rest. A call that blocks keeps the thread and the sink until it returns.
  ~QueuedLogSink() override;

  [[nodiscard]] bool Enabled(LogLevel level) const override;
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override;
  [[nodiscard]] bool CanWriteAnyLevel() const override;
  void WriteAnyLevel(LogLevel level, absl::string_view component, absl::string_view line) override;
  // Waits for the queued lines, for a second at most.
  void Flush();

 private:
  struct Queue;

  void Enqueue(LogLevel level, absl::string_view component, absl::string_view line, bool is_forced);

  const std::shared_ptr<Queue> queue_;
  std::unique_ptr<Executor> thread_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_QUEUED_LOG_SINK_H_
