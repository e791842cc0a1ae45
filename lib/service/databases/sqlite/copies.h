// File: service/databases/sqlite/copies.h
//
// Copies of a whole database, for checkpoints and installs. The functions block, and keep no state.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_COPIES_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_COPIES_H_

#include <string>

#include "service/databases/sqlite/connection.h"

namespace quorate::databases {

// A copy that fills the disk fails the member's own writes too.
absl::Status CheckRoomForSqlite(sqlite3* db, const std::string& directory);
// SQLite checks no page if it lacks a collation or a function of the schema. Those of `own` may not be thread-safe, so
// `checker` gets stand-ins.
void AddSqlStandIns(sqlite3* own, sqlite3* checker);
// A copy takes damaged pages along.
absl::Status CheckSqlitePages(sqlite3* db);
// Replaces all of `to` in one transaction.
absl::Status CopySqlite(sqlite3* from, sqlite3* to);
// The same for a member's database, whose page size may differ.
absl::Status ReplaceSqlite(sqlite3* from, sqlite3* to);
bool HasOtherEncoding(sqlite3* db, sqlite3* other);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_COPIES_H_
