// File: base/buffer_pool.h
//
// Keeps large buffers for reuse, to avoid page faults. The allocator returns a freed large buffer to the system, so
// each new buffer costs a page fault for every 4 KiB. The pool doesn't clear a buffer before reusing it.
//
// Thread-safe. Buffers may outlive their pool.
#ifndef QUORATE_BASE_BUFFER_POOL_H_
#define QUORATE_BASE_BUFFER_POOL_H_

#include <algorithm>
#include <bit>
#include <cstddef>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "base/mutex.h"

namespace quorate {

// Smaller buffers aren't kept, because the allocator reuses them well.
inline constexpr size_t kPooledBytesMin = 32u << 10;

// `Buffer` must have the methods reserve() and capacity(), like std::string. A std::shared_ptr must own the pool.
template <typename Buffer>
class BufferPool : public std::enable_shared_from_this<BufferPool<Buffer>> {
 public:
  // When idle buffers exceed `idle_bytes_max`, the pool frees the oldest ones.
  explicit BufferPool(size_t idle_bytes_max) : idle_bytes_max_(idle_bytes_max) {
    idle_.reserve(idle_bytes_max / kPooledBytesMin);  // so that Keep never has to allocate
  }

  // Returns a buffer whose capacity is at least `bytes`, and at most an eighth more. The spare capacity must stay
  // small, because callers' memory limits count only the bytes in use, not the capacity.
  std::shared_ptr<Buffer> Take(size_t bytes) {
    const bool is_pooled = bytes >= kPooledBytesMin && bytes <= idle_bytes_max_;
    if (!is_pooled) {
      auto buffer = std::make_shared<Buffer>();
      buffer->reserve(bytes);
      return buffer;
    }
    std::unique_ptr<Buffer> buffer = TakeIdle(bytes);
    if (buffer == nullptr) {
      const size_t step = std::bit_floor(bytes) / 16;
      buffer = std::make_unique<Buffer>();
      buffer->reserve(std::min((bytes + step - 1) / step * step, idle_bytes_max_));
    }
    return std::shared_ptr<Buffer>(buffer.release(), [weak = this->weak_from_this()](Buffer* used) {
      std::unique_ptr<Buffer> owned(used);
      if (const std::shared_ptr<BufferPool> pool = weak.lock()) pool->Keep(std::move(owned));
    });
  }

  [[nodiscard]] size_t idle_bytes() const {
    const MutexLock lock(mutex_);
    return idle_bytes_;
  }

 private:
  using Buffers = std::vector<std::unique_ptr<Buffer>>;

  // Takes the newest idle buffer that fits, since it is the most likely to be in the processor's cache.
  std::unique_ptr<Buffer> TakeIdle(size_t bytes) {
    std::unique_ptr<Buffer> unwanted;  // declared before `lock`, so that it is freed after the unlock
    const MutexLock lock(mutex_);
    const auto found = std::find_if(idle_.rbegin(), idle_.rend(), [bytes](const std::unique_ptr<Buffer>& idle) {
      return idle->capacity() >= bytes && idle->capacity() - bytes <= bytes / 8;
    });
    if (found != idle_.rend()) return Remove(std::next(found).base());
    // No buffer fits. If the pool is more than a quarter full, free the oldest buffer, so that the pool doesn't fill up
    // with sizes that no caller requests.
    if (idle_bytes_ > idle_bytes_max_ / 4) unwanted = Remove(idle_.begin());
    return nullptr;
  }

  std::unique_ptr<Buffer> Remove(typename Buffers::iterator place) QUORATE_REQUIRES(mutex_) {
    std::unique_ptr<Buffer> buffer = std::move(*place);
    idle_.erase(place);
    idle_bytes_ -= buffer->capacity();
    return buffer;
  }

  void Keep(std::unique_ptr<Buffer> buffer) {
    // Check the capacity again, because the buffer's user may have reallocated it.
    if (buffer->capacity() < kPooledBytesMin || buffer->capacity() > idle_bytes_max_) return;
    while (true) {
      std::unique_ptr<Buffer> oldest;  // declared before `lock`, so that it is freed after the unlock
      const MutexLock lock(mutex_);
      if (idle_bytes_ + buffer->capacity() <= idle_bytes_max_) {
        idle_bytes_ += buffer->capacity();
        return idle_.push_back(std::move(buffer));
      }
      oldest = Remove(idle_.begin());
    }
  }

  const size_t idle_bytes_max_;
  mutable Mutex mutex_;
  Buffers idle_ QUORATE_GUARDED_BY(mutex_);  // the oldest first
  size_t idle_bytes_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate

#endif  // QUORATE_BASE_BUFFER_POOL_H_
