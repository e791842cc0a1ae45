#include "broker/batches/compression_workspace.h"

#include <zstd.h>

#include <utility>

#include "base/little_endian.h"
#include "base/mutex.h"

namespace quorate::wire {
namespace {

struct WorkspacePool {
  Mutex mutex;
  // The most recently returned workspace is lent first, because it is the most likely to be in the processor's cache.
  CompressionWorkspace* newest QUORATE_GUARDED_BY(mutex) = nullptr;
  size_t bytes QUORATE_GUARDED_BY(mutex) = 0;
};

WorkspacePool& SharedWorkspacePool() {
  static auto* const pool = new WorkspacePool;  // never destroyed, since I/O threads may run during the exit
  return *pool;
}

// Returns the window descriptor of a zstd frame (RFC 8878, 3.1.1.1), or -1 if the frame's window is its whole content.
// Returns nullopt unless `compressed` is exactly one standard frame.
std::optional<int> ZstdWindowOf(absl::string_view compressed) {
  constexpr size_t kFlagsAt = 4;
  constexpr size_t kWindowAt = 5;
  constexpr int kSingleSegmentFlag = 0x20;
  if (compressed.size() <= kWindowAt || ReadLittleEndian<uint32_t>(compressed.data()) != ZSTD_MAGICNUMBER ||
      ZSTD_findFrameCompressedSize(compressed.data(), compressed.size()) != compressed.size()) {
    return std::nullopt;
  }
  return (compressed[kFlagsAt] & kSingleSegmentFlag) != 0 ? -1 : static_cast<uint8_t>(compressed[kWindowAt]);
}

}  // namespace

CompressionWorkspace::Loan CompressionWorkspace::Borrow() {
  WorkspacePool& pool = SharedWorkspacePool();
  const MutexLock lock(pool.mutex);
  if (pool.newest == nullptr) return Loan(new CompressionWorkspace);
  pool.bytes -= pool.newest->Bytes();
  return Loan(std::exchange(pool.newest, pool.newest->next_idle_));
}

void CompressionWorkspace::ReturnToPool::operator()(CompressionWorkspace* used) const {
  std::unique_ptr<CompressionWorkspace> workspace(
      used);  // declared before `lock`, so that it is freed after the unlock
  const size_t bytes = workspace->Bytes();
  WorkspacePool& pool = SharedWorkspacePool();
  const MutexLock lock(pool.mutex);
  if (bytes > kBytesMax || pool.bytes + bytes > kIdleBytesMax) return;
  pool.bytes += bytes;
  workspace->next_idle_ = pool.newest;
  pool.newest = workspace.release();
}

size_t CompressionWorkspace::IdleBytes() {
  WorkspacePool& pool = SharedWorkspacePool();
  const MutexLock lock(pool.mutex);
  return pool.bytes;
}

CompressionWorkspace::~CompressionWorkspace() {
  ZSTD_freeCCtx(zstd_compressor_);
  ZSTD_freeDCtx(zstd_decompressor_);
}

ZSTD_CCtx* CompressionWorkspace::ZstdCompressor() {
  if (zstd_compressor_ == nullptr) zstd_compressor_ = ZSTD_createCCtx();
  return zstd_compressor_;  // ZSTD_compressCCtx resets the context itself
}

ZSTD_DCtx* CompressionWorkspace::ZstdDecompressor(absl::string_view compressed) {
  // A zstd context keeps the largest window that it has needed. A reused context could therefore accept a frame that
  // refers to bytes beyond the frame's own window, although consumers can't read that frame. So only frames with equal
  // windows share a context.
  const std::optional<int> window = ZstdWindowOf(compressed);
  if (!window.has_value() || window != zstd_window_) ZSTD_freeDCtx(std::exchange(zstd_decompressor_, nullptr));
  zstd_window_ = window;
  if (zstd_decompressor_ == nullptr) zstd_decompressor_ = ZSTD_createDCtx();
  // The last call may have stopped in the middle of a malformed or oversized frame.
  if (zstd_decompressor_ != nullptr) ZSTD_DCtx_reset(zstd_decompressor_, ZSTD_reset_session_only);
  return zstd_decompressor_;
}

size_t CompressionWorkspace::Bytes() const {
  return sizeof(*this) + buffer_.capacity() + ZSTD_sizeof_CCtx(zstd_compressor_) + ZSTD_sizeof_DCtx(zstd_decompressor_);
}

}  // namespace quorate::wire
