// File: service/databases/sqlite/connection.h
//
// SQLite's C interface with owners and statuses. These calls follow no rules, and are for the library's own SQL.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_CONNECTION_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_CONNECTION_H_

#include <sqlite3.h>

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "quorate/sql_value.h"

namespace quorate::databases {

struct SqliteCloser {
  void operator()(sqlite3* db) const { sqlite3_close_v2(db); }
  void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
};
using SqliteConnection = std::unique_ptr<sqlite3, SqliteCloser>;
using SqliteStatement = std::unique_ptr<sqlite3_stmt, SqliteCloser>;

inline constexpr char kSqliteFile[] = "/database.sqlite";
inline constexpr int kSqliteBusyMs = 10'000;

// Opens or creates the database at `path`, and runs `setup`. The connection obeys a FixedSqlTime.
absl::StatusOr<SqliteConnection> OpenSqlite(const std::string& path, const char* setup = "");

// The last error. Only a violated constraint is FailedPrecondition: records before the first migration need that.
absl::Status SqliteError(sqlite3* db);
// The last result's primary code, also if the application has turned on extended ones.
inline int SqliteCode(sqlite3* db) { return sqlite3_errcode(db) & 0xff; }
inline bool IsInTransaction(sqlite3* db) { return sqlite3_get_autocommit(db) == 0; }

absl::Status ExecSqlite(sqlite3* db, const std::string& statements);
// Null after an error, and for a text without a statement.
SqliteStatement PrepareSqlite(sqlite3* db, const char* text, const char** rest = nullptr);
absl::StatusOr<SqlRows> QuerySqlite(sqlite3* db, const std::string& text, absl::Span<const SqlValue> parameters = {});
// The first value of the first row. 0 without one, and after an error.
int64_t SqliteNumber(sqlite3* db, const std::string& text);

// The parameters must outlive the statement's run. Returns SQLite's code.
int BindSqlValues(sqlite3_stmt* statement, absl::Span<const SqlValue> parameters);
SqlRow CurrentSqlRow(sqlite3_stmt* statement);
std::string QuotedSqlName(absl::string_view name);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_CONNECTION_H_
