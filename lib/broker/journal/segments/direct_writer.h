// File: broker/journal/segments/direct_writer.h
//
// Writes the batches of busy partitions straight to their segments. This file uses these terms:
// * The *journal* is the write-ahead log that all partitions of a data directory share. Its entries are *frames*.
// * A *group commit* writes several appends to the journal together.
// * The *catalog* lists the segments of every partition.
// * The *settler* copies batches from the journal to the segments. Batches normally take this path.
// * A *run* is a range of one partition's batches in the journal.
// * An *extent* is a small frame that says where batches lie in the segments. It takes their place in the journal.
// * A *stream* tracks the direct writes of one partition. It has four states: requested, catching up, writing directly,
//   and stopped.
//
// The rules:
// 1. A partition's active segment has one writer, normally the settler. The settler prepares and syncs the partition's
//    directory, and then grants the segment to the stream (PartitionLog::direct). The settler gets the segment back
//    only after the catalog has applied all of the stream's extents.
// 2. Batches reach a segment in offset order, so a new stream must first catch up. In each group commit, the stream
//    copies a few runs to the segment. Meanwhile, new batches still go to the journal. When no run is left, the stream
//    produces its first extent. That extent also covers the copied runs, so the journal can then free their space.
// 3. Written bytes belong to the log only once a durable extent covers them. The settler later removes uncovered bytes.
// 4. A stream syncs its batches, and a new segment's directory entry, before the journal writes the extent. With
//    FlushMode::kNone, the batches are synced later, just before the journal's next sync. An extent can then reach the
//    disk before its batches, so recovery checks that the batches of the newest extents exist.
// 5. A stream stops before the journal writes a change that may remove the active segment or the runs. A truncation is
//    such a change.
// 6. A failed write or sync takes the data directory offline. The exception is a write that fails for lack of space,
//    descriptors or permissions. Its batches go to the journal instead, and the settler later deals with the cause.
//
// A stream bypasses the page cache if JournalOptions::direct_io and FlushMode::kJournal are set (direct_io_appender.h).
// The bypass begins only after the stream has caught up. While a lagging consumer reads the partition's segments, the
// stream writes through the page cache again, so that the consumer doesn't have to wait for the disk.
//
// With direct I/O, a stream overwrites its expired segments instead of creating new ones (spare_segments.h). In such a
// segment, the stream keeps bypassing the page cache even if a consumer lags.
//
// Only the thread `quorate-journal` may call this class, unless a method's comment says otherwise. The class uses the
// `quorate-sync` threads to sync several segments in parallel.
//
// If a public method returns an error, the data directory goes offline.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_DIRECT_WRITER_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_DIRECT_WRITER_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/catalog/extent.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/direct_io_appender.h"
#include "broker/journal/segments/log_reader.h"
#include "broker/journal/segments/log_writer.h"
#include "broker/journal/segments/settler.h"

namespace quorate::journal {

class DirectWriter {
 public:
  // DirectWriter evaluates the load of each partition once per window.
  static constexpr absl::Duration kWindow = absl::Milliseconds(200);

  struct Append {
    PartitionKey key;
    const std::vector<BufferSlice>* batches = nullptr;
    const BatchesSummary* summary = nullptr;
    std::optional<Extent> extent = std::nullopt;  // set by Write; if unset, the batches go to the journal
  };

  // The arguments must outlive this object.
  DirectWriter(const JournalOptions& options, SharedCatalog* catalog, LogReader* reader);
  void Attach(Settler* settler) { settler_ = settler; }  // call this before the first write

  [[nodiscard]] bool is_enabled() const {  // any thread may call this
    return options_.direct_bytes > 0;
  }
  [[nodiscard]] bool has_streams() const { return !streams_.empty(); }
  [[nodiscard]] bool Has(const PartitionKey& key) const { return streams_.contains(key); }

  // Takes all appends of one group commit. Sets Append::extent in each append that it writes directly. The callback
  // `flush` must apply all earlier group commits to the catalog.
  absl::Status Write(absl::Span<Append> appends, absl::FunctionRef<absl::Status()> flush);
  // Makes the batches of all extents durable.
  absl::Status Sync();
  // Call this method when the catalog has applied one of the partition's extents.
  void OnApplied(const PartitionKey& key);

  // Whether the partition has a stream that must stop before this change is written.
  [[nodiscard]] bool IsStoppedBy(const PartitionKey& key, const Change& change) const;
  absl::Status Stop(const PartitionKey& key);
  absl::Status StopAll();
  // Frees the preallocated space of all segments, before the journal closes.
  void StopDirectIo();
  // If the window is over, stops the streams of the partitions that aren't busy any more.
  absl::Status Review();

 private:
  enum class State { kRequested, kCatchingUp, kDirect, kStopped };
  struct Stream {
    PartitionKey key;
    State state = State::kRequested;
    Instant busy_at;                      // when the partition last had enough load to keep its stream
    std::optional<Instant> cached_until;  // if set, the stream writes through the page cache
    Instant old_bytes_deadline;           // when a recycled active segment must be rid of its old bytes
    std::optional<uint64_t> spare_bytes;  // set if the stopped stream may have left spares; their size
    std::string directory;
    std::unique_ptr<LogWriter> writer;  // set while the stream catches up or writes directly
    size_t copied_runs = 0;             // the number of runs already copied; 0 after the first extent
    size_t named_segments = 0;          // how many of the writer's segments have a durable directory entry
    Offset end;                         // end offset of the last extent
    uint64_t written_out = 0;           // the kernel was told to write the active segment up to this position
    uint64_t unindexed_bytes = 0;       // bytes of batches whose index entries are only in memory
    bool needs_sync = false;            // true while the batches of some extent aren't durable
    bool has_failed = false;            // if set, the segments may have bytes that no extent covers
    size_t pending_extents = 0;         // extents that haven't taken effect in the catalog yet
    std::vector<Append*> appends;       // this partition's appends in the current group commit
  };
  // A partition's appends in the current window.
  struct Load {
    uint64_t bytes = 0;
    uint64_t groups = 0;      // the number of group commits in which the partition has appended
    uint64_t last_group = 0;  // the value of groups_ at the partition's last append
  };

  void Count(absl::Span<const Append> appends);
  void Request(const PartitionKey& key, Instant now);
  // Opens the writer if the settler has granted the segment. Returns false if the stream must stop.
  [[nodiscard]] bool CheckGrant(Stream* stream);
  [[nodiscard]] bool StaysBusy(Stream* stream, Instant now) const;
  [[nodiscard]] bool MustDropOldBytes(const Stream& stream, Instant now) const;
  std::optional<std::string> TakeSpare(Stream* stream);

  absl::Status WriteStream(Stream* stream, absl::FunctionRef<absl::Status()> flush);
  absl::Status ChooseIo(Stream* stream);
  absl::Status StartDirectIo(LogWriter* writer);
  // WriteBatches, CopyRuns and AddBatches must never sync the batches of earlier extents. A failed sync could lose
  // those batches, and the loss could go unnoticed: after an error from these methods, FallBack may keep the directory
  // online and send only the new batches to the journal (rule 6).
  absl::Status WriteBatches(Stream* stream);
  absl::StatusOr<bool> CopyRuns(Stream* stream);  // returns whether all runs are copied
  static absl::Status AddBatches(Stream* stream, Append* append);
  absl::Status StartWriteOut(Stream* stream) const;
  absl::Status FallBack(Stream* stream, absl::Status error);

  // A stopped stream stays in streams_ until Release removes it.
  absl::Status Stop(Stream* stream);
  // Removes the stopped streams, and gives their segments back to the settler. Skips streams that have pending extents.
  void Release();

  const JournalOptions& options_;
  SharedCatalog* const catalog_;
  LogReader* const reader_;
  Settler* settler_ = nullptr;

  std::vector<std::unique_ptr<Executor>> sync_executors_;
  bool may_use_direct_io_;
  std::unique_ptr<DirectIoQueue> direct_io_;  // created when a stream first needs it

  std::map<PartitionKey, Stream> streams_;
  std::vector<Stream*> in_group_;             // the current group commit's streams; kept here to reuse the allocation
  std::map<PartitionKey, Instant> backoffs_;  // the earliest time at which each partition may get a new stream
  absl::flat_hash_map<PartitionKey, Load> loads_;
  uint64_t groups_ = 0;
  Instant window_end_;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_DIRECT_WRITER_H_
