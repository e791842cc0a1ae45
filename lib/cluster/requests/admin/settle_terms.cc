// SettleTerms. The controller decides it in controller/terms.cc.
#include "cluster/requests/kafka_request.h"
#include "controller/terms.h"

namespace quorate::requests {

void AddSettleTerms(RequestTable* table) {
  AddKafkaRequest<wire::SettleTermsRequest, wire::SettleTermsResponse>(
      table, {.version = 0},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kClusterAction),
       .decide = &controller::SettleTerms,
       .audit = nullptr,
       .repeatable = true});
}

}  // namespace quorate::requests
