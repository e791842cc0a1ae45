#include "transport/grpc_listener.h"

#include <grpcpp/resource_quota.h>
#include <grpcpp/security/server_credentials.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/memory_budget.h"
#include "base/threads.h"
#include "base/utf8.h"
#include "net/descriptor_budget.h"
#include "net/monotonic.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "transport/grpc_byte_stream.h"
#include "transport/grpc_bytes.h"
#include "transport/grpc_channel.h"
#include "transport/grpc_peer_stream.h"
#include "transport/grpc_status.h"
#include "transport/tcp_listener.h"

namespace quorate {

absl::StatusOr<std::unique_ptr<GrpcListener>> GrpcListener::Create(GrpcListenerOptions options) {
  auto listener = std::make_unique<transport::GrpcListenerImpl>(std::move(options));
  if (absl::Status s = listener->Bind(); !s.ok()) return s;
  return std::unique_ptr<GrpcListener>(std::move(listener));
}

namespace transport {
namespace {

constexpr absl::Duration kConnectionIdleMax = absl::Minutes(10);

}  // namespace

GrpcListenerImpl::GrpcListenerImpl(GrpcListenerOptions options) : options_(std::move(options)) {
  if (options_.log_sink == nullptr) options_.log_sink = NullLogSink();
  relays_ = std::make_unique<GrpcRelays>(options_.log_sink);
}

GrpcListenerImpl::~GrpcListenerImpl() { Stop(absl::ZeroDuration()); }

absl::Status GrpcListenerImpl::Bind() {
  absl::StatusOr<net::AcceptLoopOptions> port = PortOptions(options_, &tcp_);
  if (!port.ok()) return port.status();
  net::AcceptLoopOptions loop = *std::move(port);
  loop.on_http2 = [this](net::AcceptedConnection connection) { HandOver(std::move(connection)); };
  loop.on_tick = [this] {
    const Instant now = net::MonotonicNow();
    watch_.EndOverdue(now);
    tcp_.Tick(now);
  };
  absl::StatusOr<std::unique_ptr<net::AcceptLoop>> created = net::AcceptLoop::Create(std::move(loop));
  if (!created.ok()) return created.status();
  loop_ = *std::move(created);
  if (relays_all_) loop_->LimitRelays(GrpcRelays::CountFor(net::DescriptorBudget::OfProcess().clients()));
  return absl::OkStatus();
}

void GrpcListenerImpl::Handle(std::string method, RpcHandler handler) {
  if (!handler) return;  // the method stays unimplemented
  handlers_[method] = std::make_unique<RpcHandler>(tcp_.guard().Guarded(method, std::move(handler)));
  tcp_.Handle(method, handlers_[method].get());
}

void GrpcListenerImpl::ServeKafka(std::shared_ptr<net::ConnectionHandler> handler) {
  loop_->ServeKafka(std::move(handler));
  // The clients' share belongs to Kafka's clients now.
  if (relays_all_) loop_->LimitRelays(GrpcRelays::CountFor(net::DescriptorBudget::OfProcess().rpc_connections()));
}

void GrpcListenerImpl::Configure(grpc::ServerBuilder* builder) {
  builder->RegisterCallbackGenericService(this);
  const size_t message_max = std::max(limits::kPeerMessageBytesMax, limits::kRpcMessageBytesMax);
  builder->SetMaxReceiveMessageSize(static_cast<int>(message_max));
  builder->SetMaxSendMessageSize(static_cast<int>(message_max));
  builder->AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, kConcurrentStreamsMax);
  builder->AddChannelArgument(GRPC_ARG_MAX_METADATA_SIZE, static_cast<int>(limits::kRpcMetadataBytesMax));
  builder->AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, Millis(options_.handshake_timeout));
  builder->AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, Millis(kConnectionIdleMax));
  builder->AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, Millis(kServerKeepaliveTime));
  builder->AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, Millis(kServerKeepaliveTimeout));
  builder->AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 0);
  builder->AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, Millis(kServerPingIntervalMin));
  builder->AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, kServerPingStrikesMax);
  builder->AddChannelArgument(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  builder->AddChannelArgument(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kStreamWindowBytes);
  builder->AddChannelArgument(GRPC_ARG_HTTP2_MAX_FRAME_SIZE, kHttp2FrameBytesMax);
  // The port is bound by the accept loop; this is for whoever adds a port of gRPC's own.
  builder->AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
  builder->AddChannelArgument(GRPC_ARG_ENABLE_CHANNELZ, 0);
  grpc::ResourceQuota quota("quorate-listener");
  quota.Resize(MemoryBudget::OfProcess().grpc());
  quota.SetMaxThreads(kServerThreadsMax);
  builder->SetResourceQuota(quota);
  acceptor_ = builder->experimental().AddExternalConnectionAcceptor(
      grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD, grpc::InsecureServerCredentials());
}

absl::Status GrpcListenerImpl::Start() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (started_ || stopping_) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the listener was started or stopped before");
  }
  started_ = true;
  if (tcp_.requires_login()) loop_->RefuseHttp2();
  const absl::Status started = tcp_.Start();
  return started.ok() ? loop_->Start() : started;
}

absl::Status GrpcListenerImpl::StartServer() {
  if (server_ != nullptr) return absl::OkStatus();
  if (absl::Status possible = CheckGrpcCanStart(); !possible.ok()) return possible;
  const SignalsBlocked blocked;  // gRPC starts threads here
  grpc::ServerBuilder builder;
  Configure(&builder);
  server_ = builder.BuildAndStart();
  if (server_ == nullptr) return absl::InternalError("gRPC refused to build the server; its own log says why");
  in_use_.emplace();
  return absl::OkStatus();
}

void GrpcListenerImpl::HandOver(net::AcceptedConnection connection) {
  if (const absl::Status started = StartServer(); !started.ok()) {
    ::close(connection.fd);
    ++refused_relays_;
    tcp_.NoteShortage(started);
    if (!options_.log_sink->Enabled(LogLevel::kWarning) || !throttle_.Allow("start", net::MonotonicNow())) return;
    return options_.log_sink->Write(LogLevel::kWarning, "net",
                                    absl::StrCat("event=connection_refused peer=", connection.peer,
                                                 " reason=grpc_cannot_start error=", QuotedText(started.message())));
  }
  grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters parameters;
  if (!relays_all_ && connection.overflow == nullptr) {
    parameters.fd = connection.fd;
    parameters.read_buffer = ToByteBuffer(std::move(connection.first_bytes));
  } else {
    const std::optional<int> relayed = relays_->Add(std::move(connection));
    if (!relayed.has_value()) {
      ++refused_relays_;
      return;
    }
    parameters.fd = *relayed;
  }
  acceptor_->HandleNewConnection(&parameters);
}

absl::StatusOr<GrpcCaller> GrpcListenerImpl::CallerOf(const grpc::ServerContextBase& context) const {
  if (refusing_.load()) return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is stopping");
  std::string peer = context.peer();
  if (!relays_all_ && !GrpcRelays::IsRelay(peer)) return GrpcCaller{.address = std::move(peer)};
  std::optional<GrpcCaller> caller = relays_->Find(peer);
  if (!caller.has_value()) return MakeError(Reason::kUnreachable, Outcome::kNotApplied, "the connection has closed");
  return *std::move(caller);
}

void GrpcListenerImpl::Stop(absl::Duration grace) {
  {
    std::unique_lock<std::mutex> lock(mutex_);
    if (std::exchange(stopping_, true)) {
      stop_ended_.wait(lock, [this] { return stopped_; });
      return;
    }
  }
  if (loop_ != nullptr) loop_->Stop();
  refusing_.store(true);
  grace = std::clamp(grace, absl::ZeroDuration(), absl::Hours(1));
  const Instant deadline = net::MonotonicNow() + grace;
  // It ends the peer streams of both protocols; waiting for them would only use up the grace.
  tcp_.BeginStop();
  if (server_ != nullptr) {
    const SignalsBlocked blocked;
    server_->Shutdown(std::chrono::system_clock::now() + absl::ToChronoNanoseconds(grace));
    server_->Wait();
  }
  relays_->Stop();
  tcp_.AwaitStop(deadline);
  const std::lock_guard<std::mutex> lock(mutex_);
  stopped_ = true;
  stop_ended_.notify_all();
}

GrpcListener::Counters GrpcListenerImpl::counters() const {
  Counters counters = CountersOf(*loop_);
  counters.refused_cap += refused_relays_;
  return counters;
}

grpc::ServerGenericBidiReactor* GrpcListenerImpl::CreateReactor(grpc::GenericCallbackServerContext* context) {
  const absl::StatusOr<GrpcCaller> caller = CallerOf(*context);
  if (!caller.ok()) return new RefusedCall(context, caller.status());
  if (const auto method = handlers_.find(context->method()); method != handlers_.end()) {
    return new UnaryCall(context, method->first, method->second.get(), *caller, options_.call_timeout_max, &watch_,
                         &tcp_.gate());
  }
  if (context->method() == kPeerExchangeMethod && door_->IsInUse()) {
    if (auto* stream = ServeGrpcPeer(door_, context, *caller); stream != nullptr) return stream;
    return new RefusedCall(context, MakeError(Reason::kShuttingDown, Outcome::kNotApplied,
                                              "this port takes no more peers now: it stops, or too many wait"));
  }
  if (const ByteStreamFactory* const factory = tcp_.FindStream(context->method())) {
    if (absl::Status full = tcp_.gate().Admit(caller->overflow.get(), context->method(), ""); !full.ok())
      return new RefusedCall(context, full);
    return new ServedByteStream(context, *factory, caller->principal);
  }
  constexpr size_t kShownBytesMax = 200;
  return new RefusedCall(
      context, absl::UnimplementedError(absl::StrCat("this port doesn't serve ",
                                                     ReadableText(context->method().substr(0, kShownBytesMax)))));
}

}  // namespace transport

}  // namespace quorate

namespace quorate::transport {

// ---- Unary call -----------------------------------------------------------------------------------------------------

namespace {

// The reply as the handler holds it: answers for a handler that forgot.
class ReplyOnce {
 public:
  explicit ReplyOnce(std::shared_ptr<CallClaim> claim) : claim_(std::move(claim)) {}
  ~ReplyOnce() {
    if (claim_ != nullptr) claim_->Complete(absl::InternalError("the handler dropped the call without an answer"));
  }
  void Send(absl::StatusOr<std::string> result) { std::exchange(claim_, nullptr)->Complete(std::move(result)); }

 private:
  std::shared_ptr<CallClaim> claim_;
};

absl::Duration TimeLeft(const grpc::ServerContextBase& context) {
  const auto deadline = context.deadline();
  if (deadline == std::chrono::system_clock::time_point::max()) return absl::InfiniteDuration();
  return absl::FromChrono(
      std::chrono::duration_cast<std::chrono::nanoseconds>(deadline - std::chrono::system_clock::now()));
}

}  // namespace

bool CallClaim::Take() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return std::exchange(call_, nullptr) != nullptr;
}

bool CallClaim::taken() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return call_ == nullptr;
}

void CallClaim::Complete(absl::StatusOr<std::string> result) {
  UnaryCall* call = nullptr;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    call = std::exchange(call_, nullptr);
  }
  // Until End, which is ours alone now, the call can't be done.
  if (call != nullptr) call->End(std::move(result));
}

void CallWatch::Add(std::shared_ptr<CallClaim> call, Instant deadline) {
  const std::lock_guard<std::mutex> lock(mutex_);
  entries_.push_back({std::move(call), deadline});
}

void CallWatch::EndOverdue(Instant now) {
  std::vector<Entry> overdue;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto rest = std::partition(entries_.begin(), entries_.end(),
                               [now](const Entry& e) { return !e.call->taken() && e.deadline > now; });
    overdue.assign(std::make_move_iterator(rest), std::make_move_iterator(entries_.end()));
    entries_.erase(rest, entries_.end());
  }
  for (const Entry& entry : overdue) {
    entry.call->Complete(MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                                   "the call took longer than the server lets any call take"));
  }
}

UnaryCall::UnaryCall(grpc::CallbackServerContext* context, absl::string_view method, RpcHandler* handler,
                     GrpcCaller caller, absl::Duration timeout_max, CallWatch* watch, const CallGate* gate)
    : context_(context),
      method_(method),
      handler_(handler),
      gate_(gate),
      caller_(std::move(caller)),
      timeout_(TimeLeft(*context)),
      claim_(std::make_shared<CallClaim>(this)) {
  StartRead(&request_);
  if (timeout_ > timeout_max) {
    timeout_ = timeout_max;
    watch->Add(claim_, net::MonotonicNow() + timeout_max);
  }
}

void UnaryCall::OnReadDone(bool ok) {
  const std::shared_ptr<CallClaim> claim = claim_;
  if (claim->taken()) return;
  if (!ok) {
    return claim->Complete(
        MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat(method_, " came without a request")));
  }
  if (request_.Length() > limits::kRpcMessageBytesMax) {
    return claim->Complete(MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                                     absl::StrCat("the request has ", request_.Length(), " bytes; at most ",
                                                  limits::kRpcMessageBytesMax, " are allowed")));
  }
  RpcRequest request{method_, TakeString(&request_), std::min(timeout_, TimeLeft(*context_)),
                     std::move(caller_.address), std::move(caller_.principal)};
  if (absl::Status full = gate_->Admit(caller_.overflow.get(), method_, request.payload); !full.ok())
    return claim->Complete(std::move(full));
  auto reply = std::make_unique<ReplyOnce>(claim);
  (*handler_)(std::move(request), [reply = std::move(reply)](absl::StatusOr<std::string> result) mutable {
    reply->Send(std::move(result));
  });
}

void UnaryCall::OnCancel() {
  // The caller is gone; nobody reads this status.
  if (claim_->Take()) Finish(grpc::Status::CANCELLED);
}

void UnaryCall::End(absl::StatusOr<std::string> result) {
  if (result.ok() && result->size() > limits::kRpcMessageBytesMax) {
    result = MakeError(Reason::kTooLarge, Outcome::kUnknown,
                       absl::StrCat("the answer has ", result->size(), " bytes; at most ", limits::kRpcMessageBytesMax,
                                    " can be sent"));
  }
  if (!result.ok()) {
    Finish(ToGrpcStatus(result.status(), context_));
    return;
  }
  response_ = ToByteBuffer(*std::move(result));
  StartWriteAndFinish(&response_, grpc::WriteOptions(), grpc::Status::OK);
}

RefusedCall::RefusedCall(grpc::GenericCallbackServerContext* context, const absl::Status& status) {
  Finish(ToGrpcStatus(status, context));
}

}  // namespace quorate::transport
