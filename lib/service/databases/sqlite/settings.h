// File: service/databases/sqlite/settings.h
//
// A connection's settings, which aren't in the database and yet decide what a record does.
//
// A migration can switch some of them. They then follow from the applied texts, which every copy of the database has.
// The others come from SqliteOptions::set_up, and members compare those. Any thread may use this, for a connection of
// its own.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_SETTINGS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_SETTINGS_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "service/databases/sqlite/connection.h"

namespace quorate::databases {

bool IsSwitchablePragma(const char* name);

struct SqlPragma {
  std::string name;        // empty if the statement is no pragma
  std::optional<bool> on;  // nullopt without a value, and for one that is neither on nor off
};
SqlPragma SqlPragmaIn(const std::vector<std::string>& tokens);

class SqlSwitches {
 public:
  explicit SqlSwitches(sqlite3* db) : db_(db) {}

  // No statement may be running.
  absl::Status Set(const std::string& name, bool on);
  // Gives each setting the value that those logged texts leave it with, or else the one that it had at first.
  absl::Status Follow(absl::Span<const std::string> applied_migrations);

 private:
  sqlite3* const db_;
  std::map<std::string, bool> originals_;  // of those that Set has changed
};

// Of the pragmas that decide what a record does, those that are on, as "name,name".
std::string SqlPragmasThatAreOn(sqlite3* db);
// For OpenedDatabase::settings.
absl::StatusOr<std::map<std::string, std::string>> DescribeSqlSettings(sqlite3* db);

struct BreakingPragma {
  std::string message;
  bool is_fatal;  // no member can run with it
};
std::vector<BreakingPragma> FindBreakingPragmas(sqlite3* db);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_SETTINGS_H_
