// File: broker/journal/routing_journal.h
//
// Spreads a broker's partitions over several data directories. Each directory has its own journal (a DiskJournal),
// which stores the logs of that directory's partitions. A partition's route says which directory holds the partition.
// When a directory goes offline, only the calls for its partitions fail.
//
// At startup, this class learns the routes from the journals. A directory is unavailable if it can't be used at
// startup. Its partitions stay offline, and are called absent. To learn which partitions are absent, this class reads
// the placement file, which lists the directory of every partition (placement_file.h).
//
// A new partition goes to the directory with the fewest partitions. A directory that is cordoned or refuses appends is
// chosen only if there is no other. Create(key) and Open(key) complete only when the placement file lists the
// partition. Because of that wait, their callbacks may run after the callbacks of later calls.
//
// A move (move/mover.h) changes a partition's route. Meanwhile it holds that partition's calls back for a moment, and
// an Append to several partitions is refused with kOverloaded if one of its later partitions is held.
#ifndef QUORATE_BROKER_JOURNAL_ROUTING_JOURNAL_H_
#define QUORATE_BROKER_JOURNAL_ROUTING_JOURNAL_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/mutex.h"
#include "base/recognizable.h"
#include "broker/journal/disk_journal.h"
#include "broker/journal/journal.h"
#include "broker/journal/move/call_gate.h"
#include "broker/journal/move/mover.h"
#include "broker/journal/placement_file.h"

namespace quorate::journal {

// Returns true if the error comes from a disk, its mount or its permissions. Returns false for a missing or corrupt
// file, and for a lack of space, memory or file descriptors.
bool IsDiskFailure(const absl::Status& error);

struct UnavailableDirectory {
  std::string path;
  absl::Status cause;
  DirectoryId id = {};  // Open fills this in from the placement file
};

struct RoutingOptions {
  std::string placement_path = {};  // the placement file's directory; empty if the node keeps no placement file
  // If set, Open needs only the directory with this id to be available. If unset, Open needs all directories.
  std::optional<DirectoryId> required = {};
  std::vector<UnavailableDirectory> unavailable = {};  // directories that the caller already found unusable
};

class RoutingJournal final : public Recognizable<RoutingJournal, Journal> {
 public:
  // Opens the journal of each directory. Fails if no directory is usable. Also fails if a directory is unavailable and
  // the placement file doesn't reliably list its partitions. Open then returns the unavailable directory's error.
  static absl::StatusOr<std::unique_ptr<RoutingJournal>> Open(std::vector<JournalOptions> directories,
                                                              RoutingOptions options);
  ~RoutingJournal() override;

  [[nodiscard]] const std::vector<UnavailableDirectory>& unavailable() const { return unavailable_; }

  // ---- Calls that go to the partition's directory ----
  void StartEpoch(PartitionKey key, Epoch epoch, Done done) override;
  void AdvanceLogStart(PartitionKey key, Offset start, Done done) override;
  void Truncate(PartitionKey key, Offset offset, OffsetDone done) override;
  void Reset(PartitionKey key, Offset offset, Done done) override;
  void SaveProducerSnapshot(PartitionKey key, Offset offset, std::string snapshot, Done done) override;
  void RaiseWatermark(PartitionKey key, Offset high_watermark) override;
  void Retain(PartitionKey key, RetentionLimits limits, OffsetDone done) override;
  [[nodiscard]] CompactionState CompactionOf(PartitionKey key) const override;
  void RaisePurged(PartitionKey key, Offset offset, Done done) override;
  void Compact(PartitionKey key, CompactionLimits limits, Done done) override;
  void Import(PartitionKey key, const CopiedLog& log, Done done) override;
  void Repair(PartitionKey key, OffsetRange range, std::vector<BufferSlice> batches, OffsetDone done) override;
  std::optional<std::vector<BufferSlice>> ReadTail(PartitionKey key, Offset from, size_t max_bytes) override;
  void Read(PartitionKey key, Offset from, size_t max_bytes, ReadDone done) override;
  void Open(PartitionKey key, StateDone done) override;
  void SeekTime(PartitionKey key, Offset from, int64_t timestamp, OffsetDone done) override;
  void CopyAside(PartitionKey key, std::string topic, OffsetRange range, PathDone done) override;
  [[nodiscard]] bool Has(PartitionKey key) override;
  [[nodiscard]] bool IsOffline(PartitionKey key) const override {
    return absent_.contains(key) || Of(key)->is_offline();
  }
  [[nodiscard]] std::vector<OffsetRange> DamagedRanges(PartitionKey key) const override;
  [[nodiscard]] std::vector<LogPart> Parts(PartitionKey key) const override;
  void Append(std::vector<PartitionAppend> appends, Done done) override;
  [[nodiscard]] absl::Status CheckAppendTo(PartitionKey key) const override;
  [[nodiscard]] bool HasQueueSpaceFor(PartitionKey key) const override;

  // ---- Calls that change the routes ----
  void Create(PartitionKey key, std::string topic, Done done) override {
    CreateIn("", key, std::move(topic), std::move(done));
  }
  // Like Create, but a new partition goes to the directory `path`, if that directory may take new partitions.
  void CreateIn(absl::string_view path, PartitionKey key, std::string topic, Done done);
  void Remove(PartitionKey key, Done done) override;
  void SetAside(std::vector<PartitionKey> keys, Done done) override;
  absl::Status Move(PartitionKey key, absl::string_view path) override;
  void SetDirectoryPolicy(DirectoryPolicy policy) override;

  // ---- Calls that go to all directories ----
  [[nodiscard]] std::vector<KnownPartition> Partitions() const override;
  [[nodiscard]] std::vector<DirectoryState> Directories() const override;
  [[nodiscard]] std::optional<int64_t> LastBrokerEpoch() const override;
  void SetBrokerEpoch(int64_t broker_epoch, Done done) override;
  void Flush(Done done) override;
  void SetSegmentLimits(PartitionKey key, SegmentLimits limits) override;
  void OnSegmentLimitsSet() override;
  void AllowReserve(PartitionKey key) override;
  [[nodiscard]] bool HasQueueSpace() const override;
  void WhenQueueSpace(Task ready) override;
  [[nodiscard]] absl::Status CheckAppend() const override;
  [[nodiscard]] std::vector<HealthProblem> Problems() const override;
  [[nodiscard]] absl::Duration WriteAge() const override;
  void SweepStrays(StrayVisitor is_due, Done done) override { SweepFrom(0, is_due, absl::OkStatus(), std::move(done)); }
  void Settle(absl::Duration limit, Done done) override;

 private:
  explicit RoutingJournal(const JournalOptions& options)
      : gate_(options.clock, options.queue_bytes), log_sink_(options.log_sink), tail_bytes_(options.tail_bytes) {}

  struct AbsentPartition {
    size_t directory = 0;  // index into unavailable_
    std::string topic;
  };

  absl::Status FindRoutes(FileSystem* files, std::deque<Mover::Cleanup>* cleanups);
  absl::Status FindAbsent(const std::optional<Placement>& stored);
  [[nodiscard]] Placement CurrentPlacement() const;
  // Returns an error if the partition's directory was unavailable at startup.
  [[nodiscard]] absl::Status CheckPresent(const PartitionKey& key) const;
  void Refuse(absl::Status error, Done done);
  [[nodiscard]] std::optional<size_t> RouteOf(const PartitionKey& key) const;
  // Returns the partition's journal. For an unknown partition, returns any journal, preferably an online one. That
  // journal then refuses the call.
  [[nodiscard]] DiskJournal* Of(const PartitionKey& key) const;
  [[nodiscard]] DiskJournal* OfLocked(const PartitionKey& key) const QUORATE_REQUIRES(mutex_);
  // Passes the gate, and runs `call` with the partition's journal and a callback. A move waits for that callback.
  template <typename Callback, typename Call>
  void Forward(const PartitionKey& key, uint64_t bytes, Callback done, Call call);
  void AppendNow(std::vector<PartitionAppend> appends, uint64_t bytes, Done done);
  void CreateNow(absl::string_view path, const PartitionKey& key, std::string topic, Done done);
  void FlushNow(Done done);
  // Counts an append of `bytes` to journals_[index], and returns whether that directory is quiet.
  bool CountAppend(size_t index, uint64_t bytes) QUORATE_REQUIRES(mutex_);
  void ForgetIfRemoved(const PartitionKey& key);
  // Calls SweepStrays on one directory at a time, so that `is_due` never runs concurrently.
  void SweepFrom(size_t index, const StrayVisitor& is_due, absl::Status status, Done done);

  void StartMover(const JournalOptions& options, const Placement& stored, std::deque<Mover::Cleanup> cleanups);
  Mover::Hooks MoverHooks(std::function<void(PartitionKey)> on_damage);
  [[nodiscard]] bool IsCordoned(const std::string& path) const QUORATE_REQUIRES(mutex_);
  void DropLeftovers(const DiskJournal* journal, std::vector<KnownPartition>* partitions) const
      QUORATE_REQUIRES(mutex_);
  void AddArrivals(const std::vector<Mover::Progress>& requests, std::vector<DirectoryState>* directories) const
      QUORATE_REQUIRES(mutex_);
  [[nodiscard]] size_t IndexOf(const DiskJournal* journal) const;

  CallGate gate_;  // outlives the journals, whose pending calls hold its tickets
  const std::shared_ptr<LogSink> log_sink_;

  // These six members are constant after Open.
  std::vector<std::unique_ptr<DiskJournal>> journals_;
  std::map<std::string, DirectoryId> ids_;  // the directory id of each journal, by path
  std::vector<UnavailableDirectory> unavailable_;
  std::map<PartitionKey, AbsentPartition> absent_;  // the partitions in the unavailable directories
  std::unique_ptr<PlacementFile> placement_;        // may be null
  std::unique_ptr<Mover> mover_;

  const uint64_t tail_bytes_;

  // Lock this mutex before the mutex of a journal or of the placement file.
  mutable Mutex mutex_;
  absl::flat_hash_map<PartitionKey, size_t> routes_ QUORATE_GUARDED_BY(mutex_);
  std::vector<size_t> counts_ QUORATE_GUARDED_BY(mutex_);   // number of partitions in each journal
  std::vector<uint64_t> debts_ QUORATE_GUARDED_BY(mutex_);  // of each journal; see CountAppend
  // The logs that a move has made, or left behind, beside the current one. No query shows them.
  std::set<std::pair<PartitionKey, size_t>> leftovers_ QUORATE_GUARDED_BY(mutex_);
  std::map<PartitionKey, size_t> preferred_ QUORATE_GUARDED_BY(mutex_);  // where Move wants a future log to be
  std::vector<std::string> cordoned_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_ROUTING_JOURNAL_H_
