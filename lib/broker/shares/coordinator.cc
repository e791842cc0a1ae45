#include "broker/shares/coordinator.h"

#include <algorithm>
#include <set>

#include "wire/errors.h"

namespace quorate::shares {
namespace {

constexpr size_t kStateOverheadBytes = 192;
constexpr size_t kStatesPerSweep = 20'000;
constexpr absl::Duration kSweepPause = absl::Milliseconds(5);

size_t BytesOf(const Record& record) { return record.key.size() + (record.value ? record.value->size() : 0); }

bool IsLater(int32_t sequence, int32_t than) {
  return static_cast<int32_t>(static_cast<uint32_t>(sequence) - static_cast<uint32_t>(than)) > 0;
}

bool IsWellFormed(const wire::ShareState& state) {
  int64_t next = state.start_offset;
  for (const wire::ShareStateBatch& batch : state.batches) {
    if (batch.first_offset < next || batch.last_offset < batch.first_offset || batch.last_offset == INT64_MAX)
      return false;
    next = batch.last_offset + 1;
  }
  return state.start_offset >= 0 && std::ssize(state.batches) <= kWindowMax + 1;
}

}  // namespace

size_t StateBytes(const wire::ShareState& state) {
  return kStateOverheadBytes + state.batches.size() * sizeof(wire::ShareStateBatch);
}

const wire::ShareState* Coordinator::Find(const StateKey& key) const {
  const auto group = groups_.find(key.group);
  if (group == groups_.end()) return nullptr;
  const auto state = group->second.find(key.id);
  return state == group->second.end() ? nullptr : &state->second;
}

// All of a group's states in one topic have the same count. The topic must exist.
int32_t Coordinator::FirstPartitionCount(const StateKey& key) const {
  if (const auto group = groups_.find(key.group); group != groups_.end()) {
    const auto first = group->second.lower_bound({key.id.topic, 0});
    if (first != group->second.end() && first->first.topic == key.id.topic) return first->second.first_partition_count;
  }
  return image_->FindTopic(key.id.topic)->partition_count;
}

void Coordinator::Put(const StateKey& key, wire::ShareState state) {
  const auto [group, is_new_group] = groups_.try_emplace(key.group);
  if (is_new_group) state_bytes_ += kStateOverheadBytes + key.group.size();
  const auto [stored, is_new] = group->second.try_emplace(key.id);
  state_bytes_ = state_bytes_ + StateBytes(state) - (is_new ? 0 : StateBytes(stored->second));
  stored->second = std::move(state);
}

void Coordinator::Erase(const StateKey& key) {
  const wire::ShareState* const state = Find(key);
  if (state == nullptr) return;
  state_bytes_ -= StateBytes(*state);
  const auto group = groups_.find(key.group);
  group->second.erase(key.id);
  if (!group->second.empty()) return;
  state_bytes_ -= kStateOverheadBytes + key.group.size();
  groups_.erase(group);
}

absl::Status Coordinator::Replay(absl::string_view key, std::optional<absl::string_view> value) {
  const absl::StatusOr<StateKey> decoded = DecodeStateKey(key);
  if (!decoded.ok()) return decoded.status();
  if (!value.has_value()) {
    Erase(*decoded);
    return absl::OkStatus();
  }
  absl::StatusOr<wire::ShareState> state = DecodeStateValue(*value);
  if (!state.ok()) return state.status();
  if (!state->batches.empty() && !IsWellFormed(*state))
    return absl::DataLossError("__share_group_state: a record's batches are out of order");
  Put(*decoded, *std::move(state));
  return absl::OkStatus();
}

void Coordinator::Handle(Now now, const Caller& /*caller*/, uint64_t token, const wire::ShareGroupStateRequest& request,
                         Effects* out) {
  wire::ShareGroupStateResponse response;
  const auto operation = Operation{request.operation};
  if (request.group_id.empty() || request.group_id.size() > INT16_MAX) {
    response.error_code = wire::kInvalidGroupId;
  } else if (operation == Operation::kWrite) {
    size_t bytes = 0;
    for (size_t i = 0; i < request.partitions.size() && bytes < kWriteBytesMax; ++i) {
      response.partitions.push_back(Write(now, request.group_id, request.partitions[i], out));
      if (response.partitions.back().error_code == wire::kNone) bytes += BytesOf(out->append.back());
    }
  } else if (operation == Operation::kDelete) {
    Delete(request, &response, out);
  } else if (operation != Operation::kDescribe) {
    response.error_code = wire::kInvalidRequest;
  } else if (const auto group = groups_.find(request.group_id); group != groups_.end()) {
    for (const auto& [id, state] : group->second) {
      response.summary.push_back(
          {id.topic.value(), id.partition, state.leader_epoch, state.start_offset, FinishedCount(state)});
    }
  }
  out->responses.push_back({token, std::move(response), operation == Operation::kDelete && out->append.empty()});
}

wire::ShareState Coordinator::Write(Now now, const std::string& group, const wire::ShareState& requested,
                                    Effects* out) {
  const StateKey key{group, {TopicId(requested.topic_id), requested.partition}};
  const auto result = [&](wire::ErrorCode error, wire::ShareState state = {}) {
    state.topic_id = requested.topic_id;
    state.partition = requested.partition;
    state.error_code = error;
    return state;
  };
  if (!image_->FindPartition(key.id.topic, key.id.partition).has_value()) return result(wire::kUnknownTopicOrPartition);
  const wire::ShareState* const stored = Find(key);
  const auto action = Action{requested.action};
  wire::ShareState next;
  if (action == Action::kStore) {
    if (!IsWellFormed(requested)) return result(wire::kInvalidRequest);
    if (stored == nullptr || stored->owner != requested.owner) return result(wire::kFencedStateEpoch);
    // A request that its sender has given up may arrive after its retry.
    if (!IsLater(requested.sequence, stored->sequence)) return result(wire::kFencedStateEpoch);
    next = requested;
  } else if (action == Action::kLoad) {
    if (stored != nullptr) next = *stored;
  } else if (action == Action::kReset && requested.start_offset >= 0) {
    next.leader_epoch = requested.leader_epoch;
    next.start_offset = requested.start_offset;
  } else {
    return result(wire::kInvalidRequest);
  }
  next.first_partition_count = FirstPartitionCount(key);
  // As in Kafka, a partition that was added to a topic in use is read from its start.
  if (next.start_offset < 0 && key.id.partition >= next.first_partition_count) next.start_offset = 0;
  if (action != Action::kStore) {
    next.owner = stored == nullptr ? requested.owner : NextNumber(stored->owner);
    next.sequence = 0;
  }
  if (stored == nullptr && state_bytes_ + 2 * kStateOverheadBytes + group.size() > state_bytes_max_) {
    out->bytes_limit_reached = true;
    return result(wire::kPolicyViolation);
  }
  out->append.push_back({EncodeStateKey(key), EncodeStateValue(next, now.wall_ms)});
  wire::ShareState returned = action == Action::kLoad ? next : wire::ShareState();
  Put(key, std::move(next));
  return result(wire::kNone, std::move(returned));
}

void Coordinator::Delete(const wire::ShareGroupStateRequest& request, wire::ShareGroupStateResponse* response,
                         Effects* out) {
  const auto group = groups_.find(request.group_id);
  if (group == groups_.end()) return;
  const std::set<Uuid> topics(request.topics.begin(), request.topics.end());
  size_t bytes = 0;
  for (auto at = group->second.begin(); at != group->second.end() && bytes < kWriteBytesMax; ++at) {
    if (!topics.empty() && !topics.contains(at->first.topic.value())) continue;
    wire::ShareState& deleted = response->partitions.emplace_back();
    deleted.topic_id = at->first.topic.value();
    deleted.partition = at->first.partition;
    out->append.push_back({EncodeStateKey({request.group_id, at->first}), std::nullopt});
    bytes += BytesOf(out->append.back());
  }
  for (const wire::ShareState& deleted : response->partitions)
    Erase({request.group_id, {TopicId(deleted.topic_id), deleted.partition}});
}

void Coordinator::OnMetadata(Now now, MetadataImagePtr image, Effects* /*out*/) {
  image_ = std::move(image);
  sweep_from_.clear();
  next_sweep_ = now.time;
}

void Coordinator::OnTime(Now now, Effects* out) {
  if (now.time < next_sweep_) return;
  std::vector<StateKey> gone;
  size_t scanned = 0;
  size_t bytes = 0;
  auto group = groups_.lower_bound(sweep_from_);
  for (; group != groups_.end() && scanned < kStatesPerSweep; ++group) {
    for (auto at = group->second.begin(); at != group->second.end() && bytes < kWriteBytesMax; ++at, ++scanned) {
      if (image_->FindTopic(at->first.topic).has_value()) continue;
      gone.push_back({group->first, at->first});
      out->append.push_back({EncodeStateKey(gone.back()), std::nullopt});
      bytes += BytesOf(out->append.back());
    }
    if (bytes >= kWriteBytesMax) break;
  }
  sweep_from_ = group == groups_.end() ? "" : group->first;
  next_sweep_ = group == groups_.end() ? Instant::Infinite() : now.time + kSweepPause;
  for (const StateKey& key : gone) Erase(key);
}

}  // namespace quorate::shares
