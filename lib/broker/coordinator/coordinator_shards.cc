#include "broker/coordinator/coordinator_shards.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/coordinator/coordinator_shard.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

constexpr absl::Duration kLoadAllInterval = absl::Minutes(10);

// Whether a topic or a partition was created or deleted.
bool TopicsChanged(const MetadataDelta& delta) {
  if (delta.everything || !delta.topics_created.empty() || !delta.topics_deleted.empty()) return true;
  if (delta.base == nullptr) return false;
  // A topic grows at its end, so checking its last changed partition is enough.
  TopicId topic;
  return std::any_of(delta.partitions.rbegin(), delta.partitions.rend(), [&](const PartitionId& id) {
    return std::exchange(topic, id.topic) != id.topic && !delta.base->FindPartition(id.topic, id.partition).has_value();
  });
}

}  // namespace

void GroupHosts::Ask(int32_t partition, groups::Caller caller, groups::Request request,
                     ResponseCallback<groups::Response> respond) {
  std::shared_ptr<GroupHost> host;
  bool has_topic = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto found = hosts_.find(partition);
    if (found != hosts_.end()) host = found->second;
    has_topic = topic_ != TopicId() || stopped_;
  }
  if (host == nullptr || !context_->table->takes_records()) {
    const wire::ErrorCode error = host == nullptr && has_topic ? wire::kNotCoordinator : wire::kCoordinatorNotAvailable;
    return std::move(respond)(RefuseGroupRequest(request, caller.version, error));
  }
  host->Ask(std::move(caller), std::move(request), std::move(respond));
}

std::vector<int32_t> GroupHosts::Led() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<int32_t> led;
  for (const auto& [partition, host] : hosts_) led.push_back(partition);
  return led;
}

void GroupHosts::Note(int32_t partition, const PartitionInfo* info, std::vector<News>* news) {
  const auto known = hosts_.find(partition);
  if (info == nullptr || info->leader != context_->hosts->options.self) {
    if (known == hosts_.end()) return;
    news->push_back({std::move(known->second)});
    hosts_.erase(known);
    return;
  }
  std::shared_ptr<GroupHost>& host = hosts_[partition];
  if (host == nullptr) host = std::make_shared<GroupHost>(context_, PartitionId{topic_, partition});
  news->push_back({host, info->leader_epoch, info->replicas.size() > 1});
}

bool GroupHosts::IsComplete(const MetadataImage& image) const {
  const BrokerInfo* const self = image.FindBroker(context_->hosts->options.self);
  return self != nullptr && !self->fenced && self->epoch == epoch_;
}

void GroupHosts::SetBrokerEpoch(BrokerEpoch epoch) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (complete_ || epoch == kNoBrokerEpoch) return;
    epoch_ = epoch;
  }
  OnMetadata({});
}

void GroupHosts::OnMetadata(const MetadataDelta& delta) {
  std::vector<News> news;
  Hosts without_topic;
  Hosts all;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const MetadataImagePtr image = context_->table->image();
    if (stopped_ || (!complete_ && !IsComplete(*image))) return;
    complete_ = true;
    const std::optional<TopicInfo> topic = image->FindTopic(kGroupsTopic);
    const TopicId id = topic.has_value() ? topic->id : TopicId();
    const bool is_new = id != topic_;
    if (is_new) without_topic.swap(hosts_);
    topic_ = id;
    if (topic.has_value() && (is_new || delta.everything)) {
      image->ForEachPartition(id, [&](const PartitionId& partition, const PartitionInfo& info) {
        Note(partition.partition, &info, &news);
        return true;
      });
    } else if (topic.has_value()) {
      auto changed = std::lower_bound(delta.partitions.begin(), delta.partitions.end(), PartitionId{id, 0});
      for (; changed != delta.partitions.end() && changed->topic == id; ++changed) {
        const std::optional<PartitionInfo> info = image->FindPartition(id, changed->partition);
        Note(changed->partition, info.has_value() ? &*info : nullptr, &news);
      }
    }
    if (TopicsChanged(delta)) all = hosts_;
  }
  for (const auto& [partition, host] : without_topic) host->Resign(wire::kCoordinatorNotAvailable);
  for (const News& one : news) {
    if (one.leader_epoch < 0) {
      one.host->Resign(wire::kNotCoordinator);
    } else {
      one.host->Lead(one.leader_epoch);
      if (one.has_followers) one.host->Load();
    }
  }
  for (const auto& [partition, host] : all) host->OnTopicsChanged();
}

void GroupHosts::LoadAllLater() {
  HostContext& hosts = *context_->hosts;
  hosts.executor->PostAt(hosts.clock->Now() + kLoadAllInterval, [weak = weak_from_this()] {
    const std::shared_ptr<GroupHosts> self = weak.lock();
    if (self == nullptr) return;
    Hosts all;
    {
      const std::lock_guard<std::mutex> lock(self->mutex_);
      if (self->stopped_) return;
      all = self->hosts_;
    }
    for (const auto& [partition, host] : all) host->Load();
    self->LoadAllLater();
  });
}

void GroupHosts::Stop() {
  Hosts all;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stopped_ = true;
    all.swap(hosts_);
  }
  for (const auto& [partition, host] : all) host->Resign(wire::kNotCoordinator);
}

}  // namespace quorate::broker
