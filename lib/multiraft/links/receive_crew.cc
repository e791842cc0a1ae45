#include "multiraft/links/receive_crew.h"

#include <algorithm>
#include <atomic>

#include "base/mutex.h"
#include "base/send_scope.h"

namespace quorate::multiraft {
namespace {

// These are about a dozen small messages, which take several times as long as a thread's wake-up.
constexpr size_t kShareBytesMin = 2048;

// A late helper may still hold the job after Run has returned. It then finds no share, and never calls `handle`.
class CrewJob {
 public:
  CrewJob(size_t shares, absl::FunctionRef<void(ReceiveCrew::Share)> handle) : shares_(shares), handle_(handle) {}

  void Work() {
    for (size_t index = next_++; index < shares_; index = next_++) {
      {
        const SendScope sends;
        handle_({index, shares_});
      }
      const MutexLock lock(mutex_);
      if (++done_ == shares_) ended_.NotifyAll();
    }
  }
  void Await() {
    const MutexLock lock(mutex_);
    while (done_ < shares_) ended_.Wait(mutex_);
  }

 private:
  const size_t shares_;
  const absl::FunctionRef<void(ReceiveCrew::Share)> handle_;
  std::atomic<size_t> next_{0};
  Mutex mutex_;
  CondVar ended_;
  size_t done_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace

ReceiveCrew::ReceiveCrew(ExecutorFactory* executors, int threads) {
  for (int i = 1; i < threads; ++i) helpers_.push_back(executors->MakeSerial("quorate-receive"));
}

void ReceiveCrew::Run(size_t bytes, absl::FunctionRef<void(Share)> handle) {
  const size_t shares = std::min(helpers_.size() + 1, bytes / kShareBytesMin);
  if (shares < 2) return handle({});
  const auto job = std::make_shared<CrewJob>(shares, handle);
  for (size_t i = 0; i + 1 < shares; ++i) helpers_[i]->Post([job] { job->Work(); });
  job->Work();
  job->Await();
}

}  // namespace quorate::multiraft
