// File: controller/broker_epoch.h
//
// Checks that the broker that sent a request still has the registration that it names. A process that was replaced or
// unregistered can no longer change anything (KIP-631, fault F-B01).
//
// Pure function.
#ifndef QUORATE_CONTROLLER_BROKER_EPOCH_H_
#define QUORATE_CONTROLLER_BROKER_EPOCH_H_

#include "absl/status/status.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// STALE_BROKER_EPOCH unless `broker` is registered in `epoch`.
absl::Status RequireBrokerEpoch(const MetadataImage& image, NodeId broker, BrokerEpoch epoch);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_BROKER_EPOCH_H_
