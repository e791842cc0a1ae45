// File: broker/replicas/pinned_frames.h
//
// Limits the memory that stored batches pin. A batch normally stays in the frame that brought it: a Produce request or
// a Fetch response. The journal's cache counts only the batch's size, but the batch keeps its whole frame in memory. So
// a stream of frames whose other batches are refused could pin any amount of memory.
//
// A partition may refuse a batch after the frame's other batches are stored, so the broker can't judge a frame in
// advance. This class keeps a debt instead. Pinned bytes raise the debt, and each stored byte pays for kFactor of them.
// While the debt is too high, the caller copies batches out of their frames.
//
// Thread-safe. Takes no lock, and writes nothing while there is no debt.
#ifndef QUORATE_BROKER_REPLICAS_PINNED_FRAMES_H_
#define QUORATE_BROKER_REPLICAS_PINNED_FRAMES_H_

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace quorate::broker {

class PinnedFrames {
 public:
  [[nodiscard]] bool must_copy() const { return debt_.load(std::memory_order_relaxed) > kDebtMax; }

  // `pinned` is the size of a frame, or of a part of it; 0 if the batches were copied. `stored` is the size of the
  // batches that were accepted from it.
  void Count(uint64_t pinned, uint64_t stored) {
    const int64_t change = static_cast<int64_t>(pinned) - kFactor * static_cast<int64_t>(stored);
    int64_t debt = debt_.load(std::memory_order_relaxed);
    while ((debt > 0 || change > 0) &&
           !debt_.compare_exchange_weak(debt, std::max<int64_t>(debt + change, 0), std::memory_order_relaxed)) {
    }
  }

 private:
  static constexpr int64_t kFactor = 2;
  static constexpr int64_t kDebtMax = int64_t{8} << 20;

  std::atomic<int64_t> debt_{0};
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_PINNED_FRAMES_H_
