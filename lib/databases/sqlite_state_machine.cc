#include "quorate/sqlite_state_machine.h"

#include <sqlite3.h>

#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "quorate/system.h"
#include "quorum/disk_room.h"
#include "storage/directory_hold.h"

namespace quorate {
namespace {

using SqliteConnection = std::unique_ptr<sqlite3, int (*)(sqlite3*)>;
using SqliteStatement = std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)>;

constexpr char kSqliteFile[] = "/database.sqlite";
constexpr int kSqliteBusyMs = 10'000;
constexpr char kApplicationsTables[] =
    "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'virtual') "
    "AND name != 'quorate_note' AND name NOT GLOB 'sqlite_*'";

absl::Status SqliteError(sqlite3* db) {
  if (sqlite3_extended_errcode(db) == SQLITE_CONSTRAINT_COMMITHOOK) {
    return absl::InternalError("SQLite: only ApplyRecord may write, and it must not end its transaction");
  }
  const bool is_refusal = sqlite3_errcode(db) == SQLITE_CONSTRAINT || sqlite3_errcode(db) == SQLITE_MISMATCH;
  return {is_refusal ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kInternal,
          absl::StrCat("SQLite: ", sqlite3_errmsg(db))};
}

absl::Status RunSql(sqlite3* db, const std::string& text) {
  return sqlite3_exec(db, text.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK ? absl::OkStatus() : SqliteError(db);
}

// The schema runs only at the first start. What it left in the connection would make a member differ after a restart.
absl::Status RunSchema(sqlite3* db, const std::string& schema) {
  const auto only_stored = [](void*, int action, const char* name, const char* value, const char* file, const char*) {
    const auto is = [](const char* text, const char* word) { return sqlite3_stricmp(text, word) == 0; };
    // The file stores the first two, and ALTER TABLE runs the third.
    const bool is_setting = action == SQLITE_PRAGMA && value != nullptr && !is(name, "user_version") &&
                            !is(name, "application_id") && !is(name, "quick_check");
    const bool is_temporary = action == SQLITE_INSERT && is(file, "temp");
    return is_setting || is_temporary || action == SQLITE_ATTACH ? SQLITE_DENY : SQLITE_OK;
  };
  sqlite3_set_authorizer(db, only_stored, nullptr);
  absl::Status status = RunSql(db, "BEGIN;" + schema + "\n;COMMIT");
  if (sqlite3_errcode(db) == SQLITE_AUTH) {
    status = absl::InvalidArgumentError(
        "SQLite: the schema runs only once, so a restart would lose its PRAGMA, TEMP or ATTACH. To set a pragma, "
        "override Open, and execute it after SqliteStateMachine::Open");
  }
  sqlite3_set_authorizer(db, nullptr, nullptr);
  return status;
}

// Opens the database in `directory`, and runs `setup`.
absl::StatusOr<SqliteConnection> OpenSqlite(const std::string& directory, const char* setup) {
  sqlite3* opened = nullptr;
  const int code = sqlite3_open((directory + kSqliteFile).c_str(), &opened);
  SqliteConnection db(opened, sqlite3_close_v2);
  if (code == SQLITE_OK) sqlite3_busy_timeout(opened, kSqliteBusyMs);
  if (code == SQLITE_OK && RunSql(opened, setup).ok()) return db;
  return absl::InternalError(absl::StrCat("SQLite: ", directory, kSqliteFile, ": ", sqlite3_errmsg(opened)));
}

absl::StatusOr<SqliteStatement> PrepareSql(sqlite3* db, const char* text) {
  if (db == nullptr) return absl::InternalError("SQLite: the database isn't open");
  sqlite3_stmt* prepared = nullptr;
  const char* rest = nullptr;
  if (sqlite3_prepare_v2(db, text, -1, &prepared, &rest) != SQLITE_OK) return SqliteError(db);
  SqliteStatement statement(prepared, sqlite3_finalize);
  if (prepared == nullptr || absl::string_view(rest).find_first_not_of("; \t\r\n") != absl::string_view::npos) {
    return absl::InvalidArgumentError("SQLite: Execute takes exactly one statement");
  }
  return statement;
}

// Replaces all of `to` in one transaction.
absl::Status CopySqlite(sqlite3* from, sqlite3* to) {
  sqlite3_backup* const backup = sqlite3_backup_init(to, "main", from, "main");
  if (backup == nullptr) return SqliteError(to);
  const int code = sqlite3_backup_step(backup, -1);
  sqlite3_backup_finish(backup);
  return code == SQLITE_DONE ? absl::OkStatus() : absl::InternalError(absl::StrCat("SQLite: ", sqlite3_errstr(code)));
}

// The page size can't change in WAL mode, so the copy goes through a rollback journal. No other connection may be open.
absl::Status CopySqliteWithPageSize(sqlite3* from, sqlite3* to) {
  absl::Status status = RunSql(to, "PRAGMA synchronous = FULL; PRAGMA journal_mode = DELETE");
  if (status.ok()) status = CopySqlite(from, to);
  // The read creates the write-ahead log, which Sync expects.
  status.Update(RunSql(to, "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; SELECT id FROM quorate_note"));
  return status;
}

// Returns 0 after an error, which the copy that follows meets too.
uint64_t SqliteNumber(sqlite3* db, const char* query) {
  const absl::StatusOr<SqliteStatement> prepared = PrepareSql(db, query);
  if (!prepared.ok() || sqlite3_step(prepared->get()) != SQLITE_ROW) return 0;
  return static_cast<uint64_t>(sqlite3_column_int64(prepared->get(), 0));
}

uint64_t SqlitePageBytes(sqlite3* db) { return SqliteNumber(db, "PRAGMA page_size"); }

// A copy that fills the disk fails the member's own writes too.
absl::Status CheckRoomForSqlite(sqlite3* db, const std::string& directory) {
  const uint64_t bytes = SqliteNumber(db, "PRAGMA page_count") * SqlitePageBytes(db);
  const uint64_t reserve = quorum::ReserveOn(PosixFileSystem(), directory, std::nullopt);
  const uint64_t free = PosixFileSystem()->FreeBytes(directory).value_or(UINT64_MAX);
  if (free >= bytes + reserve) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("SQLite: the copy needs ", bytes, " bytes beside a reserve of ",
                                                   reserve, ", and ", directory, " has ", free, " free"));
}

// A copy takes damaged pages along. Other errors don't count, because this connection lacks the application's
// collations and functions.
absl::Status CheckSqlitePages(sqlite3* db) {
  const absl::StatusOr<SqliteStatement> check =
      PrepareSql(db, "SELECT 1 FROM pragma_quick_check WHERE quick_check LIKE '*** in database%'");
  const int code = check.ok() ? sqlite3_step(check->get()) : sqlite3_errcode(db);
  if (code != SQLITE_ROW && code != SQLITE_CORRUPT) return absl::OkStatus();
  return absl::DataLossError("SQLite: this member's database is damaged, as PRAGMA quick_check shows");
}

// SQLite keeps writing to its open files after they were removed.
absl::Status CheckSqliteExists(sqlite3* db, const std::string& directory) {
  int has_moved = 0;
  if (db != nullptr) sqlite3_file_control(db, "main", SQLITE_FCNTL_HAS_MOVED, &has_moved);
  if (has_moved == 0 && PosixFileSystem()->Exists(directory + kSqliteFile + "-wal").value_or(true))
    return absl::OkStatus();
  return absl::NotFoundError(absl::StrCat("SQLite: the database in ", directory, " was removed or replaced"));
}

}  // namespace

SqliteStateMachine::SqliteStateMachine(const std::string& directory, std::string schema)
    : directory_(PosixFileSystem()->AbsolutePath(directory).value_or(directory)),
      schema_(std::move(schema)),
      db_(nullptr, sqlite3_close_v2) {}

SqliteStateMachine::~SqliteStateMachine() = default;

absl::StatusOr<SqliteStateMachine::Rows> SqliteStateMachine::Execute(const std::string& statement,
                                                                     absl::Span<const absl::string_view> parameters) {
  const absl::StatusOr<SqliteStatement> prepared = PrepareSql(db(), statement.c_str());
  if (!prepared.ok()) return prepared.status();
  sqlite3_stmt* const running = prepared->get();
  int index = 0;
  for (const absl::string_view value : parameters) {
    const char* const bytes = value.empty() ? "" : value.data();  // a null pointer would bind NULL
    if (sqlite3_bind_text64(running, ++index, bytes, value.size(), SQLITE_STATIC, SQLITE_UTF8) != SQLITE_OK) {
      return SqliteError(db());
    }
  }
  const bool was_outside = sqlite3_get_autocommit(db()) != 0;
  Rows rows;
  int code = sqlite3_step(running);
  for (; code == SQLITE_ROW; code = sqlite3_step(running)) {
    std::vector<std::string>& row = rows.emplace_back();
    for (int column = 0; column < sqlite3_column_count(running); ++column) {
      const auto* const bytes = static_cast<const char*>(sqlite3_column_blob(running, column));
      row.emplace_back(bytes == nullptr ? "" : bytes, static_cast<size_t>(sqlite3_column_bytes(running, column)));
    }
  }
  if (code == SQLITE_CORRUPT || code == SQLITE_NOTADB) is_damaged_ = true;
  if (code != SQLITE_DONE) return SqliteError(db());
  if (was_outside && sqlite3_get_autocommit(db()) == 0) {
    // The next record would commit what a read has written in this transaction, on this member alone.
    if (absl::Status ended = RollBack(); !ended.ok()) return ended;
    return absl::InvalidArgumentError("SQLite: Execute must not begin a transaction; a read sees one state without it");
  }
  return rows;
}

absl::Status SqliteStateMachine::Connect() {
  if (absl::Status made = storage::CreateDirectoryDurably(PosixFileSystem(), directory_); !made.ok()) return made;
  // With these pragmas a commit is atomic, and doesn't wait for the disk.
  absl::StatusOr<SqliteConnection> opened =
      OpenSqlite(directory_,
                 "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 67108864;"
                 "CREATE TABLE IF NOT EXISTS quorate_note (id INTEGER PRIMARY KEY, note BLOB)");
  if (!opened.ok()) return opened.status();
  db_ = *std::move(opened);
  const absl::StatusOr<Rows> used =
      Execute("SELECT 1 FROM sqlite_schema WHERE name != 'quorate_note' UNION SELECT 1 FROM quorate_note");
  absl::Status status = used.ok() && used->empty() ? RunSchema(db(), schema_) : used.status();
  // A change that is stored without the note would be applied twice, or on this member alone.
  const auto refuse = [](void* may_commit) { return *static_cast<bool*>(may_commit) ? 0 : 1; };
  sqlite3_commit_hook(db(), refuse, &may_commit_);
  if (!status.ok()) db_.reset();
  return status;
}

// The empty tables of `schema_` are on every member, and so they are no data.
absl::StatusOr<bool> SqliteStateMachine::HasData() {
  const absl::StatusOr<Rows> tables =
      Execute(schema_.empty() ? "SELECT name FROM sqlite_schema WHERE name != 'quorate_note'" : kApplicationsTables);
  if (!tables.ok()) return tables.status();
  if (schema_.empty()) return !tables->empty();
  for (const std::vector<std::string>& table : *tables) {
    const absl::StatusOr<Rows> rows =
        Execute(absl::StrCat("SELECT 1 FROM `", absl::StrReplaceAll(table[0], {{"`", "``"}}), "` LIMIT 1"));
    if (!rows.ok()) return rows.status();
    if (!rows->empty()) return true;
  }
  return false;
}

absl::StatusOr<OpenedDatabase> SqliteStateMachine::Open() {
  if (absl::Status connected = db_ == nullptr ? Connect() : RollBack(); !connected.ok()) return connected;
  const absl::StatusOr<Rows> note = Execute("SELECT note FROM quorate_note");
  if (!note.ok()) return note.status();
  const absl::StatusOr<bool> has_data = HasData();
  if (!has_data.ok()) return has_data.status();
  return OpenedDatabase{.note = note->empty() ? "" : note->front()[0], .has_data = *has_data};
}

absl::Status SqliteStateMachine::Begin() {
  return sqlite3_get_autocommit(db()) != 0 ? RunSql(db(), "BEGIN IMMEDIATE") : absl::OkStatus();
}

absl::Status SqliteStateMachine::RollBack() {
  return sqlite3_get_autocommit(db()) == 0 ? RunSql(db(), "ROLLBACK") : absl::OkStatus();
}

absl::Status SqliteStateMachine::Apply(absl::Span<const CommittedRecord> records) {
  if (absl::Status begun = Begin(); !begun.ok()) return begun;
  for (const CommittedRecord& record : records) {
    if (absl::Status applied = ApplyRecord(record); !applied.ok()) return applied;
    if (sqlite3_get_autocommit(db()) == 0) continue;
    return absl::InternalError(absl::StrCat("SQLite: the record at offset ", record.offset.value(),
                                            " has rolled back the transaction that it shares with other records"));
  }
  return absl::OkStatus();
}

absl::Status SqliteStateMachine::Commit(absl::string_view note) {
  if (absl::Status begun = Begin(); !begun.ok()) return begun;
  const absl::StatusOr<SqliteStatement> store = PrepareSql(db(), "REPLACE INTO quorate_note VALUES (1, ?)");
  if (!store.ok()) return store.status();
  if (sqlite3_bind_blob64(store->get(), 1, note.data(), note.size(), SQLITE_STATIC) != SQLITE_OK ||
      sqlite3_step(store->get()) != SQLITE_DONE) {
    return SqliteError(db());
  }
  may_commit_ = true;
  absl::Status committed = RunSql(db(), "COMMIT");
  may_commit_ = false;
  return committed;
}

absl::Status SqliteStateMachine::ProbeDatabaseFiles() {
  if (!is_damaged_) return CheckSqliteExists(db(), directory_);
  return absl::DataLossError(absl::StrCat("SQLite: the database in ", directory_, " is damaged"));
}

absl::Status SqliteStateMachine::Sync() {
  if (absl::Status exists = CheckSqliteExists(db(), directory_); !exists.ok()) return exists;
  // The commits that aren't durable yet are all in SQLite's write-ahead log.
  const auto log = PosixFileSystem()->Open(directory_ + kSqliteFile + "-wal", OpenMode::kReadWrite);
  const absl::Status synced = log.ok() ? (*log)->Sync() : log.status();
  return synced.ok() ? PosixFileSystem()->SyncDirectory(directory_) : synced;
}

void SqliteStateMachine::Checkpoint(const std::string& directory, Done done) {
  // A read transaction keeps seeing the last commit, so another thread can copy it while Apply goes on.
  absl::StatusOr<SqliteConnection> from = OpenSqlite(directory_, "BEGIN; SELECT id FROM quorate_note");
  absl::StatusOr<SqliteConnection> to = OpenSqlite(directory, "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF");
  if (!from.ok() || !to.ok()) return std::move(done)(from.ok() ? to.status() : from.status());
  if (absl::Status fits = CheckRoomForSqlite(from->get(), directory); !fits.ok()) return std::move(done)(fits);
  if (copier_ == nullptr) copier_ = ThreadExecutorFactory()->MakeSerial("quorate-sqlite");
  copier_->Post([this, from = *std::move(from), to = *std::move(to), done = std::move(done)]() mutable {
    absl::Status copied = CheckSqlitePages(from.get());
    if (!copied.ok()) is_damaged_ = true;
    if (copied.ok()) copied = CopySqlite(from.get(), to.get());
    from.reset();
    to.reset();
    std::move(done)(copied);
  });
}

absl::Status SqliteStateMachine::Install(const std::string& directory) {
  if (absl::Status ended = RollBack(); !ended.ok()) return ended;
  const absl::StatusOr<SqliteConnection> received = OpenSqlite(directory, "SELECT id FROM quorate_note");
  if (!received.ok()) return received.status();
  sqlite3* const from = received->get();
  may_commit_ = true;
  const absl::Status copied =
      SqlitePageBytes(from) == SqlitePageBytes(db()) ? CopySqlite(from, db()) : CopySqliteWithPageSize(from, db());
  may_commit_ = false;
  if (copied.ok()) is_damaged_ = false;
  return copied.ok() ? Sync() : copied;
}

}  // namespace quorate
