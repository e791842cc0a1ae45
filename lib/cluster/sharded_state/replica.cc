#include "cluster/sharded_state/replica.h"

#include <cmath>

namespace quorate::raft_topics {

bool Replica::Use(absl::FunctionRef<void(QuorumNode&)> use) {
  {
    const MutexLock lock(mutex_);
    if (is_closed_) return false;
    ++users_;
  }
  use(*node_);
  const MutexLock lock(mutex_);
  if (--users_ == 0 && is_closed_) unused_.NotifyAll();
  return true;
}

std::optional<QuorumDescription> Replica::Describe() {
  std::optional<QuorumDescription> own;
  Use([&own](QuorumNode& node) { own = node.Describe(); });
  return own;
}

LeaderHint Replica::leader() const {
  const MutexLock lock(mutex_);
  return {leadership_.leader, leadership_.epoch, leadership_.endpoint};
}

void Replica::SetLeadership(const Leadership& leadership) {
  const MutexLock lock(mutex_);
  leadership_ = leadership;
}

Leadership Replica::leadership() const {
  const MutexLock lock(mutex_);
  return leadership_;
}

void Replica::SetDeliveryTrouble(std::string trouble) {
  const MutexLock lock(mutex_);
  delivery_trouble_ = std::move(trouble);
}

std::string Replica::delivery_trouble() const {
  const MutexLock lock(mutex_);
  return delivery_trouble_;
}

void Replica::MeasureCalls(Instant now) {
  constexpr absl::Duration kPeriod = absl::Seconds(2);
  const absl::Duration counted_for = now - counted_since_.value_or(now);
  if (counted_since_.has_value() && counted_for < kPeriod) return;
  counted_since_ = now;
  if (counted_for >= kPeriod)
    calls_per_second_ = std::llround(static_cast<double>(calls_.exchange(0)) / absl::ToDoubleSeconds(counted_for));
}

void Replica::Close() {
  {
    const MutexLock lock(mutex_);
    is_closed_ = true;
    while (users_ > 0) unused_.Wait(mutex_);
  }
  node_.reset();
  machine_ = ReplicaMachine();
}

}  // namespace quorate::raft_topics
