#include "node/record_access.h"

#include <algorithm>
#include <utility>

namespace quorate::node {

void RecordAccess::Open(broker::Replicas* replicas, broker::ReplicaChannel* channel,
                        broker::ConsumerChannel* consumers) {
  std::unique_lock<std::mutex> lock(mutex_);
  changed_.wait(lock, [this] { return inside_ == 0; });
  parts_.replicas = replicas;
  parts_.channel = channel;
  parts_.consumers = consumers;
}

void RecordAccess::Close(const absl::Status& why) {
  std::vector<std::weak_ptr<User>> users;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!why_.ok()) return;
    why_ = why;
    users.swap(users_);
  }
  for (const std::weak_ptr<User>& weak : users) {
    if (const std::shared_ptr<User> user = weak.lock()) user->End(why);
  }
  std::unique_ptr<Executor> worker;
  {
    std::unique_lock<std::mutex> lock(mutex_);
    closed_ = true;
    changed_.wait(lock, [this] { return inside_ == 0; });
    worker = std::move(worker_);
  }
  worker.reset();  // runs the posted tasks, whose Enter now fails
}

absl::Status RecordAccess::Join(const std::shared_ptr<User>& user) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!why_.ok()) return why_;
  std::erase_if(users_, [](const std::weak_ptr<User>& other) { return other.expired(); });
  users_.push_back(user);
  // A node whose application neither produces nor consumes doesn't need this thread.
  if (worker_ == nullptr) {
    worker_ = parts_.executors->MakeSerial("quorate-records");
    parts_.worker = worker_.get();
  }
  return absl::OkStatus();
}

uint64_t RecordAccess::DrawSeed() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return why_.ok() ? parts_.random->Next() : 0;
}

bool RecordAccess::Enter(absl::FunctionRef<void(const Parts&)> use) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (closed_ || worker_ == nullptr) return false;
    ++inside_;
  }
  use(parts_);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (--inside_ == 0) changed_.notify_all();
  return true;
}

void RecordAccess::Post(Task task) {
  Enter([&](const Parts& node) { node.worker->Post(std::move(task)); });
}

void RecordAccess::PostAt(Instant when, Task task) {
  Enter([&](const Parts& node) { node.worker->PostAt(when, std::move(task)); });
}

void RecordAccess::PostAfter(absl::Duration delay, Task task) {
  Enter([&](const Parts& node) { node.worker->PostAt(node.clock->Now() + delay, std::move(task)); });
}

void RecordAccess::CallHost(Task call) {
  if (Enter([&](const Parts& node) { node.run_on_apply(std::move(call)); })) return;
  std::move(call)();
}

void RecordAccess::ReportException(const absl::Status& status) {
  Enter([&](const Parts& node) { node.on_exception(status); });
}

bool RecordAccess::IsInHost() {
  bool inside = false;
  Enter([&](const Parts& node) { inside = node.is_in_host(); });
  return inside;
}

}  // namespace quorate::node
