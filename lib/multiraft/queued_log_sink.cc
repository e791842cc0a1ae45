#include "multiraft/queued_log_sink.h"

#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/guarded_log_sink.h"
#include "base/host_handle.h"
#include "base/mutex.h"
#include "quorate/system.h"

namespace quorate::multiraft {

struct QueuedLogSink::Queue {
  static constexpr absl::Duration kPatience = absl::Seconds(1);
  static constexpr absl::Duration kErrorPatience = absl::Milliseconds(20);

  struct Line {
    LogLevel level;
    std::string component;
    std::string text;
    bool is_forced = false;  // it came through WriteAnyLevel
    [[nodiscard]] size_t bytes() const { return sizeof(Line) + text.size(); }
  };

  explicit Queue(std::shared_ptr<LogSink> target) : sink(GuardSink(std::move(target))) {}

  void Add(Line line) QUORATE_REQUIRES(mutex) {
    bytes += line.bytes();
    lines.push_back(std::move(line));
    filled.NotifyOne();
  }

  bool AwaitIdle(absl::Duration patience) QUORATE_REQUIRES(mutex) {
    const Instant deadline = SystemClock()->Now() + patience;
    while (bytes > 0 && idle.WaitFor(mutex, deadline - SystemClock()->Now())) {
    }
    return bytes == 0;
  }

  void Run() {
    RelockableLock lock(mutex);
    while (!is_closed) {
      if (lines.empty()) {
        filled.Wait(mutex);
        continue;
      }
      const Line line = std::move(lines.front());
      lines.pop_front();
      lock.Unlock();
      line.is_forced ? sink->WriteAnyLevel(line.level, line.component, line.text)
                     : sink->Write(line.level, line.component, line.text);
      lock.Lock();
      bytes = is_closed ? 0 : bytes - line.bytes();
      if (dropped > 0 && !is_closed && (lines.empty() || SystemClock()->Now() >= reports_at)) {
        reports_at = SystemClock()->Now() + 10 * kPatience;
        Add({LogLevel::kWarning, "multiraft",
             absl::StrCat("event=log_lines_dropped lines=", std::exchange(dropped, 0),
                          " cause=\"the log sink is too slow\"")});
      }
      if (bytes == 0) idle.NotifyAll();
    }
    bytes = 0;
    idle.NotifyAll();
  }

  const std::shared_ptr<LogSink> sink;
  Mutex mutex;
  CondVar filled;
  CondVar idle;
  std::deque<Line> lines QUORATE_GUARDED_BY(mutex);
  size_t bytes QUORATE_GUARDED_BY(mutex) = 0;  // with the line that the sink has
  uint64_t dropped QUORATE_GUARDED_BY(mutex) = 0;
  Instant reports_at QUORATE_GUARDED_BY(mutex);
  Instant error_waits_at QUORATE_GUARDED_BY(mutex);
  bool is_closed QUORATE_GUARDED_BY(mutex) = false;
};

QueuedLogSink::QueuedLogSink(std::shared_ptr<LogSink> sink)
    : queue_(std::make_shared<Queue>(std::move(sink))), thread_(ThreadExecutorFactory()->MakeSerial("quorate-lines")) {
  thread_->Post([queue = queue_] { queue->Run(); });
}

QueuedLogSink::~QueuedLogSink() {
  Flush();
  Queue& queue = *queue_;
  RelockableLock lock(queue.mutex);
  queue.is_closed = true;
  queue.filled.NotifyOne();
  const bool has_returned = queue.AwaitIdle(Queue::kPatience);
  lock.Unlock();
  if (!has_returned) DestroyElsewhere([thread = std::move(thread_)]() mutable { thread.reset(); });
}

bool QueuedLogSink::Enabled(LogLevel level) const { return queue_->sink->Enabled(level); }

void QueuedLogSink::Write(LogLevel level, absl::string_view component, absl::string_view line) {
  if (Enabled(level)) Enqueue(level, component, line, /*is_forced=*/false);
}

bool QueuedLogSink::CanWriteAnyLevel() const { return queue_->sink->CanWriteAnyLevel(); }

void QueuedLogSink::WriteAnyLevel(LogLevel level, absl::string_view component, absl::string_view line) {
  Enqueue(level, component, line, /*is_forced=*/true);
}

void QueuedLogSink::Enqueue(LogLevel level, absl::string_view component, absl::string_view line, bool is_forced) {
  Queue& queue = *queue_;
  const MutexLock lock(queue.mutex);
  if (queue.bytes >= (level >= LogLevel::kWarning ? kBytesMax : kBytesMax / 4 * 3)) {
    ++queue.dropped;
    return;
  }
  queue.Add({level, std::string(component), std::string(line), is_forced});
  // An application may end its process in `on_fault`, and its log should then have the cause.
  if (level != LogLevel::kError || SystemClock()->Now() < queue.error_waits_at) return;
  queue.error_waits_at = SystemClock()->Now() + Queue::kPatience;
  queue.AwaitIdle(Queue::kErrorPatience);
}

void QueuedLogSink::Flush() {
  Queue& queue = *queue_;
  const MutexLock lock(queue.mutex);
  queue.AwaitIdle(Queue::kPatience);
}

}  // namespace quorate::multiraft
