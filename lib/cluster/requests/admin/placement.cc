// DescribePlacement and RebalanceOwners. The controller decides them in controller/placement_requests.cc.
#include "absl/strings/str_cat.h"
#include "cluster/requests/kafka_request.h"
#include "controller/placement_requests.h"

namespace quorate::requests {
namespace {

void AuditRebalance(const wire::RebalanceOwnersRequest& request, const wire::RebalanceOwnersResponse& response,
                    AuditLines* lines) {
  if (request.forget && !response.more) lines->push_back("event=placement_forgotten");
  if (response.moved > 0) lines->push_back(absl::StrCat("event=owners_rebalanced partitions=", response.moved));
}

}  // namespace

void AddPlacement(RequestTable* table) {
  AddKafkaRequest<wire::DescribePlacementRequest, wire::DescribePlacementResponse>(
      table, {.version = 0},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kDescribe),
       .decide = &controller::Controller::DescribePlacement,
       .audit = nullptr,
       .repeatable = true});
  AddKafkaRequest<wire::RebalanceOwnersRequest, wire::RebalanceOwnersResponse>(
      table, {.version = 0},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kAlter),
       .decide = &controller::RebalanceOwners,
       .audit = &AuditRebalance,
       .repeatable = true});
}

}  // namespace quorate::requests
