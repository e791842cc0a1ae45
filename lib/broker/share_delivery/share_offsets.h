// File: broker/share_delivery/share_offsets.h
//
// Describes, resets and deletes the offsets of share groups. Clients send these requests to the group's coordinator,
// which knows whether the group is empty, while the share coordinator has the offsets. So this class stands before the
// group coordinators: it asks them first, and then the share coordinator. Other requests pass through.
//
// DeleteGroups deletes a share group's offsets before the group. The other order could leave offsets without a group,
// which a later group of the same name would inherit.
//
// Thread-safe.
#ifndef QUORATE_BROKER_SHARE_DELIVERY_SHARE_OFFSETS_H_
#define QUORATE_BROKER_SHARE_DELIVERY_SHARE_OFFSETS_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "broker/coordinator/coordinators.h"
#include "broker/share_delivery/share_delivery.h"

namespace quorate::broker {

class ShareOffsets final : public GroupCoordinators {
 public:
  // `channel` may be null.
  ShareOffsets(std::shared_ptr<const ShareContext> context, std::shared_ptr<CoordinatorShards<OfGroups>> groups,
               ReplicaChannel* channel)
      : context_(std::move(context)), groups_(std::move(groups)), channel_(channel) {}

  void Handle(int32_t partition, groups::Caller caller, groups::Request request,
              ResponseCallback<groups::Response> respond) override;
  [[nodiscard]] std::vector<int32_t> Led() const override { return groups_->Led(); }

 private:
  void DeleteGroup(int32_t partition, groups::Caller caller, groups::Request request,
                   ResponseCallback<groups::Response> respond);

  const std::shared_ptr<const ShareContext> context_;
  const std::shared_ptr<CoordinatorShards<OfGroups>> groups_;
  ReplicaChannel* const channel_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SHARE_DELIVERY_SHARE_OFFSETS_H_
