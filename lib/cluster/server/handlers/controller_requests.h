// File: cluster/server/handlers/controller_requests.h
//
// The one handler of all APIs whose messages go to the active controller unchanged (cluster/requests/kafka_request.h).
// Each API's file in lib/cluster/requests has its version and permission, and lib/cluster/requests checks that
// permission.
//
// Threads: as in backend.h.
#ifndef QUORATE_CLUSTER_SERVER_HANDLERS_CONTROLLER_REQUESTS_H_
#define QUORATE_CLUSTER_SERVER_HANDLERS_CONTROLLER_REQUESTS_H_

#include "cluster/requests/request_table.h"
#include "cluster/server/handlers/backend.h"

namespace quorate::kafka {

// `requests` is the table of Backend::requests, and must outlive `table`.
void ServeControllerRequests(const Backend& backend, const requests::RequestTable& requests, ApiTable* table);

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_HANDLERS_CONTROLLER_REQUESTS_H_
