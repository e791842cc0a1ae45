// A channel is one TCP connection to a server, together with the calls on that connection. A frame is one message on
// the connection.
#include "transport/tcp_rpc_client.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/awaited.h"
#include "base/mutex.h"
#include "net/monotonic.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "transport/tcp_client.h"
#include "transport/wrong_node.h"

namespace quorate::transport {
namespace {

constexpr size_t kClientCallsMax = 65536;
constexpr size_t kClientBytesMax = 16 * limits::kRpcMessageBytesMax;
// Timeouts must stay below about 49 days, because a request frame stores the milliseconds in 32 bits.
constexpr absl::Duration kWireTimeoutMax = absl::Hours(24 * 48);

absl::Status ClientGone(Outcome outcome) {
  return MakeError(Reason::kShuttingDown, outcome, "the RPC client is being destroyed");
}

class TcpRpcClient final : public RpcClient {
 public:
  TcpRpcClient(const TcpRpcClientOptions& options, DialSecurity security, std::shared_ptr<net::IoThread> thread,
               absl::Duration idle_max)
      : connect_timeout_(options.connect_timeout),
        idle_max_(idle_max),
        timeout_max_(std::clamp(options.call_timeout_max, absl::Milliseconds(1), kWireTimeoutMax)),
        channels_max_(options.channels_max),
        security_(std::move(security)),
        thread_(std::move(thread)) {}
  ~TcpRpcClient() override;

  void Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
            absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) override;

 private:
  struct Request {
    Endpoint to = {};
    std::string method = {};
    std::string payload = {};  // held until the request is sent
    size_t bytes = 0;          // the amount counted against kClientBytesMax
    Instant deadline = {};
    absl::AnyInvocable<void(absl::StatusOr<std::string>)&&> done = {};
    Executor::TimerId timer = Executor::kNoTimer;
  };
  class Channel;

  // Counts the request against the client's limits on calls and bytes. Fails if the request would exceed a limit. The
  // request stays counted until Finish runs.
  absl::Status Admit(Request* request);
  void Finish(Request request, absl::StatusOr<std::string> result);

  // These four methods run on the I/O thread.
  void Dispatch(Request request);
  void CloseIdlestChannel();
  void Stop();
  void NoteIfStopped();

  const absl::Duration connect_timeout_;
  const absl::Duration idle_max_;
  const absl::Duration timeout_max_;
  const size_t channels_max_;
  const DialSecurity security_;

  // Only the I/O thread uses these three members.
  bool stopping_ = false;
  std::map<std::string, Channel*> by_address_;                   // the channels that take new calls
  std::map<const Channel*, std::unique_ptr<Channel>> channels_;  // all channels, until their connections end

  Mutex mutex_;
  CondVar changed_;
  size_t calls_ QUORATE_GUARDED_BY(mutex_) = 0;
  size_t bytes_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;  // no channel is left

  const std::shared_ptr<net::IoThread> thread_;  // declared last, so the thread is joined first
};

// A channel sends no calls until the server has accepted the connection with a kAccept frame. If the connection fails
// before that, the waiting calls are known not to have reached the server.
class TcpRpcClient::Channel final : private TcpClient::User {
 public:
  Channel(TcpRpcClient* owner, const Endpoint& to)
      : owner_(*owner),
        address_(to.Address()),
        connection_(std::make_shared<TcpClient>(owner_.thread_.get(),
                                                TcpClient::Target{to, "", TcpPurpose::kCalls, owner_.security_},
                                                static_cast<TcpClient::User*>(this))) {
    connection_->Start(owner_.connect_timeout_);
  }

  void Add(Request request) {
    // Refuse the call if the connection has too many unsent bytes. The limit in Admit isn't enough. Admit stops
    // counting a call when the call times out, but the call's request may still be in the connection's send queue.
    if (ready_ && connection_->stream().unsent_bytes() > kClientBytesMax) {
      return owner_.Finish(std::move(request), MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                                                         absl::StrCat(address_, " isn't reading requests")));
    }
    const uint64_t id = ++last_id_;
    last_used_ = net::MonotonicNow();
    CancelIdleTimer();
    request.timer = owner_.thread_->PostAt(request.deadline, [this, id] { OnDeadline(id); });
    Request& added = calls_.emplace(id, std::move(request)).first->second;
    if (ready_) Send(id, &added);
  }
  void Close() {
    Retire();
    connection_->Close("the caller closed it");
  }
  [[nodiscard]] bool is_idle() const { return calls_.empty(); }
  [[nodiscard]] Instant last_used() const { return last_used_; }

 private:
  void Retire() {
    if (!std::exchange(retired_, true)) owner_.by_address_.erase(address_);
  }
  void Send(uint64_t id, Request* request) {
    const absl::Duration left = request->deadline - net::MonotonicNow();
    WireFrame frame = EncodeRequest(id, left, request->method, std::move(request->payload));
    net::FrameStream& stream = connection_->stream();
    calls_.size() >= kCallsOfBusyConnection ? stream.SendSoon(std::move(frame)) : stream.Send(std::move(frame));
  }
  std::optional<Request> Take(uint64_t id) {
    auto node = calls_.extract(id);
    if (node.empty()) return std::nullopt;
    owner_.thread_->Cancel(node.mapped().timer);
    if (retired_ && is_idle()) Close();
    if (!retired_ && is_idle() && owner_.idle_max_ != absl::InfiniteDuration())
      idle_timer_ = owner_.thread_->PostAt(net::MonotonicNow() + owner_.idle_max_, [this] { Close(); });
    return std::move(node.mapped());
  }
  void CancelIdleTimer() {
    if (idle_timer_ != Executor::kNoTimer) owner_.thread_->Cancel(std::exchange(idle_timer_, Executor::kNoTimer));
  }

  void OnDeadline(uint64_t id) {
    std::optional<Request> request = Take(id);
    if (!request.has_value()) return;
    absl::Status late = MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                                  absl::StrCat("no answer from ", address_, " to ", request->method, " in time"));
    owner_.Finish(*std::move(request), std::move(late));
  }

  void OnReady() override {
    ready_ = true;
    for (auto& [id, request] : calls_) Send(id, &request);
  }

  bool OnFrame(FrameType type, net::Frame body) override {
    std::optional<ResponseBody> response = DecodeResponse(type, body.bytes);
    if (!response.has_value()) return false;
    // New calls then resolve the name again. The calls in flight keep this connection until they end.
    if (MayBeWrongNode(response->result.status()) && net::MonotonicNow() - opened_ >= kRedialInterval) {
      is_idle() ? Close() : Retire();
    }
    std::optional<Request> request = Take(response->id);
    if (!request.has_value()) return true;  // the call has already timed out
    if (const absl::Status error = response->result.status(); !error.ok() && !DetailOf(error).has_value()) {
      response->result =
          absl::Status(error.code(), absl::StrCat(address_, " refused ", request->method, ": ", error.message()));
    }
    owner_.Finish(*std::move(request), std::move(response->result));
    return true;
  }

  void OnEnd(TcpClient::Cause cause, absl::Status why) override {
    Retire();
    CancelIdleTimer();
    if (owner_.stopping_) {
      why = ClientGone(ready_ ? Outcome::kUnknown : Outcome::kNotApplied);
    } else if (cause == TcpClient::Cause::kRefused) {
      why = MakeError(Reason::kUnreachable, Outcome::kUnknown,
                      absl::StrCat(address_, " ended the connection: ", why.message()));
    }
    for (auto& [id, request] : calls_) {
      owner_.thread_->Cancel(request.timer);
      owner_.Finish(std::move(request), why);
    }
    TcpRpcClient& owner = owner_;
    owner.channels_.erase(this);
    owner.NoteIfStopped();
  }

  TcpRpcClient& owner_;
  const std::string address_;
  const std::shared_ptr<TcpClient> connection_;
  const Instant opened_ = net::MonotonicNow();
  bool ready_ = false;
  bool retired_ = false;
  uint64_t last_id_ = 0;
  Instant last_used_;
  Executor::TimerId idle_timer_ = Executor::kNoTimer;
  std::map<uint64_t, Request> calls_;
};

TcpRpcClient::~TcpRpcClient() {
  thread_->Post([this] { Stop(); });
  RelockableLock lock(mutex_);
  while (!stopped_ || calls_ > 0) changed_.Wait(mutex_);
  lock.Unlock();
  // The thread may be shared, and then outlives the tasks that still point to this object.
  Awaited<bool> passed;
  thread_->Post([done = passed.Callback()]() mutable { std::move(done)(true); });
  passed.Take();
}

void TcpRpcClient::Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
                        absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) {
  Request request{.to = to, .method = std::string(method), .payload = std::move(payload), .done = std::move(done)};
  request.deadline = net::MonotonicNow() + std::clamp(timeout, absl::Milliseconds(1), timeout_max_);
  absl::Status refusal = Admit(&request);
  if (!refusal.ok()) std::string().swap(request.payload);
  thread_->Post([this, request = std::move(request), refusal = std::move(refusal)]() mutable {
    refusal.ok() ? Dispatch(std::move(request)) : Finish(std::move(request), refusal);
  });
}

absl::Status TcpRpcClient::Admit(Request* request) {
  const size_t bytes = request->payload.size();
  const MutexLock lock(mutex_);
  ++calls_;
  if (bytes > limits::kRpcMessageBytesMax || request->method.size() > kMethodBytesMax) {
    return MakeError(
        Reason::kTooLarge, Outcome::kNotApplied,
        absl::StrCat("the request has ", bytes, " bytes, and its method name has ", request->method.size(),
                     "; at most ", limits::kRpcMessageBytesMax, " and ", kMethodBytesMax, " bytes are allowed"));
  }
  if (calls_ > kClientCallsMax || bytes_ + bytes > kClientBytesMax) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat(calls_ - 1, " calls with ", bytes_, " bytes are in flight (limits: ", kClientCallsMax,
                                  " calls and ", kClientBytesMax, " bytes)"));
  }
  bytes_ += request->bytes = bytes;
  return absl::OkStatus();
}

void TcpRpcClient::Finish(Request request, absl::StatusOr<std::string> result) {
  if (request.done) std::move(request.done)(std::move(result));
  request.done = nullptr;
  const MutexLock lock(mutex_);
  bytes_ -= request.bytes;
  if (--calls_ == 0) changed_.NotifyAll();
}

void TcpRpcClient::Dispatch(Request request) {
  if (stopping_) return Finish(std::move(request), ClientGone(Outcome::kNotApplied));
  const std::string address = request.to.Address();
  auto found = by_address_.find(address);
  if (found == by_address_.end()) {
    if (by_address_.size() >= channels_max_) CloseIdlestChannel();
    auto channel = std::make_unique<Channel>(this, request.to);
    found = by_address_.emplace(address, channel.get()).first;
    channels_.emplace(found->second, std::move(channel));
  }
  found->second->Add(std::move(request));
}

void TcpRpcClient::CloseIdlestChannel() {
  Channel* idlest = nullptr;
  for (const auto& [address, channel] : by_address_) {
    if (channel->is_idle() && (idlest == nullptr || channel->last_used() < idlest->last_used())) idlest = channel;
  }
  if (idlest != nullptr) idlest->Close();
}

void TcpRpcClient::Stop() {
  stopping_ = true;
  for (const auto& [raw, channel] : channels_) channel->Close();
  NoteIfStopped();
}

void TcpRpcClient::NoteIfStopped() {
  if (!stopping_ || !channels_.empty()) return;
  const MutexLock lock(mutex_);
  stopped_ = true;
  changed_.NotifyAll();
}

}  // namespace

absl::StatusOr<std::unique_ptr<RpcClient>> NewTcpRpcClient(const TcpRpcClientOptions& options, DialSecurity security) {
  absl::StatusOr<std::unique_ptr<net::IoThread>> thread = net::IoThread::Start("quorate-rpc");
  if (!thread.ok()) return thread.status();
  return NewTcpRpcClientOn(*std::move(thread), options, std::move(security));
}

std::unique_ptr<RpcClient> NewTcpRpcClientOn(std::shared_ptr<net::IoThread> thread, const TcpRpcClientOptions& options,
                                             DialSecurity security, absl::Duration idle_max) {
  return std::make_unique<TcpRpcClient>(options, std::move(security), std::move(thread), idle_max);
}

}  // namespace quorate::transport
