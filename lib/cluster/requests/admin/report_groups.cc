// ReportGroups. The controller decides it in controller/raft_topics.cc.
#include "cluster/requests/kafka_request.h"
#include "controller/raft_topics.h"

namespace quorate::requests {

void AddReportGroups(RequestTable* table) {
  AddKafkaRequest<wire::ReportGroupsRequest, wire::ReportGroupsResponse>(
      table, {.version = 0},
      {.level = kQuorateVersionMin,
       .needs = OnCluster(AclOperation::kClusterAction),
       .decide = &controller::ReportGroups,
       .audit = nullptr,
       .repeatable = true});
}

}  // namespace quorate::requests
