#include "net/http/listener.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "base/utf8.h"
#include "net/monotonic.h"
#include "net/sockets.h"
#include "net/tls_context.h"
#include "net/tls_session.h"
#include "quorate/status.h"

namespace quorate::http {
namespace {

constexpr absl::Duration kAcceptBackoff = absl::Milliseconds(100);
// There are several, because probes overlap, and because another thread may take one while the listener trades it in.
constexpr size_t kSpareDescriptors = 4;

std::string Refusal(absl::string_view status) {
  return absl::StrCat("HTTP/1.1 ", status, "\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
}

bool MayRetry() { return errno == EAGAIN || errno == EINTR; }

}  // namespace

struct Listener::Connection {
  // A connection enters kDraining once its response has been sent. In that state, the listener discards input until the
  // client closes. Closing a socket with unread input would reset the connection, and the client could lose the
  // response.
  enum class State : uint8_t { kReading, kHandling, kWriting, kDraining };

  void Respond(std::string response) {
    bytes = std::move(response);
    state.store(State::kWriting, std::memory_order_release);
  }

  int fd = -1;
  std::string client;
  Instant deadline;
  std::atomic<State> state{State::kReading};
  // Holds the request, and later the response. In state kHandling, only the worker may access this buffer.
  std::string bytes;
  size_t sent = 0;
  std::shared_ptr<net::TlsSession> tls;  // null without TLS, or if the handshake has failed
  net::TlsSession::Step handshake = net::TlsSession::Step::kDone;
  size_t encrypted = 0;  // how many bytes of the response have been encrypted
  std::string records;   // encrypted output; with TLS, `sent` indexes this buffer instead of `bytes`
};

Listener::Listener(ListenerOptions options, Handler handler, int socket)
    : options_(std::move(options)), handler_(std::move(handler)), socket_(socket) {}

absl::StatusOr<std::unique_ptr<Listener>> Listener::Start(ListenerOptions options, Handler handler,
                                                          ExecutorFactory* executors) {
  const absl::StatusOr<int> socket = net::Bind(options.bind);
  if (!socket.ok()) return socket.status();
  std::unique_ptr<Listener> listener(new Listener(std::move(options), std::move(handler), *socket));
  if (absl::Status listening = net::Listen(*socket, listener->options_.bind); !listening.ok()) return listening;
  const absl::StatusOr<uint16_t> port = net::LocalPort(*socket);
  if (!port.ok()) return port.status();
  listener->port_ = *port;
  listener->wakeup_ = platform::OpenWakeup();
  if (!listener->wakeup_.has_value()) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat("no file descriptor is left: ", std::strerror(errno)));
  }
  listener->TakeSpares();
  try {
    listener->worker_ = executors->MakeSerial("quorate-scrape");
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
  absl::StatusOr<Thread> thread = TryStartThread("quorate-http", [raw = listener.get()] { raw->Run(); });
  if (!thread.ok()) return thread.status();
  listener->thread_ = *std::move(thread);
  return listener;
}

Listener::~Listener() {
  stopping_ = true;
  if (thread_.joinable()) {
    Wake();
    thread_.join();
  }
  worker_.reset();
  for (const std::shared_ptr<Connection>& connection : connections_) ::close(connection->fd);
  for (const int spare : spares_) ::close(spare);
  if (wakeup_.has_value()) platform::CloseWakeup(*wakeup_);
  ::close(socket_);
}

void Listener::Wake() const { platform::Wake(*wakeup_); }

void Listener::Run() {
  using State = Connection::State;
  std::vector<pollfd> fds;
  while (!stopping_) {
    const Instant now = net::MonotonicNow();
    const bool accepts = now >= accept_again_;
    Instant next =
        accepts ? now + (spares_.size() < kSpareDescriptors ? kAcceptBackoff : absl::Hours(1)) : accept_again_;
    fds = {{wakeup_->read, POLLIN, 0}, {accepts ? socket_ : -1, POLLIN, 0}};
    for (const std::shared_ptr<Connection>& connection : connections_) {
      const State state = connection->state.load(std::memory_order_acquire);
      const bool writes = state == State::kWriting || connection->handshake == net::TlsSession::Step::kWantsWrite;
      const int16_t events = writes ? POLLOUT : POLLIN;
      fds.push_back({state == State::kHandling ? -1 : connection->fd, events, 0});
      next = std::min(next, connection->deadline);
    }
    ::poll(fds.data(), fds.size(), static_cast<int>(std::max<int64_t>(absl::ToInt64Milliseconds(next - now), 0) + 1));
    if (fds[0].revents != 0) platform::ClearWakeup(*wakeup_);
    auto polled = fds.begin() + 2;
    for (auto at = connections_.begin(); at != connections_.end(); ++polled) {
      bool stays = net::MonotonicNow() < (*at)->deadline;
      if (stays && polled->revents != 0 && (*at)->handshake != net::TlsSession::Step::kDone) {
        stays = Handshake(at->get());
      } else if (stays && polled->revents != 0) {
        stays = polled->events == POLLOUT ? Write(at->get()) : Read(*at);
      }
      if (!stays) Close((*at)->fd);
      at = stays ? std::next(at) : connections_.erase(at);
    }
    if (fds[1].revents != 0) Accept();
    TakeSpares();
  }
}

void Listener::TakeSpares() {
  while (spares_.size() < kSpareDescriptors) {
    const int spare = ::fcntl(wakeup_->read, F_DUPFD_CLOEXEC, 0);
    if (spare < 0) return;
    spares_.push_back(spare);
  }
}

void Listener::Close(int fd) {
  // One step closes the connection and keeps its number, so no other thread can take that.
  if (spares_.size() < kSpareDescriptors && platform::ReplaceDescriptor(fd, wakeup_->read) >= 0)
    return spares_.push_back(fd);
  ::close(fd);
}

void Listener::CloseOldest() {
  Close(connections_.front()->fd);
  connections_.pop_front();
}

void Listener::Accept() {
  sockaddr_storage from = {};
  auto* const address = reinterpret_cast<sockaddr*>(&from);
  const auto accept = [&] {
    socklen_t length = sizeof(from);
    return platform::Accept(socket_, address, &length);
  };
  int fd = accept();
  if (fd < 0 && (errno == EMFILE || errno == ENFILE) && !(spares_.empty() && connections_.empty())) {
    if (spares_.empty()) CloseOldest();
    if (!spares_.empty()) {
      ::close(spares_.back());
      spares_.pop_back();
    }
    fd = accept();
  }
  if (fd < 0) {
    // If accept fails for lack of descriptors, poll keeps reporting the port as readable. Back off, or the loop would
    // spin.
    if (!MayRetry()) accept_again_ = net::MonotonicNow() + kAcceptBackoff;
    return;
  }
  if (connections_.size() >= options_.connections_max) CloseOldest();
  const auto connection = std::make_shared<Connection>();
  connection->fd = fd;
  connection->client = absl::StrCat(net::AddressOf(address), ":", net::PortOf(address));
  if (options_.tls != nullptr) connection->handshake = net::TlsSession::Step::kWantsRead;
  connection->deadline = net::MonotonicNow() + options_.request_timeout;
  connections_.push_back(connection);
}

bool Listener::Handshake(Connection* connection) {
  absl::StatusOr<net::TlsSession::Step> step = net::TlsSession::Step::kWantsRead;
  if (connection->tls == nullptr) {
    char first = 0;
    if (const ssize_t n = ::recv(connection->fd, &first, 1, MSG_PEEK); n <= 0) return n < 0 && MayRetry();
    const auto session = options_.tls->NewServerSession(/*http2=*/false);
    if (first >= 'A' && first <= 'Z') {
      step = absl::UnauthenticatedError("the client sent plain HTTP, but this port expects HTTPS");
      connection->Respond(Refusal("400 HTTPS Required"));
    } else if (session.ok()) {
      connection->tls = *session;
    } else {
      step = session.status();
    }
  }
  if (step.ok()) step = connection->tls->Handshake(connection->fd);
  connection->handshake = step.value_or(net::TlsSession::Step::kDone);
  if (step.ok()) return true;
  if (options_.log_sink != nullptr && throttle_.Allow("", net::MonotonicNow())) {
    options_.log_sink->Write(
        LogLevel::kWarning, "net",
        absl::StrCat("event=tls_handshake_failed port=", port_, " error=", QuotedText(step.status().message())));
  }
  // The handshake has failed. If the listener closed the connection now, the client might lose the TLS alert or the
  // HTTP 400 response. So the listener keeps the connection open, and discards input until the client closes.
  connection->tls = nullptr;
  if (connection->state != Connection::State::kWriting) connection->Respond("");
  return true;
}

bool Listener::Read(const std::shared_ptr<Connection>& connection) {
  std::array<char, net::TlsSession::kReadRoomMin> buffer;
  const bool is_draining = connection->state == Connection::State::kDraining;
  ssize_t count = 0;
  if (connection->tls == nullptr || is_draining) {
    constexpr size_t kPlainReadBytes = 4096;
    count = ::recv(connection->fd, buffer.data(), kPlainReadBytes, 0);
    if (count <= 0) return count < 0 && MayRetry();
  } else {
    const auto received = connection->tls->Read(connection->fd, absl::MakeSpan(buffer));
    if (!received.ok() || received->bytes == 0) return received.ok() && !received->ended;
    count = static_cast<ssize_t>(received->bytes);
  }
  if (is_draining) return true;
  std::string& bytes = connection->bytes;
  bytes.append(buffer.data(), static_cast<size_t>(count));
  if (bytes.front() < 'A' || bytes.front() > 'Z') {
    connection->Respond(Refusal("400 Bad Request"));  // not HTTP; probably TLS or Kafka's protocol
  } else if (absl::StrContains(bytes, "\n\r\n") || absl::StrContains(bytes, "\n\n")) {
    Dispatch(connection);
  } else if (bytes.size() > options_.request_bytes_max) {
    connection->Respond(Refusal("431 Request Header Fields Too Large"));
  }
  return true;
}

void Listener::Dispatch(const std::shared_ptr<Connection>& connection) {
  connection->deadline = net::MonotonicNow() + options_.response_timeout;
  if (absl::StartsWith(connection->bytes, "GET /health/live") ||
      absl::StartsWith(connection->bytes, "GET /health/ready")) {
    return connection->Respond(ResponseTo(connection->bytes, handler_, connection->client));
  }
  if (queued_ >= options_.connections_max) return connection->Respond(Refusal("503 Service Unavailable"));
  ++queued_;
  connection->state = Connection::State::kHandling;
  worker_->Post([this, weak = std::weak_ptr<Connection>(connection)] {
    if (const std::shared_ptr<Connection> open = weak.lock(); open != nullptr && !stopping_) {
      open->Respond(ResponseTo(open->bytes, handler_, open->client));
    }
    --queued_;
    Wake();
  });
}

bool Listener::Write(Connection* connection) {
  if (connection->tls != nullptr && connection->sent == connection->records.size()) {
    constexpr size_t kBatchBytes = 4 * net::TlsSession::kRecordBytes;
    const absl::string_view next = absl::string_view(connection->bytes).substr(connection->encrypted, kBatchBytes);
    const absl::StatusOr<absl::string_view> records = connection->tls->Encrypt({next});
    if (!records.ok()) return false;
    connection->encrypted += next.size();
    connection->records = std::string(*records);
    connection->sent = 0;
  }
  const std::string& output = connection->tls == nullptr ? connection->bytes : connection->records;
  const absl::string_view rest = absl::string_view(output).substr(connection->sent);
  const ssize_t count = ::send(connection->fd, rest.data(), rest.size(), MSG_NOSIGNAL);
  if (count < 0) return MayRetry();
  connection->sent += static_cast<size_t>(count);
  if (connection->sent < output.size()) return true;
  if (connection->tls != nullptr) {
    if (connection->encrypted < connection->bytes.size()) return true;
    connection->tls->SendCloseNotify(connection->fd);
  }
  connection->bytes = std::string();
  connection->state = Connection::State::kDraining;
  ::shutdown(connection->fd, SHUT_WR);
  return true;
}

}  // namespace quorate::http
