#include "net/output_queue.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <new>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/platform.h"
#include "net/tls_session.h"

namespace quorate::net {
namespace {

constexpr size_t kSlicesPerCall = 64;
// If sendfile can't be used for a file, the queue reads the file in parts of this size.
constexpr uint64_t kReadBytes = 256u << 10;
// The queue encrypts at most this many bytes at once. So if the peer stops reading, the queue holds up to this much
// ciphertext in addition to its unencrypted slices.
constexpr size_t kTlsBatchBytes = 8 * TlsSession::kRecordBytes;

bool WouldBlock(int error) { return error == EAGAIN || error == EWOULDBLOCK; }

absl::Status Broken(int error) { return absl::UnavailableError(absl::StrCat("write: ", std::strerror(error))); }

absl::StatusOr<size_t> SendSome(int socket, absl::string_view bytes, bool more_follows) {
  const int flags = MSG_NOSIGNAL | MSG_DONTWAIT | (more_follows ? platform::MoreToSendFlag() : 0);
  while (true) {
    const ssize_t n = ::send(socket, bytes.data(), bytes.size(), flags);
    if (n >= 0) return static_cast<size_t>(n);
    if (WouldBlock(errno)) return 0;
    if (errno != EINTR) return Broken(errno);
  }
}

bool IsDeleted(const File& file) {
  struct stat status {};
  return file.descriptor() >= 0 && ::fstat(file.descriptor(), &status) == 0 && status.st_nlink == 0;
}

// Reads the first `size` bytes of a file-backed slice.
absl::Status ReadStartOf(const BufferSlice& slice, size_t size, char* into) {
  const int file = slice.file->descriptor();
  size_t done = 0;
  if (file < 0) {
    std::string bytes;
    if (absl::Status read = slice.file->ReadAt(slice.position, size, &bytes); !read.ok()) return read;
    done = bytes.copy(into, size);
  }
  while (file >= 0 && done < size) {
    const ssize_t n = ::pread(file, into + done, size - done, static_cast<off_t>(slice.position + done));
    if (n == 0) break;
    if (n > 0) done += static_cast<size_t>(n);
    if (n < 0 && errno != EINTR) return absl::DataLossError(absl::StrCat("pread: ", std::strerror(errno)));
  }
  return done == size ? absl::OkStatus() : absl::DataLossError("a file is shorter than the range to send");
}

}  // namespace

void OutputQueue::Add(std::vector<BufferSlice> slices) {
  for (BufferSlice& slice : slices) {
    if (slice.size() == 0) continue;
    bytes_ += slice.size();
    if (slice.file == nullptr) memory_bytes_ += slice.size();
    detached_ = false;
    slices_.push_back(std::move(slice));
  }
}

bool OutputQueue::Detach() {
  if (std::exchange(detached_, true)) return true;
  try {
    for (BufferSlice& slice : slices_) {
      if (slice.file == nullptr) slice = CopyToSlice(slice.memory);
    }
  } catch (const std::bad_alloc&) {
    detached_ = false;
  }
  return detached_;
}

bool OutputQueue::HoldsDeletedFile() const {
  return std::any_of(slices_.begin(), slices_.end(),
                     [](const BufferSlice& slice) { return slice.file != nullptr && IsDeleted(*slice.file); });
}

void OutputQueue::Clear() {
  memory_bytes_ = 0;
  slices_.clear();
  std::string().swap(encrypted_);
  encrypted_written_ = 0;
  bytes_ = 0;
}

absl::StatusOr<bool> OutputQueue::WriteTo(int socket, TlsSession* tls) {
  if (tls != nullptr) return WriteEncrypted(socket, tls);
  for (const uint64_t before = bytes_; !slices_.empty();) {
    if (before - bytes_ >= kTurnBytes) return false;
    absl::StatusOr<uint64_t> written = slices_.front().file == nullptr ? WriteMemory(socket) : SendFile(socket);
    if (!written.ok()) return written.status();
    if (*written == 0) return false;
    Drop(*written);
  }
  return true;
}

absl::StatusOr<uint64_t> OutputQueue::WriteMemory(int socket) {
  std::array<iovec, kSlicesPerCall> parts;
  size_t count = 0;
  size_t total = 0;
  for (const BufferSlice& slice : slices_) {
    if (slice.file != nullptr || count == parts.size() || total == kTurnBytes) break;
    const size_t size = std::min<size_t>(slice.memory.size(), kTurnBytes - total);
    parts[count++] = {const_cast<char*>(slice.memory.data()), size};
    total += size;
  }
  msghdr message{};
  message.msg_iov = parts.data();
  message.msg_iovlen = count;
  // If more output follows, set MSG_MORE. The kernel then waits for that output instead of sending a partly filled
  // packet.
  const int flags = MSG_NOSIGNAL | MSG_DONTWAIT | (total < bytes_ ? platform::MoreToSendFlag() : 0);
  while (true) {
    const ssize_t n = ::sendmsg(socket, &message, flags);
    if (n >= 0) return static_cast<uint64_t>(n);
    if (WouldBlock(errno)) return 0;
    if (errno != EINTR) return Broken(errno);
  }
}

absl::StatusOr<uint64_t> OutputQueue::SendFile(int socket) {
  BufferSlice& slice = slices_.front();
  const int file = slice.file->descriptor();
  if (file < 0 || !platform::HasSendFile()) {
    // sendfile is unavailable, or the application's own File class has no descriptor. Read the next part into memory
    // and send it from there.
    const auto bytes = std::make_shared<std::string>();
    const absl::Status read = slice.file->ReadAt(slice.position, std::min(slice.length, kReadBytes), bytes.get());
    if (!read.ok()) return read;
    if (bytes->empty()) return absl::DataLossError("a file is shorter than the range to send");
    slice.position += bytes->size();
    slice.length -= bytes->size();
    if (slice.length == 0) slices_.pop_front();
    BufferSlice memory;
    memory.memory = *bytes;
    memory.owner = bytes;
    memory_bytes_ += bytes->size();
    slices_.push_front(std::move(memory));
    return WriteMemory(socket);
  }
  while (true) {
    const ssize_t n =
        platform::SendFile(socket, file, static_cast<off_t>(slice.position), std::min(slice.length, kTurnBytes));
    if (n > 0) return static_cast<uint64_t>(n);
    if (n == 0) return absl::DataLossError("a file is shorter than the range to send");
    if (WouldBlock(errno)) return 0;
    if (errno != EINTR) return Broken(errno);
  }
}

absl::StatusOr<bool> OutputQueue::WriteEncrypted(int socket, TlsSession* tls) {
  if (!encrypted_.empty()) {
    const absl::string_view rest = absl::string_view(encrypted_).substr(encrypted_written_);
    const absl::StatusOr<size_t> written = SendSome(socket, rest, !slices_.empty());
    if (!written.ok()) return written.status();
    encrypted_written_ += *written;
    if (*written < rest.size()) return false;
    std::string().swap(encrypted_);
    encrypted_written_ = 0;
  }
  try {
    for (const uint64_t before = bytes_; !slices_.empty();) {
      if (before - bytes_ >= kTurnBytes) return false;
      const absl::StatusOr<absl::string_view> records = EncryptBatch(tls);
      if (!records.ok()) return records.status();
      const absl::StatusOr<size_t> written = SendSome(socket, *records, !slices_.empty());
      if (!written.ok()) return written.status();
      if (*written == records->size()) continue;
      encrypted_ = std::string(records->substr(*written));
      return false;
    }
  } catch (const std::bad_alloc&) {
    return absl::ResourceExhaustedError("there is no memory for encrypted output");
  }
  return true;
}

absl::StatusOr<absl::string_view> OutputQueue::EncryptBatch(TlsSession* tls) {
  thread_local std::vector<char> from_files;
  std::array<absl::string_view, 4 * kSlicesPerCall> parts;
  size_t count = 0;
  size_t total = 0;
  for (const BufferSlice& slice : slices_) {
    if (count == parts.size() || total == kTlsBatchBytes) break;
    const size_t size = std::min<uint64_t>(slice.size(), kTlsBatchBytes - total);
    if (slice.file == nullptr) {
      parts[count++] = slice.memory.substr(0, size);
    } else {
      from_files.resize(kTlsBatchBytes);
      if (absl::Status read = ReadStartOf(slice, size, from_files.data() + total); !read.ok()) return read;
      parts[count++] = {from_files.data() + total, size};
    }
    total += size;
  }
  absl::StatusOr<absl::string_view> records = tls->Encrypt({parts.data(), count});
  Drop(total);
  return records;
}

void OutputQueue::Drop(uint64_t written) {
  QUORATE_INVARIANT(written <= bytes_, "written=", written, " of=", bytes_);
  bytes_ -= written;
  while (written > 0) {
    if (!QUORATE_INVARIANT(!slices_.empty(), "written=", written)) return;
    BufferSlice& slice = slices_.front();
    if (slice.file == nullptr) memory_bytes_ -= std::min(written, slice.size());
    if (written >= slice.size()) {
      written -= slice.size();
      slices_.pop_front();
    } else if (slice.file == nullptr) {
      slice.memory.remove_prefix(written);
      return;
    } else {
      slice.position += written;
      slice.length -= written;
      return;
    }
  }
}

}  // namespace quorate::net
