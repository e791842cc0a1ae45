// File: service/databases/sqlite/logged_key.h
//
// The database's key (DiskStateMachine::ApplyLoggedKey), which is also where today's rules begin: the second rules,
// exact maths, keyed random numbers and row hashes. It is stored in the table quorate_note, so every copy has it, and
// earlier records replay by their own rules.
//
// Any thread may use this, for a connection of its own.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_LOGGED_KEY_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_LOGGED_KEY_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "service/databases/sqlite/connection.h"

namespace quorate::databases {

struct LoggedKey {
  std::string bytes = {};               // empty if the database has none
  int32_t first_migration = INT32_MAX;  // that follows it
};

absl::StatusOr<LoggedKey> ReadLoggedKey(sqlite3* db);
// In the open transaction.
absl::Status StoreLoggedKey(sqlite3* db, const LoggedKey& key);
// Removes what the earlier rules have allowed, and today's don't. The connection has the exact maths already.
absl::Status ConvertForLoggedKey(sqlite3* db);

// The FTS4 indexes whose automerge is on.
absl::StatusOr<std::vector<std::string>> FindAutomergingIndexes(sqlite3* db);
inline constexpr int64_t kAutomergeRow = 2;  // in such an index's inner table *_stat

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_LOGGED_KEY_H_
