#include "groups/committed_offsets.h"

#include <utility>

#include "base/invariant.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

// Whether the offset's topic was deleted, even if another topic now has its name.
bool IsOrphan(const std::optional<TopicInfo>& topic, const OffsetValue& offset) {
  return !topic.has_value() || (!offset.topic_id.is_zero() && TopicId(offset.topic_id) != topic->id);
}

// Clients from 2018 and earlier send a retention time with the commit.
int64_t ExpiresAt(int64_t now_ms, int64_t retention_ms) {
  return retention_ms < 0 || retention_ms > INT64_MAX - now_ms ? -1 : now_ms + retention_ms;
}

bool HasPartition(const std::optional<TopicInfo>& topic, int32_t index) {
  return topic.has_value() && index >= 0 && index < topic->partition_count;
}

}  // namespace

void CommittedOffsets::Put(const std::string& topic, int32_t partition, OffsetValue value) {
  const auto [offsets, is_new] = topics_.try_emplace(topic);
  if (is_new) known_.try_emplace(topic, TopicId(value.topic_id));
  if (offsets->second.insert_or_assign(partition, std::move(value)).second) ++size_;
}

bool CommittedOffsets::Has(absl::string_view topic, int32_t partition) const {
  const auto found = topics_.find(topic);
  return found != topics_.end() && found->second.contains(partition);
}

void CommittedOffsets::Erase(const std::string& topic, int32_t partition) {
  const auto found = topics_.find(topic);
  if (found == topics_.end()) return;
  const size_t erased = found->second.erase(partition);
  QUORATE_INVARIANT(size_ >= erased, "topic=", topic, " partition=", partition);
  size_ -= erased;
  if (found->second.empty()) topics_.erase(found);
}

// ---------------------------------------------------------------------------------------------------------- commit

wire::OffsetCommitResponse CommittedOffsets::Commit(Event* event, const Caller& caller, Group* group,
                                                    const wire::OffsetCommitRequest& request, size_t new_offsets_max) {
  struct Change {
    OffsetKey key;
    OffsetValue value;
  };
  const bool by_id = caller.version >= 10;
  const wire::ErrorCode refused = group->CheckCommit(event, caller, request);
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
          group->HadAlready(request, {known->id, partition.partition_index})) {
        error = wire::kNone;
      }
      if (!HasPartition(known, partition.partition_index)) {
        error = by_id && !known.has_value() ? wire::kUnknownTopicId : wire::kUnknownTopicOrPartition;
      } else if (error == wire::kNone && metadata.size() > static_cast<size_t>(event->options.metadata_bytes_max)) {
        error = wire::kOffsetMetadataTooLarge;
      } else if (error == wire::kNone && !Has(known->name, partition.partition_index) &&
                 ++new_offsets > new_offsets_max) {
        error = wire::kPolicyViolation;
        event->out.limit_reached = "quorate.coordinator.offsets.max";
      }
      reply.partitions.push_back({.partition_index = partition.partition_index, .error_code = error});
      if (error != wire::kNone) continue;
      changes.push_back({.key = {group->id(), std::string(known->name), partition.partition_index},
                         .value = {.offset = partition.committed_offset,
                                   .leader_epoch = partition.committed_leader_epoch,
                                   .metadata = metadata,
                                   .commit_ms = event->now.wall_ms,
                                   .expire_ms = expires,
                                   .topic_id = known->id.value()}});
      bytes += RecordBytes(group->id().size() + known->name.size() + 10, metadata.size() + 45);
    }
  }
  if (bytes > event->options.batch_bytes_max) {
    return std::get<wire::OffsetCommitResponse>(Refuse(request, caller.version, wire::kInvalidCommitOffsetSize));
  }
  for (Change& change : changes) {
    event->Append(EncodeOffsetKey(change.key), EncodeOffsetValue(change.value));
    Put(change.key.topic, change.key.partition, std::move(change.value));
  }
  return response;
}

// ----------------------------------------------------------------------------------------------------------- fetch

// A missing offset isn't an error (K-C34).
template <typename Partition>
Partition CommittedOffsets::FetchOne(const std::optional<TopicInfo>& topic, int32_t index) const {
  Partition response;
  response.partition_index = index;
  response.committed_offset = -1;
  response.metadata = "";
  if (!topic.has_value()) return response;
  const auto offsets = topics_.find(topic->name);
  if (offsets == topics_.end()) return response;
  const auto found = offsets->second.find(index);
  if (found == offsets->second.end() || IsOrphan(topic, found->second)) return response;
  response.committed_offset = found->second.offset;
  response.committed_leader_epoch = found->second.leader_epoch;
  response.metadata = found->second.metadata;
  return response;
}

template <typename Topic>
std::vector<Topic> CommittedOffsets::FetchAll(const Event& event) const {
  using Partition = typename decltype(Topic::partitions)::value_type;
  std::vector<Topic> all;
  for (const auto& [name, partitions] : topics_) {
    const std::optional<TopicInfo> topic = event.image->FindTopic(name);
    Topic response;
    response.name = name;
    if constexpr (requires { response.topic_id; }) response.topic_id = topic.has_value() ? topic->id.value() : Uuid();
    for (const auto& [index, offset] : partitions) {
      if (!IsOrphan(topic, offset)) response.partitions.push_back(FetchOne<Partition>(topic, index));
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
      response.topics = FetchAll<OffsetFetchResponse::Topic>(event);
      return response;
    }
    for (const auto& requested : *request.topics) {
      auto& topic = response.topics.emplace_back();
      topic.name = requested.name;
      const std::optional<TopicInfo> known = event.image->FindTopic(requested.name);
      for (const int32_t index : requested.partition_indexes) {
        topic.partitions.push_back(FetchOne<OffsetFetchResponse::Partition>(known, index));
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
      reply.topics = FetchAll<OffsetFetchResponse::Topics>(event);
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
        topic.partitions.push_back(FetchOne<OffsetFetchResponse::Partitions>(known, index));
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
      const auto offsets = topics_.find(topic.name);
      if (error != wire::kNone || offsets == topics_.end() || !offsets->second.contains(index)) continue;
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
      if (!drops(topic->first, known, offset->second)) {
        ++offset;
        continue;
      }
      if (event->appended_bytes >= event->RecordBytesMax()) return false;
      event->Append(EncodeOffsetKey({.group = group.id(), .topic = topic->first, .partition = offset->first}),
                    std::nullopt);
      offset = topic->second.erase(offset);
      --size_;
    }
    topic = topic->second.empty() ? topics_.erase(topic) : std::next(topic);
  }
  return true;
}

bool CommittedOffsets::DropAll(Event* event, const Group& group) {
  return Drop(event, group, [](const auto&...) { return true; });
}

bool CommittedOffsets::DropUnused(Event* event, const Group& group) {
  const int64_t now = event->now.wall_ms;
  const int64_t retention = absl::ToInt64Milliseconds(event->options.offsets_retention);
  return Drop(event, group, [&](const std::string& name, const std::optional<TopicInfo>& topic, const OffsetValue& o) {
    if (IsOrphan(topic, o)) return true;
    const std::optional<int64_t> unused = group.UnusedSince(name, o.commit_ms);
    if (!unused.has_value()) return false;
    return o.expire_ms >= 0 ? o.expire_ms <= now : now - *unused >= retention;
  });
}

}  // namespace quorate::groups
