#include "node/topic_router.h"

#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "quorate/record.h"

namespace quorate::node {
namespace {

// Gets the topics that the instance hasn't declared. Metadata that release 0.4 wrote can assign them.
class DecliningPlane final : public DataPlane {
 public:
  void OnAcquired(const ShardPtr& shard) override { shard->Resign().IgnoreError(); }
  void OnHandOver(const ShardPtr& /*shard*/, Task release) override { std::move(release)(); }
  void OnLost(const ShardPtr& /*shard*/) override {}
};

bool GoesWithoutLease(const ConfigMap& configs) {
  const auto set = configs.find(kLeaseKey);
  int64_t millis = 0;
  return set != configs.end() && absl::SimpleAtoi(set->second, &millis) && millis == 0;
}

}  // namespace

TopicRouter::TopicRouter(const std::vector<DeclaredTopic>& topics, std::function<MetadataImagePtr()> image)
    : image_(std::move(image)) {
  for (const DeclaredTopic& topic : topics) {
    if (topic.data_plane != nullptr) planes_[topic.name] = topic.data_plane;
  }
}

ShardPtr TopicRouter::ShardFor(absl::string_view topic, absl::string_view key) const {
  const MetadataImagePtr image = image_();
  const std::optional<TopicInfo> info = image->FindTopic(topic);
  if (!info.has_value() || info->partition_count == 0 || !planes_.contains(topic)) return nullptr;
  ShardPtr shard;
  {
    const MutexLock lock(mutex_);
    const auto found = owned_.find({info->id, PartitionOfKey(key, info->partition_count)});
    if (found == owned_.end()) return nullptr;
    shard = found->second;
  }
  // A term that began before the topic grew owns other keys.
  if (!shard->is_current() || shard->partition_count() != info->partition_count) return nullptr;
  return shard->HoldsLease() || GoesWithoutLease(image->TopicConfigs(info->id)) ? shard : nullptr;
}

DataPlane& TopicRouter::PlaneOf(absl::string_view topic) const {
  static DataPlane* const kDeclining = new DecliningPlane;
  const auto found = planes_.find(topic);
  return found == planes_.end() ? *kDeclining : *found->second;
}

DataPlane& TopicRouter::PlaneOfLog(const PartitionId& id) {
  const MetadataImagePtr image = image_();
  const std::optional<TopicInfo> topic = image->FindTopic(id.topic);
  const MutexLock lock(mutex_);
  if (topic.has_value() && planes_.contains(topic->name)) keepers_[id.topic] = &PlaneOf(topic->name);
  const auto keeper = keepers_.find(id.topic);
  return keeper == keepers_.end() ? PlaneOf("") : *keeper->second;
}

void TopicRouter::Disown(const ShardPtr& shard) {
  const MutexLock lock(mutex_);
  const auto found = owned_.find(shard->id());
  if (found != owned_.end() && found->second == shard) owned_.erase(found);
}

void TopicRouter::OnAcquired(const ShardPtr& shard) {
  PlaneOf(shard->topic()).OnAcquired(shard);
  const MutexLock lock(mutex_);
  owned_[shard->id()] = shard;
}

void TopicRouter::OnHandOver(const ShardPtr& shard, Task release) {
  Disown(shard);
  PlaneOf(shard->topic()).OnHandOver(shard, std::move(release));
}

void TopicRouter::OnLost(const ShardPtr& shard) {
  Disown(shard);
  PlaneOf(shard->topic()).OnLost(shard);
}

void TopicRouter::OnFollow(const ShardPtr& shard) { PlaneOf(shard->topic()).OnFollow(shard); }

void TopicRouter::OnMessage(const ShardPtr& shard, NodeId from, const std::string& message, Shard::Reply reply) {
  PlaneOf(shard->topic()).OnMessage(shard, from, message, std::move(reply));
}

std::optional<EpochEnds> TopicRouter::DescribeLog(const PartitionId& id) { return PlaneOfLog(id).DescribeLog(id); }

void TopicRouter::OnRemoved(const PartitionId& id) { PlaneOfLog(id).OnRemoved(id); }

void TopicRouter::OnStray(const PartitionId& id) { PlaneOfLog(id).OnStray(id); }

std::vector<PartitionId> TopicRouter::ListLogs() {
  std::vector<PartitionId> all;
  std::set<DataPlane*> asked;
  for (const auto& [name, plane] : planes_) {
    if (!asked.insert(plane).second) continue;
    for (const PartitionId& id : plane->ListLogs()) {
      all.push_back(id);
      const MutexLock lock(mutex_);
      keepers_.emplace(id.topic, plane);
    }
  }
  return all;
}

}  // namespace quorate::node
