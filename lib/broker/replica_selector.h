// File: broker/replica_selector.h
//
// Chooses the replica from which a consumer reads, as Kafka's RackAwareReplicaSelector does (KIP-392).
//
// A pure function.
#ifndef QUORATE_BROKER_REPLICA_SELECTOR_H_
#define QUORATE_BROKER_REPLICA_SELECTOR_H_

#include "absl/strings/string_view.h"
#include "partition/replica.h"
#include "quorate/metadata.h"

namespace quorate::broker {

// The in-sync follower in `client_rack` with the longest log, among those that hold `from`. kNoNode: `replica` serves
// the consumer itself, because it doesn't lead, is in that rack, or has no such follower.
NodeId SelectReadReplica(const MetadataImage& image, const partition::Replica& replica, absl::string_view client_rack,
                         Offset from);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICA_SELECTOR_H_
