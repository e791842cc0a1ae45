// File: broker/share_delivery/share_state_client.h
//
// Sends ShareGroupState requests to the group's share coordinator (broker/shares/coordinator.h), on this broker or
// another.
//
// Thread-safe. `done` runs exactly once, on any thread, possibly before the call returns.
#ifndef QUORATE_BROKER_SHARE_DELIVERY_SHARE_STATE_CLIENT_H_
#define QUORATE_BROKER_SHARE_DELIVERY_SHARE_STATE_CLIENT_H_

#include <memory>
#include <utility>

#include "broker/coordinator/coordinator_shards.h"
#include "cluster/replication/replica_channel.h"
#include "wire/messages/share_state.h"

namespace quorate::broker {

class ShareStateClient {
 public:
  using Done = ResponseCallback<wire::ShareGroupStateResponse>;

  // `channel` may be null. Otherwise it must stay valid until the replicas have stopped.
  ShareStateClient(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
                   std::shared_ptr<CoordinatorShards<OfShares>> shards, ReplicaChannel* channel)
      : context_(std::move(context)), table_(std::move(table)), shards_(std::move(shards)), channel_(channel) {}

  // Makes one attempt. If the coordinator can't be reached, the error is COORDINATOR_NOT_AVAILABLE.
  void Send(wire::ShareGroupStateRequest request, Done done) const;
  // Handles a request as the coordinator's broker.
  void Serve(wire::ShareGroupStateRequest request, Done done) const;

 private:
  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<CoordinatorShards<OfShares>> shards_;
  ReplicaChannel* const channel_;
};

// Returns the leader of the group's partition of __share_group_state, or kNoNode.
NodeId ShareCoordinatorOf(const MetadataImage& image, absl::string_view group);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SHARE_DELIVERY_SHARE_STATE_CLIENT_H_
