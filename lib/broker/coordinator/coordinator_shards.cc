#include "broker/coordinator/coordinator_shards.h"

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>

#include "broker/coordinator/coordinator_shard.h"
#include "metadata/losses_section.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

constexpr absl::Duration kLoadAllInterval = absl::Minutes(10);

// Whether a topic or a partition was created or deleted.
bool TopicsChanged(const MetadataDelta& delta) {
  if (delta.everything || !delta.topics_created.empty() || !delta.topics_deleted.empty()) return true;
  if (delta.base == nullptr) return false;
  // A new partition has a higher index than the topic's existing partitions. So for each topic, take the changed
  // partition with the highest index, and check only whether that partition is new.
  TopicId topic;
  return std::any_of(delta.partitions.rbegin(), delta.partitions.rend(), [&](const PartitionId& id) {
    return std::exchange(topic, id.topic) != id.topic && !delta.base->FindPartition(id.topic, id.partition).has_value();
  });
}

}  // namespace

template <typename Kind>
void CoordinatorShards<Kind>::Handle(int32_t partition, Caller caller, Request request,
                                     ResponseCallback<Response> respond,
                                     std::optional<partition::Verification> verification) {
  std::shared_ptr<CoordinatorShard<Kind>> shard;
  bool has_topic = false;
  {
    const MutexLock lock(mutex_);
    const auto found = shards_.find(partition);
    if (found != shards_.end()) shard = found->second;
    has_topic = topic_ != TopicId() || stopped_;
  }
  if (shard == nullptr) {
    const wire::ErrorCode error = has_topic ? wire::kNotCoordinator : wire::kCoordinatorNotAvailable;
    return std::move(respond)(Kind::Refuse(request, caller.version, error));
  }
  shard->Handle(std::move(caller), std::move(request), std::move(respond), verification);
}

template <typename Kind>
std::vector<int32_t> CoordinatorShards<Kind>::Led() const {
  const MutexLock lock(mutex_);
  std::vector<int32_t> led;
  for (const auto& [partition, shard] : shards_) led.push_back(partition);
  return led;
}

template <typename Kind>
void CoordinatorShards<Kind>::CollectChange(int32_t partition, const PartitionInfo* info,
                                            std::vector<Change>* changes) {
  const auto known = shards_.find(partition);
  if (info == nullptr || info->leader != context_->broker->options.self) {
    if (known == shards_.end()) return;
    changes->push_back({std::move(known->second)});
    shards_.erase(known);
    return;
  }
  std::shared_ptr<CoordinatorShard<Kind>>& shard = shards_[partition];
  if (shard == nullptr) shard = std::make_shared<CoordinatorShard<Kind>>(context_, PartitionId{topic_, partition});
  changes->push_back({shard, info->leader_epoch, info->replicas.size() > 1});
}

template <typename Kind>
bool CoordinatorShards<Kind>::IsComplete(const MetadataImage& image) const {
  const BrokerInfo* const self = image.FindBroker(context_->broker->options.self);
  return self != nullptr && !self->fenced && self->epoch == epoch_;
}

template <typename Kind>
void CoordinatorShards<Kind>::SetBrokerEpoch(BrokerEpoch epoch) {
  {
    const MutexLock lock(mutex_);
    if (complete_ || epoch == kNoBrokerEpoch) return;
    epoch_ = epoch;
  }
  OnMetadata({});
}

template <typename Kind>
void CoordinatorShards<Kind>::OnMetadata(const MetadataDelta& delta) {
  std::vector<Change> changes;
  Shards without_topic;
  Shards all;
  {
    const MutexLock lock(mutex_);
    const MetadataImagePtr image = context_->table->image();
    if (stopped_ || (!complete_ && !IsComplete(*image))) return;
    complete_ = true;
    const std::optional<TopicInfo> topic = image->FindTopic(Kind::kTopic);
    const TopicId id = topic.has_value() ? topic->id : TopicId();
    const bool is_new = id != topic_;
    if (is_new) without_topic.swap(shards_);
    topic_ = id;
    if (topic.has_value() && (is_new || delta.everything)) {
      image->ForEachPartition(id, [&](const PartitionId& partition, const PartitionInfo& info) {
        mutex_.AssertHeld();
        CollectChange(partition.partition, &info, &changes);
        return true;
      });
    } else if (topic.has_value()) {
      auto changed = std::lower_bound(delta.partitions.begin(), delta.partitions.end(), PartitionId{id, 0});
      for (; changed != delta.partitions.end() && changed->topic == id; ++changed) {
        const std::optional<PartitionInfo> info = image->FindPartition(id, changed->partition);
        CollectChange(changed->partition, info.has_value() ? &*info : nullptr, &changes);
      }
    }
    const bool has_new_losses =
        delta.base != nullptr && metadata::LossesOf(*delta.base).digest() != metadata::LossesOf(*image).digest();
    const bool may_orphan_members = std::is_same_v<Kind, OfGroups> && !delta.brokers.empty();
    if (TopicsChanged(delta) || delta.group_configs_changed || may_orphan_members || has_new_losses) all = shards_;
  }
  for (const auto& [partition, shard] : without_topic) shard->Resign(wire::kCoordinatorNotAvailable);
  for (const Change& one : changes) {
    if (one.leader_epoch < 0) {
      one.shard->Resign(wire::kNotCoordinator);
    } else {
      one.shard->Lead(one.leader_epoch);
      if (one.has_followers || Kind::kAlwaysLoaded) one.shard->Load();
    }
  }
  for (const auto& [partition, shard] : all) shard->OnTopicsChanged();
}

template <typename Kind>
void CoordinatorShards<Kind>::LoadAllLater() {
  BrokerContext& broker = *context_->broker;
  broker.executor->PostAt(broker.clock->Now() + kLoadAllInterval, [weak = this->weak_from_this()] {
    const std::shared_ptr<CoordinatorShards> self = weak.lock();
    if (self == nullptr) return;
    Shards all;
    {
      const MutexLock lock(self->mutex_);
      if (self->stopped_) return;
      all = self->shards_;
    }
    for (const auto& [partition, shard] : all) shard->Load();
    self->LoadAllLater();
  });
}

template <typename Kind>
void CoordinatorShards<Kind>::Stop() {
  Shards all;
  {
    const MutexLock lock(mutex_);
    stopped_ = true;
    all.swap(shards_);
  }
  for (const auto& [partition, shard] : all) shard->Resign(wire::kNotCoordinator);
}

template class CoordinatorShards<OfGroups>;
template class CoordinatorShards<OfTransactions>;
template class CoordinatorShards<OfShares>;

}  // namespace quorate::broker
