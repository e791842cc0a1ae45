// File: controller/partition_counts.h
//
// Counts a topic's partitions by where they lie. It keeps a large topic's counts, and reads only what has changed since
// the image that it was last asked about, whether that was older or newer. The results depend only on the given image.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_PARTITION_COUNTS_H_
#define QUORATE_CONTROLLER_PARTITION_COUNTS_H_

#include <cstddef>
#include <map>

#include "absl/functional/function_ref.h"
#include "metadata/topics_state.h"
#include "quorate/metadata.h"

namespace quorate::controller {

class PartitionCounts {
 public:
  struct Layout {
    NodeId leader = kNoNode;
    ReplicaList replicas = {};
    ReplicaList staying = {};  // without those that are being removed
    friend auto operator<=>(const Layout&, const Layout&) = default;
  };
  using Visit = absl::FunctionRef<void(const Layout&, int partitions)>;

  // The topic exists. A layout may be visited more than once. `visit` must not call this object.
  void ForEach(const MetadataImage& image, const TopicId& topic, Visit visit);
  void ForgetDeleted(const MetadataImage& image);
  void Clear() { topics_.clear(); }
  [[nodiscard]] size_t reads() const { return reads_; }  // of partitions, so far

 private:
  struct Counted {
    metadata::TopicState topic;
    metadata::PersistentVector<metadata::PartitionState> partitions;
    std::map<Layout, int> layouts;
  };

  const Layout& Read(const metadata::PartitionState& partition);
  void Add(const metadata::PartitionState& partition, int sign, Counted& counted);
  void CountChanges(const metadata::TopicsState& now, metadata::Slot first, int32_t count, Counted& counted);

  std::map<TopicId, Counted> topics_;
  Layout read_;
  size_t reads_ = 0;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_PARTITION_COUNTS_H_
