#include "testing/trial/adapter_calls.h"

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::testing {

absl::Status AdapterCalls::Abandoned() {
  return MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the adapter never completed the call");
}

uint64_t AdapterCalls::Begin(const char* name, Task deliver) {
  const MutexLock lock(state_->mutex);
  state_->open.emplace(++calls_, OpenCall{name, std::move(deliver)});
  return calls_;
}

void AdapterCalls::SharedState::Complete(uint64_t id, const char* name, absl::FunctionRef<void()> store_result) {
  const MutexLock lock(mutex);
  auto call = open.extract(id);
  if (call.empty()) {
    fault.Update(absl::InternalError(absl::StrCat(name, " ran its callback twice, or after the adapter's destructor")));
    return;
  }
  store_result();
  completed.push_back(std::move(call.mapped().deliver));
  changed.NotifyAll();
}

bool AdapterCalls::idle() const {
  const MutexLock lock(state_->mutex);
  return state_->open.empty() && state_->completed.empty() && state_->fault.ok();
}

bool AdapterCalls::all_completed() const {
  const MutexLock lock(state_->mutex);
  return state_->open.empty();
}

void AdapterCalls::AwaitAll(absl::Duration timeout) const {
  const Instant deadline = SystemClock()->Now() + timeout;
  const MutexLock lock(state_->mutex);
  while (!state_->open.empty() && state_->changed.WaitFor(state_->mutex, deadline - SystemClock()->Now())) {
  }
}

absl::Status AdapterCalls::Deliver() {
  {
    const MutexLock lock(state_->mutex);
    if (!state_->fault.ok()) return state_->fault;
    if (!state_->open.empty()) {
      return absl::DeadlineExceededError(absl::StrCat(state_->open.begin()->second.name, " never ran its callback"));
    }
  }
  RunCompleted();
  return absl::OkStatus();
}

void AdapterCalls::Abandon() {
  {
    const MutexLock lock(state_->mutex);
    for (auto& [id, call] : state_->open) state_->completed.push_back(std::move(call.deliver));
    state_->open.clear();
  }
  RunCompleted();
}

void AdapterCalls::RunCompleted() {
  std::deque<Task> tasks;
  {
    const MutexLock lock(state_->mutex);
    tasks.swap(state_->completed);
  }
  for (Task& task : tasks) std::move(task)();
}

}  // namespace quorate::testing
