// File: quorum/state/readers/reader_pool.h
//
// The threads that run deferred answers beside Apply (docs/internals/threads.md), and the queue before them. A member
// has a pool of its own, and the groups of a host share one. A pool starts its threads when it first needs them.
//
// A thread takes its job from the queue only when it begins to run it. So a tenant that leaves waits for nothing but
// code that is executing, which lets a simulator destroy a node on its only thread.
//
// Jobs run in order. But under overload each would begin just before its deadline, and all work would be wasted. So
// once a job has missed its deadline, its tenant's newest job goes first, until none waits.
//
// Thread-safe. No job may destroy the pool.
#ifndef QUORATE_QUORUM_STATE_READERS_READER_POOL_H_
#define QUORATE_QUORUM_STATE_READERS_READER_POOL_H_

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/state_machine.h"

namespace quorate::quorum {

// One group gets half of its host's threads, so that its long queries don't lock the other groups out.
inline constexpr size_t kReadersOfTenantMax = 4;
inline constexpr size_t kReadersOfHostMax = 2 * kReadersOfTenantMax;
// Each waiting job holds a view of the state.
inline constexpr size_t kWaitingJobsMax = 4096;
inline constexpr size_t kWaitingJobsOfTenantMax = 256;
// A job that still runs so long after its deadline hangs.
inline constexpr absl::Duration kReaderPatience = absl::Seconds(10);

using DeferredDone = absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>;
// Runs application code, which the first argument names.
using ApplicationCaller = std::function<void(absl::string_view, absl::FunctionRef<void()>)>;

// What a job gets from the moment at which its tenant closes.
absl::Status ReadersClosed();

class ReaderPool {
 public:
  // One node's part of the pool. It must outlive Join.
  class Tenant {
   public:
    // `on_trouble` runs on a thread of the pool, after each change of what TroubleOf returns for this tenant's jobs.
    // `on_supply` hears at each new job whether the pool has a thread that doesn't hang. It runs under the pool's lock.
    explicit Tenant(
        ApplicationCaller call, std::function<void()> on_trouble = [] {},
        std::function<void(bool)> on_supply = [](bool) {})
        : call_(std::move(call)), on_trouble_(std::move(on_trouble)), on_supply_(std::move(on_supply)) {}

   private:
    friend class ReaderPool;
    const ApplicationCaller call_;
    const std::function<void()> on_trouble_;
    const std::function<void(bool)> on_supply_;
    // The pool's mutex guards the rest.
    bool is_closed_ = false;
    size_t waiting_ = 0;
    size_t running_ = 0;
    size_t hanging_ = 0;
    bool has_blocked_pool_ = false;        // its jobs still hang, and have held all readers together with others
    bool is_overloaded_ = false;           // a job has missed its deadline, and others have waited ever since
    std::vector<std::thread::id> inside_;  // the threads that run or end one of its jobs
    std::vector<Task> when_idle_;
  };

  struct Job {
    DeferredAnswer work = {};
    DeferredDone done = {};  // runs once, on any thread: at the deadline also while `work` runs on
    Instant deadline = Instant::Infinite();
    bool is_digest = false;  // it goes ahead of the queries, and they can't fill the queue against it
  };

  struct Trouble {
    size_t hanging_jobs = 0;
    bool hold_all_readers = false;  // that the tenant could use
    bool is_overloaded = false;
  };

  ReaderPool(ExecutorFactory* executors, size_t readers_max) : executors_(executors), readers_max_(readers_max) {}
  ~ReaderPool();

  // A job that is refused ends inside this call.
  void Run(Tenant& tenant, Job job);
  // Refuses further jobs, and soon ends those that wait. Doesn't block. Returns false if the tenant was closed before.
  bool Close(Tenant& tenant);
  // After Close: runs `task` once the tenant has no jobs, perhaps inside this call.
  void WhenIdle(Tenant& tenant, Task task);
  // After Close: ends the waiting jobs on this thread, and waits for those on other threads.
  void Join(Tenant& tenant);
  [[nodiscard]] Trouble TroubleOf(const Tenant& tenant);

 private:
  struct Entry {
    Tenant* tenant = nullptr;
    Job job = {};
    Executor::TimerId timer = Executor::kNoTimer;
    bool runs = false;
    bool hangs = false;
  };
  using EntryPtr = std::shared_ptr<Entry>;
  struct Reader {
    std::unique_ptr<Executor> thread;
    bool is_awake = false;
  };

  absl::Status Admit(const EntryPtr& entry) QUORATE_REQUIRES(mutex_);
  absl::Status WakeReader() QUORATE_REQUIRES(mutex_);
  // Takes the first waiting job that `fits` out of the queue. Null if there is none; otherwise Leave must follow.
  EntryPtr Take(absl::FunctionRef<bool(const Entry&)> fits) QUORATE_REQUIRES(mutex_);
  EntryPtr TakeNext() QUORATE_REQUIRES(mutex_);
  void Serve(size_t reader) QUORATE_EXCLUDES(mutex_);
  void Expire(const EntryPtr& entry) QUORATE_EXCLUDES(mutex_);
  void NoteMiss(const Entry& entry) QUORATE_EXCLUDES(mutex_);
  void NoteHang(const EntryPtr& entry) QUORATE_EXCLUDES(mutex_);
  void DropWaiting(absl::FunctionRef<bool(const Entry&)> fits, const absl::Status& why) QUORATE_EXCLUDES(mutex_);
  void End(Entry& entry, absl::StatusOr<std::string> result) QUORATE_EXCLUDES(mutex_);
  void Leave(Tenant& tenant) QUORATE_EXCLUDES(mutex_);

  ExecutorFactory* const executors_;
  const size_t readers_max_;
  Mutex mutex_;
  CondVar left_;
  std::list<EntryPtr> queue_ QUORATE_GUARDED_BY(mutex_);
  std::vector<Reader> readers_ QUORATE_GUARDED_BY(mutex_);
  std::vector<Tenant*> hanging_ QUORATE_GUARDED_BY(mutex_);  // once for each job
  // It keeps the deadlines, because all readers may be stuck.
  std::unique_ptr<Executor> relief_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_READERS_READER_POOL_H_
