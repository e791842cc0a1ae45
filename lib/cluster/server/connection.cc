#include "cluster/server/connection.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/invariant.h"
#include "base/memory_budget.h"
#include "base/send_scope.h"
#include "base/utf8.h"
#include "cluster/server/bounds.h"
#include "net/monotonic.h"
#include "wire/frame.h"
#include "wire/messages/quorate.h"

namespace quorate::kafka {
namespace {

// Limits on the requests that one connection has in flight. A single request may exceed the byte limit if no other
// request is in flight. A producer with acks=1 may set no limit itself, and each of its requests waits for the ISR.
constexpr size_t kPipelinedRequestsMax = 1024;
// A small request takes more memory than its bytes, so those beyond a connection's first ones share a limit.
constexpr size_t kOwnRequestsMax = 32;
constexpr size_t kSharedRequestsMax = 16 * kPipelinedRequestsMax;
constexpr size_t kPipelinedBytesMax = 32u << 20;

std::unique_ptr<Login> NewLogin(const ServerOptions& options, const std::string& listener) {
  const auto accounts = options.accounts.find(listener);
  return accounts == options.accounts.end() ? nullptr : std::make_unique<Login>(accounts->second);
}

}  // namespace

// A request in flight. Any thread may complete it.
class Connection::Request final : public Exchange {
 public:
  Request(std::shared_ptr<Connection> connection, net::BudgetShare share)
      : connection_(std::move(connection)), share_(std::move(share)), bytes_(share_.bytes()) {}

  void Respond(std::vector<BufferSlice> frame) override {
    const absl::Status size = row == nullptr ? absl::OkStatus() : CheckResponseSize(row->options.bounds, SizeOf(frame));
    size.ok() ? Finish(End::kResponse, std::move(frame), "") : Close(size.message());
  }
  void RespondWithNothing() override { Finish(End::kNothing, {}, ""); }
  void Close(absl::string_view why) override { Finish(End::kClose, {}, why); }
  void Mute(absl::Duration time) override { connection_->Mute(time); }
  void KeepOpen(absl::Duration time) override {
    const MutexLock lock(connection_->mutex_);
    if (connection_->stream_ != nullptr) connection_->stream_->KeepOpenUntil(net::MonotonicNow() + time);
  }
  bool Reserve(size_t bytes) override {
    ServerState& state = *connection_->state_;
    if (state.budget.used() > state.options.queued_request_bytes_max + MemoryBudget::OfProcess().one_message())
      return false;
    reserved_ = net::BudgetShare(&state.budget, bytes);
    return true;
  }
  bool ReserveWaiting(size_t bytes) override {
    ServerState& state = *connection_->state_;
    net::ByteBudget* budget = &state.waiting;
    {
      const MutexLock lock(connection_->mutex_);
      if (connection_->uses_broker_budget_) budget = &state.waiting_brokers;
    }
    if (budget->HasRoom()) {
      reserved_ = net::BudgetShare(budget, bytes);
      return true;
    }
    state.options.problems->Note(
        arrived,
        LimitProblem("large Fetch, JoinGroup and SyncGroup requests", "the memory limit for waiting requests",
                     "Stop some of those consumers, or give the node more memory"),
        "waiting");
    return false;
  }
  WritableTopics* writable_topics() override { return &connection_->writable_topics_; }
  void OnDisconnect(std::function<void()> notify) override { connection_->on_disconnect_ = std::move(notify); }
  void RespondAndClose(std::vector<BufferSlice> frame, absl::string_view why) {
    Finish(End::kClose, std::move(frame), why);
  }

  [[nodiscard]] size_t bytes() const { return bytes_; }

  const ApiTable::Row* row = nullptr;  // null for ApiVersions and for a raw SASL token
  ApiMetrics* metrics = nullptr;       // null if the request's header is malformed
  Instant arrived;

  // The request's outcome. Only the connection uses these fields, under its lock.
  End end = End::kNone;
  std::vector<BufferSlice> response;
  std::string why;

 private:
  void Finish(End how, std::vector<BufferSlice> frame, absl::string_view reason) {
    const uint64_t bytes = SizeOf(frame);
    if (metrics != nullptr) {
      metrics->duration.Observe(arrived, connection_->state_->options.clock->Now());
      metrics->response_bytes.Add(bytes);
    }
    const std::optional<Completion> completion = connection_->Complete(this, how, std::move(frame), reason);
    if (!completion.has_value()) return;
    reserved_ = net::BudgetShare();
    share_ = net::BudgetShare();
    if (*completion == Completion::kSendIsScheduled) return;
    if (!SendScope::TakeSend(bytes)) return SendScope::Defer([connection = connection_] { connection->PostSend(); });
    if (*completion == Completion::kOnlyRequest) return connection_->OnEnded();
    // This thread may be about to complete the connection's other requests too. Deferring OnEnded lets all their
    // responses go out in one write.
    SendScope::Defer([connection = connection_] { connection->OnEnded(); });
  }

  const std::shared_ptr<Connection> connection_;
  net::BudgetShare share_;
  net::BudgetShare reserved_;
  const size_t bytes_;
};

// ---- Lifecycle -----------------------------------------------------------------------------------------------

Connection::Connection(std::shared_ptr<ServerState> state, Where where, net::IoThread* thread)
    : state_(std::move(state)),
      where_(std::move(where)),
      number_(++state_->last_connection),
      thread_(thread),
      login_(NewLogin(state_->options, where_.listener)) {}

void Connection::Start(std::shared_ptr<net::FrameStream> stream, Events events) {
  events_ = std::move(events);
  {
    const MutexLock lock(mutex_);
    stream_ = stream;
    if (mute_timer_ != Executor::kNoTimer) stream->KeepOpenUntil(muted_until_ + state_->options.idle_max);
  }
  if (login_ != nullptr) {
    // Start the login timer on the I/O thread, because that thread also cancels the timer. The posted task runs before
    // the stream delivers its first frame.
    thread_->Post([self = shared_from_this()] {
      self->login_timer_ = self->thread_->PostAt(net::MonotonicNow() + self->state_->options.login_timeout,
                                                 [self] { self->OnLoginTimeout(); });
    });
  }
  stream->Start(shared_from_this(), "");
}

void Connection::Finish() {
  const MutexLock lock(mutex_);
  finishing_ = true;
  held_ = nullptr;
  if (!closed_ && in_flight_.empty()) stream_->CloseWhenSent(absl::OkStatus());
}

void Connection::CloseNow() {
  const MutexLock lock(mutex_);
  if (!closed_) stream_->Close(absl::CancelledError("the server is stopping"));
}

void Connection::Mute(absl::Duration time) {
  const Instant until = net::MonotonicNow() + time;
  const MutexLock lock(mutex_);
  if (closed_ || until <= muted_until_) return;
  muted_until_ = until;
  // The next request stays in the socket, because in held_ it would take memory from other clients for the whole time.
  // A delay that is set before Start doesn't pause reading, because the first request must identify the peer.
  if (stream_ != nullptr) {
    stream_->PauseUntil(until);
    stream_->KeepOpenUntil(until + state_->options.idle_max);  // a client isn't idle while it is made to wait
  }
  thread_->Cancel(mute_timer_);
  mute_timer_ = thread_->PostAt(until, [weak = weak_from_this(), until] {
    const std::shared_ptr<Connection> self = weak.lock();
    if (self == nullptr) return;
    {
      const MutexLock lock(self->mutex_);
      if (self->muted_until_ == until) self->mute_timer_ = Executor::kNoTimer;
    }
    self->RunHeld();
  });
}

void Connection::UseBrokerBudget() {
  const MutexLock lock(mutex_);
  uses_broker_budget_ = true;
  stream_->SetInputBudget(&state_->broker_budget);
}

bool Connection::OnInputEnded() {
  if (on_disconnect_ != nullptr) std::exchange(on_disconnect_, nullptr)();
  {
    const MutexLock lock(mutex_);
    if (in_flight_.empty() && stream_->unsent_bytes() == 0) return false;
  }
  Finish();
  return true;
}

void Connection::OnClosed(absl::Status why) {
  std::deque<std::shared_ptr<Request>> in_flight;
  std::shared_ptr<Request> held;
  {
    const MutexLock lock(mutex_);
    closed_ = true;
    in_flight.swap(in_flight_);
    CountSharedLocked();
    held.swap(held_);
    stream_ = nullptr;
    thread_->Cancel(mute_timer_);
  }
  thread_->Cancel(std::exchange(login_timer_, Executor::kNoTimer));
  credential_watch_ = nullptr;
  if (on_disconnect_ != nullptr) std::exchange(on_disconnect_, nullptr)();
  // Count a refused request if the stream closed with one of these errors:
  // - InvalidArgument: a frame's length is invalid.
  // - Aborted: a frame or the login timed out, or the credential was deleted.
  // - ResourceExhausted: memory is short, or the client doesn't read its responses.
  if (absl::IsInvalidArgument(why) || absl::IsAborted(why) || absl::IsResourceExhausted(why)) {
    ++state_->refused_requests;
    Log(nullptr, why.message());
  }
  std::exchange(events_, {}).on_closed();
}

void Connection::Log(const wire::RequestHeader* header, absl::string_view why) {
  LogSink& sink = *state_->options.log_sink;
  std::string subject = where_.peer.substr(0, where_.peer.rfind(':'));
  // A refused client isn't told the cause, so one cause must not hide another. But a client can vary the text, and
  // therefore gets only a few lines for all its causes.
  constexpr uint32_t kLoginLinesMax = 16;
  if (header != nullptr && header->api->key == wire::ApiKey::kSaslAuthenticate)
    absl::StrAppend(&subject, " ", Crc32c(why) % kLoginLinesMax);
  if (!sink.Enabled(LogLevel::kWarning) || !state_->throttle.Allow(subject, net::MonotonicNow())) return;
  std::string line = absl::StrCat("event=connection_closed listener=", where_.listener, " peer=", where_.peer);
  if (header != nullptr) absl::StrAppend(&line, " api=", header->api->name, " version=", header->api_version);
  absl::StrAppend(&line, " reason=", QuotedText(why));
  sink.Write(LogLevel::kWarning, "kafka", line);
}

// ---- Requests ------------------------------------------------------------------------------------------------

bool Connection::OnFrame(net::Frame frame, net::BudgetShare share) {
  const auto request = std::make_shared<Request>(shared_from_this(), std::move(share));
  if (login_ != nullptr && login_->expects_bare_token()) {
    {
      const MutexLock lock(mutex_);
      if (finishing_) return false;
      BeginLocked(request);
    }
    request->call.context = {.listener = where_.listener, .client_id = login_client_id_, .client_address = where_.peer};
    CompleteLoginStep(request, login_->OnBareToken(frame.bytes, state_->options.clock->Now()));
    return true;
  }
  absl::StatusOr<wire::RequestFrame> decoded = wire::DecodeRequestFrame(frame.bytes);
  if (decoded.ok()) {
    Call& call = request->call;
    call.header = std::move(decoded->header);
    call.body = decoded->body;
    call.frame = std::move(frame.owner);
    call.frame_bytes = frame.bytes.size();
    request->arrived = state_->options.clock->Now();
    call.context.deadline = request->arrived + state_->options.call_timeout;
    call.connection = number_;
    call.software = software_;
    call.context.listener = where_.listener;
    call.context.client_address = where_.peer;
    if (login_ == nullptr) {
      call.context.principal = where_.principal;
      call.context.is_restricted = where_.is_restricted;
    }
    if (call.header.client_id.has_value()) call.context.client_id = *std::exchange(call.header.client_id, std::nullopt);
    request->metrics = state_->metrics.Of(*call.header.api, absl::StartsWith(call.context.client_id, kBrokerClientId));
    request->metrics->request_bytes.Add(frame.bytes.size());
    call.listener = where_.kind;
    request->row = state_->table.Find(call.header.api->key, where_.kind);
  }
  if (login_ == nullptr && !Identify(request->call.context)) return false;
  {
    const MutexLock lock(mutex_);
    if (finishing_) return false;
    // A producer inside a broker's process has that broker's client id. Its requests wait for followers too, so they
    // must not fill the followers' budget. Such a producer never shares a connection with a follower.
    if (uses_broker_budget_ && decoded.ok() && request->call.header.api->key == wire::ApiKey::kProduce) {
      uses_broker_budget_ = false;
      stream_->SetInputBudget(&state_->budget);
    }
    if (!decoded.ok()) {
      // Close only after the responses to earlier requests.
      request->end = End::kClose;
      request->why = std::string(decoded.status().message());
      BeginLocked(request);
    } else if (MayBeginLocked(*request)) {
      BeginLocked(request);
    } else {
      held_ = request;
      return false;
    }
  }
  if (decoded.ok()) {
    Run(request);
  } else {
    OnEnded();
  }
  return decoded.ok();
}

bool Connection::Identify(const CallContext& context) {
  if (events_.on_identified == nullptr) return true;
  const bool may_be_node = state_->options.may_be_node == nullptr || state_->options.may_be_node(context);
  {
    const MutexLock lock(mutex_);
    may_be_node_ = may_be_node;
  }
  if (std::exchange(events_.on_identified, nullptr)(context.client_id, may_be_node)) return true;
  CloseNow();
  return false;
}

bool Connection::MayBeginLocked(const Request& request) const {
  if (mute_timer_ != Executor::kNoTimer) return false;
  if (in_flight_.empty()) return true;
  if (request.row == nullptr || request.row != in_flight_.back()->row) return false;
  const bool pipelined =
      request.row->options.pipelined || (request.row->options.pipelined_for_brokers && may_be_node_ &&
                                         absl::StartsWith(request.call.context.client_id, kBrokerClientId));
  const size_t limit = state_->shared_requests < kSharedRequestsMax ? kPipelinedRequestsMax : kOwnRequestsMax;
  return pipelined && in_flight_.size() < limit && in_flight_bytes_ + request.bytes() <= kPipelinedBytesMax;
}

void Connection::BeginLocked(const std::shared_ptr<Request>& request) {
  in_flight_.push_back(request);
  in_flight_bytes_ += request->bytes();
  CountSharedLocked();
}

void Connection::CountSharedLocked() {
  const size_t shared = in_flight_.size() - std::min(in_flight_.size(), kOwnRequestsMax);
  if (shared > shared_requests_) state_->shared_requests += shared - shared_requests_;
  if (shared < shared_requests_) state_->shared_requests -= shared_requests_ - shared;
  shared_requests_ = shared;
}

// Handles the request. If a QUORATE_INVARIANT fails in the handler, the connection is closed, because its later
// responses could be wrong.
void Connection::Run(const std::shared_ptr<Request>& request) {
  const InvariantScope invariants;
  {
    // A follower's fetch can advance the high watermark, and so complete many waiting Produce requests. SendScope
    // combines their responses into fewer writes.
    const SendScope sends;
    Handle(request);
  }
  const absl::Status broken = InvariantScope::Take();
  if (broken.ok()) return;
  state_->options.log_sink->Write(LogLevel::kError, "kafka",
                                  absl::StrCat("event=invariant_broken cause=", QuotedText(broken.message())));
  CloseNow();
}

void Connection::Handle(const std::shared_ptr<Request>& request) {
  ++state_->requests;
  Call& call = request->call;
  if (login_ != nullptr) {
    if (std::optional<Login::Step> step = login_->OnRequest(call, request->arrived); step.has_value()) {
      login_client_id_ = call.context.client_id;
      return CompleteLoginStep(request, *std::move(step));
    }
    call.context.principal = login_->principal();
  }
  if (call.header.api->key == wire::ApiKey::kApiVersions) return HandleApiVersions(request);
  if (request->row == nullptr || !request->row->Serves(call.version()))
    return request->Close("this API or version is not served by this listener");
  const absl::Status handled = request->row->handle(request);
  if (!handled.ok()) request->Close(handled.message());
}

void Connection::HandleApiVersions(const std::shared_ptr<Request>& request) {
  wire::RequestHeader header = request->call.header;
  if (!header.api->Serves(header.api_version)) {
    header.api_version = 0;
    return request->Respond(wire::EncodeResponseFrame(header, UnknownVersionOfApiVersions()));
  }
  wire::ApiVersionsRequest query;
  const absl::Status decoded = DecodeWithinBounds(request.get(), wire::MessageValue(query));
  if (!decoded.ok()) return request->Close(decoded.message());
  if (query.client_software_name == "apache-kafka-java") software_ = Software::kJava;
  if (query.client_software_name == wire::kQuorateSoftwareName) software_ = Software::kQuorate;
  request->Respond(wire::EncodeResponseFrame(
      header, DescribeApis(state_->table, where_.kind, state_->options.facts, header.api_version, query)));
}

void Connection::RunHeld() {
  std::shared_ptr<Request> request;
  std::shared_ptr<net::FrameStream> stream;
  {
    const MutexLock lock(mutex_);
    if (held_ == nullptr || !MayBeginLocked(*held_)) return;
    request.swap(held_);
    BeginLocked(request);
    stream = stream_;
  }
  Run(request);
  stream->Resume();
}

// ---- SASL ----------------------------------------------------------------------------------------------------

void Connection::CompleteLoginStep(const std::shared_ptr<Request>& request, Login::Step step) {
  if (step.result == Login::Result::kWaits) return AwaitLogin(request, std::move(step.waits));
  if (step.result != Login::Result::kViolation && !step.why.empty()) {
    // The client may hang up before the connection is closed for it. Log's throttle drops the repetition.
    step.why.insert(0, "a login failed: ");
    Log(request->call.header.api == nullptr ? nullptr : &request->call.header, step.why);
  }
  if (step.result == Login::Result::kContinues) {
    // The refusal counts now, because the client may leave without acknowledging it.
    if (!step.why.empty()) CountFailedLogin(step);
    return request->Respond(std::move(step.response));
  }
  if (step.result == Login::Result::kSucceeded) {
    ++state_->logins;
    thread_->Cancel(std::exchange(login_timer_, Executor::kNoTimer));
    request->call.context.principal = login_->principal();
    if (!Identify(request->call.context)) return request->RespondWithNothing();
  }
  std::shared_ptr<net::FrameStream> stream;
  {
    const MutexLock lock(mutex_);
    stream = stream_;
    // After a failed login no further request may begin, so that a connection gets only one guess at the password.
    if (step.result != Login::Result::kSucceeded) finishing_ = true;
  }
  if (step.result == Login::Result::kSucceeded) {
    if (stream != nullptr) {
      stream->SetFrameBytesMax(state_->options.request_bytes_max);
      credential_watch_ = login_->WatchCredential([stream](const absl::Status& why) { stream->Close(why); });
    }
    return request->Respond(std::move(step.response));
  }
  if (step.result == Login::Result::kViolation) return request->RespondAndClose(std::move(step.response), step.why);
  CountFailedLogin(step);
  thread_->PostAt(
      net::MonotonicNow() + state_->options.failed_login_delay,
      [request, step = std::move(step)]() mutable { request->RespondAndClose(std::move(step.response), step.why); });
}

void Connection::AwaitLogin(const std::shared_ptr<Request>& request, std::function<bool()> waits) {
  const Instant next = net::MonotonicNow() + security::kLoginPollInterval;
  thread_->PostAt(next, [self = shared_from_this(), request, waits = std::move(waits)]() mutable {
    {
      const MutexLock lock(self->mutex_);
      if (self->closed_) return;
    }
    if (waits()) return self->AwaitLogin(request, std::move(waits));
    request->arrived = self->state_->options.clock->Now();  // the session's lifetime counts from here
    self->Run(request);
  });
}

void Connection::CountFailedLogin(const Login::Step& step) {
  if (std::exchange(has_failed_login_, true)) return;
  ++state_->failed_logins;
  if (const std::shared_ptr<security::RefusalLog>& log = state_->options.failed_logins) {
    log->Add(step.user, absl::StrCat("host=", QuotedText(where_.peer.substr(0, where_.peer.rfind(':'))),
                                     " listener=", where_.listener));
  }
}

void Connection::OnLoginTimeout() {
  login_timer_ = Executor::kNoTimer;
  const MutexLock lock(mutex_);
  if (!closed_) stream_->Close(absl::AbortedError("the client's login timed out (quorate.sasl.login.timeout.ms)"));
}

// ---- Responses -----------------------------------------------------------------------------------------------

std::optional<Connection::Completion> Connection::Complete(Request* request, End how, std::vector<BufferSlice> frame,
                                                           absl::string_view reason) {
  const MutexLock lock(mutex_);
  // A request must complete only once. The client would mistake a second response for the next request's response.
  if (!QUORATE_INVARIANT(request->end == End::kNone, "ended=", static_cast<int>(request->end),
                         " again=", static_cast<int>(how))) {
    return std::nullopt;
  }
  request->end = how;
  request->response = std::move(frame);
  request->why = std::string(reason);
  if (std::exchange(is_send_scheduled_, true)) return Completion::kSendIsScheduled;
  return in_flight_.size() <= 1 ? Completion::kOnlyRequest : Completion::kOneOfSeveral;
}

void Connection::PostSend() {
  const MutexLock lock(mutex_);
  if (!closed_) thread_->Post([self = shared_from_this()] { self->OnEnded(); });
}

void Connection::OnEnded() {
  std::vector<std::shared_ptr<Request>> ended;  // declared here so that they are destroyed after the unlock
  std::shared_ptr<Request> refused;
  {
    const MutexLock lock(mutex_);
    is_send_scheduled_ = false;
    std::vector<BufferSlice> responses;
    while (!closed_ && !in_flight_.empty() && in_flight_.front()->end != End::kNone) {
      std::shared_ptr<Request> request = std::move(in_flight_.front());
      in_flight_.pop_front();
      QUORATE_INVARIANT(in_flight_bytes_ >= request->bytes(), "bytes=", request->bytes(), " of=", in_flight_bytes_);
      in_flight_bytes_ -= request->bytes();
      if (responses.empty()) {
        responses = std::move(request->response);
      } else {
        std::move(request->response.begin(), request->response.end(), std::back_inserter(responses));
      }
      if (request->end == End::kClose) {
        finishing_ = true;
        refused = std::move(request);
        // Send no response to the requests behind this one. The client matches responses to requests by their order, so
        // it could mistake a later response for the response to this request.
        std::move(in_flight_.begin(), in_flight_.end(), std::back_inserter(ended));
        in_flight_.clear();
        in_flight_bytes_ = 0;
        ended.push_back(std::move(held_));
        break;
      }
      ended.push_back(std::move(request));
    }
    CountSharedLocked();
    // Send under the lock, so that a later response can't overtake these.
    if (!responses.empty()) stream_->Send(std::move(responses));
    if (refused != nullptr || (finishing_ && !closed_ && in_flight_.empty())) {
      stream_->CloseWhenSent(absl::OkStatus());
    } else if (held_ != nullptr && !closed_ && MayBeginLocked(*held_)) {
      thread_->Post([self = shared_from_this()] { self->RunHeld(); });
    }
  }
  if (refused == nullptr) return;
  ++state_->refused_requests;
  Log(refused->call.header.api == nullptr ? nullptr : &refused->call.header, refused->why);
}

}  // namespace quorate::kafka
