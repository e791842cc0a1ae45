// Calls wait in a queue. The store's thread runs all that wait in one transaction, so they share one sync, and then
// runs their callbacks.
#include "sqlite_log.h"

#include <sqlite3.h>

#include <initializer_list>
#include <mutex>
#include <utility>
#include <variant>
#include <vector>

#include "quorate/status.h"
#include "quorate/system.h"

namespace custom {
namespace {

namespace q = quorate;

// Keeps its first error, and runs no statement after it. Callers therefore check only once, after COMMIT.
class Database {
 public:
  using Value = std::variant<int64_t, absl::string_view>;
  using OnRow = absl::FunctionRef<bool(sqlite3_stmt*)>;  // false: no more rows

  Database(std::string path, int flags) : path_(std::move(path)) {
    Expect(SQLITE_OK, sqlite3_open_v2(path_.c_str(), &handle_, flags, nullptr));
    Run("PRAGMA locking_mode = EXCLUSIVE");
    Run("PRAGMA journal_mode = WAL");
    Run("PRAGMA synchronous = FULL");
  }
  ~Database() { sqlite3_close(handle_); }
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  void Run(const char* sql, std::initializer_list<Value> values = {}) {
    Query(sql, values, [](sqlite3_stmt*) { return true; });
  }
  void Query(const char* sql, std::initializer_list<Value> values, OnRow on_row) {
    sqlite3_stmt* statement = nullptr;
    if (!failure_.ok() || !Expect(SQLITE_OK, sqlite3_prepare_v2(handle_, sql, -1, &statement, nullptr))) return;
    int index = 0;
    for (const Value& value : values) {
      const auto* blob = std::get_if<absl::string_view>(&value);
      Expect(SQLITE_OK, blob != nullptr ? sqlite3_bind_blob64(statement, ++index, blob->data(), blob->size(), nullptr)
                                        : sqlite3_bind_int64(statement, ++index, std::get<int64_t>(value)));
    }
    int code = sqlite3_step(statement);
    while (code == SQLITE_ROW && on_row(statement)) code = sqlite3_step(statement);
    if (code != SQLITE_ROW) Expect(SQLITE_DONE, code);
    sqlite3_finalize(statement);
  }
  [[nodiscard]] const absl::Status& failure() const { return failure_; }
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  bool Expect(int wanted, int code) {
    if (code == wanted) return true;
    failure_.Update(q::MakeError(q::Reason::kStorage, q::Outcome::kUnknown, path_ + ": " + sqlite3_errmsg(handle_)));
    return false;
  }

  const std::string path_;
  sqlite3* handle_ = nullptr;
  absl::Status failure_;
};

// Copies the column, because SQLite reuses its memory at the next step.
std::string BlobAt(sqlite3_stmt* row, int column) {
  const auto* bytes = static_cast<const char*>(sqlite3_column_blob(row, column));
  return bytes == nullptr ? std::string() : std::string(bytes, sqlite3_column_bytes(row, column));
}

q::LogPosition PositionIn(sqlite3_stmt* row) {
  return {q::Epoch(sqlite3_column_int(row, 0)), q::Offset(sqlite3_column_int64(row, 1))};
}

absl::Status Refusal(const std::string& what, q::Offset offset) {
  return q::MakeError(q::Reason::kInvalidArgument, q::Outcome::kNotApplied,
                      what + " at offset " + std::to_string(offset.value()) + " doesn't fit the log");
}

class SqliteLog final : public q::LogStore {
 public:
  explicit SqliteLog(const std::string& path) : database_(path, SQLITE_OPEN_READWRITE) {
    database_.Query("SELECT cluster, node, directory FROM log", {}, [&](sqlite3_stmt* row) {
      owner_ = {
          q::ClusterId::Parse(BlobAt(row, 0)).value_or(q::ClusterId()),
          {q::NodeId(sqlite3_column_int(row, 1)), q::DirectoryId::Parse(BlobAt(row, 2)).value_or(q::DirectoryId())}};
      return false;
    });
  }
  [[nodiscard]] std::optional<q::StoreOwner> owner() const override { return owner_; }
  [[nodiscard]] std::string place() const override { return database_.path(); }

  absl::StatusOr<q::LogBounds> Open(absl::FunctionRef<absl::Status(const q::Batch&)> visit) override {
    // A killed process may have left a commit that it never synced, and the node acknowledges all that it finds.
    database_.Run("PRAGMA wal_checkpoint(TRUNCATE)");
    database_.Query("SELECT start_epoch, start_offset FROM log", {}, [&](sqlite3_stmt* row) {
      start_ = end_ = PositionIn(row);
      return false;
    });
    absl::Status visited;
    const absl::Status scanned = Scan(start_.end, [&](const q::Batch& batch) {
      end_ = {batch.epoch(), batch.end_offset()};
      visited = visit(batch);
      return visited.ok();
    });
    for (const absl::Status& status : {database_.failure(), scanned, visited}) {
      if (!status.ok()) return status;
    }
    return q::LogBounds{start_, end_};
  }

  void Append(std::vector<q::Batch> batches, AppendDone done) override {
    Submit(std::move(done), [this, batches = std::move(batches)]() -> absl::StatusOr<q::Offset> {
      q::LogPosition end = end_;
      for (const q::Batch& batch : batches) {
        if (batch.base_offset() != end.end || batch.epoch() < end.epoch) return Refusal("a batch", batch.base_offset());
        end = {batch.epoch(), batch.end_offset()};
      }
      for (const q::Batch& batch : batches) {
        database_.Run("INSERT INTO batches VALUES (?, ?, ?)",
                      {batch.end_offset().value(), int64_t{batch.epoch().value()}, batch.bytes().view()});
      }
      end_ = end;
      return end.end;
    });
  }

  void TruncateSuffix(q::Offset new_end, Done done) override {
    Submit(std::move(done), [this, new_end] {
      const std::optional<q::LogPosition> end = BoundaryAt(new_end);
      if (!end.has_value()) return Refusal("a cut", new_end);
      database_.Run("DELETE FROM batches WHERE end_offset > ?", {new_end.value()});
      end_ = *end;
      return absl::OkStatus();
    });
  }

  void TrimPrefix(q::LogPosition start, Done done) override {
    Submit(std::move(done), [this, start] {
      if (start.end <= start_.end) return absl::OkStatus();
      if (BoundaryAt(start.end) != start) return Refusal("a start", start.end);
      database_.Run("DELETE FROM batches WHERE end_offset <= ?", {start.end.value()});
      MoveStart(start);
      return absl::OkStatus();
    });
  }

  void ResetTo(q::LogPosition start, Done done) override {
    Submit(std::move(done), [this, start] {
      database_.Run("DELETE FROM batches");
      MoveStart(start);
      end_ = start;
      return absl::OkStatus();
    });
  }

  void Read(q::Offset from, size_t max_bytes, ReadDone done) override {
    Submit(std::move(done), [this, from, max_bytes]() -> absl::StatusOr<std::vector<q::Batch>> {
      if (from < start_.end || from >= end_.end) return absl::OutOfRangeError("that offset isn't in the log");
      if (!BoundaryAt(from).has_value()) return Refusal("a read", from);
      std::vector<q::Batch> batches;
      size_t bytes = 0;
      const absl::Status scanned = Scan(from, [&](const q::Batch& batch) {
        bytes += batch.size();
        if (batches.empty() || bytes <= max_bytes) batches.push_back(batch);
        return bytes < max_bytes;
      });
      if (!scanned.ok()) return scanned;
      return batches;
    });
  }

 private:
  // A call runs inside the transaction. What it returns runs after the commit, with the commit's outcome.
  using Completion = absl::AnyInvocable<void(const absl::Status&) &&>;
  using Call = absl::AnyInvocable<Completion() &&>;

  template <typename Callback, typename Work>
  void Submit(Callback done, Work work) {
    const std::lock_guard<std::mutex> lock(mutex_);
    waiting_.emplace_back([done = std::move(done), work = std::move(work)]() mutable -> Completion {
      return [done = std::move(done), result = work()](const absl::Status& committed) mutable {
        if (!committed.ok()) result = committed;
        std::move(done)(std::move(result));
      };
    });
    if (waiting_.size() == 1) executor_->Post([this] { RunWaiting(); });
  }

  void RunWaiting() {
    std::vector<Call> calls;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      calls.swap(waiting_);
    }
    std::vector<Completion> completions;
    database_.Run("BEGIN");
    for (Call& call : calls) completions.push_back(std::move(call)());
    database_.Run("COMMIT");
    for (Completion& completion : completions) std::move(completion)(database_.failure());
  }

  // Shows the batches from `next` on, until `visit` returns false. Batch::Parse checks their checksums.
  absl::Status Scan(q::Offset next, absl::FunctionRef<bool(const q::Batch&)> visit) {
    bool intact = true;
    database_.Query("SELECT bytes FROM batches WHERE end_offset > ? ORDER BY end_offset", {next.value()},
                    [&](sqlite3_stmt* row) {
                      const absl::StatusOr<q::Batch> batch = q::Batch::Parse(q::Bytes::FromString(BlobAt(row, 0)));
                      intact = batch.ok() && batch->base_offset() == next;
                      if (intact) next = batch->end_offset();
                      return intact && visit(*batch);
                    });
    if (intact) return absl::OkStatus();
    return q::MakeError(q::Reason::kCorruption, q::Outcome::kNotApplied,
                        place() + ": the batch at offset " + std::to_string(next.value()) + " is damaged or missing");
  }

  // nullopt: `offset` is inside a batch, or outside the log.
  std::optional<q::LogPosition> BoundaryAt(q::Offset offset) {
    if (offset == start_.end) return start_;
    std::optional<q::LogPosition> found;
    database_.Query("SELECT epoch, end_offset FROM batches WHERE end_offset = ?", {offset.value()},
                    [&](sqlite3_stmt* row) {
                      found = PositionIn(row);
                      return false;
                    });
    return found;
  }

  void MoveStart(q::LogPosition start) {
    database_.Run("UPDATE log SET start_epoch = ?, start_offset = ?",
                  {int64_t{start.epoch.value()}, start.end.value()});
    start_ = start;
  }

  Database database_;  // after Open, only the store's thread uses it and the two positions
  q::LogPosition start_, end_;
  std::optional<q::StoreOwner> owner_;
  std::mutex mutex_;
  std::vector<Call> waiting_;  // guarded by mutex_
  // Last, because its destructor completes the calls that still wait. Their callbacks may post through `executor_`.
  std::unique_ptr<q::Executor> thread_ = q::ThreadExecutorFactory()->MakeSerial("sqlite-log");
  q::Executor* const executor_ = thread_.get();
};

}  // namespace

absl::Status FormatSqliteLog(const std::string& path, const q::StoreOwner& owner) {
  const std::string cluster = owner.cluster_id.ToString(), directory = owner.replica.directory.ToString();
  Database database(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE);
  database.Run("BEGIN");
  database.Run("CREATE TABLE log (cluster, node, directory, start_epoch, start_offset)");
  database.Run("CREATE TABLE batches (end_offset INTEGER PRIMARY KEY, epoch, bytes)");
  database.Run("INSERT INTO log VALUES (?, ?, ?, 0, 0)",
               {absl::string_view(cluster), int64_t{owner.replica.id.value()}, absl::string_view(directory)});
  database.Run("COMMIT");
  return database.failure();
}

std::unique_ptr<q::LogStore> NewSqliteLog(const std::string& path) { return std::make_unique<SqliteLog>(path); }

}  // namespace custom
