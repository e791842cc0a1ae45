// File: journal/write_loop.h
//
// The thread `quorate-journal`: it takes the queued calls, makes them durable as one group, and answers them in order.
// The first error of the disk puts the directory out of service.
#ifndef QUORATE_JOURNAL_WRITE_LOOP_H_
#define QUORATE_JOURNAL_WRITE_LOOP_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "journal/call_queue.h"
#include "journal/group_writer.h"
#include "journal/journal_segments.h"
#include "journal/log_reader.h"
#include "journal/recovery.h"
#include "journal/settler.h"

namespace quorate::journal {

class WriteLoop {
 public:
  // The journal's own; they outlive the loop's last task.
  struct Parts {
    CallQueue* queue;
    JournalSegments* segments;
    SharedCatalog* catalog;
    LogReader* reader;
    Executor* runner;
    Executor* read_executor;
  };
  WriteLoop(const JournalOptions& options, const Parts& parts, const RecoveredJournal& state);

  // The settler is made with these hooks, and attached before the first call.
  Settler::Hooks SettlerHooks();
  void Attach(Settler* settler) { settler_ = settler; }

  // ---- From any thread, with the queue's lock held ----
  void Enqueue(CallBody body, uint64_t bytes);
  // A frame will tell the partition's new high watermark within a second.
  void NoteRisen(const PartitionKey& key);
  [[nodiscard]] bool HasRoomLocked() const;
  void WhenRoom(Task ready);
  [[nodiscard]] bool IsJournalFull() const;  // also without the lock

  // The threads have ended: answers the calls that are left.
  void Close(const absl::Status& closing);

 private:
  void Drain();
  void TakeCalls();
  absl::Status StageAll();
  void WaitForDisk(const absl::Status& full, bool again);
  absl::Status Stage(Call* call);
  absl::Status StageTruncation(TruncateCall* call);
  absl::Status StageReplacement(ChangeCall* call);
  absl::Status StageDamage(ChangeCall* call);
  bool StageRetention(RetainCall* call);  // false: nothing is to be dropped
  absl::Status Commit();
  absl::Status FlushAll();
  void Finish();  // the tail learns what is durable
  void CloseObsoleteFiles();
  void Answer(Call* call);
  void AnswerOpen(OpenCall* call);
  void Die(absl::Status status);
  void ArmTimer();
  void OnTimer();
  void WakeWaiters();

  const JournalOptions& options_;
  CallQueue& queue_;
  JournalSegments* const segments_;
  SharedCatalog& catalog_;
  LogReader& reader_;
  Executor* const runner_;
  Executor* const read_executor_;
  Settler* settler_ = nullptr;

  // The writer's thread only.
  GroupWriter writer_;
  std::vector<Call> calls_;      // being worked off
  size_t staged_ = 0;            // of them
  bool waits_for_disk_ = false;  // it is full: they are gone on with later
  bool must_flush_ = false;
  uint64_t written_call_ = 0;
  bool timer_armed_ = false;
  bool mark_is_old_ = false;  // the last frame that holds something isn't known to be durable by a later one
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_WRITE_LOOP_H_
