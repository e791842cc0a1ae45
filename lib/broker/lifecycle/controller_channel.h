// File: broker/lifecycle/controller_channel.h
//
// What a broker says to the active controller (KIP-631), as an interface: the broker room decides when to speak
// and what an answer means; who the active controller is, how it is reached, and that a request waits for a
// leader while there is none, is the business of who implements this (the node room).
//
// A call's error is about the whole request: KafkaErrorOf(status) has the controller's number when it refused.
//
// Implementations are thread-safe. `done` runs exactly once, on any thread, also inside the call.
#ifndef QUORATE_BROKER_LIFECYCLE_CONTROLLER_CHANNEL_H_
#define QUORATE_BROKER_LIFECYCLE_CONTROLLER_CHANNEL_H_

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

#endif  // QUORATE_BROKER_LIFECYCLE_CONTROLLER_CHANNEL_H_
