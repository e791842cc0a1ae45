#include "broker/groups/consumer/consumer_heartbeat.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "broker/groups/consumer/consumer_epochs.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

using wire::ConsumerGroupHeartbeatRequest;
using wire::ConsumerGroupHeartbeatResponse;

std::optional<Partitions> OwnedOf(const ConsumerGroupHeartbeatRequest& request) {
  if (!request.topic_partitions.has_value()) return std::nullopt;
  Partitions out;
  for (const auto& topic : *request.topic_partitions) {
    for (const int32_t partition : topic.partitions) out.push_back({TopicId(topic.topic_id), partition});
  }
  std::sort(out.begin(), out.end());
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

ConsumerGroupHeartbeatResponse::Assignment AssignmentOf(const MemberAssignmentValue& member) {
  ConsumerGroupHeartbeatResponse::Assignment out;
  for (const OwnedPartition& partition : member.assigned) {
    const Uuid& topic = partition.id.topic.value();
    if (out.topic_partitions.empty() || out.topic_partitions.back().topic_id != topic) {
      out.topic_partitions.push_back({.topic_id = topic, .partitions = {}});
    }
    out.topic_partitions.back().partitions.push_back(partition.id.partition);
  }
  return out;
}

// Returns `info` updated with the fields that the request sets. A heartbeat omits the fields that haven't changed.
MemberValue Merge(MemberValue info, const Caller& caller, const ConsumerGroupHeartbeatRequest& request) {
  info.client_id = caller.client_id;
  info.client_host = caller.host;
  info.classic.reset();
  if (request.instance_id.has_value()) info.instance_id = request.instance_id;
  if (request.rack_id.has_value()) info.rack_id = request.rack_id;
  if (request.rebalance_timeout_ms >= 0) info.rebalance_timeout_ms = request.rebalance_timeout_ms;
  if (request.server_assignor.has_value()) info.assignor = request.server_assignor;
  if (request.subscribed_topic_regex.has_value()) info.regex = *request.subscribed_topic_regex;
  if (request.subscribed_topic_names.has_value()) {
    info.topics = *request.subscribed_topic_names;
    std::sort(info.topics.begin(), info.topics.end());
    info.topics.erase(std::unique(info.topics.begin(), info.topics.end()), info.topics.end());
  }
  return info;
}

size_t BytesOfNames(const ConsumerGroupHeartbeatRequest& request) {
  size_t bytes = 0;
  if (!request.subscribed_topic_names.has_value()) return bytes;
  for (const std::string& name : *request.subscribed_topic_names) bytes += name.size() + 2;
  return bytes;
}

ConsumerGroupHeartbeatResponse Refused(wire::ErrorCode error, std::string message) {
  ConsumerGroupHeartbeatResponse response;
  response.error_code = error;
  response.error_message = std::move(message);
  return response;
}

ConsumerMember* FindSender(ConsumerMembers& members, const ConsumerGroupHeartbeatRequest& request,
                           ConsumerMembers::Refusal* refusal) {
  if (request.instance_id.has_value()) {
    const std::string* const owner = members.instances().MemberOf(request.instance_id);
    if (owner == nullptr) {
      *refusal = {wire::kUnknownMemberId, absl::StrCat("Instance id ", *request.instance_id, " is unknown.")};
      return nullptr;
    }
    if (*owner != request.member_id) {
      *refusal = {wire::kFencedInstanceId, absl::StrCat("Static member ", request.member_id, " with instance id ",
                                                        *request.instance_id, " was fenced by member ", *owner, ".")};
      return nullptr;
    }
  }
  if (ConsumerMember* const member = members.Find(request.member_id)) return member;
  *refusal = {wire::kUnknownMemberId,
              absl::StrCat("Member ", request.member_id, " is not a member of group ", members.group_id(), ".")};
  return nullptr;
}

ConsumerMembers::Refusal CheckEpoch(const ConsumerMember& member, const ConsumerGroupHeartbeatRequest& request,
                                    const std::optional<Partitions>& owned) {
  const int32_t known = member.has.epoch;
  if (request.member_epoch == known) return {};
  const auto fenced = [&](const char* how) {
    return ConsumerMembers::Refusal{
        wire::kFencedMemberEpoch, absl::StrCat("The consumer group member has a ", how, " member epoch (",
                                               request.member_epoch, ") than the one known by the group coordinator (",
                                               known, "). The member must abandon all its partitions and rejoin.")};
  };
  if (request.member_epoch > known) return fenced("greater");
  // A member that missed the last response still sends the previous epoch. Accept the previous epoch, provided that
  // every partition that the member reports (`owned`) is still assigned to the member.
  if (request.member_epoch == member.has.previous_epoch && owned.has_value() && HasAll(member.has, *owned)) return {};
  return fenced("smaller");
}

ConsumerGroupHeartbeatResponse Leave(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                     ConsumerMember* member, int32_t epoch) {
  ConsumerGroupHeartbeatResponse response;
  response.member_id = member->id;
  response.member_epoch = epoch;
  if (epoch == kEpochOfAbsence) {
    MemberAssignmentValue has = member->has;
    has.previous_epoch = std::exchange(has.epoch, epoch);
    has.state = MemberState::kStable;
    has.revoking.clear();  // the client has stopped, so it no longer reads these partitions
    members.SetAssignment(event, member, std::move(has));
    members.KeepAlive(*event, member);
    return response;
  }
  members.Remove(event, std::string(member->id));
  epochs.BeginEpoch(event, "a member left");
  return response;
}

}  // namespace

std::optional<ConsumerGroupHeartbeatResponse> RefuseHeartbeat(const Options& options, const Caller& caller,
                                                              const ConsumerGroupHeartbeatRequest& request) {
  const auto invalid = [](std::string why) { return Refused(wire::kInvalidRequest, std::move(why)); };
  const auto empty = [](const std::optional<std::string>& text) { return text.has_value() && text->empty(); };
  if (request.member_id.empty() && (caller.version >= 1 || request.member_epoch != kEpochOfJoin)) {
    return invalid("MemberId can't be empty.");
  }
  if (request.group_id.empty()) return invalid("GroupId can't be empty.");
  if (empty(request.instance_id)) return invalid("InstanceId can't be empty.");
  if (empty(request.rack_id)) return invalid("RackId can't be empty.");
  const size_t longest =
      std::max({request.group_id.size(), request.member_id.size(), request.instance_id.value_or("").size()});
  if (longest > kRecordTextMax)
    return invalid(absl::StrCat("GroupId, MemberId and InstanceId can't be longer than ", kRecordTextMax, " bytes."));
  if (request.rack_id.has_value() && request.rack_id->size() > kRecordTextMax) {
    return invalid(absl::StrCat("RackId can't be longer than ", kRecordTextMax, " bytes."));
  }
  if (request.member_epoch == kEpochOfJoin) {
    if (request.rebalance_timeout_ms == -1) return invalid("RebalanceTimeoutMs must be provided in first request.");
    if (!request.topic_partitions.has_value() || !request.topic_partitions->empty()) {
      return invalid("TopicPartitions must be empty when (re-)joining.");
    }
    if (!request.subscribed_topic_names.has_value() && !request.subscribed_topic_regex.has_value()) {
      return invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.");
    }
  }
  if (request.member_epoch == kEpochOfAbsence && !request.instance_id.has_value()) {
    return invalid("InstanceId can't be null.");
  }
  if (request.member_epoch < kEpochOfAbsence) return invalid("MemberEpoch is invalid.");
  if (request.server_assignor.has_value() && FindAssignor(*request.server_assignor) == nullptr) {
    std::string names;
    for (const Assignor& assignor : Assignors()) absl::StrAppend(&names, names.empty() ? "" : ", ", assignor.name);
    return Refused(wire::kUnsupportedAssignor, absl::StrCat("ServerAssignor ", *request.server_assignor,
                                                            " is not supported. Supported assignors: ", names, "."));
  }
  if (!request.subscribed_topic_regex.value_or("").empty()) {
    const absl::Status valid = CheckRegex(*request.subscribed_topic_regex);
    if (!valid.ok()) {
      return Refused(wire::kInvalidRegularExpression,
                     absl::StrCat("SubscribedTopicRegex `", *request.subscribed_topic_regex,
                                  "` is not a valid regular expression: ", valid.message(), "."));
    }
  }
  if (BytesOfNames(request) > options.batch_bytes_max / 8) {
    return invalid("SubscribedTopicNames is too large to be stored.");
  }
  return std::nullopt;
}

ConsumerGroupHeartbeatResponse HandleHeartbeat(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                               const Caller& caller, const ConsumerGroupHeartbeatRequest& request) {
  const bool joins = request.member_epoch == kEpochOfJoin;
  if (!epochs.logged() && !joins) {
    return Refused(wire::kGroupIdNotFound, absl::StrCat("Consumer group ", members.group_id(), " not found."));
  }
  ConsumerMembers::Refusal refusal;
  const size_t members_before = members.size();
  ConsumerMember* const member = joins ? members.Join(event, {request.member_id, request.instance_id, false}, &refusal)
                                       : FindSender(members, request, &refusal);
  if (member == nullptr) return Refused(refusal.error, std::move(refusal.message));
  if (request.member_epoch < 0) return Leave(members, epochs, event, member, request.member_epoch);
  const std::optional<Partitions> owned = OwnedOf(request);
  if (!joins) {
    refusal = CheckEpoch(*member, request, owned);
    if (refusal.error != wire::kNone) return Refused(refusal.error, std::move(refusal.message));
  }
  const std::vector<OwnedPartition> before = member->has.assigned;
  epochs.Advance(event, member, Merge(member->info, caller, request), members.size() != members_before,
                 owned.has_value() ? &*owned : nullptr);
  members.KeepAlive(*event, member);

  ConsumerGroupHeartbeatResponse response;
  response.member_id = member->id;
  response.member_epoch = member->has.epoch;
  response.heartbeat_interval_ms = static_cast<int32_t>(
      absl::ToInt64Milliseconds(event->SettingsOf(members.group_id()).consumer.heartbeat_interval));
  const bool sends_all = request.rebalance_timeout_ms != -1 && owned.has_value() &&
                         (request.subscribed_topic_names.has_value() || request.subscribed_topic_regex.has_value());
  if (sends_all || member->has.assigned != before) response.assignment = AssignmentOf(member->has);
  return response;
}

}  // namespace quorate::groups
