#include "service/databases/sqlite/permissions.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "service/databases/sqlite/connection.h"
#include "service/databases/sqlite/functions.h"
#include "service/databases/sqlite/settings.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

using SqlKind = SqlScope::Kind;

template <typename... Parts>
int DenySql(SqlScope& scope, const Parts&... what) {
  const char* const place = scope.kind == SqlKind::kMigration ? "a migration"
                            : scope.kind == SqlKind::kRead    ? "a read"
                            : scope.kind == SqlKind::kRecord  ? "a record"
                                                              : "a record before the first migration";
  scope.Refuse(absl::StrCat(what..., " isn't allowed in ", place));
  return SQLITE_DENY;
}

bool IsLibrarysTable(const char* name) { return IsSqlWord(name, {"quorate_note", "quorate_migrations"}); }

bool IsMembersOwnTable(const char* name) {
  return IsSqlWord(name, {"quorate_note", "dbstat", "sqlite_dbpage", "sqlite_memstat", "sqlite_stmt",
                          "pragma_data_version", "pragma_page_size"});
}

// The adapter reads these functions, and a table of the same name would hide one. With the first, 1.0 couldn't start.
bool HidesPragma(const SqlScope& scope, const char* name) {
  return IsSqlWord(name, {"pragma_function_list"}) ||
         (scope.has_rules_2 &&
          IsSqlWord(name, {"pragma_application_id", "pragma_foreign_key_list", "pragma_quick_check",
                           "pragma_table_info", "pragma_table_list", "pragma_table_xinfo", "pragma_user_version"}));
}

// The modules for full text and R-trees ask for these.
bool IsInnerPragma(const char* name) { return IsSqlWord(name, {"data_version", "page_size"}); }

int AuthorizePragma(SqlScope& scope, const char* name, const char* value) {
  if (scope.kind == SqlKind::kEarlyRecord) return DenySql(scope, "PRAGMA ", name);
  if (IsSqlWord(name, {"user_version", "application_id", "table_info", "table_xinfo", "index_info", "index_xinfo",
                       "foreign_key_list", "quick_check"}) ||
      (IsInnerPragma(name) && value == nullptr)) {
    return SQLITE_OK;
  }
  // The order of their rows depends on the connection's past.
  const bool is_unordered = IsSqlWord(name, {"foreign_key_check", "integrity_check", "table_list", "index_list"});
  if (is_unordered && scope.kind == SqlKind::kRead) return SQLITE_OK;
  if (scope.kind == SqlKind::kMigration && scope.keyword == "pragma") {
    // SQLite's recipe for changing a table has these. The library does their work.
    if (is_unordered || IsSqlWord(name, {"foreign_keys", "defer_foreign_keys"})) return SQLITE_IGNORE;
    if (scope.has_rules_2 && IsSwitchablePragma(name)) return SQLITE_IGNORE;  // MigrationWatch switches it
  }
  return DenySql(scope, "PRAGMA ", name);
}

int AuthorizeRead(SqlScope& scope, const char* table, const char* column) {
  // The table has the database's key, with which a client could compute other clients' random values.
  const bool hides_key = scope.is_from_client && IsSqlWord(table, {"quorate_note"});
  if (scope.kind == SqlKind::kRead) return hides_key ? SQLITE_IGNORE : SQLITE_OK;
  if (IsMembersOwnTable(table)) return DenySql(scope, "reading ", table);
  const bool is_layout = IsSqlWord(column, {"rootpage"}) && IsSqlWord(table, {"sqlite_master", "sqlite_schema"});
  const bool may_be_inner = scope.keyword.empty() || scope.keyword == "drop";
  if (is_layout && !may_be_inner) return DenySql(scope, "reading sqlite_schema.rootpage");
  return SQLITE_OK;
}

int AuthorizeWrite(SqlScope& scope, int action, const char* table, const char* database) {
  if (action == SQLITE_INSERT && IsSqlWord(database, {"temp"}) && !scope.may_use_temp) return DenySql(scope, "TEMP");
  // An UPDATE says nothing: SQLite asks about one whenever it connects a virtual table.
  if (action != SQLITE_UPDATE && IsSqlWord(table, {"sqlite_master", "sqlite_schema"})) scope.changes_schema = true;
  // A connection reads the statistics only once, and a sequence at its end looks like a full disk. Both are looked
  // after at the end of a migration.
  const bool needs_migration = IsSqlWord(table, {"sqlite_stat1", "sqlite_stat4"}) ||
                               (action != SQLITE_DELETE && IsSqlWord(table, {"sqlite_sequence"}));
  if (IsLibrarysTable(table) || IsMembersOwnTable(table) ||
      (needs_migration && scope.kind != SqlKind::kMigration && IsRowKeyword(scope.keyword))) {
    return DenySql(scope, "changing ", table);
  }
  return SQLITE_OK;
}

int AuthorizeFunction(SqlScope& scope, const char* name) {
  const bool is_denied = IsSqlWord(name, {"load_extension", "fts3_tokenizer", "fts5", "sqlite_offset"}) ||
                         (scope.kind == SqlKind::kEarlyRecord &&
                          (IsDateFunction(name) || IsSqlWord(name, {"timediff", "changes", "last_insert_rowid"})));
  return is_denied ? DenySql(scope, name, "()") : SQLITE_OK;
}

void NoteTableChange(TableChanges& changes, int action, const char* first, const char* second) {
  const auto name = [](const char* text) { return absl::AsciiStrToLower(absl::NullSafeStringView(text)); };
  if (action == SQLITE_INSERT) changes.inserted.insert(name(first));
  if (action == SQLITE_DELETE) changes.deleted.insert(name(first));
  if (action == SQLITE_UPDATE) changes.updated[name(first)].insert(name(second));
  if (action == SQLITE_DROP_TABLE) changes.dropped.insert(name(first));
  if (action == SQLITE_ALTER_TABLE) changes.altered.insert(name(second));
}

}  // namespace

bool IsNamedAsFts5Settings(const char* table) { return absl::EndsWithIgnoreCase(table, "_config"); }

int AuthorizeSql(SqlScope& scope, int action, const char* first, const char* second, const char* database) {
  const bool is_migration = scope.kind == SqlKind::kMigration;
  if (is_migration && !IsSqlWord(database, {"temp"})) NoteTableChange(scope.changes, action, first, second);
  switch (action) {
    case SQLITE_READ:
      return AuthorizeRead(scope, first, second);
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
      return AuthorizeWrite(scope, action, first, database);
    case SQLITE_FUNCTION:
      return AuthorizeFunction(scope, second);
    case SQLITE_PRAGMA:
      // The connection would keep those values of TEMP.
      if (scope.has_rules_2 && IsSqlWord(database, {"temp"}) && IsSqlWord(first, {"user_version", "application_id"}))
        return DenySql(scope, "PRAGMA temp.", first);
      return AuthorizePragma(scope, first, second);
    case SQLITE_TRANSACTION:
      return is_migration && !IsSqlWord(first, {"ROLLBACK"}) ? SQLITE_IGNORE : DenySql(scope, first);
    case SQLITE_SAVEPOINT:
      scope.has_rolled_back |= IsSqlWord(first, {"ROLLBACK"});
      return scope.is_from_client || IsSqlWord(second, {"quorate_record"}) ? DenySql(scope, "the savepoint ", second)
                                                                           : SQLITE_OK;
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
      return DenySql(scope, "another database");
    case SQLITE_ANALYZE:
      if (!is_migration) return DenySql(scope, "ANALYZE");
      return IsLibrarysTable(first) ? SQLITE_IGNORE : SQLITE_OK;
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_VIEW:
      return HidesPragma(scope, first) ? DenySql(scope, "the name ", first) : SQLITE_OK;
    case SQLITE_CREATE_VTABLE:
      if (HidesPragma(scope, first)) return DenySql(scope, "the name ", first);
      if (IsMembersOwnTable(second) || scope.kind == SqlKind::kEarlyRecord)
        return DenySql(scope, "the module ", second);
      scope.has_new_virtual_table = true;
      return SQLITE_OK;
    case SQLITE_ALTER_TABLE:
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TRIGGER:
      scope.changes_schema = true;
      return IsLibrarysTable(second) ? DenySql(scope, "changing ", second) : SQLITE_OK;
    default:
      return SQLITE_OK;
  }
}

void CheckSqlStatement(SqlScope& scope, sqlite3_stmt* statement) {
  const bool is_read = scope.kind == SqlKind::kRead;
  if (is_read && sqlite3_stmt_readonly(statement) == 0) DenySql(scope, "writing");
  if (is_read || IsRowKeyword(scope.keyword)) return;
  if (scope.keyword == "explain") DenySql(scope, "EXPLAIN");
  bool is_referenced = false;
  bool is_new_name = false;
  for (const std::string& token : SqlTokens(sqlite3_sql(statement))) {
    const char* const name = token.c_str() + (token.starts_with('\'') ? 1 : 0);  // SQLite takes a string as a name
    if (scope.keyword == "pragma" && IsInnerPragma(name)) DenySql(scope, "PRAGMA ", name);
    if (is_referenced && IsLibrarysTable(name)) DenySql(scope, "a foreign key to ", name);
    if (is_new_name && HidesPragma(scope, name)) DenySql(scope, "the name ", name);
    is_referenced = token == "references";
    is_new_name = token == "to";
  }
}

// CREATE TABLE AS numbers the columns of one name from :1 to :4, and gives further ones a random number.
bool CheckMadeTable(SqlScope& scope, sqlite3_stmt* statement) {
  if (!scope.has_rules_2 || scope.keyword != "create") return true;
  const std::vector<std::string> rest = FromSqlTableOn(SqlTokens(sqlite3_sql(statement)));
  if (rest.size() < 2 || rest[1] != "as") return true;
  const std::string text = absl::StrCat("SELECT * FROM ", QuotedSqlName(SqlName(rest[0])));
  const SqliteStatement columns = PrepareSqlite(sqlite3_db_handle(statement), text.c_str());
  if (columns == nullptr) return false;
  std::set<std::string> used_up;
  for (int i = 0; i < sqlite3_column_count(columns.get()); ++i) {
    const std::string name = absl::AsciiStrToLower(absl::NullSafeStringView(sqlite3_column_name(columns.get(), i)));
    const size_t colon = name.rfind(':');
    uint32_t number = 0;
    if (colon == std::string::npos || !absl::SimpleAtoi(name.substr(colon + 1), &number)) continue;
    const std::string stem = name.substr(0, colon);
    if (number == 4) used_up.insert(stem);
    if (number > 4 && used_up.contains(stem)) {
      scope.Refuse(absl::StrCat("more than five columns are named ", stem, ", so one gets a random name; use AS"));
    }
  }
  return true;
}

// A pragma may act while it is prepared, even behind EXPLAIN. So only the text is looked at.
absl::Status CheckKeepsConnection(const std::string& text) {
  const auto refuse = [](const std::string& what) {
    return absl::FailedPreconditionError(absl::StrCat("SQLite: this ", what,
                                                      " isn't allowed in a read, because it would change one member "
                                                      "alone; use SqliteOptions::set_up or a migration"));
  };
  const std::string keyword = FirstSqlToken(text.c_str());
  if (IsSqlWord(keyword.c_str(), {"attach", "detach", "analyze", "vacuum"})) return refuse(keyword);
  if (keyword != "pragma" && keyword != "explain") return absl::OkStatus();
  const std::vector<std::string> words = SqlTokens(text.c_str());
  auto name = std::ranges::find(words, "pragma");
  if (words.end() - name < 2) return absl::OkStatus();
  name += words.end() - name > 3 && name[2] == "." ? 3 : 1;
  const bool only_asks = name + 1 == words.end() && !IsSqlWord(name->c_str(), {"optimize", "'optimize"});
  const bool is_harmless =
      IsSqlWord(name->c_str(), {"table_info", "table_xinfo", "table_list", "index_info", "index_xinfo", "index_list",
                                "foreign_key_list", "foreign_key_check", "integrity_check", "quick_check",
                                "busy_timeout", "cache_size", "cache_spill", "journal_size_limit", "mmap_size",
                                "secure_delete", "temp_store", "wal_autocheckpoint", "wal_checkpoint"});
  return only_asks || is_harmless ? absl::OkStatus() : refuse("PRAGMA " + *name);
}

}  // namespace quorate::databases
