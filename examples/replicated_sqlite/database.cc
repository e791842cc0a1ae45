#include "database.h"

#include <sqlite3.h>

#include <utility>

#include "absl/strings/str_cat.h"

namespace sql {
namespace {

absl::Status ErrorOf(sqlite3* db) { return absl::InternalError(absl::StrCat("SQLite: ", sqlite3_errmsg(db))); }

absl::Status Run(sqlite3* db, const char* text) {
  return sqlite3_exec(db, text, nullptr, nullptr, nullptr) == SQLITE_OK ? absl::OkStatus() : ErrorOf(db);
}

// ---- What a client's SQL may do --------------------------------------------------------------------

void MakeDeterministic(sqlite3* db) {
  const auto refuse = [](sqlite3_context* call, int, sqlite3_value**) {
    sqlite3_result_error(call, "this function can differ between members; pass its value instead", -1);
  };
  for (const char* name :
       {"random", "randomblob", "date", "time", "datetime", "julianday", "unixepoch", "strftime", "timediff",
        "current_date", "current_time", "current_timestamp", "changes", "total_changes", "last_insert_rowid",
        // These two use the modules that are dropped below.
        "fts3_tokenizer", "fts5"}) {
    for (const int arguments : {-1, 1, 2})
      sqlite3_create_function(db, name, arguments, SQLITE_UTF8, nullptr, refuse, nullptr, nullptr);
  }
  sqlite3_drop_modules(db, nullptr);
  // An endless statement would stop every member for good. The limit counts steps, because times differ.
  const auto interrupt = [](void*) { return 1; };
  sqlite3_progress_handler(db, 50'000'000, interrupt, nullptr);
}

int MayWrite(void*, int action, const char* first, const char* second, const char* schema, const char*) {
  const auto is = [](const char* text, const char* name) { return sqlite3_stricmp(text, name) == 0; };
  const bool refused =
      action == SQLITE_TRANSACTION || action == SQLITE_SAVEPOINT || action == SQLITE_PRAGMA ||
      action == SQLITE_ATTACH || action == SQLITE_ANALYZE || (action == SQLITE_INSERT && is(schema, "temp")) ||
      is(first, "quorate_note") || is(second, "quorate_note") ||
      (is(first, "sqlite_sequence") && (action == SQLITE_INSERT || (action == SQLITE_UPDATE && is(second, "seq"))));
  return refused ? SQLITE_DENY : SQLITE_OK;
}

int MayRead(void*, int action, const char*, const char*, const char*, const char*) {
  const bool reads =
      action == SQLITE_SELECT || action == SQLITE_READ || action == SQLITE_FUNCTION || action == SQLITE_RECURSIVE;
  return reads ? SQLITE_OK : SQLITE_DENY;
}

struct Answer {
  bool succeeded;
  std::string text;
};

// A fault of the SQL is an answer, because every member meets it. Any other, such as a full disk, is an error.
absl::StatusOr<Answer> RunForClient(sqlite3* db, const std::string& text, decltype(MayRead)* authorizer) {
  const auto add_row = [](void* rows, int columns, char** values, char**) {
    for (int i = 0; i < columns; ++i) {
      absl::StrAppend(static_cast<std::string*>(rows), values[i] ? values[i] : "NULL", i + 1 < columns ? "|" : "\n");
    }
    return 0;
  };
  // After the largest rowid, SQLite picks new ones at random, or reports a full disk.
  const auto watch_rowid = [](void* is_exhausted, int, const char*, const char*, sqlite3_int64 rowid) {
    if (rowid == INT64_MAX) *static_cast<bool*>(is_exhausted) = true;
  };
  std::string rows;
  bool is_exhausted = false;
  sqlite3_update_hook(db, watch_rowid, &is_exhausted);
  sqlite3_set_authorizer(db, authorizer, nullptr);
  const int code = sqlite3_exec(db, text.c_str(), add_row, &rows, nullptr);
  sqlite3_set_authorizer(db, nullptr, nullptr);
  sqlite3_update_hook(db, nullptr, nullptr);
  if (is_exhausted) return Answer{false, "error: the largest rowid is reserved"};
  if (code == SQLITE_OK) return Answer{true, rows + "ok"};
  for (int fault : {SQLITE_ERROR, SQLITE_CONSTRAINT, SQLITE_MISMATCH, SQLITE_AUTH, SQLITE_TOOBIG, SQLITE_INTERRUPT}) {
    if (code == fault) return Answer{false, absl::StrCat("error: ", sqlite3_errmsg(db))};
  }
  return ErrorOf(db);
}

}  // namespace

// ---- The state machine -----------------------------------------------------------------------------

absl::StatusOr<quorate::OpenedDatabase> Database::Open() {
  absl::StatusOr<quorate::OpenedDatabase> opened = SqliteStateMachine::Open();
  if (opened.ok()) MakeDeterministic(db());
  uncommitted_.clear();
  return opened;
}

absl::Status Database::ApplyRecord(const quorate::CommittedRecord& record) {
  const absl::StatusOr<std::string> result = RunAllOrNone(std::string(record.data));
  if (result.ok() && record.result != nullptr) *record.result = *result;
  return result.status();
}

absl::Status Database::Commit(absl::string_view note) {
  uncommitted_.clear();
  return SqliteStateMachine::Commit(note);
}

absl::StatusOr<std::string> Database::Query(const std::string& text) {
  const absl::StatusOr<Answer> answer = RunForClient(db(), text, MayRead);
  if (!answer.ok()) return answer.status();
  return answer->text;
}

// A failing record can make SQLite roll back the records before it too, as INSERT OR ROLLBACK does.
absl::Status Database::RepeatUncommitted() {
  absl::Status status = Begin();
  for (const std::string& text : std::exchange(uncommitted_, {})) {
    if (status.ok()) status = RunAllOrNone(text).status();
  }
  return status;
}

absl::StatusOr<std::string> Database::RunAllOrNone(const std::string& text) {
  if (absl::Status marked = Run(db(), "SAVEPOINT record"); !marked.ok()) return marked;
  const absl::StatusOr<Answer> answer = RunForClient(db(), text, MayWrite);
  if (!answer.ok()) return answer.status();
  absl::Status ended;
  if (answer->succeeded) {
    uncommitted_.push_back(text);
    ended = Run(db(), "RELEASE record");
  } else {
    ended = sqlite3_get_autocommit(db()) ? RepeatUncommitted() : Run(db(), "ROLLBACK TO record; RELEASE record");
  }
  if (!ended.ok()) return ended;
  return answer->text;
}

}  // namespace sql
