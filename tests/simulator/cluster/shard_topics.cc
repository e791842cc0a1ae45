#include "simulator/cluster/shard_topics.h"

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
  // Its name stays taken while a broker with a replica is down.
  if (!cluster_->image().FindTopic(kReplicatedTopic).has_value()) return CreateTopic(kReplicatedTopic, random);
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
  } else if (step == 11) {
    const auto count = std::ranges::count(partitions, partition.topic, &PartitionHistory::topic);
    admin_.Grow(partition.topic, static_cast<int32_t>(count) + 1);
  }
}

void ShardTopics::ShortenLogsBeside(Machine& survivor, Random& random) {
  std::vector<Machine*> brokers = events_->Shuffled(random);
  std::erase_if(brokers, [](const Machine* machine) { return !machine->is_broker(); });
  const EventKind stop = Pick(random, {EventKind::kCrash, EventKind::kGracefulStop});
  for (const Machine* machine : brokers) events_->Apply({stop, machine->id()});
  std::erase(brokers, &survivor);
  for (Machine* machine : brokers) {
    for (auto& [id, log] : machine->shard_logs()) {
      const std::optional<PartitionInfo> info = cluster_->Find(id);
      const auto kept = survivor.shard_logs().find(id);
      if (!info.has_value() || !info->HasReplica(NodeId(survivor.id())) || kept == survivor.shard_logs().end())
        continue;
      const auto common = std::ranges::mismatch(log.records, kept->second.records).in1 - log.records.begin();
      if (common == 0) continue;
      log.records.resize(log.durable = random.Below(static_cast<uint64_t>(common)));
      cluster_->shards().OnDataDestroyed();
      cluster_->report().Count("shard logs shortened across a restart");
    }
    machine->Start().IgnoreError();
  }
  cluster_->RunFor(absl::Seconds(Pick(random, {0, 3, 12})));
}

void ShardTopics::LoseLogs(Machine& broker, bool hits_two, Random& random) {
  using enum EventKind;
  const int next = broker.id() % cluster_->plan().brokers() + 1;
  const int third = next % cluster_->plan().brokers() + 1;
  for (Machine* machine : {&broker, hits_two ? &cluster_->At(next) : nullptr}) {
    if (machine == nullptr || machine->application() == nullptr) continue;
    cluster_->shards().OnWritesForgotten(NodeId(machine->id()));
    machine->application()->LoseLogs(random);
  }
  cluster_->RunFor(absl::Milliseconds(Pick(random, {0, 0, 20, 500})));
  if (random.Below(4) == 0) return;
  events_->Apply({Pick(random, {kGracefulStop, kCrash, kIsolate}), hits_two ? third : Pick(random, {next, third})});
  cluster_->RunFor(absl::Seconds(Pick(random, {0, 2})));
}

void ShardTopics::BlankVolumesBeside(Machine& survivor, Random& random) {
  // Under this minimum, both become eligible even if they are fenced one after the other.
  const bool needs_all = random.Below(2) == 0;
  if (needs_all) admin_.Configure(kReplicatedTopic, {{"min.insync.replicas", "3"}});
  std::vector<Machine*> others = events_->Shuffled(random);
  std::erase_if(others, [&](const Machine* machine) { return machine == &survivor || !machine->is_broker(); });
  for (Machine* machine : others) machine->Kill();
  for (Machine* machine : others) {
    machine->ReplaceShardVolume();
    if (machine->Start().ok()) machine->application()->DelayFetches(absl::Seconds(Pick(random, {0, 15, 15, 15})));
  }
  const auto is_active = [this](const Machine* machine) { return cluster_->IsActive(*machine); };
  cluster_->Await([&] { return std::ranges::all_of(others, is_active); }, absl::Seconds(12));
  survivor.Kill();
  cluster_->RunFor(absl::Seconds(Pick(random, {1, 5})));
  survivor.Start().IgnoreError();
  if (needs_all) admin_.Configure(kReplicatedTopic, {{"min.insync.replicas", "2"}});
}

// The ledger hears of no loss, because the leaders have all writes.
void ShardTopics::MoveToLostLogs(Machine& broker, Random& random) {
  for (const PartitionHistory& partition : Partitions()) {
    if (broker.application() == nullptr || !broker.application()->LoseFollowedLog(partition.id, random)) continue;
    admin_.Reassign(partition, std::vector{broker.id()});
  }
  cluster_->RunFor(absl::Seconds(1));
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
