// File: cluster/replication/replica_channel.h
//
// The interface for this broker's requests to other brokers, such as a follower's Fetch. The caller decides what to
// send, and interprets the responses. The implementation finds the other broker's endpoint, connects, and encodes the
// request. The kafka module provides an implementation on sockets; tests provide their own.
//
// An error passed to `done` applies to the whole request. It means no connection, no response within the timeout, or a
// malformed response. An implementation reports a broken connection at once, so that no caller waits for a dead broker.
//
// Implementations are thread-safe. `done` runs exactly once, on any thread, possibly before the call returns.
#ifndef QUORATE_CLUSTER_REPLICATION_REPLICA_CHANNEL_H_
#define QUORATE_CLUSTER_REPLICATION_REPLICA_CHANNEL_H_

#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/status.h"
#include "quorate/types.h"

namespace quorate::wire {
struct ProduceRequest;
struct ProduceResponse;
struct FetchRequest;
struct FetchResponse;
struct ListOffsetsRequest;
struct ListOffsetsResponse;
struct AddPartitionsToTxnRequest;
struct AddPartitionsToTxnResponse;
struct WriteTxnMarkersRequest;
struct WriteTxnMarkersResponse;
struct ShardMessagesRequest;
struct ShardMessagesResponse;
struct ShareGroupStateRequest;
struct ShareGroupStateResponse;
struct HeartbeatRequest;
struct HeartbeatResponse;
struct JoinGroupRequest;
struct JoinGroupResponse;
struct LeaveGroupRequest;
struct LeaveGroupResponse;
struct SyncGroupRequest;
struct SyncGroupResponse;
struct OffsetCommitRequest;
struct OffsetCommitResponse;
struct OffsetFetchRequest;
struct OffsetFetchResponse;
struct InitProducerIdRequest;
struct InitProducerIdResponse;
struct EndTxnRequest;
struct EndTxnResponse;
struct TxnOffsetCommitRequest;
struct TxnOffsetCommitResponse;
}  // namespace quorate::wire

namespace quorate::broker {

// A decoded response. Some of its fields point into the received bytes, and `frame` keeps those bytes alive.
template <typename Response>
struct Received {
  std::shared_ptr<const Response> response;
  std::shared_ptr<const void> frame;
};

class ReplicaChannel {
 public:
  template <typename Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Received<Response>>) &&>;

  virtual ~ReplicaChannel() = default;
  // Sends the newest Fetch version that both brokers support. The version must be 13 or above, because the request
  // names topics by id.
  virtual void Fetch(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
                     Done<wire::FetchResponse> done) = 0;
  virtual void ListOffsets(NodeId leader, std::shared_ptr<const wire::ListOffsetsRequest> request,
                           absl::Duration timeout, Done<wire::ListOffsetsResponse> done) = 0;
  // Sends a ListOffsets request without partitions, to see whether the broker responds. The request should not wait
  // behind other requests.
  virtual void Probe(NodeId broker, std::shared_ptr<const wire::ListOffsetsRequest> request, absl::Duration timeout,
                     Done<wire::ListOffsetsResponse> done) {
    ListOffsets(broker, std::move(request), timeout, std::move(done));
  }
  // A partition's leader sends this request, in version 4 or above, to verify a transaction. The coordinator may hold
  // the request until the previous transaction's markers are written. So an implementation must not queue
  // WriteTxnMarkers behind this request, or the two requests would deadlock.
  virtual void AddPartitionsToTxn(NodeId /*coordinator*/,
                                  std::shared_ptr<const wire::AddPartitionsToTxnRequest> /*request*/,
                                  absl::Duration /*timeout*/, Done<wire::AddPartitionsToTxnResponse> done) {
    std::move(done)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "this channel carries no transactions"));
  }
  // Uses version 2 or above.
  virtual void WriteTxnMarkers(NodeId /*leader*/, std::shared_ptr<const wire::WriteTxnMarkersRequest> /*request*/,
                               absl::Duration /*timeout*/, Done<wire::WriteTxnMarkersResponse> done) {
    std::move(done)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "this channel carries no transactions"));
  }
  // Sends records to `leader` on behalf of a producer that runs inside this broker's process. Don't use acks=0, which
  // has no response.
  virtual void Produce(NodeId /*leader*/, std::shared_ptr<const wire::ProduceRequest> /*request*/,
                       absl::Duration /*timeout*/, Done<wire::ProduceResponse> done) {
    std::move(done)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "records can't be sent to other brokers"));
  }
  // For applications' data planes. The receiver responds at once.
  virtual void ShardMessages(NodeId /*to*/, std::shared_ptr<const wire::ShardMessagesRequest> /*request*/,
                             absl::Duration /*timeout*/, Done<wire::ShardMessagesResponse> done) {
    std::move(done)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "this channel carries no shards' messages"));
  }
  virtual void ShareGroupState(NodeId /*coordinator*/, std::shared_ptr<const wire::ShareGroupStateRequest> /*request*/,
                               absl::Duration /*timeout*/, Done<wire::ShareGroupStateResponse> done) {
    std::move(done)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "this channel carries no share groups"));
  }
};

// ---- Consumer channel -----------------------------------------------------------------------------------------------
//
// A consumer that runs inside this broker's process uses this interface to reach other brokers. If a partition has no
// replica on this broker, the consumer fetches from the partition's leader. The consumer also sends its offset and
// membership requests to the group's coordinator. Errors are reported as in ReplicaChannel.
//
// Implementations are thread-safe. `done` runs exactly once, on any thread, possibly before the call returns.

class ConsumerChannel {
 public:
  virtual ~ConsumerChannel() = default;
  // Sends a Fetch that names topics by id. The leader may park (hold) the request until it has data. Other calls don't
  // wait behind a parked request. The call fails with kOverloaded if too many requests are parked.
  virtual void Read(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
                    ReplicaChannel::Done<wire::FetchResponse> done) = 0;
  // Commit sends OffsetCommit, and Committed sends OffsetFetch. Each request covers one group, and uses version 9
  // (topics by name) or 10 (topics by id).
  virtual void Commit(NodeId coordinator, std::shared_ptr<const wire::OffsetCommitRequest> request,
                      absl::Duration timeout, ReplicaChannel::Done<wire::OffsetCommitResponse> done) = 0;
  virtual void Committed(NodeId coordinator, std::shared_ptr<const wire::OffsetFetchRequest> request,
                         absl::Duration timeout, ReplicaChannel::Done<wire::OffsetFetchResponse> done) = 0;
  // The requests that a group member sends under the classic rebalance protocol. The coordinator parks JoinGroup and
  // SyncGroup until the other members arrive. As with Read, other calls don't wait behind these parked requests.
  virtual void JoinGroup(NodeId coordinator, std::shared_ptr<const wire::JoinGroupRequest> request,
                         absl::Duration timeout, ReplicaChannel::Done<wire::JoinGroupResponse> done) = 0;
  virtual void SyncGroup(NodeId coordinator, std::shared_ptr<const wire::SyncGroupRequest> request,
                         absl::Duration timeout, ReplicaChannel::Done<wire::SyncGroupResponse> done) = 0;
  virtual void Heartbeat(NodeId coordinator, std::shared_ptr<const wire::HeartbeatRequest> request,
                         absl::Duration timeout, ReplicaChannel::Done<wire::HeartbeatResponse> done) = 0;
  virtual void LeaveGroup(NodeId coordinator, std::shared_ptr<const wire::LeaveGroupRequest> request,
                          absl::Duration timeout, ReplicaChannel::Done<wire::LeaveGroupResponse> done) = 0;
  // The requests of an in-process transactional producer, in version 5 or above.
  virtual void InitProducerId(NodeId coordinator, std::shared_ptr<const wire::InitProducerIdRequest> request,
                              absl::Duration timeout, ReplicaChannel::Done<wire::InitProducerIdResponse> done) = 0;
  virtual void EndTxn(NodeId coordinator, std::shared_ptr<const wire::EndTxnRequest> request, absl::Duration timeout,
                      ReplicaChannel::Done<wire::EndTxnResponse> done) = 0;
  virtual void TxnOffsetCommit(NodeId coordinator, std::shared_ptr<const wire::TxnOffsetCommitRequest> request,
                               absl::Duration timeout, ReplicaChannel::Done<wire::TxnOffsetCommitResponse> done) = 0;
};

}  // namespace quorate::broker

#endif  // QUORATE_CLUSTER_REPLICATION_REPLICA_CHANNEL_H_
