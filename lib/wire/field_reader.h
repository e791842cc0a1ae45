// File: wire/field_reader.h
//
// Fills a struct from bytes by its description (wire/describe.h).
//
// Pure functions; any thread.
#ifndef QUORATE_WIRE_FIELD_READER_H_
#define QUORATE_WIRE_FIELD_READER_H_

#include <cstdint>

#include "wire/fields.h"
#include "wire/reader.h"

namespace quorate::wire {

// `in` records success or failure. Returns the name of the first field that couldn't be read, or null.
const char* ReadFields(Value of_struct, int16_t version, bool flexible, Reader* in);

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_FIELD_READER_H_
