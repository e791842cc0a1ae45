#include "groups/consumer/consumer_group.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "base/simulation.h"
#include "groups/consumer/consumer_heartbeat.h"
#include "groups/consumer/mixed_group.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

using DescribeResponse = wire::ConsumerGroupDescribeResponse;

// The first OffsetCommit version in which KIP-848 members can send their epoch.
constexpr int16_t kCommitWithEpoch = 9;
constexpr int16_t kDescribeWithErrors = 6;

template <typename IdOf>
std::vector<DescribeResponse::TopicPartitions> ByTopic(const MetadataImage& image, const auto& partitions, IdOf id_of) {
  std::vector<DescribeResponse::TopicPartitions> out;
  for (const auto& partition : partitions) {
    const PartitionId& id = id_of(partition);
    if (out.empty() || out.back().topic_id != id.topic.value()) {
      const std::optional<TopicInfo> topic = image.FindTopic(id.topic);
      if (!topic.has_value()) continue;  // it was just deleted
      out.push_back({.topic_id = id.topic.value(), .topic_name = std::string(topic->name), .partitions = {}});
    }
    out.back().partitions.push_back(id.partition);
  }
  return out;
}

wire::DescribeGroupsResponse NoClassicGroup(const std::string& id, int16_t version) {
  wire::DescribeGroupsResponse response;
  auto& group = response.groups.emplace_back();
  group.group_id = id;
  group.group_state = "Dead";
  if (version < kDescribeWithErrors) return response;
  group.error_code = wire::kGroupIdNotFound;
  group.error_message = absl::StrCat("Group ", id, " is not a classic group.");
  return response;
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
      return absl::OkStatus();  // an epoch, or the partition metadata that Kafka wrote before 4.1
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
            std::optional<wire::ConsumerGroupHeartbeatResponse> refused = RefuseHeartbeat(caller, r);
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
            event->Respond(token, NoClassicGroup(id(), caller.version), true);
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

// For example, the member commits while a heartbeat response brings it the next epoch.
bool ConsumerGroup::HadAlready(const wire::OffsetCommitRequest& request, const PartitionId& id) const {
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
  return topics_.IsSubscribed(topic) ? wire::kGroupSubscribedToTopic : wire::kNone;
}

std::optional<int64_t> ConsumerGroup::UnusedSince(absl::string_view topic, int64_t committed_ms) const {
  if (members_.empty()) return std::max(committed_ms, epochs_.target().computed_ms);  // when the group became empty
  if (topics_.IsSubscribed(topic)) return std::nullopt;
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
