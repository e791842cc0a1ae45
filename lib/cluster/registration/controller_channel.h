// File: cluster/registration/controller_channel.h
//
// The interface for a broker's requests to the active controller (KIP-631). The caller decides when to send the
// requests, and interprets the responses. The code in lib/node implements this interface, and connects to the active
// controller. If no controller is active, a request waits for one.
//
// An error passed to `done` applies to the whole request. If the controller refused the request, KafkaErrorOf(status)
// returns the Kafka error code.
//
// Implementations are thread-safe. `done` runs exactly once, on any thread, possibly before the call returns.
#ifndef QUORATE_CLUSTER_REGISTRATION_CONTROLLER_CHANNEL_H_
#define QUORATE_CLUSTER_REGISTRATION_CONTROLLER_CHANNEL_H_

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "metadata/broker_requests.h"
#include "quorate/metadata.h"
#include "quorate/status.h"
#include "quorate/types.h"
#include "wire/errors.h"

namespace quorate::broker {

using metadata::AlterPartitionRequest;
using metadata::AlterPartitionResponse;
using metadata::BrokerHeartbeatRequest;
using metadata::BrokerHeartbeatResponse;
using metadata::BrokerRegistrationRequest;

// The controller's error code for one partition of an AlterPartition request.
inline wire::ErrorCode ErrorCodeOf(const AlterPartitionResponse::Partition& partition) {
  const auto code = static_cast<wire::ErrorCode>(KafkaErrorOf(partition.status));
  return code == wire::kNone && !partition.status.ok() ? wire::kUnknownServerError : code;
}

template <typename T>
using ChannelDone = absl::AnyInvocable<void(absl::StatusOr<T>) &&>;

class ControllerChannel {
 public:
  virtual ~ControllerChannel() = default;
  virtual void Register(BrokerRegistrationRequest registration, absl::Duration timeout,
                        ChannelDone<BrokerEpoch> done) = 0;
  virtual void SendHeartbeat(BrokerHeartbeatRequest heartbeat, absl::Duration timeout,
                             ChannelDone<BrokerHeartbeatResponse> done) = 0;
  virtual void AlterPartition(AlterPartitionRequest request, absl::Duration timeout,
                              ChannelDone<AlterPartitionResponse> done) = 0;
};

}  // namespace quorate::broker

#endif  // QUORATE_CLUSTER_REGISTRATION_CONTROLLER_CHANNEL_H_
