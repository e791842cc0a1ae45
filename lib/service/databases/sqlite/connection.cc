#include "service/databases/sqlite/connection.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "service/databases/sqlite/clock.h"

namespace quorate::databases {
namespace {

int BindSqlValue(sqlite3_stmt* statement, int index, const SqlValue& value) {
  const std::string& bytes = value.text();
  switch (value.type()) {
    case SqlValue::Type::kInteger:
      return sqlite3_bind_int64(statement, index, value.integer());
    case SqlValue::Type::kReal:
      return sqlite3_bind_double(statement, index, value.real());
    case SqlValue::Type::kText:
      return sqlite3_bind_text64(statement, index, bytes.data(), bytes.size(), SQLITE_STATIC, SQLITE_UTF8);
    case SqlValue::Type::kBlob:
      return sqlite3_bind_blob64(statement, index, bytes.data(), bytes.size(), SQLITE_STATIC);
    case SqlValue::Type::kNull:
      break;
  }
  return sqlite3_bind_null(statement, index);
}

SqlValue SqlColumn(sqlite3_stmt* statement, int column) {
  const int type = sqlite3_column_type(statement, column);
  if (type == SQLITE_NULL) return {};
  if (type == SQLITE_INTEGER) return sqlite3_column_int64(statement, column);
  if (type == SQLITE_FLOAT) return sqlite3_column_double(statement, column);
  const void* const data =
      type == SQLITE_TEXT ? sqlite3_column_text(statement, column) : sqlite3_column_blob(statement, column);
  const size_t size = data == nullptr ? 0 : static_cast<size_t>(sqlite3_column_bytes(statement, column));
  const absl::string_view bytes(static_cast<const char*>(data), size);
  return type == SQLITE_TEXT ? SqlValue(bytes) : SqlValue::Blob(bytes);
}

}  // namespace

absl::StatusOr<SqliteConnection> OpenSqlite(const std::string& path, const char* setup) {
  sqlite3* opened = nullptr;
  const int code = sqlite3_open_v2(path.c_str(), &opened, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, ClockVfsName());
  SqliteConnection db(opened);
  if (code == SQLITE_OK) sqlite3_busy_timeout(opened, kSqliteBusyMs);
  if (code == SQLITE_OK && ExecSqlite(opened, setup).ok()) return db;
  return absl::InternalError(absl::StrCat("SQLite: ", path, ": ", sqlite3_errmsg(opened)));
}

absl::Status SqliteError(sqlite3* db) {
  if (sqlite3_extended_errcode(db) == SQLITE_CONSTRAINT_COMMITHOOK) {
    return absl::InternalError("SQLite: only ApplyRecord may write, and it must not end its transaction");
  }
  const bool is_refusal = sqlite3_errcode(db) == SQLITE_CONSTRAINT || sqlite3_errcode(db) == SQLITE_MISMATCH;
  return {is_refusal ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kInternal,
          absl::StrCat("SQLite: ", sqlite3_errmsg(db))};
}

absl::Status ExecSqlite(sqlite3* db, const std::string& statements) {
  const int code = sqlite3_exec(db, statements.c_str(), nullptr, nullptr, nullptr);
  return code == SQLITE_OK ? absl::OkStatus() : SqliteError(db);
}

SqliteStatement PrepareSqlite(sqlite3* db, const char* text, const char** rest) {
  sqlite3_stmt* prepared = nullptr;
  sqlite3_prepare_v2(db, text, -1, &prepared, rest);
  return SqliteStatement(prepared);
}

absl::StatusOr<SqlRows> QuerySqlite(sqlite3* db, const std::string& text, absl::Span<const SqlValue> parameters) {
  const SqliteStatement statement = PrepareSqlite(db, text.c_str());
  if (statement == nullptr || BindSqlValues(statement.get(), parameters) != SQLITE_OK) return SqliteError(db);
  SqlRows rows;
  int code = sqlite3_step(statement.get());
  for (; code == SQLITE_ROW; code = sqlite3_step(statement.get())) rows.push_back(CurrentSqlRow(statement.get()));
  if (code != SQLITE_DONE) return SqliteError(db);
  return rows;
}

int64_t SqliteNumber(sqlite3* db, const std::string& text) {
  const absl::StatusOr<SqlRows> rows = QuerySqlite(db, text);
  return rows.ok() && !rows->empty() ? rows->front()[0].integer() : 0;
}

int BindSqlValues(sqlite3_stmt* statement, absl::Span<const SqlValue> parameters) {
  int index = 0;
  for (const SqlValue& value : parameters) {
    if (const int code = BindSqlValue(statement, ++index, value); code != SQLITE_OK) return code;
  }
  return SQLITE_OK;
}

SqlRow CurrentSqlRow(sqlite3_stmt* statement) {
  SqlRow row(static_cast<size_t>(sqlite3_column_count(statement)));
  int column = 0;
  for (SqlValue& value : row) value = SqlColumn(statement, column++);
  return row;
}

std::string QuotedSqlName(absl::string_view name) {
  return absl::StrCat("`", absl::StrReplaceAll(name, {{"`", "``"}}), "`");
}

}  // namespace quorate::databases
