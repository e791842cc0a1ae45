// File: service/databases/sqlite/trial.h
//
// Holds one trial to its limits (DiskStateMachine::TryRecords). Only the leader has them, so they needn't be exact, and
// no part of them is format.
//
// The time is checked by SQLite's progress handler, and before each statement. The size is counted where SQLite writes
// a file, because a query can fill a temporary file before it changes any page. A file isn't told which connection uses
// it, and the running trial therefore belongs to the thread.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_TRIAL_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_TRIAL_H_

#include <sqlite3.h>

#include <cstdint>
#include <map>
#include <utility>

#include "absl/functional/function_ref.h"
#include "quorate/disk_state_machine.h"
#include "quorate/sql_value.h"

namespace quorate::databases {

class SqlTrial {
 public:
  // The trial whose Run this thread is in, or null.
  static SqlTrial* Running();
  // OK, or why the running trial must stop.
  static absl::Status CheckRunning();
  // Gives the progress handler to the running trial, or removes it.
  static void WatchSteps(sqlite3* db);

  // Returns the limit that has stopped `body`, or else its status.
  absl::Status Run(sqlite3* db, const TrialLimits& limits, absl::FunctionRef<absl::Status()> body);
  [[nodiscard]] bool was_stopped() const { return !stop_.ok(); }
  [[nodiscard]] bool has_written() const { return bytes_ > 0; }

  // False if the write must fail.
  bool CountWrite(const sqlite3_file* file, int64_t offset, int bytes);
  // A disk is full, which may be that of the temporary files.
  void NoteFullDisk();
  // RunSql keeps all rows in memory.
  void CountRow(const SqlRow& row);

 private:
  const TrialLimits* limits_ = nullptr;  // during Run
  absl::Status stop_;
  std::map<const sqlite3_file*, std::pair<int64_t, int64_t>> written_;  // each file's range
  uint64_t bytes_ = 0;                                                  // of those ranges
  uint64_t row_bytes_ = 0;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_TRIAL_H_
