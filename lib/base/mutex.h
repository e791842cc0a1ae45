// File: base/mutex.h
//
// A mutex that clang's thread-safety analysis understands. clang checks that a guarded field is used only under its
// lock; with gcc the annotations are empty. These classes cost the same as std::mutex and its locks.
//
//   mutable Mutex mutex_;
//   std::deque<Write> writes_ QUORATE_GUARDED_BY(mutex_);
//   void DropLocked() QUORATE_REQUIRES(mutex_);
//
//   const MutexLock lock(mutex_);
//   while (writes_.empty()) not_empty_.Wait(mutex_);
//
// The analysis assumes that a lambda holds no lock. For that reason, CondVar::Wait takes no predicate lambda; call it
// in a loop, as shown above. If a lambda runs under its caller's lock, call AssertHeld inside the lambda.
//
// Thread-safe.
#ifndef QUORATE_BASE_MUTEX_H_
#define QUORATE_BASE_MUTEX_H_

#include <condition_variable>
#include <mutex>

#include "absl/time/time.h"

#ifdef __clang__
#define QUORATE_THREAD_ANNOTATION(...) __attribute__((__VA_ARGS__))
#else
#define QUORATE_THREAD_ANNOTATION(...)
#endif

#define QUORATE_GUARDED_BY(mutex) QUORATE_THREAD_ANNOTATION(guarded_by(mutex))
#define QUORATE_PT_GUARDED_BY(mutex) QUORATE_THREAD_ANNOTATION(pt_guarded_by(mutex))
#define QUORATE_REQUIRES(...) QUORATE_THREAD_ANNOTATION(requires_capability(__VA_ARGS__))
#define QUORATE_EXCLUDES(...) QUORATE_THREAD_ANNOTATION(locks_excluded(__VA_ARGS__))
#define QUORATE_ACQUIRE(...) QUORATE_THREAD_ANNOTATION(acquire_capability(__VA_ARGS__))
#define QUORATE_RELEASE(...) QUORATE_THREAD_ANNOTATION(release_capability(__VA_ARGS__))
#define QUORATE_NO_THREAD_SAFETY_ANALYSIS QUORATE_THREAD_ANNOTATION(no_thread_safety_analysis)

namespace quorate {

class QUORATE_THREAD_ANNOTATION(capability("mutex")) Mutex {
 public:
  void Lock() QUORATE_ACQUIRE() { mutex_.lock(); }
  void Unlock() QUORATE_RELEASE() { mutex_.unlock(); }
  [[nodiscard]] bool TryLock() QUORATE_THREAD_ANNOTATION(try_acquire_capability(true)) { return mutex_.try_lock(); }
  // Tells the analysis that the caller holds the mutex. Nothing is checked at run time.
  void AssertHeld() const QUORATE_THREAD_ANNOTATION(assert_capability(this)) {}

 private:
  friend class CondVar;
  std::mutex mutex_;
};

// Holds a mutex for a scope.
class QUORATE_THREAD_ANNOTATION(scoped_lockable) MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) QUORATE_ACQUIRE(mutex) : mutex_(mutex) { mutex_.Lock(); }
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;
  ~MutexLock() QUORATE_RELEASE() { mutex_.Unlock(); }

 private:
  Mutex& mutex_;
};

// Holds a mutex for a scope, and can release it in between, for example around a callback.
class QUORATE_THREAD_ANNOTATION(scoped_lockable) RelockableLock {
 public:
  explicit RelockableLock(Mutex& mutex) QUORATE_ACQUIRE(mutex) : mutex_(mutex) { mutex_.Lock(); }
  RelockableLock(const RelockableLock&) = delete;
  RelockableLock& operator=(const RelockableLock&) = delete;
  ~RelockableLock() QUORATE_RELEASE() {
    if (held_) mutex_.Unlock();
  }

  void Unlock() QUORATE_RELEASE() {
    held_ = false;
    mutex_.Unlock();
  }
  void Lock() QUORATE_ACQUIRE() {
    mutex_.Lock();
    held_ = true;
  }

 private:
  Mutex& mutex_;
  bool held_ = true;
};

// A condition variable. A wait may end without a notification, so the caller checks its condition in a loop.
class CondVar {
 public:
  void Wait(Mutex& mutex) QUORATE_REQUIRES(mutex) {
    std::unique_lock<std::mutex> lock(mutex.mutex_, std::adopt_lock);
    condition_.wait(lock);
    lock.release();
  }
  // Returns false if the timeout has passed. The timeout is measured on the machine's monotonic clock.
  bool WaitFor(Mutex& mutex, absl::Duration timeout) QUORATE_REQUIRES(mutex) {
    // Cap the timeout, because an infinite timeout would overflow when the standard library computes the deadline.
    constexpr absl::Duration kLongest = absl::Hours(24 * 365 * 100);
    std::unique_lock<std::mutex> lock(mutex.mutex_, std::adopt_lock);
    const auto result = condition_.wait_for(lock, absl::ToChronoNanoseconds(timeout < kLongest ? timeout : kLongest));
    lock.release();
    return result == std::cv_status::no_timeout;
  }
  void NotifyOne() { condition_.notify_one(); }
  void NotifyAll() { condition_.notify_all(); }

 private:
  std::condition_variable condition_;
};

}  // namespace quorate

#endif  // QUORATE_BASE_MUTEX_H_
