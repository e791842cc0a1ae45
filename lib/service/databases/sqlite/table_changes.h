// File: service/databases/sqlite/table_changes.h
//
// What some statements can do to the tables, as the authorizer sees it when they and their triggers are prepared.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_TABLE_CHANGES_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_TABLE_CHANGES_H_

#include <map>
#include <set>
#include <string>

namespace quorate::databases {

// All names are in lower case.
struct TableChanges {
  std::set<std::string> inserted = {};
  std::set<std::string> deleted = {};
  std::map<std::string, std::set<std::string>> updated = {};  // with their columns
  std::set<std::string> dropped = {};
  std::set<std::string> altered = {};
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_TABLE_CHANGES_H_
