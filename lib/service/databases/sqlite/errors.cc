#include "service/databases/sqlite/errors.h"

#include <cstdint>

#include "service/databases/sqlite/connection.h"

namespace quorate::databases {
namespace {

constexpr int64_t kDefaultPagesMax = 1'073'741'823;  // newer releases of SQLite have more

bool HasExtendedSqlCodes(sqlite3* db) {
  // SQLite has no call that asks, so this provokes an error that has an extended code.
  return PrepareSqlite(db, "SELECT 'a' < 'b' COLLATE quorate_none") == nullptr &&
         sqlite3_errcode(db) == SQLITE_ERROR_MISSING_COLLSEQ;
}

}  // namespace

SqlCause CauseOfSqlError(int code, const SqlEvidence& evidence) {
  const auto data_if = [&](bool is_so) {
    // A virtual table may report a failed read or write under any code.
    return is_so && !evidence.has_file_failed ? SqlCause::kData : SqlCause::kMachine;
  };
  switch (code & 0xff) {
    case SQLITE_ERROR:
    case SQLITE_SCHEMA:
    case SQLITE_MISMATCH:
    case SQLITE_TOOBIG:
    case SQLITE_AUTH:
    case SQLITE_RANGE:
      return data_if(true);
    case SQLITE_CONSTRAINT:
      return data_if(code != SQLITE_CONSTRAINT_COMMITHOOK);
    case SQLITE_INTERRUPT:
    case SQLITE_ABORT:
      return data_if(evidence.was_refused);
    case SQLITE_FULL:
      return data_if(evidence.has_room || evidence.was_refused);
    case SQLITE_LOCKED:
      // The statement changes an R-tree while it reads it.
      return data_if(code == SQLITE_LOCKED_VTAB);
    case SQLITE_CORRUPT:
      // A full-text index says so if the application hasn't kept it in step with its content table.
      return code == SQLITE_CORRUPT_VTAB ? data_if(true) : SqlCause::kDamage;
    case SQLITE_NOTADB:
      return SqlCause::kDamage;
    default:
      return SqlCause::kMachine;
  }
}

// SQLite reports some mistakes as SQLITE_SCHEMA if it has yet to load the schema.
bool IsSqlMistake(sqlite3* db) { return SqliteCode(db) == SQLITE_ERROR || SqliteCode(db) == SQLITE_SCHEMA; }

bool HasPageLimit(sqlite3* db) { return SqliteNumber(db, "PRAGMA max_page_count") < kDefaultPagesMax; }

bool HasRoomToGrow(sqlite3* db) {
  return sqlite3_limit(db, SQLITE_LIMIT_WORKER_THREADS, -1) == 0 && !HasPageLimit(db) &&
         SqliteNumber(db, "PRAGMA page_count") < kDefaultPagesMax / 2;
}

void ExtendedSqlCodes::Begin() {
  if (depth_++ > 0) return;
  if (may_choose_) is_chosen_ = HasExtendedSqlCodes(db_);
  sqlite3_extended_result_codes(db_, 1);
}

void ExtendedSqlCodes::End() {
  if (--depth_ == 0 && !is_chosen_) sqlite3_extended_result_codes(db_, 0);
}

}  // namespace quorate::databases
