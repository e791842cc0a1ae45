// File: base/thread_pool.h
//
// Serial executors that share a few threads, for a process with thousands of them. An executor without work costs no
// thread, and about a hundred bytes.
//
// A task may block. A thread that sleeps in its tasks while other executors wait is replaced for as long as that lasts,
// so slow executors don't hold up the others. A thread that computes is replaced only after seconds in one turn, which
// may be an endless loop. One more thread serves the timers, and makes these replacements.
//
// Thread-safe. The pool must outlive its executors, and must not be destroyed by one of its own tasks.
#ifndef QUORATE_BASE_THREAD_POOL_H_
#define QUORATE_BASE_THREAD_POOL_H_

#include <cstddef>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/environment.h"

namespace quorate {

inline constexpr size_t kBlockedThreadsMax = 256;  // of one pool; further ones aren't replaced

// The executors' names are ignored: all threads are called `name`.
absl::StatusOr<std::unique_ptr<ExecutorFactory>> NewThreadPool(absl::string_view name, size_t threads);

}  // namespace quorate

#endif  // QUORATE_BASE_THREAD_POOL_H_
