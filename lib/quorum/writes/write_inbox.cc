#include "quorum/writes/write_inbox.h"

#include <algorithm>
#include <string>
#include <utility>

#include "quorum/writes/write_session.h"

namespace quorate::quorum {

bool WriteInbox::Put(CalledWrite&& write) {
  size_t bytes = 0;
  for (const std::string& record : write.proposal.records) bytes += record.size();
  const MutexLock lock(mutex_);
  // An empty inbox owns no memory, because a host has one for each group.
  if (writes_.empty()) writes_.reserve(last_count_);
  bytes_ += bytes;
  first_deadline_ = std::min(first_deadline_, write.deadline);
  writes_.push_back(std::move(write));
  has_writes_.store(true, std::memory_order_release);
  return CallsForStrand();
}

bool WriteInbox::PromiseTake(Instant time) {
  if (promised_.load(std::memory_order_relaxed) == time) return false;
  const MutexLock lock(mutex_);
  promised_.store(time, std::memory_order_relaxed);
  return !writes_.empty() && CallsForStrand();
}

bool WriteInbox::CallsForStrand() {
  const Instant promised = promised_.load(std::memory_order_relaxed);
  const bool is_full = writes_.size() >= kGatheredRecordsMax || bytes_ >= kGatheredBytesMax;
  const bool may_wait = !is_full && !promised.is_infinite() && promised <= first_deadline_;
  return !may_wait && !std::exchange(has_called_, true);
}

std::vector<CalledWrite> WriteInbox::Take() {
  const MutexLock lock(mutex_);
  has_writes_.store(false, std::memory_order_relaxed);
  bytes_ = 0;
  first_deadline_ = Instant::Infinite();
  has_called_ = false;
  last_count_ = std::min(writes_.size(), kGatheredRecordsMax);
  return std::exchange(writes_, {});
}

}  // namespace quorate::quorum
