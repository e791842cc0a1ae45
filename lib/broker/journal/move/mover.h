// File: broker/journal/move/mover.h
//
// Moves partitions' logs between the data directories of a RoutingJournal, one at a time, while they serve.
// A move that gains nothing on its producers lets the others go first, and then begins again.
// docs/internals/data-path.md has the steps, and what a crash leaves after each.
//
// A leftover is a log that isn't the partition's current one: a copy before its commit, or the source afterwards.
//
// Thread-safe. The steps run on the thread `quorate-move`, which never waits for a disk and can therefore end a hold in
// time. Their own file operations run on `quorate-copy`. At most one operation is pending.
#ifndef QUORATE_BROKER_JOURNAL_MOVE_MOVER_H_
#define QUORATE_BROKER_JOURNAL_MOVE_MOVER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/throttle.h"
#include "broker/journal/disk_journal.h"
#include "broker/journal/move/call_gate.h"
#include "broker/journal/move/log_draft.h"
#include "broker/journal/placement_file.h"

namespace quorate::journal {

class Mover {
 public:
  // The routes of the RoutingJournal. The mover holds no lock when it calls these functions.
  struct Hooks {
    std::function<DiskJournal*(const PartitionKey&)> home;  // null if the partition has no log
    // Makes the target's log a leftover. Fails if it is one already, or if the partition isn't in the source.
    std::function<bool(const PartitionKey&, DiskJournal* source, DiskJournal* target)> claim;
    // Makes the target's log the current one, and the source's a leftover.
    std::function<void(const PartitionKey&, DiskJournal* source, DiskJournal* target)> reroute;
    std::function<void(const PartitionKey&, DiskJournal*)> on_leftover_gone;
  };

  // What to do with a directory's log before its marks are removed. The directory's draft goes, too.
  struct Cleanup {
    enum class Log : uint8_t { kKeep, kFlush, kRemove, kSetAside };
    PartitionKey key;
    DiskJournal* journal = nullptr;
    Log log = Log::kKeep;
  };

  struct Progress {
    PartitionKey key;
    const DiskJournal* target = nullptr;
    Offset copied_to = kNoOffset;
    uint64_t bytes = 0;
  };

  // `gate`, `placement` and the journals must stay open until Stop has returned. `placement` may be null. `cleanups`
  // begin at once, and precede all moves.
  Mover(const JournalOptions& options, CallGate* gate, PlacementFile* placement, Hooks hooks,
        std::deque<Cleanup> cleanups);
  ~Mover() { Stop(); }

  // Replaces the partition's earlier request. With the partition's own directory, it only cancels that request.
  void Request(const PartitionKey& key, DiskJournal* target);
  void Cancel(const PartitionKey& key);
  void SetRate(int64_t bytes_per_second);
  // Moves run only while they are enabled. An interrupted one stays requested.
  void SetEnabled(bool enabled);
  // Ends the threads, and leaves any hold to the caller.
  void Stop();

  [[nodiscard]] bool IsMoving(const PartitionKey& key) const;  // false while the request waits for its turn
  [[nodiscard]] std::vector<Progress> Requests() const;
  // A failure is a problem until the next Request or Cancel for its partition.
  void NoteFailure(const PartitionKey& key, absl::string_view topic, absl::string_view cause);
  [[nodiscard]] std::vector<HealthProblem> Problems() const;

 private:
  using Step = void (Mover::*)();

  struct Move {
    PartitionKey key;
    DiskJournal* source;
    DiskJournal* target;
    LogDraft draft;
    std::string topic;
    LogExcerpt excerpt = {};
    FinalState state = {};
    CopiedLog copy = {};
    Instant began = {};
    std::optional<int64_t> first_lag = {};  // in offsets, after the first excerpt
    int setbacks = 0;
    bool is_marked = false;    // the target's log is a leftover, and both directories may have marks
    bool is_prepared = false;  // nearly all of the draft is synced
    bool is_sealed = false;    // the draft takes no more batches
    bool is_overdue = false;
    Executor::TimerId hold_timer = Executor::kNoTimer;  // set during a hold, until the commit begins
  };

  void Post(Task task);
  void PostAfter(absl::Duration delay, Step step);
  // Runs `work` on the copying thread, and passes its result to `done` there.
  void RunBlocking(absl::AnyInvocable<absl::Status() &&> work, Journal::Done done);
  // Return a callback for any thread. It continues with `next`, or aborts the move.
  Journal::Done Then(Step next);
  template <typename T>
  auto Then(T Move::*result, Step next);
  void Continue(absl::Status status, Step next);
  [[nodiscard]] absl::Status FindInterruption() const;

  void BeginNext();
  void AwaitSource();
  void Read();
  void Write();
  void OnWritten();
  bool YieldsTurn();
  void Prepare();
  void CreateCopy();
  void Hold();
  void Seal();
  void Import();
  void RestoreState();
  void Commit();
  void Switch(const absl::Status& committed);
  void Abort(const absl::Status& cause);
  void EndHold();
  void Finish(bool keeps_request);
  void DropRequest(const PartitionKey& key, const DiskJournal* target);
  void Clean(const Cleanup& cleanup);
  void Log(LogLevel level, absl::string_view event, absl::string_view details) const;

  FileSystem* const files_;
  Clock* const clock_;
  const decltype(JournalOptions::stamp) stamp_;
  const std::shared_ptr<LogSink> log_sink_;
  CallGate* const gate_;
  PlacementFile* const placement_;
  const Hooks hooks_;
  Throttle throttle_;

  // Only the pending step or operation uses these four.
  std::deque<Cleanup> cleanups_;
  bool is_cleaning_ = false;
  std::unique_ptr<Move> move_;
  std::optional<PartitionKey> yielded_;  // the last move that gave its turn up; the search for the next begins after it

  mutable Mutex mutex_;
  std::map<PartitionKey, DiskJournal*> requests_ QUORATE_GUARDED_BY(mutex_);
  std::map<PartitionKey, std::string> failures_ QUORATE_GUARDED_BY(mutex_);
  std::optional<Progress> progress_ QUORATE_GUARDED_BY(mutex_);  // of move_
  int64_t rate_ QUORATE_GUARDED_BY(mutex_) = INT64_MAX;
  bool is_enabled_ QUORATE_GUARDED_BY(mutex_) = false;
  // Both are null after Stop.
  std::unique_ptr<Executor> executor_ QUORATE_GUARDED_BY(mutex_);
  std::unique_ptr<Executor> copy_executor_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_MOVE_MOVER_H_
