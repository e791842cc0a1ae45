#include "node/test_cluster/cluster_faults.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/strip.h"
#include "broker/groups/requests.h"
#include "cluster/server/api_table.h"
#include "cluster/server/fill_error.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "wire/errors.h"
#include "wire/messages/metadata.h"
#include "wire/messages/transactions.h"

namespace quorate::node {

// ---- Error responses ------------------------------------------------------------------------------------------------
//
// Builds the responses for the errors that a TestCluster injects. The error code goes into the field where a broker
// would put it, because clients look nowhere else. A Produce response, for example, has the code in each partition.
// Calls may come from any thread.

namespace {

template <typename Request, typename Response>
absl::Status FailRequest(kafka::Exchange* exchange, wire::ErrorCode error) {
  const kafka::Call& call = exchange->call;
  const absl::StatusOr<Request> request = wire::Decode<Request>(call.body, call.version());
  if (!request.ok()) return request.status();
  if constexpr (Request::kKey == wire::ApiKey::kProduce) {
    // A producer with acks=0 expects no response, so a broker can report an error only by closing the connection
    // (K-P1). Returning an error status closes the connection.
    if (request->acks == 0) return absl::AbortedError("the test injected an error into a Produce with acks=0");
  }
  Response response;
  kafka::FillError(*request, error, &response);
  exchange->Respond(wire::EncodeResponseFrame(call.header, response));
  return absl::OkStatus();
}

template <typename Request, typename Response>
absl::Status FailGroupRequest(kafka::Exchange* exchange, wire::ErrorCode error) {
  const kafka::Call& call = exchange->call;
  const absl::StatusOr<Request> request = wire::Decode<Request>(call.body, call.version());
  if (!request.ok()) return request.status();
  const groups::Response response = groups::Refuse(*request, call.version(), error);
  exchange->Respond(wire::EncodeResponseFrame(call.header, std::get<Response>(response)));
  return absl::OkStatus();
}

}  // namespace

// Responds to the request with `error`. Supports every KafkaApi except Metadata. Like a real request handler, this
// function returns an error status only if it has sent no response.
absl::Status RespondWithError(kafka::Exchange* exchange, wire::ErrorCode error) {
#define QUORATE_FAIL_WITH(Function, Api) \
  case wire::ApiKey::k##Api:             \
    return Function<wire::Api##Request, wire::Api##Response>(exchange, error)
  switch (exchange->call.header.api->key) {
    QUORATE_FAIL_WITH(FailRequest, Produce);
    QUORATE_FAIL_WITH(FailRequest, Fetch);
    QUORATE_FAIL_WITH(FailRequest, ListOffsets);
    QUORATE_FAIL_WITH(FailRequest, FindCoordinator);
    QUORATE_FAIL_WITH(FailRequest, CreateTopics);
    QUORATE_FAIL_WITH(FailRequest, DeleteTopics);
    QUORATE_FAIL_WITH(FailRequest, InitProducerId);
    QUORATE_FAIL_WITH(FailRequest, OffsetForLeaderEpoch);
    QUORATE_FAIL_WITH(FailRequest, AddPartitionsToTxn);
    QUORATE_FAIL_WITH(FailRequest, AddOffsetsToTxn);
    QUORATE_FAIL_WITH(FailRequest, EndTxn);
    QUORATE_FAIL_WITH(FailRequest, TxnOffsetCommit);
    QUORATE_FAIL_WITH(FailGroupRequest, OffsetCommit);
    QUORATE_FAIL_WITH(FailGroupRequest, OffsetFetch);
    QUORATE_FAIL_WITH(FailGroupRequest, JoinGroup);
    QUORATE_FAIL_WITH(FailGroupRequest, Heartbeat);
    QUORATE_FAIL_WITH(FailGroupRequest, LeaveGroup);
    QUORATE_FAIL_WITH(FailGroupRequest, SyncGroup);
    QUORATE_FAIL_WITH(FailGroupRequest, ConsumerGroupHeartbeat);
    default:
      return absl::AbortedError("the test injected an error into the request");
  }
#undef QUORATE_FAIL_WITH
}

// `frame` holds a Metadata response. Returns a copy in which each topic has the code `error` and no partitions.
std::vector<BufferSlice> WithTopicErrors(const kafka::Call& call, const std::vector<BufferSlice>& frame,
                                         wire::ErrorCode error) {
  const std::string bytes = wire::Join(frame);
  const absl::StatusOr<wire::ResponseFrame> whole = wire::DecodeResponseFrame(
      absl::string_view(bytes).substr(wire::kFrameLengthBytes), *call.header.api, call.version());
  if (!whole.ok()) return frame;
  absl::StatusOr<wire::MetadataResponse> response = wire::Decode<wire::MetadataResponse>(whole->body, call.version());
  if (!response.ok()) return frame;
  if (error == wire::kRebootstrapRequired) response->error_code = error;
  for (wire::MetadataResponse::Topic& topic : response->topics) {
    topic.error_code = error;
    topic.partitions.clear();
  }
  return wire::EncodeResponseFrame(call.header, *response);
}

// ---- Cluster faults -------------------------------------------------------------------------------------------------

namespace {

constexpr char kIsolatedText[] = "the test has isolated the node";

absl::Status IsolatedError() { return MakeError(Reason::kUnreachable, Outcome::kNotApplied, kIsolatedText); }

// Returns the node that sent the request. A request from an in-process client counts as coming from that client's node.
// Returns kNoNode for an external Kafka client.
NodeId SenderOf(const kafka::Call& call) {
  absl::string_view client = call.context.client_id;
  absl::ConsumePrefix(&client, "consumer-in-");
  int32_t id = 0;
  return absl::ConsumePrefix(&client, kafka::kBrokerClientId) && absl::SimpleAtoi(client, &id) ? NodeId(id) : kNoNode;
}

bool IsFromClient(const kafka::Call& call) {
  return SenderOf(call) == kNoNode && call.context.client_id != kTestClusterClientId;
}

class FaultyTransport final : public Transport {
 public:
  FaultyTransport(ClusterFaults* faults, NodeId self, std::unique_ptr<Transport> inner)
      : faults_(faults), self_(self), inner_(std::move(inner)) {}

  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    return inner_->Start(identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override {
    if (!faults_->IsIsolated(self_) && !faults_->IsIsolated(message.to.id)) inner_->Send(std::move(message));
  }
  void Stop() override { inner_->Stop(); }

 private:
  ClusterFaults* const faults_;
  const NodeId self_;
  const std::unique_ptr<Transport> inner_;
};

class FaultyRpcClient final : public RpcClient {
 public:
  FaultyRpcClient(ClusterFaults* faults, NodeId self, std::unique_ptr<RpcClient> inner)
      : faults_(faults), self_(self), inner_(std::move(inner)) {}

  void Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
            absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) override {
    if (!faults_->IsIsolated(self_)) return inner_->Call(to, method, std::move(payload), timeout, std::move(done));
    // Post the refusal, because RpcClient promises that `done` doesn't run inside the call.
    const MutexLock lock(mutex_);
    if (refusals_ == nullptr) refusals_ = ThreadExecutorFactory()->MakeSerial("quorate-faults");
    refusals_->Post([done = std::move(done)]() mutable { std::move(done)(IsolatedError()); });
  }

 private:
  ClusterFaults* const faults_;
  const NodeId self_;
  const std::unique_ptr<RpcClient> inner_;
  Mutex mutex_;
  std::unique_ptr<Executor> refusals_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace

// ---- The network ---------------------------------------------------------------------------------------

class ClusterFaults::FaultyListener final : public NodeListener, public RpcServer {
 public:
  FaultyListener(ClusterFaults* faults, NodeId self, std::unique_ptr<NodeListener> inner)
      : faults_(faults), self_(self), inner_(std::move(inner)) {
    const MutexLock lock(faults_->listeners_mutex_);
    faults_->listeners_.emplace(self_, inner_.get());
  }
  ~FaultyListener() override {
    const MutexLock lock(faults_->listeners_mutex_);
    std::erase_if(faults_->listeners_, [this](const auto& entry) { return entry.second == inner_.get(); });
  }

  RpcServer* server() override { return this; }
  absl::Status Start() override { return inner_->Start(); }
  [[nodiscard]] uint16_t port() const override { return inner_->port(); }
  void Stop(absl::Duration grace) override { inner_->Stop(grace); }
  bool ServeKafka(std::shared_ptr<net::ConnectionHandler> handler) override {
    return inner_->ServeKafka(std::move(handler));
  }
  bool SupportsKafka() override { return inner_->SupportsKafka(); }
  bool Attach(const std::string& name, NetworkContext* context) override { return inner_->Attach(name, context); }
  void Handle(std::string method, RpcHandler handler) override {
    inner_->server()->Handle(std::move(method), [faults = faults_, self = self_, handler = std::move(handler)](
                                                    RpcRequest request, RpcReply reply) mutable {
      faults->IsIsolated(self) ? std::move(reply)(IsolatedError()) : handler(std::move(request), std::move(reply));
    });
  }

  NodeListener* inner() { return inner_.get(); }

 private:
  ClusterFaults* const faults_;
  const NodeId self_;
  const std::unique_ptr<NodeListener> inner_;
};

class ClusterFaults::FaultyNetwork final : public NodeNetwork {
 public:
  FaultyNetwork(ClusterFaults* faults, NodeId self, std::shared_ptr<NodeNetwork> inner)
      : faults_(faults), self_(self), inner_(std::move(inner)) {}

  absl::StatusOr<std::unique_ptr<NodeListener>> Listen(const Endpoint& bind, const NodeOptions& options) override {
    absl::StatusOr<std::unique_ptr<NodeListener>> listener = inner_->Listen(bind, options);
    if (!listener.ok()) return listener.status();
    return std::make_unique<FaultyListener>(faults_, self_, *std::move(listener));
  }
  std::unique_ptr<Transport> MakeTransport(NodeListener* listener, const Endpoint& self) override {
    NodeListener* const inner = listener == nullptr ? nullptr : static_cast<FaultyListener*>(listener)->inner();
    return std::make_unique<FaultyTransport>(faults_, self_, inner_->MakeTransport(inner, self));
  }
  std::unique_ptr<RpcClient> MakeRpcClient() override {
    std::unique_ptr<RpcClient> inner = inner_->MakeRpcClient();
    return inner == nullptr ? nullptr : std::make_unique<FaultyRpcClient>(faults_, self_, std::move(inner));
  }
  std::string HostName() override { return inner_->HostName(); }
  bool SuppliesPrincipals() override { return inner_->SuppliesPrincipals(); }
  std::shared_ptr<NodeNetwork> ForNode(const NetworkContext& context) override {
    std::shared_ptr<NodeNetwork> inner = inner_->ForNode(context);
    return inner == nullptr ? nullptr : faults_->Wrap(self_, std::move(inner));
  }

 private:
  ClusterFaults* const faults_;
  const NodeId self_;
  const std::shared_ptr<NodeNetwork> inner_;
};

std::shared_ptr<NodeNetwork> ClusterFaults::Wrap(NodeId node, std::shared_ptr<NodeNetwork> network) {
  return std::make_shared<FaultyNetwork>(this, node, std::move(network));
}

void ClusterFaults::SetIsolated(NodeId node, bool isolated) {
  const MutexLock lock(mutex_);
  nodes_[node].isolated = isolated;
}

bool ClusterFaults::IsIsolated(NodeId node) {
  const MutexLock lock(mutex_);
  const auto found = nodes_.find(node);
  return found != nodes_.end() && found->second.isolated;
}

void ClusterFaults::ClosePorts(NodeId node) {
  const MutexLock lock(listeners_mutex_);
  for (const auto& [owner, listener] : listeners_) {
    if (owner == node) listener->Stop(absl::ZeroDuration());
  }
}

// ---- Kafka's requests ----------------------------------------------------------------------------------

// Applies faults to a handler's response on its way to the connection.
class ClusterFaults::FaultyExchange final : public kafka::Exchange {
 public:
  FaultyExchange(ClusterFaults* faults, NodeId node, std::shared_ptr<kafka::Exchange> inner, RequestFailure failure)
      : faults_(faults), node_(node), inner_(std::move(inner)), failure_(failure) {
    call = inner_->call;
  }

  void Respond(std::vector<BufferSlice> frame) override {
    if (failure_.lose_response) return inner_->Close("the test has dropped the response");
    if (failure_.error != 0 && failure_.api == KafkaApi::kMetadata) {
      frame = WithTopicErrors(call, frame, static_cast<wire::ErrorCode>(failure_.error));
    }
    faults_->Respond(node_, {inner_, std::move(frame)});
  }
  void RespondWithNothing() override {
    failure_.lose_response ? inner_->Close("the test has dropped the response") : inner_->RespondWithNothing();
  }
  void Close(absl::string_view why) override { inner_->Close(why); }
  void Mute(absl::Duration time) override { inner_->Mute(time); }
  void KeepOpen(absl::Duration time) override { inner_->KeepOpen(time); }
  void OnDisconnect(std::function<void()> notify) override { inner_->OnDisconnect(std::move(notify)); }

 private:
  ClusterFaults* const faults_;
  const NodeId node_;
  const std::shared_ptr<kafka::Exchange> inner_;
  const RequestFailure failure_;
};

void ClusterFaults::Install(NodeId node, kafka::ApiTable* table) {
  for (auto& [key, row] : table->mutable_rows()) {
    row.handle = [this, node, api = key,
                  handle = std::move(row.handle)](const std::shared_ptr<kafka::Exchange>& inner) {
      if (IsIsolated(node) || IsIsolated(SenderOf(inner->call))) {
        inner->Close(kIsolatedText);
        return absl::OkStatus();
      }
      const RequestFailure failure =
          (IsFromClient(inner->call) ? TakeFailure(node, api) : std::nullopt).value_or(RequestFailure());
      const std::shared_ptr<kafka::Exchange> exchange = std::make_shared<FaultyExchange>(this, node, inner, failure);
      // Run the real handler for a Metadata request, because the response must still list the brokers. FaultyExchange
      // then adds the error to the topics.
      if (failure.error == 0 || failure.api == KafkaApi::kMetadata) return handle(exchange);
      return RespondWithError(exchange.get(), static_cast<wire::ErrorCode>(failure.error));
    };
  }
}

void ClusterFaults::AddFailure(const RequestFailure& failure) {
  const MutexLock lock(mutex_);
  failures_.push_back(failure);
}

int ClusterFaults::PendingFailures() {
  const MutexLock lock(mutex_);
  int64_t count = 0;
  for (const RequestFailure& failure : failures_) count += failure.count;
  return static_cast<int>(std::min<int64_t>(count, INT32_MAX));
}

void ClusterFaults::ClearFailures() {
  const MutexLock lock(mutex_);
  failures_.clear();
}

std::optional<RequestFailure> ClusterFaults::TakeFailure(NodeId node, wire::ApiKey api) {
  const MutexLock lock(mutex_);
  const auto found = std::find_if(failures_.begin(), failures_.end(), [&](const RequestFailure& failure) {
    return static_cast<wire::ApiKey>(failure.api) == api && (failure.node == 0 || NodeId(failure.node) == node);
  });
  if (found == failures_.end()) return std::nullopt;
  const RequestFailure failure = *found;
  if (--found->count == 0) failures_.erase(found);
  return failure;
}

void ClusterFaults::Respond(NodeId node, DelayedResponse response) {
  const kafka::Call& call = response.exchange->call;
  if (IsIsolated(node) || IsIsolated(SenderOf(call))) return response.exchange->Close(kIsolatedText);
  if (IsFromClient(call)) {
    const MutexLock lock(mutex_);
    NodeFaults& faults = nodes_[node];
    if (faults.delay > absl::ZeroDuration()) {
      if (timers_ == nullptr) timers_ = ThreadExecutorFactory()->MakeSerial("quorate-faults");
      const uint64_t id = ++last_delayed_;
      faults.delayed.emplace(id, std::move(response));
      timers_->PostAt(SystemClock()->Now() + faults.delay, [this, node, id] { SendDelayed(node, id); });
      return;
    }
  }
  response.exchange->Respond(std::move(response.frame));
}

void ClusterFaults::SendDelayed(NodeId node, uint64_t id) {
  RelockableLock lock(mutex_);
  const auto entry = nodes_[node].delayed.extract(id);
  lock.Unlock();
  if (entry.empty()) return;
  DelayedResponse& response = entry.mapped();
  IsIsolated(node) ? response.exchange->Close(kIsolatedText) : response.exchange->Respond(std::move(response.frame));
}

void ClusterFaults::SetDelay(NodeId node, absl::Duration delay) {
  std::vector<uint64_t> waiting;
  {
    const MutexLock lock(mutex_);
    nodes_[node].delay = std::min(delay, absl::Hours(24));
    for (const auto& [id, response] : nodes_[node].delayed) waiting.push_back(id);
  }
  for (const uint64_t id : waiting) SendDelayed(node, id);
}

}  // namespace quorate::node
