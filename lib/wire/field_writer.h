// File: wire/field_writer.h
//
// Writes a struct by its description (wire/describe.h).
//
// Pure functions; any thread.
#ifndef QUORATE_WIRE_FIELD_WRITER_H_
#define QUORATE_WIRE_FIELD_WRITER_H_

#include <cstdint>

#include "wire/fields.h"
#include "wire/writer.h"

namespace quorate::wire {

void WriteFields(Value of_struct, int16_t version, bool flexible, Writer* out);

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_FIELD_WRITER_H_
