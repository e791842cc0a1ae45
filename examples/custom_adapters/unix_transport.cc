// One thread owns all sockets. The other threads hand it commands, so no lock is held while the handler runs.
// PeerCodec makes and checks the frames, and this file only moves them.
#include "unix_transport.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <list>
#include <map>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "quorate/limits.h"
#include "quorate/peer_codec.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace custom {
namespace {

namespace q = quorate;

constexpr int kRetryMillis = 50;
constexpr absl::Duration kIntroductionTimeout = absl::Seconds(2);

// Returns a non-blocking socket on which `use` (bind or connect) has succeeded, or -1.
int OpenSocket(const std::string& path, int (*use)(int, const sockaddr*, socklen_t)) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (path.empty() || path.size() >= sizeof(address.sun_path)) return errno = EINVAL, -1;
  path.copy(address.sun_path, path.size());
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0 || use(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0) return fd;
  const int error = errno;
  ::close(fd);
  return errno = error, -1;
}

// Frames on a socket, each behind its length. Both ends are on one machine, so they agree on the byte order.
struct Connection {
  Connection(int socket, q::PeerCodec fresh, std::optional<q::NodeId> peer) : fd(socket), codec(fresh), dialed(peer) {}
  ~Connection() { ::close(fd); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  void Write(const std::string& frame) {
    const auto length = static_cast<uint32_t>(frame.size());
    broken |= out.size() + length > q::limits::kPeerSendQueueBytesMax;  // the peer doesn't read
    if (!broken) out.append(reinterpret_cast<const char*>(&length), sizeof(length)).append(frame);
  }
  void Flush() {
    if (broken || out.empty()) return;
    const ssize_t sent = ::send(fd, out.data(), out.size(), MSG_NOSIGNAL);
    if (sent >= 0) out.erase(0, static_cast<size_t>(sent));
    broken = sent < 0 && errno != EAGAIN;
  }
  // Returns the frames that are complete now.
  std::vector<std::string> Read() {
    char buffer[65536];
    const ssize_t got = ::recv(fd, buffer, sizeof(buffer), 0);
    if (got > 0) in.append(buffer, static_cast<size_t>(got));
    broken |= got == 0 || (got < 0 && errno != EAGAIN);
    std::vector<std::string> frames;
    size_t used = 0;
    for (uint32_t length = 0; in.size() - used >= sizeof(length); used += sizeof(length) + length) {
      std::memcpy(&length, in.data() + used, sizeof(length));
      broken |= length > q::limits::kPeerMessageBytesMax;
      if (in.size() - used - sizeof(length) < length) break;
      frames.push_back(in.substr(used + sizeof(length), length));
    }
    in.erase(0, used);
    return frames;
  }

  const int fd;
  q::PeerCodec codec;
  const std::optional<q::NodeId> dialed;  // nullopt: the peer opened it
  const q::Instant opened = q::SystemClock()->Now();
  std::optional<q::ReplicaKey> remote;  // once it is introduced
  uint64_t last_message = 0;            // the number of the newest message that came on it
  std::string in, out;
  bool broken = false;
};

class UnixTransport final : public q::Transport {
 public:
  UnixTransport(std::string directory, std::optional<q::Endpoint> self)
      : directory_(std::move(directory)), self_(std::move(self)) {}
  ~UnixTransport() override {
    Stop();
    ::close(wake_);
  }

  // PeerCodec carries every field.

  absl::Status Start(const q::TransportIdentity& identity, q::PeerHandler* handler) override {
    const std::lock_guard<std::mutex> lock(life_);
    if (std::exchange(used_, true)) return absl::FailedPreconditionError("a transport starts only once");
    if (wake_ < 0) return absl::ResourceExhaustedError("no file descriptor is left");
    if (self_.has_value()) {
      if (absl::Status listening = Listen(PathOf(*self_)); !listening.ok()) return listening;
    }
    identity_ = identity;
    handler_ = handler;
    thread_ = std::thread([this] { Run(); });
    return absl::OkStatus();
  }

  void SetPeer(q::NodeId id, const q::Endpoint& endpoint) override {
    Post([this, id, path = PathOf(endpoint)] {
      Peer& peer = peers_[id];
      if (std::exchange(peer.path, path) != path && peer.connection != nullptr) peer.connection->broken = true;
    });
  }

  void ForgetPeer(q::NodeId id) override {
    Post([this, id] {
      const auto peer = peers_.extract(id);
      if (peer && peer.mapped().connection != nullptr) peer.mapped().connection->broken = true;
    });
  }

  void Send(q::Message message) override {
    Post([this, message = std::move(message)]() mutable {
      Connection* connection = RouteOf(message);
      if (connection == nullptr) return;
      const absl::StatusOr<std::string> frame = connection->codec.Encode(std::move(message));
      if (frame.ok()) connection->Write(*frame);
    });
  }

  void Stop() override {
    const std::lock_guard<std::mutex> life(life_);
    used_ = true;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      stopped_ = true;
    }
    ::eventfd_write(wake_, 1);
    if (thread_.joinable()) thread_.join();
    if (listener_ >= 0) {
      ::unlink(PathOf(*self_).c_str());
      ::close(std::exchange(listener_, -1));
    }
    connections_.clear();
  }

 private:
  struct Peer {
    std::string path;
    Connection* connection = nullptr;
    q::Instant next_attempt;
    bool loss_reported = false;
  };

  // Endpoints come from peers too, so none may lead out of the directory.
  [[nodiscard]] std::string PathOf(const q::Endpoint& endpoint) const {
    return endpoint.host.find('/') == std::string::npos ? directory_ + "/" + endpoint.Address() : "";
  }

  absl::Status Listen(const std::string& path) {
    // A crashed process leaves its socket behind, and nobody answers there.
    const int probe = OpenSocket(path, ::connect);
    if (probe >= 0) ::close(probe);
    if (probe < 0 && errno == ECONNREFUSED) ::unlink(path.c_str());
    listener_ = OpenSocket(path, ::bind);
    if (listener_ >= 0 && ::listen(listener_, SOMAXCONN) == 0) return absl::OkStatus();
    const int error = errno;
    return q::MakeError(error == EADDRINUSE ? q::Reason::kInUse : q::Reason::kInvalidArgument, q::Outcome::kNotApplied,
                        "can't listen at '" + path + "': " + std::strerror(error));
  }

  void Post(q::Task command) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (stopped_) return;
    commands_.push_back(std::move(command));
    if (commands_.size() == 1) ::eventfd_write(wake_, 1);
  }

  // Returns false once the transport is stopped.
  bool RunCommands() {
    eventfd_t count = 0;
    ::eventfd_read(wake_, &count);
    std::unique_lock<std::mutex> lock(mutex_);
    std::vector<q::Task> commands = std::exchange(commands_, {});
    const bool stopped = stopped_;
    lock.unlock();
    for (q::Task& command : commands) std::move(command)();
    for (Connection& connection : connections_) connection.Flush();
    return !stopped;
  }

  void Run() {
    for (bool accepting = true;;) {
      std::vector<pollfd> watched = {{wake_, POLLIN, 0}, {accepting ? listener_ : -1, POLLIN, 0}};
      for (const Connection& each : connections_) {
        watched.push_back({each.fd, static_cast<int16_t>(each.out.empty() ? POLLIN : POLLIN | POLLOUT), 0});
      }
      ::poll(watched.data(), watched.size(), kRetryMillis);
      if (!RunCommands()) return;
      size_t index = 2;
      for (Connection& each : connections_) {
        if (watched[index++].revents == 0 || each.broken) continue;
        for (std::string& frame : each.Read()) OnFrame(each, std::move(frame));
      }
      accepting = watched[1].revents == 0 || Accept();  // without descriptors, the listener rests for a round
      const q::Instant now = q::SystemClock()->Now();
      CloseBroken(now);
      Dial(now);
    }
  }

  bool Accept() {
    if (connections_.size() >= static_cast<size_t>(q::limits::kConnectionsMax)) return false;
    const int fd = ::accept4(listener_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) connections_.emplace_back(fd, q::PeerCodec::Incoming(identity_), std::nullopt);
    return fd >= 0;
  }

  void Dial(q::Instant now) {
    for (auto& [id, peer] : peers_) {
      if (peer.connection != nullptr || now < peer.next_attempt) continue;
      peer.next_attempt = now + absl::Milliseconds(kRetryMillis);
      const int fd = OpenSocket(peer.path, ::connect);
      if (fd < 0) {
        ReportLoss(id, peer);
        continue;
      }
      peer.connection = &connections_.emplace_back(fd, q::PeerCodec::Outgoing(identity_, id), id);
      peer.connection->Write(peer.connection->codec.EncodeIntroduction());
    }
  }

  void OnFrame(Connection& connection, std::string frame) {
    if (connection.broken) return;
    if (connection.remote.has_value()) {
      absl::StatusOr<q::Message> message = connection.codec.Decode(q::Bytes::FromString(std::move(frame)));
      if (!message.ok()) return;
      connection.last_message = ++messages_;
      return handler_->OnMessage(*std::move(message));
    }
    const absl::StatusOr<q::PeerIntroduction> who = connection.codec.DecodeIntroduction(frame);
    connection.broken = !who.ok() || !handler_->OnIntroduction(*who).ok();
    if (connection.broken) return;
    connection.remote = who->peer;
    if (!connection.dialed.has_value()) return connection.Write(connection.codec.EncodeIntroduction());
    peers_.at(*connection.dialed).loss_reported = false;
    handler_->OnPeerConnected(*connection.dialed);
  }

  void CloseBroken(q::Instant now) {
    for (Connection& each : connections_) each.broken |= !each.remote && now - each.opened > kIntroductionTimeout;
    for (auto& [id, peer] : peers_) {
      if (peer.connection == nullptr || !peer.connection->broken) continue;
      peer.connection = nullptr;
      ReportLoss(id, peer);
    }
    connections_.remove_if([](const Connection& each) { return each.broken; });
  }

  void ReportLoss(q::NodeId id, Peer& peer) {
    if (!std::exchange(peer.loss_reported, true)) handler_->OnPeerDisconnected(id);
  }

  // A request takes the connection that we opened. A response takes the one on which that replica asked last.
  // Its key may lack the directory, so == wouldn't find it.
  Connection* RouteOf(const q::Message& message) {
    if (!message.IsResponse()) {
      const auto peer = peers_.find(message.to.id);
      return peer == peers_.end() ? nullptr : peer->second.connection;
    }
    Connection* newest = nullptr;
    for (Connection& each : connections_) {
      if (each.dialed.has_value() || each.last_message == 0 || !each.remote->Matches(message.to)) continue;
      if (newest == nullptr || each.last_message > newest->last_message) newest = &each;
    }
    return newest;
  }

  const std::string directory_;
  const std::optional<q::Endpoint> self_;
  const int wake_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);

  std::mutex life_;    // held by Start and Stop
  bool used_ = false;  // guarded by life_
  std::thread thread_;
  std::mutex mutex_;
  std::vector<q::Task> commands_;  // guarded by mutex_
  bool stopped_ = false;           // guarded by mutex_

  // While the thread runs, only it uses these.
  q::TransportIdentity identity_;
  q::PeerHandler* handler_ = nullptr;
  int listener_ = -1;
  std::list<Connection> connections_;
  std::map<q::NodeId, Peer> peers_;
  uint64_t messages_ = 0;
};

}  // namespace

std::unique_ptr<q::Transport> NewUnixTransport(std::string directory, std::optional<q::Endpoint> self) {
  return std::make_unique<UnixTransport>(std::move(directory), std::move(self));
}

}  // namespace custom
