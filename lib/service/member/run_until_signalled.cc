// Defines QuorumMember::RunUntilSignalled. No other part of a member touches the application's signal handlers.
#include "service/member/run_until_signalled.h"

#include <algorithm>
#include <atomic>
#include <csignal>

#include "absl/time/clock.h"
#include "base/mutex.h"
#include "base/probes.h"
#include "quorate/quorum_member.h"

namespace quorate {
namespace {

// Catches SIGTERM and SIGINT while at least one object lives, so that one signal stops all members of a process.
class StopSignalCatcher {
 public:
  StopSignalCatcher() {
    const MutexLock lock(mutex_);
    if (catchers_++ == 0) {
      has_come_ = false;
      struct sigaction action = {};
      action.sa_handler = [](int) { has_come_ = true; };
      action.sa_flags = SA_RESTART;
      sigaction(SIGTERM, &action, &on_term_);
      sigaction(SIGINT, &action, &on_int_);
    }
    // An application may have blocked them, to keep one that comes during Open.
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    pthread_sigmask(SIG_UNBLOCK, &signals, &mask_);
  }
  StopSignalCatcher(const StopSignalCatcher&) = delete;
  StopSignalCatcher& operator=(const StopSignalCatcher&) = delete;
  ~StopSignalCatcher() {
    pthread_sigmask(SIG_SETMASK, &mask_, nullptr);
    const MutexLock lock(mutex_);
    if (--catchers_ > 0) return;
    sigaction(SIGTERM, &on_term_, nullptr);
    sigaction(SIGINT, &on_int_, nullptr);
  }

  // A handler can't notify a condition variable, so this sleeps for all of `time`.
  static bool ComesWithin(absl::Duration time) {
    absl::SleepFor(time);
    return has_come_;
  }

 private:
  static inline Mutex mutex_;
  static inline int catchers_ = 0;
  static inline struct sigaction on_term_ = {};
  static inline struct sigaction on_int_ = {};
  static inline std::atomic<bool> has_come_ = false;
  sigset_t mask_ = {};
};

}  // namespace

void service::AwaitStopSignal(absl::FunctionRef<bool()> has_ended) {
  const StopSignalCatcher catcher;
  while (!StopSignalCatcher::ComesWithin(absl::Milliseconds(50)) && !has_ended()) {
  }
}

absl::Status QuorumMember::RunUntilSignalled(absl::Duration shutdown_deadline) {
  service::AwaitStopSignal([this] { return HasEnded(Problems()); });
  absl::Status fault = node()->Describe().fault;
  Shutdown(shutdown_deadline).IgnoreError();  // the last member has nobody to hand over to
  return fault;
}

}  // namespace quorate
