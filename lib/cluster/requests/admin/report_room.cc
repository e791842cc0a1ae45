// ReportRoom. The controller decides it in controller/growth.cc.
#include "cluster/requests/kafka_request.h"
#include "controller/controller.h"
#include "wire/messages/quorate.h"

namespace quorate::requests {

void AddReportRoom(RequestTable* table) {
  AddKafkaRequest<wire::ReportRoomRequest, wire::ReportRoomResponse>(table, {.version = 0},
                                                                     {.level = kQuorateVersionSafeDefaults,
                                                                      .needs = OnCluster(AclOperation::kClusterAction),
                                                                      .decide = &controller::Controller::ReportRoom,
                                                                      .audit = nullptr,
                                                                      .repeatable = true});
}

}  // namespace quorate::requests
