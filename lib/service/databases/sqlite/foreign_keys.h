// File: service/databases/sqlite/foreign_keys.h
//
// Which foreign keys some changes can affect. The answers follow from the schema and the statements, and never from the
// rows, so they cost little. They err on the side of "yes". The functions keep no state.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_FOREIGN_KEYS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_FOREIGN_KEYS_H_

#include <set>
#include <string>
#include <tuple>

#include "service/databases/sqlite/connection.h"
#include "service/databases/sqlite/table_changes.h"

namespace quorate::databases {

// One column of a foreign key. All names are in lower case.
struct ForeignKeyColumn {
  std::string child;
  std::string from;
  std::string parent;
  std::string to;  // empty for the parent's primary key
  bool acts_on_update;
  bool acts_on_delete;

  bool operator<(const ForeignKeyColumn& other) const {
    return std::tie(child, from, parent, to, acts_on_update, acts_on_delete) <
           std::tie(other.child, other.from, other.parent, other.to, other.acts_on_update, other.acts_on_delete);
  }
};
using ForeignKeys = std::set<ForeignKeyColumn>;

absl::StatusOr<ForeignKeys> ListForeignKeys(sqlite3* db);

// REPLACE deletes rows, and the authorizer isn't told. This adds the tables in which the statement may do that.
absl::Status AddReplacedRows(sqlite3* db, const char* statement, TableChanges* changes);

// Whether the changes would set off the key's ON DELETE or ON UPDATE.
absl::StatusOr<bool> SetsOffAction(sqlite3* db, const ForeignKeyColumn& key, const TableChanges& changes);
// Whether the changes can leave a row of the child without its parent.
absl::StatusOr<bool> CanViolate(sqlite3* db, const ForeignKeyColumn& key, const TableChanges& changes);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_FOREIGN_KEYS_H_
