#include "cluster/server/rpc_replica_channel.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/requests/stamp.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "wire/codec.h"
#include "wire/frame.h"
#include "wire/messages/fetch.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/produce.h"
#include "wire/messages/quorate.h"
#include "wire/messages/share_state.h"
#include "wire/messages/transactions.h"

namespace quorate::kafka {
namespace {

// The Kafka API versions that this channel sends through the RPC method kKafkaCall.
constexpr int16_t kFetchVersion = 18;
constexpr int16_t kListOffsetsVersion = 9;
constexpr int16_t kJoinGroupVersion = 9;
constexpr int16_t kSyncGroupVersion = 5;
constexpr int16_t kHeartbeatVersion = 4;
constexpr int16_t kLeaveGroupVersion = 5;
constexpr int16_t kProduceVersion = 12;
constexpr int16_t kOffsetsVersion = 10;
constexpr int16_t kAddPartitionsVersion = 5;
constexpr int16_t kMarkersVersion = 2;
constexpr int16_t kTransactionsVersion = 5;

// An RPC has no handshake, so each request names its addressee. The name is part of the client id.
constexpr char kRpcClientId[] = "broker";
constexpr char kAddressedClientId[] = "broker>";
std::string ClientIdFor(ClusterId cluster, NodeId to) {
  return absl::StrCat(kAddressedClientId, to.value(), "@", cluster.ToString());
}

}  // namespace

absl::StatusOr<std::string> ReadSlices(const std::vector<BufferSlice>& slices) {
  std::string bytes;
  for (const BufferSlice& slice : slices) {
    if (slice.file == nullptr) {
      absl::StrAppend(&bytes, slice.memory);
      continue;
    }
    std::string part;
    if (absl::Status read = slice.file->ReadAt(slice.position, slice.length, &part); !read.ok()) return read;
    bytes += part;
  }
  return bytes;
}

void RpcReplicaChannel::Call(NodeId broker, absl::StatusOr<std::string> payload, absl::Duration timeout,
                             absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) {
  const MetadataImagePtr image = image_();
  const BrokerInfo* info = image->FindBroker(broker);
  const Endpoint* to = nullptr;
  if (info != nullptr) {
    for (const BrokerEndpoint& endpoint : info->endpoints) {
      if (listener_.empty() || endpoint.address.listener == listener_) to = &endpoint.address;
    }
  }
  if (to == nullptr) {
    const std::string problem = info == nullptr
                                    ? " isn't registered"
                                    : absl::StrCat(" has no listener", listener_.empty() ? "" : " ", listener_);
    return std::move(done)(
        MakeError(Reason::kUnreachable, Outcome::kNotApplied, absl::StrCat("broker ", broker.value(), problem)));
  }
  if (!payload.ok()) return std::move(done)(payload.status());
  RelockableLock lock(mutex_);
  if (stopped_) {
    lock.Unlock();
    return std::move(done)(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is stopping"));
  }
  ++callers_;
  lock.Unlock();
  client_->Call(*to, kKafkaCall, *std::move(payload), timeout, std::move(done));
  lock.Lock();
  if (--callers_ == 0) client_unused_.NotifyAll();
}

void RpcReplicaChannel::Stop() {
  const MutexLock lock(mutex_);
  stopped_ = true;
  while (callers_ != 0) client_unused_.Wait(mutex_);
}

template <typename Request, typename Response>
void RpcReplicaChannel::Send(NodeId broker, int16_t version, const Request& request, absl::Duration timeout,
                             Done<Response> done) {
  const wire::Api& api = wire::ApiOf(Request::kKey);
  absl::StatusOr<std::string> payload =
      ReadSlices(wire::EncodeRequestFrame({&api, version, 0, ClientIdFor(cluster_, broker)}, request));
  if (payload.ok()) payload->erase(0, wire::kFrameLengthBytes);
  Call(broker, std::move(payload), timeout,
       [&api, version, done = std::move(done)](absl::StatusOr<std::string> reply) mutable {
         if (!reply.ok()) return std::move(done)(reply.status());
         auto frame = std::make_shared<const std::string>(*std::move(reply));
         const absl::StatusOr<wire::ResponseFrame> whole = wire::DecodeResponseFrame(*frame, api, version);
         if (!whole.ok()) return std::move(done)(whole.status());
         absl::StatusOr<Response> response = wire::Decode<Response>(whole->body, version, frame);
         if (!response.ok()) return std::move(done)(response.status());
         std::move(done)(
             broker::Received<Response>{std::make_shared<const Response>(*std::move(response)), std::move(frame)});
       });
}

void RpcReplicaChannel::JoinGroup(NodeId coordinator, std::shared_ptr<const wire::JoinGroupRequest> request,
                                  absl::Duration timeout, Done<wire::JoinGroupResponse> done) {
  Send(coordinator, kJoinGroupVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::SyncGroup(NodeId coordinator, std::shared_ptr<const wire::SyncGroupRequest> request,
                                  absl::Duration timeout, Done<wire::SyncGroupResponse> done) {
  Send(coordinator, kSyncGroupVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::Heartbeat(NodeId coordinator, std::shared_ptr<const wire::HeartbeatRequest> request,
                                  absl::Duration timeout, Done<wire::HeartbeatResponse> done) {
  Send(coordinator, kHeartbeatVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::LeaveGroup(NodeId coordinator, std::shared_ptr<const wire::LeaveGroupRequest> request,
                                   absl::Duration timeout, Done<wire::LeaveGroupResponse> done) {
  Send(coordinator, kLeaveGroupVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::Commit(NodeId coordinator, std::shared_ptr<const wire::OffsetCommitRequest> request,
                               absl::Duration timeout, Done<wire::OffsetCommitResponse> done) {
  Send(coordinator, kOffsetsVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::Committed(NodeId coordinator, std::shared_ptr<const wire::OffsetFetchRequest> request,
                                  absl::Duration timeout, Done<wire::OffsetFetchResponse> done) {
  Send(coordinator, kOffsetsVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::AddPartitionsToTxn(NodeId coordinator,
                                           std::shared_ptr<const wire::AddPartitionsToTxnRequest> request,
                                           absl::Duration timeout, Done<wire::AddPartitionsToTxnResponse> done) {
  Send(coordinator, kAddPartitionsVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::WriteTxnMarkers(NodeId leader, std::shared_ptr<const wire::WriteTxnMarkersRequest> request,
                                        absl::Duration timeout, Done<wire::WriteTxnMarkersResponse> done) {
  Send(leader, kMarkersVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::ShardMessages(NodeId to, std::shared_ptr<const wire::ShardMessagesRequest> request,
                                      absl::Duration timeout, Done<wire::ShardMessagesResponse> done) {
  Send(to, 0, *request, timeout, std::move(done));
}

void RpcReplicaChannel::ShareGroupState(NodeId coordinator, std::shared_ptr<const wire::ShareGroupStateRequest> request,
                                        absl::Duration timeout, Done<wire::ShareGroupStateResponse> done) {
  Send(coordinator, 0, *request, timeout, std::move(done));
}

void RpcReplicaChannel::InitProducerId(NodeId coordinator, std::shared_ptr<const wire::InitProducerIdRequest> request,
                                       absl::Duration timeout, Done<wire::InitProducerIdResponse> done) {
  Send(coordinator, kTransactionsVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::EndTxn(NodeId coordinator, std::shared_ptr<const wire::EndTxnRequest> request,
                               absl::Duration timeout, Done<wire::EndTxnResponse> done) {
  Send(coordinator, kTransactionsVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::TxnOffsetCommit(NodeId coordinator, std::shared_ptr<const wire::TxnOffsetCommitRequest> request,
                                        absl::Duration timeout, Done<wire::TxnOffsetCommitResponse> done) {
  Send(coordinator, kTransactionsVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::Fetch(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
                              Done<wire::FetchResponse> done) {
  wire::FetchRequest bounded = *request;
  bounded.max_bytes = std::min(bounded.max_bytes, kRpcFetchBytesMax);
  Send(leader, kFetchVersion, bounded, timeout, std::move(done));
}

void RpcReplicaChannel::ListOffsets(NodeId leader, std::shared_ptr<const wire::ListOffsetsRequest> request,
                                    absl::Duration timeout, Done<wire::ListOffsetsResponse> done) {
  Send(leader, kListOffsetsVersion, *request, timeout, std::move(done));
}

void RpcReplicaChannel::Produce(NodeId leader, std::shared_ptr<const wire::ProduceRequest> request,
                                absl::Duration timeout, Done<wire::ProduceResponse> done) {
  Send(leader, kProduceVersion, *request, timeout, std::move(done));
}

// ---- Kafka's protocol over RPCs -------------------------------------------------------------------------------------

namespace {

absl::Status Refusal(absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("the broker refused the request: ", why));
}

class RpcExchange final : public Exchange {
 public:
  explicit RpcExchange(RpcReply reply) : reply_(std::move(reply)) {}

  void Respond(std::vector<BufferSlice> frame) override {
    absl::StatusOr<std::string> bytes = ReadSlices(frame);
    if (bytes.ok()) bytes->erase(0, wire::kFrameLengthBytes);
    std::move(reply_)(std::move(bytes));
  }
  void RespondWithNothing() override { std::move(reply_)(std::string()); }
  void Close(absl::string_view why) override { std::move(reply_)(Refusal(why)); }

 private:
  RpcReply reply_;
};

absl::Status TellVersions(const ApiTable& table, const NodeFacts& facts, Exchange* exchange) {
  wire::ApiVersionsRequest query;
  if (absl::Status decoded = DecodeWithinBounds(exchange, wire::MessageValue(query)); !decoded.ok()) return decoded;
  const wire::RequestHeader& header = exchange->call.header;
  exchange->Respond(
      wire::EncodeResponseFrame(header, DescribeApis(table, kBrokerListeners, facts, header.api_version, query)));
  return absl::OkStatus();
}

}  // namespace

void ServeKafkaCalls(RpcServer* server, std::shared_ptr<const ApiTable> table, const NodeFacts& facts,
                     std::string listener, Clock* clock, std::function<bool()> is_stopped) {
  server->Handle(kKafkaCall, [table = std::move(table), listener = std::move(listener), clock, facts,
                              own_id = ClientIdFor(facts.cluster_id, facts.node_id),
                              is_stopped = std::move(is_stopped)](RpcRequest request, RpcReply reply) {
    if (is_stopped != nullptr && is_stopped()) {
      return std::move(reply)(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this broker has stopped"));
    }
    const auto frame = std::make_shared<std::string>(std::move(request.payload));
    absl::StatusOr<wire::RequestFrame> decoded = wire::DecodeRequestFrame(*frame);
    if (!decoded.ok()) return std::move(reply)(decoded.status());
    if (auto& id = decoded->header.client_id; id.has_value() && absl::StartsWith(*id, kAddressedClientId)) {
      if (*id != own_id) return std::move(reply)(requests::WrongAddressee(facts.cluster_id, facts.node_id));
      id = kRpcClientId;
    }
    const ApiTable::Row* const row = table->Find(decoded->header.api->key, kBrokerListeners);
    const bool asks_versions = decoded->header.api->key == wire::ApiKey::kApiVersions &&
                               decoded->header.api->Serves(decoded->header.api_version);
    if (!asks_versions && (row == nullptr || !row->Serves(decoded->header.api_version))) {
      return std::move(reply)(Refusal("not served by this listener"));
    }
    const auto exchange = std::make_shared<RpcExchange>(std::move(reply));
    Call& call = exchange->call;
    call.context.deadline = clock->Now() + request.timeout;
    call.context.listener = listener;
    call.context.client_address = std::move(request.peer);
    if (!request.principal.empty()) call.context.principal = std::move(request.principal);
    call.context.client_id = decoded->header.client_id.value_or("");
    call.header = std::move(decoded->header);
    call.frame = frame;
    call.body = decoded->body;
    const absl::Status handled = asks_versions ? TellVersions(*table, facts, exchange.get()) : row->handle(exchange);
    if (!handled.ok()) exchange->Close(handled.message());
  });
}

}  // namespace quorate::kafka
