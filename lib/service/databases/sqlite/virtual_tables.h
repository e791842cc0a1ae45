// File: service/databases/sqlite/virtual_tables.h
//
// The schema's virtual tables whose connection has a past: something that is not in the database, and yet can decide
// what a record does. docs/internals/sqlite.md says what each remembers.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_VIRTUAL_TABLES_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_VIRTUAL_TABLES_H_

#include <map>
#include <set>
#include <string>

#include "service/databases/sqlite/connection.h"

namespace quorate::databases {

// The tables that one statement names, also through views and triggers, in lower case.
struct TableUses {
  void Note(int action, const char* table);  // takes the authorizer's arguments

  std::set<std::string> read, changed;
};

class VirtualTables {
 public:
  // A mention of a module anywhere in a table's definition counts. A false match costs only time.
  static absl::StatusOr<VirtualTables> Read(sqlite3* db);

  // Whether an FTS4 index may have the columns of another table.
  [[nodiscard]] bool has_borrowed_columns() const { return has_borrowed_columns_; }
  [[nodiscard]] bool has_fts5() const { return !fts5_settings_.empty(); }
  // These two know the inner tables.
  [[nodiscard]] bool HasFts5Settings(const char* table) const;
  [[nodiscard]] bool HasRtreeNodes(const char* table) const;

  [[nodiscard]] bool has_vocabularies() const { return !indexes_by_vocabulary_.empty(); }
  // Fails if the statement changes an FTS5 index and reads its fts5vocab table. SQLite 3.40 then uses freed memory,
  // and may still report success.
  [[nodiscard]] absl::Status CheckVocabularies(const TableUses& uses) const;

 private:
  bool has_borrowed_columns_ = false;
  std::set<std::string> fts5_settings_, rtree_nodes_;  // in lower case
  std::map<std::string, std::string> indexes_by_vocabulary_;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_VIRTUAL_TABLES_H_
