// File: base/buffer_slice.h
//
// A buffer slice is a range of shared, immutable bytes. The broker passes record batches around as slices, to avoid
// copying them between sockets and its write-ahead log. The bytes are either in memory, or in a file from which the
// kernel can send them directly. A slice in a file may also hold a copy in memory, so that the broker can inspect the
// bytes without reading the file again.
//
// A slice does no locking. Threads may share a slice if they may share its `owner`.
#ifndef QUORATE_BASE_BUFFER_SLICE_H_
#define QUORATE_BASE_BUFFER_SLICE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/file_system.h"

namespace quorate {

struct BufferSlice {
  std::shared_ptr<const void> owner;  // keeps `memory` or `file` alive
  absl::string_view memory;           // valid if is_in_memory()
  File* file = nullptr;
  uint64_t position = 0;
  uint64_t length = 0;
  std::shared_ptr<const void> copy = nullptr;  // keeps `memory` alive if the slice is in a file too

  [[nodiscard]] bool is_in_memory() const { return file == nullptr || copy != nullptr; }
  [[nodiscard]] uint64_t size() const { return file == nullptr ? memory.size() : length; }
};

inline uint64_t SizeOf(const std::vector<BufferSlice>& slices) {
  uint64_t size = 0;
  for (const BufferSlice& slice : slices) size += slice.size();
  return size;
}

inline BufferSlice CopyToSlice(absl::string_view bytes) {
  const auto copy = std::make_shared<const std::string>(bytes);
  return {copy, *copy};
}

// A slice keeps its whole buffer alive, but memory limits count only the slice's size. So this function replaces
// `slices` with copies if they use less than half of their buffers. `buffer_bytes` is the total size of those buffers.
// Slices in a file stay unchanged.
inline void ReleaseSparseBuffers(uint64_t buffer_bytes, std::vector<BufferSlice>* slices) {
  if (SizeOf(*slices) >= buffer_bytes / 2) return;
  for (BufferSlice& slice : *slices) {
    if (slice.file == nullptr) slice = CopyToSlice(slice.memory);
  }
}

}  // namespace quorate

#endif  // QUORATE_BASE_BUFFER_SLICE_H_
