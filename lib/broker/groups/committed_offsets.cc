#include "broker/groups/committed_offsets.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

// Returns true if the offset belongs to a deleted topic, even if a new topic with the same name exists.
bool IsOrphan(const std::optional<TopicInfo>& topic, const OffsetValue& offset) {
  return !topic.has_value() || (!offset.topic_id.is_zero() && TopicId(offset.topic_id) != topic->id);
}

// Returns the time at which an offset expires, or -1 if the broker's default retention applies. Only OffsetCommit
// versions up to 4 carry their own `retention_ms`.
int64_t ExpiresAt(int64_t now_ms, int64_t retention_ms) {
  return retention_ms < 0 || retention_ms > INT64_MAX - now_ms ? -1 : now_ms + retention_ms;
}

bool HasPartition(const std::optional<TopicInfo>& topic, int32_t index) {
  return topic.has_value() && index >= 0 && index < topic->partition_count;
}

size_t OffsetBytes(absl::string_view topic, absl::string_view metadata) {
  return kOffsetOverheadBytes + topic.size() + metadata.size();
}

constexpr int16_t kTxnCommitVersionWithTopicIds = 6;
// A group validates the sender of a TxnOffsetCommit as if the request were an OffsetCommit of this version.
constexpr int16_t kCommitVersionForTransactions = 9;

wire::OffsetCommitRequest AsPlainCommit(const wire::TxnOffsetCommitRequest& request) {
  wire::OffsetCommitRequest plain;
  plain.generation_id_or_member_epoch = request.generation_id_or_member_epoch;
  plain.member_id = request.member_id;
  plain.group_instance_id = request.group_instance_id;
  for (const auto& topic : request.topics) {
    plain.topics.push_back({topic.name, topic.topic_id, {}});
    for (const auto& [index, offset, leader_epoch, metadata] : topic.partitions) {
      plain.topics.back().partitions.push_back({index, offset, leader_epoch, metadata});
    }
  }
  return plain;
}

}  // namespace

void CommittedOffsets::Put(const std::string& topic, int32_t partition, OffsetValue value) {
  ErasePending(topic, partition);
  PutCommitted(topic, partition, std::move(value));
}

void CommittedOffsets::PutCommitted(const std::string& topic, int32_t partition, OffsetValue value) {
  const auto [offsets, is_new] = topics_.try_emplace(topic);
  if (is_new) known_.try_emplace(topic, TopicId(value.topic_id));
  const auto [offset, is_first] = offsets->second.try_emplace(partition);
  if (is_first) ++size_;
  bytes_ = bytes_ + OffsetBytes(topic, value.metadata) - (is_first ? 0 : OffsetBytes(topic, offset->second.metadata));
  // Assigning short metadata would keep the buffer of the old metadata.
  std::string().swap(offset->second.metadata);
  offset->second = std::move(value);
}

void CommittedOffsets::ErasePending(const std::string& topic, int32_t partition) {
  if (pending_.empty()) return;
  const auto found = pending_.find({topic, partition});
  if (found == pending_.end()) return;
  for (const Pending& commit : found->second) bytes_ -= OffsetBytes(topic, commit.value.metadata);
  pending_.erase(found);
}

// A partition's first pending offset counts as a replacement, so that transactional applications keep running at the
// limit. That of a further producer doesn't, because their number has no bound.
size_t CommittedOffsets::ReplacedBytes(absl::string_view topic, int32_t partition, int64_t producer_id) const {
  if (producer_id >= 0 && IsPending(topic, partition)) {
    const std::vector<Pending>& commits = pending_.at({std::string(topic), partition});
    const auto own = std::ranges::find(commits, producer_id, &Pending::producer_id);
    return own == commits.end() ? 0 : OffsetBytes(topic, own->value.metadata);
  }
  const auto offsets = topics_.find(topic);
  if (offsets == topics_.end()) return 0;
  const auto found = offsets->second.find(partition);
  return found == offsets->second.end() ? 0 : OffsetBytes(topic, found->second.metadata);
}

bool CommittedOffsets::Has(absl::string_view topic, int32_t partition) const {
  const auto found = topics_.find(topic);
  return (found != topics_.end() && found->second.contains(partition)) || IsPending(topic, partition);
}

bool CommittedOffsets::IsPending(absl::string_view topic, int32_t partition) const {
  return !pending_.empty() && pending_.contains({std::string(topic), partition});
}

void CommittedOffsets::PutPending(int64_t producer_id, const std::string& topic, int32_t partition, OffsetValue value) {
  std::vector<Pending>& commits = pending_[{topic, partition}];
  if (const auto own = std::ranges::find(commits, producer_id, &Pending::producer_id); own != commits.end()) {
    bytes_ -= OffsetBytes(topic, own->value.metadata);
    commits.erase(own);
  }
  bytes_ += OffsetBytes(topic, value.metadata);
  commits.push_back({producer_id, std::move(value)});
}

void CommittedOffsets::EndTransaction(int64_t producer_id, bool commit) {
  for (auto at = pending_.begin(); at != pending_.end();) {
    std::vector<Pending>& commits = at->second;
    const auto ended = std::ranges::find(commits, producer_id, &Pending::producer_id);
    if (ended != commits.end()) {
      const auto first = commit ? commits.begin() : ended;
      for (auto gone = first; gone <= ended; ++gone) bytes_ -= OffsetBytes(at->first.first, gone->value.metadata);
      if (commit) PutCommitted(at->first.first, at->first.second, std::move(ended->value));
      commits.erase(first, std::next(ended));
    }
    at = commits.empty() ? pending_.erase(at) : std::next(at);
  }
}

void CommittedOffsets::Erase(const std::string& topic, int32_t partition) {
  ErasePending(topic, partition);
  const auto found = topics_.find(topic);
  if (found == topics_.end()) return;
  if (const auto offset = found->second.find(partition); offset != found->second.end()) {
    bytes_ -= OffsetBytes(topic, offset->second.metadata);
  }
  const size_t erased = found->second.erase(partition);
  QUORATE_INVARIANT(size_ >= erased, "topic=", topic, " partition=", partition);
  size_ -= erased;
  if (found->second.empty()) topics_.erase(found);
}

// ---------------------------------------------------------------------------------------------------------- commit

wire::OffsetCommitResponse CommittedOffsets::Commit(Event* event, const Caller& caller, Group* group,
                                                    const wire::OffsetCommitRequest& request, OffsetRoom room) {
  const wire::ErrorCode refused = group->CheckCommit(event, caller, request);
  return Write(event, *group, request, caller.version >= 10, refused, -1, room);
}

// Handles TxnOffsetCommit. The offsets stay pending until the transaction's marker arrives (K-T8).
wire::TxnOffsetCommitResponse CommittedOffsets::CommitPending(Event* event, const Caller& caller, Group* group,
                                                              const wire::TxnOffsetCommitRequest& request,
                                                              OffsetRoom room) {
  const wire::OffsetCommitRequest plain = AsPlainCommit(request);
  const bool is_newest = caller.version >= kTxnCommitVersionWithTopicIds;
  wire::ErrorCode refused = wire::kNone;
  // Check the group membership only if the request carries a member's id or epoch. If the request carries neither, only
  // the transactional id can fence the producer.
  if (plain.generation_id_or_member_epoch >= 0 || !plain.member_id.empty() || plain.group_instance_id.has_value()) {
    refused = group->CheckCommit(event, {kCommitVersionForTransactions, caller.client_id, caller.host}, plain);
  }
  // Accept a transactional commit during a rebalance. This is safe even if the partition moves to another member. The
  // new owner sets require_stable in its OffsetFetch request, so it gets no offset until this transaction has ended.
  if (refused == wire::kRebalanceInProgress) refused = wire::kNone;
  if (refused == wire::kGroupIdNotFound && !empty()) refused = wire::kUnknownMemberId;
  const wire::OffsetCommitResponse written = Write(event, *group, plain, is_newest, refused, request.producer_id, room);
  event->out.producer = {request.producer_id, request.producer_epoch};
  wire::TxnOffsetCommitResponse response;
  for (const auto& topic : written.topics) {
    response.topics.push_back({topic.name, topic.topic_id, {}});
    for (const auto& [index, error] : topic.partitions) {
      const bool is_new_error = error == wire::kStaleMemberEpoch || error == wire::kGroupIdNotFound;
      response.topics.back().partitions.push_back(
          {index, is_new_error && !is_newest ? wire::kIllegalGeneration : error});
    }
  }
  return response;
}

int32_t CommittedOffsets::StoredLossyEpoch(absl::string_view topic, int32_t partition) const {
  const auto offsets = topics_.find(topic);
  if (offsets == topics_.end()) return -1;
  const auto found = offsets->second.find(partition);
  return found == offsets->second.end() ? -1 : found->second.lossy_epoch;
}

Offset CommittedOffsets::UnnoticedElection(const MetadataImage& image, const wire::OffsetCommitRequest& request,
                                           bool by_id) const {
  Offset last = kNoOffset;
  for (const auto& topic : request.topics) {
    const std::optional<TopicInfo> known =
        by_id ? image.FindTopic(TopicId(topic.topic_id)) : image.FindTopic(topic.name);
    if (!known.has_value()) continue;
    for (const auto& partition : topic.partitions) {
      const PartitionId id{known->id, partition.partition_index};
      const int32_t lossy_epoch = partition.committed_leader_epoch < 0 ? image.LastLossyEpoch(id) : -1;
      if (lossy_epoch >= 0 && lossy_epoch > StoredLossyEpoch(known->name, id.partition))
        last = std::max(last, image.LastLossyElectionAt(id));
    }
  }
  return last;
}

wire::OffsetCommitResponse CommittedOffsets::Write(Event* event, Group& group, const wire::OffsetCommitRequest& request,
                                                   bool by_id, wire::ErrorCode refused, int64_t producer_id,
                                                   OffsetRoom room) {
  struct Change {
    OffsetKey key;
    OffsetValue value;
  };
  if (refused == wire::kNone) {
    const Offset election = UnnoticedElection(*event->image, request, by_id);
    if (election != kNoOffset && group.FenceIfOlderThan(request.member_id, election))
      refused = wire::kIllegalGeneration;
  }
  const int64_t expires = ExpiresAt(event->now.wall_ms, request.retention_time_ms);
  std::vector<Change> changes;
  size_t bytes = 0;
  size_t new_offsets = 0;
  wire::OffsetCommitResponse response;
  for (const auto& topic : request.topics) {
    const std::optional<TopicInfo> known =
        by_id ? event->image->FindTopic(TopicId(topic.topic_id)) : event->image->FindTopic(topic.name);
    auto& reply = response.topics.emplace_back();
    reply.name = topic.name;
    reply.topic_id = topic.topic_id;
    for (const auto& partition : topic.partitions) {
      const std::string metadata = partition.committed_metadata.value_or("");
      wire::ErrorCode error = refused;
      if (error == wire::kStaleMemberEpoch && known.has_value() &&
          group.HasOwnedSinceEpoch(request, {known->id, partition.partition_index})) {
        error = wire::kNone;
      }
      if (!HasPartition(known, partition.partition_index)) {
        error = by_id && !known.has_value() ? wire::kUnknownTopicId : wire::kUnknownTopicOrPartition;
      } else if (error == wire::kNone && metadata.size() > static_cast<size_t>(event->options.metadata_bytes_max)) {
        error = wire::kOffsetMetadataTooLarge;
      } else if (error == wire::kNone && !Has(known->name, partition.partition_index) && ++new_offsets > room.offsets) {
        error = wire::kPolicyViolation;
        event->out.limit_reached = "quorate.coordinator.offsets.max";
      } else if (error == wire::kNone) {
        const size_t needed = OffsetBytes(known->name, metadata);
        const size_t growth =
            needed - std::min(needed, ReplacedBytes(known->name, partition.partition_index, producer_id));
        if (growth <= room.bytes) {
          room.bytes -= growth;
        } else {
          error = wire::kPolicyViolation;
          event->out.limit_reached = kStateBytesLimit;
        }
      }
      reply.partitions.push_back({.partition_index = partition.partition_index, .error_code = error});
      if (error != wire::kNone) continue;
      int32_t lossy_epoch = event->image->LastLossyEpoch({known->id, partition.partition_index});
      // A consumer may commit after an election what it has read before, as when it closes.
      if (partition.committed_leader_epoch >= 0) lossy_epoch = std::min(lossy_epoch, partition.committed_leader_epoch);
      changes.push_back({.key = {group.id(), std::string(known->name), partition.partition_index},
                         .value = {.offset = partition.committed_offset,
                                   .leader_epoch = partition.committed_leader_epoch,
                                   .metadata = metadata,
                                   .commit_ms = event->now.wall_ms,
                                   .expire_ms = expires,
                                   .topic_id = known->id.value(),
                                   .lossy_epoch = lossy_epoch}});
      bytes += RecordBytes(group.id().size() + known->name.size() + 10, metadata.size() + (lossy_epoch < 0 ? 45 : 65));
    }
  }
  if (bytes > event->options.batch_bytes_max) {
    return std::get<wire::OffsetCommitResponse>(Refuse(request, 0, wire::kInvalidCommitOffsetSize));
  }
  for (Change& change : changes) {
    event->Append(EncodeOffsetKey(change.key), EncodeOffsetValue(change.value));
    if (producer_id < 0) {
      Put(change.key.topic, change.key.partition, std::move(change.value));
    } else {
      PutPending(producer_id, change.key.topic, change.key.partition, std::move(change.value));
    }
  }
  return response;
}

// ----------------------------------------------------------------------------------------------------------- fetch

// A missing offset isn't an error (K-C34).
template <typename Partition>
Partition CommittedOffsets::FetchOne(const MetadataImage& image, const std::optional<TopicInfo>& topic, int32_t index,
                                     bool require_stable) const {
  Partition response;
  response.partition_index = index;
  response.committed_offset = -1;
  response.committed_leader_epoch = -1;
  response.metadata = "";
  if (!topic.has_value()) return response;
  if (require_stable && IsPending(topic->name, index)) {
    response.error_code = wire::kUnstableOffsetCommit;
    return response;
  }
  const auto offsets = topics_.find(topic->name);
  if (offsets == topics_.end()) return response;
  const auto found = offsets->second.find(index);
  if (found == offsets->second.end() || IsOrphan(topic, found->second)) return response;
  const OffsetValue& stored = found->second;
  response.committed_offset = image.OffsetAfterLosses({topic->id, index}, stored.lossy_epoch, stored.offset);
  if (response.committed_offset == stored.offset) response.committed_leader_epoch = stored.leader_epoch;
  response.metadata = stored.metadata;
  return response;
}

template <typename Topic>
std::vector<Topic> CommittedOffsets::FetchAll(const Event& event, bool require_stable) const {
  using Partition = typename decltype(Topic::partitions)::value_type;
  std::vector<Topic> all;
  for (const auto& [name, partitions] : topics_) {
    const std::optional<TopicInfo> topic = event.image->FindTopic(name);
    Topic response;
    response.name = name;
    if constexpr (requires { response.topic_id; }) response.topic_id = topic.has_value() ? topic->id.value() : Uuid();
    for (const auto& [index, offset] : partitions) {
      if (!IsOrphan(topic, offset))
        response.partitions.push_back(FetchOne<Partition>(*event.image, topic, index, require_stable));
    }
    if (!response.partitions.empty()) all.push_back(std::move(response));
  }
  return all;
}

wire::OffsetFetchResponse CommittedOffsets::Fetch(const Event& event, const Caller& caller, const Group& group,
                                                  const wire::OffsetFetchRequest& request) const {
  using wire::OffsetFetchResponse;
  OffsetFetchResponse response;
  if (caller.version < 8) {
    if (!request.topics.has_value()) {
      response.topics = FetchAll<OffsetFetchResponse::Topic>(event, request.require_stable);
      return response;
    }
    for (const auto& requested : *request.topics) {
      auto& topic = response.topics.emplace_back();
      topic.name = requested.name;
      const std::optional<TopicInfo> known = event.image->FindTopic(requested.name);
      for (const int32_t index : requested.partition_indexes) {
        topic.partitions.push_back(
            FetchOne<OffsetFetchResponse::Partition>(*event.image, known, index, request.require_stable));
      }
    }
    return response;
  }
  for (const auto& requested_group : request.groups) {
    auto& reply = response.groups.emplace_back();
    reply.group_id = requested_group.group_id;
    reply.error_code = group.CheckFetch(requested_group);
    if (reply.error_code != wire::kNone) continue;
    if (!requested_group.topics.has_value()) {
      reply.topics = FetchAll<OffsetFetchResponse::Topics>(event, request.require_stable);
      continue;
    }
    const bool by_id = caller.version >= 10;
    for (const auto& requested : *requested_group.topics) {
      auto& topic = reply.topics.emplace_back();
      topic.name = requested.name;
      topic.topic_id = requested.topic_id;
      const std::optional<TopicInfo> known =
          by_id ? event.image->FindTopic(TopicId(requested.topic_id)) : event.image->FindTopic(requested.name);
      for (const int32_t index : requested.partition_indexes) {
        topic.partitions.push_back(
            FetchOne<OffsetFetchResponse::Partitions>(*event.image, known, index, request.require_stable));
        if (by_id && !known.has_value()) topic.partitions.back().error_code = wire::kUnknownTopicId;
      }
    }
  }
  return response;
}

// ------------------------------------------------------------------------------------------------------------- end

wire::OffsetDeleteResponse CommittedOffsets::Delete(Event* event, const Group& group,
                                                    const wire::OffsetDeleteRequest& request) {
  wire::OffsetDeleteResponse response;
  std::vector<OffsetKey> gone;
  size_t bytes = 0;
  for (const auto& topic : request.topics) {
    const wire::ErrorCode refused = group.CheckDelete(topic.name);
    if (refused == wire::kNonEmptyGroup) {
      response.topics.clear();
      response.error_code = refused;
      return response;
    }
    const std::optional<TopicInfo> known = event->image->FindTopic(topic.name);
    auto& reply = response.topics.emplace_back();
    reply.name = topic.name;
    for (const auto& partition : topic.partitions) {
      const int32_t index = partition.partition_index;
      const wire::ErrorCode error = HasPartition(known, index) ? refused : wire::kUnknownTopicOrPartition;
      reply.partitions.push_back({.partition_index = index, .error_code = error});
      if (error != wire::kNone || !Has(topic.name, index)) continue;
      gone.push_back({.group = group.id(), .topic = topic.name, .partition = index});
      bytes += RecordBytes(group.id().size() + topic.name.size() + 10, 0);
    }
  }
  if (bytes > event->options.batch_bytes_max) {
    response.topics.clear();
    response.error_code = wire::kMessageTooLarge;
    return response;
  }
  for (const OffsetKey& key : gone) {
    event->Append(EncodeOffsetKey(key), std::nullopt);
    Erase(key.topic, key.partition);
  }
  return response;
}

template <typename Drops>
bool CommittedOffsets::Drop(Event* event, const Group& group, Drops drops) {
  for (auto topic = topics_.begin(); topic != topics_.end();) {
    const std::optional<TopicInfo> known = event->image->FindTopic(topic->first);
    for (auto offset = topic->second.begin(); offset != topic->second.end();) {
      // Skip the partition if an open transaction has a pending offset for it. A tombstone would delete the pending
      // offset along with the committed offset.
      if (IsPending(topic->first, offset->first) || !drops(topic->first, known, offset->second)) {
        ++offset;
        continue;
      }
      if (event->appended_bytes >= event->RecordBytesMax()) return false;
      event->Append(EncodeOffsetKey({.group = group.id(), .topic = topic->first, .partition = offset->first}),
                    std::nullopt);
      bytes_ -= OffsetBytes(topic->first, offset->second.metadata);
      offset = topic->second.erase(offset);
      --size_;
    }
    topic = topic->second.empty() ? topics_.erase(topic) : std::next(topic);
  }
  return true;
}

bool CommittedOffsets::DropAll(Event* event, const Group& group) {
  while (!pending_.empty()) {
    if (event->appended_bytes >= event->RecordBytesMax()) return false;
    const auto [topic, partition] = pending_.begin()->first;
    event->Append(EncodeOffsetKey({.group = group.id(), .topic = topic, .partition = partition}), std::nullopt);
    Erase(topic, partition);
  }
  return Drop(event, group, [](const auto&...) { return true; });
}

bool CommittedOffsets::DropUnused(Event* event, const Group& group) {
  const int64_t now = event->now.expiry_ms();
  const int64_t retention = absl::ToInt64Milliseconds(event->options.offsets_retention);
  return Drop(event, group, [&](const std::string& name, const std::optional<TopicInfo>& topic, const OffsetValue& o) {
    if (IsOrphan(topic, o)) return true;
    const std::optional<int64_t> unused = group.UnusedSince(name, o.commit_ms);
    if (!unused.has_value()) return false;
    return o.expire_ms >= 0 ? o.expire_ms <= now : now - *unused >= retention;
  });
}

}  // namespace quorate::groups
