
#include "broker/groups/coordinator.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/overloaded.h"
#include "base/simulation.h"
#include "broker/groups/classic/classic_group.h"
#include "broker/groups/classic/classic_protocol.h"
#include "broker/groups/committed_offsets.h"
#include "broker/groups/consumer/consumer_group.h"
#include "broker/groups/consumer/consumer_heartbeat.h"
#include "broker/groups/group.h"
#include "broker/groups/hosted_members.h"
#include "broker/groups/records.h"
#include "broker/groups/share/share_group.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

// Validates the group id. JoinGroup, SyncGroup, Heartbeat and LeaveGroup need a non-empty id. Other requests may have
// an empty id. Old consumers send an empty id if they don't join a group (K-C33).
wire::ErrorCode CheckName(const std::string& id, const Request& request) {
  const bool joins = std::holds_alternative<wire::JoinGroupRequest>(request) ||
                     std::holds_alternative<wire::SyncGroupRequest>(request) ||
                     std::holds_alternative<wire::HeartbeatRequest>(request) ||
                     std::holds_alternative<wire::LeaveGroupRequest>(request);
  return id.size() > kRecordTextMax || (joins && id.empty()) ? wire::kInvalidGroupId : wire::kNone;
}

// Called if the request's group doesn't exist. For a describe or delete request, returns the response. For any other
// request, returns nullopt, and GroupTable creates a temporary empty group to handle the request.
std::optional<Response> ResponseForUnknown(const std::string& id, int16_t version, const Request& request) {
  if (std::holds_alternative<wire::DescribeGroupsRequest>(request)) return DescribeDeadGroup(id, version, "not found");
  const bool needs_group = std::holds_alternative<wire::ConsumerGroupDescribeRequest>(request) ||
                           std::holds_alternative<wire::OffsetDeleteRequest>(request) ||
                           std::holds_alternative<wire::DeleteGroupsRequest>(request);
  if (!needs_group) return std::nullopt;
  return Refuse(request, version, wire::kGroupIdNotFound, absl::StrCat("Group ", id, " not found."));
}

bool Passes(const std::vector<std::string>& filter, const std::string& value) {
  return filter.empty() || std::any_of(filter.begin(), filter.end(),
                                       [&](const std::string& f) { return absl::EqualsIgnoreCase(f, value); });
}

// GroupTable::Sweep removes expired offsets and groups in short steps, called slices. This is the delay between two
// slices. It leaves the coordinator time to handle requests.
constexpr absl::Duration kBackoff = absl::Milliseconds(5);
// The number of offsets that one slice checks. Checking them takes a few milliseconds.
constexpr size_t kOffsetsPerSlice = 20'000;
// An empty group is kept for at least min(kEmptyMin, offsets_check_interval), so that admin tools can see it in the
// state Empty.
constexpr absl::Duration kEmptyMin = absl::Minutes(1);

bool IsExpiredGroup(const Event& event, const Group& group) {
  if (group.has_members() || group.busy()) return false;
  const int64_t empty_since = group.UnusedSince("", 0).value_or(INT64_MAX);
  const absl::Duration least = std::min(kEmptyMin, event.options.offsets_check_interval);
  return empty_since <= event.now.expiry_ms() - absl::ToInt64Milliseconds(least);
}

bool HasConsumerMember(const Group& group, const std::string& member_id) {
  return group.kind() == GroupKind::kConsumer && group.HasMember(member_id);
}

// The id counts twice, because it is also the group's key.
size_t GroupBytes(const std::string& id) { return kGroupOverheadBytes + 2 * id.size(); }

// Estimates the memory of the subscription or the assignments in `request`.
size_t CarriedBytes(const Request& request) {
  size_t bytes = 0;
  const auto add_topics = [&bytes](const auto* heartbeat) {
    if (heartbeat == nullptr || !heartbeat->subscribed_topic_names.has_value()) return;
    bytes += heartbeat->subscribed_topic_names->size() * kNameOverheadBytes;
  };
  add_topics(std::get_if<wire::ConsumerGroupHeartbeatRequest>(&request));
  add_topics(std::get_if<wire::ShareGroupHeartbeatRequest>(&request));
  if (const auto* join = std::get_if<wire::JoinGroupRequest>(&request)) {
    for (const auto& protocol : join->protocols) bytes += kNameOverheadBytes + protocol.metadata.size();
  }
  if (const auto* sync = std::get_if<wire::SyncGroupRequest>(&request)) {
    for (const auto& each : sync->assignments) bytes += each.assignment.size();
  }
  return bytes;
}

// `group` is null if it doesn't exist.
bool AddsMember(const Request& request, const Group* group) {
  const auto is_new = [group](const std::string& id, const std::optional<std::string>& instance_id) {
    return group == nullptr || !(group->HasMember(id) || group->HasInstance(instance_id));
  };
  if (const auto* join = std::get_if<wire::JoinGroupRequest>(&request))
    return is_new(join->member_id, join->group_instance_id);
  if (const auto* share = std::get_if<wire::ShareGroupHeartbeatRequest>(&request))
    return share->member_epoch == 0 && is_new(share->member_id, std::nullopt);
  const auto* beat = std::get_if<wire::ConsumerGroupHeartbeatRequest>(&request);
  return beat != nullptr && beat->member_epoch == 0 && is_new(beat->member_id, beat->instance_id);
}

// Gives the new group `classic` a record that says when its predecessor, the KIP-848 group `old`, became empty. The
// offsets' retention period starts at that time. The group would otherwise have no record until its first assignment,
// so a refused join or a failover would make the period start at each offset's commit.
void InheritEmptySince(Event* event, const Group& old, Group* classic) {
  GroupValue group;
  group.protocol_type = std::string(kConsumerProtocolType);
  group.state_ms = old.UnusedSince("", 0).value_or(event->now.wall_ms);
  std::string key = EncodeGroupKey(old.id());
  std::string value = EncodeGroupValue(group);
  const absl::Status loaded = classic->Replay(key, absl::string_view(value));
  QUORATE_INVARIANT(loaded.ok(), "group=", old.id());
  event->Append(std::move(key), std::move(value));
}

// Implements Coordinator (broker/groups/coordinator.h). GroupTable routes requests to the groups, schedules their
// timers, and removes unneeded groups.
//
// A group stays in the table while it has members, offsets or records in the log. It also stays while it waits for a
// client to join with a newly issued member id. A request for an unknown group is handled by a temporary empty group.
//
// One call appends at most one batch to the log. If a job needs more than one batch, later OnTime calls continue it.
//
// Calls must come from one thread at a time.
class GroupTable final : public Coordinator {
 public:
  GroupTable(const Options& options, Random* random) : options_(options), random_(*random) {}

  absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) override;
  absl::Status ReplayPending(int64_t producer_id, absl::string_view key, absl::string_view value) override;
  void Start(Now now, MetadataImagePtr image, Effects* out) override;
  void Handle(Now now, const Caller& caller, uint64_t token, Request request, Effects* out) override;
  void OnTime(Now now, Effects* out) override;
  [[nodiscard]] Instant next_deadline() const override;
  void OnMetadata(Now now, MetadataImagePtr image, Effects* out) override;
  void SetBatchBytesMax(size_t bytes) override { options_.batch_bytes_max = bytes; }
  void SetStateBytesMax(uint64_t bytes) override { options_.state_bytes_max = bytes; }
  [[nodiscard]] uint64_t state_bytes() const override { return total_bytes_; }
  [[nodiscard]] uint64_t member_bytes() const override { return total_member_bytes_; }
  void SetMemberRoom(MemberRoom room) override { member_room_ = room; }

 private:
  struct Entry {
    Entry(const std::string& id, TopicIds* known);
    std::unique_ptr<Group> group;
    CommittedOffsets offsets;
    Instant wake = Instant::Infinite();  // when this group's timer is due; the group's key in wakes_
    std::vector<uint64_t> deletions;     // tokens of the DeleteGroups requests that wait for this group
    size_t counted_members = 0;          // this entry's share of total_members_
    size_t counted_offsets = 0;
    size_t counted_bytes = 0;
    size_t counted_member_bytes = 0;
    [[nodiscard]] bool IsNeeded() const;
  };
  using Entries = std::map<std::string, Entry, std::less<>>;

  Event Begin(Now now, Effects* out) { return {options_, random_, now, image_, *out}; }
  [[nodiscard]] uint64_t FreeBytes() const {
    return options_.state_bytes_max - std::min(total_bytes_, options_.state_bytes_max);
  }
  Entries::iterator Enter(const std::string& id);
  // Must be called after a group has handled a request or a timer. Removes the group if it isn't needed any more.
  // Otherwise schedules the group's timer, at least `backoff` from now. Returns the entry that follows in entries_.
  Entries::iterator Reschedule(Now now, Entries::iterator entry, absl::Duration backoff = absl::ZeroDuration());

  absl::Status ReplayOffset(absl::string_view key, std::optional<absl::string_view> value);
  absl::Status ReplayGroup(GroupKind kind, const std::string& id, absl::string_view key,
                           std::optional<absl::string_view> value);

  // Returns a refusal if the request would add a group or a member beyond the limits. `known` is null for a new group.
  std::optional<Response> CheckLimits(Event* event, const Caller& caller, const Request& request,
                                      const Entry* known) const;
  void Route(Event* event, const Caller& caller, uint64_t token, const Request& request, Entry* entry);
  void SwitchKindOnJoin(Event* event, const Request& request, Entry* entry);
  void List(Event* event, uint64_t token, const wire::ListGroupsRequest& request);

  void Delete(Event* event, Entry* entry);
  void Sweep(Event* event);
  void EndTransaction(Event* event, uint64_t token, const MarkerRequest& marker);

  Options options_;
  Random& random_;
  MetadataImagePtr image_ = MetadataImage::Empty();
  bool started_ = false;

  TopicIds topics_;
  Entries entries_;
  size_t total_members_ = 0;  // updated by Reschedule
  size_t total_offsets_ = 0;
  uint64_t total_bytes_ = 0;
  uint64_t total_member_bytes_ = 0;
  std::optional<MemberRoom> member_room_;
  std::set<std::pair<Instant, absl::string_view>> wakes_;  // the groups' timers; the ids point into entries_

  std::map<int64_t, std::set<std::string>> groups_in_transaction_;  // producer id → groups with pending offsets

  Instant next_sweep_ = Instant::Infinite();
  std::string sweep_from_;
};

}  // namespace

std::unique_ptr<Group> MakeGroup(GroupKind kind, std::string id) {
  if (kind == GroupKind::kConsumer) return std::make_unique<ConsumerGroup>(std::move(id));
  if (kind == GroupKind::kShare) return std::make_unique<ShareGroup>(std::move(id));
  return std::make_unique<ClassicGroup>(std::move(id));
}

std::unique_ptr<Coordinator> Coordinator::Make(const Options& options, Random* random) {
  return std::make_unique<GroupTable>(options, random);
}

// ---------------------------------------------------------------------------------------------------------- entries

GroupTable::Entry::Entry(const std::string& id, TopicIds* known)
    : group(MakeGroup(GroupKind::kClassic, id)), offsets(known) {}

bool GroupTable::Entry::IsNeeded() const {
  return group->logged() || group->busy() || !offsets.empty() || !deletions.empty();
}

GroupTable::Entries::iterator GroupTable::Enter(const std::string& id) {
  const auto found = entries_.find(id);
  return found != entries_.end() ? found : entries_.try_emplace(id, id, &topics_).first;
}

GroupTable::Entries::iterator GroupTable::Reschedule(Now now, Entries::iterator at, absl::Duration backoff) {
  Entry& entry = at->second;
  Instant wake = entry.deletions.empty() ? entry.group->due() : std::min(entry.wake, now.time);
  if (backoff > absl::ZeroDuration()) wake = std::max(wake, now.time + backoff);
  const bool needed = entry.IsNeeded();
  const size_t members = needed ? entry.group->member_count() : 0;
  total_members_ = total_members_ + members - std::exchange(entry.counted_members, members);
  total_offsets_ = total_offsets_ + entry.offsets.size() - std::exchange(entry.counted_offsets, entry.offsets.size());
  const size_t of_members = needed ? entry.group->member_bytes() : 0;
  total_member_bytes_ = total_member_bytes_ + of_members - std::exchange(entry.counted_member_bytes, of_members);
  const size_t bytes = needed ? GroupBytes(at->first) + of_members + entry.offsets.bytes() : 0;
  total_bytes_ = total_bytes_ + bytes - std::exchange(entry.counted_bytes, bytes);
  if (needed && wake == entry.wake) return std::next(at);
  // The group's timer in wakes_ holds a view of the entry's key, so erase the timer before the entry.
  const size_t erased = wakes_.erase({entry.wake, at->first});
  QUORATE_INVARIANT(erased == (entry.wake.is_infinite() ? 0 : 1), "group=", at->first, " erased=", erased);
  if (!needed) return entries_.erase(at);
  entry.wake = wake;
  if (!wake.is_infinite()) wakes_.emplace(wake, at->first);
  return std::next(at);
}

// ----------------------------------------------------------------------------------------------------------- replay

absl::Status GroupTable::Replay(absl::string_view key, std::optional<absl::string_view> value) {
  if (IsOffsetKey(key)) return ReplayOffset(key, value);
  const absl::StatusOr<RecordHead> head = ReadRecordHead(key);
  if (!head.ok()) return head.status();
  switch (head->type) {
    case RecordType::kOffsetOfOld:
    case RecordType::kOffset:
      break;
    case RecordType::kGroup:
      return ReplayGroup(GroupKind::kClassic, head->group, key, value);
    case RecordType::kConsumerGroup:
    case RecordType::kConsumerPartitionMetadata:
    case RecordType::kConsumerMember:
    case RecordType::kConsumerTargetAssignment:
    case RecordType::kConsumerTargetOfMember:
    case RecordType::kConsumerAssignmentOfMember:
    case RecordType::kConsumerRegularExpression:
      return ReplayGroup(GroupKind::kConsumer, head->group, key, value);
    case RecordType::kShareMember:
    case RecordType::kShareGroup:
    case RecordType::kShareAssignment:
      return ReplayGroup(GroupKind::kShare, head->group, key, value);
  }
  return absl::OkStatus();  // ignores the records of group types that only Kafka supports
}

absl::Status GroupTable::ReplayOffset(absl::string_view key, std::optional<absl::string_view> value) {
  const absl::StatusOr<OffsetKey> offset = DecodeOffsetKey(key);
  if (!offset.ok()) return offset.status();
  const auto entry = Enter(offset->group);
  if (value.has_value()) {
    absl::StatusOr<OffsetValue> committed = DecodeOffsetValue(*value);
    if (!committed.ok()) return committed.status();
    entry->second.offsets.Put(offset->topic, offset->partition, *std::move(committed));
  } else {
    entry->second.offsets.Erase(offset->topic, offset->partition);
  }
  if (!entry->second.IsNeeded()) entries_.erase(entry);
  return absl::OkStatus();
}

absl::Status GroupTable::ReplayPending(int64_t producer_id, absl::string_view key, absl::string_view value) {
  if (!IsOffsetKey(key)) return absl::OkStatus();
  const absl::StatusOr<OffsetKey> offset = DecodeOffsetKey(key);
  if (!offset.ok()) return offset.status();
  absl::StatusOr<OffsetValue> pending = DecodeOffsetValue(value);
  if (!pending.ok()) return pending.status();
  Enter(offset->group)->second.offsets.PutPending(producer_id, offset->topic, offset->partition, *std::move(pending));
  groups_in_transaction_[producer_id].insert(offset->group);
  return absl::OkStatus();
}

absl::Status GroupTable::ReplayGroup(GroupKind kind, const std::string& id, absl::string_view key,
                                     std::optional<absl::string_view> value) {
  const auto entry = Enter(id);
  Entry& known = entry->second;
  absl::Status status;
  // A group can change between the classic and the consumer protocol. During replay, a record of the other protocol
  // switches the group to that protocol. A tombstone never switches the group, because the old protocol's tombstones
  // may come after the new protocol's records.
  if (known.group->kind() != kind && value.has_value()) {
    if (std::unique_ptr<Group> other = MakeGroup(kind, id)) known.group = std::move(other);
  }
  if (known.group->kind() == kind) status = known.group->Replay(key, value);
  if (!known.IsNeeded()) entries_.erase(entry);
  return status;
}

void GroupTable::Start(Now now, MetadataImagePtr image, Effects* out) {
  image_ = std::move(image);
  started_ = true;
  Event event = Begin(now, out);
  for (auto entry = entries_.begin(); entry != entries_.end();) {
    entry->second.group->Start(&event);
    entry->second.group->WakeForOrphans(event);
    entry = Reschedule(now, entry);
  }
  next_sweep_ = now.time;
}

// --------------------------------------------------------------------------------------------------------- requests

void GroupTable::Handle(Now now, const Caller& caller, uint64_t token, Request request, Effects* out) {
  Event event = Begin(now, out);
  if (!started_) return event.Respond(token, Refuse(request, caller.version, wire::kCoordinatorLoadInProgress));
  if (const auto* list = std::get_if<wire::ListGroupsRequest>(&request)) return List(&event, token, *list);
  if (const auto* marker = std::get_if<MarkerRequest>(&request)) return EndTransaction(&event, token, *marker);
  const std::string& id = GroupOf(request);
  const auto known = entries_.find(id);
  // The share coordinator has a share group's offsets. This response only says that the broker coordinates the group.
  if (std::holds_alternative<wire::DescribeShareGroupOffsetsRequest>(request))
    return event.Respond(token, Refuse(request, caller.version, wire::kNone));
  const Group* const group = known == entries_.end() ? nullptr : known->second.group.get();
  if (std::optional<Response> refusal = RefuseShareMismatch(options_, caller, request, group))
    return event.Respond(token, *std::move(refusal), true);
  const auto* heartbeat = std::get_if<wire::ConsumerGroupHeartbeatRequest>(&request);
  // An invalid heartbeat must neither change a group's kind nor create a group (K-G1).
  if (heartbeat != nullptr && (known == entries_.end() || known->second.group->kind() != GroupKind::kConsumer)) {
    std::optional<wire::ConsumerGroupHeartbeatResponse> refused = RefuseHeartbeat(options_, caller, *heartbeat);
    if (refused.has_value()) return event.Respond(token, *std::move(refused));
  }
  if (const wire::ErrorCode error = CheckName(id, request); error != wire::kNone) {
    return event.Respond(token, Refuse(request, caller.version, error));
  }
  if (known == entries_.end()) {
    std::optional<Response> response = ResponseForUnknown(id, caller.version, request);
    if (response.has_value()) return event.Respond(token, *std::move(response), true);
  }
  // A broker registers as fenced. A member that joined before this image shows it in service would be dropped at once.
  const std::optional<wire::HostBroker> host = HostNamedIn(request);
  if (host.has_value() && !IsInService(*image_, *host)) {
    return event.Respond(token, Refuse(request, caller.version, wire::kCoordinatorNotAvailable));
  }
  std::optional<Response> refusal =
      CheckLimits(&event, caller, request, known == entries_.end() ? nullptr : &known->second);
  if (refusal.has_value()) return event.Respond(token, *std::move(refusal));
  const auto entry = Enter(id);
  if (group == nullptr && IsShareRequest(request)) entry->second.group = MakeGroup(GroupKind::kShare, id);
  if (host.has_value()) {
    Route(&event, HostedCaller(caller, *host), token, request, &entry->second);
  } else {
    Route(&event, caller, token, request, &entry->second);
  }
  Reschedule(now, entry);
}

std::optional<Response> GroupTable::CheckLimits(Event* event, const Caller& caller, const Request& request,
                                                const Entry* known) const {
  const auto* join = std::get_if<wire::JoinGroupRequest>(&request);
  const auto* heartbeat = std::get_if<wire::ConsumerGroupHeartbeatRequest>(&request);
  const auto* share = std::get_if<wire::ShareGroupHeartbeatRequest>(&request);
  const bool joins = (join != nullptr && join->member_id.empty()) ||
                     (heartbeat != nullptr && heartbeat->member_epoch == 0) ||
                     (share != nullptr && share->member_epoch == 0);
  // A member that rejoins is exempt from the member limit, because it only replaces itself. A static member rejoins
  // after a restart. A KIP-848 member also rejoins after it was fenced, or if it missed the response to its join.
  const bool may_return =
      joins && known != nullptr &&
      (share != nullptr
           ? known->group->HasMember(share->member_id)
           : known->group->HasInstance(join != nullptr ? join->group_instance_id : heartbeat->instance_id) ||
                 (heartbeat != nullptr && HasConsumerMember(*known->group, heartbeat->member_id)));
  const bool commits = std::holds_alternative<wire::OffsetCommitRequest>(request) ||
                       std::holds_alternative<wire::TxnOffsetCommitRequest>(request);
  const bool adds_group = known == nullptr && (joins || commits || IsShareRequest(request));
  const size_t group_bytes = adds_group ? GroupBytes(GroupOf(request)) : 0;
  const bool adds_member = AddsMember(request, known == nullptr ? nullptr : known->group.get());
  const size_t carried = CarriedBytes(request);
  const MemberRoom room = member_room_.value_or(MemberRoom{FreeBytes(), UINT64_MAX});
  wire::ErrorCode error = wire::kPolicyViolation;
  if (adds_group && entries_.size() >= options_.total_groups_max) {
    event->out.limit_reached = "quorate.coordinator.groups.max";
  } else if (joins && !may_return && total_members_ >= options_.total_members_max) {
    event->out.limit_reached = "quorate.coordinator.members.max";
    error = wire::kGroupMaxSizeReached;
  } else if (group_bytes > FreeBytes() || (adds_member && kMemberOverheadBytes + carried > room.for_new)) {
    event->out.limit_reached = kStateBytesLimit;
    if (!adds_group) error = wire::kGroupMaxSizeReached;
  } else if (carried > room.for_known) {
    event->out.limit_reached = kStateBytesLimit;
    error = wire::kCoordinatorNotAvailable;
  } else {
    return std::nullopt;
  }
  return Refuse(request, caller.version, error,
                absl::StrCat("The group's coordinator has reached ", event->out.limit_reached, "."));
}

void GroupTable::Route(Event* event, const Caller& caller, uint64_t token, const Request& request, Entry* entry) {
  CommittedOffsets& offsets = entry->offsets;
  const OffsetRoom room{.offsets = options_.total_offsets_max - std::min(total_offsets_, options_.total_offsets_max),
                        .bytes = FreeBytes()};
  std::visit(Overloaded{[&](const wire::OffsetCommitRequest& r) {
                          event->Respond(token, offsets.Commit(event, caller, entry->group.get(), r, room), true);
                        },
                        [&](const wire::TxnOffsetCommitRequest& r) {
                          event->Respond(token, offsets.CommitPending(event, caller, entry->group.get(), r, room),
                                         true);
                          if (event->appended_bytes > 0) groups_in_transaction_[r.producer_id].insert(r.group_id);
                        },
                        [&](const wire::OffsetFetchRequest& r) {
                          event->Respond(token, offsets.Fetch(*event, caller, *entry->group, r), true);
                        },
                        [&](const wire::OffsetDeleteRequest& r) {
                          event->Respond(token, offsets.Delete(event, *entry->group, r), true);
                        },
                        [&](const wire::DeleteGroupsRequest&) {
                          entry->deletions.push_back(token);
                          Delete(event, entry);
                        },
                        [&](const auto&) {
                          SwitchKindOnJoin(event, request, entry);
                          entry->group->Handle(event, caller, token, request);
                        }},
             request);
}

// Switches the group between the classic and the consumer protocol (KIP-848) when a member joins. An empty group takes
// the new member's protocol. A non-empty classic group of consumers switches when a KIP-848 member joins, and keeps its
// existing members (K-G9).
void GroupTable::SwitchKindOnJoin(Event* event, const Request& request, Entry* entry) {
  GroupKind kind = entry->group->kind();
  const auto* join = std::get_if<wire::JoinGroupRequest>(&request);
  const auto* heartbeat = std::get_if<wire::ConsumerGroupHeartbeatRequest>(&request);
  if (join != nullptr && join->member_id.empty()) kind = GroupKind::kClassic;
  if (heartbeat != nullptr && heartbeat->member_epoch == 0) kind = GroupKind::kConsumer;
  if (kind == entry->group->kind()) return;
  if (entry->group->has_members()) {
    if (kind != GroupKind::kConsumer) return;
    auto& classic = static_cast<ClassicGroup&>(*entry->group);
    auto consumers = std::make_unique<ConsumerGroup>(classic.id());
    if (!consumers->Import(event, classic.Value())) return;
    classic.Dissolve(event);
    entry->group = std::move(consumers);
    return;
  }
  std::unique_ptr<Group> other = MakeGroup(kind, entry->group->id());
  if (other == nullptr) return;
  const bool was_logged = entry->group->logged();
  entry->group->Delete(event);
  if (was_logged && kind == GroupKind::kClassic) InheritEmptySince(event, *entry->group, other.get());
  entry->group = std::move(other);
}

void GroupTable::EndTransaction(Event* event, uint64_t token, const MarkerRequest& marker) {
  for (const std::string& id : groups_in_transaction_[marker.producer_id]) {
    const auto entry = entries_.find(id);
    if (entry == entries_.end()) continue;
    entry->second.offsets.EndTransaction(marker.producer_id, marker.commit);
    Reschedule(event->now, entry);
  }
  groups_in_transaction_.erase(marker.producer_id);
  event->out.marker = marker;
  event->Respond(token, MarkerResponse{}, true);
}

void GroupTable::List(Event* event, uint64_t token, const wire::ListGroupsRequest& request) {
  wire::ListGroupsResponse response;
  for (const auto& [id, entry] : entries_) {
    wire::ListGroupsResponse::ListedGroup group = entry.group->List();
    if (!Passes(request.states_filter, group.group_state) || !Passes(request.types_filter, group.group_type)) continue;
    response.groups.push_back(std::move(group));
  }
  event->Respond(token, std::move(response), true);
}

// ---- Background work: timers, deleted topics, expiry of offsets and groups ----

Instant GroupTable::next_deadline() const {
  return wakes_.empty() ? next_sweep_ : std::min(next_sweep_, wakes_.begin()->first);
}

void GroupTable::OnTime(Now now, Effects* out) {
  Event event = Begin(now, out);
  while (!wakes_.empty() && wakes_.begin()->first <= now.time && !event.IsNearlyFull()) {
    const auto at = entries_.find(wakes_.begin()->second);
    Entry& entry = at->second;
    if (!entry.deletions.empty()) Delete(&event, &entry);
    entry.group->OnTime(&event);
    // The 1 ms backoff keeps a group that is always due from starving the others.
    Reschedule(now, at, absl::Milliseconds(1));
  }
  if (now.time >= next_sweep_ && !event.IsNearlyFull()) Sweep(&event);
}

void GroupTable::OnMetadata(Now now, MetadataImagePtr image, Effects* out) {
  const MetadataImagePtr before = std::exchange(image_, std::move(image));
  if (!started_) return;
  if (MayHaveNewOrphans(*before, *image_)) {
    const Event event = Begin(now, out);
    for (auto entry = entries_.begin(); entry != entries_.end(); entry = Reschedule(now, entry)) {
      entry->second.group->WakeForOrphans(event);
    }
  }
  bool some_gone = false;
  for (auto topic = topics_.begin(); topic != topics_.end();) {
    const std::optional<TopicInfo> known = image_->FindTopic(topic->first);
    const bool gone = !known.has_value() || (!topic->second.is_zero() && topic->second != known->id);
    some_gone = some_gone || gone;
    if (known.has_value()) topic->second = known->id;
    topic = known.has_value() ? std::next(topic) : topics_.erase(topic);
  }
  if (!some_gone) return;
  sweep_from_.clear();
  next_sweep_ = now.time;
}

// Carries out DeleteGroups. If the group's tombstones don't fit into one batch, OnTime calls this function again.
void GroupTable::Delete(Event* event, Entry* entry) {
  wire::ErrorCode error = wire::kNone;
  if (entry->group->has_members()) {
    error = wire::kNonEmptyGroup;
  } else if (!entry->offsets.DropAll(event, *entry->group)) {
    return;
  }
  const std::string id = entry->group->id();
  if (error == wire::kNone) {
    entry->group->Delete(event);
    entry->group = MakeGroup(GroupKind::kClassic, id);
  }
  for (const uint64_t token : entry->deletions) {
    wire::DeleteGroupsResponse response;
    response.results.push_back({.group_id = id, .error_code = error, .error_message = std::nullopt});
    event->Respond(token, std::move(response), true);
  }
  entry->deletions.clear();
}

void GroupTable::Sweep(Event* event) {
  size_t scanned = 0;
  for (auto at = entries_.lower_bound(sweep_from_); at != entries_.end();) {
    Entry& entry = at->second;
    const bool finished = entry.offsets.DropUnused(event, *entry.group);
    if (!finished || scanned >= kOffsetsPerSlice || event->IsNearlyFull()) {
      sweep_from_ = at->first;
      next_sweep_ = event->now.time + kBackoff;
      Reschedule(event->now, at);
      return;
    }
    scanned += 1 + entry.offsets.size();
    const bool is_bare = entry.offsets.empty() && entry.deletions.empty();
    if (is_bare && IsExpiredGroup(*event, *entry.group)) entry.group->Delete(event);
    at = Reschedule(event->now, at);
  }
  sweep_from_.clear();
  next_sweep_ = event->now.time + event->options.offsets_check_interval;
}

}  // namespace quorate::groups
