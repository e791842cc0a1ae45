// File: broker/replication/consumer_channel.h
//
// The requests of an in-process consumer to other brokers: records of partitions that have no replica here, and its
// group's offsets and membership at the coordinator. It is an interface for the same reasons as
// broker/replication/replica_channel.h, with the same guarantees.
//
// Implementations are thread-safe. `done` runs exactly once, on any thread, also inside the call.
#ifndef QUORATE_BROKER_REPLICATION_CONSUMER_CHANNEL_H_
#define QUORATE_BROKER_REPLICATION_CONSUMER_CHANNEL_H_

#include <memory>

#include "absl/time/time.h"
#include "broker/replication/replica_channel.h"
#include "quorate/types.h"

namespace quorate::wire {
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

class ConsumerChannel {
 public:
  virtual ~ConsumerChannel() = default;
  // May be parked at the leader as the request allows, without holding up other calls. kOverloaded: too many are
  // parked. Topics are named by id.
  virtual void Read(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
                    ReplicaChannel::Done<wire::FetchResponse> done) = 0;
  // Both are about one group, in version 9 (topics by name) or 10 (topics by id).
  virtual void Commit(NodeId coordinator, std::shared_ptr<const wire::OffsetCommitRequest> request,
                      absl::Duration timeout, ReplicaChannel::Done<wire::OffsetCommitResponse> done) = 0;
  virtual void Committed(NodeId coordinator, std::shared_ptr<const wire::OffsetFetchRequest> request,
                         absl::Duration timeout, ReplicaChannel::Done<wire::OffsetFetchResponse> done) = 0;
  // A member of a classic group. The first two are parked until the other members arrive, like a Read.
  virtual void JoinGroup(NodeId coordinator, std::shared_ptr<const wire::JoinGroupRequest> request,
                         absl::Duration timeout, ReplicaChannel::Done<wire::JoinGroupResponse> done) = 0;
  virtual void SyncGroup(NodeId coordinator, std::shared_ptr<const wire::SyncGroupRequest> request,
                         absl::Duration timeout, ReplicaChannel::Done<wire::SyncGroupResponse> done) = 0;
  virtual void Heartbeat(NodeId coordinator, std::shared_ptr<const wire::HeartbeatRequest> request,
                         absl::Duration timeout, ReplicaChannel::Done<wire::HeartbeatResponse> done) = 0;
  virtual void LeaveGroup(NodeId coordinator, std::shared_ptr<const wire::LeaveGroupRequest> request,
                          absl::Duration timeout, ReplicaChannel::Done<wire::LeaveGroupResponse> done) = 0;
  // A transactional producer in this process, in version 5 or above.
  virtual void InitProducerId(NodeId coordinator, std::shared_ptr<const wire::InitProducerIdRequest> request,
                              absl::Duration timeout, ReplicaChannel::Done<wire::InitProducerIdResponse> done) = 0;
  virtual void EndTxn(NodeId coordinator, std::shared_ptr<const wire::EndTxnRequest> request, absl::Duration timeout,
                      ReplicaChannel::Done<wire::EndTxnResponse> done) = 0;
  virtual void TxnOffsetCommit(NodeId coordinator, std::shared_ptr<const wire::TxnOffsetCommitRequest> request,
                               absl::Duration timeout, ReplicaChannel::Done<wire::TxnOffsetCommitResponse> done) = 0;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICATION_CONSUMER_CHANNEL_H_
