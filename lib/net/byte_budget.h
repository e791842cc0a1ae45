// File: net/byte_budget.h
//
// Limits the total memory of the requests on all connections. While the limit is exceeded, the sockets aren't read, so
// clients see a slow server instead of a broken connection.
//
// A reader is a connection that receives requests, each as one frame. Partly received frames could fill the whole
// budget, and then no reader could complete its frame. To prevent that deadlock, one reader at a time may exceed the
// limit to complete its frame. The next reader gets that right only after the frame's request has been handled. Memory
// use is thus at most one frame above the limit, plus the small frames that FrameStream reads even when the budget is
// full.
//
// A frame from a slow sender holds its memory for a long time, and could keep all other readers waiting. Slow senders
// therefore get only three quarters of the limit between them. When that portion is full, one reader at a time may
// exceed it to complete a frame, as described above. The excess bytes don't count against the limit, so the last
// quarter stays free for fast senders.
//
// Thread-safe.
#ifndef QUORATE_NET_BYTE_BUDGET_H_
#define QUORATE_NET_BYTE_BUDGET_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "quorate/environment.h"

namespace quorate::net {

class BudgetShare;

enum class Sender : uint8_t { kFast, kSlow };

class ByteBudget {
 public:
  explicit ByteBudget(size_t limit) : limit_(limit) {}

  [[nodiscard]] bool HasRoom() const {
    const size_t beyond_slow_share = std::max(used_by_slow_.load(), slow_limit()) - slow_limit();
    return used_.load() < limit_ + beyond_slow_share;
  }
  [[nodiscard]] bool HasRoomFor(Sender sender) const { return HasRoom() && (sender == Sender::kFast || HasSlowRoom()); }
  [[nodiscard]] bool IsHalfFull() const { return used_.load() >= limit_ / 2; }
  // Whether `bytes` more fit into both the limit and the slow senders' share.
  [[nodiscard]] bool FitsSlowShare(size_t bytes) const {
    return used_.load() + bytes <= limit_ && used_by_slow_.load() + bytes <= slow_limit();
  }
  // Call when the budget is full. Returns true if `reader` may continue reading. It may do so if space has been freed
  // meanwhile. It may also do so if it is in the middle of a frame and no other reader exceeds the limit. If the result
  // is false, `again` runs later, on the thread that frees space.
  bool EnterOrWait(const void* reader, bool in_frame, Task again, Sender sender = Sender::kFast);
  // Call when `reader` completes a frame. `share` holds the completed frame's bytes. If the reader was allowed to
  // exceed the limit, no other reader may do so until `share` is destroyed.
  void EndFrame(const void* reader, BudgetShare* share);
  // Call when `reader` drops its partial frame. The reader gives up the right to exceed the limit.
  void Leave(const void* reader);

  [[nodiscard]] size_t used() const { return used_.load(); }

 private:
  friend class BudgetShare;

  [[nodiscard]] size_t slow_limit() const { return limit_ / 4 * 3; }
  [[nodiscard]] bool HasSlowRoom() const { return used_by_slow_.load() < slow_limit(); }
  void Take(size_t bytes, Sender sender) {
    // Raise used_by_slow_ before used_. In the opposite order, HasRoom could wrongly return false between the two
    // steps. A reader would then start to wait, and nothing would wake it.
    if (sender == Sender::kSlow) used_by_slow_.fetch_add(bytes);
    used_.fetch_add(bytes);
  }
  void Release(size_t bytes, Sender sender, bool was_above);
  void Wake();

  const size_t limit_;
  std::atomic<size_t> used_{0};
  std::atomic<size_t> used_by_slow_{0};  // a part of used_
  // True while a reader waits or exceeds the limit. While this is false, the methods don't need to take the lock.
  std::atomic<bool> contended_{false};
  Mutex mutex_;
  // The reader that has the right to exceed the limit, or null if the right is free. EndFrame passes the right to the
  // completed frame's BudgetShare. While a share holds the right, this field points to the ByteBudget itself.
  const void* above_ QUORATE_GUARDED_BY(mutex_) = nullptr;
  std::vector<Task> waiting_ QUORATE_GUARDED_BY(mutex_);
  std::vector<Task> slow_waiting_ QUORATE_GUARDED_BY(mutex_);  // readers of slow senders
};

// Holds some bytes of the budget, and releases them when it is destroyed.
class BudgetShare {
 public:
  BudgetShare() = default;
  BudgetShare(ByteBudget* budget, size_t bytes, Sender sender = Sender::kFast)
      : budget_(budget), bytes_(bytes), sender_(sender) {
    if (budget_ != nullptr) budget_->Take(bytes_, sender_);
  }
  BudgetShare(BudgetShare&& other) noexcept
      : budget_(std::exchange(other.budget_, nullptr)),
        bytes_(std::exchange(other.bytes_, 0)),
        sender_(other.sender_),
        above_(std::exchange(other.above_, false)) {}
  BudgetShare& operator=(BudgetShare&& other) noexcept {
    std::swap(budget_, other.budget_);
    std::swap(bytes_, other.bytes_);
    std::swap(sender_, other.sender_);
    std::swap(above_, other.above_);
    return *this;
  }
  ~BudgetShare() {
    if (budget_ != nullptr) budget_->Release(bytes_, sender_, above_);
  }
  [[nodiscard]] Sender sender() const { return sender_; }
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  friend class ByteBudget;

  ByteBudget* budget_ = nullptr;
  size_t bytes_ = 0;
  Sender sender_ = Sender::kFast;
  bool above_ = false;  // this share holds the right to exceed the limit
};

}  // namespace quorate::net

#endif  // QUORATE_NET_BYTE_BUDGET_H_
