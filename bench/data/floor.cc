#include "data/floor.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <memory>
#include <thread>
#include <utility>

#include "data/client.h"
#include "data/load.h"
#include "data/rows.h"
#include "wire/big_endian.h"

namespace quorate::bench {
namespace {

constexpr size_t kBlockBytes = 4096;
constexpr size_t kChunkBytes = 8 << 20;
constexpr uint64_t kFloorFileBytes = 256 << 20;

struct alignas(kBlockBytes) Chunk {
  char bytes[kChunkBytes];
};

// An unlinked file, which disappears when the process ends. It uses direct I/O if the file system supports it.
class SyncedFile {
 public:
  explicit SyncedFile(const std::string& folder) {
    std::string path = folder + "/quorate-floor-XXXXXX";
    file_ = ::mkostemp(path.data(), O_CLOEXEC);
    if (file_ < 0) return;
    ::unlink(path.c_str());
    ::fcntl(file_, F_SETFL, O_DIRECT);
  }
  ~SyncedFile() { ::close(file_); }
  SyncedFile(const SyncedFile&) = delete;
  SyncedFile& operator=(const SyncedFile&) = delete;

  absl::Status Write(const Chunk& chunk, size_t bytes, uint64_t position) const {
    errno = ENOSPC;  // a short write means a full disk, but pwrite doesn't set errno for it
    if (::pwrite(file_, chunk.bytes, bytes, static_cast<off_t>(position)) == static_cast<ssize_t>(bytes) &&
        ::fdatasync(file_) == 0) {
      return absl::OkStatus();
    }
    return absl::ErrnoToStatus(errno, "a file in --directory can't be written");
  }

 private:
  int file_ = -1;
};

// Receives one or more whole requests into `chunk`, and sets `count` to the number of requests. Returns the received
// bytes, or an empty view if the connection has closed.
absl::string_view ReceiveRequests(int socket, Chunk& chunk, int* count) {
  const ssize_t got = ::recv(socket, chunk.bytes, kChunkBytes / 2, 0);
  if (got <= 0) return {};
  auto received = static_cast<size_t>(got);
  const auto receive_until = [&](size_t end) {
    if (end <= received) return true;
    const size_t missing = end - received;
    char* const to = chunk.bytes + std::exchange(received, end);
    return end <= kChunkBytes && ::recv(socket, to, missing, MSG_WAITALL) == static_cast<ssize_t>(missing);
  };
  *count = 0;
  for (size_t at = 0; at < received; ++*count) {
    if (!receive_until(at + wire::kFrameLengthBytes)) return {};
    at += wire::kFrameLengthBytes + static_cast<uint32_t>(wire::ReadBigEndian<int32_t>(chunk.bytes + at));
    if (!receive_until(at)) return {};
  }
  return {chunk.bytes, received};
}

struct Floor {
  SyncedFile file;
  std::vector<int> follower_ports;
  std::atomic<uint64_t> written{0};
};

void ServeConnection(int socket, Floor& floor) {
  std::vector<std::unique_ptr<KafkaClient>> followers;
  for (const int port : floor.follower_ports) {
    auto follower = KafkaClient::Connect(port);
    if (!follower.ok()) return;
    followers.push_back(*std::move(follower));
  }
  const wire::RequestHeader header{.api = &wire::ApiOf(wire::ApiKey::kProduce),
                                   .api_version = kProduceVersion,
                                   .correlation_id = 1,
                                   .client_id = {}};
  const std::string response = wire::Join(wire::EncodeResponseFrame(header, wire::ProduceResponse()));
  const std::unique_ptr<Chunk> chunk(new Chunk);  // not zeroed, so that unused pages take no memory
  std::string responses;
  while (true) {
    int count = 0;
    const absl::string_view requests = ReceiveRequests(socket, *chunk, &count);
    if (requests.empty()) return;
    for (const auto& follower : followers) {
      if (!follower->Send(requests).ok()) return;
    }
    const size_t bytes = (requests.size() + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
    if (!floor.file.Write(*chunk, bytes, floor.written.fetch_add(bytes) % (kFloorFileBytes - kChunkBytes)).ok()) return;
    responses.clear();
    for (int i = 0; i < count; ++i) {
      for (const auto& follower : followers) {
        if (!follower->Receive().ok()) return;
      }
      responses += response;
    }
    if (::send(socket, responses.data(), responses.size(), MSG_NOSIGNAL) < 0) return;
  }
}

}  // namespace

absl::StatusOr<double> SyncedSequentialMbPerSecond(const std::string& folder, absl::Duration time, uint64_t bytes_max) {
  const SyncedFile file(folder);
  const auto chunk = std::make_unique<Chunk>();
  std::memcpy(chunk->bytes, Batch(kChunkBytes).data(), kChunkBytes);
  const int64_t began = MonotonicNanos();
  uint64_t bytes = 0;
  for (; bytes < bytes_max && MonotonicNanos() - began < absl::ToInt64Nanoseconds(time); bytes += kChunkBytes) {
    if (absl::Status written = file.Write(*chunk, kChunkBytes, bytes); !written.ok()) return written;
  }
  return static_cast<double>(bytes) * 1e3 / static_cast<double>(MonotonicNanos() - began);
}

absl::Status ServeFloor(const std::string& folder, const std::vector<int>& ports) {
  const std::shared_ptr<Floor> floor(new Floor{SyncedFile(folder), {ports.begin() + 1, ports.end()}});
  for (uint64_t at = 0; at < kFloorFileBytes; at += kChunkBytes) {
    if (absl::Status filled = floor->file.Write(*std::make_unique<Chunk>(), kChunkBytes, at); !filled.ok())
      return filled;
  }
  const int listener = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int on = 1;
  ::setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  ::setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);  // accepted sockets inherit this option
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(ports[0]));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::bind(listener, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(listener, SOMAXCONN) != 0) {
    return absl::ErrnoToStatus(errno, "the floor server can't listen");
  }
  while (true) {
    const int socket = ::accept(listener, nullptr, nullptr);
    if (socket < 0) return absl::ErrnoToStatus(errno, "the floor server can't accept a connection");
    std::thread([socket, floor] {
      ServeConnection(socket, *floor);
      ::close(socket);
    }).detach();
  }
}

}  // namespace quorate::bench
