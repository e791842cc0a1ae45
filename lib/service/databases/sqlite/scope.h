// File: service/databases/sqlite/scope.h
//
// The stretch of time in which the application's SQL follows rules: one record, one migration, or one client's read.
// All that its SQL may see of the world is here, and so is the verdict. Outside of a scope, SQLite acts as it always
// does. Only the apply thread uses it.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_SCOPE_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_SCOPE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "quorate/types.h"
#include "service/databases/sqlite/clock.h"
#include "service/databases/sqlite/file_failures.h"
#include "service/databases/sqlite/keyed_random.h"
#include "service/databases/sqlite/table_changes.h"

namespace quorate::databases {

struct SqlScope {
  enum class Kind {
    kRecord,
    kMigration,
    kRead,
    // A client's SQL in a record before the first migration. Members of release 0.5 may apply that record too. They
    // have no shared time or random values, so these are refused.
    kEarlyRecord,
  };

  // The first cause counts. What follows it may differ between members.
  void Refuse(absl::string_view why) {
    if (refusal.ok()) refusal = absl::FailedPreconditionError(absl::StrCat("SQLite: ", why));
  }
  [[nodiscard]] const absl::Status& verdict() const { return fault.ok() ? refusal : fault; }

  Kind kind;
  Offset offset = {};
  absl::Time time = {};
  absl::string_view data = {};
  bool has_rules_2 = false;
  bool may_use_temp = false;
  bool counts_roughly = false;  // see step_limit.h

  std::optional<FixedSqlTime> clock = {};
  absl::string_view key = {};                    // the database's; empty before it has one
  std::optional<KeyedRandom> keyed_random = {};  // made at its first use
  std::optional<Xoshiro> random = {};            // likewise, without a key
  std::string keyword = {};  // of the running statement; empty for those on the application's own handles
  bool is_from_client = false;
  bool changes_schema = false;
  bool has_new_virtual_table = false;  // no savepoint has begun since it was made
  bool counts_steps = true;
  bool has_borrowed_columns = false;              // at its start, an FTS4 index may have those of another table
  bool removes_rtree_node = false;                // of an R-tree that existed at its start
  uint64_t file_failures = SqliteFileFailures();  // at its start
  bool has_rolled_back = false;                   // to a savepoint of the application's
  bool is_count_close = false;                    // the verdict needs an exact count of steps
  bool lacks_rowids = false;                      // the refusal may be due to a used-up AUTOINCREMENT counter
  std::string protected_write = {};               // why a write to a virtual table's inner table couldn't be prepared
  bool may_set_automerge = false;                 // of an FTS4 index
  TableChanges changes = {};                      // of a migration
  std::map<std::string, uint64_t, std::less<>> row_hashes = {};  // by table (row_hashes.h)

  absl::Status refusal = {};  // every member meets it
  absl::Status fault = {};    // of this machine
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_SCOPE_H_
