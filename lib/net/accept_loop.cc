// The accept loop accepts a port's connections, and hands each connection to the handler of its protocol. The loop
// identifies ("sniffs") the protocol from the client's first bytes. A connection is pending until the loop hands it
// over or closes it.
//
// Each pending connection holds a slot, which means that it counts against one of three limits:
// * On a port without Kafka, the connection counts against the port's own limit. ConnectionRegistry keeps that count.
// * On a port with Kafka, the connection counts against the limit on Kafka clients.
// * If that limit is reached, the connection gets one of a few overflow slots. These slots let other nodes and
// quorate's
//   tools still connect.
//
// The loop refuses a connection if the port doesn't serve the client's protocol. After sending a refusal, the loop
// drains the connection: it discards all input for a short time, or until the client disconnects.
#include "net/accept_loop.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/recent_problems.h"
#include "base/threads.h"
#include "base/utf8.h"
#include "net/descriptor_budget.h"
#include "net/monotonic.h"
#include "net/sockets.h"
#include "net/tls_context.h"
#include "net/tls_session.h"

namespace quorate::net {
namespace {

// The refusal for an HTTP/1 client. It is a valid HTTP response, so that the user sees the reason instead of a broken
// connection. It needs no Content-Length, because the body ends when the connection closes.
constexpr absl::string_view kHttp1Refusal =
    "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"
    "This is the gRPC port of a quorate node; it doesn't speak HTTP/1. Use the quorate command-line tools, a gRPC "
    "client or, where the node is a broker, a Kafka client.\n";

// The refusal for a TLS mismatch is the fatal alert handshake_failure (RFC 8446, section 6). Kafka's clients report
// this alert at once. Without the alert, they would keep retrying.
constexpr absl::string_view kTlsRefusal("\x15\x03\x01\x00\x02\x02\x28", 7);

constexpr int kAcceptsPerRound = 64;
constexpr absl::Duration kAcceptBackoffMin = absl::Milliseconds(10);
constexpr absl::Duration kAcceptBackoffMax = absl::Milliseconds(200);
constexpr absl::Duration kTickInterval = absl::Seconds(1);
constexpr absl::Duration kDrainTimeout = absl::Seconds(1);
constexpr size_t kDrainBytesMax = 64u << 10;
// When the loop refuses a protocol, it logs at most this many of the first bytes.
constexpr size_t kShownBytesMax = 12;

bool IsScarcity(int error) { return error == EMFILE || error == ENFILE || error == ENOMEM || error == ENOBUFS; }

bool IsFromAdminClient(absl::string_view first_bytes) {
  constexpr absl::string_view kSniffedAdminClientId = "quorate-ad";
  return absl::EndsWith(first_bytes, kSniffedAdminClientId);
}

// Decides whether a TLS port may send a TLS alert to a plaintext client. Only quorate's nodes and admin clients
// understand the alert. Kafka's client would mistake the alert for the length of a huge response, and run out of
// memory.
bool UnderstandsTlsAlert(absl::string_view first_bytes) {
  const WireProtocol protocol = Sniff(first_bytes);
  return protocol == WireProtocol::kTcp || (protocol == WireProtocol::kKafka && IsFromAdminClient(first_bytes));
}

// Whether the end of the input waits behind the unread bytes. Not every system can tell.
bool HasHungUp([[maybe_unused]] int fd) {
#ifdef POLLRDHUP
  pollfd socket{fd, POLLRDHUP, 0};
  return ::poll(&socket, 1, 0) > 0;
#else
  return false;
#endif
}

}  // namespace

absl::StatusOr<std::unique_ptr<AcceptLoop>> AcceptLoop::Create(AcceptLoopOptions options) {
  if (options.tls != nullptr) {
    if (absl::Status usable = options.tls->CheckServer(); !usable.ok()) return usable;
  }
  absl::StatusOr<int> listen_fd = Bind(options.bind);
  if (!listen_fd.ok()) return listen_fd.status();
  absl::StatusOr<uint16_t> port = LocalPort(*listen_fd);
  const std::optional<platform::Wakeup> wakeup = platform::OpenWakeup();
  if (!port.ok() || !wakeup.has_value()) {
    const absl::Status status = port.ok()
                                    ? absl::ResourceExhaustedError(absl::StrCat(
                                          "can't create the listener's wake-up descriptor: ", std::strerror(errno)))
                                    : port.status();
    if (wakeup.has_value()) platform::CloseWakeup(*wakeup);
    ::close(*listen_fd);
    return status;
  }
  if (options.log_sink == nullptr) options.log_sink = NullLogSink();
  return std::unique_ptr<AcceptLoop>(new AcceptLoop(std::move(options), *listen_fd, *wakeup, *port));
}

AcceptLoop::AcceptLoop(AcceptLoopOptions options, int listen_fd, platform::Wakeup wakeup, uint16_t port)
    : options_(std::move(options)),
      listen_fd_(listen_fd),
      wakeup_(wakeup),
      port_(port),
      accept_backoff_(kAcceptBackoffMin, kAcceptBackoffMax),
      registry_(std::make_shared<ConnectionRegistry>(ConnectionRegistry::Options{
          options_.connections_max, options_.connections_per_address_max, port, options_.log_sink})),
      overflow_max_(DescriptorBudget::OfProcess().unidentified_connections()) {
  gate_->loop = this;
  if (options_.accept == nullptr) options_.accept = platform::Accept;
}

AcceptLoop::~AcceptLoop() {
  Stop();
  platform::CloseWakeup(wakeup_);
}

absl::Status AcceptLoop::Start() {
  absl::StatusOr<std::unique_ptr<Executor>> thread =
      TryStartLoop(options_.executors, "quorate-accept", [this] { Run(); });
  if (!thread.ok()) return thread.status();
  thread_ = *std::move(thread);
  if (options_.kafka == nullptr) return BeginListening();
  return options_.kafka->ListenWhenReady([gate = gate_] {
    const std::lock_guard<std::mutex> lock(gate->mutex);
    return gate->loop == nullptr ? absl::OkStatus() : gate->loop->BeginListening();
  });
}

absl::Status AcceptLoop::BeginListening() {
  if (absl::Status status = Listen(listen_fd_, options_.bind); !status.ok()) return status;
  listening_ = true;
  Wake();
  return absl::OkStatus();
}

void AcceptLoop::Wake() {
  // A failure is harmless: it means that the wake-up counter is full, so the loop wakes anyway.
  platform::Wake(wakeup_);
}

void AcceptLoop::Stop() {
  if (stopping_.exchange(true)) return;
  {
    const std::lock_guard<std::mutex> lock(gate_->mutex);
    gate_->loop = nullptr;
  }
  if (thread_ != nullptr) {
    Wake();
    thread_.reset();
  }
  for (Pending& pending : pending_) Close(&pending);
  pending_.clear();
  ::close(listen_fd_);
}

AcceptLoop::Counters AcceptLoop::counters() const {
  return {accepted_.load(),           handed_over_.load(),     registry_->refused(), refused_protocol_.load(),
          handshake_timeouts_.load(), accept_failures_.load(), live_.load(),         failed_handshakes_.load()};
}

void AcceptLoop::Run() {
  while (!stopping_.load()) PollOnce();
}

void AcceptLoop::PollOnce() {
  Instant now = MonotonicNow();
  std::vector<pollfd> set;
  set.reserve(pending_.size() + 2);
  set.push_back({wakeup_.read, POLLIN, 0});
  // Don't poll the listening socket during the backoff after a failed accept. Otherwise the loop would spin.
  set.push_back({listening_ && now >= accept_again_ ? listen_fd_ : -1, POLLIN, 0});
  for (const Pending& pending : pending_) {
    set.push_back({pending.fd, static_cast<int16_t>(pending.wants_write ? POLLOUT : POLLIN), 0});
  }

  const int timeout_ms =
      static_cast<int>(absl::ToInt64Milliseconds(absl::Ceil(PollTimeout(now), absl::Milliseconds(1))));
  if (::poll(set.data(), set.size(), timeout_ms) < 0 && errno != EINTR) {
    // Wait briefly and retry, because poll can fail here only with ENOMEM.
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    return;
  }
  if (set[0].revents != 0) platform::ClearWakeup(wakeup_);
  if (stopping_.load()) return;

  now = MonotonicNow();
  size_t index = 2;
  for (auto it = pending_.begin(); it != pending_.end(); ++index) {
    bool keep = true;
    if (set[index].revents != 0) {
      keep = it->draining ? Drain(&*it) : Advance(&*it);
    }
    if (keep && now >= it->deadline) {
      if (!it->draining) ++handshake_timeouts_;
      if (!it->draining && it->slot == Slot::kOverflow) registry_->NoteRefusal(it->host);
      Close(&*it);
      keep = false;
    }
    it = keep ? std::next(it) : pending_.erase(it);
  }
  if (set[1].revents != 0) AcceptSome();
  Tick(now);
}

absl::Duration AcceptLoop::PollTimeout(Instant now) const {
  Instant wake = next_tick_;
  if (accept_again_ > now) wake = std::min(wake, accept_again_);
  for (const Pending& pending : pending_) wake = std::min(wake, pending.deadline);
  return std::clamp(wake - now, absl::ZeroDuration(), kTickInterval);
}

void AcceptLoop::AcceptSome() {
  for (int i = 0; i < kAcceptsPerRound; ++i) {
    sockaddr_storage address{};
    socklen_t length = sizeof(address);
    const int fd = options_.accept(listen_fd_, reinterpret_cast<sockaddr*>(&address), &length);
    if (fd >= 0) {
      accept_backoff_.Reset();
      OnAccepted(fd, reinterpret_cast<const sockaddr*>(&address));
      continue;
    }
    if (errno == EAGAIN || errno == EWOULDBLOCK) return;
    // Back off if descriptors or memory are scarce. Any other error comes from one queued connection or from a signal,
    // so the next accept may succeed.
    if (IsScarcity(errno)) return OnAcceptFailure(errno);
  }
}

void AcceptLoop::OnAccepted(int fd, const sockaddr* address) {
  ++accepted_;
  Pending pending;
  pending.fd = fd;
  pending.host = AddressOf(address);
  pending.peer = Endpoint{"", pending.host, PortOf(address)}.Address();
  TakeSlot(&pending);
  PrepareConnection(fd);
  // Read at once, because the client's first bytes have usually arrived already. That saves a poll.
  if (Advance(&pending)) pending_.push_back(std::move(pending));
  if (overflow_ > overflow_max_) DropOldestOverflow();
}

void AcceptLoop::TakeSlot(Pending* pending) {
  absl::Duration timeout = options_.handshake_timeout;
  const std::optional<absl::Duration> idle_max =
      options_.kafka == nullptr ? std::nullopt : options_.kafka->AdmitSilent(pending->host);
  if (options_.kafka == nullptr && registry_->HasRoom(pending->host)) {
    registry_->Add(pending->fd, pending->host);
    live_ = registry_->size();
  } else if (idle_max.has_value()) {
    pending->slot = Slot::kClient;
    // Wait at least 100 ms for the first bytes, even with connections.max.idle.ms=0. The connection may come from a
    // quorum member, and its bytes may still be in transit.
    timeout = std::max(*idle_max, absl::Milliseconds(100));
  } else {
    pending->slot = Slot::kOverflow;
    ++overflow_;
    timeout = std::min(timeout, kOverflowTimeout);
  }
  pending->silence_max = timeout;
  // On a TLS port, the client must also finish its handshake within handshake_timeout.
  if (options_.tls != nullptr) timeout = std::min(timeout, options_.handshake_timeout);
  pending->deadline = MonotonicNow() + timeout;
}

void AcceptLoop::ReleaseSlot(Pending* pending) {
  switch (pending->slot) {
    case Slot::kRegistry:
      return registry_->Remove(pending->fd);
    case Slot::kClient:
      return options_.kafka->ReleaseSilent(pending->host);
    case Slot::kOverflow:
      --overflow_;
  }
}

// Frees the overflow slot of the oldest connection. If the loop dropped the newest connection instead, idle connections
// could hold all overflow slots, and another node could never connect.
void AcceptLoop::DropOldestOverflow() {
  auto oldest = std::find_if(pending_.begin(), pending_.end(),
                             [](const Pending& pending) { return pending.slot == Slot::kOverflow; });
  // A TLS handshake takes round trips, so while it is young, the newcomer goes instead.
  if (oldest->tls != nullptr && oldest->deadline - MonotonicNow() > oldest->silence_max - kOverflowGrace)
    oldest = std::prev(pending_.end());
  // Read once more before dropping the connection, because its first bytes may have arrived since the last poll.
  if (oldest->draining || Advance(&*oldest)) {
    registry_->NoteRefusal(oldest->host);
    Close(&*oldest);
  }
  pending_.erase(oldest);
}

// Backs off in a shortage of descriptors or memory. The connections stay in the kernel's queue, and are served if the
// shortage passes. Closing them instead would look like a port without the TCP protocol.
void AcceptLoop::OnAcceptFailure(int error) {
  ++accept_failures_;
  const absl::Duration delay = accept_backoff_.Next();
  accept_again_ = MonotonicNow() + delay;
  Log("accept_failed", absl::StrCat("event=accept_failed port=", port_, " error=\"", std::strerror(error),
                                    "\" retry_in=", absl::FormatDuration(delay)));
}

bool AcceptLoop::Advance(Pending* pending) {
  return pending->tls == nullptr ? AdvancePlain(pending) : AdvanceTls(pending);
}

bool AcceptLoop::AdvancePlain(Pending* pending) {
  char buffer[kSniffBytesMax];
  do {
    const ssize_t n = ::recv(pending->fd, buffer, kSniffBytesMax - pending->bytes.size(), 0);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return true;
    if (n <= 0) return GiveUp(pending);
    pending->deadline = std::min(pending->deadline, MonotonicNow() + options_.handshake_timeout);
    pending->bytes.append(buffer, static_cast<size_t>(n));
  } while (pending->bytes.size() < kSniffBytesMax && Sniff(pending->bytes) == WireProtocol::kUndecided);
  if (options_.tls == nullptr) return Dispatch(pending);
  if (Sniff(pending->bytes) == WireProtocol::kTls) return BeginHandshake(pending);
  return Refuse(pending, "plain_on_tls_port", UnderstandsTlsAlert(pending->bytes) ? kTlsRefusal : "");
}

bool AcceptLoop::BeginHandshake(Pending* pending) {
  // A loop that has fallen behind would otherwise work only for clients that have given up, and never catch up.
  if (HasHungUp(pending->fd))
    return FailHandshake(pending, absl::UnavailableError("the other side closed the connection before its turn"));
  absl::StatusOr<std::shared_ptr<TlsSession>> session = options_.tls->NewServerSession(options_.on_http2 != nullptr);
  if (!session.ok()) return FailHandshake(pending, session.status());
  pending->tls = *std::move(session);
  pending->tls->Unread(std::exchange(pending->bytes, ""));
  return AdvanceTls(pending);
}

bool AcceptLoop::AdvanceTls(Pending* pending) {
  if (!pending->secured) {
    const absl::StatusOr<TlsSession::Step> step = pending->tls->Handshake(pending->fd);
    if (!step.ok()) return FailHandshake(pending, step.status());
    pending->wants_write = *step == TlsSession::Step::kWantsWrite;
    if (*step != TlsSession::Step::kDone) return true;
    pending->secured = true;
    pending->deadline = MonotonicNow() + pending->silence_max;
  }
  std::array<char, TlsSession::kReadRoomMin> buffer;
  const absl::StatusOr<TlsSession::Received> received = pending->tls->Read(pending->fd, absl::MakeSpan(buffer));
  if (!received.ok()) return FailHandshake(pending, received.status());
  if (received->ended) return GiveUp(pending);
  if (received->bytes == 0) return true;
  pending->deadline = std::min(pending->deadline, MonotonicNow() + options_.handshake_timeout);
  pending->bytes.append(buffer.data(), received->bytes);
  if (pending->bytes.size() < kSniffBytesMax && Sniff(pending->bytes) == WireProtocol::kUndecided) return true;
  return Dispatch(pending);
}

bool AcceptLoop::FailHandshake(Pending* pending, const absl::Status& why) {
  // A client such as a health check may complete the handshake and then disconnect. That isn't a failed handshake.
  if (pending->secured && absl::IsUnavailable(why)) return GiveUp(pending);
  ++failed_handshakes_;
  // Remove the quoted certificate subject from the error text, and use the rest as the key for log throttling. If the
  // key included the subject, a client could flood the log by varying its subject.
  const absl::string_view text = why.message();
  const size_t quote = text.find(" '");
  Log(quote == absl::string_view::npos ? std::string(text)
                                       : absl::StrCat(text.substr(0, quote), text.substr(text.rfind('\''))),
      absl::StrCat("event=tls_handshake_failed port=", port_, " peer=", pending->peer, " error=", QuotedText(text)));
  return BeginDraining(pending);
}

bool AcceptLoop::GiveUp(Pending* pending) {
  ++handshake_timeouts_;
  Close(pending);
  return false;
}

bool AcceptLoop::Dispatch(Pending* pending) {
  switch (Sniff(pending->bytes)) {
    case WireProtocol::kHttp2: {
      if (options_.on_http2 == nullptr) return Refuse(pending, "grpc_is_not_served_here", "");
      ConnectionCaps caps = options_.kafka == nullptr ? ConnectionCaps() : options_.kafka->ClientCaps();
      caps.relayed = relays_max_;
      return HandOver(pending, options_.on_http2, caps);
    }
    case WireProtocol::kTcp:
      if (options_.on_tcp == nullptr) break;
      if (!caps_tcp_ || options_.kafka == nullptr) return HandOver(pending, options_.on_tcp);
      return HandOver(pending, options_.on_tcp, options_.kafka->ClientCaps());
    case WireProtocol::kKafka:
      return HandOverKafka(pending);
    case WireProtocol::kHttp1:
      return Refuse(pending, "http1", kHttp1Refusal);
    case WireProtocol::kTls:
      if (!pending->secured) return Refuse(pending, "tls_on_plain_port", kTlsRefusal);
      break;
    case WireProtocol::kUndecided:
    case WireProtocol::kUnknown:
      break;
  }
  return Refuse(pending, "unknown_protocol", "");
}

Connection AcceptLoop::TakeConnection(Pending* pending) const {
  Connection connection{.fd = pending->fd, .first_bytes = std::move(pending->bytes), .peer = std::move(pending->peer)};
  if (pending->tls != nullptr) {
    connection.principal = pending->tls->principal();
    connection.is_restricted = options_.tls->restricts_anonymous() && connection.principal == kAnonymousPrincipal;
  }
  connection.tls = std::move(pending->tls);
  return connection;
}

bool AcceptLoop::HandOver(Pending* pending, absl::AnyInvocable<void(AcceptedConnection)>& consumer,
                          ConnectionCaps caps) {
  ReleaseSlot(pending);
  const Instant now = MonotonicNow();
  Connection connection = TakeConnection(pending);
  connection.overflow = registry_->Admit(pending->fd, pending->host, caps, now);
  const bool is_overflow = connection.overflow != nullptr;
  if (is_overflow && &consumer == &options_.on_http2) {
    // gRPC's part of a connection is costly, so one that would be evicted at once doesn't get that far.
    bool is_evicted = false;
    connection.overflow->OnEviction([&is_evicted] { is_evicted = true; });
    registry_->Evict(now);
    connection.overflow->OnEviction(nullptr);
    if (is_evicted) {
      ::close(connection.fd);
      return false;
    }
  }
  live_ = registry_->size();
  ++handed_over_;
  consumer(std::move(connection));
  if (is_overflow) registry_->Evict(now);
  return false;
}

bool AcceptLoop::HandOverKafka(Pending* pending) {
  if (options_.kafka == nullptr) {
    // quorate's commands try Kafka's protocol first, and then go on with another.
    return Refuse(pending, "kafka_is_not_served_here", "",
                  IsFromAdminClient(pending->bytes) ? LogLevel::kDebug : LogLevel::kWarning);
  }
  ++handed_over_;
  ReleaseSlot(pending);
  options_.kafka->OnConnection(TakeConnection(pending));
  return false;
}

bool AcceptLoop::Refuse(Pending* pending, absl::string_view why, absl::string_view response, LogLevel level) {
  ++refused_protocol_;
  // Don't log bytes that arrived encrypted.
  const std::string shown = absl::CHexEscape(pending->bytes.substr(0, pending->secured ? 0 : kShownBytesMax));
  Log(why,
      absl::StrCat("event=connection_refused port=", port_, " peer=", pending->peer, " reason=", why, " first_bytes=\"",
                   shown, "\""),
      level);
  if (pending->secured && !response.empty()) response = pending->tls->Encrypt({response}).value_or("");
  // One send suffices, because a new socket's buffer has space for the refusal. If the send fails, the client gets no
  // response.
  if (response.empty() || ::send(pending->fd, response.data(), response.size(), MSG_NOSIGNAL) < 0) {
    Close(pending);
    return false;
  }
  if (pending->secured) pending->tls->SendCloseNotify(pending->fd);
  return BeginDraining(pending);
}

// Half-closes the connection, and discards the client's remaining input. Closing a socket that has unread input would
// send a TCP reset, and the client might then lose the response.
bool AcceptLoop::BeginDraining(Pending* pending) {
  ::shutdown(pending->fd, SHUT_WR);
  pending->tls = nullptr;
  pending->wants_write = false;
  pending->draining = true;
  pending->deadline = MonotonicNow() + kDrainTimeout;
  return Drain(pending);
}

bool AcceptLoop::Drain(Pending* pending) {
  char buffer[4096];
  while (pending->drained < kDrainBytesMax) {
    const ssize_t n = ::recv(pending->fd, buffer, sizeof(buffer), 0);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return true;
    if (n <= 0) break;
    pending->drained += static_cast<size_t>(n);
  }
  Close(pending);
  return false;
}

void AcceptLoop::Close(Pending* pending) {
  ReleaseSlot(pending);
  ::close(pending->fd);
}

void AcceptLoop::Tick(Instant now) {
  if (now < next_tick_) return;
  next_tick_ = now + kTickInterval;
  registry_->Sweep();
  registry_->Evict(now);
  live_ = registry_->size();
  if (options_.tls != nullptr) options_.tls->ReloadIfChanged();
  if (options_.on_tick != nullptr) options_.on_tick();
  if (options_.on_limit != nullptr) options_.on_limit(Problem(now));
}

std::optional<HealthProblem> AcceptLoop::Problem(Instant now) const {
  const int free = ::fcntl(listen_fd_, F_DUPFD_CLOEXEC, 0);
  if (free >= 0) ::close(free);
  if (free >= 0 || errno != EMFILE) return registry_->Problem(now);
  return LimitProblem(absl::StrCat("new files, and connections to port ", port_, ","), "ulimit -n",
                      "Find what holds the process's file descriptors, or restart with a higher ulimit -n");
}

// Throttles each kind of line separately, so that a flood of bad connections doesn't flood the log.
void AcceptLoop::Log(absl::string_view kind, absl::string_view line, LogLevel level) {
  if (options_.log_sink->Enabled(level) && throttle_.Allow(absl::StrCat(kind, static_cast<int>(level)), MonotonicNow()))
    options_.log_sink->Write(level, "net", line);
}

}  // namespace quorate::net
