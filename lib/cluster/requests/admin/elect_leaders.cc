// ElectLeaders. The controller decides it in controller/leader_elections.cc.
#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/limits.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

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
  if (in.all() && in.partitions_size() > 0) return Invalid("the fields `partitions` and `all` must not both be set");
  if (in.partitions_size() > static_cast<int>(limits::kRecordsPerOperationMax)) {
    return Invalid(absl::StrCat("one request may elect leaders of at most ", limits::kRecordsPerOperationMax,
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

namespace {

void AuditElectLeaders(const controller::ElectLeadersRequest& request, const controller::ElectLeadersResponse& response,
                       AuditLines* lines) {
  const auto elected = std::count_if(response.partitions.begin(), response.partitions.end(),
                                     [](const auto& partition) { return partition.status.ok(); });
  if (elected == 0) return;
  lines->push_back(
      absl::StrCat("event=leaders_elected type=", request.unclean ? "unclean" : "preferred", " partitions=", elected));
}

}  // namespace

void AddElectLeaders(RequestTable* table) {
  AddProtoRequest<controller::ElectLeadersRequest>(
      table, {kElectLeaders, &EncodeElectLeaders, &DecodeElectLeaders, &Alone<&EncodeElected>, &DecodeElected},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kAlter),
       .decide = &controller::Controller::ElectLeaders,
       .audit = &AuditElectLeaders});
}

}  // namespace quorate::requests
