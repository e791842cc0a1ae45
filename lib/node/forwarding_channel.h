// File: node/forwarding_channel.h
//
// The broker room's way to the active controller: its structs to the controller's, its calls to the requests' service.
//
// Thread-safe.
#ifndef QUORATE_NODE_FORWARDING_CHANNEL_H_
#define QUORATE_NODE_FORWARDING_CHANNEL_H_

#include "broker/lifecycle/controller_channel.h"
#include "requests/service.h"

namespace quorate::node {

class ForwardingChannel final : public broker::ControllerChannel {
 public:
  // `requests` outlives it.
  explicit ForwardingChannel(requests::Service* requests) : requests_(requests) {}

  void Register(broker::Registration registration, absl::Duration timeout,
                broker::ChannelDone<BrokerEpoch> done) override;
  void SendHeartbeat(broker::Heartbeat heartbeat, absl::Duration timeout,
                     broker::ChannelDone<broker::HeartbeatReply> done) override;
  void AlterPartition(broker::IsrChangeRequest request, absl::Duration timeout,
                      broker::ChannelDone<broker::IsrChangeReply> done) override;

 private:
  requests::Service* const requests_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_FORWARDING_CHANNEL_H_
