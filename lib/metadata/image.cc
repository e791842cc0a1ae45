#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "metadata/image_state.h"
#include "quorate/metadata.h"

namespace quorate {

using metadata::Extent;
using metadata::Holdings;
using metadata::ImageState;
using metadata::PartitionState;
using metadata::SharedString;
using metadata::Slot;

bool PartitionInfo::HasReplica(NodeId broker) const {
  return std::find(replicas.begin(), replicas.end(), broker) != replicas.end();
}

bool PartitionInfo::InIsr(NodeId broker) const { return std::find(isr.begin(), isr.end(), broker) != isr.end(); }

const std::shared_ptr<const MetadataImage>& MetadataImage::Empty() {
  static const auto* const empty = new std::shared_ptr<const MetadataImage>(
      std::make_shared<const MetadataImage>(std::make_unique<const ImageState>(), MetadataProvenance()));
  return *empty;
}

MetadataImage::MetadataImage(std::unique_ptr<const ImageState> state, MetadataProvenance provenance)
    : state_(std::move(state)), provenance_(provenance) {}

MetadataImage::~MetadataImage() = default;

MetadataDigest MetadataImage::digest() const { return state_->Digest(); }

int16_t MetadataImage::FeatureLevel(absl::string_view feature) const {
  const int16_t* level = state_->features().levels().Find(feature);
  return level == nullptr ? int16_t{0} : *level;
}

size_t MetadataImage::broker_count() const { return state_->brokers().registrations().size(); }
size_t MetadataImage::topic_count() const { return state_->topics().topic_by_id.size(); }
size_t MetadataImage::partition_count() const { return state_->topics().partition_count; }
size_t MetadataImage::leaderless_count() const { return state_->topics().leaderless.size(); }

const BrokerInfo* MetadataImage::FindBroker(NodeId id) const {
  const auto* broker = state_->brokers().registrations().Find(id);
  return broker == nullptr ? nullptr : broker->get();
}

std::optional<TopicInfo> MetadataImage::FindTopic(absl::string_view name) const {
  const Slot* slot = state_->topics().topic_by_name.Find(name);
  if (slot == nullptr) return std::nullopt;
  return state_->topics().InfoOf(*slot);
}

std::optional<TopicInfo> MetadataImage::FindTopic(const TopicId& id) const {
  std::optional<Slot> slot = state_->topics().FindTopicSlot(id);
  if (!slot) return std::nullopt;
  return state_->topics().InfoOf(*slot);
}

std::optional<PartitionInfo> MetadataImage::FindPartition(const TopicId& topic, int32_t partition) const {
  const PartitionState* state = state_->topics().FindState({topic, partition});
  if (state == nullptr) return std::nullopt;
  return state->Unpack();
}

std::optional<TopicInfo> MetadataImage::FindCollidingTopic(absl::string_view name) const {
  const std::string key = metadata::CollisionKey(name);
  if (key.empty()) return std::nullopt;
  const Slot* slot = state_->topics().topic_by_collision.Find(absl::string_view(key));
  if (slot == nullptr) return std::nullopt;
  return state_->topics().InfoOf(*slot);
}

void MetadataImage::ForEachFeature(FeatureVisitor visit) const {
  state_->features().levels().ForEach([&](const std::string& name, int16_t level) { return visit(name, level); });
}

void MetadataImage::ForEachBroker(BrokerVisitor visit) const {
  state_->brokers().registrations().ForEach(
      [&](NodeId, const std::shared_ptr<const BrokerInfo>& broker) { return visit(*broker); });
}

void MetadataImage::ForEachTopic(TopicVisitor visit) const {
  state_->topics().topic_by_name.ForEach(
      [&](const SharedString&, Slot slot) { return visit(state_->topics().InfoOf(slot)); });
}

void MetadataImage::ForEachTopicFrom(absl::string_view first, TopicVisitor visit) const {
  state_->topics().topic_by_name.ForEachFrom(
      first, [&](const SharedString&, Slot slot) { return visit(state_->topics().InfoOf(slot)); });
}

void MetadataImage::ForEachPartition(const TopicId& topic, PartitionVisitor visit) const {
  std::optional<Slot> slot = state_->topics().FindTopicSlot(topic);
  if (!slot) return;
  const metadata::TopicState& state = state_->topics().topics[*slot];
  for (int32_t p = 0; p < state.partition_count; ++p) {
    if (!visit({topic, p}, state_->topics().partitions[state.SlotOf(p)].Unpack())) return;
  }
}

size_t MetadataImage::ReplicaCount(NodeId broker) const {
  const Holdings* held = state_->topics().holdings.Find(broker);
  return held == nullptr ? 0 : held->replicates.size();
}

size_t MetadataImage::IsrCount(NodeId broker) const {
  const Holdings* held = state_->topics().holdings.Find(broker);
  return held == nullptr ? 0 : held->in_isr;
}

size_t MetadataImage::LeaderCount(NodeId broker) const {
  const Holdings* held = state_->topics().holdings.Find(broker);
  return held == nullptr ? 0 : held->leads;
}

const ConfigMap& MetadataImage::TopicConfigs(absl::string_view name) const {
  const std::optional<TopicInfo> topic = FindTopic(name);
  return TopicConfigs(topic ? topic->id : TopicId());
}
const ConfigMap& MetadataImage::TopicConfigs(const TopicId& id) const { return state_->configs().OfTopic(id); }
const ConfigMap& MetadataImage::BrokerConfigs(NodeId broker) const { return state_->configs().OfBroker(broker); }
const ConfigMap& MetadataImage::ClusterConfigs() const { return state_->configs().OfBroker(kNoNode); }
const ConfigMap& MetadataImage::GroupConfigs(absl::string_view group) const {
  return state_->configs().OfGroup(std::string(group));
}

TopicKind KindIn(const ConfigMap& topic_configs) {
  const auto found = topic_configs.find(kDataPlaneKey);
  if (found == topic_configs.end()) return TopicKind::kRecords;
  const absl::string_view value = absl::StripAsciiWhitespace(found->second);
  if (absl::EqualsIgnoreCase(value, "ownership")) return TopicKind::kOwnership;
  if (absl::EqualsIgnoreCase(value, "raft")) return TopicKind::kRaft;
  return absl::EqualsIgnoreCase(value, "replicated") ? TopicKind::kReplicated : TopicKind::kRecords;
}

int64_t MetadataImage::NextProducerId() const { return state_->producer_ids().next(); }

int32_t MetadataImage::LastLossyEpoch(const PartitionId& id) const {
  const metadata::LossRecord* const loss = metadata::LossesOf(*this).Find(id);
  return loss == nullptr || loss->cuts.empty() ? -1 : loss->cuts.back().leader_epoch;
}

Offset MetadataImage::LastLossyElectionAt(const PartitionId& id) const {
  const metadata::LossRecord* const loss = metadata::LossesOf(*this).Find(id);
  return loss == nullptr ? kNoOffset : loss->elected_at;
}

int64_t MetadataImage::OffsetAfterLosses(const PartitionId& id, int32_t leader_epoch, int64_t offset) const {
  const metadata::LossRecord* const loss = metadata::LossesOf(*this).Find(id);
  if (loss == nullptr) return offset;
  for (const metadata::LogCut& cut : loss->cuts) {
    if (cut.leader_epoch > leader_epoch) offset = std::min(offset, cut.end);
  }
  return offset;
}

void MetadataImage::ForEachAcl(const AclFilter& filter, absl::FunctionRef<bool(const AclBinding&)> visit) const {
  state_->acls().table()->ForEachMatching(filter, visit);
}

void MetadataImage::ForEachClientQuota(const ClientQuotaFilter& filter,
                                       absl::FunctionRef<bool(const ClientQuota&)> visit) const {
  state_->quotas().table()->ForEach(
      [&](const ClientQuota& quota) { return !filter.Matches(quota.entity) || visit(quota); });
}

namespace {

// Visits the partitions in `slots` that `wanted` picks; stops after `count` of them.
template <typename Wanted>
void VisitSlots(const metadata::TopicsState& state, const metadata::SlotSet& slots, size_t count, Wanted wanted,
                MetadataImage::PartitionVisitor visit) {
  if (count == 0) return;
  slots.ForEach([&](Slot slot) {
    const PartitionState& partition = state.partitions[slot];
    if (!wanted(partition)) return true;
    return visit(state.IdOf(partition), partition.Unpack()) && --count > 0;
  });
}

}  // namespace

void MetadataImage::ForEachReplicaOf(NodeId broker, PartitionVisitor visit) const {
  const Holdings* held = state_->topics().holdings.Find(broker);
  if (held == nullptr) return;
  VisitSlots(
      state_->topics(), held->replicates, held->replicates.size(), [](const PartitionState&) { return true; }, visit);
}

void MetadataImage::ForEachIsrOf(NodeId broker, PartitionVisitor visit) const {
  const Holdings* held = state_->topics().holdings.Find(broker);
  if (held == nullptr) return;
  VisitSlots(
      state_->topics(), held->replicates, held->in_isr, [broker](const PartitionState& p) { return p.InIsr(broker); },
      visit);
}

void MetadataImage::ForEachLedBy(NodeId broker, PartitionVisitor visit) const {
  const Holdings* held = state_->topics().holdings.Find(broker);
  if (held == nullptr) return;
  VisitSlots(
      state_->topics(), held->replicates, held->leads,
      [broker](const PartitionState& p) { return p.leader() == broker; }, visit);
}

void MetadataImage::ForEachLeaderless(PartitionVisitor visit) const {
  VisitSlots(
      state_->topics(), state_->topics().leaderless, state_->topics().leaderless.size(),
      [](const PartitionState&) { return true; }, visit);
}

}  // namespace quorate
