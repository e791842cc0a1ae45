// A quorum member's log in an SQLite database, one row for each batch.
#ifndef QUORATE_EXAMPLES_CUSTOM_ADAPTERS_SQLITE_LOG_H_
#define QUORATE_EXAMPLES_CUSTOM_ADAPTERS_SQLITE_LOG_H_

#include <memory>
#include <string>

#include "quorate/storage.h"

namespace custom {

// Creates an empty log, once. Opening never does: a member that lost its log must not take it for an empty one.
absl::Status FormatSqliteLog(const std::string& path, const quorate::StoreOwner& owner);
// The store keeps the database locked. It reports a database that is missing or in use from Open.
std::unique_ptr<quorate::LogStore> NewSqliteLog(const std::string& path);

}  // namespace custom

#endif  // QUORATE_EXAMPLES_CUSTOM_ADAPTERS_SQLITE_LOG_H_
