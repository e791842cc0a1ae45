#include "cli/groups/group_client.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

std::string OrEmpty(const char* text) { return text == nullptr ? "" : text; }

absl::Status StatusOf(const rd_kafka_error_t* error) {
  const rd_kafka_resp_err_t code = error == nullptr ? RD_KAFKA_RESP_ERR_NO_ERROR : rd_kafka_error_code(error);
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return absl::OkStatus();
  const std::string text = rd_kafka_error_string(error);
  return code > 0 ? MakeKafkaError(static_cast<int16_t>(code), text)
                  : MakeError(Reason::kUnspecified, Outcome::kUnknown, text);
}

// The result for the single group of the request.
absl::Status ResultOf(const rd_kafka_group_result_t** groups, size_t count, PartitionResults* results) {
  if (count != 1) return MakeError(Reason::kUnspecified, Outcome::kUnknown, "the answer doesn't match the question");
  if (absl::Status status = StatusOf(rd_kafka_group_result_error(groups[0])); !status.ok()) return status;
  const rd_kafka_topic_partition_list_t* partitions = rd_kafka_group_result_partitions(groups[0]);
  for (int i = 0; partitions != nullptr && i < partitions->cnt; ++i) {
    const rd_kafka_topic_partition_t& result = partitions->elems[i];
    const TopicPartition partition(result.topic, result.partition);
    const bool good = result.err == RD_KAFKA_RESP_ERR_NO_ERROR;
    results->emplace(partition, good ? absl::OkStatus() : RdError(result.err, ToText(partition)));
  }
  return absl::OkStatus();
}

GroupMember MemberOf(const rd_kafka_MemberDescription_t* from) {
  GroupMember member;
  member.consumer_id = OrEmpty(rd_kafka_MemberDescription_consumer_id(from));
  member.instance_id = OrEmpty(rd_kafka_MemberDescription_group_instance_id(from));
  member.client_id = OrEmpty(rd_kafka_MemberDescription_client_id(from));
  member.host = OrEmpty(rd_kafka_MemberDescription_host(from));
  const rd_kafka_MemberAssignment_t* assignment = rd_kafka_MemberDescription_assignment(from);
  const rd_kafka_topic_partition_list_t* partitions =
      assignment == nullptr ? nullptr : rd_kafka_MemberAssignment_partitions(assignment);
  for (int i = 0; partitions != nullptr && i < partitions->cnt; ++i) {
    member.partitions.emplace_back(partitions->elems[i].topic, partitions->elems[i].partition);
  }
  std::sort(member.partitions.begin(), member.partitions.end());
  return member;
}

}  // namespace

absl::StatusOr<std::vector<GroupListing>> GroupClient::List() {
  const auto event = AskAdmin(client_, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPS, timeout_,
                              [this](const rd_kafka_AdminOptions_t* options, rd_kafka_queue_t* queue) {
                                rd_kafka_ListConsumerGroups(client_->handle(), options, queue);
                              });
  if (!event.ok()) return event.status();
  const rd_kafka_ListConsumerGroups_result_t* result = rd_kafka_event_ListConsumerGroups_result(event->get());
  size_t count = 0;
  const rd_kafka_error_t** errors = rd_kafka_ListConsumerGroups_result_errors(result, &count);
  // Each broker lists its own groups, and a list that lacks one broker's would look complete.
  if (count > 0) {
    const absl::Status why = StatusOf(errors[0]);
    return MakeError(DetailOf(why).value_or(StatusDetail()),
                     absl::StrCat("a broker doesn't say which groups it has: ", why.message()));
  }
  const rd_kafka_ConsumerGroupListing_t** groups = rd_kafka_ListConsumerGroups_result_valid(result, &count);
  std::vector<GroupListing> list;
  for (size_t i = 0; i < count; ++i) {
    list.push_back({rd_kafka_ConsumerGroupListing_group_id(groups[i]),
                    rd_kafka_consumer_group_state_name(rd_kafka_ConsumerGroupListing_state(groups[i]))});
  }
  std::sort(list.begin(), list.end(), [](const auto& a, const auto& b) { return a.group < b.group; });
  return list;
}

absl::StatusOr<std::vector<GroupDescription>> GroupClient::Describe(const std::vector<std::string>& groups) {
  if (groups.empty()) return std::vector<GroupDescription>();
  std::vector<const char*> names;
  for (const std::string& group : groups) names.push_back(group.c_str());
  const auto event =
      AskAdmin(client_, RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS, timeout_,
               [&](const rd_kafka_AdminOptions_t* options, rd_kafka_queue_t* queue) {
                 rd_kafka_DescribeConsumerGroups(client_->handle(), names.data(), names.size(), options, queue);
               });
  if (!event.ok()) return event.status();
  size_t count = 0;
  const rd_kafka_ConsumerGroupDescription_t** responses =
      rd_kafka_DescribeConsumerGroups_result_groups(rd_kafka_event_DescribeConsumerGroups_result(event->get()), &count);
  std::vector<GroupDescription> descriptions;
  for (size_t i = 0; i < count; ++i) {
    const rd_kafka_ConsumerGroupDescription_t* response = responses[i];
    GroupDescription& group = descriptions.emplace_back();
    group.group = rd_kafka_ConsumerGroupDescription_group_id(response);
    group.status = StatusOf(rd_kafka_ConsumerGroupDescription_error(response));
    group.state = rd_kafka_consumer_group_state_name(rd_kafka_ConsumerGroupDescription_state(response));
    group.assignor = OrEmpty(rd_kafka_ConsumerGroupDescription_partition_assignor(response));
    if (const rd_kafka_Node_t* node = rd_kafka_ConsumerGroupDescription_coordinator(response); node != nullptr) {
      group.coordinator = absl::StrCat(OrEmpty(rd_kafka_Node_host(node)), ":", rd_kafka_Node_port(node), " (",
                                       rd_kafka_Node_id(node), ")");
    }
    for (size_t m = 0; m < rd_kafka_ConsumerGroupDescription_member_count(response); ++m) {
      group.members.push_back(MemberOf(rd_kafka_ConsumerGroupDescription_member(response, m)));
    }
  }
  return descriptions;
}

absl::StatusOr<std::map<std::string, absl::Status>> GroupClient::Delete(const std::vector<std::string>& groups) {
  std::vector<rd_kafka_DeleteGroup_t*> requests;
  for (const std::string& group : groups) requests.push_back(rd_kafka_DeleteGroup_new(group.c_str()));
  const auto event =
      AskAdmin(client_, RD_KAFKA_ADMIN_OP_DELETEGROUPS, timeout_,
               [&](const rd_kafka_AdminOptions_t* options, rd_kafka_queue_t* queue) {
                 rd_kafka_DeleteGroups(client_->handle(), requests.data(), requests.size(), options, queue);
               });
  rd_kafka_DeleteGroup_destroy_array(requests.data(), requests.size());
  if (!event.ok()) return event.status();
  size_t count = 0;
  const rd_kafka_group_result_t** responses =
      rd_kafka_DeleteGroups_result_groups(rd_kafka_event_DeleteGroups_result(event->get()), &count);
  std::map<std::string, absl::Status> results;
  for (size_t i = 0; i < count; ++i) {
    results.emplace(rd_kafka_group_result_name(responses[i]), StatusOf(rd_kafka_group_result_error(responses[i])));
  }
  return results;
}

absl::StatusOr<Offsets> GroupClient::Committed(const std::string& group) {
  rd_kafka_ListConsumerGroupOffsets_t* request = rd_kafka_ListConsumerGroupOffsets_new(group.c_str(), nullptr);
  const auto event = AskAdmin(client_, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS, timeout_,
                              [&](const rd_kafka_AdminOptions_t* options, rd_kafka_queue_t* queue) {
                                rd_kafka_ListConsumerGroupOffsets(client_->handle(), &request, 1, options, queue);
                              });
  rd_kafka_ListConsumerGroupOffsets_destroy(request);
  if (!event.ok()) return event.status();
  size_t count = 0;
  const rd_kafka_group_result_t** responses = rd_kafka_ListConsumerGroupOffsets_result_groups(
      rd_kafka_event_ListConsumerGroupOffsets_result(event->get()), &count);
  if (count != 1) return MakeError(Reason::kUnspecified, Outcome::kUnknown, "the answer doesn't match the question");
  if (absl::Status status = StatusOf(rd_kafka_group_result_error(responses[0])); !status.ok()) return status;
  Offsets offsets;
  const rd_kafka_topic_partition_list_t* partitions = rd_kafka_group_result_partitions(responses[0]);
  for (int i = 0; partitions != nullptr && i < partitions->cnt; ++i) {
    const rd_kafka_topic_partition_t& committed = partitions->elems[i];
    if (committed.offset >= 0) offsets[{committed.topic, committed.partition}] = committed.offset;
  }
  return offsets;
}

absl::StatusOr<PartitionResults> GroupClient::Commit(const std::string& group, const Offsets& offsets) {
  const RdOwned<rd_kafka_topic_partition_list_t> list(
      rd_kafka_topic_partition_list_new(static_cast<int>(offsets.size())));
  for (const auto& [partition, offset] : offsets) {
    rd_kafka_topic_partition_list_add(list.get(), partition.first.c_str(), partition.second)->offset = offset;
  }
  rd_kafka_AlterConsumerGroupOffsets_t* request = rd_kafka_AlterConsumerGroupOffsets_new(group.c_str(), list.get());
  const auto event = AskAdmin(client_, RD_KAFKA_ADMIN_OP_ALTERCONSUMERGROUPOFFSETS, timeout_,
                              [&](const rd_kafka_AdminOptions_t* options, rd_kafka_queue_t* queue) {
                                rd_kafka_AlterConsumerGroupOffsets(client_->handle(), &request, 1, options, queue);
                              });
  rd_kafka_AlterConsumerGroupOffsets_destroy(request);
  if (!event.ok()) return event.status();
  size_t count = 0;
  const rd_kafka_group_result_t** responses = rd_kafka_AlterConsumerGroupOffsets_result_groups(
      rd_kafka_event_AlterConsumerGroupOffsets_result(event->get()), &count);
  PartitionResults results;
  if (absl::Status status = ResultOf(responses, count, &results); !status.ok()) return status;
  return results;
}

absl::StatusOr<PartitionResults> GroupClient::DeleteOffsets(const std::string& group,
                                                            const std::vector<TopicPartition>& partitions) {
  const RdOwned<rd_kafka_topic_partition_list_t> list(
      rd_kafka_topic_partition_list_new(static_cast<int>(partitions.size())));
  for (const auto& [topic, partition] : partitions) {
    rd_kafka_topic_partition_list_add(list.get(), topic.c_str(), partition);
  }
  rd_kafka_DeleteConsumerGroupOffsets_t* request = rd_kafka_DeleteConsumerGroupOffsets_new(group.c_str(), list.get());
  const auto event = AskAdmin(client_, RD_KAFKA_ADMIN_OP_DELETECONSUMERGROUPOFFSETS, timeout_,
                              [&](const rd_kafka_AdminOptions_t* options, rd_kafka_queue_t* queue) {
                                rd_kafka_DeleteConsumerGroupOffsets(client_->handle(), &request, 1, options, queue);
                              });
  rd_kafka_DeleteConsumerGroupOffsets_destroy(request);
  if (!event.ok()) return event.status();
  size_t count = 0;
  const rd_kafka_group_result_t** responses = rd_kafka_DeleteConsumerGroupOffsets_result_groups(
      rd_kafka_event_DeleteConsumerGroupOffsets_result(event->get()), &count);
  PartitionResults results;
  if (absl::Status status = ResultOf(responses, count, &results); !status.ok()) return status;
  return results;
}

}  // namespace quorate::cli
