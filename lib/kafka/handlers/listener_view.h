// File: kafka/handlers/listener_view.h
//
// The cluster as clients of one listener see it. Each broker has the address that it registered for that listener. A
// broker counts as unreachable if it has no such address or is fenced (K-M6).
//
// A view is immutable, so any thread may use it. It points into the metadata image, which must outlive the view.
#ifndef QUORATE_KAFKA_HANDLERS_LISTENER_VIEW_H_
#define QUORATE_KAFKA_HANDLERS_LISTENER_VIEW_H_

#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/metadata.h"
#include "wire/errors.h"

namespace quorate::kafka {

class ListenerView {
 public:
  struct Broker {
    const BrokerInfo* info = nullptr;
    const Endpoint* address = nullptr;
  };

  ListenerView(const MetadataImage& image, absl::string_view listener);

  // Returns the reachable brokers, sorted by id.
  [[nodiscard]] const std::vector<Broker>& reachable() const { return reachable_; }
  [[nodiscard]] const Broker* Find(NodeId id) const;  // null if the broker is unreachable

  // Returns the id of the broker that clients are shown as the controller, or -1 if no broker is reachable. Any broker
  // will do, because every broker forwards requests to the controller. `self` is preferred, because the client is
  // already connected to it.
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

// Bit masks of all operations on each resource type, as reported to a client that is authorized for everything.
inline constexpr int32_t kAllTopicOperations = 0x0df8;
inline constexpr int32_t kAllClusterOperations = 0x1fa0;
inline constexpr int32_t kAllGroupOperations = 0x0d48;

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_HANDLERS_LISTENER_VIEW_H_
