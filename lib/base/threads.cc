#include "base/threads.h"

#include <sys/resource.h>

#include <algorithm>
#include <cstddef>

namespace quorate {
namespace {

// 8 MiB is Linux's usual size. macOS gives 512 KiB and musl 128 KiB, too little for SQLite's recursion and for
// applications. But Linux counts whole stacks against ulimit -d and -v, so under these a process may choose less.
size_t ThreadStackBytesMin() {
#ifdef __linux__
  for (const auto resource : {RLIMIT_DATA, RLIMIT_AS}) {
    if (rlimit limit{}; ::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) return size_t{2} << 20;
  }
#endif
  return size_t{8} << 20;
}

// An exception that leaves the task ends the process, as it does on a std::thread.
void* RunThreadTask(void* task) {
  const std::unique_ptr<Task> owned(static_cast<Task*>(task));
  std::move (*owned)();
  return nullptr;
}

}  // namespace

Thread::Thread(Task run) {
  auto task = std::make_unique<Task>(std::move(run));
  pthread_attr_t attributes;
  pthread_t handle{};
  int error = ::pthread_attr_init(&attributes);
  if (error == 0) {
    size_t usual = 0;
    ::pthread_attr_getstacksize(&attributes, &usual);
    error = ::pthread_attr_setstacksize(&attributes, std::max(usual, ThreadStackBytesMin()));
    if (error == 0) error = ::pthread_create(&handle, &attributes, RunThreadTask, task.get());
    ::pthread_attr_destroy(&attributes);
  }
  if (error == 0) {
    static_cast<void>(task.release());  // NOLINT(bugprone-unused-return-value): the thread owns it
    handle_ = handle;
  } else {
    usual_ = std::thread(std::move(*task));  // throws if that fails too
    handle_ = usual_.native_handle();
  }
}

void Thread::join() {
  if (usual_.joinable()) {
    usual_.join();
  } else if (handle_.has_value()) {
    ::pthread_join(*handle_, nullptr);
  }
  handle_.reset();
}

void Thread::detach() {
  if (usual_.joinable()) {
    usual_.detach();
  } else if (handle_.has_value()) {
    ::pthread_detach(*handle_);
  }
  handle_.reset();
}

}  // namespace quorate
