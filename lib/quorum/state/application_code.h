// File: quorum/state/application_code.h
//
// Runs the application's code, and tracks which of its functions run on which thread. An exception from that code
// becomes a status (F-H01).
//
// The node's Shutdown method waits for all application code to return. That wait would never end if application code
// itself called Shutdown, so Shutdown uses RunsHere to detect such a call. If Shutdown times out, Describe names the
// code that is still running.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_STATE_APPLICATION_CODE_H_
#define QUORATE_QUORUM_STATE_APPLICATION_CODE_H_

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "quorum/guarded.h"

namespace quorate::quorum {

class HostCode {
 public:
  // Runs `call` and returns its status. `what` returns a description of the code, such as "a read's completion". It is
  // called only when an error message needs that description.
  absl::Status Run(absl::FunctionRef<std::string()> what, absl::FunctionRef<absl::Status()> call,
                   Reason reason = Reason::kHalted) {
    const Running running(this, what);
    const absl::Status status = Guarded("", call, reason);
    if (status.ok()) return status;
    return MakeError(reason, Outcome::kUnknown, absl::StrCat(what(), " failed", status.message()));
  }

  // Whether the calling thread is inside application code.
  [[nodiscard]] bool RunsHere() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return std::any_of(running_.begin(), running_.end(),
                       [](const Running* each) { return each->thread == std::this_thread::get_id(); });
  }

  // Waits until no other thread runs application code. Returns false if that takes longer than `timeout`.
  bool AwaitOthers(absl::Duration timeout) {
    std::unique_lock<std::mutex> lock(mutex_);
    const auto alone = [this] {
      return std::all_of(running_.begin(), running_.end(),
                         [](const Running* each) { return each->thread == std::this_thread::get_id(); });
    };
    return changed_.wait_for(lock, absl::ToChronoNanoseconds(std::min(timeout, absl::Hours(24))), alone);
  }

  // Lists the running code, such as "a read's completion; the state machine's Apply at offsets 3..9". Empty if none
  // runs.
  [[nodiscard]] std::string Describe() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return absl::StrJoin(running_, "; ",
                         [](std::string* out, const Running* each) { absl::StrAppend(out, each->what()); });
  }

 private:
  // Registers one call into application code for as long as the call runs. It lives on the calling thread's stack.
  struct Running {
    Running(HostCode* code, absl::FunctionRef<std::string()> what) : what(what), code(code) {
      const std::lock_guard<std::mutex> lock(code->mutex_);
      code->running_.push_back(this);
    }
    ~Running() {
      const std::lock_guard<std::mutex> lock(code->mutex_);
      std::erase(code->running_, this);
      code->changed_.notify_all();
    }
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;

    const absl::FunctionRef<std::string()> what;
    const std::thread::id thread = std::this_thread::get_id();
    HostCode* const code;
  };

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<const Running*> running_;  // guarded by mutex_; holds only a few entries
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLICATION_CODE_H_
