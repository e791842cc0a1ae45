// File: multiraft/host_threads.h
//
// The thread pools of a host that runs in real time.
//
// Thread-safe after Start.
#ifndef QUORATE_MULTIRAFT_HOST_THREADS_H_
#define QUORATE_MULTIRAFT_HOST_THREADS_H_

#include <cstddef>
#include <memory>
#include <utility>

#include "base/thread_pool.h"
#include "quorate/quorum_host.h"
#include "quorate/system.h"

namespace quorate::multiraft {

// Gives an executor to the pool for its kind of work. The few executors of the host itself get a thread each.
class HostThreads final : public ExecutorFactory {
 public:
  absl::Status Start(const QuorumHostOptions& options) {
    own_ = options.storage.executors == nullptr ? ThreadExecutorFactory() : options.storage.executors;
    absl::Status status;
    const auto start = [&](absl::string_view name, size_t threads, std::unique_ptr<ExecutorFactory>* pool) {
      absl::StatusOr<std::unique_ptr<ExecutorFactory>> started = NewThreadPool(name, threads);
      status.Update(started.status());
      if (started.ok()) *pool = *std::move(started);
    };
    start("quorate-raft", kRaftThreads, &raft_);
    start("quorate-apply", static_cast<size_t>(options.apply_threads), &apply_);
    start("quorate-disk", kDiskThreads, &disk_);
    return status;
  }

  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    if (name == "quorate-timer" || name == "quorate-host" || name == "quorate-send") return raft_->MakeSerial(name);
    // "quorate-relief" fails overdue calls, so it must not wait for a thread behind the state machines that are stuck.
    if (name == "quorate-apply" || name == "quorate-watch") return apply_->MakeSerial(name);
    const bool is_own = name == "quorate-reader" || name == "quorate-log" || name == "quorate-prepare" ||
                        name == "quorate-beat" || name == "quorate-receive";
    return (is_own ? own_ : disk_.get())->MakeSerial(name);
  }

 private:
  static constexpr size_t kRaftThreads = 2;
  static constexpr size_t kDiskThreads = 2;

  ExecutorFactory* own_ = nullptr;
  std::unique_ptr<ExecutorFactory> raft_;
  std::unique_ptr<ExecutorFactory> apply_;
  std::unique_ptr<ExecutorFactory> disk_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HOST_THREADS_H_
