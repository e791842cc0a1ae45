// File: kafka/handlers/errors.h
//
// Converts a status into a Kafka error code, and an error message that tools print verbatim.
//
// Pure functions; any thread.
#ifndef QUORATE_KAFKA_HANDLERS_ERRORS_H_
#define QUORATE_KAFKA_HANDLERS_ERRORS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"

namespace quorate::kafka {

// Refusals already carry their code. Transient failures get a retriable one: REQUEST_TIMED_OUT if the outcome is
// unknown, NOT_CONTROLLER if the request certainly had no effect and another broker may know more.
int16_t ErrorCodeOf(const absl::Status& status);

// None for OK.
std::optional<std::string> ErrorMessageOf(const absl::Status& status);

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_HANDLERS_ERRORS_H_
