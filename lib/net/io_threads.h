// File: net/io_threads.h
//
// A small pool of threads that do the socket I/O for connections to clients and other brokers. Each connection belongs
// to one thread for its whole lifetime, so reading from a connection needs no lock. These threads block all signals.
//
// An IoThread is an Executor whose tasks and timers run on that thread, one after the other. A task must not block,
// because hundreds of other connections may share its thread.
//
// Thread-safe. Objects that use a thread must be destroyed before the IoThreads.
#ifndef QUORATE_NET_IO_THREADS_H_
#define QUORATE_NET_IO_THREADS_H_

#include <atomic>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/environment.h"

namespace quorate::net {

class IoThread final : public Executor {
 public:
  struct Impl;  // defined in lib/net/io_thread_impl.h, so that this header doesn't need Asio

  // Fails with ResourceExhausted if the system is out of threads or descriptors.
  static absl::StatusOr<std::unique_ptr<IoThread>> Start(absl::string_view name = "quorate-io",
                                                         ExecutorFactory* executors = nullptr);
  // Runs the posted tasks, drops the timers, and joins the thread.
  ~IoThread() override;

  void Post(Task task) override;
  TimerId PostAt(Instant when, Task task) override;
  bool Cancel(TimerId id) override;

  // Runs `task` after the frames that the calling I/O thread has read so far, or at once on any other thread.
  static void AfterInput(Task task);

  [[nodiscard]] Impl* impl() { return impl_.get(); }

 private:
  explicit IoThread(std::unique_ptr<Impl> impl);

  const std::unique_ptr<Impl> impl_;
};

class IoThreads {
 public:
  // A `count` of 0 means one thread per processor, but at most two. Fails with ResourceExhausted if a thread can't be
  // started.
  static absl::StatusOr<std::unique_ptr<IoThreads>> Start(int count = 0);

  // Returns the threads round-robin.
  IoThread* Next() { return threads_[next_.fetch_add(1, std::memory_order_relaxed) % threads_.size()].get(); }
  [[nodiscard]] size_t size() const { return threads_.size(); }

 private:
  explicit IoThreads(std::vector<std::unique_ptr<IoThread>> threads) : threads_(std::move(threads)) {}

  const std::vector<std::unique_ptr<IoThread>> threads_;
  std::atomic<size_t> next_{0};
};

}  // namespace quorate::net

#endif  // QUORATE_NET_IO_THREADS_H_
