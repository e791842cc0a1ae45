#include "service/databases/sqlite/copies.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorate/system.h"
#include "quorum/context/disk_room.h"

namespace quorate::databases {
namespace {

// Returns 0 after an error, which the copy that follows meets too.
int64_t SqlitePageBytes(sqlite3* db) { return SqliteNumber(db, "PRAGMA page_size"); }

}  // namespace

absl::Status CheckRoomForSqlite(sqlite3* db, const std::string& directory) {
  const auto bytes = static_cast<uint64_t>(SqliteNumber(db, "PRAGMA page_count") * SqlitePageBytes(db));
  const uint64_t reserve = quorum::ReserveOn(PosixFileSystem(), directory, std::nullopt);
  const uint64_t free = PosixFileSystem()->FreeBytes(directory).value_or(UINT64_MAX);
  if (free >= bytes + reserve) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("SQLite: the copy needs ", bytes, " bytes beside a reserve of ",
                                                   reserve, ", and ", directory, " has ", free, " free"));
}

void AddSqlStandIns(sqlite3* own, sqlite3* checker) {
  sqlite3_collation_needed(checker, nullptr, [](void*, sqlite3* db, int, const char* name) {
    sqlite3_create_collation(db, name, SQLITE_UTF8, nullptr,
                             [](void*, int, const void*, int, const void*) { return 0; });
  });
  const std::string list = "SELECT DISTINCT name FROM pragma_function_list";
  const SqlRows known = QuerySqlite(checker, list).value_or(SqlRows());
  const auto give_null = [](sqlite3_context* call, int, sqlite3_value**) { sqlite3_result_null(call); };
  for (const SqlRow& function : QuerySqlite(own, list).value_or(SqlRows())) {
    if (std::find(known.begin(), known.end(), function) != known.end()) continue;
    sqlite3_create_function(checker, function[0].text().c_str(), -1,
                            SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, nullptr, give_null, nullptr,
                            nullptr);
  }
}

// Other errors don't count, because this connection lacks the application's collations and functions.
absl::Status CheckSqlitePages(sqlite3* db) {
  const SqliteStatement check =
      PrepareSqlite(db, "SELECT 1 FROM pragma_quick_check WHERE quick_check LIKE '*** in database%'");
  const int code = check != nullptr ? sqlite3_step(check.get()) : sqlite3_errcode(db);
  if (code != SQLITE_ROW && code != SQLITE_CORRUPT) return absl::OkStatus();
  return absl::DataLossError("SQLite: this member's database is damaged, as PRAGMA quick_check shows");
}

absl::Status CopySqlite(sqlite3* from, sqlite3* to) {
  sqlite3_backup* const backup = sqlite3_backup_init(to, "main", from, "main");
  if (backup == nullptr) return SqliteError(to);
  const int code = sqlite3_backup_step(backup, -1);
  sqlite3_backup_finish(backup);
  return code == SQLITE_DONE ? absl::OkStatus() : absl::InternalError(absl::StrCat("SQLite: ", sqlite3_errstr(code)));
}

bool HasOtherEncoding(sqlite3* db, sqlite3* other) {
  const auto encoding = [](sqlite3* of) { return QuerySqlite(of, "PRAGMA encoding").value_or(SqlRows()); };
  return encoding(db) != encoding(other);
}

absl::Status ReplaceSqlite(sqlite3* from, sqlite3* to) {
  const bool changes_encoding = HasOtherEncoding(from, to);
  if (!changes_encoding && SqlitePageBytes(from) == SqlitePageBytes(to)) return CopySqlite(from, to);
  // The page size can't change in WAL mode, so the copy goes through a rollback journal. No other connection may be
  // open.
  absl::Status status = ExecSqlite(to, "PRAGMA synchronous = FULL; PRAGMA journal_mode = DELETE");
  if (status.ok()) status = CopySqlite(from, to);
  if (status.ok() && changes_encoding) return status;  // `to` can't read the copy
  // The read creates the write-ahead log, which Sync expects.
  status.Update(ExecSqlite(to, "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; SELECT id FROM quorate_note"));
  return status;
}

}  // namespace quorate::databases
