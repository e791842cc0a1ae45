// File: service/databases/sqlite/stored_calls.h
//
// The calls of date functions in a schema's indexes, generated columns and CHECK constraints.
//
// SQLite refuses "now" in those places: an index entry that was computed from it can never be found again, and the
// database then counts as damaged. A replaced function (functions.h) isn't told where it is called. So it refuses "now"
// whenever its arguments fit a stored call. The functions are pure.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_STORED_CALLS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_STORED_CALLS_H_

#include <optional>
#include <string>
#include <vector>

namespace quorate::databases {

struct StoredDateCall {
  std::string function;
  std::vector<std::optional<std::string>> arguments;  // nullopt: anything but a string literal

  [[nodiscard]] bool Fits(const std::string& name, const std::vector<std::string>& values) const;
};

// `definition` is a CREATE TABLE or a CREATE INDEX.
void FindStoredDateCalls(const std::string& definition, std::vector<StoredDateCall>* calls);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_STORED_CALLS_H_
