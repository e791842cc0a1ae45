// File: service/databases/sqlite/exact_maths.h
//
// Replaces SQLite's powers, logarithms and trigonometric functions by correctly rounded ones from MPFR. The C library's
// last bit depends on its release, and on whether the processor has FMA. SQLite's other functions of numbers use only
// operations that IEEE 754 defines exactly.
//
// Any thread may use this, for a connection of its own.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_EXACT_MATHS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_EXACT_MATHS_H_

#include <sqlite3.h>

#include <string>

#include "absl/status/status.h"

namespace quorate::databases {

// Leaves alone what the application has replaced itself, and adds none that this build of SQLite lacks.
absl::Status InstallExactMaths(sqlite3* db);
// Whether the text may call one of those functions.
bool MentionsInexactMaths(const std::string& sql);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_EXACT_MATHS_H_
