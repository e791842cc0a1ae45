#include "transport/tcp_server.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/recent_problems.h"
#include "base/utf8.h"
#include "net/frame_stream.h"
#include "net/monotonic.h"
#include "net/sniffer.h"
#include "net/tls_context.h"
#include "net/tls_session.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "security/oauth_bearer.h"
#include "security/principal.h"
#include "transport/tcp_byte_stream.h"
#include "transport/tcp_frames.h"
#include "transport/tcp_peer_stream.h"

namespace quorate::transport {
namespace {

// The server closes a connection after this many ticks without traffic. A tick comes about once a second, and a live
// client pings at least every 5 s.
constexpr int kSilentTicksUntilClose = 15;
constexpr size_t kLoggedUserBytesMax = 64;
constexpr uint64_t kLoginBacklogBytesMax = 2 * limits::kPeerSendQueueBytesMax;

absl::Status LoginFailed(absl::string_view why) { return MakeKafkaError(kafka_errors::kSaslAuthenticationFailed, why); }

absl::Status PortIsStopping() {
  return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is stopping");
}

absl::Status NotServed(absl::string_view method) {
  constexpr size_t kShownBytesMax = 200;
  return absl::UnimplementedError(
      absl::StrCat("this port doesn't serve ", ReadableText(method.substr(0, kShownBytesMax))));
}

// A client that heard nothing would take this port for one without the protocol. A new socket has room for the frame.
void RefuseWithoutThread(const net::Connection& connection) {
  std::string frame;
  for (const BufferSlice& slice : EncodeRefusal(
           MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the server has no thread for this connection"))) {
    absl::StrAppend(&frame, slice.memory);
  }
  if (connection.tls != nullptr) frame = std::string(connection.tls->Encrypt({frame}).value_or(""));
  ::send(connection.fd, frame.data(), frame.size(), MSG_NOSIGNAL);
  ::close(connection.fd);
}

}  // namespace

class TcpServer::Session final : public net::FrameReceiver, public std::enable_shared_from_this<Session> {
 public:
  Session(TcpServer* server, Lane* lane, TcpPurpose purpose, TcpServedCalls::Caller caller)
      : server_(*server),
        lane_(*lane),
        purpose_(purpose),
        caller_(std::move(caller)),
        deadline_((net::MonotonicNow() + server_.login_.timeout).nanos()) {}

  // Runs on the accept loop's thread.
  void Tick(Instant now);
  [[nodiscard]] net::FrameStream& stream() const { return *caller_.stream; }
  [[nodiscard]] bool carries_calls() const { return purpose_ == TcpPurpose::kCalls && accepted_.load(); }
  [[nodiscard]] bool carries_bytes() const { return has_bytes_.load(); }

 private:
  bool OnFrame(net::Frame frame, net::BudgetShare share) override;
  void OnFramePart(size_t bytes) override {
    if (peer_ != nullptr) peer_->OnMessagePart(bytes);
  }
  void OnDrained() override {
    if (bytes_ != nullptr) bytes_->OnDrained();
  }
  void OnClosed(absl::Status why) override;

  // An error ends the connection.
  absl::Status Handle(FrameType type, net::Frame body, net::BudgetShare share);
  absl::Status OpenByteStream(absl::string_view method);
  absl::Status OnOpen(absl::string_view body);
  absl::Status OnLoginToken(absl::string_view token);
  void AwaitLogin(std::string token, std::function<bool()> waits);
  absl::Status Accept(absl::string_view token, absl::Duration lifetime);
  absl::Status RefuseLogin(absl::string_view user, const absl::Status& why);
  [[nodiscard]] absl::Duration SessionLifetime(absl::Duration of_credential) const;
  void Refuse(const absl::Status& why);

  TcpServer& server_;
  Lane& lane_;
  const TcpPurpose purpose_;
  TcpServedCalls::Caller caller_;  // constant, except that the I/O thread sets `principal` at login
  std::atomic<int64_t> deadline_;  // the time by which the next login must succeed
  std::atomic<bool> accepted_{false};
  std::shared_ptr<TcpByteStream> bytes_;  // is set once; other threads than the I/O thread check has_bytes_ first
  std::atomic<bool> has_bytes_{false};

  // Only the I/O thread uses these.
  std::unique_ptr<security::SaslServer> exchange_;  // set during a login
  SaslMechanism mechanism_ = SaslMechanism::kPlain;
  // Set while the exchange takes no token, because it waits for keys, or has failed after such a wait.
  Executor::TimerId login_wait_ = Executor::kNoTimer;
  absl::Duration refusal_delay_;
  std::shared_ptr<const security::CredentialWatch> credential_watch_;
  std::shared_ptr<TcpInboundStream> peer_;

  // Only Tick uses these.
  uint64_t received_bytes_ = 0;
  uint64_t unsent_bytes_ = 0;
  int silent_ticks_ = 0;
};

bool TcpServer::Session::OnFrame(net::Frame frame, net::BudgetShare share) {
  lane_.in_handler.store(true, std::memory_order_relaxed);
  const std::optional<FrameType> type = TakeFrameType(&frame.bytes);
  absl::Status status;
  bool reads_on = true;
  if (type == FrameType::kMessage && bytes_ != nullptr) {
    reads_on = bytes_->OnMessage(frame.bytes);
  } else {
    status = type.has_value() ? Handle(*type, std::move(frame), std::move(share)) : UnexpectedFrame();
  }
  lane_.in_handler.store(false, std::memory_order_relaxed);
  if (!status.ok()) Refuse(status);
  return status.ok() && reads_on;
}

absl::Status TcpServer::Session::Handle(FrameType type, net::Frame body, net::BudgetShare share) {
  if (type == FrameType::kMessage && peer_ != nullptr) return peer_->OnMessage(std::move(body));
  if (type == FrameType::kMessage && IsForStream(purpose_) && accepted_.load()) return OpenByteStream(body.bytes);
  if (type == FrameType::kRequest && carries_calls()) {
    const std::optional<RequestBody> request = DecodeRequest(body.bytes);
    if (!request.has_value()) return UnexpectedFrame();
    // A refusal leaves the connection open, so that the requests behind this one get theirs too.
    if (absl::Status full = server_.gate_.Admit(caller_.overflow.get(), request->method, request->payload);
        !full.ok()) {
      stream().Send(EncodeResponse(request->id, std::move(full)));
      return absl::OkStatus();
    }
    server_.calls_->Begin(caller_, *request, std::move(share));
    return absl::OkStatus();
  }
  if (type == FrameType::kPing && accepted_.load()) {
    if (stream().unsent_bytes() == 0) stream().Send(EncodeFrame(FrameType::kPong));
    return absl::OkStatus();
  }
  // Any other frame must be a login frame. Limit its size, and also the backlog of unsent responses. The limits also
  // apply when an accepted client renews its login.
  if (body.bytes.size() > server_.LoginFrameBytesMax() || stream().unsent_bytes() > kLoginBacklogBytesMax)
    return UnexpectedFrame();
  if (type == FrameType::kOpen && exchange_ == nullptr) return OnOpen(body.bytes);
  if (type == FrameType::kLogin && exchange_ != nullptr && login_wait_ == Executor::kNoTimer)
    return OnLoginToken(body.bytes);
  return UnexpectedFrame();
}

absl::Status TcpServer::Session::OpenByteStream(absl::string_view method) {
  if (server_.calls_->is_refusing()) return PortIsStopping();
  const ByteStreamFactory* const factory = server_.FindStream(method);
  if (factory == nullptr) return NotServed(method);
  const auto bytes = std::make_shared<TcpByteStream>(TcpByteStream::Connection{
      lane_.thread.get(), caller_.stream, [frames = caller_.stream] { frames->Resume(); }, caller_.principal});
  absl::StatusOr<std::shared_ptr<ByteStreamHandler>> handler = (*factory)(bytes.get());
  if (!handler.ok()) return handler.status();
  bytes->Start(*std::move(handler));
  bytes_ = bytes;
  has_bytes_ = true;
  return absl::OkStatus();
}

// ---- The login -------------------------------------------------------------------------------------

absl::Status TcpServer::Session::OnOpen(absl::string_view body) {
  const std::optional<OpenBody> open = DecodeOpen(body);
  if (!open.has_value()) return UnexpectedFrame();
  if (!server_.requires_login()) {
    if (accepted_.load()) return UnexpectedFrame();
    if (!open->mechanism.empty())
      return RefuseLogin("", LoginFailed("the client tried a SASL login, but this listener has no SASL"));
    return Accept("", absl::InfiniteDuration());
  }
  if (open->mechanism.empty()) return RefuseLogin("", LoginFailed("this listener requires a SASL login"));
  auto exchange = server_.login_.accounts->Begin(open->mechanism, RandomSecret());
  if (!exchange.ok()) return RefuseLogin("", exchange.status());
  exchange_ = *std::move(exchange);
  mechanism_ = ParseSaslMechanism(open->mechanism).value_or(mechanism_);
  return OnLoginToken(open->token);
}

absl::Status TcpServer::Session::OnLoginToken(absl::string_view token) {
  if (std::function<bool()> waits = exchange_->Prepare(token)) {
    AwaitLogin(std::string(token), std::move(waits));
    return absl::OkStatus();
  }
  const absl::StatusOr<std::string> response = exchange_->Step(token);
  if (!response.ok()) return RefuseLogin(exchange_->user(), response.status());
  if (!exchange_->done()) {
    // The client may hang up instead of acknowledging a refusal.
    if (!exchange_->refusal().empty()) server_.Log("login_failed", caller_.address, exchange_->refusal());
    stream().Send(EncodeFrame(FrameType::kLogin, *response));
    return absl::OkStatus();
  }
  std::string principal = security::UserPrincipal(exchange_->user());
  if (accepted_.load() && principal != caller_.principal) {
    return RefuseLogin(exchange_->user(), LoginFailed("a connection can't change its principal"));
  }
  caller_.principal = std::move(principal);
  credential_watch_ = server_.login_.accounts->WatchCredential(
      mechanism_, exchange_->user(), [frames = caller_.stream](const absl::Status& why) { frames->Close(why); });
  return Accept(*response, SessionLifetime(std::exchange(exchange_, nullptr)->lifetime()));
}

void TcpServer::Session::AwaitLogin(std::string token, std::function<bool()> waits) {
  auto resume = [self = shared_from_this(), token = std::move(token), waits = std::move(waits)]() mutable {
    if (waits()) return self->AwaitLogin(std::move(token), std::move(waits));
    if (const absl::Status status = self->OnLoginToken(token); !status.ok()) return self->Refuse(status);
    self->login_wait_ = Executor::kNoTimer;
  };
  login_wait_ = lane_.thread->PostAt(net::MonotonicNow() + security::kLoginPollInterval, std::move(resume));
}

absl::Duration TcpServer::Session::SessionLifetime(absl::Duration of_credential) const {
  const auto& lifetimes = server_.login_.accounts->options().session_lifetimes;
  const auto found = lifetimes.find(mechanism_);
  const bool is_set = found != lifetimes.end() && found->second > absl::ZeroDuration();
  if (!is_set && of_credential == absl::InfiniteDuration()) return of_credential;
  return std::min({is_set ? found->second : of_credential, of_credential, absl::Milliseconds(UINT32_MAX)});
}

absl::Status TcpServer::Session::Accept(absl::string_view token, absl::Duration lifetime) {
  // Before the kAccept, the caller knows that it has sent no proposal.
  const net::CallerKind kind = purpose_ == TcpPurpose::kNodeStream ? net::CallerKind::kNode : net::CallerKind::kClient;
  if (IsForStream(purpose_) && caller_.overflow != nullptr && !caller_.overflow->Claim(kind)) {
    return PortIsFull(Reason::kShuttingDown);
  }
  if (!accepted_.load() && purpose_ == TcpPurpose::kPeer) {
    auto peer = std::make_shared<TcpInboundStream>(server_.door_, caller_.stream, caller_.address, caller_.principal);
    peer->set_overflow(caller_.overflow);
    if (!server_.door_->Enter(peer)) {
      return MakeError(Reason::kShuttingDown, Outcome::kNotApplied,
                       "the listener is stopping, or too many peers are connecting");
    }
    peer_ = std::move(peer);
  }
  if (purpose_ != TcpPurpose::kPeer) stream().SetFrameBytesMax(FrameBytesMax(purpose_));
  if (purpose_ != TcpPurpose::kPeer && !accepted_.load()) stream().SetResponseBudget(server_.responses_);
  deadline_ = lifetime == absl::InfiniteDuration() ? INT64_MAX : (net::MonotonicNow() + lifetime).nanos();
  stream().Send(EncodeAccept({kTcpProtocolVersion, lifetime, token}));
  accepted_ = true;  // set last, so that Tick can't send a kPong before the kAccept
  return absl::OkStatus();
}

absl::Status TcpServer::Session::RefuseLogin(absl::string_view user, const absl::Status& why) {
  const absl::string_view cause =
      exchange_ == nullptr || exchange_->refusal().empty() ? why.message() : exchange_->refusal();
  server_.Log(
      "login_failed", caller_.address,
      user.empty() ? std::string(cause) : absl::StrCat("as ", user.substr(0, kLoggedUserBytesMax), ": ", cause));
  if (server_.requires_login() && server_.login_.accounts->on_node_refused != nullptr)
    server_.login_.accounts->on_node_refused(user.substr(0, kLoggedUserBytesMax), caller_.address);
  refusal_delay_ = server_.login_.failure_delay;
  return why;
}

// ---- Liveness and the end --------------------------------------------------------------------------

void TcpServer::Session::Tick(Instant now) {
  const bool accepted = accepted_.load();
  const bool is_held_up = lane_.in_handler.load(std::memory_order_relaxed) ||
                          (purpose_ != TcpPurpose::kPeer && !server_.calls_->budget()->HasRoom()) ||
                          (carries_bytes() && bytes_->is_paused() && stream().unsent_bytes() == 0);
  if (now.nanos() >= deadline_.load())
    return stream().Close(absl::DeadlineExceededError("the client didn't log in, or renew its login, in time"));
  if (!accepted) return;
  const uint64_t received = stream().received_bytes();
  const uint64_t unsent = stream().unsent_bytes();
  const bool has_received = std::exchange(received_bytes_, received) != received;
  const bool has_sent = unsent < std::exchange(unsent_bytes_, unsent);
  silent_ticks_ = has_received || has_sent || is_held_up ? 0 : silent_ticks_ + 1;
  if (silent_ticks_ >= kSilentTicksUntilClose)
    return stream().Close(absl::DeadlineExceededError("the client has sent nothing for too long, not even a ping"));
  // A client's ping may be waiting unread, because a slow handler is running or earlier frames are still arriving. Send
  // a pong without waiting for the ping, so that the client doesn't consider this node dead. A client never answers a
  // pong, so one pong can't cause the next.
  if (unsent == 0 && (is_held_up || has_received)) stream().Send(EncodeFrame(FrameType::kPong));
}

void TcpServer::Session::Refuse(const absl::Status& why) {
  const auto respond = [stream = caller_.stream, why] {
    stream->Send(EncodeRefusal(why));
    stream->CloseWhenSent(why);
  };
  if (refusal_delay_ <= absl::ZeroDuration()) return respond();
  lane_.thread->PostAt(net::MonotonicNow() + refusal_delay_, respond);
}

void TcpServer::Session::OnClosed(absl::Status /*why*/) {
  lane_.thread->Cancel(login_wait_);
  credential_watch_ = nullptr;
  if (peer_ != nullptr) std::exchange(peer_, nullptr)->OnClosed();
  if (bytes_ != nullptr) bytes_->OnClosed();
  server_.calls_->OnClosed(caller_.stream.get());
  server_.Remove(this);
}

// ---- The server ------------------------------------------------------------------------------------

TcpServer::TcpServer(const TcpListenerOptions& options)
    : log_sink_(options.log_sink == nullptr ? NullLogSink() : options.log_sink),
      tls_(net::TlsContext::Of(options.tls, log_sink_)),
      door_(std::make_shared<PeerDoor>(tls_ != nullptr && tls_->restricts_anonymous())),
      guard_(door_->refuses_anonymous()),
      calls_(std::make_shared<TcpServedCalls>(options.call_timeout_max)),
      login_{.timeout = options.handshake_timeout},
      executors_(options.executors) {}

TcpServer::~TcpServer() {
  BeginStop();
  AwaitStop(net::MonotonicNow());
}

absl::Status TcpServer::StartLane(Lane& lane) {
  if (lane.thread != nullptr) return absl::OkStatus();
  auto thread = net::IoThread::Start(&lane == &peer_lane_ ? "quorate-peer" : "quorate-rpc", executors_);
  if (!thread.ok()) return thread.status();
  lane.thread = *std::move(thread);
  return absl::OkStatus();
}

absl::Status TcpServer::Start() {
  const absl::Status started = enabled_ && !streams_.empty() ? StartLane(stream_lane_) : absl::OkStatus();
  return started.ok() ? started : MakeError(Reason::kOverloaded, Outcome::kNotApplied, started.message());
}

void TcpServer::OnConnection(net::Connection connection) {
  const auto purpose = static_cast<TcpPurpose>(connection.first_bytes[net::kTcpPreamble.size()]);
  connection.first_bytes.erase(0, net::kTcpPreamble.size() + 1);
  if (!enabled_ || (purpose != TcpPurpose::kPeer && purpose != TcpPurpose::kCalls && !IsForStream(purpose))) {
    ::close(connection.fd);
    return;
  }
  const bool is_peer = purpose == TcpPurpose::kPeer;
  Lane* chosen = is_peer ? &peer_lane_ : purpose == TcpPurpose::kCalls ? &call_lane_ : &stream_lane_;
  if (const absl::Status started = StartLane(*chosen); !started.ok()) {
    // The handlers of calls may block, so peers never share their thread.
    if (is_peer || stream_lane_.thread == nullptr) {
      RefuseWithoutThread(connection);
      NoteShortage(started);
      return Log("connection_refused", connection.peer, started.message());
    }
    chosen = &stream_lane_;
  }
  Lane& lane = *chosen;
  net::FrameStreamOptions options;
  options.frame_bytes_max = LoginFrameBytesMax();
  options.waits_for_output = purpose == TcpPurpose::kCalls;
  options.budget = is_peer ? nullptr : calls_->budget();
  TcpServedCalls::Caller caller{
      .address = connection.peer, .principal = connection.principal, .overflow = connection.overflow};
  caller.stream = net::FrameStream::Make(lane.thread.get(), std::move(connection), options);
  if (caller.overflow != nullptr) {
    // A client that heard nothing would take this port for one without the protocol.
    const auto close = [weak = std::weak_ptr(caller.stream)] {
      const std::shared_ptr<net::FrameStream> stream = weak.lock();
      if (stream == nullptr) return;
      stream->Send(EncodeRefusal(PortIsFull(Reason::kShuttingDown)));
      stream->Close(PortIsFull(Reason::kShuttingDown));
    };
    caller.overflow->OnEviction(close, /*awaits_hello=*/is_peer);
  }
  const auto session = std::make_shared<Session>(this, &lane, purpose, std::move(caller));
  {
    const MutexLock lock(mutex_);
    sessions_.emplace(session.get(), session);
  }
  session->stream().Start(session, "");
}

const ByteStreamFactory* TcpServer::FindStream(absl::string_view method) const {
  const auto found = streams_.find(method);
  return found == streams_.end() ? nullptr : &found->second;
}

absl::StatusOr<std::shared_ptr<net::IoThread>> TcpServer::OutgoingThread() {
  const MutexLock lock(mutex_);
  if (std::shared_ptr<net::IoThread> running = outgoing_thread_.lock()) return running;
  absl::StatusOr<std::shared_ptr<net::IoThread>> started = net::IoThread::Start("quorate-rpc", executors_);
  if (started.ok()) outgoing_thread_ = *started;
  return started;
}

size_t TcpServer::LoginFrameBytesMax() const {
  const bool takes_tokens = requires_login() && login_.accounts->options().oauth.verifier != nullptr;
  return kEarlyFrameBytesMax + (takes_tokens ? security::kTokenBytesMax : 0);
}

void TcpServer::Tick(Instant now) {
  door_->EndOverdue(now);
  calls_->EndOverdue(now);
  for (const auto& session : Sessions()) session->Tick(now);
}

std::optional<HealthProblem> TcpServer::limit() const {
  const MutexLock lock(limit_mutex_);
  return limit_;
}

void TcpServer::NoteShortage(const absl::Status& why) {
  const MutexLock lock(limit_mutex_);
  shortage_ = LimitProblem("new connections", absl::StrCat("a limit of the process (", why.message(), ")"),
                           "Let the application use fewer threads and descriptors, or raise their limits");
  shortage_lapses_ = net::MonotonicNow() + RecentProblems::kLapse;
}

void TcpServer::NoteLimit(std::optional<HealthProblem> problem) {
  {
    const MutexLock lock(limit_mutex_);
    if (!problem.has_value() && net::MonotonicNow() < shortage_lapses_) problem = shortage_;
    if (!std::exchange(limit_, problem).has_value() && !problem.has_value()) return;
  }
  const MutexLock lock(watcher_mutex_);
  if (limit_watcher_ != nullptr) limit_watcher_(problem);
}

void TcpServer::WatchLimit(std::function<void(const std::optional<HealthProblem>&)> watcher) {
  const MutexLock lock(watcher_mutex_);
  limit_watcher_ = std::move(watcher);
}

void TcpServer::BeginStop() {
  calls_->RefuseNewCalls();
  door_->Close();
  for (const auto& session : Sessions()) {
    if (!session->carries_calls() && !session->carries_bytes())
      session->stream().Close(absl::CancelledError("this node is stopping"));
  }
}

void TcpServer::AwaitStop(Instant deadline) {
  const absl::Status why = absl::CancelledError("this node is stopping");
  calls_->AwaitIdle(deadline);
  if (net::MonotonicNow() < deadline) {
    for (const auto& session : Sessions()) {
      if (!session->carries_bytes()) session->stream().CloseWhenSent(why);
    }
    AwaitNoSessions(deadline);
  }
  for (const auto& session : Sessions()) session->stream().Close(why);
  AwaitNoSessions(Instant::Infinite());
  peer_lane_.thread = nullptr;
  call_lane_.thread = nullptr;
  stream_lane_.thread = nullptr;
}

std::vector<std::shared_ptr<TcpServer::Session>> TcpServer::Sessions() {
  std::vector<std::shared_ptr<Session>> all;
  const MutexLock lock(mutex_);
  all.reserve(sessions_.size());
  for (const auto& [raw, session] : sessions_) all.push_back(session);
  return all;
}

void TcpServer::AwaitNoSessions(Instant deadline) {
  const MutexLock lock(mutex_);
  for (Instant now = net::MonotonicNow(); now < deadline && !sessions_.empty(); now = net::MonotonicNow()) {
    none_left_.WaitFor(mutex_, deadline - now);
  }
}

void TcpServer::Remove(const Session* session) {
  const MutexLock lock(mutex_);
  sessions_.erase(session);  // doesn't destroy the session under the lock, because the stream still owns it
  if (sessions_.empty()) none_left_.NotifyAll();
}

void TcpServer::Log(const std::string& kind, absl::string_view address, absl::string_view reason) {
  if (!log_sink_->Enabled(LogLevel::kWarning) || !throttle_.Allow(kind, net::MonotonicNow())) return;
  log_sink_->Write(LogLevel::kWarning, "transport",
                   absl::StrCat("event=", kind, " peer=", address, " reason=", QuotedText(reason)));
}

// ---- Served calls ---------------------------------------------------------------------------------------------------

namespace {

// Caps a connection's unsent responses. The server stops reading new requests while any response is unsent. That alone
// isn't enough, because the calls that are already in flight keep adding responses.
constexpr uint64_t kUnsentResponseBytesMax = 8 * limits::kRpcMessageBytesMax;
// Errors, and responses up to this size, are sent even above the cap. Their memory is bounded, because each call in
// flight adds only one, and a connection has at most kCallsPerConnectionMax calls.
constexpr size_t kSmallResponseBytesMax = 1024;

}  // namespace

// The callback through which a handler responds. If the handler drops it unused, the destructor sends an error.
class TcpServedCalls::Reply {
 public:
  Reply(std::shared_ptr<TcpServedCalls> calls, const net::FrameStream* stream, uint64_t serial)
      : calls_(std::move(calls)), stream_(stream), serial_(serial) {}
  Reply(Reply&&) noexcept = default;
  ~Reply() {
    if (calls_ != nullptr) (*this)(absl::InternalError("the handler dropped the call without an answer"));
  }
  void operator()(absl::StatusOr<std::string> result) {
    std::exchange(calls_, nullptr)->Complete(stream_, serial_, std::move(result));
  }

 private:
  std::shared_ptr<TcpServedCalls> calls_;
  const net::FrameStream* stream_;  // used only as a map key
  uint64_t serial_;
};

void TcpServedCalls::Begin(const Caller& caller, const RequestBody& request, net::BudgetShare share) {
  const auto refuse = [&](const absl::Status& why) { caller.stream->Send(EncodeResponse(request.id, why)); };
  if (refusing_.load()) return refuse(PortIsStopping());
  const auto handler = handlers_.find(request.method);
  if (handler == handlers_.end()) return refuse(NotServed(request.method));
  const absl::Duration timeout = std::min(request.timeout, timeout_max_);
  uint64_t serial = 0;
  {
    const MutexLock lock(mutex_);
    if (Entries& entries = calls_[caller.stream.get()]; entries.size() < kCallsPerConnectionMax) {
      serial = ++last_serial_;
      entries.emplace(serial, Entry{caller.stream, request.id, net::MonotonicNow() + timeout, std::move(share)});
    }
  }
  if (serial == 0) {
    return refuse(MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                            absl::StrCat(kCallsPerConnectionMax, " calls are in flight on this connection already")));
  }
  RpcRequest call{handler->first, std::string(request.payload), timeout, caller.address, caller.principal};
  (*handler->second)(std::move(call), Reply(shared_from_this(), caller.stream.get(), serial));
}

void TcpServedCalls::Complete(const net::FrameStream* stream, uint64_t serial, absl::StatusOr<std::string> result) {
  // Destroy `call` after unlocking. It holds a share of the memory budget, and freeing that share may resume reads.
  Entries::node_type call;
  bool is_busy = false;
  {
    const MutexLock lock(mutex_);
    const auto entries = calls_.find(stream);
    if (entries == calls_.end()) return;
    is_busy = entries->second.size() >= kCallsOfBusyConnection;
    call = entries->second.extract(serial);
    if (call.empty()) return;
    if (entries->second.empty()) calls_.erase(entries);
    ++responding_;
  }
  if (result.ok() && result->size() > limits::kRpcMessageBytesMax) {
    result = MakeError(Reason::kTooLarge, Outcome::kUnknown,
                       absl::StrCat("the answer has ", result->size(), " bytes; at most ", limits::kRpcMessageBytesMax,
                                    " can be sent"));
  }
  const Entry& entry = call.mapped();
  if (result.ok() && result->size() > kSmallResponseBytesMax &&
      entry.stream->unsent_bytes() > kUnsentResponseBytesMax) {
    result = MakeError(Reason::kOverloaded, Outcome::kUnknown,
                       absl::StrCat("the response was dropped, because more than ", kUnsentResponseBytesMax,
                                    " bytes of earlier responses wait to be sent on this connection"));
  }
  WireFrame frame = EncodeResponse(entry.id, std::move(result));
  is_busy ? entry.stream->SendSoon(std::move(frame)) : entry.stream->Send(std::move(frame));
  const MutexLock lock(mutex_);
  if (--responding_ == 0 && calls_.empty()) idle_.NotifyAll();
}

void TcpServedCalls::OnClosed(const net::FrameStream* stream) {
  decltype(calls_)::node_type dropped;  // destroyed after unlocking
  const MutexLock lock(mutex_);
  dropped = calls_.extract(stream);
  if (calls_.empty()) idle_.NotifyAll();
}

void TcpServedCalls::EndOverdue(Instant now) {
  std::vector<std::pair<const net::FrameStream*, uint64_t>> overdue;
  {
    const MutexLock lock(mutex_);
    for (const auto& [stream, entries] : calls_) {
      for (const auto& [serial, entry] : entries) {
        if (entry.deadline <= now) overdue.emplace_back(stream, serial);
      }
    }
  }
  for (const auto& [stream, serial] : overdue) {
    Complete(stream, serial,
             MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "the server didn't finish the call in time"));
  }
}

void TcpServedCalls::AwaitIdle(Instant deadline) {
  const MutexLock lock(mutex_);
  for (Instant now = net::MonotonicNow(); now < deadline && (!calls_.empty() || responding_ > 0);
       now = net::MonotonicNow()) {
    idle_.WaitFor(mutex_, deadline - now);
  }
}

}  // namespace quorate::transport
