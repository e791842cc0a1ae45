#include "net/io_threads.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "net/asio.h"
#include "net/io_thread_impl.h"
#include "net/monotonic.h"

namespace quorate::net {
namespace {

constexpr absl::Duration kAlarmMax = absl::Hours(1);

thread_local asio::io_context* own_context = nullptr;

}  // namespace

// ---- Timers --------------------------------------------------------------------------------------------------

void IoThread::Impl::SetAlarm() {
  Instant earliest;
  {
    const MutexLock lock(mutex);
    if (timers.empty()) return;
    earliest = timers.begin()->first.first;
  }
  // Setting the alarm cancels the previous wait. A timer's deadline may be infinite, which Asio's clock can't
  // represent. So the alarm is set at most kAlarmMax ahead.
  alarm.expires_at(ToTimePoint(std::min(earliest, MonotonicNow() + kAlarmMax)));
  alarm.async_wait([this](std::error_code error) {
    if (!error) RunDueTimers();
  });
}

void IoThread::Impl::RunDueTimers() {
  while (true) {
    Task task;
    {
      const MutexLock lock(mutex);
      if (timers.empty() || timers.begin()->first.first > MonotonicNow()) break;
      task = std::move(timers.begin()->second);
      deadline_of.erase(timers.begin()->first.second);
      timers.erase(timers.begin());
    }
    std::move(task)();
  }
  SetAlarm();
}

// ---- One thread ----------------------------------------------------------------------------------------------

absl::StatusOr<std::unique_ptr<IoThread>> IoThread::Start(absl::string_view name, ExecutorFactory* executors) {
  std::unique_ptr<Impl> impl;
  try {
    impl = std::make_unique<Impl>();
  } catch (const std::system_error& error) {
    return absl::ResourceExhaustedError(absl::StrCat("can't start the thread ", name, ": ", error.what()));
  }
  absl::StatusOr<std::unique_ptr<Executor>> thread = TryStartLoop(executors, name, [impl = impl.get()] {
    own_context = &impl->context;
    impl->context.run();
    own_context = nullptr;
  });
  if (!thread.ok()) return thread.status();
  impl->thread = *std::move(thread);
  return std::unique_ptr<IoThread>(new IoThread(std::move(impl)));
}

IoThread::IoThread(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

IoThread::~IoThread() {
  Post([impl = impl_.get()] {
    {
      const MutexLock lock(impl->mutex);
      impl->timers.clear();
      impl->deadline_of.clear();
    }
    impl->alarm.cancel();
    impl->work.reset();
  });
  impl_->thread.reset();
}

void IoThread::Post(Task task) {
  asio::post(impl_->context, [task = std::move(task)]() mutable { std::move(task)(); });
}

void IoThread::AfterInput(Task task) {
  if (own_context == nullptr) return std::move(task)();
  asio::post(*own_context, [task = std::move(task)]() mutable { std::move(task)(); });
}

Executor::TimerId IoThread::PostAt(Instant when, Task task) {
  TimerId id;
  bool earliest;
  {
    const MutexLock lock(impl_->mutex);
    id = ++impl_->last_timer;
    earliest = impl_->timers.empty() || when < impl_->timers.begin()->first.first;
    impl_->deadline_of[id] = when;
    impl_->timers.emplace(std::make_pair(when, id), std::move(task));
  }
  if (earliest) Post([impl = impl_.get()] { impl->SetAlarm(); });
  return id;
}

bool IoThread::Cancel(TimerId id) {
  Task task;  // destroyed after the unlock, because destructors of its captures may call PostAt or Cancel
  const MutexLock lock(impl_->mutex);
  const auto deadline = impl_->deadline_of.find(id);
  if (deadline == impl_->deadline_of.end()) return false;
  const auto timer = impl_->timers.find({deadline->second, id});
  task = std::move(timer->second);
  impl_->timers.erase(timer);
  impl_->deadline_of.erase(deadline);
  return true;
}

// ---- The thread pool -----------------------------------------------------------------------------------------

absl::StatusOr<std::unique_ptr<IoThreads>> IoThreads::Start(int count) {
  if (count <= 0) count = static_cast<int>(std::clamp(std::thread::hardware_concurrency(), 1u, 2u));
  std::vector<std::unique_ptr<IoThread>> threads;
  for (int i = 0; i < count; ++i) {
    absl::StatusOr<std::unique_ptr<IoThread>> thread = IoThread::Start();
    if (!thread.ok()) return thread.status();
    threads.push_back(*std::move(thread));
  }
  return std::unique_ptr<IoThreads>(new IoThreads(std::move(threads)));
}

}  // namespace quorate::net
