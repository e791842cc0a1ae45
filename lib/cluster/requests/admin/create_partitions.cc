// CreatePartitions. The controller decides it in controller/new_partitions.cc.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin/mutations.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

std::string EncodeCreatePartitions(const controller::CreatePartitionsRequest& request) {
  v1::CreatePartitionsRequest out;
  out.set_validate_only(request.validate_only);
  for (const controller::CreatePartitionsRequest::Topic& topic : request.topics) {
    v1::PartitionsToCreate* to = out.add_topics();
    to->set_topic(topic.name);
    to->set_count(topic.count);
    if (!topic.assignments.has_value()) continue;
    v1::ReplicaAssignments* assignments = to->mutable_assignments();
    for (const ReplicaList& replicas : *topic.assignments) {
      v1::ReplicaAssignment* assignment = assignments->add_partitions();
      for (const NodeId broker : replicas) assignment->add_broker_ids(broker.value());
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::CreatePartitionsRequest> DecodeCreatePartitions(absl::string_view bytes, bool* forwarded) {
  v1::CreatePartitionsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckTopicCount(in.topics_size()); !bad.ok()) return bad;
  *forwarded = in.forwarded();
  controller::CreatePartitionsRequest request;
  request.validate_only = in.validate_only();
  for (const v1::PartitionsToCreate& topic : in.topics()) {
    if (absl::Status bad = CheckName(topic.topic()); !bad.ok()) return bad;
    controller::CreatePartitionsRequest::Topic& to = request.topics.emplace_back();
    to.name = topic.topic();
    to.count = topic.count();
    if (!topic.has_assignments()) continue;
    to.assignments.emplace();
    for (const v1::ReplicaAssignment& assignment : topic.assignments().partitions()) {
      if (assignment.has_partition()) return Invalid("list new partitions in order, without partition numbers");
      ReplicaList& replicas = to.assignments->emplace_back();
      for (const int32_t broker : assignment.broker_ids()) replicas.push_back(NodeId(broker));
    }
  }
  return request;
}

std::string EncodePartitionsCreated(const controller::CreatePartitionsResponse& response) {
  v1::CreatePartitionsResponse out;
  for (const controller::CreatePartitionsResponse::Topic& topic : response.topics) {
    v1::TopicOutcome* to = out.add_topics();
    to->set_name(topic.name);
    if (!topic.status.ok()) ToWire(topic.status, to->mutable_error());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::CreatePartitionsResponse> DecodePartitionsCreated(absl::string_view bytes) {
  v1::CreatePartitionsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::CreatePartitionsResponse response;
  for (const v1::TopicOutcome& topic : in.topics()) {
    response.topics.push_back({topic.name(), topic.has_error() ? FromWire(topic.error()) : absl::OkStatus()});
  }
  return response;
}

namespace {

Verdict JudgeCreatePartitions(const RuleInput& p, const controller::CreatePartitionsRequest& request) {
  using Response = controller::CreatePartitionsResponse;
  return EachItem(request, &controller::CreatePartitionsRequest::topics, &Response::topics, [&](const auto& topic) {
    return Response::Topic{topic.name, p.access.Check(AclOperation::kAlter, security::Resource::Topic(topic.name))};
  });
}

void AuditCreatePartitions(const controller::CreatePartitionsRequest& request,
                           const controller::CreatePartitionsResponse& response, AuditLines* lines) {
  if (request.validate_only) return;
  for (size_t i = 0; i < std::min(request.topics.size(), response.topics.size()); ++i) {
    if (!response.topics[i].status.ok()) continue;
    lines->push_back(
        absl::StrCat("event=partitions_added topic=", request.topics[i].name, " partitions=", request.topics[i].count));
  }
}

double AddedPartitions(const controller::CreatePartitionsRequest& request,
                       const controller::CreatePartitionsResponse* response, const MetadataImage& image,
                       const config::Values& /*file*/) {
  return SumTopics(request, response, [&](const auto& topic) -> int64_t {
    const std::optional<TopicInfo> found = image.FindTopic(topic.name);
    return int64_t{topic.count} - (found.has_value() ? found->partition_count : 0);
  });
}

}  // namespace

void AddCreatePartitions(RequestTable* table) {
  AddProtoRequest<controller::CreatePartitionsRequest>(
      table,
      {kCreatePartitions, &EncodeCreatePartitions, &DecodeCreatePartitions, &Alone<&EncodePartitionsCreated>,
       &DecodePartitionsCreated},
      {.level = kQuorateVersionMin,
       .needs = &JudgeCreatePartitions,
       .decide = &controller::Controller::CreatePartitions,
       .audit = &AuditCreatePartitions,
       .mutations = &AddedPartitions});
}

}  // namespace quorate::requests
