// File: client/errors.h
//
// Builds the statuses that the clients return.
//
// Pure functions; any thread.
#ifndef QUORATE_CLIENT_ERRORS_H_
#define QUORATE_CLIENT_ERRORS_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::client {

// The status for an error of a partition or a coordinator. `text` names the subject, and any detail beyond the code.
absl::Status RecordError(wire::ErrorCode error, Outcome outcome, absl::string_view text);

absl::Status NodeStopped();
absl::Status NoBroker();

}  // namespace quorate::client

#endif  // QUORATE_CLIENT_ERRORS_H_
