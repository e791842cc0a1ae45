// AlterReassignments. The controller decides it in controller/reassignments.cc.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/limits.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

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
    return Invalid(absl::StrCat("one request may reassign at most ", limits::kRecordsPerOperationMax,
                                " partitions, not ", in.partitions_size()));
  }
  controller::AlterReassignmentsRequest request;
  request.allow_replication_factor_change = !in.keep_replication_factor();
  for (const v1::Reassignment& from : in.partitions()) {
    if (absl::Status bad = CheckName(from.partition().topic()); !bad.ok()) return bad;
    if (from.cancel() && from.broker_ids_size() > 0)
      return Invalid("the fields `broker_ids` and `cancel` must not both be set");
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

namespace {

void AuditReassignments(const controller::AlterReassignmentsRequest& request,
                        const controller::AlterReassignmentsResponse& response, AuditLines* lines) {
  for (size_t i = 0; i < std::min(request.partitions.size(), response.partitions.size()); ++i) {
    if (!response.partitions[i].status.ok()) continue;
    const auto& [topic, partition, target] = request.partitions[i];
    lines->push_back(absl::StrCat("event=reassignment_", target.has_value() ? "started" : "cancelled", " topic=", topic,
                                  " partition=", partition,
                                  target.has_value() ? " replicas=" + LoggedIds(*target) : ""));
  }
}

// A request that cancels a reassignment isn't retried. If the first attempt succeeded, the retry would fail.
bool CancelsNothing(const controller::AlterReassignmentsRequest& request) {
  return std::all_of(request.partitions.begin(), request.partitions.end(),
                     [](const auto& partition) { return partition.replicas.has_value(); });
}

}  // namespace

void AddReassignments(RequestTable* table) {
  AddProtoRequest<controller::AlterReassignmentsRequest>(
      table,
      {kAlterReassignments, &EncodeAlterReassignments, &DecodeAlterReassignments, &Alone<&EncodeReassigned>,
       &DecodeReassigned},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kAlter),
       .decide = &controller::Controller::AlterReassignments,
       .audit = &AuditReassignments,
       .repeatable = &CancelsNothing});
}

}  // namespace quorate::requests
