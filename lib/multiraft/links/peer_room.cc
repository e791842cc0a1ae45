#include "multiraft/links/peer_room.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/send_scope.h"

namespace quorate::multiraft {
namespace {

constexpr int kWakesPerSlice = 128;

}  // namespace

size_t PeerRoom::ForPush(NodeId host, bool is_woken) const {
  if (!is_woken && waiting_.load(std::memory_order_relaxed) > 0) {
    const MutexLock lock(mutex_);
    if (const auto found = hosts_.find(host); found != hosts_.end() && !found->second.pushes.empty()) return 0;
  }
  return links_.RoomAt(host).push_bytes;
}

void PeerRoom::AwaitPush(NodeId host, Task wake) {
  {
    const MutexLock lock(mutex_);
    if (is_stopped_) return;
    hosts_[host].pushes.push_back({beats_, std::move(wake)});
    ++waiting_;
  }
  Offer();
}

void PeerRoom::AwaitRead(NodeId host, Read read) {
  {
    const MutexLock lock(mutex_);
    if (is_stopped_) return;
    hosts_[host].reads.push_back(std::move(read));
    ++waiting_;
  }
  Offer();
}

bool PeerRoom::MayRead(NodeId host, const Queues& queues) const {
  return !queues.reads.empty() && queues.running_reads < links_.RoomAt(host).reads;
}

bool PeerRoom::MayWake(NodeId host, const Queues& queues) const {
  return !queues.pushes.empty() && links_.RoomAt(host).push_bytes > 0;
}

void PeerRoom::Offer() {
  if (waiting_ == 0) return;
  const MutexLock lock(mutex_);
  if (is_posted_) return;
  is_posted_ = std::ranges::any_of(hosts_, [this](const auto& each) {
    return MayWake(each.first, each.second) || MayRead(each.first, each.second);
  });
  if (is_posted_) executor_->Post([this] { Wake(); });
}

// Each round serves one push and one read of each host, so that neither kind starves.
void PeerRoom::Wake() {
  const SendScope slice;
  for (int round = 0; round < kWakesPerSlice; ++round) {
    std::vector<Task> due;
    RelockableLock lock(mutex_);
    for (auto& [host, queues] : hosts_) {
      if (MayWake(host, queues)) {
        due.push_back(std::move(queues.pushes.front().wake));
        queues.pushes.pop_front();
      }
      if (MayRead(host, queues)) {
        ++queues.running_reads;
        due.emplace_back([this, id = host, read = std::move(queues.reads.front())]() mutable {
          std::move(read)(quorum::Tenancy::Turn(this, [id](PeerRoom* room) { room->EndRead(id); }));
        });
        queues.reads.pop_front();
      }
    }
    waiting_ -= std::ssize(due);
    is_posted_ = !due.empty();
    lock.Unlock();
    if (due.empty()) return;
    for (Task& task : due) std::move(task)();
  }
  executor_->Post([this] { Wake(); });
}

void PeerRoom::EndRead(NodeId host) {
  {
    const MutexLock lock(mutex_);
    if (is_stopped_) return;
    --hosts_[host].running_reads;
  }
  Offer();
}

void PeerRoom::Beat() {
  const MutexLock lock(mutex_);
  for (const auto& [host, queues] : hosts_) {
    links_.NoteHeld(host, queues.pushes.empty() ? 0 : beats_ - queues.pushes.front().since_beat);
  }
  ++beats_;
  std::erase_if(hosts_, [](const auto& each) {
    return each.second.pushes.empty() && each.second.reads.empty() && each.second.running_reads == 0;
  });
}

void PeerRoom::Stop() {
  std::map<NodeId, Queues> dropped;
  const MutexLock lock(mutex_);
  is_stopped_ = true;
  dropped.swap(hosts_);
}

}  // namespace quorate::multiraft
