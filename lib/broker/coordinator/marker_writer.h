// File: broker/coordinator/marker_writer.h
//
// Implements both ends of WriteTxnMarkers. On the transaction coordinator's broker, MarkerWriter sends a transaction's
// commit or abort markers to the leaders of the transaction's partitions. On a leader's broker, it appends them.
//
// An abandoned request may arrive after its retry. Before KIP-890, the producer's next transaction has the same epoch,
// so the late marker would end that transaction. Such a marker therefore carries a position: a log end that the leader
// has reported earlier. The leader refuses the marker if the producer may have had another marker since then (K-T25).
// That is true of every late copy, because the retry's marker lies behind the copy's position. Each response reports
// the current position, so a coordinator that still wants the marker resends it at once.
//
// A marker for __consumer_offsets isn't appended directly. It passes through the partition's group coordinator, which
// thus applies markers and offset commits in the order of the log.
//
// Thread-safe.
#ifndef QUORATE_BROKER_COORDINATOR_MARKER_WRITER_H_
#define QUORATE_BROKER_COORDINATOR_MARKER_WRITER_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/mutex.h"
#include "broker/coordinator/coordinator_shards.h"
#include "cluster/replication/replica_channel.h"
#include "wire/messages/transactions.h"

namespace quorate::broker {

class MarkerWriter : public std::enable_shared_from_this<MarkerWriter> {
 public:
  // `groups` and `channel` may be null. `channel` must stay valid until every Send call has finished or is cancelled.
  MarkerWriter(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
               std::shared_ptr<CoordinatorShards<OfGroups>> groups, ReplicaChannel* channel)
      : context_(std::move(context)), table_(std::move(table)), groups_(std::move(groups)), channel_(channel) {}

  // Sends the markers to the partitions' leaders. Retries until each partition has committed its marker or is deleted
  // (K-T7). Then `done` runs, on any thread. After `cancelled` is set, `done` might not run at all.
  void Send(transactions::Markers markers, int32_t coordinator_epoch,
            std::shared_ptr<const std::atomic<bool>> cancelled, Task done);
  // Appends the request's markers to the partitions that this broker leads (K-T24).
  void Write(const wire::WriteTxnMarkersRequest& request, ResponseCallback<wire::WriteTxnMarkersResponse> respond);

 private:
  struct Job;
  using Topics = std::vector<wire::WriteTxnMarkersRequest::WritableTxnMarkerTopic>;
  using Done = absl::AnyInvocable<void(wire::ErrorCode, wire::MarkerPosition) &&>;

  void SendRound(const std::shared_ptr<Job>& job);
  // If `may_repeat` is true, markers whose position is refused are resent without waiting for the next round.
  void SendTo(NodeId leader, Topics topics, const std::shared_ptr<Job>& job, bool may_repeat);
  // Returns the partitions that have refused their position. `response` is null if the call has failed.
  Topics OnResponse(Job* job, const wire::WriteTxnMarkersResponse* response);
  void EndCall(const std::shared_ptr<Job>& job);
  void AddPositions(Topics* topics);
  void LearnPositions(const wire::WriteTxnMarkersResponse::WritableTxnMarkerTopicResult& topic);
  void WriteOne(const std::string& topic, int32_t index, const groups::MarkerRequest& marker,
                std::optional<wire::MarkerPosition> position, Done done);

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<CoordinatorShards<OfGroups>> groups_;
  ReplicaChannel* const channel_;

  Mutex mutex_;
  // The last reported position of each partition, by topic name. It saves the next marker a round trip.
  std::map<std::string, std::map<int32_t, wire::MarkerPosition>> positions_ QUORATE_GUARDED_BY(mutex_);
  size_t prune_at_ QUORATE_GUARDED_BY(mutex_) = 0;  // at this size, deleted topics leave positions_
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_MARKER_WRITER_H_
