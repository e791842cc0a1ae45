// Everything that a node does with snapshot files, on a thread of its own ("quorate-snapshot").
//
// A snapshot may have any size, so nothing of it happens on the strand, and nothing in one piece: long work - writing
// one, reading one back - is cut into slices of about a megabyte, each a task of its own, so that a follower's chunk
// waits for one slice and not for the whole file, and a node that stops for none. No second thread for the chunks
// instead: one disk serves both.
//
// A snapshot of this node's own is only reported after it was read back from the disk and its digest found right
// one from another node likewise, before anything else is told of it (M-23).
//
// Both may be at the same position: the log came another way while a received one was being verified, and this node
// took its own. A file that was found good is never replaced, nor removed because another one of its name was not: each
// publication has a number, and what was found out about one says nothing of the next.
//
// Threads: calls from any one thread at a time (the engine's strand). Callbacks run on the snapshot thread, each
// exactly once, but for those that wait when the worker is destroyed.
#ifndef QUORATE_QUORUM_SNAPSHOT_WORKER_H_
#define QUORATE_QUORUM_SNAPSHOT_WORKER_H_

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/raft/core.h"
#include "quorate/state_machine.h"
#include "quorate/storage.h"
#include "quorum/context/host_resources.h"
#include "quorum/snapshot_file.h"
#include "quorum/state/snapshots/checkpoint_store.h"
#include "quorum/state/snapshots/snapshot_receiver.h"

namespace quorate::quorum {

class SnapshotWorker {
 public:
  using VotersAt = raft::RecoveredState::VotersAt;
  template <typename Result>
  using Done = absl::AnyInvocable<void(Result) &&>;

  SnapshotWorker(ClusterId cluster, std::unique_ptr<SnapshotStore> store, ExecutorFactory* executors, Clock* clock,
                 std::shared_ptr<LogSink> log_sink);
  ~SnapshotWorker() { Stop(); }

  // First of all, for a DiskStateMachine.
  void KeepCheckpointsInPlace(CheckpointStore::Options options);
  // Likewise, for a group of a QuorumHost: snapshots leave room for the log.
  void ShareDisk(HostResources* host) { host_ = host; }
  // Before anything else: what is there, and the one that was verified.
  [[nodiscard]] SnapshotStore* store() { return store_.get(); }
  void Adopt(const std::vector<LogPosition>& files, const std::optional<SnapshotInfo>& verified);

  // Runs `task` on the snapshot thread: for a sink that loads a snapshot and has no thread of its own.
  void Post(Task task) { executor_->Post(std::move(task)); }

  // Writes one, finishes it, reads it back. One at a time. If `source` reads the checkpoint in `folder`, the files stay
  // there, and nothing is written.
  void Write(SnapshotHead head, std::unique_ptr<SnapshotSource> source, Done<absl::StatusOr<SnapshotInfo>> done,
             std::weak_ptr<OwnedFolder> folder = {});
  // The one being written is of no use any more: it ends soon, with an error.
  void CancelWrite() { ++wanted_write_; }
  // Destroys a source that won't be written. That happens on the worker's thread, or at once after Stop.
  void Discard(std::unique_ptr<SnapshotSource> source);

  // A piece for a follower. NotFound: there is no such snapshot (any more).
  void ReadChunk(LogPosition id, uint64_t position, uint32_t bytes_max, Done<absl::StatusOr<raft::SnapshotChunk>> done);

  // Reads one back that may have rotted since it was verified, with `pause` after each slice. kCorruption: it has, or
  // its file is gone; it is handed out no more, but stays until RemoveDamaged. Another error: nothing was found out.
  void Check(LogPosition id, Done<absl::Status> done, absl::Duration pause = absl::ZeroDuration());
  void RemoveDamaged();

  // A piece of a peer's snapshot, for a repair. The result is the number of bytes that are here. If that is all, the
  // file is verified too.
  void WriteCopy(uint64_t position, raft::SnapshotChunk chunk, Done<absl::StatusOr<uint64_t>> done);
  void DiscardCopy();

  // A piece from the leader, and what follows from it.
  void WriteChunk(raft::WriteSnapshotChunk chunk, Done<absl::Status> done);
  void Verify(SnapshotInfo info, Done<absl::StatusOr<VotersAt>> done);
  void Abandon();

  // For loading. The records may outlive the worker's last task, not the store.
  void OpenRecords(LogPosition id, Done<absl::StatusOr<std::unique_ptr<SnapshotFileReader>>> done);

  // Replaces an installed checkpoint by a small snapshot, so that it takes no space and no start reads it.
  void Shrink(LogPosition id);

  void Remove(LogPosition id);
  void RemoveOlderThan(LogPosition id);
  // From now on what is being loaded ends with an error.
  void StopReading() { stopping_->store(true); }
  // Ends the thread; nothing follows. Readers and the store stay as long as the worker.
  void Stop();

 private:
  static constexpr size_t kSliceBytes = 1u << 20;
  // The application's source may be slow, and Shutdown and the followers' pieces wait for the running slice.
  static constexpr absl::Duration kSliceTime = absl::Milliseconds(20);
  static constexpr size_t kReadersMax = 4;
  static constexpr absl::Duration kReaderIdleMax = absl::Seconds(30);

  struct WriteJob {
    uint64_t generation = 0;
    SnapshotHead head;
    std::unique_ptr<SnapshotSource> source;
    std::unique_ptr<SnapshotFileWriter> file;
    Done<absl::StatusOr<SnapshotInfo>> done;
  };
  struct VerifyJob {
    SnapshotInfo expected;  // digest 0: whatever it is
    absl::Duration pause;
    std::unique_ptr<SnapshotFileReader> file;
    Done<absl::StatusOr<SnapshotInfo>> done;
  };
  struct ReceivedJob {
    SnapshotInfo info;
    Done<absl::StatusOr<VotersAt>> done;
  };
  struct CachedReader {
    SnapshotInfo info;
    std::unique_ptr<SnapshotReader> reader;
    Instant last_used;
  };

  // On the snapshot thread.
  absl::Status TakeDisk(uint64_t bytes) { return host_ == nullptr ? absl::OkStatus() : host_->TakeDisk(bytes); }
  void WriteSlice(std::unique_ptr<WriteJob> job);
  absl::StatusOr<bool> WriteSome(WriteJob& job);  // true: that was all
  void FinishWrite(std::unique_ptr<WriteJob> job);
  void VerifySlice(std::unique_ptr<VerifyJob> job);
  void ReadBack(SnapshotInfo expected, Done<absl::StatusOr<SnapshotInfo>> done,
                absl::Duration pause = absl::ZeroDuration());
  absl::StatusOr<std::unique_ptr<SnapshotFileReader>> OpenFile(LogPosition id);
  absl::StatusOr<raft::SnapshotChunk> ReadChunkNow(LogPosition id, uint64_t position, uint32_t bytes_max);
  absl::StatusOr<CachedReader*> ReaderOf(LogPosition id);
  absl::StatusOr<VotersAt> VotersIn(LogPosition id);
  absl::Status OpenReceived(const SnapshotInfo& info, uint64_t bytes);
  void CheckSlice(std::unique_ptr<ReceivedJob> job);
  void FinishReceived(std::unique_ptr<ReceivedJob> job);
  void VerifyReceived(std::unique_ptr<ReceivedJob> job);
  // There is a file of that name from now on.
  uint64_t Published(LogPosition id) {
    damaged_.erase(id);
    readers_.erase(id);
    return files_[id] = ++publications_;
  }
  bool IsStill(LogPosition id, uint64_t publication) const;
  [[nodiscard]] bool IsInPlace(LogPosition id) const {
    return in_place_ != nullptr && !in_place_->DirectoryOf(id).empty();
  }
  absl::Status ShrinkNow(LogPosition id);
  void AbandonNow();
  void RemoveNow(LogPosition id);
  void CloseIdleReaders();

  const ClusterId cluster_;
  Clock* const clock_;
  const std::shared_ptr<LogSink> log_sink_;
  const std::shared_ptr<std::atomic<bool>> stopping_ = std::make_shared<std::atomic<bool>>(false);
  std::atomic<uint64_t> wanted_write_{0};  // a write of another generation gives up
  std::unique_ptr<SnapshotStore> store_;
  CheckpointStore* in_place_ = nullptr;  // the same, or null
  HostResources* host_ = nullptr;

  // The snapshot thread's.
  std::map<LogPosition, uint64_t> files_;  // finished ones, and the numbers of their publications
  uint64_t publications_ = 0;
  std::map<LogPosition, SnapshotInfo> verified_;  // those that may be handed out
  std::set<LogPosition> damaged_;
  std::optional<LogPosition> installing_;  // the application may move this checkpoint's files
  SnapshotReceiver receiver_;
  bool receives_copy_ = false;
  Instant downloads_until_;  // the store has one partial snapshot, and the leader's goes first
  uint64_t abandoned_ = 0;   // how often
  std::map<LogPosition, CachedReader> readers_;
  bool sweep_armed_ = false;

  Mutex stop_mutex_;
  bool is_stopped_ QUORATE_GUARDED_BY(stop_mutex_) = false;
  std::unique_ptr<Executor> thread_;  // null: stopped
  Executor* const executor_;          // the same; a task that runs while the thread is being ended still posts to it
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_SNAPSHOT_WORKER_H_
