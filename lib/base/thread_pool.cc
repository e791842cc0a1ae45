#include "base/thread_pool.h"

#include <algorithm>
#include <deque>
#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/platform.h"
#include "base/threads.h"
#include "quorate/system.h"

namespace quorate {
namespace {

// A thread counts as blocked if two looks, this far apart, find it asleep in the same turn.
constexpr absl::Duration kLookInterval = absl::Milliseconds(20);
constexpr absl::Duration kComputingMax = absl::Seconds(3);

class ThreadPool final : public ExecutorFactory {
 public:
  ThreadPool(absl::string_view name, size_t threads) : name_(name), threads_(threads) {}

  ~ThreadPool() override {
    RelockableLock lock(mutex_);
    stopping_ = true;
    work_.NotifyAll();
    time_.NotifyAll();
    lock.Unlock();
    if (keeper_.joinable()) keeper_.join();
    lock.Lock();
    while (!workers_.empty()) done_.Wait(mutex_);
    JoinEnded();
  }

  absl::Status Start() {
    const MutexLock lock(mutex_);
    if (absl::Status hired = Hire(); !hired.ok()) return hired;
    absl::StatusOr<Thread> keeper = TryStartThread("quorate-clock", [this] { KeepTime(); });
    if (!keeper.ok()) return keeper.status();
    keeper_ = *std::move(keeper);
    return absl::OkStatus();
  }

  std::unique_ptr<Executor> MakeSerial(absl::string_view /*name*/) override { return std::make_unique<Serial>(this); }

 private:
  // The pool's mutex guards the fields.
  struct Serial final : Executor {
    explicit Serial(ThreadPool* owner) : pool(owner) {}
    ~Serial() override { pool->Close(this); }
    void Post(Task task) override { pool->Post(this, std::move(task)); }
    TimerId PostAt(Instant when, Task task) override { return pool->PostAt(this, when, std::move(task)); }
    bool Cancel(TimerId id) override { return pool->Cancel(this, id); }

    ThreadPool* const pool;
    std::vector<Task> tasks;
    std::map<TimerId, Instant> timers;
    bool scheduled = false;  // it is in ready_, or a thread runs it
    bool closing = false;
  };
  struct Timer {
    Serial* serial = nullptr;
    Task task;
  };
  struct Worker {
    enum class State : uint8_t { kIdle, kBusy, kSeenBusy };
    Thread thread;
    State state = State::kIdle;
    pid_t id = 0;
    // While many sleep, it outlasts a turn, so that executors that each sleep briefly keep their threads.
    bool is_blocked = false;
    bool slept = false;  // at the last look
    absl::Duration cpu_at_look = {};
    absl::Duration cpu_at_turn = {};
  };

  void Post(Serial* serial, Task task) {
    if (!task) return;
    RelockableLock lock(mutex_);
    const bool wakes = Enqueue(serial, std::move(task));
    lock.Unlock();
    if (wakes) work_.NotifyOne();
  }

  // Returns true if the caller must wake a thread.
  bool Enqueue(Serial* serial, Task task) QUORATE_REQUIRES(mutex_) {
    serial->tasks.push_back(std::move(task));
    if (std::exchange(serial->scheduled, true)) return false;
    ready_.push_back(serial);
    return FindThread();
  }

  // One thread is woken at a time, and wakes the next if work is left. A burst of short tasks thus costs few wake-ups.
  bool FindThread() QUORATE_REQUIRES(mutex_) {
    if (idle_ > 0) return !std::exchange(waking_, true);
    if (look_at_.is_infinite()) {
      look_at_ = Instant();
      time_.NotifyOne();
    }
    return false;
  }

  Executor::TimerId PostAt(Serial* serial, Instant when, Task task) {
    const MutexLock lock(mutex_);
    const Executor::TimerId id = ++last_timer_;
    if (serial->closing || !task) return id;
    if (when < wakes_at_) time_.NotifyOne();
    serial->timers.emplace(id, when);
    timers_.emplace(std::make_pair(when, id), Timer{serial, std::move(task)});
    return id;
  }

  bool Cancel(Serial* serial, Executor::TimerId id) {
    Timer forgotten;  // destroyed outside the lock, because it may own things that call the pool
    const MutexLock lock(mutex_);
    const auto found = serial->timers.find(id);
    if (found == serial->timers.end()) return false;
    forgotten = std::move(timers_.extract({found->second, id}).mapped());
    serial->timers.erase(found);
    return true;
  }

  void Close(Serial* serial) {
    std::vector<Timer> forgotten;
    const MutexLock lock(mutex_);
    serial->closing = true;
    for (const auto& [id, when] : std::exchange(serial->timers, {})) {
      forgotten.push_back(std::move(timers_.extract({when, id}).mapped()));
    }
    while (serial->scheduled) done_.Wait(mutex_);
  }

  absl::Status Hire() QUORATE_REQUIRES(mutex_) {
    while (workers_.size() < threads_ + std::min(blocked_, kBlockedThreadsMax)) {
      const auto worker = workers_.emplace(workers_.end());
      absl::StatusOr<Thread> thread = TryStartThread(name_, [this, worker] { Work(worker); });
      if (!thread.ok()) {
        workers_.erase(worker);
        return thread.status();
      }
      worker->thread = *std::move(thread);
    }
    return absl::OkStatus();
  }

  void JoinEnded() QUORATE_REQUIRES(mutex_) {
    for (Worker& worker : ended_) worker.thread.join();
    ended_.clear();
  }

  void Work(std::list<Worker>::iterator self) {
    std::vector<Task> tasks;
    RelockableLock lock(mutex_);
    self->id = platform::ThisThreadId();
    while (true) {
      if (ready_.empty() || !self->slept || blocked_ < threads_) SetBlocked(*self, false);
      if (stopping_ || (!self->is_blocked && workers_.size() > threads_ + blocked_)) break;
      if (ready_.empty()) {
        ++idle_;
        work_.Wait(mutex_);
        --idle_;
        waking_ = false;
        continue;
      }
      Serial* const serial = ready_.front();
      ready_.pop_front();
      tasks.swap(serial->tasks);
      self->state = Worker::State::kBusy;
      const bool wakes = !ready_.empty() && FindThread();
      lock.Unlock();
      if (wakes) work_.NotifyOne();
      for (Task& task : tasks) std::exchange(task, nullptr)();
      tasks.clear();
      lock.Lock();
      self->state = Worker::State::kIdle;
      serial->scheduled = !serial->tasks.empty();
      if (serial->scheduled) {
        ready_.push_back(serial);
      } else if (serial->closing) {
        done_.NotifyAll();
      }
    }
    if (!ready_.empty() && FindThread()) work_.NotifyOne();
    JoinEnded();
    ended_.splice(ended_.end(), workers_, self);
    done_.NotifyAll();
  }

  void KeepTime() {
    const MutexLock lock(mutex_);
    while (!stopping_) {
      const Instant now = SystemClock()->Now();
      while (!timers_.empty() && timers_.begin()->first.first <= now) {
        auto due = timers_.extract(timers_.begin());
        due.mapped().serial->timers.erase(due.key().second);
        if (Enqueue(due.mapped().serial, std::move(due.mapped().task))) work_.NotifyOne();
      }
      if (look_at_ <= now) Look(now);
      wakes_at_ = std::min(look_at_, timers_.empty() ? Instant::Infinite() : timers_.begin()->first.first);
      time_.WaitFor(mutex_, wakes_at_.is_infinite() ? absl::InfiniteDuration() : wakes_at_ - now);
    }
  }

  void SetBlocked(Worker& worker, bool is_blocked) QUORATE_REQUIRES(mutex_) {
    if (std::exchange(worker.is_blocked, is_blocked) != is_blocked) is_blocked ? ++blocked_ : --blocked_;
  }

  void Judge(Worker& worker) QUORATE_REQUIRES(mutex_) {
    const absl::Duration cpu = absl::DurationFromTimespec(platform::CpuTimeOf(worker.thread.native_handle()));
    const absl::Duration used = cpu - std::exchange(worker.cpu_at_look, cpu);
    const bool is_same_turn = std::exchange(worker.state, Worker::State::kSeenBusy) == Worker::State::kSeenBusy;
    if (!is_same_turn) worker.cpu_at_turn = cpu;
    if (worker.is_blocked && used == absl::ZeroDuration()) return;
    // CPU time can't tell a thread that sleeps from one that waits for a core of a busy machine.
    const bool has_slept = std::exchange(worker.slept, !platform::IsRunnable(worker.id));
    const bool sleeps = worker.slept && used < kLookInterval / 2 && (worker.is_blocked || (is_same_turn && has_slept));
    SetBlocked(worker, sleeps || cpu - worker.cpu_at_turn >= kComputingMax);
  }

  void Look(Instant now) QUORATE_REQUIRES(mutex_) {
    bool is_busy = !ready_.empty();
    for (Worker& worker : workers_) {
      if (worker.state == Worker::State::kIdle) continue;
      Judge(worker);
      is_busy |= !worker.is_blocked;
    }
    if (!ready_.empty()) Hire().IgnoreError();  // the next look tries again
    look_at_ = is_busy ? now + kLookInterval : Instant::Infinite();
  }

  const std::string name_;
  const size_t threads_;
  Thread keeper_;

  Mutex mutex_;
  CondVar work_;  // for the workers
  CondVar time_;  // for the keeper
  CondVar done_;  // an executor that closes has run its tasks, or a worker has ended
  std::deque<Serial*> ready_ QUORATE_GUARDED_BY(mutex_);
  std::map<std::pair<Instant, Executor::TimerId>, Timer> timers_ QUORATE_GUARDED_BY(mutex_);
  Executor::TimerId last_timer_ QUORATE_GUARDED_BY(mutex_) = Executor::kNoTimer;
  std::list<Worker> workers_ QUORATE_GUARDED_BY(mutex_);
  std::list<Worker> ended_ QUORATE_GUARDED_BY(mutex_);
  size_t idle_ QUORATE_GUARDED_BY(mutex_) = 0;
  size_t blocked_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool waking_ QUORATE_GUARDED_BY(mutex_) = false;
  bool stopping_ QUORATE_GUARDED_BY(mutex_) = false;
  Instant look_at_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();
  Instant wakes_at_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExecutorFactory>> NewThreadPool(absl::string_view name, size_t threads) {
  auto pool = std::make_unique<ThreadPool>(name, threads);
  if (absl::Status started = pool->Start(); !started.ok()) return started;
  return std::unique_ptr<ExecutorFactory>(std::move(pool));
}

}  // namespace quorate
