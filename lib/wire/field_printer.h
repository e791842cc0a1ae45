// File: wire/field_printer.h
//
// Shows a struct as JSON by its description (wire/describe.h).
//
// Pure functions; any thread.
#ifndef QUORATE_WIRE_FIELD_PRINTER_H_
#define QUORATE_WIRE_FIELD_PRINTER_H_

#include <cstdint>
#include <string>

#include "wire/fields.h"

namespace quorate::wire {

// Fields are in wire order. Bytes appear as text if they are printable, else as "hex:00ff".
std::string PrintFields(Value of_struct, int16_t version);

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_FIELD_PRINTER_H_
