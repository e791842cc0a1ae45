// File: broker/batches/compression_workspace.h
//
// Holds the memory that the compression codecs reuse from one batch to the next: an output buffer and zstd's contexts.
// Reuse saves time. A new buffer would have to be zeroed, and copied whenever it grows. A new context would query the
// processor's features, which is slow in a virtual machine.
//
// The process has one pool of workspaces, and any thread may borrow from it. One thread at a time may use a workspace.
#ifndef QUORATE_BROKER_BATCHES_COMPRESSION_WORKSPACE_H_
#define QUORATE_BROKER_BATCHES_COMPRESSION_WORKSPACE_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

struct ZSTD_CCtx_s;
struct ZSTD_DCtx_s;

namespace quorate::wire {

class CompressionWorkspace {
 public:
  // The pool frees a workspace that is larger than kBytesMax, or that would take the pool above kIdleBytesMax.
  static constexpr size_t kBytesMax = 8u << 20;
  static constexpr size_t kIdleBytesMax = 16u << 20;

  struct ReturnToPool {
    void operator()(CompressionWorkspace* used) const;
  };
  using Loan = std::unique_ptr<CompressionWorkspace, ReturnToPool>;

  static Loan Borrow();
  // The size of all workspaces that are waiting in the pool.
  static size_t IdleBytes();

  CompressionWorkspace() = default;
  ~CompressionWorkspace();
  CompressionWorkspace(const CompressionWorkspace&) = delete;
  CompressionWorkspace& operator=(const CompressionWorkspace&) = delete;

  // The buffer still holds the bytes of earlier calls.
  std::string& buffer() { return buffer_; }
  // Each of these methods returns a context that is ready for a new frame, or null if there is no memory for one.
  ZSTD_CCtx_s* ZstdCompressor();
  ZSTD_DCtx_s* ZstdDecompressor(absl::string_view compressed);

 private:
  [[nodiscard]] size_t Bytes() const;

  std::string buffer_;
  ZSTD_CCtx_s* zstd_compressor_ = nullptr;
  ZSTD_DCtx_s* zstd_decompressor_ = nullptr;
  std::optional<int> zstd_window_;             // the window of the last frame that was decompressed, if known
  CompressionWorkspace* next_idle_ = nullptr;  // links the pool's list, so that returning a workspace allocates nothing
};

}  // namespace quorate::wire

#endif  // QUORATE_BROKER_BATCHES_COMPRESSION_WORKSPACE_H_
