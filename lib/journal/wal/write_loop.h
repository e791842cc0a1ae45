// File: journal/wal/write_loop.h
//
// The thread `quorate-journal`: it takes the queued calls, makes them durable as one group, and completes them in
// order. The first disk error takes the directory offline.
#ifndef QUORATE_JOURNAL_WAL_WRITE_LOOP_H_
#define QUORATE_JOURNAL_WAL_WRITE_LOOP_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "journal/segments/direct_writer.h"
#include "journal/segments/log_reader.h"
#include "journal/segments/settler.h"
#include "journal/wal/group_writer.h"
#include "journal/wal/journal_segments.h"
#include "journal/wal/recovery.h"
#include "journal/wal/write_queue.h"

namespace quorate::journal {

// Slows appends down while the journal is between half and three quarters full. A background writer, the settler,
// empties the journal into the partitions' segments. As the journal fills, the allowed append rate falls from twice the
// settler's rate to an eighth of the settler's rate. Appends therefore slow down to the settler's rate instead of
// stopping. Thread-safe.
class AppendPacer {
 public:
  AppendPacer(Clock* clock, uint64_t journal_bytes) : clock_(clock), journal_bytes_(journal_bytes) {}

  // Counts appended bytes. `settler_rate` is in bytes per second; 0 if unknown.
  void Charge(uint64_t bytes, uint64_t used_bytes, double settler_rate);
  // Returns the time at which appends may continue, or nullopt if they needn't wait.
  [[nodiscard]] std::optional<Instant> ResumeAt() const;

 private:
  Clock* const clock_;
  const uint64_t journal_bytes_;
  mutable std::atomic<int64_t> paid_until_{0};  // appends wait until this Instant, in nanoseconds; 0 means no wait
};

class WriteLoop {
 public:
  // The journal owns these objects, and they outlive the loop's last task.
  struct Parts {
    WriteQueue* queue;
    JournalSegments* segments;
    SharedCatalog* catalog;
    LogReader* reader;
    Executor* runner;
    Executor* read_executor;
  };
  WriteLoop(const JournalOptions& options, const Parts& parts, const RecoveredJournal& state);

  // Construct the Settler with these hooks, and pass it to Attach before the journal's first call is queued.
  Settler::Hooks SettlerHooks();
  void Attach(Settler* settler) {
    settler_ = settler;
    direct_.Attach(settler);
  }

  // Any thread may call the methods from here to is_offline.
  void OnAppended(uint64_t bytes);
  void SetQuorateVersion(int16_t level) { direct_.SetQuorateVersion(level); }
  // Stops all direct writes (appends that bypass the journal), and then runs `next`. The journal must
  // not be stopping.
  void StopDirectWrites(Task next);
  [[nodiscard]] bool may_write_directly() const { return direct_.is_enabled(); }
  [[nodiscard]] bool HasQueueSpace() const;
  [[nodiscard]] bool IsJournalFull() const;
  [[nodiscard]] bool is_offline() const { return is_offline_; }

  // Completes the remaining calls, and returns whether there were any. The threads must have ended.
  bool Close(const absl::Status& closing);

 private:
  [[nodiscard]] bool CanTakeCalls() const;
  void Drain();
  absl::Status StageAll();
  void WaitForDisk(const absl::Status& full, bool again);
  void RemoveDirectoriesEarly();
  absl::Status Stage(Call* call);
  absl::Status StageTruncation(TruncateCall* call);
  absl::Status StageReplacement(ChangeCall* call);
  absl::Status StageDamage(ChangeCall* call);
  absl::Status StageRetention(RetainCall* call);
  absl::Status StageChange(const PartitionKey& key, Change change);
  absl::Status Commit();
  absl::Status FlushAll();
  void CloseObsoleteFiles();
  void Complete(Call* call);
  void CompleteOpen(OpenCall* call);
  void GoOffline(absl::Status status);
  void ArmTimer();
  void OnTimer();
  void ArmReview();
  void MeasureFill();
  void WakeWaiters();

  const JournalOptions& options_;
  WriteQueue& queue_;
  JournalSegments* const segments_;
  SharedCatalog& catalog_;
  LogReader& reader_;
  Executor* const runner_;
  Executor* const read_executor_;
  Settler* settler_ = nullptr;
  AppendPacer pacer_;
  std::atomic<uint64_t> durable_bytes_{0};  // the journal's fill level, cached so that OnAppended needs no lock
  std::atomic<bool> is_offline_{false};

  // Only the thread `quorate-journal` uses the members below.
  DirectWriter direct_;
  GroupWriter writer_;
  std::vector<Call> calls_;      // the current group's calls
  size_t staged_ = 0;            // how many of calls_ have been handed to writer_
  bool waits_for_disk_ = false;  // the disk is full; the calls are resumed later
  bool must_flush_ = false;
  absl::Status failure_;  // the disk's first error
  bool timer_armed_ = false;
  bool review_armed_ = false;
  bool waits_for_pacer_ = false;  // a timer will wake the waiters
  bool mark_is_old_ = false;      // OnTimer must write a journal entry that marks the earlier entries as durable
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_WAL_WRITE_LOOP_H_
