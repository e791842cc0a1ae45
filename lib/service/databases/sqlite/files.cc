#include "service/databases/sqlite/files.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/file_modes.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "service/databases/sqlite/copies.h"
#include "service/databases/sqlite/errors.h"
#include "storage/directory_hold.h"

namespace quorate::databases {
namespace {

// Moved pages pass through the write-ahead log, so a step must fit on a nearly full disk.
constexpr int64_t kShrinkStepBytes = 1 << 20;
constexpr int kShrinkStepsPerCommit = 16;
constexpr int kShrinkStepsPerProbe = 4;
// A log that readers have let grow to so many times its usual length gives its space back.
constexpr int kLongLogFactor = 4;

// SQLite would create the database for everybody to read. It gives its other files the database's mode.
absl::Status PrepareSqliteFiles(const std::string& directory) {
  const std::string path = directory + kSqliteFile;
  const absl::StatusOr<bool> exists = PosixFileSystem()->Exists(path);
  if (!exists.ok()) return exists.status();
  if (!*exists) return PosixFileSystem()->Open(path, OpenMode::kCreate).status();
  for (const char* const suffix : {"", "-wal", "-shm", "-journal"}) NarrowDefaultMode(path + suffix);
  return absl::OkStatus();
}

int64_t ShrinkStepPages(sqlite3* db) {
  constexpr int kIncremental = 2;
  if (SqliteNumber(db, "PRAGMA auto_vacuum") != kIncremental) return 0;
  return kShrinkStepBytes / std::max<int64_t>(SqliteNumber(db, "PRAGMA page_size"), 1);
}

}  // namespace

absl::StatusOr<std::unique_ptr<SqliteFiles>> SqliteFiles::Open(const std::string& directory) {
  auto files = std::make_unique<SqliteFiles>();
  files->directory_ = directory;
  absl::Status status = storage::CreateDirectoryDurably(PosixFileSystem(), directory);
  if (status.ok()) status = files->Lock();
  if (status.ok()) status = PrepareSqliteFiles(directory);
  if (status.ok()) status = files->Connect();
  if (!status.ok()) return status;
  return files;
}

// SQLite lets several writers take turns, and each would apply every record. The lock has a file of its own, because
// closing any descriptor of the database would drop SQLite's locks.
absl::Status SqliteFiles::Lock() {
  auto lock = PosixFileSystem()->Open(directory_ + "/database.lock", OpenMode::kOpenOrCreate);
  if (!lock.ok()) return lock.status();
  lock_ = *std::move(lock);
  absl::Status locked = lock_->TryLock();
  if (ReasonOf(locked) != Reason::kInUse) return locked;
  return MakeError(Reason::kInUse, Outcome::kNotApplied,
                   absl::StrCat("SQLite: another state machine uses the database in ", directory_,
                                "; give each member and each partition a directory of its own"));
}

absl::Status SqliteFiles::Connect() {
  absl::StatusOr<SqliteConnection> opened = OpenSqlite(directory_ + kSqliteFile, "PRAGMA page_count");
  if (!opened.ok()) return opened.status();
  db_ = *std::move(opened);
  const bool is_new = SqliteNumber(db(), "PRAGMA page_count") == 0;
  // With these pragmas a commit is atomic, and doesn't wait for the disk. With Debian's default for secure_delete, a
  // deletion would first need as much space as it frees. Without fullfsync, macOS may reorder a checkpoint's writes.
  const absl::Status set = ExecSqlite(
      db(), absl::StrCat(is_new ? "PRAGMA auto_vacuum = INCREMENTAL;" : "",
                         "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 67108864;"
                         "PRAGMA secure_delete = FAST; PRAGMA fullfsync = ON;"
                         "CREATE TABLE IF NOT EXISTS quorate_note (id INTEGER PRIMARY KEY, note BLOB)"));
  if (!set.ok()) return absl::InternalError(absl::StrCat(set.message(), ", in ", directory_, kSqliteFile));
  const auto refuse = [](void* may_commit) { return *static_cast<bool*>(may_commit) ? 0 : 1; };
  sqlite3_commit_hook(db(), refuse, &may_commit_);
  WatchLog();
  // After a failed sync, the log's pages may be only in the kernel's cache, and no later sync writes them. And a
  // log that has filled the disk must give its space back.
  if (!is_new) TruncateLog();
  shrink_pages_ = ShrinkStepPages(db());
  should_shrink_ = shrink_pages_ > 0 && FreePages() >= shrink_pages_;
  return failure_;
}

// SQLite's automatic checkpoints ignore errors, and the kernel reports a failed sync only once. So the library makes
// them instead. The pragma is 0 if it does so already, or if the application has a hook or wants none.
void SqliteFiles::WatchLog() {
  watches_log_ = true;
  const int64_t pages_max = SqliteNumber(db(), "PRAGMA wal_autocheckpoint");
  if (pages_max <= 0) return;
  log_pages_max_ = pages_max;
  const auto committed = [](void* self, sqlite3*, const char*, int pages) {
    auto& files = *static_cast<SqliteFiles*>(self);
    if (pages < files.held_log_pages_) files.held_log_pages_ = 0;
    // Each attempt may sync the log, so beside readers not every commit makes one.
    if (pages < files.held_log_pages_ + files.log_pages_max_) return SQLITE_OK;
    files.held_log_pages_ = files.WriteLogBack(SQLITE_CHECKPOINT_PASSIVE) ? 0 : pages;
    return SQLITE_OK;
  };
  sqlite3_wal_hook(db(), committed, this);
}

// Returns whether the database's file now has the whole log. A reader or a full disk only postpones that.
bool SqliteFiles::WriteLogBack(int mode) {
  if (!failure_.ok()) return false;
  int pages = 0;
  int written = 0;
  const int code = sqlite3_wal_checkpoint_v2(db(), nullptr, mode, &pages, &written) & 0xff;
  if (code == SQLITE_OK) return written == pages;
  if (code == SQLITE_BUSY || code == SQLITE_LOCKED || code == SQLITE_FULL) return false;
  failure_ = absl::InternalError(
      absl::StrCat("SQLite: the write-ahead log in ", directory_, " can't be written back: ", sqlite3_errstr(code)));
  // A checkpoint doesn't verify what it copies. The next start does.
  sqlite3_db_config(db(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
  return false;
}

bool SqliteFiles::TruncateLog() {
  sqlite3_busy_timeout(db(), 0);  // or it would wait for readers
  const bool is_empty = WriteLogBack(SQLITE_CHECKPOINT_TRUNCATE);
  sqlite3_busy_timeout(db(), kSqliteBusyMs);
  return is_empty;
}

void SqliteFiles::CatchUpOnLog() {
  if (held_log_pages_ == 0 || IsInTransaction(db())) return;
  const bool is_long = held_log_pages_ >= kLongLogFactor * log_pages_max_;
  if (is_long ? TruncateLog() : WriteLogBack(SQLITE_CHECKPOINT_PASSIVE)) held_log_pages_ = 0;
}

uint64_t SqliteFiles::LogBytes() {
  sqlite3_file* log = nullptr;
  sqlite3_int64 bytes = 0;
  sqlite3_file_control(db(), "main", SQLITE_FCNTL_JOURNAL_POINTER, static_cast<void*>(&log));
  if (log != nullptr && log->pMethods != nullptr) log->pMethods->xFileSize(log, &bytes);
  return static_cast<uint64_t>(bytes);
}

int64_t SqliteFiles::FreePages() {
  if (count_free_pages_ == nullptr) count_free_pages_ = PrepareSqlite(db(), "PRAGMA freelist_count");
  sqlite3_stmt* const count = count_free_pages_.get();
  if (count == nullptr) return 0;
  const int64_t pages = sqlite3_step(count) == SQLITE_ROW ? sqlite3_column_int64(count, 0) : 0;
  sqlite3_reset(count);
  sqlite3_stmt_status(count, SQLITE_STMTSTATUS_VM_STEP, 1);
  return pages;
}

// Moving pages changes no row, so it needs no note, and members needn't agree on it.
void SqliteFiles::Shrink(int steps) {
  if (!should_shrink_ || IsInTransaction(db()) || !WriteLogBack(SQLITE_CHECKPOINT_PASSIVE)) return;
  const std::string step = absl::StrCat("PRAGMA incremental_vacuum(", shrink_pages_, ")");
  for (; steps > 0 && should_shrink_; --steps) {
    if (absl::Status moved = AllowCommits([&] { return ExecSqlite(db(), step); }); !moved.ok()) {
      NoticeDamage();
      if (SqliteCode(db()) == SQLITE_IOERR) failure_ = moved;
      break;
    }
    if (!WriteLogBack(SQLITE_CHECKPOINT_PASSIVE)) return;
    should_shrink_ = FreePages() > 0;
  }
  TruncateLog();
}

absl::Status SqliteFiles::AllowCommits(absl::FunctionRef<absl::Status()> body) {
  may_commit_ = true;
  absl::Status status = body();
  may_commit_ = false;
  return status;
}

absl::Status SqliteFiles::Commit(absl::FunctionRef<absl::Status()> commit) {
  if (!failure_.ok()) return failure_;
  if (!watches_log_) WatchLog();
  should_shrink_ = shrink_pages_ > 0 && FreePages() >= shrink_pages_;
  if (absl::Status committed = AllowCommits(commit); !committed.ok()) return committed;
  Shrink(kShrinkStepsPerCommit);
  return failure_;
}

void SqliteFiles::NoticeDamage() {
  if (CauseOfSqlError(sqlite3_extended_errcode(db())) == SqlCause::kDamage) *is_damaged_ = true;
}

// SQLite keeps writing to its open files after they were removed.
absl::Status SqliteFiles::CheckExists() {
  int has_moved = 0;
  sqlite3_file_control(db(), "main", SQLITE_FCNTL_HAS_MOVED, &has_moved);
  if (has_moved == 0 && PosixFileSystem()->Exists(directory_ + kSqliteFile + "-wal").value_or(true))
    return absl::OkStatus();
  return absl::NotFoundError(absl::StrCat("SQLite: the database in ", directory_, " was removed or replaced"));
}

absl::Status SqliteFiles::Probe() {
  if (*is_damaged_) return absl::DataLossError(absl::StrCat("SQLite: the database in ", directory_, " is damaged"));
  if (absl::Status exists = CheckExists(); !exists.ok()) return exists;
  // A member whose disk is full gets no more commits.
  Shrink(kShrinkStepsPerProbe);
  return failure_;
}

absl::Status SqliteFiles::Sync() {
  if (!failure_.ok()) return failure_;
  if (absl::Status exists = CheckExists(); !exists.ok()) return exists;
  // The commits that aren't durable yet are all in SQLite's write-ahead log.
  const auto log = PosixFileSystem()->Open(directory_ + kSqliteFile + "-wal", OpenMode::kReadWrite);
  if (!log.ok()) return log.status();
  failure_ = (*log)->Sync();
  if (failure_.ok()) return PosixFileSystem()->SyncDirectory(directory_);
  sqlite3_db_config(db(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
  return failure_;
}

void SqliteFiles::Checkpoint(const std::string& directory, DiskStateMachine::Done done) {
  if (absl::Status made = PrepareSqliteFiles(directory); !made.ok()) return std::move(done)(made);
  // A read transaction keeps seeing the last commit, so another thread can copy it while Apply goes on.
  absl::StatusOr<SqliteConnection> from = OpenSqlite(directory_ + kSqliteFile, "BEGIN; SELECT id FROM quorate_note");
  absl::StatusOr<SqliteConnection> to =
      OpenSqlite(directory + kSqliteFile, "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF");
  if (!from.ok() || !to.ok()) return std::move(done)(from.ok() ? to.status() : from.status());
  if (absl::Status fits = CheckRoomForSqlite(from->get(), directory); !fits.ok()) return std::move(done)(fits);
  AddSqlStandIns(db(), from->get());
  if (copier_ == nullptr) copier_ = ThreadExecutorFactory()->MakeSerial("quorate-sqlite");
  copier_->Post(
      [is_damaged = is_damaged_, from = *std::move(from), to = *std::move(to), done = std::move(done)]() mutable {
        absl::Status copied = CheckSqlitePages(from.get());
        if (!copied.ok()) *is_damaged = true;
        if (copied.ok()) copied = CopySqlite(from.get(), to.get());
        from.reset();
        to.reset();
        std::move(done)(copied);
      });
}

absl::Status SqliteFiles::Install(const std::string& directory, absl::FunctionRef<void()> await_readers) {
  const absl::StatusOr<SqliteConnection> received = OpenSqlite(directory + kSqliteFile, "SELECT id FROM quorate_note");
  if (!received.ok()) return received.status();
  const bool changes_encoding = HasOtherEncoding(received->get(), db());
  if (changes_encoding || SqliteNumber(received->get(), "PRAGMA page_size") != SqliteNumber(db(), "PRAGMA page_size")) {
    await_readers();
  }
  WatchLog();
  if (absl::Status copied = AllowCommits([&] { return ReplaceSqlite(received->get(), db()); }); !copied.ok()) {
    return copied;
  }
  is_damaged_ = std::make_shared<std::atomic<bool>>(false);
  shrink_pages_ = ShrinkStepPages(received->get());
  should_shrink_ = false;
  needs_new_connection_ = changes_encoding;
  return changes_encoding ? absl::OkStatus() : Sync();
}

}  // namespace quorate::databases
