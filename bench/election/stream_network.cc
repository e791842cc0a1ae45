// Listens at the members' advertised ports, and delays the bytes of each connection. That needs no privilege. But TCP
// itself sees only loopback, so there is no slow start and no loss.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <list>
#include <thread>

#include "member_trace.h"
#include "network.h"
#include "posix.h"

namespace quorate::bench {
namespace {

// One socket of a relayed connection, and the bytes from it that are on their way to the other.
struct RelayedEnd {
  OwnedFd socket;
  LinkQueue queue;
  std::deque<std::pair<int64_t, std::string>> flying;  // with their arrival; an empty piece ends the connection
  size_t flying_bytes = 0;
  int64_t opens_at = 0;
  bool ended = false;
};

sockaddr_in LoopbackAt(int port) { return {AF_INET, htons(static_cast<uint16_t>(port)), {htonl(INADDR_LOOPBACK)}, {}}; }

OwnedFd NewRelaySocket() {
  OwnedFd fd(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int on = 1;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  setsockopt(fd.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));  // accepted sockets inherit it
  return fd;
}

class StreamNetwork final : public Network {
 public:
  StreamNetwork(const LinkShape& shape, std::vector<RelayedPort> ports) : shape_(shape), ports_(std::move(ports)) {}
  ~StreamNetwork() override {
    stop_ = true;
    if (relay_.joinable()) relay_.join();
  }

  absl::Status Start() {
    for (const RelayedPort& port : ports_) {
      const int fd = listeners_.emplace_back(NewRelaySocket()).get();
      const sockaddr_in address = LoopbackAt(port.advertised);
      if (bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0 || listen(fd, 128) != 0) {
        return absl::ErrnoToStatus(errno, "the relay can't listen");
      }
    }
    relay_ = std::thread([this] {
      while (!stop_) Turn();
    });
    return absl::OkStatus();
  }

 private:
  void Accept(size_t listener) {
    OwnedFd accepted(accept4(listeners_[listener].get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!accepted.is_open()) return;
    auto& [client, server] = connections_.emplace_back();
    client.socket = std::move(accepted);
    server.socket = NewRelaySocket();
    // TCP's handshake takes a round trip, and so does a refusal, which the first read reports.
    client.opens_at = NowNanos() + static_cast<int64_t>(shape_.round_trip_ms * 1e6);
    server.opens_at = NowNanos() + static_cast<int64_t>(shape_.round_trip_ms * 1e6 / 2);
    const sockaddr_in address = LoopbackAt(ports_[listener].bound);
    (void)!connect(server.socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address));
  }

  void Receive(RelayedEnd& from) const {
    char buffer[64 * 1024];
    // A piece takes about 2 ms, so that a large message arrives bit by bit.
    const size_t piece = std::clamp<size_t>(static_cast<size_t>(shape_.mbit * 250), 1500, sizeof(buffer));
    const ssize_t got = read(from.socket.get(), buffer, shape_.mbit > 0 ? piece : sizeof(buffer));
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    from.ended = got <= 0;
    const size_t bytes = from.ended ? 0 : static_cast<size_t>(got);
    from.flying.emplace_back(from.queue.Send(shape_, NowNanos(), bytes), std::string(buffer, bytes));
    from.flying_bytes += bytes;
  }

  // Returns false when the connection is over.
  static bool Deliver(RelayedEnd& from, const RelayedEnd& to) {
    while (!from.flying.empty() && from.flying.front().first <= NowNanos()) {
      std::string& piece = from.flying.front().second;
      if (piece.empty()) return false;
      const ssize_t sent = send(to.socket.get(), piece.data(), piece.size(), MSG_NOSIGNAL);
      if (sent < 0 && (errno == EAGAIN || errno == EINTR)) break;
      // A broken socket swallows the piece, because the news of its end must travel first.
      const size_t gone = sent < 0 ? piece.size() : static_cast<size_t>(sent);
      from.flying_bytes -= gone;
      if (piece.erase(0, gone).empty()) from.flying.pop_front();
    }
    return true;
  }

  void Turn() {
    constexpr size_t kFlyingBytesMax = 8u << 20;  // like TCP's largest window
    const int64_t now = NowNanos();
    int64_t wake = INT64_MAX;
    std::vector<pollfd> polled;
    std::vector<RelayedEnd*> readers;
    const auto poll_from = [&](int64_t when, const OwnedFd& fd, RelayedEnd* reader) {
      if (when > now) {
        wake = std::min(wake, when);
        return;
      }
      polled.push_back({fd.get(), static_cast<short>(reader != nullptr ? POLLIN : POLLOUT), 0});
      readers.push_back(reader);
    };
    const auto watch = [&](RelayedEnd& from, const RelayedEnd& to) {
      if (!from.flying.empty()) poll_from(from.flying.front().first, to.socket, nullptr);
      if (from.ended || from.flying_bytes >= kFlyingBytesMax) return;
      poll_from(std::max(from.opens_at, from.queue.full_until()), from.socket, &from);
    };
    for (auto& ends : connections_) {
      watch(ends.first, ends.second);
      watch(ends.second, ends.first);
    }
    for (const OwnedFd& listener : listeners_) polled.push_back({listener.get(), POLLIN, 0});
    PollUntil(polled, wake);
    for (size_t i = 0; i < polled.size(); ++i) {
      if (polled[i].revents == 0) continue;
      if (i >= readers.size()) {
        Accept(i - readers.size());
      } else if (readers[i] != nullptr) {
        Receive(*readers[i]);
      }
    }
    connections_.remove_if(
        [](auto& ends) { return !Deliver(ends.first, ends.second) || !Deliver(ends.second, ends.first); });
  }

  const LinkShape shape_;
  const std::vector<RelayedPort> ports_;
  std::vector<OwnedFd> listeners_;
  std::list<std::pair<RelayedEnd, RelayedEnd>> connections_;
  std::atomic<bool> stop_{false};
  std::thread relay_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Network>> NewStreamNetwork(const LinkShape& shape,
                                                          const std::vector<RelayedPort>& ports) {
  auto network = std::make_unique<StreamNetwork>(shape, ports);
  if (absl::Status started = network->Start(); !started.ok()) return started;
  return network;
}

}  // namespace quorate::bench
