// File: cluster/server/handlers/listener_view.h
//
// A ListenerView shows the cluster to the clients of one listener. It shows each broker with the address that the
// broker registered for that listener. A broker counts as unreachable if it is fenced or has no address for the
// listener (K-M6).
//
// A view is immutable, so any thread may use it. It points into the metadata image, which must outlive the view.
#ifndef QUORATE_CLUSTER_SERVER_HANDLERS_LISTENER_VIEW_H_
#define QUORATE_CLUSTER_SERVER_HANDLERS_LISTENER_VIEW_H_

#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "cluster/server/api_table.h"
#include "quorate/metadata.h"
#include "wire/errors.h"

namespace quorate::kafka {

class ListenerView {
 public:
  struct Broker {
    const BrokerInfo* info = nullptr;
    const Endpoint* address = nullptr;
  };

  // Some clients take every broker for a possible coordinator. So they don't see one that stores no records, unless the
  // cluster has no other. Java's clients see it, because their tools list the application's topics, and would show them
  // without leaders. That waits for the level at which all such brokers serve InitProducerId.
  ListenerView(const MetadataImage& image, const Call& call);

  // Returns the reachable brokers, sorted by id.
  [[nodiscard]] const std::vector<Broker>& reachable() const { return reachable_; }
  [[nodiscard]] const Broker* Find(NodeId id) const;  // null if the broker is unreachable

  // Returns the broker id to report to clients as the controller id, or -1 if no broker is reachable. Any reachable
  // broker can be reported, because every broker forwards requests to the real controller. This function prefers
  // `self`, because the client is already connected to that broker.
  [[nodiscard]] int32_t ControllerId(NodeId self) const;

  // The fields of a partition that Metadata and DescribeTopicPartitions responses have in common.
  struct Partition {
    wire::ErrorCode error_code = wire::kNone;  // set if clients can't use the leader
    int32_t leader_id = -1;
    std::vector<int32_t> replicas;
    std::vector<int32_t> isr;
    std::vector<int32_t> offline;  // replicas on brokers that can't be reached
  };
  [[nodiscard]] Partition Show(const PartitionInfo& partition) const;

 private:
  const MetadataImage& image_;
  std::vector<Broker> reachable_;
};

// Whether this is one of Kafka's internal topics, such as __consumer_offsets.
bool IsInternalTopic(absl::string_view name);

// Each bit mask lists all operations that exist for one resource type. A client that is authorized for everything gets
// these masks as its authorized operations.
inline constexpr int32_t kAllTopicOperations = 0x0df8;
inline constexpr int32_t kAllClusterOperations = 0x1fa0;
inline constexpr int32_t kAllGroupOperations = 0x0d48;

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_HANDLERS_LISTENER_VIEW_H_
