// File: cluster/server/rpc_replica_channel.h
//
// Replicates partitions over the node's own RPCs. This is needed on networks that can't carry Kafka's protocol
// directly: the in-process network, and networks that applications supply. Followers and leaders exchange the same
// Kafka messages as over sockets. Each API uses one fixed version.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_SERVER_RPC_REPLICA_CHANNEL_H_
#define QUORATE_CLUSTER_SERVER_RPC_REPLICA_CHANNEL_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/buffer_slice.h"
#include "base/mutex.h"
#include "cluster/replication/replica_channel.h"
#include "cluster/requests/methods.h"
#include "cluster/server/api_table.h"
#include "cluster/server/api_versions.h"
#include "quorate/environment.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"
#include "quorate/transport.h"

namespace quorate::kafka {

// Sends the requests of this node's followers and in-process clients to other brokers. `client` must stay valid until
// Stop has returned.
class RpcReplicaChannel final : public broker::ReplicaChannel, public broker::ConsumerChannel {
 public:
  RpcReplicaChannel(RpcClient* client, ClusterId cluster, std::string listener, std::function<MetadataImagePtr()> image)
      : client_(client), cluster_(cluster), listener_(std::move(listener)), image_(std::move(image)) {}

  void Fetch(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
             Done<wire::FetchResponse> done) override;
  void ListOffsets(NodeId leader, std::shared_ptr<const wire::ListOffsetsRequest> request, absl::Duration timeout,
                   Done<wire::ListOffsetsResponse> done) override;
  void Produce(NodeId leader, std::shared_ptr<const wire::ProduceRequest> request, absl::Duration timeout,
               Done<wire::ProduceResponse> done) override;
  void Read(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
            Done<wire::FetchResponse> done) override {
    Fetch(leader, std::move(request), timeout, std::move(done));
  }
  void JoinGroup(NodeId coordinator, std::shared_ptr<const wire::JoinGroupRequest> request, absl::Duration timeout,
                 Done<wire::JoinGroupResponse> done) override;
  void SyncGroup(NodeId coordinator, std::shared_ptr<const wire::SyncGroupRequest> request, absl::Duration timeout,
                 Done<wire::SyncGroupResponse> done) override;
  void Heartbeat(NodeId coordinator, std::shared_ptr<const wire::HeartbeatRequest> request, absl::Duration timeout,
                 Done<wire::HeartbeatResponse> done) override;
  void LeaveGroup(NodeId coordinator, std::shared_ptr<const wire::LeaveGroupRequest> request, absl::Duration timeout,
                  Done<wire::LeaveGroupResponse> done) override;
  void Commit(NodeId coordinator, std::shared_ptr<const wire::OffsetCommitRequest> request, absl::Duration timeout,
              Done<wire::OffsetCommitResponse> done) override;
  void Committed(NodeId coordinator, std::shared_ptr<const wire::OffsetFetchRequest> request, absl::Duration timeout,
                 Done<wire::OffsetFetchResponse> done) override;
  void AddPartitionsToTxn(NodeId coordinator, std::shared_ptr<const wire::AddPartitionsToTxnRequest> request,
                          absl::Duration timeout, Done<wire::AddPartitionsToTxnResponse> done) override;
  void WriteTxnMarkers(NodeId leader, std::shared_ptr<const wire::WriteTxnMarkersRequest> request,
                       absl::Duration timeout, Done<wire::WriteTxnMarkersResponse> done) override;
  void ShardMessages(NodeId to, std::shared_ptr<const wire::ShardMessagesRequest> request, absl::Duration timeout,
                     Done<wire::ShardMessagesResponse> done) override;
  void ShareGroupState(NodeId coordinator, std::shared_ptr<const wire::ShareGroupStateRequest> request,
                       absl::Duration timeout, Done<wire::ShareGroupStateResponse> done) override;
  void InitProducerId(NodeId coordinator, std::shared_ptr<const wire::InitProducerIdRequest> request,
                      absl::Duration timeout, Done<wire::InitProducerIdResponse> done) override;
  void EndTxn(NodeId coordinator, std::shared_ptr<const wire::EndTxnRequest> request, absl::Duration timeout,
              Done<wire::EndTxnResponse> done) override;
  void TxnOffsetCommit(NodeId coordinator, std::shared_ptr<const wire::TxnOffsetCommitRequest> request,
                       absl::Duration timeout, Done<wire::TxnOffsetCommitResponse> done) override;
  // Refuses later calls, and returns once no thread is inside a call to the RpcClient.
  void Stop();

 private:
  void Call(NodeId broker, absl::StatusOr<std::string> payload, absl::Duration timeout,
            absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done);
  // Encodes the request and decodes the response as a Kafka client does.
  template <typename Request, typename Response>
  void Send(NodeId broker, int16_t version, const Request& request, absl::Duration timeout, Done<Response> done);

  RpcClient* const client_;
  const ClusterId cluster_;
  const std::string listener_;
  const std::function<MetadataImagePtr()> image_;

  Mutex mutex_;
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
  int callers_ QUORATE_GUARDED_BY(mutex_) = 0;  // threads inside a call of client_
  CondVar client_unused_;
};

// Concatenates buffer slices. A slice that refers to a file is read from disk.
absl::StatusOr<std::string> ReadSlices(const std::vector<BufferSlice>& slices);

// Records may fill half of an RPC message. The other half is left for the partitions' headers.
inline constexpr auto kRpcFetchBytesMax = static_cast<int32_t>(limits::kRpcMessageBytesMax / 2);

// ---- Kafka's protocol over RPCs -------------------------------------------------------------------------------------
//
// Carries Kafka's protocol over the node's own RPCs, for networks without byte streams: the in-process network, and
// networks that applications supply. An RPC request holds one Kafka request frame, and its reply holds one response
// frame. Neither frame has the length prefix. This lets producers, consumers and groups run in tests with a simulated
// clock, too.
//
// Thread-safe.

using requests::kKafkaCall;

// Serves kKafkaCall on the listener named `listener`. If a request would make a broker close the client's connection,
// the RPC fails instead. A request that expects no response gets an empty reply. All calls fail once `is_stopped`
// returns true. That check is needed because a node that halts after a fatal error keeps its listeners open. Without
// the check, the halted node would still respond to liveness probes. It would then remain the leader of its partitions
// until its broker session expired. A call that another broker has addressed to a different node fails too.
void ServeKafkaCalls(RpcServer* server, std::shared_ptr<const ApiTable> table, const NodeFacts& facts,
                     std::string listener, Clock* clock, std::function<bool()> is_stopped = nullptr);

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_RPC_REPLICA_CHANNEL_H_
