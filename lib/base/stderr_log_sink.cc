// Defines StderrLogSink.
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/mutex.h"
#include "base/platform.h"
#include "base/utf8.h"
#include "quorate/log_sinks.h"

namespace quorate {
namespace {

// The application's own threads log too, and they don't block SIGPIPE.
void WriteToStderr(absl::string_view text) {
  sigset_t pipe;
  sigset_t before;
  sigemptyset(&pipe);
  sigaddset(&pipe, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &pipe, &before);
  while (!text.empty()) {
    const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
    if (written > 0) {
      text.remove_prefix(static_cast<size_t>(written));
    } else if (written == 0 || errno != EINTR) {
      if (errno == EPIPE) platform::DiscardPendingSignal(SIGPIPE);
      break;
    }
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

class StderrSink final : public LogSink {
 public:
  explicit StderrSink(LogLevel least) : least_(least) {}

  [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= least_; }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    if (Enabled(level)) WriteAnyLevel(level, component, line);
  }
  [[nodiscard]] bool CanWriteAnyLevel() const override { return true; }
  void WriteAnyLevel(LogLevel level, absl::string_view component, absl::string_view line) override {
    constexpr std::array<const char*, 4> kNames = {"DEBUG", "INFO", "WARN", "ERROR"};
    const MutexLock lock(mutex_);  // a pipe splits long lines
    WriteToStderr(absl::StrCat(absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ ", absl::Now(), absl::UTCTimeZone()),
                               kNames[static_cast<size_t>(level)], " [", component, "] ", ReadableText(line), "\n"));
  }

 private:
  const LogLevel least_;
  Mutex mutex_;
};

}  // namespace

std::shared_ptr<LogSink> StderrLogSink(LogLevel least) { return std::make_shared<StderrSink>(least); }

}  // namespace quorate
