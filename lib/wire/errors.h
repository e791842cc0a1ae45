// File: wire/errors.h
//
// Kafka's error codes (quorate/kafka_errors.h), as a part of the protocol: wire::kNotLeaderOrFollower.
//
// Constants; any thread.
#ifndef QUORATE_WIRE_ERRORS_H_
#define QUORATE_WIRE_ERRORS_H_

#include "quorate/kafka_errors.h"

namespace quorate::wire {

using namespace kafka_errors;  // NOLINT(google-build-using-namespace): nothing but these numbers is in it

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_ERRORS_H_
