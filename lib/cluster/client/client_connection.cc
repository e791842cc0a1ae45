// A client's connection to one Kafka listener. A "call" is a request together with the callback for its response. A
// "frame" is one request or response on the wire, preceded by its length.
//
// A new connection starts with a "setup": the client sends ApiVersions, and then logs in with SASL if it has
// credentials. Calls wait until the setup is complete.
//
// When a connection breaks, the client can run a "liveness check": it reconnects to find out whether the peer is down.
// The peer is "gone" if it refuses the new connection.

#include "cluster/client/client_connection.h"

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/invariant.h"
#include "base/mutex.h"
#include "base/retry.h"
#include "cluster/client/client_login.h"
#include "net/dial.h"
#include "net/frame_stream.h"
#include "net/monotonic.h"
#include "net/tls_context.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "security/oauth_bearer.h"
#include "wire/messages/api_versions.h"
#include "wire/messages/quorate.h"

namespace quorate::client {
namespace {

constexpr size_t kWaitingCallsMax = 1024;
// A liveness check can take several attempts, because a dying process may still accept and reset connections. The check
// ends as soon as the client connects or the peer refuses the connection.
//
// The client retries quickly for this long at the start of a liveness check. Afterwards it uses the normal backoff.
constexpr absl::Duration kFastAttemptsAfterLoss = absl::Seconds(1);
// The client gives up a liveness check after this time.
constexpr absl::Duration kAttemptsAfterLoss = absl::Seconds(10);
// If a connection breaks within this time after its setup, the client backs off before it reconnects.
constexpr absl::Duration kShortLifetime = absl::Milliseconds(100);
// The version of the first ApiVersions request. Kafka 2.4 and later support this version.
constexpr int16_t kApiVersionsVersion = 3;
constexpr int16_t kApiVersionsVersionWithAddressee = 5;
// The size limit for a connection's first response. A valid ApiVersions response is much smaller. The limit catches a
// plaintext client that has connected to a TLS port. The server then sends a TLS alert, whose first bytes look like a
// huge frame length.
constexpr size_t kFirstResponseBytesMax = 1u << 20;
constexpr absl::string_view kHandshakeFailureUrl = "quorate.dev/handshake-failure";
constexpr absl::string_view kTlsFailureUrl = "quorate.dev/tls-failure";
// Once this fraction of the SASL session's lifetime has passed, the next call triggers a new login.
constexpr double kSessionUsedMax = 0.8;

absl::Status Unreachable(Outcome outcome, absl::string_view why) {
  return MakeError(Reason::kUnreachable, outcome, why);
}

absl::Status TlsFailure(absl::string_view why) {
  absl::Status status = Unreachable(Outcome::kNotApplied, why);
  status.SetPayload(kTlsFailureUrl, absl::Cord());
  return status;
}

// ---- The connection ------------------------------------------------------------------------------------------

class ConnectionImpl final : public ClientConnection,
                             public net::FrameReceiver,
                             public std::enable_shared_from_this<ConnectionImpl> {
 public:
  ConnectionImpl(net::IoThread* thread, ClientConnectionOptions options)
      : thread_(thread), options_(std::move(options)), backoff_(options_.backoff_min, options_.backoff_max) {}

  void Call(ClientCall call) override;
  void Connect(absl::Duration after) override;
  void CheckAlive() override;
  void Stop() override;

 private:
  enum class State : uint8_t { kIdle, kConnecting, kReady };
  struct Pending {
    ClientCall call;
    Instant deadline;
    int32_t correlation_id = 0;
    int16_t version = 0;
  };
  using Calls = std::deque<Pending>;
  struct Range {
    int16_t min = 0;
    int16_t max = -1;
  };

  bool OnFrame(net::Frame frame, net::BudgetShare share) override;
  void OnClosed(absl::Status why) override;

  // These run on the I/O thread.
  void Attempt();
  void OnDialled(net::Dialled dialled);
  void OnAttemptFailed(const absl::Status& why, bool refused);
  bool OnSetupResponse(absl::string_view frame);
  void CheckDeadlines();

  absl::Status OnApiVersionsLocked(absl::string_view frame) QUORATE_REQUIRES(mutex_);
  absl::Status OnLoginResponseLocked(absl::string_view frame) QUORATE_REQUIRES(mutex_);
  void BeginLoginLocked() QUORATE_REQUIRES(mutex_);
  void AwaitSetupResponseLocked() QUORATE_REQUIRES(mutex_);
  void ConnectLocked() QUORATE_REQUIRES(mutex_);
  void BackOffLocked() QUORATE_REQUIRES(mutex_);
  // Sends the request in `pending`. If the request can't be sent, returns the error and moves `pending` into `*back`.
  // The caller must then release the lock, and pass the error to `back->call.done`.
  absl::Status SendLocked(Pending pending, Pending* back) QUORATE_REQUIRES(mutex_);
  void WatchLocked(Instant deadline) QUORATE_REQUIRES(mutex_);
  static void Fail(Calls calls, const absl::Status& why);
  [[nodiscard]] bool AwaitsToken() const {
    return options_.credentials.login != nullptr && options_.credentials.login->awaits_token();
  }
  [[nodiscard]] int16_t SetupVersion() const {
    return options_.cluster.is_zero() ? kApiVersionsVersion : kApiVersionsVersionWithAddressee;
  }

  net::IoThread* const thread_;
  const ClientConnectionOptions options_;

  Mutex mutex_;
  State state_ QUORATE_GUARDED_BY(mutex_) = State::kIdle;
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
  std::shared_ptr<net::Dial> dial_ QUORATE_GUARDED_BY(mutex_);
  std::shared_ptr<net::FrameStream> stream_ QUORATE_GUARDED_BY(mutex_);
  std::map<int16_t, Range> ranges_ QUORATE_GUARDED_BY(mutex_);  // the peer's supported versions, by API
  Calls waiting_ QUORATE_GUARDED_BY(mutex_);                    // calls that wait for a connection or a login
  Calls in_flight_ QUORATE_GUARDED_BY(mutex_);                  // sent calls, in the order of their responses
  ClusterIdentity identity_ QUORATE_GUARDED_BY(mutex_);         // as of the setup
  // Whether a call with a pin needs a new setup: the server had no history yet, or the address may lead elsewhere now.
  bool is_identity_in_doubt_ QUORATE_GUARDED_BY(mutex_) = false;
  bool is_reconnecting_ QUORATE_GUARDED_BY(mutex_) = false;  // stream_ is closing for that reason
  int32_t last_correlation_id_ QUORATE_GUARDED_BY(mutex_) = 0;
  Backoff backoff_ QUORATE_GUARDED_BY(mutex_);
  // Non-null during a login. New calls wait until the login ends.
  std::unique_ptr<ClientLogin> login_ QUORATE_GUARDED_BY(mutex_);
  Instant login_due_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();  // when the SASL session needs a new login
  absl::Status login_failure_ QUORATE_GUARDED_BY(mutex_);  // set if stream_ is closing because the login failed
  Instant ready_since_ QUORATE_GUARDED_BY(mutex_);
  // True during a liveness check. A disconnect or CheckAlive starts the check.
  bool lost_ QUORATE_GUARDED_BY(mutex_) = false;
  Instant lost_at_ QUORATE_GUARDED_BY(mutex_);
  bool gone_ QUORATE_GUARDED_BY(mutex_) = false;  // the peer refused the last connection attempt
  Instant next_attempt_ QUORATE_GUARDED_BY(mutex_);
  Executor::TimerId attempt_timer_ QUORATE_GUARDED_BY(mutex_) = Executor::kNoTimer;
  // The deadline for an ApiVersions or login response.
  Instant response_due_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();
  Instant check_at_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();  // when check_timer_ runs CheckDeadlines
  Executor::TimerId check_timer_ QUORATE_GUARDED_BY(mutex_) = Executor::kNoTimer;
  CondVar closed_;  // signalled when dial_ or stream_ becomes null
};

// ---- Calls ---------------------------------------------------------------------------------------------------

void ConnectionImpl::Fail(Calls calls, const absl::Status& why) {
  for (Pending& pending : calls) std::move(pending.call.done)(why);
}

void ConnectionImpl::Call(ClientCall call) {
  Pending pending;
  pending.deadline = net::MonotonicNow() + call.timeout;
  pending.call = std::move(call);
  absl::Status problem;
  {
    const MutexLock lock(mutex_);
    WatchLocked(pending.deadline);
    if (!stopped_ && !login_due_.is_infinite() && net::MonotonicNow() >= login_due_) BeginLoginLocked();
    if (pending.call.pin != nullptr && is_identity_in_doubt_ && state_ == State::kReady && in_flight_.empty() &&
        !std::exchange(is_reconnecting_, true)) {
      stream_->Close(absl::UnavailableError("the server must say again who it is"));
    }
    if (stopped_) {
      problem = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is stopping");
    } else if (state_ == State::kReady && login_ == nullptr && !is_reconnecting_) {
      problem = SendLocked(std::move(pending), &pending);
    } else if (waiting_.size() >= kWaitingCallsMax) {
      problem = MakeError(Reason::kOverloaded, Outcome::kNotApplied, "too many calls are waiting for a connection");
    } else {
      waiting_.push_back(std::move(pending));
      if (state_ == State::kIdle) ConnectLocked();
      return;
    }
  }
  if (!problem.ok()) std::move(pending.call.done)(problem);
}

absl::Status ConnectionImpl::SendLocked(Pending pending, Pending* back) {
  if (absl::Status refusal = pending.call.pin == nullptr ? absl::OkStatus() : pending.call.pin->Admit(identity_);
      !refusal.ok()) {
    is_identity_in_doubt_ = true;
    *back = std::move(pending);
    return refusal;
  }
  const wire::Api& api = *pending.call.api;
  const auto range = ranges_.find(static_cast<int16_t>(api.key));
  const int16_t version =
      range == ranges_.end() ? int16_t{-1} : std::min({api.max_version, pending.call.newest, range->second.max});
  if (range == ranges_.end() || version < std::max({pending.call.oldest, api.min_version, range->second.min})) {
    *back = std::move(pending);
    return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                     absl::StrCat("the server doesn't offer ", api.name, " in a version that this client needs"));
  }
  QUORATE_INVARIANT(stream_ != nullptr && pending.call.done != nullptr, "api=", api.name);
  pending.version = version;
  pending.correlation_id = ++last_correlation_id_;
  stream_->Send(std::move(pending.call.encode)({&api, version, pending.correlation_id, options_.client_id}));
  in_flight_.push_back(std::move(pending));
  return absl::OkStatus();
}

bool ConnectionImpl::OnFrame(net::Frame frame, net::BudgetShare) {
  Pending responded;
  absl::StatusOr<wire::ResponseFrame> response = absl::InternalError("");
  {
    const MutexLock lock(mutex_);
    // When the client logs in again, calls that it sent earlier may still be in flight. Their responses arrive before
    // the login response. So treat the frame as a login response only if no call is in flight.
    if (state_ == State::kReady && (login_ == nullptr || !in_flight_.empty())) {
      if (!in_flight_.empty()) {
        const Pending& first = in_flight_.front();
        response = wire::DecodeResponseFrame(frame.bytes, *first.call.api, first.version);
        if (response.ok() && response->correlation_id != first.correlation_id) response = absl::InternalError("");
      }
      if (!response.ok()) {
        stream_->Close(absl::DataLossError("received a response that matches no request"));
        return false;
      }
      responded = std::move(in_flight_.front());
      in_flight_.pop_front();
      if (login_ != nullptr) AwaitSetupResponseLocked();
    }
  }
  if (responded.call.api == nullptr) return OnSetupResponse(frame.bytes);
  if (!response->status.empty()) {
    absl::Status failed = DecodeStatus(response->status);
    if (!failed.ok()) {
      std::move(responded.call.done)(std::move(failed));
      return true;
    }
  }
  std::move(responded.call.done)(ClientCall::Response{responded.version, std::move(frame.owner), response->body});
  return true;
}

// ---- Connecting ----------------------------------------------------------------------------------------------

void ConnectionImpl::Connect(absl::Duration after) {
  thread_->PostAt(net::MonotonicNow() + after, [self = shared_from_this()] {
    const MutexLock lock(self->mutex_);
    if (self->stopped_ || self->state_ == State::kReady) return;
    if (self->gone_ && !std::exchange(self->lost_, true)) self->lost_at_ = net::MonotonicNow();
    // Skip the backoff from earlier failures, because the caller wants to know now whether the broker is up.
    self->backoff_.Reset();
    self->next_attempt_ = Instant();
    if (self->state_ == State::kIdle || self->thread_->Cancel(self->attempt_timer_)) self->ConnectLocked();
  });
}

void ConnectionImpl::CheckAlive() {
  const MutexLock lock(mutex_);
  if (stopped_ || state_ == State::kReady) return;
  if (!std::exchange(lost_, true)) lost_at_ = net::MonotonicNow();
  if (state_ == State::kIdle) ConnectLocked();
}

void ConnectionImpl::ConnectLocked() {
  state_ = State::kConnecting;
  auto attempt = [self = shared_from_this()] { self->Attempt(); };
  if (next_attempt_ > net::MonotonicNow()) {
    attempt_timer_ = thread_->PostAt(next_attempt_, std::move(attempt));
  } else {
    thread_->Post(std::move(attempt));
  }
}

void ConnectionImpl::BackOffLocked() { next_attempt_ = net::MonotonicNow() + backoff_.Next(); }

void ConnectionImpl::Attempt() {
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    // A liveness check needs no token, and mustn't wait for an issuer.
    if (!lost_ && AwaitsToken()) {
      next_attempt_ = net::MonotonicNow() + security::kLoginPollInterval;
      return ConnectLocked();
    }
  }
  const std::optional<Endpoint> endpoint = options_.locate();
  if (!endpoint.has_value())
    return OnAttemptFailed(Unreachable(Outcome::kNotApplied, "the broker's address is unknown"), false);
  const MutexLock lock(mutex_);
  if (stopped_) return;
  dial_ = net::Dial::Start(thread_, *endpoint, {.timeout = options_.connect_timeout, .tls = options_.credentials.tls},
                           [self = shared_from_this()](net::Dialled dialled) { self->OnDialled(std::move(dialled)); });
}

void ConnectionImpl::OnDialled(net::Dialled dialled) {
  if (dialled.tls_failed) return OnAttemptFailed(TlsFailure(dialled.status.message()), false);
  if (!dialled.status.ok()) return OnAttemptFailed(dialled.status, dialled.refused);
  net::FrameStreamOptions options;
  options.frame_bytes_max = kFirstResponseBytesMax;
  options.resets_if_abandoned = true;
  const std::shared_ptr<net::FrameStream> stream =
      net::FrameStream::Make(thread_, std::move(dialled.connection), options);
  const MutexLock lock(mutex_);
  dial_ = nullptr;
  stream_ = stream;
  stream->Start(shared_from_this(), "");
  if (stopped_) return stream->Close(absl::CancelledError("stopped"));
  const wire::RequestHeader header{&wire::ApiOf(wire::ApiKey::kApiVersions), SetupVersion(), 0, options_.client_id};
  wire::ApiVersionsRequest request;
  request.client_software_name = std::string(wire::kQuorateSoftwareName);
  request.client_software_version = "1";
  if (!options_.cluster.is_zero()) {
    request.cluster_id = options_.cluster.ToString();
    request.node_id = options_.node.value();
  }
  stream->Send(wire::EncodeRequestFrame(header, request));
  AwaitSetupResponseLocked();
}

void ConnectionImpl::AwaitSetupResponseLocked() {
  if (!in_flight_.empty()) return;
  response_due_ = net::MonotonicNow() + options_.connect_timeout;
  WatchLocked(response_due_);
}

void ConnectionImpl::BeginLoginLocked() {
  login_due_ = Instant::Infinite();
  login_ = std::make_unique<ClientLogin>(options_.credentials.login, options_.client_id,
                                         ranges_[static_cast<int16_t>(wire::ApiKey::kSaslAuthenticate)].max);
  stream_->Send(login_->Start());
  AwaitSetupResponseLocked();
}

absl::Status ConnectionImpl::OnLoginResponseLocked(absl::string_view frame) {
  absl::StatusOr<std::vector<BufferSlice>> next = login_->OnResponse(frame);
  if (!next.ok()) return next.status();
  if (next->empty()) {
    const absl::Duration lifetime = std::exchange(login_, nullptr)->session_lifetime();
    if (lifetime > absl::ZeroDuration()) login_due_ = net::MonotonicNow() + lifetime * kSessionUsedMax;
  } else {
    stream_->Send(*std::move(next));
    AwaitSetupResponseLocked();
  }
  return absl::OkStatus();
}

absl::Status ConnectionImpl::OnApiVersionsLocked(absl::string_view frame) {
  const wire::Api& api = wire::ApiOf(wire::ApiKey::kApiVersions);
  absl::StatusOr<wire::ApiVersionsResponse> reply = wire::ApiVersionsResponse();
  const absl::StatusOr<wire::ResponseFrame> response = wire::DecodeResponseFrame(frame, api, SetupVersion());
  if (response.ok()) reply = wire::Decode<wire::ApiVersionsResponse>(response->body, SetupVersion());
  if (reply.ok() && reply->error_code == wire::kRebootstrapRequired) {
    return absl::FailedPreconditionError(absl::StrCat("the address of broker ", options_.node.value(),
                                                      " leads to another node; check DNS and advertised.listeners"));
  }
  if (!response.ok() || !reply.ok() || reply->error_code != wire::kNone) {
    return absl::DataLossError("the server at this address isn't a Kafka broker");
  }
  stream_->SetFrameBytesMax(options_.response_bytes_max);
  identity_ = DecodeIdentity(reply->identity);
  is_identity_in_doubt_ = !identity_.cluster.is_zero() && identity_.history == 0;
  for (const auto& range : reply->api_keys) ranges_[range.api_key] = {range.min_version, range.max_version};
  if (options_.credentials.login == nullptr) return absl::OkStatus();
  if (!ranges_.contains(static_cast<int16_t>(wire::ApiKey::kSaslAuthenticate))) {
    return MakeKafkaError(kafka_errors::kIllegalSaslState, "the server doesn't offer SASL; check security.protocol");
  }
  BeginLoginLocked();
  return absl::OkStatus();
}

bool ConnectionImpl::OnSetupResponse(absl::string_view frame) {
  Calls refused;
  std::vector<absl::Status> problems;
  {
    const MutexLock lock(mutex_);
    const absl::Status status = login_ == nullptr ? OnApiVersionsLocked(frame) : OnLoginResponseLocked(frame);
    if (!status.ok()) {
      if (security::IsLoginFailure(status) || security::IsIssuerFailure(status)) login_failure_ = status;
      stream_->Close(status);
      return false;
    }
    if (login_ != nullptr) return true;
    if (std::exchange(state_, State::kReady) != State::kReady) ready_since_ = net::MonotonicNow();
    response_due_ = Instant::Infinite();
    lost_ = false;
    gone_ = false;
    for (Pending& pending : std::exchange(waiting_, {})) {
      Pending back;
      absl::Status problem = SendLocked(std::move(pending), &back);
      if (problem.ok()) continue;
      refused.push_back(std::move(back));
      problems.push_back(std::move(problem));
    }
  }
  for (size_t i = 0; i < refused.size(); ++i) std::move(refused[i].call.done)(problems[i]);
  return true;
}

void ConnectionImpl::OnAttemptFailed(const absl::Status& why, bool refused) {
  Calls waiting;
  bool gone = false;
  {
    const MutexLock lock(mutex_);
    dial_ = nullptr;
    state_ = State::kIdle;
    waiting.swap(waiting_);
    BackOffLocked();
    const Instant now = net::MonotonicNow();
    if (lost_ && !refused && now - lost_at_ < kFastAttemptsAfterLoss) next_attempt_ = now + 2 * options_.backoff_min;
    if (lost_ && (refused || now - lost_at_ >= kAttemptsAfterLoss)) {
      lost_ = false;
      gone = refused && !stopped_;
      gone_ = gone;
    }
    if (lost_ && !stopped_) ConnectLocked();
    closed_.NotifyAll();
  }
  if (gone && options_.on_gone != nullptr) options_.on_gone();
  Fail(std::move(waiting), why);
}

void ConnectionImpl::OnClosed(absl::Status why) {
  Calls in_flight;
  bool was_ready = false;
  absl::Status login_failure;
  {
    const MutexLock lock(mutex_);
    stream_ = nullptr;
    response_due_ = Instant::Infinite();
    login_ = nullptr;
    login_due_ = Instant::Infinite();
    login_failure = std::exchange(login_failure_, absl::OkStatus());
    ranges_.clear();
    is_reconnecting_ = false;
    in_flight.swap(in_flight_);
    was_ready = state_ == State::kReady;
    if (was_ready) {
      state_ = State::kIdle;
      lost_ = options_.on_gone != nullptr;
      lost_at_ = net::MonotonicNow();
      // Back off after a short-lived connection, because the peer may close the next one just as quickly.
      if (net::MonotonicNow() - ready_since_ < kShortLifetime) {
        BackOffLocked();
      } else {
        backoff_.Reset();
      }
      if (!stopped_) ConnectLocked();
    }
    closed_.NotifyAll();
  }
  const std::string text =
      absl::StrCat("the connection broke: ", why.ok() ? "the other side closed it" : why.message());
  if (!was_ready) {
    if (!login_failure.ok()) return OnAttemptFailed(login_failure, false);
    if (absl::IsUnauthenticated(why)) return OnAttemptFailed(TlsFailure(why.message()), false);
    absl::Status failed = Unreachable(Outcome::kNotApplied, absl::StrCat("during Kafka's handshake, ", text));
    failed.SetPayload(kHandshakeFailureUrl, absl::Cord());
    return OnAttemptFailed(failed, false);
  }
  const Reason reason = absl::IsDeadlineExceeded(why) ? Reason::kDeadlineExceeded
                        : absl::IsCancelled(why)      ? Reason::kShuttingDown
                                                      : Reason::kUnreachable;
  Fail(std::move(in_flight), MakeError(reason, Outcome::kUnknown, text));
}

// ---- Deadlines -----------------------------------------------------------------------------------------------

// All calls share one timer, which is set for the earliest deadline. A new call rarely has the earliest deadline, so
// most calls don't need to touch the timer.
void ConnectionImpl::WatchLocked(Instant deadline) {
  if (stopped_ || deadline >= check_at_) return;
  thread_->Cancel(check_timer_);
  check_at_ = deadline;
  check_timer_ = thread_->PostAt(deadline, [self = shared_from_this()] { self->CheckDeadlines(); });
}

void ConnectionImpl::CheckDeadlines() {
  Calls late;
  {
    const MutexLock lock(mutex_);
    check_at_ = Instant::Infinite();
    const Instant now = net::MonotonicNow();
    Instant next = Instant::Infinite();
    for (auto it = waiting_.begin(); it != waiting_.end();) {
      if (it->deadline > now) {
        next = std::min(next, it->deadline);
        ++it;
      } else {
        late.push_back(std::move(*it));
        it = waiting_.erase(it);
      }
    }
    Instant response = response_due_;
    for (const Pending& pending : in_flight_) response = std::min(response, pending.deadline);
    if (response > now) {
      next = std::min(next, response);
    } else if (stream_ != nullptr) {
      stream_->Close(absl::DeadlineExceededError("no response came in time"));
    }
    WatchLocked(next);
  }
  Fail(std::move(late),
       MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                 AwaitsToken() ? "timed out waiting for the issuer's token" : "timed out waiting for a connection"));
}

// ---- End -----------------------------------------------------------------------------------------------------

void ConnectionImpl::Stop() {
  Calls waiting;
  RelockableLock lock(mutex_);
  stopped_ = true;
  waiting.swap(waiting_);
  thread_->Cancel(check_timer_);
  if (dial_ != nullptr) dial_->Cancel();
  if (stream_ != nullptr) stream_->Close(absl::CancelledError("this node is stopping"));
  while (dial_ != nullptr || stream_ != nullptr) closed_.Wait(mutex_);
  // A callback may still be running on the I/O thread. Wait for a task posted to that thread, because the task can run
  // only after the callback has returned.
  bool through = false;
  thread_->Post([this, &through] {
    const MutexLock inner(mutex_);
    through = true;
    closed_.NotifyAll();
  });
  while (!through) closed_.Wait(mutex_);
  lock.Unlock();
  Fail(std::move(waiting), MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is stopping"));
}

}  // namespace

bool IsHandshakeFailure(const absl::Status& status) { return status.GetPayload(kHandshakeFailureUrl).has_value(); }

bool IsSecurityFailure(const absl::Status& status) {
  return security::IsLoginFailure(status) || status.GetPayload(kTlsFailureUrl).has_value();
}

Credentials Credentials::Of(const ClientSecurity& security) {
  if (!security.sasl.has_value()) return {net::TlsContext::Of(security.tls), nullptr};
  return {net::TlsContext::Of(security.tls), std::make_shared<security::SaslLogin>(*security.sasl)};
}

std::shared_ptr<ClientConnection> ClientConnection::Make(net::IoThread* thread, ClientConnectionOptions options) {
  return std::make_shared<ConnectionImpl>(thread, std::move(options));
}

}  // namespace quorate::client
