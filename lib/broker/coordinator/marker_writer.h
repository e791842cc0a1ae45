// File: broker/coordinator/marker_writer.h
//
// Both ends of WriteTxnMarkers. On the coordinator's broker, it sends the markers of a decided transaction to the
// leaders of its partitions. On a leader, it appends them. A marker for __consumer_offsets goes through that
// partition's group coordinator, whose memory must follow the order of its log.
//
// Thread-safe.
#ifndef QUORATE_BROKER_COORDINATOR_MARKER_WRITER_H_
#define QUORATE_BROKER_COORDINATOR_MARKER_WRITER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "broker/coordinator/coordinator_shards.h"
#include "broker/replication/replica_channel.h"

namespace quorate::broker {

class MarkerWriter : public std::enable_shared_from_this<MarkerWriter> {
 public:
  // `groups` and `channel` may be null. The channel must live until every Send is cancelled.
  MarkerWriter(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
               std::shared_ptr<CoordinatorShards<OfGroups>> groups, ReplicaChannel* channel)
      : context_(std::move(context)), table_(std::move(table)), groups_(std::move(groups)), channel_(channel) {}

  // Retries until each partition has committed its marker or is deleted (K-T7). Then `done` runs, on any thread. It
  // may never run once `cancelled` is set.
  void Send(transactions::Markers markers, int32_t coordinator_epoch,
            std::shared_ptr<const std::atomic<bool>> cancelled, Task done);
  // Appends the request's markers to the partitions that this broker leads (K-T24).
  void Write(const wire::WriteTxnMarkersRequest& request, ResponseCallback<wire::WriteTxnMarkersResponse> respond);

 private:
  struct Job;
  using Done = absl::AnyInvocable<void(wire::ErrorCode) &&>;

  void SendRound(const std::shared_ptr<Job>& job);
  void SendTo(NodeId leader, wire::WriteTxnMarkersRequest request, const std::shared_ptr<Job>& job);
  void EndCall(const std::shared_ptr<Job>& job, const wire::WriteTxnMarkersResponse* response);
  void WriteOne(const std::string& topic, int32_t index, const groups::MarkerRequest& marker, Done done);

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<CoordinatorShards<OfGroups>> groups_;
  ReplicaChannel* const channel_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_MARKER_WRITER_H_
