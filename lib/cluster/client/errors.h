// File: cluster/client/errors.h
//
// Builds the error statuses that Producer, Consumer and AdminClient return.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_CLIENT_ERRORS_H_
#define QUORATE_CLUSTER_CLIENT_ERRORS_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::client {

// Returns the status for an error from a partition or a coordinator. The message is `text` plus the error's name.
absl::Status RecordError(wire::ErrorCode error, Outcome outcome, absl::string_view text);
// The refusal for a topic of an application's data plane.
absl::Status NoRecordsIn(absl::string_view topic);

// Returns the status for an error code in an admin response, or OK for NONE. If `message` is missing, the status gets a
// standard explanation of the code.
absl::Status KafkaStatus(wire::ErrorCode error, const std::optional<std::string>& message = std::nullopt);
// Returns the KafkaStatus for the error fields of `part`, which is a response or one entry in a response.
template <typename Part>
absl::Status StatusOf(const Part& part) {
  if constexpr (requires { part.error_message; }) {
    return KafkaStatus(part.error_code, part.error_message);
  } else {
    return KafkaStatus(part.error_code);
  }
}

template <typename T>
absl::StatusOr<T> Decoded(const absl::StatusOr<std::string>& bytes, absl::StatusOr<T> (*decode)(absl::string_view)) {
  if (!bytes.ok()) return bytes.status();
  return decode(*bytes);
}

// Returns a copy of `status` whose message starts with `context` and a colon.
absl::Status WithContext(absl::string_view context, const absl::Status& status);
// Unlike Restated, it keeps the status's marks, such as that of a failed handshake, and leaves alone a status without a
// detail.
absl::Status WithOutcome(const absl::Status& status, Outcome outcome);

absl::Status MalformedResponse(absl::string_view problem);
absl::Status MismatchedResponse();
// The error of a request that the client has abandoned at a silent server. The test also sees through WithContext.
absl::Status ServerFroze(Outcome outcome);
bool HasServerFrozen(const absl::Status& status);
absl::Status NodeStopped();
absl::Status NoBroker();

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_ERRORS_H_
