// File: service/databases/sqlite/functions.h
//
// Replaces those of SQLite's functions whose results differ between members. An authorizer can't do this job: it sees
// neither a column's default nor an argument's value.
//
// SQLite can't give a replaced function back. The original therefore runs on a second, empty connection: outside of
// records and migrations, and for a date once its modifiers are checked. Only the apply thread uses the class.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_FUNCTIONS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_FUNCTIONS_H_

#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "service/databases/sqlite/connection.h"
#include "service/databases/sqlite/scope.h"
#include "service/databases/sqlite/stored_calls.h"

namespace quorate::databases {

// Whether the function takes a time and modifiers.
bool IsDateFunction(const char* name);

class SqlFunctions {
 public:
  // `*scope` is the current one, or null.
  SqlFunctions(sqlite3* db, SqlScope* const* scope) : db_(db), scope_(scope) {}

  // Leaves alone what the application has replaced itself.
  absl::Status Install();
  void ForgetSchema() { stored_calls_.reset(); }

 private:
  struct Call {
    const std::string& name;
    sqlite3_context* context;
    absl::Span<sqlite3_value*> arguments;
    SqliteStatement& original;  // null until its first use
  };
  using Body = void (SqlFunctions::*)(SqlScope&, const Call&);
  struct Replacement {
    SqlFunctions* owner;
    std::string name;
    Body body;
    std::map<int, SqliteStatement> originals = {};  // on `plain_`, by the number of arguments
  };

  static void Dispatch(sqlite3_context* context, int count, sqlite3_value** values);
  void CallOriginal(const Call& call);
  void Draw(SqlScope& scope, const Call& call);
  static bool FillAtRandom(SqlScope& scope, unsigned char* bytes, uint64_t size);
  void ComputeDate(SqlScope& scope, const Call& call);
  void Forbid(SqlScope& scope, const Call& call);
  absl::Status ReadStoredCalls();

  sqlite3* const db_;
  SqlScope* const* const scope_;
  SqliteConnection plain_;  // opened at its first use
  std::list<Replacement> replacements_;
  std::optional<std::vector<StoredDateCall>> stored_calls_;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_FUNCTIONS_H_
