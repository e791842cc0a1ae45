#include "multiraft/budgets/turns.h"

#include <algorithm>
#include <memory>

namespace quorate::multiraft {
namespace {

constexpr int kTurnsPerTask = 64;

}  // namespace

class Turns::Turn final : public quorum::Share {
 public:
  Turn(Turns* turns, uint64_t size) : turns_(*turns), size_(size) {}
  ~Turn() override { turns_.Exchange(size_, 0); }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

  void Resize(uint64_t bytes) override { turns_.Exchange(std::exchange(size_, bytes), bytes); }

 private:
  Turns& turns_;
  uint64_t size_;
};

void Turns::Await(quorum::ShareTaker take, bool is_urgent) {
  {
    const MutexLock lock(mutex_);
    if (is_stopped_) return;
    (is_urgent ? urgent_ : waiting_).push_back(std::move(take));
  }
  Offer();
}

void Turns::Offer() {
  const MutexLock lock(mutex_);
  if (has_waiting() && !std::exchange(is_posted_, true)) executor_->Post([this] { BeginTurns(); });
}

void Turns::BeginTurns() {
  {
    const MutexLock lock(mutex_);
    is_posted_ = false;
  }
  for (int left = kTurnsPerTask; left > 0; --left) {
    const uint64_t capacity = rules_.capacity();
    const uint64_t size = rules_.size ? rules_.size() : 1;
    RelockableLock lock(mutex_);
    if (!has_waiting() || capacity == 0 || (used_ >= capacity && used_ > stuck_)) return;
    was_urgent_ = waiting_.empty() || (!was_urgent_ && !urgent_.empty());
    std::deque<quorum::ShareTaker>& queue = was_urgent_ ? urgent_ : waiting_;
    quorum::ShareTaker take = std::move(queue.front());
    queue.pop_front();
    used_ += size;
    still_for_ = absl::ZeroDuration();
    lock.Unlock();
    std::move(take)(std::make_shared<Turn>(this, size));
  }
  Offer();
}

void Turns::Exchange(uint64_t before, uint64_t after) {
  {
    const MutexLock lock(mutex_);
    used_ = used_ - before + after;
    stuck_ = std::min(stuck_, used_);
    still_for_ = absl::ZeroDuration();
  }
  Offer();
}

void Turns::Tick(absl::Duration passed) {
  {
    const MutexLock lock(mutex_);
    still_for_ += passed;
    if (still_for_ >= rules_.patience) stuck_ = used_;
  }
  Offer();
}

void Turns::Progressed() {
  const MutexLock lock(mutex_);
  still_for_ = absl::ZeroDuration();
}

absl::Duration Turns::still_for() const {
  const MutexLock lock(mutex_);
  return still_for_;
}

void Turns::GiveUpWaiting(uint64_t used_max) {
  {
    const MutexLock lock(mutex_);
    if (used_ < used_max) stuck_ = used_;
  }
  Offer();
}

void Turns::Stop() {
  std::deque<quorum::ShareTaker> dropped;
  std::deque<quorum::ShareTaker> dropped_urgent;
  const MutexLock lock(mutex_);
  is_stopped_ = true;
  dropped.swap(waiting_);
  dropped_urgent.swap(urgent_);
}

bool Turns::is_awaited() const {
  const MutexLock lock(mutex_);
  return has_waiting();
}

}  // namespace quorate::multiraft
