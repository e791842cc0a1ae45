#include "simulator/cluster/fencing.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "metadata/placement_section.h"

namespace quorate::cluster_simulator {
namespace {

using PartitionMap = std::map<PartitionId, PartitionInfo>;

PartitionMap AllPartitions(const MetadataImage& image) {
  PartitionMap partitions;
  image.ForEachTopic([&](const TopicInfo& topic) {
    image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
      partitions.emplace(id, partition);
      return true;
    });
    return true;
  });
  return partitions;
}

// The placer's timers can replace an owner at any time. A demotion replaces owners too, so a move counts as the
// placer's only if it has one of the placer's reasons: it returns a partition to its pin, or evens out the loads.
bool IsPlacersMove(const PartitionMap& before, const MetadataImage& image, const PartitionId& id, NodeId giver) {
  const std::optional<PartitionInfo> now = image.FindPartition(id.topic, id.partition);
  if (!now.has_value() || image.KindOf(id.topic) != TopicKind::kOwnership) return false;
  if (now->HasReplica(giver) || now->isr != now->replicas) return false;
  if (const auto* pin = metadata::PlacementOf(image).pins().Find(id)) return now->replicas == pin->nodes;
  const auto load = [&](NodeId owner) {
    return std::ranges::count_if(before, [&](const auto& entry) {
      return entry.second.leader == owner && image.KindOf(entry.first.topic) == TopicKind::kOwnership;
    });
  };
  return before.at(id).leader == giver && load(giver) >= load(now->leader) + 2;
}

// Says how the broker was demoted between `before` and `image`, or returns "".
std::string FindDemotion(const PartitionMap& before, const MetadataImage& image, NodeId broker) {
  const BrokerInfo* info = image.FindBroker(broker);
  if (info == nullptr || info->fenced) return "fenced";
  for (const auto& [id, partition] : before) {
    const std::optional<TopicInfo> topic = image.FindTopic(id.topic);
    const std::optional<PartitionInfo> now = image.FindPartition(id.topic, id.partition);
    if (!topic.has_value() || !now.has_value()) continue;
    if (partition.InIsr(broker) && !now->InIsr(broker) && !IsPlacersMove(before, image, id, broker)) {
      return absl::StrCat("removed from the ISR of ", topic->name, "-", id.partition);
    }
  }
  return "";
}

}  // namespace

void CheckOneWitness(Cluster& cluster) {
  // This check cuts one broker (the witness) off from the other brokers. The witness then reports them to the
  // controller as unreachable. One witness must not be enough to get a broker fenced or removed from an ISR.
  //
  // Skip the check if any replica is damaged, because a damaged replica may rightly leave its ISR at any time.
  if (cluster.plan().shape != Shape::kDedicated || cluster.has_damage()) return;
  cluster.report().Trace("PHASE one witness");
  const int witness = cluster.plan().lasting_fault.node;
  std::vector<int> others;
  for (int id = 1; id <= cluster.plan().brokers(); ++id) {
    if (id == witness) continue;
    others.push_back(id);
    cluster.network().SetLink(witness, id, Link::kRejecting);
  }
  PartitionMap before = AllPartitions(cluster.image());
  const auto finds_demotion = [&] {
    for (const int id : others) {
      const std::string demotion = FindDemotion(before, cluster.image(), NodeId(id));
      if (demotion.empty()) continue;
      cluster.report().Violate("one-witness", absl::StrCat("broker ", id, " was wrongly ", demotion,
                                                           ", although only broker ", witness, " can't reach it"));
      return true;
    }
    before = AllPartitions(cluster.image());
    return false;
  };
  cluster.Await(finds_demotion, absl::Seconds(2));
  cluster.network().HealLinks();
  cluster.RunFor(absl::Seconds(1.5));  // waits until the controller has forgotten the witness's reports
}

void CheckShutdownsHaveEnded(Cluster& cluster) {
  cluster.image().ForEachBroker([&](const BrokerInfo& broker) {
    if (broker.fenced && broker.in_controlled_shutdown) {
      cluster.report().Violate("requests-end", absl::StrCat("the fenced broker ", broker.id.value(),
                                                            " is wrongly still marked as shutting down"));
    }
    return true;
  });
}

}  // namespace quorate::cluster_simulator
