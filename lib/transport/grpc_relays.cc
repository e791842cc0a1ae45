#include "transport/grpc_relays.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/platform.h"
#include "base/utf8.h"
#include "net/connection_registry.h"
#include "net/monotonic.h"
#include "net/relay.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::transport {
namespace {

// RFC 9113, sections 4.1, 6.2 and 6.10.
constexpr size_t kHttp2FrameHeaderBytes = 9;
constexpr uint8_t kHeadersFrame = 1;
constexpr uint8_t kContinuationFrame = 9;
constexpr uint8_t kEndHeadersFlag = 4;
// The relay closes a connection whose header block exceeds this size. The limit is well above gRPC's own metadata
// limit. So if a header is only slightly too large, gRPC fails that one call, and the connection stays open.
constexpr size_t kHeaderBlockBytesMax = 4 * limits::kRpcMetadataBytesMax;
constexpr int kDescriptorsPerRelay = 3;
constexpr int kRelaysMin = 16;
constexpr absl::string_view kRelayScheme = "unix-abstract:";

std::string GrpcAddressOf(absl::string_view peer) {
  return absl::StrCat(absl::StartsWith(peer, "[") ? "ipv6:" : "ipv4:", peer);
}

// Binds the socket to a name in Linux's abstract namespace. Other processes can see such a name. But they can't connect
// to it, because the socket is already connected and doesn't listen.
bool NameSocket(int socket, const std::string& name) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  name.copy(address.sun_path + 1, sizeof(address.sun_path) - 1);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  return ::bind(socket, reinterpret_cast<const sockaddr*>(&address), size) == 0;
}

}  // namespace

absl::Status HeaderLimit::Feed(absl::string_view bytes) {
  while (bytes.size() > skip_) {
    bytes.remove_prefix(std::exchange(skip_, 0));
    const absl::string_view part = bytes.substr(0, kHttp2FrameHeaderBytes - frame_header_.size());
    frame_header_.append(part.data(), part.size());
    bytes.remove_prefix(part.size());
    if (frame_header_.size() < kHttp2FrameHeaderBytes) break;
    const auto byte = [this](size_t i) { return static_cast<size_t>(static_cast<uint8_t>(frame_header_[i])); };
    skip_ = byte(0) << 16 | byte(1) << 8 | byte(2);
    if (byte(3) == kHeadersFrame || byte(3) == kContinuationFrame) {
      block_bytes_ += kHttp2FrameHeaderBytes + skip_;
      if (block_bytes_ > bytes_max_) {
        return absl::InvalidArgumentError(absl::StrCat("an HTTP/2 header is longer than ", bytes_max_, " bytes"));
      }
      if ((byte(4) & kEndHeadersFlag) != 0) block_bytes_ = 0;
    }
    frame_header_.clear();
  }
  skip_ -= bytes.size();
  return absl::OkStatus();
}

int GrpcRelays::CountFor(int descriptors) { return std::max(descriptors / kDescriptorsPerRelay, kRelaysMin); }

bool GrpcRelays::IsRelay(absl::string_view peer) { return absl::StartsWith(peer, kRelayScheme); }

std::optional<int> GrpcRelays::Add(net::Connection connection) {
  const absl::StatusOr<int> added = TryAdd(&connection);
  if (added.ok()) return *added;
  ::close(connection.fd);
  Log("too_many_connections", connection.peer, added.status());
  return std::nullopt;
}

absl::StatusOr<int> GrpcRelays::TryAdd(net::Connection* connection) {
  const MutexLock lock(mutex_);
  if (thread_ == nullptr) {
    absl::StatusOr<std::unique_ptr<net::IoThread>> thread = net::IoThread::Start("quorate-relay");
    if (!thread.ok()) return thread.status();
    thread_ = *std::move(thread);
  }
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) {
    return absl::ResourceExhaustedError(absl::StrCat("socketpair: ", std::strerror(errno)));
  }
  // The counter makes the name unique within this object, and the random part makes it unique on this machine.
  const std::string name = absl::StrCat("quorate-", ++added_, "-", absl::Hex(platform::Entropy()));
  if (!NameSocket(ends[0], name)) {
    const absl::Status failed = absl::ResourceExhaustedError(absl::StrCat("bind: ", std::strerror(errno)));
    ::close(ends[0]);
    ::close(ends[1]);
    return failed;
  }
  const std::string key = absl::StrCat(kRelayScheme, name);
  Entry& entry = entries_[key];
  entry.caller = {GrpcAddressOf(connection->peer), connection->tls == nullptr ? "" : connection->principal,
                  connection->overflow};
  net::RelayCallbacks callbacks;
  callbacks.inspect = [limit = HeaderLimit(kHeaderBlockBytesMax)](absl::string_view bytes) mutable {
    return limit.Feed(bytes);
  };
  callbacks.on_closed = [this, key, peer = connection->peer](const absl::Status& why) {
    if (absl::IsInvalidArgument(why)) Log("header_too_long", peer, why);
    const MutexLock closing(mutex_);
    entries_.erase(key);
  };
  entry.relay = net::Relay::Start(thread_.get(), std::move(*connection), ends[0], std::move(callbacks));
  if (entry.caller.overflow != nullptr) {
    entry.caller.overflow->OnEviction([weak = std::weak_ptr(entry.relay)] {
      if (const std::shared_ptr<net::Relay> relay = weak.lock()) relay->Close();
    });
  }
  return ends[1];
}

std::optional<GrpcCaller> GrpcRelays::Find(const std::string& peer) const {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(peer);
  if (found == entries_.end()) return std::nullopt;
  return found->second.caller;
}

void GrpcRelays::Stop() {
  std::unique_ptr<net::IoThread> thread;  // joined after unlocking, because a relay locks mutex_ as it closes
  const MutexLock lock(mutex_);
  for (const auto& [key, entry] : entries_) entry.relay->Close();
  thread = std::move(thread_);
}

void GrpcRelays::Log(absl::string_view reason, const std::string& peer, const absl::Status& why) {
  if (!log_sink_->Enabled(LogLevel::kWarning) || !throttle_.Allow(std::string(reason), net::MonotonicNow())) return;
  log_sink_->Write(
      LogLevel::kWarning, "net",
      absl::StrCat("event=connection_refused peer=", peer, " reason=", reason, " error=", QuotedText(why.message())));
}

// ---- Tunnel ---------------------------------------------------------------------------------------------------------

namespace {

absl::StatusOr<std::shared_ptr<net::IoThread>> TunnelThread() {
  struct Shared {
    Mutex mutex;
    std::weak_ptr<net::IoThread> thread QUORATE_GUARDED_BY(mutex);
  };
  static auto* const shared = new Shared;
  const MutexLock lock(shared->mutex);
  if (std::shared_ptr<net::IoThread> running = shared->thread.lock()) return running;
  absl::StatusOr<std::unique_ptr<net::IoThread>> started = net::IoThread::Start("quorate-relay");
  if (!started.ok()) return started.status();
  std::shared_ptr<net::IoThread> thread = *std::move(started);
  shared->thread = thread;
  return thread;
}

}  // namespace

// The I/O thread's callbacks keep State alive, so State may be destroyed on that thread. State therefore must not own
// the thread, or the thread would join itself.
struct GrpcTunnel::State : std::enable_shared_from_this<State> {
  void OnDialled(net::IoThread* thread, net::Dialled dialled, int local);
  void FailLocked(absl::string_view why) QUORATE_REQUIRES(mutex) {
    closed = true;
    failure =
        MakeError(Reason::kUnreachable, Outcome::kNotApplied, absl::StrCat("can't connect to ", address, ": ", why));
  }

  std::string address;
  bool server_spoke = false;  // only the I/O thread uses it

  Mutex mutex;
  bool closed QUORATE_GUARDED_BY(mutex) = false;
  bool ended_unanswered QUORATE_GUARDED_BY(mutex) = false;
  absl::Status failure QUORATE_GUARDED_BY(mutex);
  std::shared_ptr<net::Dial> dial QUORATE_GUARDED_BY(mutex);
  std::shared_ptr<net::Relay> relay QUORATE_GUARDED_BY(mutex);
};

void GrpcTunnel::State::OnDialled(net::IoThread* thread, net::Dialled dialled, int local) {
  const MutexLock lock(mutex);
  dial = nullptr;
  if (closed || !dialled.status.ok()) {
    closed = true;
    failure = dialled.status;
    if (dialled.status.ok()) ::close(dialled.connection.fd);
    ::close(local);
    return;
  }
  net::RelayCallbacks callbacks;
  callbacks.inspect = [this](absl::string_view bytes) {
    server_spoke = server_spoke || !bytes.empty();
    return absl::OkStatus();
  };
  callbacks.on_closed = [self = shared_from_this()](const absl::Status& why) {
    const MutexLock closing(self->mutex);
    self->closed = true;
    self->ended_unanswered = !self->server_spoke;
    self->relay = nullptr;
    // With TLS 1.3, the server checks the client's certificate only after the client considers the handshake complete.
    // So if a TLS error arrives before any data from the server, treat the error as a failure to connect.
    if (absl::IsUnauthenticated(why) && !self->server_spoke) self->FailLocked(why.message());
  };
  relay = net::Relay::Start(thread, std::move(dialled.connection), local, std::move(callbacks));
}

GrpcTunnel::GrpcTunnel(const Endpoint& to, net::DialOptions options, int* socket) : state_(std::make_shared<State>()) {
  *socket = -1;
  state_->address = to.Address();
  const MutexLock lock(state_->mutex);
  absl::StatusOr<std::shared_ptr<net::IoThread>> thread = TunnelThread();
  int ends[2];
  if (!thread.ok() || ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) {
    state_->FailLocked(thread.ok() ? std::strerror(errno) : thread.status().message());
    return;
  }
  thread_ = *std::move(thread);
  *socket = ends[1];
  options.http2 = true;
  state_->dial = net::Dial::Start(thread_.get(), to, std::move(options),
                                  [state = state_, on = thread_.get(), local = ends[0]](net::Dialled dialled) {
                                    state->OnDialled(on, std::move(dialled), local);
                                  });
}

GrpcTunnel::~GrpcTunnel() {
  const MutexLock lock(state_->mutex);
  state_->closed = true;
  if (state_->dial != nullptr) state_->dial->Cancel();
  if (state_->relay != nullptr) state_->relay->Close();
}

bool GrpcTunnel::closed() const {
  const MutexLock lock(state_->mutex);
  return state_->closed;
}

bool GrpcTunnel::ended_unanswered() const {
  const MutexLock lock(state_->mutex);
  return state_->ended_unanswered;
}

absl::Status GrpcTunnel::failure() const {
  const MutexLock lock(state_->mutex);
  return state_->failure;
}

}  // namespace quorate::transport
