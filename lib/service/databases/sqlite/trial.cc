#include "service/databases/sqlite/trial.h"

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"

namespace quorate::databases {
namespace {

constexpr int kTrialStepsPerCheck = 1000;
constexpr uint64_t kTrialRowBytesMax = uint64_t{1} << 30;

thread_local SqlTrial* running_sql_trial = nullptr;

uint64_t CachedSqliteBytes(sqlite3* db) {
  int bytes = 0;
  int unused = 0;
  sqlite3_db_status(db, SQLITE_DBSTATUS_CACHE_USED, &bytes, &unused, 0);
  return static_cast<uint32_t>(bytes);
}

}  // namespace

SqlTrial* SqlTrial::Running() { return running_sql_trial; }

absl::Status SqlTrial::CheckRunning() {
  SqlTrial* const trial = running_sql_trial;
  if (trial == nullptr) return absl::OkStatus();
  if (trial->stop_.ok() && trial->limits_->is_overdue()) {
    trial->stop_ = absl::DeadlineExceededError(
        "SQLite: the record was stopped, because it didn't end within its write's timeout. Look for an endless "
        "recursion or a join without a condition, or give it more time");
  }
  return trial->stop_;
}

void SqlTrial::WatchSteps(sqlite3* db) {
  const auto must_stop = [](void*) { return CheckRunning().ok() ? 0 : 1; };
  sqlite3_progress_handler(db, running_sql_trial == nullptr ? 0 : kTrialStepsPerCheck, must_stop, nullptr);
}

absl::Status SqlTrial::Run(sqlite3* db, const TrialLimits& limits, absl::FunctionRef<absl::Status()> body) {
  limits_ = &limits;
  row_bytes_ = 0;
  running_sql_trial = this;
  WatchSteps(db);
  const absl::Cleanup leave = [&] {
    running_sql_trial = nullptr;
    limits_ = nullptr;
    WatchSteps(db);
  };
  const absl::Status status = body();
  // The commit writes the changed pages that are still in the cache. This counts them, if they could matter.
  if (status.ok() && stop_.ok() && bytes_ + CachedSqliteBytes(db) > limits.bytes_max) sqlite3_db_cacheflush(db);
  return stop_.ok() ? status : stop_;
}

bool SqlTrial::CountWrite(const sqlite3_file* file, int64_t offset, int bytes) {
  auto& [begin, end] = written_.try_emplace(file, offset, offset).first->second;
  const int64_t before = end - begin;
  begin = std::min(begin, offset);
  end = std::max(end, offset + bytes);
  bytes_ += static_cast<uint64_t>(end - begin - before);
  if (bytes_ <= limits_->bytes_max) return true;
  stop_.Update(absl::ResourceExhaustedError(absl::StrCat(
      "SQLite: the record was stopped, because it writes more than ", limits_->bytes_max,
      " bytes, which is all that the fullest voter's disk allows. Look for a join without a condition, split the "
      "change, or make room")));
  return false;
}

void SqlTrial::NoteFullDisk() {
  stop_.Update(absl::ResourceExhaustedError(
      "SQLite: the record was stopped, because it has filled the leader's disk or its temporary directory"));
}

void SqlTrial::CountRow(const SqlRow& row) {
  for (const SqlValue& value : row) row_bytes_ += sizeof(value) + value.text().size();
  if (row_bytes_ > kTrialRowBytesMax)
    stop_.Update(absl::OutOfRangeError("SQLite: the record was stopped, because its queries return more than 1 GiB"));
}

}  // namespace quorate::databases
