// File: controller/owners.h
//
// The rules for ownership topics (quorate/data_plane.h). Their partitions have no data, so any active broker with a
// data plane may lead them, and a move takes one record. The ISR is simply the replicas that could take over. A new
// owner becomes the first replica, so that preferred elections agree with the balance.
#ifndef QUORATE_CONTROLLER_OWNERS_H_
#define QUORATE_CONTROLLER_OWNERS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "controller/config.h"
#include "controller/draft.h"
#include "controller/partition_change.h"
#include "controller/suspicions.h"
#include "quorate/environment.h"

namespace quorate::controller {

// BuildPartitionChange for an ownership topic. The present owner stays, unless `target` prefers or distrusts a broker.
// A pure function.
std::optional<metadata::PartitionChangeRecord> BuildOwnerChange(const MetadataImage& image, const PartitionId& id,
                                                                const PartitionInfo& current,
                                                                const PartitionTarget& target, Acceptable acceptable);

// Gives each broker its share of every ownership topic, with as few moves as possible. It also finds owners for
// partitions that have none, and brings returned brokers back into the ISRs.
//
// A *pass* over all topics runs in short steps, and only after the brokers have changed. So an operator's own moves
// stay until then. A topic whose partitions don't divide evenly gives some brokers an *extra* partition. The extras of
// all topics are spread evenly too, or a new broker would get nothing of small topics.
//
// Not thread-safe; owned by the controller.
class OwnerBalance {
 public:
  explicit OwnerBalance(const ControllerConfig& config) : config_(config) {}

  // Begins a new pass after a short pause.
  void Restart();
  [[nodiscard]] Instant next_deadline() const { return due_; }
  void OnTime(Instant now, const Suspicions& suspicions, Draft& draft);

 private:
  struct Pass {
    std::map<NodeId, size_t> extras = {};  // has an entry for each broker that gets a share
    bool has_suspects = false;
    bool has_changed = false;
    std::optional<std::string> lists_from = "";  // the topic at which the search for ownership topics resumes
    std::deque<TopicId> topics = {};
    size_t all_extras = 0;
    int32_t next_partition = 0;            // of topics.front()
    std::map<NodeId, int64_t> lacks = {};  // of topics.front(); negative for a broker above its share
  };

  bool BeginPass(const MetadataImage& image, const Suspicions& suspicions, Instant now);
  void ListTopics(const MetadataImage& image);
  void DivideTopic(const MetadataImage& image, const TopicInfo& topic);
  NodeId ChooseOwner(NodeId present);
  void Balance(const Suspicions& suspicions, Instant now, Draft& draft);

  const ControllerConfig& config_;
  Instant due_ = Instant::Infinite();
  bool must_pause_ = false;
  std::optional<Pass> pass_;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_OWNERS_H_
