#include "quorum/watchers.h"

#include <utility>
#include <vector>

namespace quorate::quorum {

uint64_t LeadershipWatchers::Add(Watcher watcher) {
  auto entry = std::make_shared<Entry>();
  entry->watcher = std::move(watcher);
  return Insert(std::move(entry));
}

uint64_t LeadershipWatchers::AddForMembers(MemberWatcher watcher) {
  auto entry = std::make_shared<Entry>();
  entry->member_watcher = std::move(watcher);
  return Insert(std::move(entry));
}

uint64_t LeadershipWatchers::Insert(std::shared_ptr<Entry> entry) {
  std::lock_guard<std::mutex> lock(mutex_);
  entries_.emplace(++last_id_, std::move(entry));
  return last_id_;
}

void LeadershipWatchers::Remove(uint64_t id) {
  if (id == 0) return;             // No watcher has this id, and the wait below would last while none runs.
  std::shared_ptr<Entry> removed;  // destroyed outside the lock: it may own things of the host
  std::unique_lock<std::mutex> lock(mutex_);
  auto found = entries_.find(id);
  if (found != entries_.end()) {
    removed = std::move(found->second);
    entries_.erase(found);
  }
  if (runner_ == std::this_thread::get_id()) return;
  finished_.wait(lock, [&] { return running_ != id; });
  lock.unlock();
}

void LeadershipWatchers::Set(const Leadership& leadership) {
  std::lock_guard<std::mutex> lock(mutex_);
  latest_ = leadership;
}

bool LeadershipWatchers::SetMembers(const Members& members) {
  std::lock_guard<std::mutex> lock(mutex_);
  members_ = members;
  return !std::exchange(members_wait_, true);
}

Leadership LeadershipWatchers::Get() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return latest_;
}

void LeadershipWatchers::Deliver() {
  std::unique_lock<std::mutex> lock(mutex_);
  members_wait_ = false;
  uint64_t next = 0;
  while (true) {
    auto at = entries_.upper_bound(next);
    if (at == entries_.end()) return;
    next = at->first;
    Entry& entry = *at->second;  // valid until the first call
    if (entry.member_watcher) {
      const Members seen = std::exchange(entry.last_members, members_);
      for (const MemberEvent& event : EventsBetween(seen, members_)) {
        Call(lock, next, [&event](Entry& called) { called.member_watcher(event); });
      }
    } else if (!entry.told || entry.last != latest_) {
      entry.told = true;
      entry.last = latest_;
      Call(lock, next, [value = latest_](Entry& called) { called.watcher(value); });
    }
  }
}

void LeadershipWatchers::Call(std::unique_lock<std::mutex>& lock, uint64_t id, absl::FunctionRef<void(Entry&)> call) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  std::shared_ptr<Entry> entry = found->second;
  running_ = id;
  runner_ = std::this_thread::get_id();
  lock.unlock();
  call(*entry);
  entry.reset();
  lock.lock();
  running_ = 0;
  runner_ = std::thread::id();
  finished_.notify_all();
}

}  // namespace quorate::quorum
