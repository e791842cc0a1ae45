// File: base/threads.h
//
// All threads of this library must be started through this file. The library's threads block signals, because handling
// signals is the application's job. The kernel therefore delivers each signal to an application thread, even if the
// application sets up its signal handling after the library's threads have started. The exceptions are the signals that
// a crashing thread raises itself, such as SIGSEGV and SIGILL. They stay unblocked, so that the application's crash
// handler runs on the crashing thread.
//
//   thread_ = StartThread("quorate-http", [this] { Run(); });
//
// Keep a SignalsBlocked object alive while you call a library that starts its own threads. Those threads inherit the
// calling thread's signal mask.
//
// Thread-safe.
#ifndef QUORATE_BASE_THREADS_H_
#define QUORATE_BASE_THREADS_H_

#include <pthread.h>
#include <signal.h>

#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/platform.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate {

// Blocks signals on the calling thread while this object lives.
class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t all;
    sigfillset(&all);
    for (int own_fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT}) sigdelset(&all, own_fault);
    pthread_sigmask(SIG_BLOCK, &all, &before_);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;

 private:
  sigset_t before_;
};

// True on the threads of StartThread, which need no system call to hold a signal back.
inline thread_local bool thread_blocks_signals = false;

// Like std::thread, which can't set the size of its stack. This one gets at least 8 MiB, unless address space is
// scarce. The destructor joins.
class Thread {
 public:
  Thread() = default;
  // Use StartThread.
  explicit Thread(Task run);
  Thread(Thread&& other) noexcept { *this = std::move(other); }
  Thread& operator=(Thread&& other) noexcept {
    handle_.swap(other.handle_);
    usual_.swap(other.usual_);
    return *this;
  }
  ~Thread() { join(); }

  [[nodiscard]] bool joinable() const { return handle_.has_value(); }
  [[nodiscard]] pthread_t native_handle() const { return handle_.value_or(pthread_t{}); }
  void join();
  void detach();

 private:
  std::optional<pthread_t> handle_;
  std::thread usual_;  // owns `handle_` if the system has refused the larger stack
};

// Throws std::system_error if the thread can't be created, as std::thread does.
template <typename Run>
Thread StartThread(absl::string_view name, Run run) {
  const SignalsBlocked blocked;
  // The kernel keeps 15 characters of a thread's name.
  return Thread([name = std::string(name.substr(0, 15)), run = std::move(run)]() mutable {
    thread_blocks_signals = true;
    platform::NameThisThread(name.c_str());
    std::move(run)();
  });
}

// The error that a public call returns if it has caught `error` from starting a thread.
inline absl::Status NoThreadError(const std::system_error& error) {
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   absl::StrCat("the system gives this process no thread (", error.what(), "); see ulimit -u"));
}

// Like StartThread, but returns ResourceExhausted if the thread can't be created.
template <typename Run>
absl::StatusOr<Thread> TryStartThread(absl::string_view name, Run run) {
  try {
    return StartThread(name, std::move(run));
  } catch (const std::system_error& error) {
    return absl::ResourceExhaustedError(absl::StrCat("can't start the thread ", name, ": ", error.what()));
  }
}

// Runs a loop, which may block until it is told to end, as the only task of a new executor. Destroying the executor
// waits for the loop. `executors` may be null.
inline absl::StatusOr<std::unique_ptr<Executor>> TryStartLoop(ExecutorFactory* executors, absl::string_view name,
                                                              Task loop) {
  try {
    std::unique_ptr<Executor> executor = (executors == nullptr ? ThreadExecutorFactory() : executors)->MakeSerial(name);
    executor->Post(std::move(loop));
    return executor;
  } catch (const std::system_error& error) {
    return absl::ResourceExhaustedError(absl::StrCat("can't start the thread ", name, ": ", error.what()));
  }
}

}  // namespace quorate

#endif  // QUORATE_BASE_THREADS_H_
