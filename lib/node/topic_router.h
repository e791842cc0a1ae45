// File: node/topic_router.h
//
// The one DataPlane of a ClusterMember's node. It passes each call to the data plane of the topic, and remembers the
// shards that this instance owns.
//
// Thread-safe. It holds no lock during the application's calls.
#ifndef QUORATE_NODE_TOPIC_ROUTER_H_
#define QUORATE_NODE_TOPIC_ROUTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "quorate/cluster_member.h"

namespace quorate::node {

class TopicRouter final : public DataPlane {
 public:
  TopicRouter(const std::vector<DeclaredTopic>& topics, std::function<MetadataImagePtr()> image);

  [[nodiscard]] ShardPtr ShardFor(absl::string_view topic, absl::string_view key) const;

  void OnAcquired(const ShardPtr& shard) override;
  void OnHandOver(const ShardPtr& shard, Task release) override;
  void OnLost(const ShardPtr& shard) override;
  std::optional<EpochEnds> DescribeLog(const PartitionId& id) override;
  void OnFollow(const ShardPtr& shard) override;
  void OnMessage(const ShardPtr& shard, NodeId from, const std::string& message, Shard::Reply reply) override;
  void OnRemoved(const PartitionId& id) override;
  std::vector<PartitionId> ListLogs() override;
  void OnStray(const PartitionId& id) override;

 private:
  DataPlane& PlaneOf(absl::string_view topic) const;
  DataPlane& PlaneOfLog(const PartitionId& id);
  void Disown(const ShardPtr& shard);

  std::map<std::string, DataPlane*, std::less<>> planes_;  // constant
  const std::function<MetadataImagePtr()> image_;
  mutable Mutex mutex_;
  std::map<PartitionId, ShardPtr> owned_ QUORATE_GUARDED_BY(mutex_);
  // Who keeps a topic's logs. The image has no name for a deleted topic.
  std::map<TopicId, DataPlane*> keepers_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_TOPIC_ROUTER_H_
