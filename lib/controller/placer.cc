#include "controller/placer.h"

#include <algorithm>
#include <array>
#include <utility>

#include "controller/configs.h"
#include "controller/node_histories.h"
#include "metadata/expired_certificate.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "metadata/raft_groups.h"

namespace quorate::controller {
namespace {

// Keeps the node with the lowest rank, and the first of equals.
class BestNode {
 public:
  using Rank = std::array<int64_t, 10>;

  void Offer(NodeId node, const Rank& rank) {
    if (node_ != kNoNode && rank >= rank_) return;
    node_ = node;
    rank_ = rank;
  }
  [[nodiscard]] NodeId node() const { return node_; }

 private:
  NodeId node_ = kNoNode;
  Rank rank_ = {};
};

// Visits the records about the partitions that `topic` has.
template <typename Record, typename Visit>
void ForEachRecordOf(const metadata::PersistentMap<PartitionId, Record>& records, const MetadataImage& image,
                     const TopicId& topic, const Visit& visit) {
  records.ForEachFrom(PartitionId{topic, 0}, [&](const PartitionId& id, const Record& record) {
    const metadata::PartitionState* const partition =
        id.topic == topic ? image.state().topics().FindState(id) : nullptr;
    if (partition != nullptr) visit(id, *partition, record);
    return partition != nullptr;
  });
}

}  // namespace

Placer::Placer(const MetadataImage& image, ReplicaList suspects, PartitionCounts* counts)
    : image_(image), suspects_(std::move(suspects)), counts_(counts == nullptr ? own_counts_ : *counts) {}

Placer::~Placer() = default;

// ---- Loads ----------------------------------------------------------------------------------------------------------

void Placer::CountLoads() {
  if (std::exchange(has_loads_, true)) return;
  image_.ForEachBroker([this](const BrokerInfo& broker) {
    if (!metadata::CanHost(broker, TopicKind::kOwnership)) return true;
    hosts_[broker.id].broker = &broker;
    // An expired certificate has the same effect: the node gains only what no other can take.
    hosts_[broker.id].is_cordoned = IsCordoned(image_, broker.id) || metadata::HasExpiredCertificate(image_, broker.id);
    return true;
  });
  counts_.ForgetDeleted(image_);
  metadata::PlacementOf(image_).topics().ForEach([&](const TopicId& topic, TopicKind kind) {
    if (kind == TopicKind::kRaft) {
      CountGroups(topic);
      return true;
    }
    counts_.ForEach(image_, topic, [&](const PartitionCounts::Layout& layout, int partitions) {
      for (const NodeId replica : layout.replicas) {
        const auto host = hosts_.find(replica);
        if (host == hosts_.end()) continue;
        Load& load = host->second.Of(kind);
        load.replicas += partitions;
        if (replica != layout.replicas.front()) load.beside[layout.replicas.front()] += partitions;
        if (replica == layout.leader) load.leads += partitions;
      }
    });
    CountPinsAndRefusals(topic, kind);
    return true;
  });
  ReadHistories();
}

void Placer::CountPinsAndRefusals(const TopicId& topic, TopicKind kind) {
  const metadata::PlacementSection& placement = metadata::PlacementOf(image_);
  const auto count_immovable = [&](NodeId leader) {
    if (kind == TopicKind::kOwnership && hosts_.contains(leader)) ++hosts_[leader].immovable;
  };
  ForEachRecordOf(
      placement.pins(), image_, topic,
      [&](const PartitionId& /*id*/, const metadata::PartitionState& partition, const metadata::PinRecord& pin) {
        count_immovable(partition.leader());
        if (pin.origin != partition.leader() && hosts_.contains(pin.origin)) ++hosts_[pin.origin].vacated;
      });
  ForEachRecordOf(
      placement.refusals(), image_, topic,
      [&](const PartitionId& id, const metadata::PartitionState& partition, const metadata::RefusalsRecord& refusals) {
        if (refusals.is_recent && !placement.pins().Contains(id)) count_immovable(partition.leader());
      });
}

void Placer::CountGroups(const TopicId& id) {
  Topic& topic = TopicOf(id);
  counts_.ForEach(image_, id, [&](const PartitionCounts::Layout& layout, int partitions) {
    AddLoad(topic, layout.replicas.front(), layout.staying, partitions);
  });
  ForEachRecordOf(
      metadata::PlacementOf(image_).pins(), image_, id,
      [&](const PartitionId& /*id*/, const metadata::PartitionState& partition, const metadata::PinRecord& /*pin*/) {
        AddLoad(topic, partition.replica(0), metadata::StayingReplicas(partition.Unpack()), -1);
      });
}

std::vector<Placer::GroupLoad> Placer::GroupLoads(const TopicId& topic) {
  std::vector<GroupLoad> loads;
  for (const auto& [node, share] : TopicOf(topic).shares) {
    const Host& host = *share.host;
    if (IsInService(host)) loads.push_back({node, share.groups, host.grouped.replicas, host.allowance != INT32_MAX});
  }
  return loads;
}

void Placer::ReadHistories() {
  using State = metadata::NodeHistoryRecord::State;
  std::map<uint64_t, std::vector<const metadata::NodeHistoryRecord*>> idle_successors;  // by service
  for (auto& [id, host] : hosts_) {
    const metadata::NodeHistoryRecord* const history = metadata::PlacementOf(image_).histories().Find(id);
    if (history == nullptr) continue;
    host.crashes = history->crashes;
    if (history->state == State::kCrashed || history->state == State::kOnProbation) host.allowance = history->allowance;
    if (history->state == State::kSucceeding && host.owned.leads == 0)
      idle_successors[history->service].push_back(history);
  }
  // If more nodes have come than could still leave, the service is growing or its update is over.
  for (const auto& [service, successors] : idle_successors) {
    size_t outdated = 0;
    for (const auto& [id, host] : hosts_) {
      const BrokerInfo& broker = *host.broker;
      if (broker.active() && broker.epoch < successors.back()->update_began && ServiceOf(broker) == service) ++outdated;
    }
    for (const auto* successor : successors) hosts_[successor->node].awaits_departure = successors.size() <= outdated;
  }
}

Placer::Topic& Placer::TopicOf(const TopicId& id) { return TopicOf(image_.FindTopic(id)->name, image_.KindOf(id)); }

Placer::Topic& Placer::TopicOf(absl::string_view name, TopicKind kind) {
  CountLoads();
  if (const auto known = topics_.find(name); known != topics_.end()) return known->second;
  Topic& topic = topics_[std::string(name)];
  topic.kind = kind;
  for (auto& [id, host] : hosts_) {
    if (metadata::CanHost(*host.broker, kind, name)) topic.shares[id].host = &host;
  }
  const std::optional<TopicInfo> existing = image_.FindTopic(name);
  if (!existing.has_value()) return topic;
  topic.id = existing->id;
  if (kind == TopicKind::kRaft) return topic;  // CountGroups fills it
  counts_.ForEach(image_, topic.id, [&](const PartitionCounts::Layout& layout, int partitions) {
    if (const auto leader = topic.shares.find(layout.leader); leader != topic.shares.end())
      leader->second.leads += partitions;
  });
  const auto count_refusals = [&](const PartitionId& id, const metadata::PartitionState& partition,
                                  const metadata::RefusalsRecord& refusals) {
    // A partition that fails everywhere says nothing about a node.
    if (!topic.shares.contains(partition.leader()) || metadata::KeepsFailing(image_, refusals)) return;
    for (auto& [node, share] : topic.shares) {
      if (node != partition.leader() && RefusalRank(id, *share.host) > 0) ++share.refused;
    }
  };
  ForEachRecordOf(metadata::PlacementOf(image_).refusals(), image_, topic.id, count_refusals);
  return topic;
}

void Placer::AddLoad(Topic& topic, NodeId leader, const ReplicaList& replicas, int partitions) {
  for (const NodeId replica : replicas) {
    const auto share = topic.shares.find(replica);
    if (share == topic.shares.end()) continue;
    Load& load = share->second.host->Of(topic.kind);
    load.replicas += partitions;
    if (topic.kind == TopicKind::kRaft) share->second.groups += partitions;
    if (replica != replicas.front()) load.beside[replicas.front()] += partitions;
    if (replica != leader) continue;
    load.leads += partitions;
    share->second.leads += partitions;
  }
}

void Placer::Count(const PartitionInfo& before, const metadata::PartitionChangeRecord& change) {
  if (!change.leader.has_value() && !change.replicas.has_value()) return;
  Topic& topic = TopicOf(change.id.topic);
  if (topic.kind == TopicKind::kRaft) {
    const ReplicaList after = metadata::StayingReplicas(metadata::Changed(before, change));
    AddLoad(topic, before.replicas.front(), metadata::StayingReplicas(before), -1);
    AddLoad(topic, after.front(), after, 1);
    return;
  }
  AddLoad(topic, before.leader, before.replicas, -1);
  AddLoad(topic, change.leader.value_or(before.leader), change.replicas.value_or(before.replicas), 1);
}

// ---- What speaks against a node -------------------------------------------------------------------------------------

bool Placer::IsSuspect(NodeId node) const { return std::ranges::count(suspects_, node) > 0; }

bool Placer::IsInService(const Host& host) const {
  return host.broker->active() && !host.is_cordoned && !IsSuspect(host.broker->id);
}

bool Placer::IsMovable(const PartitionId& id) const {
  const metadata::PlacementSection& placement = metadata::PlacementOf(image_);
  const metadata::RefusalsRecord* const refusals = placement.refusals().Find(id);
  return !placement.pins().Contains(id) && (refusals == nullptr || !refusals->is_recent);
}

// 0 if the host's present process hasn't refused the partition. Otherwise the latest refusal has the highest rank.
int Placer::RefusalRank(const PartitionId& id, const Host& host) const {
  const metadata::RefusalsRecord* const refusals = metadata::PlacementOf(image_).refusals().Find(id);
  if (refusals == nullptr) return 0;
  const auto found = std::ranges::find(refusals->nodes, metadata::Refuser{host.broker->id, host.broker->epoch});
  return found == refusals->nodes.end() ? 0 : 1 + static_cast<int>(found - refusals->nodes.begin());
}

int Placer::RackMates(NodeId node, const ReplicaList& others) const {
  const BrokerInfo* const broker = image_.FindBroker(node);
  if (broker == nullptr || !broker->rack.has_value()) return 0;
  return static_cast<int>(std::ranges::count_if(others, [&](NodeId id) {
    const BrokerInfo* const other = image_.FindBroker(id);
    return other != nullptr && other->rack == broker->rack;
  }));
}

bool Placer::Welcomes(const PartitionId& id, NodeId node) {
  Topic& topic = TopicOf(id.topic);
  const auto share = topic.shares.find(node);
  if (share == topic.shares.end()) return false;
  Host& host = *share->second.host;
  return host.broker->active() && !IsSuspect(node) && host.Of(topic.kind).leads < host.allowance &&
         RefusalRank(id, host) == 0 && !metadata::HasExpiredCertificate(image_, node);
}

// ---- Choices --------------------------------------------------------------------------------------------------------

NodeId Placer::BestLeader(Topic& topic, const PartitionId& id, const ReplicaList& replicas, Acceptable acceptable) {
  const bool owns = topic.kind == TopicKind::kOwnership;
  checks_ += topic.shares.size();
  BestNode best;
  for (const auto& [node, share] : topic.shares) {
    if (!acceptable(node)) continue;
    Host& host = *share.host;
    const int distrust = owns && host.owned.leads >= host.allowance ? host.crashes : 0;
    const int load = owns ? host.AsTaker() : host.Of(topic.kind).leads;
    const auto position = std::ranges::find(replicas, node) - replicas.begin();
    best.Offer(node, {IsSuspect(node), host.is_cordoned, RefusalRank(id, host), share.shuns_topic(), distrust, load,
                      share.leads, position, host.Of(topic.kind).replicas, -host.broker->epoch.value()});
  }
  return best.node();
}

NodeId Placer::BestReplica(Topic& topic, const ReplicaList& others, Acceptable acceptable) {
  checks_ += topic.shares.size();
  BestNode best;
  for (const auto& [node, share] : topic.shares) {
    if (std::ranges::count(others, node) > 0 || !acceptable(node)) continue;
    Host& host = *share.host;
    // Replicas beside the same leader count twice, or all its partitions would fail over to the same few nodes.
    Load& load = host.Of(topic.kind);
    const int replicas = load.replicas + (others.empty() ? 0 : load.beside[others.front()]);
    const int groups = topic.kind == TopicKind::kRaft ? load.replicas : 0;
    // Of equals, one that leads less is spared, because the next new partition will bring it a replica anyway.
    best.Offer(node, {RackMates(node, others), !IsInService(host), share.shuns_topic(), share.groups, groups, replicas,
                      -load.leads, -host.broker->epoch.value()});
  }
  return best.node();
}

ReplicaList Placer::PlaceNew(absl::string_view name, TopicKind kind, int32_t count, const ReplicaList& usable) {
  Topic& topic = TopicOf(name, kind);
  const auto is_usable = [&](NodeId node) { return std::ranges::binary_search(usable, node); };
  const auto may_lead = [&](NodeId node) { return is_usable(node) && IsActive(image_, node); };
  // The balance evens out the replicas of Raft groups, so these are chosen before their leader.
  const bool is_group = kind == TopicKind::kRaft;
  ReplicaList replicas = {is_group ? BestReplica(topic, {}, may_lead) : BestLeader(topic, {}, {}, may_lead)};
  while (std::cmp_less(replicas.size(), count)) replicas.push_back(BestReplica(topic, replicas, is_usable));
  if (is_group) {
    const auto is_candidate = [&](NodeId node) { return may_lead(node) && std::ranges::count(replicas, node) > 0; };
    std::swap(replicas.front(), *std::ranges::find(replicas, BestLeader(topic, {}, replicas, is_candidate)));
  }
  AddLoad(topic, replicas.front(), replicas, 1);
  return replicas;
}

NodeId Placer::ChooseLeader(const PartitionId& id, const ReplicaList& replicas, Acceptable acceptable) {
  return BestLeader(TopicOf(id.topic), id, replicas, acceptable);
}

NodeId Placer::ChooseReplica(const PartitionId& id, const ReplicaList& others, const ReplicaList& shunned) {
  return BestReplica(TopicOf(id.topic), others,
                     [&](NodeId node) { return IsInService(hosts_[node]) && std::ranges::count(shunned, node) == 0; });
}

// ---- The balance ----------------------------------------------------------------------------------------------------

// A giver has at least two movable partitions more than its taker. So each move lowers the sum of the squares of these
// numbers, and the moves come to an end.
std::optional<Placer::Move> Placer::NextMove() {
  CountLoads();
  std::vector<const Host*> givers;
  std::vector<const Host*> takers;
  for (const auto& [id, host] : hosts_) {
    if (!IsInService(host)) continue;
    givers.push_back(&host);
    if (!host.awaits_departure && host.owned.leads < host.allowance) takers.push_back(&host);
  }
  // Among equals, the oldest node gives and the newest takes, because an update stops the oldest next.
  std::ranges::sort(givers, {}, [](const Host* h) { return std::pair(-h->AsGiver(), h->broker->epoch.value()); });
  std::ranges::sort(takers, {}, [](const Host* h) { return std::pair(h->AsTaker(), -h->broker->epoch.value()); });
  for (const Host* giver : givers) {
    for (const Host* taker : takers) {
      if (giver->AsGiver() - taker->AsTaker() < 2) break;
      if (std::optional<Move> move = MoveBetween(giver->broker->id, taker->broker->id)) return move;
    }
  }
  return std::nullopt;
}

// The giver's first partition that the taker hasn't refused. The topic is read only as far as that.
std::optional<int32_t> Placer::FindMovable(Topic& topic, const Share& giver, const Host& taker) {
  if (topic.kind != TopicKind::kOwnership) return std::nullopt;
  for (size_t i = 0;; ++i) {
    while (i == giver.movable.size()) {
      const PartitionId id{topic.id, topic.listed};
      const metadata::PartitionState* const partition = image_.state().topics().FindState(id);
      if (partition == nullptr) return std::nullopt;
      ++topic.listed;
      const auto leader = topic.shares.find(partition->leader());
      if (leader != topic.shares.end() && IsMovable(id)) leader->second.movable.push_back(id.partition);
    }
    if (RefusalRank({topic.id, giver.movable[i]}, taker) == 0) return giver.movable[i];
  }
}

// Takes from the topic that the two share most unevenly.
std::optional<Placer::Move> Placer::MoveBetween(NodeId giver, NodeId taker) {
  if (!std::exchange(has_all_topics_, true)) {
    metadata::PlacementOf(image_).topics().ForEach([this](const TopicId& id, TopicKind kind) {
      if (kind == TopicKind::kOwnership) TopicOf(id);
      return true;
    });
  }
  checks_ += topics_.size();
  std::optional<Move> move;
  Share* source = nullptr;
  int widest = INT32_MIN;
  for (auto& entry : topics_) {
    Topic& topic = entry.second;
    const auto from = topic.shares.find(giver);
    const auto to = topic.shares.find(taker);
    if (from == topic.shares.end() || to == topic.shares.end() || to->second.shuns_topic()) continue;
    const int gap = from->second.leads - to->second.leads;
    if (gap <= widest) continue;
    const std::optional<int32_t> partition = FindMovable(topic, from->second, *to->second.host);
    if (!partition.has_value()) continue;
    move = Move{{topic.id, *partition}, taker};
    source = &from->second;
    widest = gap;
  }
  if (move.has_value()) source->movable.erase(std::ranges::find(source->movable, move->id.partition));
  return move;
}

}  // namespace quorate::controller
