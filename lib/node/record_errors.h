// File: node/record_errors.h
//
// Converts a partition's error code into a status for in-process producers and consumers.
//
// Pure functions; any thread.
#ifndef QUORATE_NODE_RECORD_ERRORS_H_
#define QUORATE_NODE_RECORD_ERRORS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::node {

// `text`: the subject of the error, and any detail beyond the code.
absl::Status RecordError(wire::ErrorCode kafka_error, Outcome outcome, absl::string_view text);

}  // namespace quorate::node

#endif  // QUORATE_NODE_RECORD_ERRORS_H_
