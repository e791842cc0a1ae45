// File: journal/disk_journal.h
//
// The journal on a disk. Callers see the tail change at once (disk_journal.cc); the thread `quorate-journal` takes what
// is queued, makes it durable as one group, and answers in order (disk_journal_loop.cc). Two more threads work on what
// is durable already: `quorate-settle` moves it into Kafka's files, `quorate-read` answers whoever is behind the tail.
//
// Locks: mutex_ first, the catalog's second; neither is held while the disk works or a callback runs.
#ifndef QUORATE_JOURNAL_DISK_JOURNAL_H_
#define QUORATE_JOURNAL_DISK_JOURNAL_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "journal/catalog.h"
#include "journal/compactor.h"
#include "journal/free_space.h"
#include "journal/group_writer.h"
#include "journal/journal.h"
#include "journal/journal_segments.h"
#include "journal/log_reader.h"
#include "journal/recovery.h"
#include "journal/settler.h"
#include "journal/tail.h"

namespace quorate::journal {

class DiskJournal final : public Journal {
 public:
  static absl::StatusOr<std::unique_ptr<Journal>> Open(JournalOptions options);
  ~DiskJournal() override;
  DiskJournal(const DiskJournal&) = delete;
  DiskJournal& operator=(const DiskJournal&) = delete;

  [[nodiscard]] std::vector<KnownPartition> Partitions() const override;
  [[nodiscard]] bool Has(PartitionKey key) override;
  [[nodiscard]] std::optional<int64_t> LastBrokerEpoch() const override { return last_broker_epoch_; }

  void Create(PartitionKey key, std::string topic, Done done) override;
  void Remove(PartitionKey key, Done done) override;
  void Append(std::vector<PartitionAppend> appends, Done done) override;
  void StartEpoch(PartitionKey key, Epoch epoch, Done done) override;
  void RaiseStart(PartitionKey key, Offset start, Done done) override;
  void Truncate(PartitionKey key, Offset offset, OffsetDone done) override;
  void Reset(PartitionKey key, Offset offset, Done done) override;
  void SaveNote(PartitionKey key, Offset offset, std::string note, Done done) override;
  void SetBrokerEpoch(int64_t broker_epoch, Done done) override;
  void RaiseWatermark(PartitionKey key, Offset high_watermark) override;
  void Retain(PartitionKey key, RetentionLimits limits, OffsetDone done) override;
  void Compact(PartitionKey key, CompactionLimits limits, Done done) override;
  void SetFileLimits(PartitionKey key, FileLimits limits) override;
  void Adopt(PartitionKey key, const CopiedLog& log, Done done) override;

  std::optional<std::vector<Piece>> ReadTail(PartitionKey key, Offset from, size_t max_bytes) override;
  void Read(PartitionKey key, Offset from, size_t max_bytes, ReadDone done) override;
  void Open(PartitionKey key, StateDone done) override;
  [[nodiscard]] std::vector<LogPart> Parts(PartitionKey key) const override;
  void SeekTime(PartitionKey key, Offset from, int64_t timestamp, OffsetDone done) override;

  [[nodiscard]] bool HasRoom() const override;
  void WhenRoom(Task ready) override;
  [[nodiscard]] absl::Status CheckAppend() const override;
  void Settle(absl::Duration limit, Done done) override;

 private:
  // What waits for the writer. `refusal` was decided in the call, and is answered when its turn comes.
  struct AppendCall {
    std::vector<PartitionAppend> appends;
    std::vector<BatchesSummary> summaries;
    Done done;
    absl::Status refusal;
  };
  struct ChangeCall {
    PartitionKey key;
    std::optional<Change> change;  // none: there is nothing to do
    Done done;
    absl::Status refusal;
    bool adopts = false;  // a log from elsewhere
  };
  struct TruncateCall {
    PartitionKey key;
    Offset offset;
    OffsetDone done;
    absl::Status refusal;
  };
  struct NoteCall {
    PartitionKey key;
    Offset offset;
    std::string note;
    Done done;
    absl::Status refusal;
  };
  struct RetainCall {
    PartitionKey key;
    RetentionLimits limits;
    OffsetDone done;
    Offset high_watermark;
  };
  struct OpenCall {
    PartitionKey key;
    StateDone done;
  };
  struct WatermarksCall {
    std::vector<Watermark> watermarks;
  };
  using Body = std::variant<AppendCall, ChangeCall, TruncateCall, NoteCall, RetainCall, OpenCall, WatermarksCall>;
  struct Call {
    Body body;
    uint64_t number = 0;
    uint64_t bytes = 0;
  };

  static constexpr int64_t kNoEpoch = -1;

  DiskJournal(JournalOptions options, std::unique_ptr<JournalSegments> segments, RecoveredJournal state);

  // ---- The callers' side; with mutex_ held ----
  Tail::Partition* FindPartition(const PartitionKey& key);
  void Enqueue(Body body, uint64_t bytes);
  absl::Status CheckAppends(const std::vector<PartitionAppend>& appends, const std::vector<BatchesSummary>& summaries);
  void AppendToTail(const std::vector<PartitionAppend>& appends, const std::vector<BatchesSummary>& summaries);
  [[nodiscard]] bool HasRoomLocked() const;

  // On the thread `quorate-read`: what is on disk, or else what follows in memory behind a gap.
  absl::StatusOr<std::vector<Piece>> ReadAnywhere(const PartitionKey& key, Offset from, size_t max_bytes);
  void NoteDamage(const PartitionKey& key, const absl::Status& damage);

  // ---- The writer's side: on the thread `quorate-journal` ----
  void Drain();
  void TakeCalls();
  absl::Status StageAll();
  void WaitForDisk(const absl::Status& full, bool again);
  absl::Status Stage(Call* call);
  absl::Status StageTruncation(TruncateCall* call);
  absl::Status StageReplacement(ChangeCall* call);
  bool StageRetention(RetainCall* call);  // false: nothing is to be dropped
  absl::Status Commit();
  absl::Status FlushAll();
  void Finish();  // the tail learns what is durable
  void Answer(Call* call);
  void AnswerOpen(OpenCall* call);
  void Die(absl::Status status);
  void ArmTimer();
  void OnTimer();
  void WakeWaiters();
  Settler::Hooks SettlerHooks();
  Compactor::Hooks CompactorHooks();

  const JournalOptions options_;
  const std::optional<int64_t> last_broker_epoch_;
  std::unique_ptr<JournalSegments> segments_;
  SharedCatalog catalog_;

  mutable std::mutex mutex_;
  Tail tail_;                           // guarded by mutex_
  std::deque<Call> queue_;              // guarded by mutex_
  uint64_t queue_bytes_ = 0;            // guarded by mutex_; of calls that aren't answered yet
  uint64_t last_call_ = 0;              // guarded by mutex_
  bool scheduled_ = false;              // guarded by mutex_
  bool stopping_ = false;               // guarded by mutex_
  std::vector<PartitionKey> risen_;     // guarded by mutex_; high watermarks that no frame has told yet
  std::vector<Task> waiting_for_room_;  // guarded by mutex_
  absl::Status dead_;                   // guarded by mutex_; the first error of the disk
  int64_t broker_epoch_ = kNoEpoch;     // guarded by mutex_; as SetBrokerEpoch said
  const std::unique_ptr<FreeSpace> space_;

  // The writer's thread only.
  GroupWriter writer_;
  std::vector<Call> calls_;      // being worked off
  size_t staged_ = 0;            // of them
  bool waits_for_disk_ = false;  // it is full: they are gone on with later
  bool must_flush_ = false;
  uint64_t written_call_ = 0;
  bool timer_armed_ = false;
  bool mark_is_old_ = false;  // the last frame that holds something isn't known to be durable by a later one

  LogReader reader_;
  std::unique_ptr<Executor> read_executor_;
  std::unique_ptr<Executor> settle_executor_;
  std::unique_ptr<Settler> settler_;
  std::unique_ptr<Compactor> compactor_;
  std::unique_ptr<Executor> executor_;
  Executor* const runner_;  // the same, still valid for a task that the destructor waits for
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_DISK_JOURNAL_H_
