// File: net/output_queue.h
//
// Queues a socket's unwritten output as BufferSlices, each of which is a range of memory or of a file. In-memory slices
// are gathered into one system call. File-backed slices go out through sendfile, without a copy in this process. With
// TLS, both kinds are encrypted in batches of TLS records. The next batch is encrypted only after the socket has
// accepted the previous batch.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_NET_OUTPUT_QUEUE_H_
#define QUORATE_NET_OUTPUT_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/buffer_slice.h"

namespace quorate::net {

class TlsSession;

class OutputQueue {
 public:
  // The approximate byte limit of one WriteTo call. If the peer reads fast, the socket's buffer never fills. Without
  // this limit, one large response would then hold up the thread's other connections.
  static constexpr uint64_t kTurnBytes = 1u << 20;

  void Add(std::vector<BufferSlice> slices);
  // Writes as much as the socket takes without blocking, but stops after about kTurnBytes. Returns true when everything
  // is written. After an error of the connection or of a file, the queue is unusable.
  absl::StatusOr<bool> WriteTo(int socket, TlsSession* tls = nullptr);

  // Returns the number of unwritten bytes, including bytes that are already encrypted.
  [[nodiscard]] uint64_t bytes() const { return bytes_ + encrypted_.size() - encrypted_written_; }
  // The part of bytes() that lies in memory.
  [[nodiscard]] uint64_t memory_bytes() const { return memory_bytes_ + encrypted_.size(); }
  // Replaces the in-memory slices with copies. A small slice may point into a large buffer, and would keep that whole
  // buffer allocated. After this call, the queue holds at most memory_bytes() of memory. Returns false if there was no
  // memory for the copies.
  bool Detach();
  // Whether a slice keeps a deleted file open. The disk space of such a file isn't freed until the slice is dropped.
  [[nodiscard]] bool HoldsDeletedFile() const;
  void Clear();

 private:
  // WriteMemory and SendFile return how many bytes they wrote, or 0 if the socket's buffer is full.
  absl::StatusOr<uint64_t> WriteMemory(int socket);
  absl::StatusOr<uint64_t> SendFile(int socket);
  absl::StatusOr<bool> WriteEncrypted(int socket, TlsSession* tls);
  // Removes the next batch from the slices, and returns it encrypted.
  absl::StatusOr<absl::string_view> EncryptBatch(TlsSession* tls);
  void Drop(uint64_t written);

  std::deque<BufferSlice> slices_;
  uint64_t bytes_ = 0;
  uint64_t memory_bytes_ = 0;
  bool detached_ = true;
  std::string encrypted_;  // the encrypted bytes that were left over when the socket's buffer filled up
  size_t encrypted_written_ = 0;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_OUTPUT_QUEUE_H_
