#include "cluster/server/replica_client.h"

#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "cluster/client/client_connection.h"
#include "cluster/server/api_table.h"
#include "quorate/status.h"
#include "wire/messages/configs.h"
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

using client::ClientCall;
using client::ClientConnection;
using client::ClientConnectionOptions;

// The oldest versions that this client sends. Fetch must name topics by id, and ListOffsets must carry the leader
// epoch.
constexpr int16_t kFetchOldest = 13;
constexpr int16_t kListOffsetsOldest = 4;
constexpr int16_t kAddPartitionsOldest = 4;
constexpr int16_t kMarkersOldest = 2;
constexpr int16_t kTransactionsOldest = 5;
constexpr int16_t kProduceOldest = 9;
constexpr int16_t kOffsetsOldest = 9;
constexpr int16_t kConfigsOldest = 1;

constexpr int16_t kMembershipOldest = 3;  // the first version in which LeaveGroup lists its members

// A request is parked while it waits at a broker for an event, such as new records or the end of a rebalance. This
// constant limits the number of requests that this client may have parked at one broker. The limit applies separately
// to consumer fetches and to group requests (JoinGroup and SyncGroup).
constexpr int kParkedMax = 64;

class ClientImpl final : public ReplicaClient {
 public:
  ClientImpl(net::IoThreads* threads, ReplicaClientOptions options)
      : threads_(threads), options_(std::move(options)), credentials_(client::Credentials::Of(options_.security)) {}
  ~ClientImpl() override { Stop(); }

  void Fetch(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
             Done<wire::FetchResponse> done) override {
    Send({leader, Lane::kFetch}, std::move(request), kFetchOldest, timeout, std::move(done));
  }
  void ListOffsets(NodeId leader, std::shared_ptr<const wire::ListOffsetsRequest> request, absl::Duration timeout,
                   Done<wire::ListOffsetsResponse> done) override {
    Send({leader, Lane::kOther}, std::move(request), kListOffsetsOldest, timeout, std::move(done));
  }
  void Probe(NodeId broker, std::shared_ptr<const wire::ListOffsetsRequest> request, absl::Duration timeout,
             Done<wire::ListOffsetsResponse> done) override {
    Send({broker, Lane::kProbe}, std::move(request), kListOffsetsOldest, timeout, std::move(done));
  }
  void Produce(NodeId leader, std::shared_ptr<const wire::ProduceRequest> request, absl::Duration timeout,
               Done<wire::ProduceResponse> done) override {
    Send({leader, Lane::kProduce}, std::move(request), kProduceOldest, timeout, std::move(done));
  }
  void Read(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
            Done<wire::FetchResponse> done) override {
    SendParked(leader, 0, std::move(request), kFetchOldest, timeout, std::move(done));
  }
  void JoinGroup(NodeId coordinator, std::shared_ptr<const wire::JoinGroupRequest> request, absl::Duration timeout,
                 Done<wire::JoinGroupResponse> done) override {
    SendParked(coordinator, kParkedMax, std::move(request), kMembershipOldest, timeout, std::move(done));
  }
  void SyncGroup(NodeId coordinator, std::shared_ptr<const wire::SyncGroupRequest> request, absl::Duration timeout,
                 Done<wire::SyncGroupResponse> done) override {
    SendParked(coordinator, kParkedMax, std::move(request), kMembershipOldest, timeout, std::move(done));
  }
  void Heartbeat(NodeId coordinator, std::shared_ptr<const wire::HeartbeatRequest> request, absl::Duration timeout,
                 Done<wire::HeartbeatResponse> done) override {
    Send({coordinator, Lane::kGroups}, std::move(request), kMembershipOldest, timeout, std::move(done));
  }
  void LeaveGroup(NodeId coordinator, std::shared_ptr<const wire::LeaveGroupRequest> request, absl::Duration timeout,
                  Done<wire::LeaveGroupResponse> done) override {
    Send({coordinator, Lane::kGroups}, std::move(request), kMembershipOldest, timeout, std::move(done));
  }
  void Commit(NodeId coordinator, std::shared_ptr<const wire::OffsetCommitRequest> request, absl::Duration timeout,
              Done<wire::OffsetCommitResponse> done) override {
    Send({coordinator, Lane::kGroups}, std::move(request), kOffsetsOldest, timeout, std::move(done));
  }
  void Committed(NodeId coordinator, std::shared_ptr<const wire::OffsetFetchRequest> request, absl::Duration timeout,
                 Done<wire::OffsetFetchResponse> done) override {
    Send({coordinator, Lane::kGroups}, std::move(request), kOffsetsOldest, timeout, std::move(done));
  }
  void AddPartitionsToTxn(NodeId coordinator, std::shared_ptr<const wire::AddPartitionsToTxnRequest> request,
                          absl::Duration timeout, Done<wire::AddPartitionsToTxnResponse> done) override {
    Send({coordinator, Lane::kVerify}, std::move(request), kAddPartitionsOldest, timeout, std::move(done));
  }
  void WriteTxnMarkers(NodeId leader, std::shared_ptr<const wire::WriteTxnMarkersRequest> request,
                       absl::Duration timeout, Done<wire::WriteTxnMarkersResponse> done) override {
    Send({leader, Lane::kMarkers}, std::move(request), kMarkersOldest, timeout, std::move(done));
  }
  void ShardMessages(NodeId to, std::shared_ptr<const wire::ShardMessagesRequest> request, absl::Duration timeout,
                     Done<wire::ShardMessagesResponse> done) override {
    Send({to, Lane::kShards}, std::move(request), 0, timeout, std::move(done));
  }
  void ShareGroupState(NodeId coordinator, std::shared_ptr<const wire::ShareGroupStateRequest> request,
                       absl::Duration timeout, Done<wire::ShareGroupStateResponse> done) override {
    Send({coordinator, Lane::kShares}, std::move(request), 0, timeout, std::move(done));
  }
  void InitProducerId(NodeId coordinator, std::shared_ptr<const wire::InitProducerIdRequest> request,
                      absl::Duration timeout, Done<wire::InitProducerIdResponse> done) override {
    Send({coordinator, Lane::kTransactions}, std::move(request), kTransactionsOldest, timeout, std::move(done));
  }
  void EndTxn(NodeId coordinator, std::shared_ptr<const wire::EndTxnRequest> request, absl::Duration timeout,
              Done<wire::EndTxnResponse> done) override {
    Send({coordinator, Lane::kTransactions}, std::move(request), kTransactionsOldest, timeout, std::move(done));
  }
  void TxnOffsetCommit(NodeId coordinator, std::shared_ptr<const wire::TxnOffsetCommitRequest> request,
                       absl::Duration timeout, Done<wire::TxnOffsetCommitResponse> done) override {
    Send({coordinator, Lane::kTransactions}, std::move(request), kTransactionsOldest, timeout, std::move(done));
  }
  void DescribeConfigs(NodeId broker, const wire::DescribeConfigsRequest& request, absl::Duration timeout,
                       Done<wire::DescribeConfigsResponse> done) override {
    Send({broker, Lane::kOther}, std::make_shared<const wire::DescribeConfigsRequest>(request), kConfigsOldest, timeout,
         std::move(done));
  }
  void Watch(NodeId broker, absl::Duration after) override {
    // Use the fetch connection, because it is the only connection that calls on_broker_gone.
    const std::shared_ptr<ClientConnection> connection = ConnectionTo({broker, Lane::kFetch});
    if (connection != nullptr) connection->Connect(after);
  }
  void CheckAlive(NodeId broker) override {
    const std::shared_ptr<ClientConnection> connection = ConnectionTo({broker, Lane::kFetch});
    if (connection != nullptr) connection->CheckAlive();
  }
  void Stop() override;

 private:
  // A lane is one connection to a broker. Each lane below kFirstRead carries a fixed kind of request. The lanes from
  // kFirstRead upward are a pool for a consumer's Fetch, JoinGroup and SyncGroup requests, which the broker may park.
  // Each lane in the pool carries one request at a time.
  enum class Lane : uint8_t {
    kFetch,
    kOther,
    kProduce,
    kGroups,
    kProbe,
    kVerify,
    kMarkers,
    kTransactions,
    kShards,
    kShares,
    kFirstRead
  };
  using Key = std::pair<NodeId, Lane>;

  // Returns null after Stop.
  std::shared_ptr<ClientConnection> ConnectionTo(Key key);
  [[nodiscard]] std::optional<Endpoint> Locate(NodeId broker) const;

  template <typename Request, typename Response>
  void Send(Key key, std::shared_ptr<const Request> request, int16_t oldest, absl::Duration timeout,
            Done<Response> done);
  // Sends a request that the broker may park. The request gets a lane to itself, so that it can't delay other requests.
  // SendParked searches kParkedMax lanes for a free one, starting at lane kFirstRead + `first`.
  template <typename Request, typename Response>
  void SendParked(NodeId broker, int first, std::shared_ptr<const Request> request, int16_t oldest,
                  absl::Duration timeout, Done<Response> done);

  net::IoThreads* const threads_;
  const ReplicaClientOptions options_;
  const client::Credentials credentials_;

  Mutex mutex_;
  std::map<Key, std::shared_ptr<ClientConnection>> connections_ QUORATE_GUARDED_BY(mutex_);
  std::set<Key> reading_ QUORATE_GUARDED_BY(mutex_);  // lanes with a parked request
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

std::optional<Endpoint> ClientImpl::Locate(NodeId broker) const {
  const MetadataImagePtr image = options_.image();
  const BrokerInfo* const info = image == nullptr ? nullptr : image->FindBroker(broker);
  if (info == nullptr) return std::nullopt;
  for (const BrokerEndpoint& endpoint : info->endpoints) {
    if (endpoint.address.listener == options_.listener) return endpoint.address;
  }
  return std::nullopt;
}

std::shared_ptr<ClientConnection> ClientImpl::ConnectionTo(Key key) {
  const MutexLock lock(mutex_);
  if (stopped_) return nullptr;
  std::shared_ptr<ClientConnection>& connection = connections_[key];
  if (connection != nullptr) return connection;
  ClientConnectionOptions options;
  // Consumers that run inside this process use the client id prefix "consumer-in-". The other broker then counts their
  // connections as ordinary client connections. Without the prefix, consumers would use up the connections that are
  // reserved for followers.
  options.client_id =
      absl::StrCat(key.second >= Lane::kFirstRead ? "consumer-in-" : "", kBrokerClientId, options_.self.value());
  options.connect_timeout = options_.connect_timeout;
  options.credentials = credentials_;
  options.cluster = options_.cluster;
  options.node = key.first;
  options.locate = [this, broker = key.first] { return Locate(broker); };
  if (key.second == Lane::kFetch && options_.on_broker_gone != nullptr)
    options.on_gone = [this, broker = key.first] { options_.on_broker_gone(broker); };
  connection = ClientConnection::Make(threads_->Next(), std::move(options));
  return connection;
}

template <typename Request, typename Response>
void ClientImpl::Send(Key key, std::shared_ptr<const Request> request, int16_t oldest, absl::Duration timeout,
                      Done<Response> done) {
  const std::shared_ptr<ClientConnection> connection = ConnectionTo(key);
  if (connection == nullptr)
    return std::move(done)(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is stopping"));
  ClientCall call;
  call.api = &wire::ApiOf(Request::kKey);
  call.oldest = oldest;
  call.timeout = timeout;
  call.encode = [request = std::move(request)](const wire::RequestHeader& header) {
    return wire::EncodeRequestFrame(header, *request);
  };
  call.done = [done = std::move(done)](absl::StatusOr<ClientCall::Response> reply) mutable {
    if (!reply.ok()) return std::move(done)(reply.status());
    absl::StatusOr<Response> response = wire::Decode<Response>(reply->body, reply->version, reply->frame);
    if (!response.ok()) return std::move(done)(response.status());
    std::move(done)(
        broker::Received<Response>{std::make_shared<const Response>(*std::move(response)), std::move(reply->frame)});
  };
  connection->Call(std::move(call));
}

template <typename Request, typename Response>
void ClientImpl::SendParked(NodeId broker, int first, std::shared_ptr<const Request> request, int16_t oldest,
                            absl::Duration timeout, Done<Response> done) {
  Key free{kNoNode, Lane::kFirstRead};
  {
    const MutexLock lock(mutex_);
    for (int i = first; i < first + kParkedMax && free.first == kNoNode; ++i) {
      const Key key{broker, static_cast<Lane>(static_cast<int>(Lane::kFirstRead) + i)};
      if (reading_.insert(key).second) free = key;
    }
  }
  if (free.first == kNoNode) {
    return std::move(done)(
        MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                  absl::StrCat(kParkedMax, " requests are already waiting at broker ", broker.value())));
  }
  Send<Request, Response>(
      free, std::move(request), oldest, timeout,
      [this, free, done = std::move(done)](absl::StatusOr<broker::Received<Response>> response) mutable {
        {
          const MutexLock lock(mutex_);
          reading_.erase(free);
        }
        std::move(done)(std::move(response));
      });
}

void ClientImpl::Stop() {
  std::map<Key, std::shared_ptr<ClientConnection>> connections;
  {
    const MutexLock lock(mutex_);
    stopped_ = true;
    connections.swap(connections_);
  }
  for (const auto& [key, connection] : connections) connection->Stop();
}

}  // namespace

std::unique_ptr<ReplicaClient> ReplicaClient::Make(net::IoThreads* threads, ReplicaClientOptions options) {
  return std::make_unique<ClientImpl>(threads, std::move(options));
}

}  // namespace quorate::kafka
