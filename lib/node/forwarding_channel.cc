#include "node/forwarding_channel.h"

#include <utility>

namespace quorate::node {

void ForwardingChannel::Register(broker::BrokerRegistrationRequest registration, absl::Duration timeout,
                                 broker::ChannelDone<BrokerEpoch> done) {
  requests_->CallWithin(
      timeout, std::move(registration),
      [done = std::move(done)](absl::StatusOr<metadata::BrokerRegistrationResponse> response) mutable {
        if (!response.ok()) return std::move(done)(response.status());
        std::move(done)(response->epoch);
      });
}

void ForwardingChannel::SendHeartbeat(broker::BrokerHeartbeatRequest heartbeat, absl::Duration timeout,
                                      broker::ChannelDone<broker::BrokerHeartbeatResponse> done) {
  requests_->CallWithin(timeout, heartbeat, std::move(done));
}

void ForwardingChannel::AlterPartition(broker::AlterPartitionRequest request, absl::Duration timeout,
                                       broker::ChannelDone<broker::AlterPartitionResponse> done) {
  requests_->CallWithin(timeout, std::move(request), std::move(done));
}

}  // namespace quorate::node
