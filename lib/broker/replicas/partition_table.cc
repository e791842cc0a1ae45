// The table keeps this broker's partitions in line with the image, which is an immutable view of the cluster's
// metadata. The partitions' logs are kept by the journal, this broker's storage layer.
//
// This file uses these terms for a partition:
// * An open partition has a Partition object.
// * A dormant partition has no Partition object yet. The first request for the partition opens it.
// * A stored partition already had a log here when the broker started.
// * A stray is a stored partition that the metadata don't assign to this broker. The broker sets a stray aside by
//   renaming its directory.
// * A removed replica was reassigned to another broker, but still has a log here.
#include "broker/replicas/partition_table.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "metadata/losses_section.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

int32_t SuccessorEpochOf(const MetadataImage& image, const PartitionId& id) {
  const metadata::LossRecord* const loss = metadata::LossesOf(image).Find(id);
  return loss == nullptr ? 0 : loss->successor_epoch;
}

int64_t ToMs(absl::Duration duration) {
  return duration == absl::InfiniteDuration() ? std::numeric_limits<int64_t>::max()
                                              : absl::ToInt64Milliseconds(duration);
}

// Returns the partition's jitter, which is below segment.jitter.ms. The result is derived from the partition's id, so
// it stays the same after a restart.
absl::Duration JitterOf(const PartitionId& id, absl::Duration jitter) {
  const int64_t ms = absl::ToInt64Milliseconds(jitter);
  if (ms <= 0) return absl::ZeroDuration();
  constexpr uint64_t kOdd = 0x9E3779B97F4A7C15;  // scatters adjacent partitions
  const uint64_t mixed = (id.topic.value().low() + static_cast<uint64_t>(id.partition) + 1) * kOdd;
  return absl::Milliseconds(static_cast<int64_t>((mixed >> 1) % static_cast<uint64_t>(ms)));
}

journal::SegmentLimits LimitsOf(const partition::Settings& settings, const PartitionId& id) {
  journal::SegmentLimits limits;
  limits.segment_bytes = static_cast<uint64_t>(settings.segment_bytes);
  limits.index_interval_bytes = static_cast<uint32_t>(settings.index_interval_bytes);
  // Compaction skips the active segment. So a compacted topic must start a new segment within max.compaction.lag.ms.
  limits.segment_age = settings.compact ? std::min(settings.segment_age, settings.max_compaction_lag)  //
                                        : settings.segment_age;
  limits.segment_age -= JitterOf(id, std::min(settings.segment_jitter, limits.segment_age));
  return limits;
}

// A dormant partition has no records, so every replica in service is in sync. Returns nullopt if there is nothing to
// propose.
std::optional<ReplicaList> IsrOfDormant(const MetadataImage& image, const PartitionInfo& partition) {
  ReplicaList wanted;
  for (const NodeId replica : partition.replicas) {
    const BrokerInfo* broker = image.FindBroker(replica);
    if (broker != nullptr && broker->active()) {
      wanted.push_back(replica);
    } else if (partition.InIsr(replica)) {
      return std::nullopt;  // the controller would refuse the whole list, and is about to take that member out
    }
  }
  if (wanted.size() == partition.isr.size()) return std::nullopt;
  return wanted;
}

}  // namespace

std::vector<DormantIsrs::Entry> DormantIsrs::Take(const MetadataImage& image, size_t checks,
                                                  absl::FunctionRef<bool(const PartitionId&)> is_awake) {
  ForgetOvertaken(image);
  std::vector<Entry> entries;
  for (; checks > 0 && !due_.empty(); --checks, due_.pop_front()) {
    const PartitionId& id = due_.front();
    if (is_awake(id)) continue;
    if (std::optional<Proposal> proposal = Propose(image, id)) entries.push_back({id, *std::move(proposal)});
  }
  return entries;
}

std::optional<DormantIsrs::Proposal> DormantIsrs::Propose(const MetadataImage& image, const PartitionId& id) {
  const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
  if (!partition.has_value() || partition->leader != self_) return std::nullopt;
  // Skip a recovering partition. The table always opens such a partition, and an open partition proposes its own ISR.
  if (partition->recovery != LeaderRecoveryState::kRecovered) return std::nullopt;
  const auto known = pending_.find(id);
  if (known != pending_.end() && known->second.proposal.partition_epoch == partition->partition_epoch) {
    if (!std::exchange(known->second.repeat, false)) return std::nullopt;
    return known->second.proposal;
  }
  const std::optional<ReplicaList> wanted = IsrOfDormant(image, *partition);
  if (!wanted.has_value()) return std::nullopt;
  Proposal proposal{{}, partition->leader_epoch, partition->partition_epoch};
  proposal.isr.reserve(wanted->size());
  for (const NodeId member : *wanted) proposal.isr.push_back({member, image.FindBroker(member)->epoch});
  if (pending_.insert_or_assign(id, Pending{proposal}).second) order_.push_back(id);
  return proposal;
}

void DormantIsrs::Repeat(const PartitionId& id, bool is_void) {
  const auto known = pending_.find(id);
  if (known == pending_.end()) return;
  known->second.repeat = true;
  if (is_void) pending_.erase(known);
  due_.push_front(id);
}

std::optional<DormantIsrs::Proposal> DormantIsrs::HandOver(const PartitionId& id) {
  auto node = pending_.extract(id);
  if (node.empty()) return std::nullopt;
  return std::move(node.mapped().proposal);
}

void DormantIsrs::ForgetOvertaken(const MetadataImage& image) {
  for (; !order_.empty(); order_.pop_front()) {
    const PartitionId& id = order_.front();
    const auto known = pending_.find(id);
    if (known == pending_.end()) continue;
    const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
    if (partition.has_value() && partition->partition_epoch == known->second.proposal.partition_epoch) return;
    pending_.erase(known);
  }
}

std::shared_ptr<const TopicRules> TopicRules::Make(const partition::Settings& settings, absl::string_view topic) {
  auto rules = std::make_shared<TopicRules>();
  rules->settings = settings;
  rules->internal = topic == "__consumer_offsets" || topic == "__transaction_state" || topic == "__share_group_state";
  rules->batch.max_message_bytes = settings.max_message_bytes;
  rules->batch.max_decompressed_message_bytes = settings.max_decompressed_message_bytes;
  if (settings.compression.has_value())
    rules->batch.compression = static_cast<wire::Compression>(*settings.compression);
  rules->batch.levels = {settings.gzip_level, settings.lz4_level, settings.zstd_level};
  rules->batch.decompression_ratio_max = settings.decompression_ratio_max;
  rules->batch.log_append_time = settings.log_append_time;
  rules->batch.timestamp_before_max_ms = ToMs(settings.timestamp_before_max);
  rules->batch.timestamp_after_max_ms = ToMs(settings.timestamp_after_max);
  rules->batch.needs_keys = settings.compact;
  return rules;
}

PartitionTable::PartitionTable(std::shared_ptr<BrokerContext> context, SettingsOf settings)
    : context_(std::move(context)),
      settings_(std::move(settings)),
      dormant_isrs_(context_->options.self),
      affected_(context_->options.self, [this](const TopicId& topic) { return IsUsed(topic); }) {
  for (const journal::KnownPartition& known : context_->journal->Partitions()) {
    std::vector<int32_t>& indexes = stored_topics_[TopicId(known.key.topic)];
    if (indexes.empty()) stored_names_[known.topic].emplace(known.key.topic);
    indexes.push_back(known.key.partition);
  }
}

// ---- Finding ----

PartitionTable::LookupResult PartitionTable::Find(absl::string_view topic, int32_t index) {
  const MutexLock lock(mutex_);
  if (closed_) return {.error = wire::kNotLeaderOrFollower};
  const auto known = names_.find(topic);
  if (known != names_.end()) return FindIn(known->second, index);
  const std::optional<TopicInfo> info = image_->FindTopic(topic);
  if (!info.has_value()) return {.error = wire::kUnknownTopicOrPartition};
  if (image_->KindOf(info->id) != TopicKind::kRecords) return {.error = wire::kInvalidTopicException};
  return FindIn(TopicOf(*info), index);
}

PartitionTable::LookupResult PartitionTable::Find(const TopicId& topic, int32_t index) {
  const MutexLock lock(mutex_);
  if (closed_) return {.error = wire::kNotLeaderOrFollower};
  const auto known = topics_.find(topic);
  if (known != topics_.end()) return FindIn(known->second, index);
  const std::optional<TopicInfo> info = image_->FindTopic(topic);
  if (!info.has_value()) return {.error = wire::kUnknownTopicId};
  if (image_->KindOf(info->id) != TopicKind::kRecords) return {.error = wire::kInvalidTopicException};
  return FindIn(TopicOf(*info), index);
}

std::optional<int32_t> PartitionTable::LeaderEpochIfUnused(absl::string_view topic, int32_t index) {
  const MutexLock lock(mutex_);
  const std::optional<TopicInfo> found = closed_ ? std::nullopt : image_->FindTopic(topic);
  if (!found.has_value() || image_->KindOf(found->id) != TopicKind::kRecords) return std::nullopt;
  const PartitionId id{found->id, index};
  const std::optional<PartitionInfo> info = image_->FindPartition(id.topic, index);
  if (!info.has_value() || info->leader != context_->options.self || PartitionOf(id) != nullptr) return std::nullopt;
  if (!MayBeDormant(info->recovery) || MustWaitToLead(*info) || MustWaitForStrays(id, topic)) return std::nullopt;
  const journal::PartitionKey key{id.topic.value(), index};
  if (context_->journal->Has(key) || context_->journal->IsOffline(key)) return std::nullopt;
  return info->leader_epoch;
}

PartitionTable::LookupResult PartitionTable::FindIn(const std::shared_ptr<Topic>& topic, int32_t index) {
  const bool is_open = index >= 0 && static_cast<size_t>(index) < topic->partitions.size() &&
                       topic->partitions[static_cast<size_t>(index)] != nullptr;
  if (is_open) return {wire::kNone, topic->partitions[static_cast<size_t>(index)], topic->rules};
  const std::optional<PartitionInfo> info = image_->FindPartition(topic->id, index);
  if (!info.has_value()) return {.error = wire::kUnknownTopicOrPartition};
  if (!info->HasReplica(context_->options.self) || MustWaitToLead(*info) ||
      MustWaitForStrays({topic->id, index}, topic->name)) {
    return {.rules = topic->rules};
  }
  return {wire::kNone, MakePartition(*topic, index, *info), topic->rules};
}

std::shared_ptr<PartitionTable::Topic> PartitionTable::TopicOf(const TopicInfo& info) {
  std::shared_ptr<Topic>& topic = topics_[info.id];
  if (topic == nullptr) {
    topic = std::make_shared<Topic>();
    topic->id = info.id;
    topic->name = std::string(info.name);
    topic->rules = TopicRules::Make(settings_ ? settings_(*image_, info) : partition::Settings(), info.name);
  }
  names_[topic->name] = topic;
  return topic;
}

std::shared_ptr<Partition> PartitionTable::MakePartition(Topic& topic, int32_t index, const PartitionInfo& info) {
  QUORATE_INVARIANT(index >= 0 && info.HasReplica(context_->options.self), "topic=", topic.name, " partition=", index);
  const partition::Settings& settings = topic.rules->settings;
  const PartitionId id{topic.id, index};
  auto partition =
      std::make_shared<Partition>(context_, id, topic.name, settings.min_insync_replicas, settings.compact);
  partition->Prepare(info, PeersOf(info), SuccessorEpochOf(*image_, id), dormant_isrs_.HandOver(id));
  partition->SetThrottles(settings);
  removed_.erase(id);
  const auto slot = static_cast<size_t>(index);
  if (topic.partitions.size() <= slot) topic.partitions.resize(slot + 1);
  // The partition must not be open already. Two Partition objects would share one log, and assign an offset twice.
  QUORATE_INVARIANT(topic.partitions[slot] == nullptr, "topic=", topic.name, " partition=", index);
  ++topic.open_count;
  topic.partitions[slot] = partition;
  const journal::SegmentLimits limits = LimitsOf(settings, id);
  if (limits != journal::SegmentLimits()) context_->journal->SetSegmentLimits(partition->key(), limits);
  if (topic.rules->internal) context_->journal->AllowReserve(partition->key());
  return partition;
}

std::vector<partition::Peer> PartitionTable::PeersOf(const PartitionInfo& info) const {
  std::vector<partition::Peer> peers;
  for (const NodeId id : info.replicas) {
    const BrokerInfo* broker = id == context_->options.self ? nullptr : image_->FindBroker(id);
    if (broker != nullptr) peers.push_back({id, broker->epoch, broker->active()});
  }
  return peers;
}

MetadataImagePtr PartitionTable::image() const {
  const MutexLock lock(mutex_);
  return image_;
}

std::vector<std::shared_ptr<Partition>> PartitionTable::Partitions() const {
  const MutexLock lock(mutex_);
  std::vector<std::shared_ptr<Partition>> partitions;
  for (const auto& [id, topic] : topics_) {
    for (const std::shared_ptr<Partition>& partition : topic->partitions) {
      if (partition != nullptr) partitions.push_back(partition);
    }
  }
  return partitions;
}

std::vector<PartitionTable::Compacted> PartitionTable::CompactedPartitions() const {
  const MutexLock lock(mutex_);
  std::vector<Compacted> partitions;
  for (const auto& [id, topic] : topics_) {
    if (!topic->rules->settings.compact) continue;
    for (const std::shared_ptr<Partition>& partition : topic->partitions) {
      if (partition != nullptr) partitions.push_back({partition, topic->rules});
    }
  }
  return partitions;
}

std::shared_ptr<const TopicRules> PartitionTable::RulesOf(const TopicId& topic) {
  const MutexLock lock(mutex_);
  const auto known = topics_.find(topic);
  if (known != topics_.end()) return known->second->rules;
  const std::optional<TopicInfo> info = image_->FindTopic(topic);
  return info.has_value() && !closed_ ? TopicOf(*info)->rules : nullptr;
}

std::optional<partition::Settings> PartitionTable::SettingsIn(const MetadataImage& image, const TopicId& topic) const {
  const std::optional<TopicInfo> info = image.FindTopic(topic);
  if (!info.has_value()) return std::nullopt;
  return settings_ ? settings_(image, *info) : partition::Settings();
}

MetadataImagePtr PartitionTable::ImageIfUnfenced() const {
  const MutexLock lock(mutex_);
  const BrokerInfo* self = image_->FindBroker(context_->options.self);
  return !closed_ && self != nullptr && !self->fenced && self->epoch == epoch_ ? image_ : nullptr;
}

// ---- Strays ----

bool PartitionTable::ClaimStray(const journal::PartitionKey& key) {
  const PartitionId id{TopicId(key.topic), key.partition};
  const MutexLock lock(mutex_);
  const bool is_stray = stored_topics_.contains(id.topic) && !seen_deleted_.contains(id.topic) &&
                        PartitionOf(id) == nullptr && !removed_.contains(id) && context_->journal->Has(key);
  if (is_stray) claimed_strays_.insert(id);
  return is_stray;
}

// A new topic must wait until the broker has set aside all strays with the same topic name. The new partitions and the
// strays would otherwise use the same directories.
bool PartitionTable::MustWaitForStrays(const PartitionId& id, absl::string_view name) {
  const auto stored = stored_names_.find(name);
  const bool waits =
      claimed_strays_.contains(id) || (stored != stored_names_.end() && !stored->second.contains(id.topic));
  waited_for_strays_ = waited_for_strays_ || waits;
  return waits;
}

void PartitionTable::ReleaseStrays(bool are_set_aside) {
  const MutexLock lock(mutex_);
  claimed_strays_.clear();
  if (are_set_aside) stored_names_.clear();
  if (!std::exchange(waited_for_strays_, false)) return;
  UpdateAll();
  Schedule();
}

// ---- Removed replicas ----

bool PartitionTable::HasRemoved(const PartitionId& id) const {
  const MutexLock lock(mutex_);
  return removed_.contains(id);
}

bool PartitionTable::DeleteRemoved(const PartitionId& id, int32_t partition_epoch) {
  const MutexLock lock(mutex_);
  const std::optional<PartitionInfo> info = image_->FindPartition(id.topic, id.partition);
  if (closed_ || !info.has_value() || info->partition_epoch != partition_epoch || removed_.erase(id) == 0) return false;
  context_->journal->Remove({id.topic.value(), id.partition}, [](const absl::Status& /*status*/) {});
  return true;
}

// ---- Dormant partitions ----

bool PartitionTable::IsUsed(const TopicId& topic) const {
  const MutexLock lock(mutex_);
  const auto removed = removed_.lower_bound({topic, 0});
  return topics_.contains(topic) || stored_topics_.contains(topic) ||
         (removed != removed_.end() && removed->topic == topic);
}

// A partition normally stays dormant until a request needs it. But a replicated partition can't stay dormant if it has
// a log here. That log may be behind or ahead of the other replicas' logs.
bool PartitionTable::StaysDormant(const PartitionId& id, const PartitionInfo& info) const {
  if (!MayBeDormant(info.recovery) || removed_.contains(id)) return false;
  return info.replicas.size() == 1 || !stored_topics_.contains(id.topic) ||
         !context_->journal->Has({id.topic.value(), id.partition});
}

// After a start, the broker must not lead until the image shows the broker's new registration (rule K-R6 in
// docs/internals/rules.md). While the broker replays the metadata log, an old image may name it as the leader in an
// outdated leader epoch. The ISR may have grown since that image. If the broker acted as the leader, it could
// acknowledge writes that the newer ISR members lack.
//
// The partition's own log can't always reveal that an epoch is outdated. The log lists only the leader epochs in which
// the partition was open, and the partition may have been dormant in the newer epochs.
//
// A partition with only one replica normally needn't wait, because it can't have another leader. It waits only if it
// may have been reassigned while this broker was down, or after Replicas::AwaitRegistration.
bool PartitionTable::MustWaitToLead(const PartitionInfo& info) {
  const bool may_be_outdated = context_->awaits_registration || info.replicas.size() > 1 || image_->broker_count() > 1;
  const bool waits = !registered_ && info.leader == context_->options.self && may_be_outdated;
  waited_to_lead_ = waited_to_lead_ || waits;
  return waits;
}

void PartitionTable::CheckRegistration() {
  const BrokerInfo* self = image_->FindBroker(context_->options.self);
  if (registered_ || self == nullptr || self->epoch != epoch_) return;
  registered_ = true;
  check_all_settings_ = true;  // an older image may have supplied outdated segment limits
  if (!waited_to_lead_) return;
  UpdateAll();
  check_all_partitions_ = true;  // unreplicated partitions may also have waited, and UpdateAll skips them
}

void PartitionTable::UpdateAll() {
  MetadataDelta all;
  all.everything = true;
  affected_.Add(image_, image_, all);
}

bool PartitionTable::HasDormantIsrs() const {
  const MutexLock lock(mutex_);
  return dormant_isrs_.has_due();
}

std::vector<DormantIsrs::Entry> PartitionTable::TakeDormantIsrs(size_t checks) {
  const MutexLock lock(mutex_);
  return dormant_isrs_.Take(*image_, checks, [this](const PartitionId& id) {
    mutex_.AssertHeld();
    return PartitionOf(id) != nullptr;
  });
}

void PartitionTable::RepeatDormantIsr(const PartitionId& id, bool is_void) {
  const MutexLock lock(mutex_);
  dormant_isrs_.Repeat(id, is_void);
}

// ---- Metadata changes ----

void PartitionTable::OnMetadata(MetadataImagePtr image, const MetadataDelta& delta) {
  absl::flat_hash_map<std::string, std::shared_ptr<Topic>> former_names;
  {
    const MutexLock lock(mutex_);
    if (closed_) return;
    const MetadataImagePtr before = std::exchange(image_, std::move(image));
    if (delta.everything) {
      names_.swap(former_names);
      check_all_partitions_ = true;
      to_update_.insert(to_update_.end(), removed_.begin(), removed_.end());
    }
    std::vector<TopicId> deleted = delta.topics_transient;
    if (delta.everything) FindStoredLeftBehind(*before, &deleted);
    // Drop deleted topics from names_ at once, because a new topic may already use the same name.
    for (const MetadataDelta::Topic& gone : delta.topics_deleted) {
      // The deleted topic's logs must be removed. The table normally finds them through this broker's assignments in
      // the old image, but a stray has no assignment. Strays may exist until stored_names_ is cleared. So until then,
      // RemoveStoredOf searches the journal for the topic's logs.
      if (!stored_names_.empty()) {
        deleted.push_back(gone.id);
      } else if (stored_topics_.contains(gone.id)) {
        seen_deleted_.insert(gone.id);
      }
      to_update_.insert(to_update_.end(), removed_.lower_bound({gone.id, 0}),
                        removed_.upper_bound({gone.id, INT32_MAX}));
      const auto named = names_.find(gone.name);
      if (named != names_.end() && named->second->id == gone.id) names_.erase(named);
      // A request may have looked the topic up although it has no replica here. No update would then forget it.
      const auto known = topics_.find(gone.id);
      if (known != topics_.end() && known->second->open_count == 0) topics_.erase(known);
    }
    RemoveStoredOf(deleted);
    check_all_settings_ = check_all_settings_ || delta.everything;
    for (const MetadataDelta::Topic& created : delta.topics_created) {
      if (stored_topics_.contains(created.id)) to_set_.push_back(created.id);
    }
    affected_.Add(before, image_, delta);
    CheckRegistration();
    Schedule();
  }
  // Destroy the old map of names in the background: it may have a million entries.
  if (!former_names.empty()) context_->executor->Post([names = std::move(former_names)] {});
}

// Finds the stored partitions that a snapshot has taken from this broker, even if they are dormant. A snapshot comes
// without a list of changes, so the function compares image_ with `before`. It queues the reassigned partitions, and
// adds the deleted topics to `deleted`.
//
// A missing topic doesn't prove a deletion: a recovered or reformatted metadata log may never have had the topic. So
// both images must show the same registration of this process. They then share their history up to that registration,
// and every stored topic is older than it. Without this proof the logs stay, and the next search for strays finds them.
void PartitionTable::FindStoredLeftBehind(const MetadataImage& before, std::vector<TopicId>* deleted) {
  const NodeId self = context_->options.self;
  const BrokerInfo* was = before.FindBroker(self);
  const BrokerInfo* is = image_->FindBroker(self);
  if (!registered_ || was == nullptr || is == nullptr || was->epoch != is->epoch) return;
  const auto is_assigned = [self](const MetadataImage& image, const PartitionId& id) {
    const std::optional<PartitionInfo> info = image.FindPartition(id.topic, id.partition);
    return info.has_value() && info->HasReplica(self);
  };
  for (const auto& [topic, indexes] : stored_topics_) {
    if (!image_->FindTopic(topic).has_value()) {
      if (before.FindTopic(topic).has_value()) deleted->push_back(topic);
      continue;
    }
    for (const int32_t index : indexes) {
      if (!is_assigned(*image_, {topic, index}) && is_assigned(before, {topic, index})) {
        to_update_.push_back({topic, index});
      }
    }
  }
}

// Takes a list of deleted topics, and queues their stored partitions for removal.
//
// The function gets the partitions from the journal, not from an image, because a topic may appear in no image. Such a
// "transient" topic is both created and deleted by a single metadata update, for example during the replay at startup.
void PartitionTable::RemoveStoredOf(const std::vector<TopicId>& transient) {
  std::set<TopicId> stored;
  for (const TopicId& topic : transient) {
    if (stored_topics_.contains(topic) && seen_deleted_.insert(topic).second) stored.insert(topic);
  }
  if (stored.empty()) return;
  for (const journal::KnownPartition& known : context_->journal->Partitions()) {
    const TopicId topic(known.key.topic);
    if (stored.contains(topic)) to_update_.push_back({topic, known.key.partition});
  }
}

void PartitionTable::OnSettingsChanged() {
  const MutexLock lock(mutex_);
  check_all_settings_ = true;
  Schedule();
}

void PartitionTable::SetBrokerEpoch(BrokerEpoch epoch) {
  const MutexLock lock(mutex_);
  epoch_ = epoch;
  CheckRegistration();
  Schedule();
}

void PartitionTable::Close() {
  {
    const MutexLock lock(mutex_);
    closed_ = true;
  }
  for (const std::shared_ptr<Partition>& partition : Partitions()) partition->Close(wire::kNotLeaderOrFollower, false);
}

void PartitionTable::Schedule() {
  if (closed_ || std::exchange(scheduled_, true)) return;
  context_->executor->Post([self = shared_from_this()] { self->Work(); });
}

// ---- In the background ----

void PartitionTable::Work() {
  const InvariantWatch watch(context_.get(), "partition table");
  TakeAffected();
  const bool has_more = UpdateSome();
  ReportSegmentLimitsSet();
  if (context_->hooks.on_dormant_isrs && HasDormantIsrs()) context_->hooks.on_dormant_isrs();
  if (has_more) context_->executor->Post([self = shared_from_this()] { self->Work(); });
}

bool PartitionTable::UpdateSome() {
  for (int i = 0; i < kPartitionsPerSlice; ++i) {
    PartitionId id;
    TopicId topic;
    bool has_partition = false;
    {
      const MutexLock lock(mutex_);
      if (closed_ || (to_update_.empty() && to_set_.empty())) {
        if (closed_ || (affected_.empty() && !check_all_partitions_ && !check_all_settings_)) {
          scheduled_ = false;
          return false;
        }
        break;
      }
      has_partition = !to_update_.empty();
      if (has_partition) {
        id = to_update_.front();
        to_update_.pop_front();
      } else {
        topic = to_set_.front();
        to_set_.pop_front();
      }
    }
    if (has_partition) {
      Update(id);
    } else {
      UpdateSettings(topic);
      SetStoredSegmentLimits(topic);
    }
  }
  return true;
}

// Moves partitions from `affected_` to the queue to_update_. `affected_` holds the partitions that metadata changes
// have affected.
//
// The function keeps that queue short, so that an urgent update, such as a leader change, doesn't wait behind many
// others. The backlog stays in `affected_`, which returns the most urgent partitions first.
void PartitionTable::TakeAffected() {
  bool check_all_partitions = false;
  {
    const MutexLock lock(mutex_);
    check_all_partitions = std::exchange(check_all_partitions_, false);
    if (std::exchange(check_all_settings_, false)) {
      to_set_.clear();
      for (const auto& [id, topic] : topics_) to_set_.push_back(id);
      for (const auto& [id, indexes] : stored_topics_) {
        if (!topics_.contains(id)) to_set_.push_back(id);
      }
    }
    if (!check_all_partitions && to_update_.size() >= static_cast<size_t>(kPartitionsPerSlice)) return;
  }
  std::vector<PartitionId> found;
  if (check_all_partitions) {
    for (const std::shared_ptr<Partition>& partition : Partitions()) found.push_back(partition->id());
  }
  affected_.Take(kChecksPerSlice, &found);
  const MutexLock lock(mutex_);
  to_update_.insert(to_update_.end(), found.begin(), found.end());
}

// Brings the partition in line with the newest image, even if an older change queued this update.
void PartitionTable::Update(const PartitionId& id) {
  std::shared_ptr<Partition> partition;
  std::optional<PartitionInfo> info;
  std::vector<partition::Peer> peers;
  int32_t successor_epoch = 0;
  bool is_ours = false;
  {
    const MutexLock lock(mutex_);
    if (image_->KindOf(id.topic) != TopicKind::kRecords) return;
    partition = PartitionOf(id);
    info = image_->FindPartition(id.topic, id.partition);
    is_ours = info.has_value() && info->HasReplica(context_->options.self);
    if (is_ours) {
      if (MustWaitToLead(*info)) return;
      if (partition == nullptr && StaysDormant(id, *info)) {
        if (info->leader == context_->options.self && info->isr.size() < info->replicas.size()) dormant_isrs_.Add(id);
        return;
      }
      if (partition == nullptr) {
        const std::optional<TopicInfo> topic = image_->FindTopic(id.topic);
        if (!QUORATE_INVARIANT(topic.has_value(), "topic=", id.topic.ToString(), " partition=", id.partition)) return;
        partition = FindIn(TopicOf(*topic), id.partition).partition;
        if (partition == nullptr) return;  // ReleaseStrays will queue this partition again
      }
      peers = PeersOf(*info);
      successor_epoch = SuccessorEpochOf(*image_, id);
    }
  }
  // The eligible leader replicas (ELR) have left the ISR, but the controller may still elect them. That is safe only if
  // the high watermark doesn't advance while the ISR is smaller than min.insync.replicas.
  //
  // Suppose that min.insync.replicas has just been raised. A leader that still used the old value could commit records
  // that the ELR lack, and electing an ELR member would lose those records. So apply the topic's settings first.
  if (is_ours && !info->elr.empty()) UpdateSettings(id.topic);
  if (is_ours) return partition->Assign(*info, std::move(peers), successor_epoch);
  if (partition != nullptr) {
    partition->Close(info.has_value() ? wire::kNotLeaderOrFollower : wire::kUnknownTopicOrPartition, false);
  }
  const MutexLock lock(mutex_);
  // The replica may have been assigned back meanwhile, and opened by a request. Forgetting that open partition would
  // let a second one share its log.
  if (PartitionOf(id) != partition) return to_update_.push_back(id);
  Forget(id);
  info = image_->FindPartition(id.topic, id.partition);
  const journal::PartitionKey key{id.topic.value(), id.partition};
  const bool has_log = context_->journal->Has(key);
  // Every data directory has the partition's limits, but only one that removes a log forgets them by itself.
  if (!has_log || !info.has_value()) context_->journal->SetSegmentLimits(key, journal::SegmentLimits());
  if (!has_log) return;
  if (info.has_value()) {  // The replica was reassigned. If it is assigned back, Update runs again.
    removed_.insert(id);
    if (context_->hooks.on_removed) context_->hooks.on_removed(id);
    return;
  }
  // The topic was deleted. Topic ids aren't reused, so the log can go at once.
  removed_.erase(id);
  context_->journal->Remove(key, [](const absl::Status& /*status*/) {});
}

std::shared_ptr<Partition> PartitionTable::PartitionOf(const PartitionId& id) const {
  const auto topic = topics_.find(id.topic);
  const auto slot = static_cast<size_t>(id.partition);
  return topic != topics_.end() && slot < topic->second->partitions.size() ? topic->second->partitions[slot] : nullptr;
}

void PartitionTable::Forget(const PartitionId& id) {
  const auto found = topics_.find(id.topic);
  if (found == topics_.end()) return;
  Topic& topic = *found->second;
  const auto slot = static_cast<size_t>(id.partition);
  if (slot < topic.partitions.size() && std::exchange(topic.partitions[slot], nullptr) != nullptr) --topic.open_count;
  if (topic.open_count > 0) return;
  const auto named = names_.find(topic.name);
  if (named != names_.end() && named->second == found->second) names_.erase(named);
  topics_.erase(found);
}

void PartitionTable::UpdateSettings(const TopicId& id) {
  std::vector<std::shared_ptr<Partition>> partitions;
  partition::Settings now;
  {
    const MutexLock lock(mutex_);
    const auto found = topics_.find(id);
    const std::optional<TopicInfo> info = image_->FindTopic(id);
    if (found == topics_.end() || !info.has_value() || !settings_) return;
    now = settings_(*image_, *info);
    if (now == found->second->rules->settings) return;
    found->second->rules = TopicRules::Make(now, info->name);
    partitions = found->second->partitions;
  }
  for (const std::shared_ptr<Partition>& partition : partitions) {
    if (partition == nullptr) continue;
    context_->journal->SetSegmentLimits(partition->key(), LimitsOf(now, partition->id()));
    partition->SetMinInsyncReplicas(now.min_insync_replicas);
    partition->SetCompacted(now.compact);
    partition->SetThrottles(now);
  }
}

// Gives the journal the segment limits of the topic's stored partitions. The journal needs these limits even for a
// dormant partition, because it still writes and compacts that partition's segments.
void PartitionTable::SetStoredSegmentLimits(const TopicId& id) {
  const auto stored = stored_topics_.find(id);
  if (stored == stored_topics_.end()) return;
  const std::optional<partition::Settings> settings = SettingsIn(*image(), id);
  if (!settings.has_value()) return;
  for (const int32_t index : stored->second) {
    const journal::PartitionKey key{id.value(), index};
    if (context_->journal->Has(key)) context_->journal->SetSegmentLimits(key, LimitsOf(*settings, {id, index}));
  }
}

// Notifies the journal that all segment limits are set. The journal may then begin to write segments.
//
// The function does nothing until the broker has registered and has then read every topic's settings again. An image
// from before the registration may lack a topic or its latest settings.
void PartitionTable::ReportSegmentLimitsSet() {
  {
    const MutexLock lock(mutex_);
    if (!registered_ || check_all_settings_ || !to_set_.empty() || std::exchange(reported_limits_, true)) return;
  }
  context_->journal->OnSegmentLimitsSet();
}

}  // namespace quorate::broker
