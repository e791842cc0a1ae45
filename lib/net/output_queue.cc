#include "net/output_queue.h"

#include <sys/socket.h>
#include <sys/uio.h>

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

namespace quorate::net {
namespace {

constexpr size_t kSlicesPerCall = 64;
// A file that the system can't send is read in parts of this size.
constexpr uint64_t kReadBytes = 256u << 10;

bool WouldBlock(int error) { return error == EAGAIN || error == EWOULDBLOCK; }

absl::Status Broken(int error) { return absl::UnavailableError(absl::StrCat("write: ", std::strerror(error))); }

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

void OutputQueue::Detach() {
  if (std::exchange(detached_, true)) return;
  try {
    for (BufferSlice& slice : slices_) {
      if (slice.file != nullptr) continue;
      const auto copy = std::make_shared<const std::string>(slice.memory);
      slice.memory = *copy;
      slice.owner = copy;
    }
  } catch (const std::bad_alloc&) {
    detached_ = false;
  }
}

void OutputQueue::Clear() {
  memory_bytes_ = 0;
  slices_.clear();
  bytes_ = 0;
}

absl::StatusOr<bool> OutputQueue::WriteTo(int socket) {
  while (!slices_.empty()) {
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
  for (const BufferSlice& slice : slices_) {
    if (slice.file != nullptr || count == parts.size()) break;
    parts[count++] = {const_cast<char*>(slice.memory.data()), slice.memory.size()};
  }
  msghdr message{};
  message.msg_iov = parts.data();
  message.msg_iovlen = count;
  // With MSG_MORE the kernel holds back the last packet until it is full.
  const int flags = MSG_NOSIGNAL | MSG_DONTWAIT | (count < slices_.size() ? platform::MoreToSendFlag() : 0);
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
    // An application's own File has no descriptor, so its next part is read into memory.
    const auto bytes = std::make_shared<std::string>();
    const absl::Status read = slice.file->ReadAt(slice.position, std::min(slice.length, kReadBytes), bytes.get());
    if (!read.ok()) return read;
    if (bytes->empty()) return absl::DataLossError("a file ended before what was to be sent of it");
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
    const ssize_t n = platform::SendFile(socket, file, static_cast<off_t>(slice.position), slice.length);
    if (n > 0) return static_cast<uint64_t>(n);
    if (n == 0) return absl::DataLossError("a file ended before what was to be sent of it");
    if (WouldBlock(errno)) return 0;
    if (errno != EINTR) return Broken(errno);
  }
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
