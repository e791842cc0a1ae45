// File: metadata/broker_requests.h
//
// The requests that a broker sends to the active controller, and their responses (KIP-631, KIP-497). They mirror
// Kafka's messages of the same names. They live here because the modules `broker` and `controller` must not include
// each other. These types only hold data, and do no locking.
#ifndef QUORATE_METADATA_BROKER_REQUESTS_H_
#define QUORATE_METADATA_BROKER_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "quorate/metadata.h"
#include "quorate/types.h"

namespace quorate::metadata {

struct BrokerRegistrationRequest {
  NodeId broker = kNoNode;
  ClusterId cluster;
  IncarnationId incarnation;  // changes each time the broker's process starts
  std::vector<BrokerEndpoint> endpoints;
  std::vector<FeatureRange> features;  // the supported features; must include metadata.version
  std::vector<DirectoryId> log_dirs;   // empty if the broker stores no data
  std::optional<std::string> rack;
  // Tells the controller whether the broker may have lost data. The broker promises that it still has every write that
  // it acknowledged in broker epoch `previous_epoch` or earlier. Kafka's brokers can make that promise only after a
  // clean shutdown. A quorate broker syncs before each acknowledgement, so it can make the promise after a crash too.
  // A broker that is sure to have lost nothing may set this field to the largest possible epoch.
  // A doubt in `features` limits the promise (log_doubt.h).
  BrokerEpoch previous_epoch = kNoBrokerEpoch;
};
struct BrokerRegistrationResponse {
  BrokerEpoch epoch = kNoBrokerEpoch;
};

struct BrokerHeartbeatRequest {
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
  Offset current_metadata_offset = kNoOffset;  // the offset of the last record that the broker has applied
  bool want_fence = false;
  bool want_shut_down = false;
};
struct BrokerHeartbeatResponse {
  bool is_caught_up = false;  // the broker has applied its own registration
  bool is_fenced = true;
  bool should_shut_down = false;
  friend bool operator==(const BrokerHeartbeatResponse&, const BrokerHeartbeatResponse&) = default;
};

struct IsrMember {
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;  // with kNoBrokerEpoch, the controller doesn't check the broker's epoch
};
struct AlterPartitionRequest {
  struct Partition {
    PartitionId id;
    int32_t leader_epoch = -1;
    std::vector<IsrMember> new_isr;
    LeaderRecoveryState recovery = LeaderRecoveryState::kRecovered;
    int32_t partition_epoch = -1;
  };
  NodeId broker = kNoNode;  // the leader of the partitions
  BrokerEpoch epoch = kNoBrokerEpoch;
  std::vector<Partition> partitions;
};
struct AlterPartitionResponse {
  struct Partition {
    PartitionId id;
    absl::Status status;
    PartitionInfo info;  // the current state; set only with an OK status
  };
  // The epoch of the controller that sent this response. If the broker knows of a higher controller epoch, the response
  // is based on stale metadata (F-B05).
  Epoch controller_epoch;
  std::vector<Partition> partitions;  // one for each requested partition, in request order
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_BROKER_REQUESTS_H_
