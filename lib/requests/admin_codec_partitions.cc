// The encoding of CreatePartitions, ElectLeaders and AlterReassignments.
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/v1/admin.pb.h"
#include "requests/admin_codec.h"
#include "requests/admin_wire.h"
#include "requests/strict_parse.h"

namespace quorate::requests {

// ---- CreatePartitions ----------------------------------------------------------------------------------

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
      if (assignment.has_partition()) return Invalid("new partitions are assigned in order, without their numbers");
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

// ---- ElectLeaders --------------------------------------------------------------------------------------

std::string EncodeElectLeaders(const controller::ElectLeadersRequest& request) {
  v1::ElectLeadersRequest out;
  out.set_unclean(request.unclean);
  out.set_all(!request.partitions.has_value());
  if (request.partitions.has_value()) {
    for (const controller::ElectLeadersRequest::Partition& partition : *request.partitions) {
      v1::PartitionName* to = out.add_partitions();
      to->set_topic(partition.topic);
      to->set_partition(partition.partition);
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::ElectLeadersRequest> DecodeElectLeaders(absl::string_view bytes, bool* forwarded) {
  v1::ElectLeadersRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  if (in.all() && in.partitions_size() > 0) return Invalid("partitions must not be given together with all");
  if (in.partitions_size() > static_cast<int>(limits::kRecordsPerOperationMax)) {
    return Invalid(absl::StrCat("one request elects leaders of at most ", limits::kRecordsPerOperationMax,
                                " partitions, not ", in.partitions_size()));
  }
  controller::ElectLeadersRequest request;
  request.unclean = in.unclean();
  if (in.all()) return request;
  request.partitions.emplace();
  for (const v1::PartitionName& partition : in.partitions()) {
    if (absl::Status bad = CheckName(partition.topic()); !bad.ok()) return bad;
    request.partitions->push_back({partition.topic(), partition.partition()});
  }
  return request;
}

std::string EncodeElected(const controller::ElectLeadersResponse& response) {
  v1::ElectLeadersResponse out;
  for (const controller::ElectLeadersResponse::Partition& partition : response.partitions) {
    v1::ElectionOutcome* to = out.add_partitions();
    to->mutable_partition()->set_topic(partition.topic);
    to->mutable_partition()->set_partition(partition.partition);
    if (!partition.status.ok()) ToWire(partition.status, to->mutable_error());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::ElectLeadersResponse> DecodeElected(absl::string_view bytes) {
  v1::ElectLeadersResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::ElectLeadersResponse response;
  for (const v1::ElectionOutcome& outcome : in.partitions()) {
    response.partitions.push_back({outcome.partition().topic(), outcome.partition().partition(),
                                   outcome.has_error() ? FromWire(outcome.error()) : absl::OkStatus()});
  }
  return response;
}

// ---- AlterReassignments --------------------------------------------------------------------------------

std::string EncodeAlterReassignments(const controller::AlterReassignmentsRequest& request) {
  v1::AlterReassignmentsRequest out;
  out.set_keep_replication_factor(!request.allow_replication_factor_change);
  for (const controller::AlterReassignmentsRequest::Partition& partition : request.partitions) {
    v1::Reassignment* to = out.add_partitions();
    to->mutable_partition()->set_topic(partition.topic);
    to->mutable_partition()->set_partition(partition.partition);
    to->set_cancel(!partition.replicas.has_value());
    for (const NodeId broker : partition.replicas.value_or(ReplicaList())) to->add_broker_ids(broker.value());
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterReassignmentsRequest> DecodeAlterReassignments(absl::string_view bytes,
                                                                               bool* forwarded) {
  v1::AlterReassignmentsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  *forwarded = in.forwarded();
  if (in.partitions_size() > static_cast<int>(limits::kRecordsPerOperationMax)) {
    return Invalid(absl::StrCat("one request reassigns at most ", limits::kRecordsPerOperationMax, " partitions, not ",
                                in.partitions_size()));
  }
  controller::AlterReassignmentsRequest request;
  request.allow_replication_factor_change = !in.keep_replication_factor();
  for (const v1::Reassignment& from : in.partitions()) {
    if (absl::Status bad = CheckName(from.partition().topic()); !bad.ok()) return bad;
    if (from.cancel() && from.broker_ids_size() > 0) return Invalid("brokers must not be given together with cancel");
    request.partitions.push_back({from.partition().topic(), from.partition().partition()});
    if (from.cancel()) continue;
    ReplicaList& replicas = request.partitions.back().replicas.emplace();
    for (const int32_t broker : from.broker_ids()) replicas.push_back(NodeId(broker));
  }
  return request;
}

std::string EncodeReassigned(const controller::AlterReassignmentsResponse& response) {
  return EncodeElected({response.partitions});
}

absl::StatusOr<controller::AlterReassignmentsResponse> DecodeReassigned(absl::string_view bytes) {
  absl::StatusOr<controller::ElectLeadersResponse> outcomes = DecodeElected(bytes);
  if (!outcomes.ok()) return outcomes.status();
  return controller::AlterReassignmentsResponse{std::move(outcomes->partitions)};
}

}  // namespace quorate::requests
