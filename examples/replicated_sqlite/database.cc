#include "database.h"

#include "absl/strings/str_cat.h"
#include "quorate/system.h"

namespace sql {
namespace {

// ---- SQLite's calls --------------------------------------------------------------------------------

constexpr char kFile[] = "/database.sqlite";

absl::Status ErrorOf(sqlite3* db) { return absl::InternalError(absl::StrCat("SQLite: ", sqlite3_errmsg(db))); }

absl::Status Run(sqlite3* db, const char* text) {
  return sqlite3_exec(db, text, nullptr, nullptr, nullptr) == SQLITE_OK ? absl::OkStatus() : ErrorOf(db);
}

// Runs one statement, and returns its first value. `blob` stands for its "?".
absl::StatusOr<std::string> RunOne(sqlite3* db, const char* text, absl::string_view blob = {}) {
  sqlite3_stmt* statement = nullptr;
  if (sqlite3_prepare_v2(db, text, -1, &statement, nullptr) != SQLITE_OK) return ErrorOf(db);
  if (!blob.empty()) sqlite3_bind_blob64(statement, 1, blob.data(), blob.size(), SQLITE_STATIC);
  std::string value;
  if (sqlite3_step(statement) == SQLITE_ROW) {
    const auto* const bytes = static_cast<const char*>(sqlite3_column_blob(statement, 0));
    value.assign(bytes, bytes + sqlite3_column_bytes(statement, 0));
  }
  if (sqlite3_finalize(statement) != SQLITE_OK) return ErrorOf(db);
  return value;
}

// Opens the database in `directory`, and runs `setup`.
absl::StatusOr<Connection> Connect(const std::string& directory, const char* setup) {
  sqlite3* opened = nullptr;
  const int code = sqlite3_open((directory + kFile).c_str(), &opened);
  Connection db(opened, sqlite3_close);
  sqlite3_busy_timeout(opened, 10'000);
  if (code != SQLITE_OK || !Run(opened, setup).ok()) return ErrorOf(opened);
  return db;
}

// Replaces all of `to` in one transaction.
absl::Status Copy(sqlite3* from, sqlite3* to) {
  sqlite3_backup* const backup = sqlite3_backup_init(to, "main", from, "main");
  if (backup == nullptr) return ErrorOf(to);
  const int code = sqlite3_backup_step(backup, -1);
  sqlite3_backup_finish(backup);
  return code == SQLITE_DONE ? absl::OkStatus() : absl::InternalError(absl::StrCat("SQLite: ", sqlite3_errstr(code)));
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
  // With these pragmas a commit is atomic, and doesn't wait for the disk.
  auto db = Connect(directory_,
                    "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 67108864;"
                    "CREATE TABLE IF NOT EXISTS quorate_note (id INTEGER PRIMARY KEY, note BLOB)");
  if (!db.ok()) return db.status();
  db_ = *std::move(db);
  MakeDeterministic(db_.get());
  const auto note = RunOne(db_.get(), "SELECT note FROM quorate_note");
  const auto table = RunOne(db_.get(), "SELECT name FROM sqlite_schema WHERE name != 'quorate_note'");
  if (!note.ok() || !table.ok()) return note.ok() ? table.status() : note.status();
  return quorate::OpenedDatabase{.note = *note, .has_data = !table->empty()};
}

absl::Status Database::Apply(absl::Span<const quorate::CommittedRecord> records) {
  for (const quorate::CommittedRecord& record : records) {
    if (absl::Status begun = Begin(); !begun.ok()) return begun;
    absl::StatusOr<std::string> result = Execute(std::string(record.data));
    if (!result.ok()) return result.status();
    if (record.result != nullptr) *record.result = *std::move(result);
  }
  return absl::OkStatus();
}

absl::Status Database::Commit(absl::string_view note) {
  absl::Status status = Begin();
  if (status.ok()) status = RunOne(db_.get(), "REPLACE INTO quorate_note VALUES (1, ?)", note).status();
  uncommitted_.clear();
  return status.ok() ? Run(db_.get(), "COMMIT") : status;
}

absl::Status Database::Sync() {
  // The commits that aren't durable yet are all in SQLite's write-ahead log.
  const auto log = quorate::PosixFileSystem()->Open(directory_ + kFile + "-wal", quorate::OpenMode::kReadWrite);
  const absl::Status synced = log.ok() ? (*log)->Sync() : log.status();
  return synced.ok() ? quorate::PosixFileSystem()->SyncDirectory(directory_) : synced;
}

void Database::Checkpoint(const std::string& directory, Done done) {
  // A read transaction keeps seeing the last commit, so another thread can copy it while Apply goes on.
  auto from = Connect(directory_, "BEGIN; SELECT id FROM quorate_note");
  auto to = Connect(directory, "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF");
  if (!from.ok() || !to.ok()) return std::move(done)(from.ok() ? to.status() : from.status());
  copier_ = std::jthread([from = *std::move(from), to = *std::move(to), done = std::move(done)]() mutable {
    const absl::Status copied = Copy(from.get(), to.get());
    from.reset();
    to.reset();
    std::move(done)(copied);
  });
}

absl::Status Database::Install(const std::string& directory) {
  uncommitted_.clear();
  if (!sqlite3_get_autocommit(db_.get())) Run(db_.get(), "ROLLBACK").IgnoreError();  // Copy fails if this does
  const auto received = Connect(directory, "SELECT id FROM quorate_note");
  const absl::Status copied = received.ok() ? Copy(received->get(), db_.get()) : received.status();
  return copied.ok() ? Sync() : copied;
}

absl::StatusOr<std::string> Database::Query(const std::string& text) {
  const absl::StatusOr<Answer> answer = RunForClient(db_.get(), text, MayRead);
  if (!answer.ok()) return answer.status();
  return answer->text;
}

// Opens the transaction that the next Commit ends, unless it is open. A failing record can make SQLite roll all of it
// back, as INSERT OR ROLLBACK does. The records before it then run again.
absl::Status Database::Begin() {
  if (!sqlite3_get_autocommit(db_.get())) return absl::OkStatus();
  absl::Status status = Run(db_.get(), "BEGIN IMMEDIATE");
  for (const std::string& text : std::exchange(uncommitted_, {})) {
    if (status.ok()) status = Execute(text).status();
  }
  return status;
}

// Runs all of a record's statements, or none.
absl::StatusOr<std::string> Database::Execute(const std::string& text) {
  if (absl::Status marked = Run(db_.get(), "SAVEPOINT record"); !marked.ok()) return marked;
  const absl::StatusOr<Answer> answer = RunForClient(db_.get(), text, MayWrite);
  if (!answer.ok()) return answer.status();
  absl::Status ended;
  if (answer->succeeded) {
    uncommitted_.push_back(text);
    ended = Run(db_.get(), "RELEASE record");
  } else {
    ended = sqlite3_get_autocommit(db_.get()) ? Begin() : Run(db_.get(), "ROLLBACK TO record; RELEASE record");
  }
  if (!ended.ok()) return ended;
  return answer->text;
}

}  // namespace sql
