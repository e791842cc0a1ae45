// File: client/errors.h
//
// Builds the statuses that the clients return.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLIENT_ERRORS_H_
#define QUORATE_CLIENT_ERRORS_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::client {

// The status for an error of a partition or a coordinator. `text` says what failed; the error's name is appended.
absl::Status RecordError(wire::ErrorCode error, Outcome outcome, absl::string_view text);

// The status for an error code in an admin response; OK for NONE. Without a message, it explains the code.
absl::Status KafkaStatus(wire::ErrorCode error, const std::optional<std::string>& message = std::nullopt);
// The same for a response, or a part of one, that has an error_code and perhaps an error_message.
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

// `status` with "context: " before its message.
absl::Status WithContext(absl::string_view context, const absl::Status& status);
absl::Status WithOutcome(const absl::Status& status, Outcome outcome);

absl::Status MalformedResponse(absl::string_view problem);
absl::Status MismatchedResponse();
absl::Status NodeStopped();
absl::Status NoBroker();

}  // namespace quorate::client

#endif  // QUORATE_CLIENT_ERRORS_H_
