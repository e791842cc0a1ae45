// File: metadata/broker_requests.h
//
// The requests that a broker sends to the active controller, and their responses (KIP-631, KIP-497). They are Kafka's
// of the same names, and live here because neither `broker` nor `controller` may include the other.
//
// Plain values.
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
  IncarnationId incarnation;  // new in each start of the process
  std::vector<BrokerEndpoint> endpoints;
  std::vector<FeatureRange> features;  // must name metadata.version
  std::vector<DirectoryId> log_dirs;   // may be empty: a broker without data of its own
  std::optional<std::string> rack;
  // The broker's proof of intact data: everything that it acknowledged in its epochs up to this one is in
  // log_dirs. Kafka's brokers can say so after a clean shutdown; one that syncs before it acknowledges always can, and
  // names the greatest epoch there is.
  BrokerEpoch previous_epoch = kNoBrokerEpoch;
};
struct BrokerRegistrationResponse {
  BrokerEpoch epoch = kNoBrokerEpoch;
};

struct BrokerHeartbeatRequest {
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
  Offset current_metadata_offset = kNoOffset;  // of the last record that the broker has applied
  bool want_fence = false;
  bool want_shut_down = false;
};
struct BrokerHeartbeatResponse {
  bool is_caught_up = false;  // has applied its own registration
  bool is_fenced = true;
  bool should_shut_down = false;
  friend bool operator==(const BrokerHeartbeatResponse&, const BrokerHeartbeatResponse&) = default;
};

struct IsrMember {
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;  // kNoBrokerEpoch: not checked
};
struct AlterPartitionRequest {
  struct Partition {
    PartitionId id;
    int32_t leader_epoch = -1;
    std::vector<IsrMember> new_isr;
    LeaderRecoveryState recovery = LeaderRecoveryState::kRecovered;
    int32_t partition_epoch = -1;
  };
  NodeId broker = kNoNode;  // who leads the partitions
  BrokerEpoch epoch = kNoBrokerEpoch;
  std::vector<Partition> partitions;
};
struct AlterPartitionResponse {
  struct Partition {
    PartitionId id;
    absl::Status status;
    PartitionInfo info;  // as it is now; only with an OK status
  };
  Epoch controller_epoch;             // lets the caller tell a stale controller from its own staleness (F-B05)
  std::vector<Partition> partitions;  // one for each of the request, in its order
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_BROKER_REQUESTS_H_
