#include "controller/owners.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "controller/configs.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"

namespace quorate::controller {
namespace {

// A suspect's return changes no record, so the balance looks again. This also limits how often a flapping broker gains.
constexpr absl::Duration kSuspectsRetry = absl::Seconds(5);
// The change that causes a pass has often moved partitions itself. A node that sees two moves at once can't pass a
// release on, and the successor would wait for a whole lease (docs/internals/shards.md).
constexpr absl::Duration kPauseBeforePass = absl::Seconds(1);
constexpr size_t kTopicsListedPerStep = 10'000;

// Chooses among the brokers without a replica. The index spreads one broker's partitions over all of them.
NodeId AnyOtherHost(const MetadataImage& image, int32_t index, Acceptable may_own) {
  ReplicaList hosts;
  ReplicaList cordoned;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (metadata::CanHost(broker, TopicKind::kOwnership) && may_own(broker.id))
      (IsCordoned(image, broker.id) ? cordoned : hosts).push_back(broker.id);
    return true;
  });
  if (hosts.empty()) hosts = std::move(cordoned);
  return hosts.empty() ? kNoNode : hosts[static_cast<size_t>(index) % hosts.size()];
}

// A broker that is no replica yet takes the place of the first.
void PutFirst(NodeId owner, ReplicaList& replicas) {
  const auto place = std::ranges::find(replicas, owner);
  if (place == replicas.end()) {
    replicas.front() = owner;
  } else {
    std::rotate(replicas.begin(), place, place + 1);
  }
}

}  // namespace

std::optional<metadata::PartitionChangeRecord> BuildOwnerChange(const MetadataImage& image, const PartitionId& id,
                                                                const PartitionInfo& current,
                                                                const PartitionTarget& target, Acceptable acceptable) {
  metadata::PartitionChangeRecord record{id, {}, {}, {}, {}};
  ReplicaList replicas = current.replicas;
  // A reassignment has nothing to copy, and ends at once.
  std::erase_if(replicas, [&](NodeId replica) { return std::ranges::count(current.removing_replicas, replica) > 0; });
  if (!current.adding_replicas.empty()) record.adding_replicas.emplace();
  if (!current.removing_replicas.empty()) record.removing_replicas.emplace();

  const auto may_own = [&](NodeId broker) { return broker != target.distrusted && acceptable(broker); };
  const bool may_stay = std::ranges::count(replicas, current.leader) > 0 && may_own(current.leader);
  NodeId owner = target.owner;
  if (owner == kNoNode && target.mode == ElectionMode::kPreferred && may_own(replicas.front()))
    owner = replicas.front();
  if (owner == kNoNode && may_stay) owner = current.leader;
  if (owner == kNoNode) {
    const auto standby = std::ranges::find_if(replicas, may_own);
    owner = standby != replicas.end() ? *standby : AnyOtherHost(image, id.partition, may_own);
  }
  // An operator's order of the replicas stays.
  const bool keeps_order = (record.is_extended() || owner == current.leader) && std::ranges::count(replicas, owner) > 0;
  if (owner != kNoNode && !keeps_order) PutFirst(owner, replicas);

  ReplicaList isr = replicas;
  std::erase_if(isr, [&](NodeId replica) { return owner == kNoNode || !acceptable(replica); });
  if (owner != current.leader) record.leader = owner;
  if (isr != current.isr) record.isr = std::move(isr);
  if (replicas != current.replicas) record.replicas = std::move(replicas);
  if (record.changes_nothing()) return std::nullopt;
  return record;
}

void OwnerBalance::Restart() {
  pass_.reset();
  due_ = Instant();
  must_pause_ = true;
}

void OwnerBalance::OnTime(Instant now, const Suspicions& suspicions, Draft& draft) {
  if (now < due_) return;
  if (std::exchange(must_pause_, false)) {
    due_ = now + kPauseBeforePass;
    return;
  }
  due_ = Instant::Infinite();
  if (!pass_.has_value() && !BeginPass(draft.image(), suspicions, now)) return;
  if (pass_->lists_from.has_value()) ListTopics(draft.image());
  if (!pass_->lists_from.has_value()) Balance(suspicions, now, draft);
  if (pass_->lists_from.has_value() || !pass_->topics.empty()) {
    due_ = now;
    return;
  }
  // Only a pass without a change proves that all records were written.
  if (pass_->has_suspects) due_ = now + kSuspectsRetry;
  if (pass_->has_changed) due_ = now;
  pass_.reset();
}

// Returns false if no broker could own anything.
bool OwnerBalance::BeginPass(const MetadataImage& image, const Suspicions& suspicions, Instant now) {
  Pass pass;
  bool has_host = false;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (!broker.active() || !metadata::CanHost(broker, TopicKind::kOwnership)) return true;
    has_host = true;
    const bool is_suspect = suspicions.IsSuspect(broker, now);
    pass.has_suspects = pass.has_suspects || is_suspect;
    if (!is_suspect && !IsCordoned(image, broker.id)) pass.extras[broker.id] = 0;
    return true;
  });
  if (has_host) pass_ = std::move(pass);
  return has_host;
}

void OwnerBalance::ListTopics(const MetadataImage& image) {
  size_t listed = 0;
  image.ForEachTopicFrom(*std::exchange(pass_->lists_from, std::nullopt), [&](const TopicInfo& topic) {
    if (listed++ == kTopicsListedPerStep) {
      pass_->lists_from = std::string(topic.name);
      return false;
    }
    if (image.KindOf(topic.id) != TopicKind::kOwnership) return true;
    pass_->topics.push_back(topic.id);
    if (!pass_->extras.empty()) pass_->all_extras += static_cast<size_t>(topic.partition_count) % pass_->extras.size();
    return true;
  });
}

// Finds out how many partitions each broker lacks. Those of cordoned and suspected brokers aren't shared out.
void OwnerBalance::DivideTopic(const MetadataImage& image, const TopicInfo& topic) {
  std::map<NodeId, int64_t>& lacks = pass_->lacks;
  lacks.clear();
  if (pass_->extras.empty() || config_.leader_balance_interval == absl::InfiniteDuration()) return;
  ReplicaList hosts;
  for (const auto& [host, extras] : pass_->extras) lacks[hosts.emplace_back(host)] = 0;
  const metadata::TopicsState& topics = image.state().topics();
  const metadata::TopicState& state = topics.topics[*topics.FindTopicSlot(topic.id)];
  size_t shared = 0;
  for (int32_t p = 0; p < state.partition_count; ++p) {
    const NodeId owner = topics.partitions[state.SlotOf(p)].leader();
    const auto host = lacks.find(owner);
    if (host != lacks.end()) --host->second;
    if (host != lacks.end() || owner == kNoNode) ++shared;
  }
  const auto share = static_cast<int64_t>(shared / hosts.size());
  const size_t extras_max = (pass_->all_extras + hosts.size() - 1) / hosts.size();
  // The ranks of the chosen brokers only improve by the moves, so a second pass chooses the same ones.
  std::ranges::stable_sort(hosts, {}, [&](NodeId host) {
    const bool has_extra = -lacks[host] > share;
    return std::tuple(!has_extra || pass_->extras[host] >= extras_max, pass_->extras[host], !has_extra);
  });
  for (size_t rank = 0; rank < hosts.size(); ++rank) {
    const bool gets_extra = rank < shared % hosts.size();
    lacks[hosts[rank]] += share + (gets_extra ? 1 : 0);
    if (gets_extra) ++pass_->extras[hosts[rank]];
  }
}

// Returns kNoNode unless the partition should move for the balance.
NodeId OwnerBalance::ChooseOwner(NodeId present) {
  std::map<NodeId, int64_t>& lacks = pass_->lacks;
  const auto giver = lacks.find(present);
  if (present != kNoNode && (giver == lacks.end() || giver->second >= 0)) return kNoNode;
  const auto taker = std::ranges::max_element(lacks, {}, [](const auto& entry) { return entry.second; });
  if (taker == lacks.end() || taker->second <= 0) return kNoNode;
  --taker->second;
  if (giver != lacks.end()) ++giver->second;
  return taker->first;
}

void OwnerBalance::Balance(const Suspicions& suspicions, Instant now, Draft& draft) {
  const MetadataImage& image = draft.image();
  for (size_t checks = 0; !pass_->topics.empty(); pass_->topics.pop_front(), pass_->next_partition = 0) {
    const std::optional<TopicInfo> topic = image.FindTopic(pass_->topics.front());
    if (!topic.has_value()) continue;
    for (int32_t& p = pass_->next_partition; p < topic->partition_count; ++p) {
      if (++checks > 4 * config_.slice_records || draft.size() >= config_.slice_records) return;
      if (p == 0) DivideTopic(image, *topic);
      const PartitionInfo current = *image.FindPartition(topic->id, p);
      PartitionTarget target{current.isr, ElectionMode::kOnline, std::nullopt};
      target.owner = ChooseOwner(current.leader);
      // A suspect keeps what failure detection has left it, and gains nothing.
      const auto acceptable = [&](NodeId id) {
        return IsActive(image, id) && (current.InIsr(id) || !suspicions.IsSuspect(*image.FindBroker(id), now));
      };
      if (target.owner != kNoNode && !acceptable(target.owner)) target.owner = kNoNode;
      auto record = BuildOwnerChange(image, {topic->id, p}, current, target, acceptable);
      if (!record.has_value()) continue;
      pass_->has_changed = true;
      draft.Add(*std::move(record));
    }
  }
}

}  // namespace quorate::controller
