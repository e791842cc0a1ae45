// File: broker/journal/journal.h
//
// Stores the records of all partitions of one data directory. This module knows only bytes, offsets and epochs. The
// `partition` module handles leadership, the ISR and producer validation.
//
// Terms:
//   - The journal is a write-ahead log that all these partitions share. One flush makes an append durable, however many
//     partitions the append covers.
//   - A group commit writes the queued changes together, with one flush.
//   - The tail is an in-memory cache of the newest batches.
//   - The settler is a background writer. It "settles" batches: it copies them from the journal into the partitions'
//     segments, which have Kafka's format.
//   - A direct write bypasses the journal: the batches of a busy partition go straight to its segments.
//   - The catalog lists the segments, offsets and epochs of every partition. It is saved as a checkpoint.
//   - A damaged range is a range of offsets whose batches can't be read.
//   - The scrubber verifies segments in the background.
//   - The reserve is an amount of disk space that ordinary appends must leave free.
//   - A stray is a partition that is still on disk, but isn't assigned to this broker any more.
//
//   auto journal = Journal::Open(options);                    // recovers after a crash
//   for (const KnownPartition& known : (*journal)->Partitions()) …
//   (*journal)->Create(key, "orders", [](absl::Status) {});   // once per partition and directory
//   (*journal)->Append({{key, {batch}, high_watermark}}, [](absl::Status status) { /* on disk */ });
//   auto slices = (*journal)->ReadTail(key, Offset(0), 1 << 20);   // readable before it is on disk
//
// Threads: the journal is thread-safe, but two threads must not make calls for the same partition at the same time.
//
// Callbacks: each callback runs once, and never inside the call that passed it. A callback may call the journal again.
// Keep callbacks short, because the next group commit waits for them. Methods that change data run their callbacks in
// the order of the calls, unless a method's comment says otherwise. The callbacks of Open(key), Read() and SeekTime()
// run in any order, as soon as the data has been read.
//
// Errors: the journal reports every refusal as an error. If a call fails with Outcome::kNotApplied, it has changed
// nothing. If a write or sync fails, the directory goes offline until the next start. Every later call then fails with
// the same error (F-D08, F-D09).
#ifndef QUORATE_BROKER_JOURNAL_JOURNAL_H_
#define QUORATE_BROKER_JOURNAL_JOURNAL_H_

#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/buffer_slice.h"
#include "base/metrics.h"
#include "broker/journal/proof.h"
#include "config/topic_settings.h"
#include "quorate/broker_options.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/health.h"
#include "quorate/log_sink.h"
#include "quorate/types.h"

namespace quorate::journal {

// A directory counts as hung when a write has waited for this long.
inline constexpr absl::Duration kHungAfter = absl::Seconds(5);

// Identifies a partition. A recreated topic gets a new id, so it shares nothing with the deleted topic of the same
// name.
struct PartitionKey {
  Uuid topic;
  int32_t partition = 0;
  friend auto operator<=>(const PartitionKey&, const PartitionKey&) = default;
  template <typename H>
  friend H AbslHashValue(H h, const PartitionKey& v) {
    return H::combine(std::move(h), v.topic, v.partition);
  }
};

// `start` is the offset of the leader epoch's first record. If the epoch has no record yet, it is the offset that the
// first record will get.
struct EpochStart {
  Epoch epoch;
  Offset start;
  friend bool operator==(const EpochStart&, const EpochStart&) = default;
};

struct PartitionAppend {
  PartitionKey key;
  // Each slice is in memory and holds one or more whole record batches of magic 2. The caller has checked them, and has
  // set their final base offsets and leader epochs. The first offset is the log end offset, or above it (compacted logs
  // have gaps).
  std::vector<BufferSlice> batches;
  Offset high_watermark;  // the caller's current high watermark; the stored copy may lag behind it
  // The log end offset that the caller expects. If this is set, the journal refuses the append unless the log ends
  // here. The check matters when the caller has several appends in flight. If the journal refuses one append, the later
  // appends fail this check. Without the check, they would succeed and leave a gap in the log.
  Offset previous_end = kNoOffset;
};

// The offsets from `begin` up to, but not including, `end`.
struct OffsetRange {
  Offset begin;
  Offset end;
  friend bool operator==(const OffsetRange&, const OffsetRange&) = default;
};

// The durable state of one partition.
struct PartitionState {
  Offset start;
  Offset high_watermark;  // start <= high_watermark <= end
  Offset end;
  std::vector<EpochStart> epochs;      // sorted by epoch and by start offset
  Offset snapshot_offset = kNoOffset;  // kNoOffset if there is no producer snapshot
  std::string snapshot;
  // Names the corrupt file and position, or is empty if no damage is known. The rest of the log can still be read.
  std::string damage;
  // The offsets that can't be read. The ranges are sorted and disjoint, and lie between `start` and `end`. The journal
  // removes a range when its offsets leave the log or are repaired. It also removes a range if the scrubber finds the
  // batches intact.
  std::vector<OffsetRange> damaged = {};
};

struct KnownPartition {
  PartitionKey key;
  std::string topic;  // the topic's name
  Offset start;
  Offset high_watermark;
  Offset end;
  uint64_t bytes = 0;              // size of all batches, in segments and in the journal
  bool damaged = false;            // Journal::Open(key) returns the details
  Offset undamaged_end = {};       // the first damaged offset, or else the end
  Epoch last_epoch = Epoch(-1);    // the leader epoch of the last batch, damaged or not; -1 if there is none
  Epoch newest_epoch = Epoch(-1);  // the same, or a later epoch that has no batch yet
  bool unmounted = false;          // the segments lie behind a symbolic link whose disk is absent
};

// A partition directory that was copied in from elsewhere. It holds records, but the catalog doesn't list it.
struct UnlistedPartition {
  std::string path;
  std::string topic;
  PartitionKey key;  // the topic id is zero if the directory doesn't record one
};

// A partition that is being moved into a directory, or waits for its turn.
struct Arrival {
  std::string topic;
  int32_t partition = 0;
  uint64_t bytes = 0;  // copied so far
  int64_t lag = 0;     // the offsets that are still to be copied
};

struct DirectoryState {
  std::string path;
  absl::Status status = absl::OkStatus();  // why the directory is offline; OK if it is online
  std::vector<KnownPartition> partitions = {};
  Proof proof = {};  // as Open found it
  std::vector<Arrival> arrivals = {};
  bool is_cordoned = false;
};

// The broker's settings for its data directories as a whole.
struct DirectoryPolicy {
  int64_t move_bytes_per_second = INT64_MAX;  // replica.alter.log.dirs.io.max.bytes.per.second
  // cordoned.log.dirs: paths, or "*". These directories take no moves, and new partitions only as a last resort.
  std::vector<std::string> cordoned = {};
};

// The topic configuration that decides when a partition's segment is rolled.
struct SegmentLimits {
  uint64_t segment_bytes = static_cast<uint64_t>(config::TopicDefaults().segment_bytes);
  absl::Duration segment_age = config::Millis(config::TopicDefaults().segment_ms);
  uint32_t index_interval_bytes = static_cast<uint32_t>(config::TopicDefaults().index_interval_bytes);
  friend bool operator==(const SegmentLimits&, const SegmentLimits&) = default;
};

// A part of a partition's log, described without reading its records.
struct LogPart {
  Offset begin;
  Offset end;  // where the next part begins
  // An upper bound on the part's timestamps. It is -1 if no record has a timestamp, and INT64_MAX if no bound is known.
  int64_t newest_ms = INT64_MAX;
};

struct CopiedLog;  // broker/journal/import/log_copy.h

// An infinite value means no limit.
struct RetentionLimits {
  uint64_t bytes = UINT64_MAX;                    // retention.bytes
  absl::Duration age = absl::InfiniteDuration();  // retention.ms
  int64_t now_ms_max = INT64_MAX;                 // ages count up to this time at most, whatever the clock says
};

// The topic configuration that decides when a partition is compacted, and which records stay.
struct CompactionLimits {
  Offset last_stable;  // only records below this offset are compacted
  double min_dirty_ratio = config::TopicDefaults().min_cleanable_dirty_ratio;
  absl::Duration min_lag = config::Millis(config::TopicDefaults().min_compaction_lag_ms);
  absl::Duration max_lag = config::Millis(config::TopicDefaults().max_compaction_lag_ms);
  absl::Duration delete_retention = config::Millis(config::TopicDefaults().delete_retention_ms);
  absl::Duration producer_expiration = BrokerOptions{}.producer_id_expiration;
  // Called before each step of the compaction, on the settler's thread and without a lock held. Returning false cancels
  // the rest of the pass. If the function is null, every step is permitted.
  std::function<bool()> permitted = nullptr;
  int64_t now_ms_max = INT64_MAX;  // ages count up to this time at most, whatever the clock says
  // The offset below which all other replicas have compacted. If set, tombstones and markers go only below it, and the
  // log records CompactionState::purged_to.
  std::optional<Offset> compacted_elsewhere = std::nullopt;
};

struct CompactionState {
  Offset compacted_to{0};  // unless the log is damaged, no key occurs twice below this offset
  Offset purged_to{0};     // expired tombstones and markers may be missing below this offset
  bool is_damaged = false;
};

enum class FlushMode {
  kJournal,  // a change completes when it is on disk
  kNone,     // a change completes when it is written, as in Kafka; it is synced within a second
};

struct JournalOptions {
  std::string path;          // the data directory; must exist
  DirectoryId directory_id;  // from its meta.properties
  FlushMode flush = FlushMode::kJournal;
  // Normally Open fails if the journal is missing, because the journal may have held acknowledged records (F-D15). With
  // this option, Open creates the missing journal instead. Set it only if the directory was just formatted, or comes
  // from a release without partitions.
  bool create = false;

  // quorate.data.journal.bytes: the journal's size. It is reduced if it exceeds an eighth of the volume.
  uint64_t journal_bytes = BrokerOptions{}.journal_bytes;
  uint64_t journal_bytes_min = 64u << 20;            // lower bound for journal_bytes, however small the volume is
  uint64_t segment_bytes = 64u << 20;                // size of a journal segment, not of a partition's segment
  uint64_t tail_bytes = BrokerOptions{}.tail_bytes;  // quorate.data.tail.bytes: the newest batches, kept in memory
  uint64_t queue_bytes = 32u << 20;                  // queued bytes at which HasQueueSpace returns false
  // quorate.data.reserve.bytes: records are refused when only this much is free on the file system. 0 turns the reserve
  // off.
  uint64_t reserve_bytes = BrokerOptions{}.reserve_bytes;
  uint64_t compaction_bytes = 64u << 20;  // memory for the keys of one compaction pass
  size_t open_files = 512;                // limit on open segment files: half for readers, half for writers
  // quorate.data.scrub.bytes.per.second: how fast the scrubber verifies segments. 0 turns the scrubber off.
  uint64_t scrub_bytes_per_second = BrokerOptions{}.scrub_bytes_per_second;
  // quorate.data.direct.bytes: a partition uses direct writes if it appends at least this many bytes per group commit.
  // The value 0 turns direct writes off.
  uint64_t direct_bytes = 0;
  bool direct_io = false;  // quorate.data.direct.io: direct writes may bypass the page cache
  // The settler normally copies a batch to its segment once the batch has been in the journal for this long.
  absl::Duration settle_age = absl::Seconds(10);
  // If true, the settler copies no batch after startup until OnSegmentLimitsSet is called. The settler then knows each
  // topic's segment.bytes and segment.ms when it copies the recovered batches. The wait ends early if the journal shuts
  // down, repairs a segment, or runs out of disk or journal space.
  bool waits_for_segment_limits = false;
  // quorate.data.journal.retention.ms: a journal file is replaced once its oldest batch has been in it for this long.
  absl::Duration journal_retention = absl::InfiniteDuration();
  // After this long without an append, the journal frees disk space by deleting journal files that it doesn't need.
  absl::Duration shrink_after = absl::InfiniteDuration();

  FileSystem* files = nullptr;           // null means PosixFileSystem()
  ExecutorFactory* executors = nullptr;  // null means ThreadExecutorFactory()
  Clock* clock = nullptr;                // null means SystemClock()
  // Corrects the wall clock's time before it dates an append. Any thread may call it.
  std::function<int64_t(int64_t wall_ms, Instant now)> stamp = [](int64_t wall_ms, Instant) { return wall_ms; };
  std::shared_ptr<LogSink> log_sink;  // null means NullLogSink()
  // Called once, when the first write or sync fails and takes the directory offline until the next start. It runs on
  // the journal's thread without a lock held, and must not wait for the journal. May be null.
  std::function<void(absl::Status)> on_offline;
  // Called when a partition's damaged ranges have changed, because damage was found or has turned out to be gone. It
  // runs on one of the journal's threads without a lock held, and must not wait for the journal. May be null.
  std::function<void(PartitionKey)> on_damage;
  std::function<void(UnlistedPartition)> on_unlisted;  // called during Open; may be null
  LatencyHistogram* flush_duration = nullptr;          // records the duration of each journal sync; may be null
};

class Journal {
 public:
  using Done = absl::AnyInvocable<void(absl::Status) &&>;
  using OffsetDone = absl::AnyInvocable<void(absl::StatusOr<Offset>) &&>;
  using PathDone = absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>;
  using StateDone = absl::AnyInvocable<void(absl::StatusOr<PartitionState>) &&>;
  using ReadDone = absl::AnyInvocable<void(absl::StatusOr<std::vector<BufferSlice>>) &&>;

  // Reads the newest catalog and replays the rest of the journal. The call blocks meanwhile. A kCorruption error names
  // the file and offset. After that error, the directory must be formatted, and the node must rejoin as a new replica.
  static absl::StatusOr<std::unique_ptr<Journal>> Open(JournalOptions options);
  // Opens one journal over several directories (routing_journal.h). Callbacks are ordered only within a directory.
  static absl::StatusOr<std::unique_ptr<Journal>> OpenAll(std::vector<JournalOptions> directories);
  // Completes all pending calls, then stops. Slices that were handed out stay readable.
  virtual ~Journal() = default;

  // ---- Queries ----
  // All partitions, by key, as they are on disk at the time of the call.
  [[nodiscard]] virtual std::vector<KnownPartition> Partitions() const = 0;
  // Returns the status and the partitions of each directory.
  [[nodiscard]] virtual std::vector<DirectoryState> Directories() const = 0;
  // Whether the partition was created and not removed since, even if that isn't on disk yet.
  [[nodiscard]] virtual bool Has(PartitionKey key) = 0;
  // Whether the partition's directory has failed. A failed directory stays offline until the next start.
  [[nodiscard]] virtual bool IsOffline(PartitionKey key) const = 0;
  // Returns the offsets that can't be read (see PartitionState::damaged). By the time a Read reports damage, the range
  // is already in this list. The list is empty for an unknown partition.
  [[nodiscard]] virtual std::vector<OffsetRange> DamagedRanges(PartitionKey key) const = 0;
  // Returns the broker epoch that Open found on disk. The broker sends this epoch to the controller, as proof that its
  // logs are complete.
  //
  // Returns nullopt if the directory may have lost acknowledged records, and the journal can't tell which ones. Damage
  // at known offsets (see DamagedRanges) doesn't count as such a loss, because it can be repaired from another replica.
  [[nodiscard]] virtual std::optional<int64_t> LastBrokerEpoch() const = 0;

  // ---- Changes. With FlushMode::kJournal, each change is on disk once it completes with OK. ----
  // Creates an empty partition that starts at offset 0. OK if it exists already.
  virtual void Create(PartitionKey key, std::string topic, Done done) = 0;
  // Removes the partition and its segments for good. OK if there is none.
  virtual void Remove(PartitionKey key, Done done) = 0;
  // Appends atomically to any number of partitions of one directory. Each partition may appear only once. Don't append
  // to a partition while it is being truncated. The batches are readable as soon as the call is made. So followers may
  // have records that aren't durable here yet.
  virtual void Append(std::vector<PartitionAppend> appends, Done done) = 0;
  // Records that a new leader epoch begins at the log end offset, before the leader writes its first batch (K-L27).
  virtual void StartEpoch(PartitionKey key, Epoch epoch, Done done) = 0;
  // Advances the log start offset to `start`. If the high watermark is below `start`, it rises to `start` too. If the
  // log already starts at a higher offset, nothing changes. If `start` is above the log end, the call fails with
  // kInvalidArgument; see Reset.
  // Called for retention, for DeleteRecords, and when a follower takes its leader's log start offset.
  virtual void AdvanceLogStart(PartitionKey key, Offset start, Done done) = 0;
  // Truncates the log at `offset`, and returns the new end. If `offset` lies inside a batch or a damaged range, the
  // whole batch or range is removed. The high watermark and the leader epochs are truncated too.
  virtual void Truncate(PartitionKey key, Offset offset, OffsetDone done) = 0;
  // Empties the partition: start, high watermark and end become `offset`.
  virtual void Reset(PartitionKey key, Offset offset, Done done) = 0;
  // Stores a producer snapshot of the log up to `offset`. catalog/catalog.h limits its size. Open(key) returns the
  // snapshot with the partition's state.
  virtual void SaveProducerSnapshot(PartitionKey key, Offset offset, std::string snapshot, Done done) = 0;
  // Stores the epoch that LastBrokerEpoch returns after the next start. The number may be a packed Proof.
  virtual void SetBrokerEpoch(int64_t broker_epoch, Done done) = 0;
  // Completes when all earlier changes are on disk, also with FlushMode::kNone.
  virtual void Flush(Done done) = 0;
  // Call it whenever the high watermark rises. The call is cheap. The value reaches the disk with the next append or
  // after about a second, whichever comes first.
  virtual void RaiseWatermark(PartitionKey key, Offset high_watermark) = 0;

  // Drops the oldest segments that are beyond the limits and below the high watermark (K-L33). Returns the log start
  // offset.
  virtual void Retain(PartitionKey key, RetentionLimits limits, OffsetDone done) = 0;
  // Runs one compaction pass if the log is dirty enough. Call it periodically. A pass keeps the newest record of each
  // key in the closed segments (K-L40 to K-L47). Only one pass runs at a time, but other calls continue meanwhile.
  //
  // `done` runs when the pass is over, regardless of call order. The result is OK even if there was nothing to do, or
  // if a truncation cancelled the pass.
  virtual void Compact(PartitionKey key, CompactionLimits limits, Done done) = 0;
  // Returns zeros for an unknown partition.
  [[nodiscard]] virtual CompactionState CompactionOf(PartitionKey key) const = 0;
  // Raises CompactionState::purged_to. Call it before storing batches from a log that is purged up to `offset`.
  virtual void RaisePurged(PartitionKey key, Offset offset, Done done) = 0;
  // The limits apply to new segments. They aren't persisted, so the caller must set non-default limits after each
  // start.
  virtual void SetSegmentLimits(PartitionKey key, SegmentLimits limits) = 0;
  // Call it once all stored partitions have their limits. See JournalOptions::waits_for_segment_limits.
  virtual void OnSegmentLimitsSet() = 0;
  // Replaces the damaged offsets in `range` with another replica's batches. The batches must be in memory, and the
  // caller must have checked them. If no batch covers a damaged offset, that offset becomes a gap. Intact records stay.
  //
  // `done` gets the offset at which the caller should continue. It doesn't always run in call order. If `done` gets
  // kOverloaded, call Repair again in a moment.
  //
  // The journal rewrites one segment at a time, and one rewrite may span several Repair calls. DamagedRanges keeps
  // listing the repaired offsets until the rewrite is finished. The journal finishes the rewrite when a call reaches
  // the end of the damage or of the segment, or when it times out waiting for the next call.
  virtual void Repair(PartitionKey key, OffsetRange range, std::vector<BufferSlice> batches, OffsetDone done) = 0;
  // Atomically installs `log`, a copy of another broker's segments, as the partition's log. The partition must never
  // have had a record.
  virtual void Import(PartitionKey key, const CopiedLog& log, Done done) = 0;

  // ---- Reading ----
  // ReadTail and Read return whole batches: at least one, and then as many as fit into `max_bytes`. The first batch
  // contains `from`. If `from` lies in a gap, the result begins after the gap. At the log end the result is empty.

  // Reads from the tail, in memory. Returns nullopt if the batches have left the tail. The caller must then use Read.
  virtual std::optional<std::vector<BufferSlice>> ReadTail(PartitionKey key, Offset from, size_t max_bytes) = 0;
  // Reads from the disk, so it also finds batches that have left the tail. The method verifies the batches, and stops
  // before a damaged range. Each returned slice is in memory. A slice that is worth sending with sendfile is also a
  // range of a file whose descriptor() is valid.
  //
  // Fails with kCorruption if `from` lies inside a damaged range. Fails with kInvalidArgument if `from` is below the
  // log start or above the log end.
  virtual void Read(PartitionKey key, Offset from, size_t max_bytes, ReadDone done) = 0;
  // Returns the partition's state after all earlier calls. There is one exception: on a full disk, this call may
  // complete before an earlier call to Retain. Fails with kInvalidArgument for an unknown partition.
  virtual void Open(PartitionKey key, StateDone done) = 0;

  // ---- Timestamp search. These methods narrow a search down without reading any records. ----
  // Returns the parts of the log that are on disk, oldest first. An unknown partition has none.
  [[nodiscard]] virtual std::vector<LogPart> Parts(PartitionKey key) const = 0;
  // Returns the offset at which the caller should start to search for `timestamp`. The method considers only the
  // LogPart that holds `from`. All records between `from` and the result are older than `timestamp`.
  virtual void SeekTime(PartitionKey key, Offset from, int64_t timestamp, OffsetDone done) = 0;

  // ---- Back pressure ----
  // Returns false if the caller should stop reading new batches from producers and leaders. The result is advice:
  // appends still succeed, unless the queue grows to several times JournalOptions::queue_bytes.
  //
  // The result is false in three cases:
  // * The total size of the queued changes has reached queue_bytes.
  // * The journal is more than three quarters full.
  // * The journal is more than half full, and appends have exceeded a rate limit. The limit gives the settler time to
  //   free space. The fuller the journal is, the lower the allowed rate.
  [[nodiscard]] virtual bool HasQueueSpace() const = 0;
  // Like HasQueueSpace, but considers only the partition's own data directory.
  [[nodiscard]] virtual bool HasQueueSpaceFor(PartitionKey key) const = 0;
  // Runs `ready` once HasQueueSpace is true again. If it is true already, `ready` runs soon.
  virtual void WhenQueueSpace(Task ready) = 0;
  // Call it before assigning offsets to new batches. Returns OK, kDiskFull, or the error that took the directory
  // offline.
  [[nodiscard]] virtual absl::Status CheckAppend() const = 0;
  // Returns how long the journal's writer has been stuck. The writer is stuck while calls are queued and it makes no
  // progress. Waiting for disk space doesn't count.
  [[nodiscard]] virtual absl::Duration WriteAge() const = 0;

  // Lets this partition use the reserve. Its appends then continue when the disk is too full for other partitions,
  // until the reserve is nearly used up. The permission isn't persisted.
  virtual void AllowReserve(PartitionKey key) = 0;
  // Like CheckAppend, but for one partition. Takes AllowReserve into account.
  [[nodiscard]] virtual absl::Status CheckAppendTo(PartitionKey key) const = 0;
  // Why directories that are online refuse records, and which moves have failed.
  [[nodiscard]] virtual std::vector<HealthProblem> Problems() const { return {}; }

  // ---- Strays: partitions that are on disk but no longer assigned to this broker ----
  // Like Remove, but the records stay on disk, in directories named TOPIC-PARTITION.ID-stray. The partitions must not
  // be in use. After an error, try again with the partitions that the journal still has.
  virtual void SetAside(std::vector<PartitionKey> keys, Done done) = 0;
  // Copies the readable batches of `range` to a new stray directory, and returns its path once the copy is durable. The
  // range must be on disk, and must not be truncated meanwhile. `done` doesn't run in call order.
  virtual void CopyAside(PartitionKey key, std::string topic, OffsetRange range, PathDone done) = 0;
  // Calls `is_due` for each stray directory, on the settler's thread, and deletes the directory if `is_due` returns
  // true.
  using StrayVisitor = std::function<bool(const PartitionKey& key, const std::string& path)>;
  virtual void SweepStrays(StrayVisitor is_due, Done done) = 0;

  // ---- Moves between data directories ----
  // Begins to move the partition's log to the directory `path`, and returns at once. Directories() shows the progress,
  // and a failure is logged. The log's own directory as `path` cancels its move. A partition without a log will be
  // created in `path`. Errors carry Kafka's codes for AlterReplicaLogDirs.
  virtual absl::Status Move(PartitionKey key, absl::string_view path) = 0;
  virtual void SetDirectoryPolicy(DirectoryPolicy policy) = 0;

  // ---- Graceful shutdown ----
  // Copies as many batches to the segments as it can within `limit`. The next start then has little to replay, and
  // Kafka can use the directory. Call it after all other calls; then destroy the journal.
  virtual void Settle(absl::Duration limit, Done done) = 0;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_JOURNAL_H_
