// File: service/databases/sqlite/row_hashes.h
//
// Hashes each row that a record or a migration changes, for DiskStateMachine::HashOfChanges.
//
// Only the application's ordinary tables count. What a virtual table writes to its inner tables depends on how a member
// groups its records, and on the release of SQLite. Members of different releases compare the sums, so the hash is part
// of the format. Only the apply thread uses the class.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_ROW_HASHES_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_ROW_HASHES_H_

#include <sqlite3.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "service/databases/sqlite/scope.h"

namespace quorate::databases {

class RowHashes {
 public:
  // `*scope` is the current one, or null.
  RowHashes(sqlite3* db, SqlScope* const* scope) : db_(db), scope_(scope) {}

  // Only with the database's key: the preupdate hook changes how many steps a DELETE takes, and so what earlier
  // records did. Prepared statements must be forgotten afterwards.
  void Watch(bool is_on);
  void ForgetSchema() { tables_.reset(); }
  // For a scope that has ended, and whose changes are kept. The connection must have read the schema since.
  absl::StatusOr<uint64_t> Sum(const SqlScope& scope);

 private:
  static void AddRow(void* self, sqlite3* db, int action, const char* database, const char* table,
                     sqlite3_int64 old_rowid, sqlite3_int64 new_rowid);

  sqlite3* const db_;
  SqlScope* const* const scope_;
  bool is_on_ = false;
  std::optional<std::set<std::string>> tables_;  // the names in SqlScope::row_hashes that count
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_ROW_HASHES_H_
