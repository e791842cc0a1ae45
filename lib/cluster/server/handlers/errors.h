// File: cluster/server/handlers/errors.h
//
// Converts a status into a Kafka error code and an error message. Kafka's command-line tools print the message
// verbatim.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_SERVER_HANDLERS_ERRORS_H_
#define QUORATE_CLUSTER_SERVER_HANDLERS_ERRORS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "wire/errors.h"

namespace quorate::kafka {

// Returns the status's own Kafka error code if it has one. Otherwise a transient failure gets a retriable code:
// NOT_CONTROLLER or REQUEST_TIMED_OUT. NOT_CONTROLLER means that this node isn't the active controller or is stopping.
// REQUEST_TIMED_OUT covers a missing leader, overload and timeouts.
wire::ErrorCode ErrorCodeOf(const absl::Status& status);

// Returns nullopt for an OK status.
std::optional<std::string> ErrorMessageOf(const absl::Status& status);

// Sets the error code and message in a response, or in one of its items.
template <typename Part>
void PutError(const absl::Status& status, Part* part) {
  part->error_code = ErrorCodeOf(status);
  part->error_message = ErrorMessageOf(status);
}

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_HANDLERS_ERRORS_H_
