// File: net/io_thread_impl.h
//
// The Asio internals of an I/O thread. Only .cc files of this module may include this header.
//
// Any thread may use `context`. For the other members, a comment or an annotation gives the threading rule.
#ifndef QUORATE_NET_IO_THREAD_IMPL_H_
#define QUORATE_NET_IO_THREAD_IMPL_H_

#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "net/asio.h"
#include "net/io_threads.h"

namespace quorate::net {

struct IoThread::Impl {
  // The concurrency hint of 1 tells Asio that one thread runs the context, which saves locking and wake-ups.
  asio::io_context context{1};
  asio::executor_work_guard<asio::io_context::executor_type> work{context.get_executor()};
  // A stream reads into `scratch` while its frame boundaries are still unknown. Only the I/O thread uses this buffer.
  static constexpr size_t kScratchBytes = 64u << 10;
  // A TlsSession returns only whole TLS records, so a TLS read may leave the end of `scratch` unused. With an extra
  // 32 KiB, a TLS read can return as many bytes as a plain read. That matters because the size of the first read
  // determines how large a buffer FrameReader allocates for a large frame. After a short first read, that buffer would
  // have to grow more often, with a copy each time.
  static constexpr size_t kTlsScratchBytes = kScratchBytes + (32u << 10);
  const std::unique_ptr<char[]> scratch{new char[kTlsScratchBytes]};

  asio::steady_timer alarm{context};  // fires at the earliest timer's deadline; only the I/O thread uses it

  Mutex mutex;
  std::map<std::pair<Instant, TimerId>, Task> timers QUORATE_GUARDED_BY(mutex);
  std::map<TimerId, Instant> deadline_of QUORATE_GUARDED_BY(mutex);
  TimerId last_timer QUORATE_GUARDED_BY(mutex) = kNoTimer;

  std::unique_ptr<Executor> thread;

  // These two run on the I/O thread.
  void SetAlarm();
  void RunDueTimers();
};

}  // namespace quorate::net

#endif  // QUORATE_NET_IO_THREAD_IMPL_H_
