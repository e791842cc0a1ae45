#include "cluster_simulator/shard_topics.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::cluster_simulator {

void ShardTopics::Create() {
  if (!cluster_->plan().shards) return;
  Xoshiro random(cluster_->plan().seed + 2);
  for (const char* name : {kOwnedTopic, kReplicatedTopic}) CreateTopic(name, random);
}

void ShardTopics::CreateTopic(const std::string& name, Random& random) {
  const bool is_owned = name == kOwnedTopic;
  const int replicas = std::min(cluster_->plan().brokers(), is_owned ? Pick(random, {1, 2}) : Pick(random, {2, 3, 3}));
  admin_.CreateTopicWith(
      name, is_owned ? 4 : 2, static_cast<int16_t>(replicas),
      {{std::string(kDataPlaneKey), is_owned ? "ownership" : "replicated"},
       {std::string(kLeaseKey), is_owned ? Pick(random, {"500", "2000", "5000"}) : Pick(random, {"0", "0", "1000"})},
       {"min.insync.replicas", absl::StrCat(std::min(replicas, Pick(random, {1, 2, 2})))}});
}

std::vector<PartitionHistory> ShardTopics::Partitions() {
  std::vector<PartitionHistory> partitions;
  for (const char* name : {kOwnedTopic, kReplicatedTopic}) {
    const std::optional<TopicInfo> topic = cluster_->image().FindTopic(name);
    for (int32_t index = 0; topic.has_value() && index < topic->partition_count; ++index) {
      PartitionHistory& partition = partitions.emplace_back();
      partition.id = {topic->id, index};
      partition.topic = name;
      partition.name = absl::StrCat(name, "-", index);
    }
  }
  return partitions;
}

void ShardTopics::Accompany(const Event& event) {
  std::vector<PartitionHistory> partitions = Partitions();
  if (partitions.empty()) return;
  Xoshiro random(~event.choice);
  PartitionHistory& partition = partitions[random.Below(partitions.size())];
  Machine& machine = cluster_->At(cluster_->AnyBroker());
  const uint64_t step = random.Below(24);
  if (step < 4) {
    std::vector<int32_t> target;
    for (int id = 1; id <= cluster_->plan().brokers(); ++id)
      target.insert(target.begin() + static_cast<ptrdiff_t>(random.Below(target.size() + 1)), id);
    target.resize(std::min<size_t>(target.size(), Pick(random, {1u, 2u, 2u, 3u})));
    admin_.Reassign(partition, std::move(target));
  } else if (step < 6) {
    admin_.Elect(&partition, /*unclean=*/false);
  } else if (step < 8) {
    if (machine.application() != nullptr) machine.application()->ResignOne(random);
  } else if (step == 8) {
    machine.StarveDataPlane();
  } else if (step == 9) {
    admin_.Configure(partition.topic, {{std::string(kLeaseKey), "7000"}});
  } else if (step == 10) {
    admin_.DeleteTopic(partition.topic);
    CreateTopic(partition.topic, random);
  }
}

void ShardTopics::ExpectWrites() {
  for (const PartitionHistory& partition : Partitions())
    acknowledged_before_[partition.id] = cluster_->shards().AcknowledgedIn(partition.id);
}

std::string ShardTopics::MissingService() {
  const ShardLedger& ledger = cluster_->shards();
  for (const PartitionHistory& partition : Partitions()) {
    const std::optional<PartitionInfo> info = cluster_->Find(partition.id);
    if (!info.has_value()) continue;
    if (info->leader == kNoNode) return partition.name + " has no leader";
    if (info->isr.size() < info->replicas.size()) return partition.name + " lacks a replica in its ISR";
    if (!info->removing_replicas.empty()) return partition.name + " is still being reassigned";
    if (partition.topic == kOwnedTopic) {
      if (!ledger.HasLeaseHolder(partition.id)) return partition.name + " has no owner with a lease";
    } else if (ledger.AcknowledgedIn(partition.id) == acknowledged_before_[partition.id]) {
      return partition.name + " commits no write";
    }
  }
  return "";
}

}  // namespace quorate::cluster_simulator
