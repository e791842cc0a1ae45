#include "service/databases/sqlite/views.h"

#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <iterator>
#include <mutex>
#include <utility>
#include <vector>

#include "quorate/system.h"
#include "service/databases/sqlite/digest.h"
#include "service/databases/sqlite/read_connection.h"

namespace quorate {
namespace databases {
namespace {

// Queries that use up SqliteOptions::views_max don't fail a comparison.
constexpr int64_t kSpareViewsForDigests = 4;

constinit std::atomic<int64_t> sqlite_databases_of_process{0};

// All views get an eighth of the descriptors. Each database has a fixed share of that, because SQLite keeps one of a
// closed connection's two descriptors until the member's own connection closes. One sum would go to the first comers.
int64_t ViewsThatDescriptorsAllow() {
  constexpr rlim_t kLimitPerView = rlim_t{8} * 2;
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return INT64_MAX;
  return std::max<int64_t>(static_cast<int64_t>(limit.rlim_cur / kLimitPerView) / sqlite_databases_of_process, 1);
}

absl::Status ViewsFillLog() {
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   "SQLite: all views were revoked, because the write-ahead log has grown by view_wal_bytes_max while "
                   "some were open; try again");
}

absl::Status ViewsFillDisk() {
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   "SQLite: all views were revoked, because the write-ahead log has taken a third of the disk's free "
                   "space while some were open; try again");
}

bool CanReadSqliteTable(sqlite3* db, const SqliteTable& table) {
  return PrepareSqlite(db, absl::StrCat("SELECT * FROM main.", QuotedSqlName(table.name)).c_str()) != nullptr;
}

}  // namespace

// The connections that wait for a view. A connection closes outside of the lock, because that runs the destructors of
// the application's functions. Thread-safe.
class ReadConnectionPool {
 public:
  struct Loan {
    std::unique_ptr<ReadConnection> connection;  // null: open one
    uint64_t generation;
  };

  Loan Borrow() {
    const MutexLock lock(mutex_);
    if (idle_.empty()) return {nullptr, generation_};
    Loan loan{std::move(idle_.back()), generation_};
    idle_.pop_back();
    unused_ = std::min(unused_, idle_.size());
    return loan;
  }

  void Return(Loan& loan) {
    if (loan.connection->End()) {
      const MutexLock lock(mutex_);
      if (loan.generation == generation_) idle_.push_back(std::move(loan.connection));
    }
    loan.connection.reset();
  }

  // The borrowed connections close when they return.
  void CloseAll() {
    Connections closing;
    const MutexLock lock(mutex_);
    closing.swap(idle_);
    unused_ = 0;
    ++generation_;
  }

  void CloseUnused() {
    Connections closing;
    const MutexLock lock(mutex_);
    const auto end = idle_.begin() + static_cast<ptrdiff_t>(unused_);
    closing.assign(std::make_move_iterator(idle_.begin()), std::make_move_iterator(end));
    idle_.erase(idle_.begin(), end);
    unused_ = idle_.size();
  }

 private:
  using Connections = std::vector<std::unique_ptr<ReadConnection>>;

  Mutex mutex_;
  Connections idle_ QUORATE_GUARDED_BY(mutex_);
  size_t unused_ QUORATE_GUARDED_BY(mutex_) = 0;  // so many at the front were idle at the last CloseUnused already
  uint64_t generation_ QUORATE_GUARDED_BY(mutex_) = 0;
};

// The state that the copies of one SqliteView share.
class SqliteReader final : public RevocableView {
 public:
  SqliteReader(std::shared_ptr<OpenViews> open, std::shared_ptr<ReadConnectionPool> pool, ReadConnectionPool::Loan loan,
               std::shared_ptr<std::atomic<bool>> is_damaged)
      : RevocableView(std::move(open)),
        pool_(std::move(pool)),
        loan_(std::move(loan)),
        is_damaged_(std::move(is_damaged)) {}

  template <typename Result>
  absl::StatusOr<Result> Use(absl::FunctionRef<absl::StatusOr<Result>(ReadConnection&)> body) {
    absl::StatusOr<Result> result;
    const std::lock_guard<std::recursive_mutex> turn(turns_);
    const absl::Status status = Call([&] {
      result = body(*loan_.connection);
      if (loan_.connection->has_met_damage() && !is_revoked()) *is_damaged_ = true;
      return result.status();
    });
    if (!status.ok()) return status;
    return result;
  }

 private:
  void Interrupt() override { loan_.connection->Interrupt(); }
  void Release() override { pool_->Return(loan_); }

  const std::shared_ptr<ReadConnectionPool> pool_;
  ReadConnectionPool::Loan loan_;
  const std::shared_ptr<std::atomic<bool>> is_damaged_;
  std::recursive_mutex turns_;  // a SQL function that uses its own view gets an error, and no deadlock
};

SqliteViews::SqliteViews(const SqliteOptions* options)
    : options_(options), pool_(std::make_shared<ReadConnectionPool>()) {
  ++sqlite_databases_of_process;
}

SqliteViews::~SqliteViews() { --sqlite_databases_of_process; }

absl::StatusOr<SqliteView> SqliteViews::Take(SqliteFiles& files, int32_t applied_migrations) {
  return TakeWithSpare(0, files, applied_migrations);
}

absl::StatusOr<SqliteView> SqliteViews::TakeWithSpare(int64_t spare, SqliteFiles& files, int32_t applied_migrations) {
  const auto open = static_cast<int64_t>(open_->size());
  if (open - spare >= std::max(options_->views_max, 0)) {
    return TooManyViews(absl::StrCat("views_max, ", options_->views_max));
  }
  if (const int64_t allowed = ViewsThatDescriptorsAllow(); open - spare >= allowed) {
    return TooManyViews(absl::StrCat(allowed, ", its share of this process's file descriptors (ulimit -n)"));
  }
  // The log starts again only after a moment without views, and new ones could put that off for ever.
  if (open > 0 && !awaited_write_back_.ok()) return awaited_write_back_;
  if (open == 0) {
    files.CatchUpOnLog();
    first_log_bytes_ = files.LogBytes();
    awaited_write_back_ = absl::OkStatus();
  }
  // A connection reads the planner's statistics only once.
  if (std::exchange(pooled_migrations_, applied_migrations) != applied_migrations) pool_->CloseAll();
  ReadConnectionPool::Loan loan = pool_->Borrow();
  if (loan.connection == nullptr) {
    // A new connection finds the files by their names.
    if (absl::Status exists = files.CheckExists(); !exists.ok()) return exists;
    absl::StatusOr<std::unique_ptr<ReadConnection>> opened = ReadConnection::Open(*options_, applied_migrations);
    if (!opened.ok()) return opened.status();
    loan.connection = *std::move(opened);
  }
  if (absl::Status begun = loan.connection->Begin(); !begun.ok()) return begun;
  SqliteView view;
  view.reader_ = HoldView(*open_, std::make_shared<SqliteReader>(open_, pool_, std::move(loan), files.damage_flag()));
  view.applied_migrations_ = applied_migrations;
  return view;
}

absl::StatusOr<DeferredAnswer> SqliteViews::CaptureDigest(SqliteFiles& files, int32_t applied_migrations) {
  const absl::StatusOr<std::vector<SqliteTable>> tables = ListSqliteTables(files.db());
  if (!tables.ok()) return DeferredAnswer();
  const absl::StatusOr<SqliteView> view = TakeWithSpare(kSpareViewsForDigests, files, applied_migrations);
  if (!view.ok()) return view.status();
  // The digest passes over a virtual table that it can't read. A module or a tokenizer that the application has
  // registered outside of set_up would therefore give other bytes, and no error.
  const absl::StatusOr<bool> sees_same = view->reader_->Use<bool>([&](ReadConnection& connection) {
    return std::ranges::all_of(*tables, [&](const SqliteTable& table) {
      return CanReadSqliteTable(connection.db(), table) == CanReadSqliteTable(files.db(), table);
    });
  });
  if (!sees_same.ok()) return sees_same.status();
  if (!*sees_same) return DeferredAnswer();
  return DeferredAnswer([reader = view->reader_]() mutable {
    return std::exchange(reader, nullptr)->Use<std::string>([](ReadConnection& connection) {
      return connection.Digest();
    });
  });
}

void SqliteViews::Close(const absl::Status& cause) {
  pool_->CloseAll();
  Revoke(cause);
}

void SqliteViews::LimitLog(SqliteFiles& files) {
  if (open_->size() > 0) {
    const uint64_t bytes = files.LogBytes();
    first_log_bytes_ = std::min(first_log_bytes_, bytes);
    const uint64_t grown = bytes - first_log_bytes_;
    // Small records can write many pages between two of the node's measurements. And writing the log back can take as
    // much room again.
    const bool fills_disk =
        grown > 0 && grown > PosixFileSystem()->FreeBytes(options_->directory).value_or(UINT64_MAX) / 2;
    if (grown <= options_->view_wal_bytes_max && !fills_disk) return;
    awaited_write_back_ = fills_disk ? ViewsFillDisk() : ViewsFillLog();
    Revoke(awaited_write_back_);
  }
  if (open_->size() == 0) files.CatchUpOnLog();
}

void SqliteViews::Tend(SqliteFiles& files) {
  pool_->CloseUnused();
  // A member whose disk is full gets no more commits.
  if (open_->size() == 0) files.CatchUpOnLog();
}

}  // namespace databases

absl::StatusOr<SqlRows> SqliteView::RunSql(const std::string& statement, absl::Span<const SqlValue> parameters) const {
  if (reader_ == nullptr) return databases::ViewIsEmpty();
  return reader_->Use<SqlRows>(
      [&](databases::ReadConnection& connection) { return connection.RunOne(statement, parameters); });
}

absl::StatusOr<SqlRows> SqliteView::RunClientSql(const std::string& statements) const {
  if (reader_ == nullptr) return databases::ViewIsEmpty();
  return reader_->Use<SqlRows>(
      [&](databases::ReadConnection& connection) { return connection.RunForClient(statements); });
}

}  // namespace quorate
