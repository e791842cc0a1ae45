#include "broker/journal/move/call_gate.h"

namespace quorate::journal {

std::optional<CallGate::Ticket> CallGate::TryPass(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  if (held_key_ == key) return std::nullopt;
  ++in_flight_[key];
  return Ticket(this, key);
}

void CallGate::AfterHeldCalls(Task task) {
  RelockableLock lock(mutex_);
  if (held_key_.has_value())
    return Queue(0, [task = std::move(task)](const Ticket& /*ticket*/) mutable { std::move(task)(); });
  lock.Unlock();
  std::move(task)();
}

void CallGate::Queue(uint64_t bytes, HeldCall call) {
  constexpr uint64_t kHeldCallBytes = 256;
  held_bytes_ += bytes + kHeldCallBytes;
  held_.push_back(std::move(call));
}

void CallGate::Leave(const PartitionKey& key) {
  RelockableLock lock(mutex_);
  const auto tickets = in_flight_.find(key);
  if (--tickets->second > 0) return;
  in_flight_.erase(tickets);
  if (idle_ == nullptr || key != awaited_key_) return;
  Task idle = std::exchange(idle_, nullptr);
  lock.Unlock();
  std::move(idle)();
}

void CallGate::Hold(const PartitionKey& key, Task idle) {
  const Instant now = clock_->Now();
  {
    const MutexLock lock(mutex_);
    held_key_ = awaited_key_ = key;
    held_since_ = now;
    is_holding_ = true;
    idle_ = std::move(idle);
    ++in_flight_[key];
  }
  Leave(key);
}

// The hold lasts until the queue is empty, so that a new call can't overtake a held one.
void CallGate::Release() {
  while (true) {
    RelockableLock lock(mutex_);
    held_bytes_ = 0;
    if (held_.empty() || !held_key_.has_value()) {
      held_key_.reset();
      is_holding_ = false;
      return;
    }
    const PartitionKey key = *held_key_;
    std::vector<HeldCall> calls = std::exchange(held_, {});
    in_flight_[key] += calls.size();
    lock.Unlock();
    for (HeldCall& call : calls) std::move(call)(Ticket(this, key));
  }
}

bool CallGate::IsHeld(const PartitionKey& key) const {
  if (!is_holding_) return false;
  const MutexLock lock(mutex_);
  return held_key_ == key;
}

absl::Duration CallGate::Age() const {
  if (!is_holding_) return absl::ZeroDuration();
  const Instant now = clock_->Now();
  const MutexLock lock(mutex_);
  return held_key_.has_value() ? now - held_since_ : absl::ZeroDuration();
}

}  // namespace quorate::journal
