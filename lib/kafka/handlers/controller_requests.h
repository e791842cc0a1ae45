// File: kafka/handlers/controller_requests.h
//
// The one handler of all APIs whose messages go to the active controller unchanged (requests/kafka_request.h). Each
// API's file in lib/requests has its version and permission, and lib/requests checks that permission.
//
// Threads: as in backend.h.
#ifndef QUORATE_KAFKA_HANDLERS_CONTROLLER_REQUESTS_H_
#define QUORATE_KAFKA_HANDLERS_CONTROLLER_REQUESTS_H_

#include "kafka/handlers/backend.h"
#include "requests/request_table.h"

namespace quorate::kafka {

// `requests` is the table of Backend::requests, and must outlive `table`.
void ServeControllerRequests(const Backend& backend, const requests::RequestTable& requests, ApiTable* table);

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_HANDLERS_CONTROLLER_REQUESTS_H_
