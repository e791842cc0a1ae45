#include "groups/consumer/mixed_group.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "groups/classic/classic_protocol.h"
#include "wire/errors.h"

namespace quorate::groups {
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
      if (!topic.has_value()) continue;  // it was just deleted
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
  // Members that report no owned partitions have revoked all of them before they join.
  const Partitions owned = IdsOf(*event->image, wants->owned);
  epochs.Advance(event, member, std::move(info), members.size() != members_before, &owned);
  members.KeepAlive(*event, member);
  if (member->has.state != MemberState::kUnrevoked) members.SetTask(*event, member);  // to fetch the assignment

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
  if (member->done_by.is_infinite()) members.SetTask(*event, member);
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

}  // namespace quorate::groups
