// File: service/databases/sqlite/digest.h
//
// A checksum of a database's contents: the schema, and each row with its rowid and its values' types. It leaves out
// what equal replicas may differ in: the note, the pages, the planner's statistics, and a virtual table's inner tables.
// Members of different releases compare it, so it is part of the format. The functions block, and keep no state.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_DIGEST_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_DIGEST_H_

#include <string>
#include <vector>

#include "service/databases/sqlite/connection.h"

namespace quorate::databases {

struct SqliteTable {
  std::string name;
  bool is_virtual;
  bool has_rowid;
};

// The tables that the digest covers, by name.
absl::StatusOr<std::vector<SqliteTable>> ListSqliteTables(sqlite3* db);

// Spaces, comments, and the case and quotes of names don't count.
absl::StatusOr<uint64_t> DigestSqliteSchema(sqlite3* db);
absl::StatusOr<std::string> DigestSqlite(sqlite3* db);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_DIGEST_H_
