// File: broker/share_delivery/node_shares.h
//
// A node's implementation of ShareGroups. It owns the share coordinators, and one ShareDelivery for each group that has
// consumers on this broker.
//
// Thread-safe. The mutex is never held during a call to a ShareDelivery.
#ifndef QUORATE_BROKER_SHARE_DELIVERY_NODE_SHARES_H_
#define QUORATE_BROKER_SHARE_DELIVERY_NODE_SHARES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "broker/coordinator/coordinators.h"
#include "broker/share_delivery/share_delivery.h"

namespace quorate::broker {

class NodeShares final : public ShareGroups, public std::enable_shared_from_this<NodeShares> {
 public:
  // `channel` may be null.
  NodeShares(const std::shared_ptr<BrokerContext>& context, const std::shared_ptr<PartitionTable>& table,
             Random* random, ReplicaChannel* channel);

  void Fetch(const CallContext& context, uint64_t connection, wire::ShareFetchRequest request,
             ResponseCallback<wire::ShareFetchResponse> respond) override;
  void Acknowledge(const CallContext& context, uint64_t connection, wire::ShareAcknowledgeRequest request,
                   ResponseCallback<wire::ShareAcknowledgeResponse> respond) override;
  std::function<void()> OnDisconnect(uint64_t connection) override;
  void HandleState(wire::ShareGroupStateRequest request,
                   ResponseCallback<wire::ShareGroupStateResponse> respond) override {
    context_->state.Serve(std::move(request), std::move(respond));
  }

  [[nodiscard]] const std::shared_ptr<const ShareContext>& context() const { return context_; }
  [[nodiscard]] CoordinatorShards<OfShares>& shards() const { return *shards_; }
  // Call it after the PartitionTable has received the same `delta`.
  void OnMetadata(const MetadataDelta& delta);
  void Stop();

 private:
  struct Entry {
    std::shared_ptr<ShareDelivery> delivery;
    uint64_t calls = 0;  // passed to it so far
  };

  void Handle(ShareDelivery::Call call);
  // Drops the group's entry, unless a call is on its way to it.
  void OnIdle(const std::string& group, const ShareDelivery* delivery, uint64_t calls);
  [[nodiscard]] std::vector<std::shared_ptr<ShareDelivery>> Deliveries() const;

  const std::shared_ptr<CoordinatorShards<OfShares>> shards_;
  const std::shared_ptr<const ShareContext> context_;

  mutable Mutex mutex_;
  std::map<std::string, Entry> groups_ QUORATE_GUARDED_BY(mutex_);
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SHARE_DELIVERY_NODE_SHARES_H_
