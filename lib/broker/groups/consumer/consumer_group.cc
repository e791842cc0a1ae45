#include "broker/groups/consumer/consumer_group.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "base/simulation.h"
#include "broker/groups/classic/classic_protocol.h"
#include "broker/groups/consumer/consumer_epochs.h"
#include "broker/groups/consumer/consumer_heartbeat.h"
#include "broker/groups/consumer/consumer_members.h"
#include "broker/groups/records.h"
#include "wire/errors.h"

namespace quorate::groups {

// ---- Mixed group ----------------------------------------------------------------------------------------------------
//
// A KIP-848 group may have members on the classic protocol, so that the group can be upgraded one member at a time
// (K-G9). The broker assigns partitions to these members too. A classic member learns of a rebalance from a Heartbeat
// response. It then reports its owned partitions in JoinGroup, and gets its assignment with SyncGroup. The group has no
// leader, and no member waits for the others.
//
// Calls must come from one thread at a time.

wire::JoinGroupResponse JoinClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                    const Caller& caller, const wire::JoinGroupRequest& request);
wire::SyncGroupResponse SyncClassic(ConsumerMembers& members, Event* event, const wire::SyncGroupRequest& request);
wire::ErrorCode HeartbeatClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                 const wire::HeartbeatRequest& request);
wire::LeaveGroupResponse LeaveClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                      const Caller& caller, const wire::LeaveGroupRequest& request);

// Returns NONE if the member exists, uses the classic protocol, and has `generation` as its current epoch.
[[nodiscard]] wire::ErrorCode CheckClassic(const ConsumerMembers& members, const std::string& member_id,
                                           const std::optional<std::string>& instance_id, int32_t generation);

// Imports the members of a classic group into a new group. If the members can't be imported, changes nothing and
// returns false.
bool ImportClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event, const GroupValue& classic);

namespace {

Partitions IdsOf(const MetadataImage& image, const std::vector<NamedPartitions>& named) {
  Partitions out;
  for (const NamedPartitions& topic : named) {
    const std::optional<TopicInfo> known = image.FindTopic(topic.topic);
    if (!known.has_value()) continue;
    for (const int32_t partition : topic.partitions) {
      if (partition >= 0 && partition < known->partition_count) out.push_back({known->id, partition});
    }
  }
  std::sort(out.begin(), out.end());
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

std::string AssignmentFor(const MetadataImage& image, const std::vector<OwnedPartition>& partitions, int16_t version) {
  std::vector<NamedPartitions> named;
  TopicId last;
  for (const OwnedPartition& partition : partitions) {
    if (named.empty() || partition.id.topic != last) {
      const std::optional<TopicInfo> topic = image.FindTopic(partition.id.topic);
      if (!topic.has_value()) continue;  // the topic was just deleted
      last = partition.id.topic;
      named.push_back({.topic = std::string(topic->name), .partitions = {}});
    }
    named.back().partitions.push_back(partition.id.partition);
  }
  return WriteAssignment(version, named);
}

std::vector<std::string> Sorted(std::vector<std::string> topics) {
  std::sort(topics.begin(), topics.end());
  topics.erase(std::unique(topics.begin(), topics.end()), topics.end());
  return topics;
}

wire::ErrorCode CheckClassicJoin(const Event& event, const wire::JoinGroupRequest& request) {
  if (!HasValidSession(event.options, request)) return wire::kInvalidSessionTimeout;
  if (request.protocol_type != kConsumerProtocolType || request.protocols.empty()) {
    return wire::kInconsistentGroupProtocol;
  }
  size_t bytes = request.member_id.size() + request.group_instance_id.value_or("").size();
  for (const auto& protocol : request.protocols) bytes += protocol.name.size() + protocol.metadata.size();
  return bytes > event.RecordBytesMax() / 4 ? wire::kMessageTooLarge : wire::kNone;
}

// Whether the member must rejoin to receive a change of its assignment.
bool HasToJoin(const ConsumerEpochs& epochs, const ConsumerMember& member) {
  if (member.has.epoch != epochs.target().epoch || member.has.state == MemberState::kUnrevoked) return true;
  if (member.has.state == MemberState::kStable) return false;
  return epochs.StepOf(member, nullptr) != member.has;
}

}  // namespace

wire::JoinGroupResponse JoinClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                    const Caller& caller, const wire::JoinGroupRequest& request) {
  if (const wire::ErrorCode error = CheckClassicJoin(*event, request); error != wire::kNone)
    return RefuseJoin(error, request.member_id);
  std::optional<ConsumerSubscription> wants = ReadSubscription(request.protocols.front().metadata);
  if (!wants.has_value()) return RefuseJoin(wire::kInconsistentGroupProtocol, request.member_id);
  std::string member_id = request.member_id;
  if (member_id.empty()) {
    member_id = MakeMemberId(request.group_instance_id.value_or(caller.client_id), &event->random);
    if (caller.version >= kJoinWithId && !request.group_instance_id.has_value()) {
      return RefuseJoin(wire::kMemberIdRequired, member_id);
    }
  } else if (const wire::ErrorCode error = members.instances().Check(member_id, request.group_instance_id);
             error != wire::kNone) {
    return RefuseJoin(error, member_id);
  }
  ConsumerMembers::Refusal refusal;
  const size_t members_before = members.size();
  ConsumerMember* const member = members.Join(event, {member_id, request.group_instance_id, true}, &refusal);
  if (member == nullptr) return RefuseJoin(refusal.error, member_id);

  MemberValue info;
  info.instance_id = request.group_instance_id;
  info.client_id = caller.client_id;
  info.client_host = caller.host;
  info.topics = Sorted(std::move(wants->topics));
  info.rebalance_timeout_ms = RebalanceTimeoutMs(request);
  info.classic = MemberValue::Classic{.session_timeout_ms = request.session_timeout_ms, .protocols = {}};
  for (const auto& protocol : request.protocols) info.classic->protocols.push_back({protocol.name, protocol.metadata});
  // With eager rebalancing, a member revokes all its partitions before it joins, so `owned` is empty.
  const Partitions owned = IdsOf(*event->image, wants->owned);
  epochs.Advance(event, member, std::move(info), members.size() != members_before, &owned);
  members.KeepAlive(*event, member);
  // Within its rebalance timeout, the member must send SyncGroup to get its assignment.
  if (member->has.state != MemberState::kUnrevoked) members.StartRebalanceTimeout(*event, member);

  wire::JoinGroupResponse response;
  response.generation_id = member->has.epoch;
  response.protocol_type = std::string(kConsumerProtocolType);
  response.protocol_name = request.protocols.front().name;
  response.member_id = member->id;
  return response;
}

wire::ErrorCode CheckClassic(const ConsumerMembers& members, const std::string& member_id,
                             const std::optional<std::string>& instance_id, int32_t generation) {
  if (const wire::ErrorCode error = members.instances().Check(member_id, instance_id); error != wire::kNone)
    return error;
  const ConsumerMember* const member = members.Find(member_id);
  if (member == nullptr) return wire::kUnknownMemberId;
  const std::optional<MemberValue::Classic>& classic = member->info.classic;
  if (!classic.has_value() || classic->protocols.empty()) return wire::kUnknownMemberId;
  return generation == member->has.epoch ? wire::kNone : wire::kIllegalGeneration;
}

wire::SyncGroupResponse SyncClassic(ConsumerMembers& members, Event* event, const wire::SyncGroupRequest& request) {
  wire::SyncGroupResponse response;
  response.error_code = CheckClassic(members, request.member_id, request.group_instance_id, request.generation_id);
  if (response.error_code != wire::kNone) return response;
  ConsumerMember* const member = members.Find(request.member_id);
  const MemberValue::Protocol& protocol = member->info.classic->protocols.front();
  if (request.protocol_type.value_or("consumer") != kConsumerProtocolType ||
      request.protocol_name.value_or(protocol.name) != protocol.name) {
    response.error_code = wire::kInconsistentGroupProtocol;
    return response;
  }
  members.KeepAlive(*event, member);
  if (member->has.state != MemberState::kUnrevoked) member->done_by = Instant::Infinite();
  response.protocol_type = std::string(kConsumerProtocolType);
  response.protocol_name = protocol.name;
  const std::optional<ConsumerSubscription> wants = ReadSubscription(protocol.metadata);
  const int16_t version = wants.has_value() ? wants->version : int16_t{0};
  response.assignment = AssignmentFor(*event->image, member->has.assigned, version);
  return response;
}

wire::ErrorCode HeartbeatClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                 const wire::HeartbeatRequest& request) {
  const wire::ErrorCode error =
      CheckClassic(members, request.member_id, request.group_instance_id, request.generation_id);
  if (error != wire::kNone) return error;
  ConsumerMember* const member = members.Find(request.member_id);
  members.KeepAlive(*event, member);
  epochs.Refresh(event, /*members_changed=*/false);
  if (!HasToJoin(epochs, *member)) return wire::kNone;
  if (member->done_by.is_infinite()) members.StartRebalanceTimeout(*event, member);
  return wire::kRebalanceInProgress;
}

wire::LeaveGroupResponse LeaveClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                      const Caller& caller, const wire::LeaveGroupRequest& request) {
  bool left = false;
  const auto leave = [&](const std::string& named, const std::optional<std::string>& instance_id) -> wire::ErrorCode {
    const std::string member_id = members.instances().Leaving(named, instance_id);
    if (const wire::ErrorCode error = members.instances().Check(member_id, instance_id); error != wire::kNone)
      return error;
    if (members.Find(member_id) == nullptr) return wire::kUnknownMemberId;
    // A member leaves with three tombstones. If they don't fit into the batch, the member stays until a later request.
    const size_t bytes = 3 * RecordBytes(members.group_id().size() + member_id.size(), 0);
    if (left && event->appended_bytes + bytes > event->RecordBytesMax()) return wire::kMessageTooLarge;
    members.Remove(event, member_id);
    left = true;
    return wire::kNone;
  };
  wire::LeaveGroupResponse response = LeaveEach(caller, request, leave);
  if (left) epochs.BeginEpoch(event, "a member left");
  return response;
}

bool ImportClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event, const GroupValue& classic) {
  size_t bytes = 0;
  for (const GroupValue::Member& member : classic.members) {
    const std::optional<ConsumerSubscription> wants = ReadSubscription(member.subscription);
    if (!wants.has_value()) return false;
    bytes += RecordBytes(3 * (members.group_id().size() + member.member_id.size()), 200) +
             2 * member.subscription.size() + 4 * member.assignment.size();
  }
  if (classic.protocol_type != kConsumerProtocolType || bytes > event->RecordBytesMax() / 2) return false;

  const int32_t epoch = std::max(classic.generation, 1);
  for (const GroupValue::Member& old : classic.members) {
    ConsumerMember& member = *members.Add(old.member_id, old.group_instance_id);
    MemberValue info;
    info.instance_id = old.group_instance_id;
    info.client_id = old.client_id;
    info.client_host = old.client_host;
    info.topics = Sorted(std::move(ReadSubscription(old.subscription)->topics));
    info.rebalance_timeout_ms = old.rebalance_timeout_ms;
    info.classic = MemberValue::Classic{.session_timeout_ms = old.session_timeout_ms,
                                        .protocols = {{classic.protocol.value_or(""), old.subscription}}};
    members.Update(event, &member, std::move(info));
    MemberAssignmentValue has;
    has.epoch = has.previous_epoch = epoch;
    Partitions target;
    for (const PartitionId& partition : IdsOf(*event->image, ReadAssignment(old.assignment))) {
      if (!members.IsFree(partition)) continue;  // a client-side assignor may assign a partition twice
      has.assigned.push_back({.id = partition, .epoch = epoch});
      target.push_back(partition);
    }
    members.SetTarget(event, &member, std::move(target));
    members.SetAssignment(event, &member, std::move(has));
    members.KeepAlive(*event, &member);
  }
  epochs.BeginAssigned(event, epoch);
  return true;
}

// ---- Consumer group -------------------------------------------------------------------------------------------------

namespace {

using DescribeResponse = wire::ConsumerGroupDescribeResponse;

// The first OffsetCommit version in which KIP-848 members can send their epoch.
constexpr int16_t kCommitWithEpoch = 9;

template <typename IdOf>
std::vector<DescribeResponse::TopicPartitions> ByTopic(const MetadataImage& image, const auto& partitions, IdOf id_of) {
  std::vector<DescribeResponse::TopicPartitions> out;
  for (const auto& partition : partitions) {
    const PartitionId& id = id_of(partition);
    if (out.empty() || out.back().topic_id != id.topic.value()) {
      const std::optional<TopicInfo> topic = image.FindTopic(id.topic);
      if (!topic.has_value()) continue;  // the topic was just deleted
      out.push_back({.topic_id = id.topic.value(), .topic_name = std::string(topic->name), .partitions = {}});
    }
    out.back().partitions.push_back(id.partition);
  }
  return out;
}

}  // namespace

absl::Status ConsumerGroup::Replay(absl::string_view key, std::optional<absl::string_view> value) {
  absl::StatusOr<RecordHead> head = ReadRecordHead(key);
  if (!head.ok()) return head.status();
  if (absl::Status status = epochs_.Replay(head->type, value); !status.ok()) return status;
  switch (head->type) {
    case RecordType::kConsumerMember:
    case RecordType::kConsumerTargetOfMember:
    case RecordType::kConsumerAssignmentOfMember:
    case RecordType::kConsumerRegularExpression:
      break;
    default:
      return absl::OkStatus();  // an epoch record, or partition metadata from Kafka before 4.1
  }
  const absl::StatusOr<std::string> item = DecodeConsumerItem(key);
  if (!item.ok()) return item.status();
  if (head->type == RecordType::kConsumerRegularExpression) return topics_.Replay(*item, value);
  return members_.Replay(head->type, *item, value);
}

bool ConsumerGroup::Import(Event* event, const GroupValue& classic) {
  return ImportClassic(members_, epochs_, event, classic);
}

void ConsumerGroup::Handle(Event* event, const Caller& caller, uint64_t token, const Request& request) {
  std::visit(
      Overloaded{
          [&](const wire::ConsumerGroupHeartbeatRequest& r) {
            std::optional<wire::ConsumerGroupHeartbeatResponse> refused = RefuseHeartbeat(event->options, caller, r);
            if (refused.has_value()) return event->Respond(token, *std::move(refused));
            topics_.SetFilter(caller.topic_filter);
            if (!r.member_id.empty()) {
              return event->Respond(token, HandleHeartbeat(members_, epochs_, event, caller, r), true);
            }
            wire::ConsumerGroupHeartbeatRequest named = r;  // in version 0 the broker chooses the member id
            const uint64_t high = event->random.Next();
            named.member_id = Uuid(high, event->random.Next()).ToString();
            event->Respond(token, HandleHeartbeat(members_, epochs_, event, caller, named), true);
          },
          [&](const wire::ConsumerGroupDescribeRequest&) {
            DescribeResponse response;
            response.groups.push_back(Describe(*event->image));
            event->Respond(token, std::move(response), true);
          },
          [&](const wire::JoinGroupRequest& r) {
            event->Respond(token, JoinClassic(members_, epochs_, event, caller, r), true);
          },
          [&](const wire::SyncGroupRequest& r) { event->Respond(token, SyncClassic(members_, event, r), true); },
          [&](const wire::HeartbeatRequest& r) {
            event->Respond(token,
                           wire::HeartbeatResponse{.throttle_time_ms = 0,
                                                   .error_code = HeartbeatClassic(members_, epochs_, event, r)},
                           true);
          },
          [&](const wire::LeaveGroupRequest& r) {
            event->Respond(token, LeaveClassic(members_, epochs_, event, caller, r), true);
          },
          [&](const wire::DescribeGroupsRequest&) {
            event->Respond(token, DescribeDeadGroup(id(), caller.version, "is not a classic group"), true);
          },
          [&](const auto&) { event->Respond(token, Refuse(request, caller.version, wire::kUnknownMemberId), true); }},
      request);
}

void ConsumerGroup::OnTime(Event* event) {
  alarm()->Forget();
  epochs_.OnTime(event);
}

// ---- Offsets ----

wire::ErrorCode ConsumerGroup::CheckCommit(Event* event, const Caller& caller,
                                           const wire::OffsetCommitRequest& request) {
  // Tools and manually assigned consumers may commit while the group has no members.
  if (request.generation_id_or_member_epoch < 0 && members_.empty()) return wire::kNone;
  ConsumerMember* const member = members_.Find(request.member_id);
  if (member == nullptr) return wire::kUnknownMemberId;
  if (member->info.classic.has_value()) {
    members_.KeepAlive(*event, member);
    return CheckClassic(members_, request.member_id, request.group_instance_id, request.generation_id_or_member_epoch);
  }
  if (caller.version < kCommitWithEpoch) return wire::kUnsupportedVersion;
  return request.generation_id_or_member_epoch == member->has.epoch ? wire::kNone : wire::kStaleMemberEpoch;
}

// A member may send a commit just before it learns its next epoch from a heartbeat response. Such a commit carries a
// stale epoch. The coordinator still accepts a partition's offset if the member already owned that partition in the
// stale epoch, and has kept it since.
bool ConsumerGroup::HasOwnedSinceEpoch(const wire::OffsetCommitRequest& request, const PartitionId& id) const {
  const MemberAssignmentValue& has = members_.Find(request.member_id)->has;
  const int32_t epoch = request.generation_id_or_member_epoch;
  const auto had = [&](const std::vector<OwnedPartition>& partitions) {
    const auto at = std::lower_bound(partitions.begin(), partitions.end(), OwnedPartition{id, INT32_MIN});
    return at != partitions.end() && at->id == id && at->epoch <= epoch;
  };
  return epoch < has.epoch && (had(has.assigned) || had(has.revoking));
}

wire::ErrorCode ConsumerGroup::CheckFetch(const wire::OffsetFetchRequest::Group& request) const {
  if (!request.member_id.has_value() && request.member_epoch < 0) return wire::kNone;
  const ConsumerMember* const member = members_.Find(request.member_id.value_or(""));
  if (member == nullptr) return wire::kUnknownMemberId;
  return request.member_epoch == member->has.epoch ? wire::kNone : wire::kStaleMemberEpoch;
}

wire::ErrorCode ConsumerGroup::CheckDelete(absl::string_view topic) const {
  return topics_.MayBeSubscribed(topic) ? wire::kGroupSubscribedToTopic : wire::kNone;
}

std::optional<int64_t> ConsumerGroup::UnusedSince(absl::string_view topic, int64_t committed_ms) const {
  // For an empty group, computed_ms is the time at which the last member left.
  if (members_.empty()) return std::max(committed_ms, epochs_.target().computed_ms);
  if (topics_.MayBeSubscribed(topic)) return std::nullopt;
  return committed_ms;
}

// ---- For tools ----

wire::ListGroupsResponse::ListedGroup ConsumerGroup::List() const {
  return {.group_id = id(), .protocol_type = "consumer", .group_state = epochs_.State(), .group_type = "consumer"};
}

DescribeResponse::DescribedGroup ConsumerGroup::Describe(const MetadataImage& image) const {
  DescribeResponse::DescribedGroup out;
  out.group_id = id();
  if (!epochs_.logged()) {
    out.error_code = wire::kGroupIdNotFound;
    out.error_message = absl::StrCat("Group ", id(), " not found.");
    return out;
  }
  out.group_state = epochs_.State();
  out.group_epoch = epochs_.epoch();
  out.assignment_epoch = epochs_.target().epoch;
  out.assignor_name = std::string(epochs_.ChosenAssignor().name);
  for (const auto& [member_id, member] : members_) {
    auto& described = out.members.emplace_back();
    described.member_id = member_id;
    described.instance_id = member.info.instance_id;
    described.rack_id = member.info.rack_id;
    described.member_epoch = member.has.epoch;
    described.client_id = member.info.client_id;
    described.client_host = member.info.client_host;
    described.subscribed_topic_names = member.info.topics;
    described.subscribed_topic_regex = member.info.regex;
    // Partitions that the member has yet to revoke still count as its own.
    std::vector<OwnedPartition> reads = member.has.assigned;
    reads.insert(reads.end(), member.has.revoking.begin(), member.has.revoking.end());
    std::sort(reads.begin(), reads.end());
    described.assignment.topic_partitions =
        ByTopic(image, reads, [](const OwnedPartition& partition) -> const PartitionId& { return partition.id; });
    described.target_assignment.topic_partitions =
        ByTopic(image, member.target, [](const PartitionId& partition) -> const PartitionId& { return partition; });
    described.member_type = member.info.classic.has_value() ? 0 : 1;
  }
  return out;
}

}  // namespace quorate::groups
