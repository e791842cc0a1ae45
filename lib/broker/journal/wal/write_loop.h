// File: broker/journal/wal/write_loop.h
//
// The write loop writes the journal, which is the write-ahead log that all partitions of a data directory share. The
// loop runs on the thread `quorate-journal`.
//
// A call is a queued request to the journal, such as an append. The loop takes a group of calls from the queue and
// stages each call: it hands the call to the GroupWriter. The loop then makes the whole group durable, and completes
// the calls in order. The first disk error takes the directory offline.
//
// The settler is a background writer. It frees space in the journal by copying batches into the partitions' segments.
// The appends of a busy partition may instead go straight to its segment. These are direct writes.
//
// A waiter is a callback that runs when the journal can take appends again.
#ifndef QUORATE_BROKER_JOURNAL_WAL_WRITE_LOOP_H_
#define QUORATE_BROKER_JOURNAL_WAL_WRITE_LOOP_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "broker/journal/segments/direct_writer.h"
#include "broker/journal/segments/log_reader.h"
#include "broker/journal/segments/settler.h"
#include "broker/journal/wal/group_writer.h"
#include "broker/journal/wal/journal_segments.h"
#include "broker/journal/wal/recovery.h"
#include "broker/journal/wal/write_queue.h"

namespace quorate::journal {

// The pacer is a rate limiter for appends. If appends are faster than the settler, the journal fills up, and all
// appends would have to stop. The pacer instead slows the appends down gradually, until they match the settler's speed.
//
// The pacer sets no limit until the journal is half full. At that point, appends may be twice as fast as the settler.
// The limit then falls steadily. When the journal is three quarters full, the limit is an eighth of the settler's rate.
//
// Thread-safe.
class AppendPacer {
 public:
  AppendPacer(Clock* clock, uint64_t journal_bytes) : clock_(clock), journal_bytes_(journal_bytes) {}

  // Counts `bytes` against the rate limit. `used_bytes` is the part of the journal that is in use. `settler_rate` is in
  // bytes per second, or 0 if the rate is unknown.
  void Charge(uint64_t bytes, uint64_t used_bytes, double settler_rate);
  // Returns the time at which appends may continue, or nullopt if they needn't wait.
  [[nodiscard]] std::optional<Instant> ResumeAt() const;

 private:
  Clock* const clock_;
  const uint64_t journal_bytes_;
  // An Instant in nanoseconds. Appends wait until shortly before this time. 0 means no wait.
  mutable std::atomic<int64_t> paid_until_{0};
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

  // Construct the Settler with these hooks. Then pass the Settler to Attach, before any call is queued.
  Settler::Hooks SettlerHooks();
  void Attach(Settler* settler) {
    settler_ = settler;
    direct_.Attach(settler);
  }

  // The methods in this block are thread-safe.
  void OnAppended(uint64_t bytes);
  // Stops all direct writes, and then runs `next`. Don't use this method once the journal has begun to shut down.
  void StopDirectWrites(Task next);
  [[nodiscard]] bool may_write_directly() const { return direct_.is_enabled(); }
  [[nodiscard]] bool HasQueueSpace() const;
  [[nodiscard]] bool IsJournalFull() const;
  [[nodiscard]] bool is_offline() const { return is_offline_; }

  // Completes the remaining calls, and returns whether there were any. The journal's threads must have ended.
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
  void LogDeletion(const PartitionKey& key, Offset start, absl::string_view cause);
  absl::Status StageChange(const PartitionKey& key, Change change);
  absl::Status Commit();
  absl::Status FlushAll();
  void CloseObsoleteFiles();
  void Complete(Call* call);
  void CompleteOpen(OpenCall* call);
  void PostReadState(OpenCall open);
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
  std::atomic<bool> must_flush_{false};  // the next group is synced even with FlushMode::kNone

  // Only the thread `quorate-journal` uses the members below.
  DirectWriter direct_;
  GroupWriter writer_;
  std::vector<Call> calls_;      // the current group's calls
  size_t staged_ = 0;            // how many of calls_ have been handed to writer_
  bool waits_for_disk_ = false;  // the disk is full, so the loop will resume calls_ later
  absl::Status failure_;         // the disk's first error
  bool timer_armed_ = false;
  bool review_armed_ = false;
  bool waits_for_pacer_ = false;  // a timer will wake the waiters when the pacer allows appends again
  bool mark_is_old_ = false;      // OnTimer must write a journal entry that marks the earlier entries as durable
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_WRITE_LOOP_H_
