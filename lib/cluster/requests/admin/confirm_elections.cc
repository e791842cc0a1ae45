// ConfirmElections. The controller decides it in controller/lossy_elections.cc.
#include "absl/strings/str_cat.h"
#include "cluster/requests/kafka_request.h"
#include "controller/lossy_elections.h"

namespace quorate::requests {
namespace {

void AuditConfirmElections(const wire::ConfirmElectionsRequest& /*request*/,
                           const wire::ConfirmElectionsResponse& response, AuditLines* lines) {
  if (response.confirmed.empty()) return;
  const auto& first = response.confirmed.front();
  lines->push_back(absl::StrCat("event=elections_confirmed partitions=", response.confirmed.size(),
                                " first=", first.topic, "-", first.partition));
}

}  // namespace

void AddConfirmElections(RequestTable* table) {
  AddKafkaRequest<wire::ConfirmElectionsRequest, wire::ConfirmElectionsResponse>(
      table, {.version = 0},
      {.level = kQuorateVersionSafeDefaults,
       .needs = OnCluster(AclOperation::kAlter),
       .decide = &controller::ConfirmElections,
       .audit = &AuditConfirmElections,
       .repeatable = true});
}

}  // namespace quorate::requests
