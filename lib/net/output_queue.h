// File: net/output_queue.h
//
// A socket's unwritten output, as buffer slices. Slices in memory are written many per call; the kernel sends ranges of
// files without passing them through this process.
//
// One thread at a time.
#ifndef QUORATE_NET_OUTPUT_QUEUE_H_
#define QUORATE_NET_OUTPUT_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "absl/status/statusor.h"
#include "base/buffer_slice.h"

namespace quorate::net {

class OutputQueue {
 public:
  void Add(std::vector<BufferSlice> slices);
  // Writes what the socket takes without waiting. True when all is written; an error when the connection or a file is
  // broken, after which the queue is of no use.
  absl::StatusOr<bool> WriteTo(int socket);

  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  // The part of bytes() that lies in memory.
  [[nodiscard]] uint64_t memory_bytes() const { return memory_bytes_; }
  // Copies the slices that are in memory. A slice keeps its whole buffer alive; afterwards the queue holds no more than
  // memory_bytes().
  void Detach();
  void Clear();

 private:
  // Each returns how many bytes went out; 0: the socket takes no more now.
  absl::StatusOr<uint64_t> WriteMemory(int socket);
  absl::StatusOr<uint64_t> SendFile(int socket);
  void Drop(uint64_t written);

  std::deque<BufferSlice> slices_;
  uint64_t bytes_ = 0;
  uint64_t memory_bytes_ = 0;
  bool detached_ = true;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_OUTPUT_QUEUE_H_
