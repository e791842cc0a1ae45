// File: node/forwarding_channel.h
//
// Carries a broker's requests to the active controller, through the requests' service.
//
// Thread-safe.
#ifndef QUORATE_NODE_FORWARDING_CHANNEL_H_
#define QUORATE_NODE_FORWARDING_CHANNEL_H_

#include <utility>

#include "cluster/registration/controller_channel.h"
#include "cluster/requests/service.h"

namespace quorate::node {

class ForwardingChannel final : public broker::ControllerChannel {
 public:
  // `requests` outlives it.
  explicit ForwardingChannel(requests::Service* requests) : requests_(requests) {}

  void Register(broker::BrokerRegistrationRequest registration, absl::Duration timeout,
                broker::ChannelDone<BrokerEpoch> done) override {
    requests_->CallWithin(
        timeout, std::move(registration),
        [done = std::move(done)](absl::StatusOr<metadata::BrokerRegistrationResponse> response) mutable {
          if (!response.ok()) return std::move(done)(response.status());
          std::move(done)(response->epoch);
        });
  }

  void SendHeartbeat(broker::BrokerHeartbeatRequest heartbeat, absl::Duration timeout,
                     broker::ChannelDone<broker::BrokerHeartbeatResponse> done) override {
    requests_->CallWithin(timeout, heartbeat, std::move(done));
  }

  void AlterPartition(broker::AlterPartitionRequest request, absl::Duration timeout,
                      broker::ChannelDone<broker::AlterPartitionResponse> done) override {
    requests_->CallWithin(timeout, std::move(request), std::move(done));
  }

 private:
  requests::Service* const requests_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_FORWARDING_CHANNEL_H_
