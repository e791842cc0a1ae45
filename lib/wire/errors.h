// File: wire/errors.h
//
// Kafka's error codes as an enum. The public header quorate/kafka_errors.h holds the numbers.
//
// An ErrorCode converts implicitly to an integer, but the reverse needs a cast. A peer may send a code that has no
// enumerator here, so a switch over codes needs a default.
//
// These are constants, so any thread may read them.
#ifndef QUORATE_WIRE_ERRORS_H_
#define QUORATE_WIRE_ERRORS_H_

#include <cstdint>

#include "quorate/kafka_errors.h"

namespace quorate::wire {

enum ErrorCode : int16_t {
#define QUORATE_KAFKA_ERROR(constant, name) constant = kafka_errors::constant,
#include "base/kafka_errors.inc"
#undef QUORATE_KAFKA_ERROR
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_ERRORS_H_
