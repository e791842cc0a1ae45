// File: broker/journal/compaction/compaction_pass.h
//
// One compaction pass over a partition's segments. The pass keeps the newest record of each key (K-L40 to K-L46), and
// reads the segments three times. The first read surveys transactions and producers. The second read finds the newest
// offset of each key. The third read copies the retained records into new segments. Each new segment replaces a group
// of old segments, but only once the caller has written the corresponding Change to the journal.
//
// Not thread-safe. The pass works in steps of a few milliseconds, and blocks only on disk I/O.
#ifndef QUORATE_BROKER_JOURNAL_COMPACTION_COMPACTION_PASS_H_
#define QUORATE_BROKER_JOURNAL_COMPACTION_COMPACTION_PASS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/batches/record_batch.h"
#include "broker/batches/records.h"
#include "broker/journal/catalog/change.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/log_segment.h"
#include "broker/journal/segments/log_writer.h"
#include "broker/journal/segments/segment_scanner.h"
#include "quorate/types.h"

namespace quorate::journal {

// ---- Batch cleaner --------------------------------------------------------------------------------------------------
//
// Compacts one batch (K-L41 to K-L45). Offsets never change: a batch keeps its base offset and its last offset, however
// many records it loses (K-L43). A batch is copied unchanged, except in three cases:
// * It loses a record.
// * It needs a delete horizon, which is the time after which a pass may drop a tombstone or a transaction marker.
// * It is compressed in a form that Kafka's Java client can't read.
//
// The functions keep no state, so any thread may call them.

enum class BatchFate { kAsItIs, kChanged, kGone, kNoMemory };

struct CleaningTimes {
  int64_t now_ms = 0;
  int64_t delete_retention_ms = 0;  // how long a tombstone stays after the first pass that sees it; never negative
};

// Calls `visit` with each record and its offset. Returns false if the records can't be read. In that case it sets
// `*lacks_memory`, if given, to whether the cause is a lack of memory.
bool VisitRecords(const wire::Batch& batch, absl::FunctionRef<void(const wire::RecordView&, int64_t offset)> visit,
                  bool* lacks_memory = nullptr);

// Drops expired tombstones, and the records for which `is_newest` is false. Set `keep_empty` for a batch that carries
// producer state, so that the batch is kept even without records. A malformed batch is left unchanged. If the
// result is kChanged, `out` holds the new batch. kNoMemory means that decompression ran out of memory.
BatchFate CleanBatch(const wire::Batch& batch, absl::FunctionRef<bool(absl::string_view key, int64_t offset)> is_newest,
                     bool keep_empty, const CleaningTimes& times, std::string* out);
// Cleans the marker of a transaction that has no records left. The first pass gives the marker a delete horizon. A pass
// that runs after the horizon drops the marker, unless `keep` is set.
BatchFate CleanMarker(const wire::Batch& marker, bool keep, const CleaningTimes& times, std::string* out);
// Returns a copy of the batch without its records.
std::string EmptyBatch(const wire::Batch& batch);
// Returns an empty batch that has the offsets and the leader epoch of `batch`, but belongs to no producer.
std::string EpochPlaceholder(const wire::Batch& batch);

// ---- Compaction pass ------------------------------------------------------------------------------------------------

// Collects the facts that compaction needs before it drops anything: how each transaction ended, and which batch is
// each producer's last. The survey reads only batch headers and transaction markers.
//
// Not thread-safe.
class CompactionSurvey {
 public:
  // A producer is active if it has written since `since_ms`. The survey's tables stop growing at about `bytes_max`, but
  // it always decides some transactions above `cleaned_to`.
  CompactionSurvey(int64_t since_ms, Offset cleaned_to, size_t bytes_max);

  // Takes each batch of the compacted range, in order.
  void Add(const wire::Batch& batch);

  // Returns the first offset of the oldest transaction whose outcome the survey doesn't know, or `end` if there is
  // none.
  [[nodiscard]] Offset FirstUnknown(Offset end) const;
  // The batch must have records, and lie below FirstUnknown.
  [[nodiscard]] bool IsAborted(const wire::BatchHeader& batch) const;
  // Returns true if `batch` must be kept to preserve its producer's epoch and sequence number (K-L44). This applies to
  // the last data batch of each active producer, or to its last marker if it has no data batches. It applies to all
  // recent batches of a producer that the survey had no room for.
  [[nodiscard]] bool IsLastOfProducer(const wire::BatchHeader& batch) const;

 private:
  struct Open {
    int64_t first = -1;
    int64_t last = -1;  // base offset of the last data batch
    int16_t epoch = -1;
    bool has_records = false;
  };
  struct Active {
    int64_t last_data = -1;
    int64_t last_marker = -1;
  };
  void Abort(int64_t producer_id, const Open& transaction);

  const int64_t since_ms_;
  const Offset cleaned_to_;
  const size_t entries_max_;  // for each of active_ and aborted_
  absl::flat_hash_map<int64_t, Open> open_;
  absl::btree_map<int64_t, Active> active_;
  // (producer id, last offset) → first offset. A pass removes these records, so the next pass has room for later ones.
  absl::btree_map<std::pair<int64_t, int64_t>, int64_t> aborted_;
  Offset unlisted_from_{INT64_MAX};  // aborted_ lacks transactions that begin here or later
};

// The newest offset of each key in a part of a log, for compaction. It stores whole keys instead of hashes, because a
// collision would lose a record.
//
// Not thread-safe.
class KeyMap {
 public:
  explicit KeyMap(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Offsets must be ascending.
  void Put(absl::string_view key, int64_t offset);
  // Returns true unless the map holds a higher offset for this key.
  [[nodiscard]] bool IsNewest(absl::string_view key, int64_t offset) const;
  // Whether the memory limit is reached, so that the caller should stop soon.
  [[nodiscard]] bool full() const { return bytes_ >= bytes_max_; }

 private:
  const size_t bytes_max_;
  size_t bytes_ = 0;
  std::deque<std::string> blocks_;  // storage for the keys, which offsets_ points into
  absl::flat_hash_map<absl::string_view, int64_t> offsets_;
};

class CompactionPass {
 public:
  struct Job {
    FileSystem* files = nullptr;
    BadBlocks* bad_blocks = nullptr;
    std::string directory;        // the partition's directory
    std::vector<LogSegment> log;  // the segments that may be compacted, oldest first
    Offset end;                   // end offset of the last segment in `log`
    Offset cleaned_to;            // no key occurs twice below this offset
    Offset log_start;
    std::vector<EpochStart> epochs;  // empty if unknown
    // Set if `log` omits earlier segments. Those segments may hold older values of a key, so no tombstone or marker may
    // be dropped.
    bool is_partial = false;
    uint64_t number = 0;  // identifies the pass; never used twice
    SegmentLimits segment_limits;
    CompactionLimits limits;
    int64_t now_ms = 0;
    size_t keys_bytes_max = 0;
    bool has_last_segment = false;  // `log` includes the last segment. Its last batch is kept, to mark the log end.
    bool merges = true;             // if false, segments are compacted one by one, which needs the least space
    std::function<bool(uint64_t bytes)> borrow_space;  // reserves disk space for the new segments
    std::function<void(uint64_t bytes)> give_space_back;
  };
  explicit CompactionPass(Job job);

  enum class Progress {
    kGoesOn,  // call Step again
    kChange,  // write change() to the journal and call Step again, or call Discard
    kDone,
  };
  // Fails with kDiskFull if there is too little space for the new segments, and with kOverloaded if there is no memory
  // to decompress a batch. Groups that were replaced before the failure stay replaced.
  absl::StatusOr<Progress> Step();
  [[nodiscard]] const Change& change() const { return change_; }
  // The damaged offsets, after Step has returned kCorruption.
  [[nodiscard]] OffsetRange damaged() const { return damaged_; }
  // Removes the new segment that is still being written, if there is one.
  void Discard();

 private:
  enum class Phase { kSurvey, kKeys, kCopy, kDone };

  // Returns the next batch of the segments that the current phase reads, or nullopt after the last batch.
  absl::StatusOr<std::optional<wire::Batch>> NextBatch();
  absl::Status OpenNext();
  void EndPhase();
  absl::Status TakeKeys(const wire::Batch& batch);
  absl::Status Copy(const wire::Batch& batch);
  [[nodiscard]] BatchFate FateOf(const wire::Batch& batch, std::string* changed);
  [[nodiscard]] bool MayPurge(const wire::BatchHeader& header) const;
  [[nodiscard]] bool BeginsEpoch(const wire::BatchHeader& header);
  [[nodiscard]] Offset EndOf(size_t index) const;
  [[nodiscard]] size_t GroupEnd(size_t begin) const;  // returns the end of the next group of segments to merge
  absl::Status BeginGroup();
  [[nodiscard]] absl::Status NoSpaceError() const;
  [[nodiscard]] absl::Status NoMemoryError(const wire::Batch& batch) const;
  absl::StatusOr<Progress> EndGroup();

  const Job job_;
  const int64_t expiry_ms_;  // the time up to which ages count
  Phase phase_ = Phase::kSurvey;
  size_t next_segment_ = 0;  // index of the next segment to open
  size_t segments_end_ = 0;  // index at which this phase, or the current group, ends
  std::string path_;         // path of file_
  std::unique_ptr<File> file_;
  std::unique_ptr<File> index_;
  std::unique_ptr<SegmentScanner> scanner_;
  OffsetRange damaged_ = {};

  CompactionSurvey survey_;
  KeyMap keys_;
  Offset keys_end_;  // keys_ covers the records below this offset

  size_t group_begin_ = 0;
  std::unique_ptr<LogWriter> writer_;
  // Set if the disk ran out of space for the group's new segment. This is an error only if differs_ is set too.
  // Otherwise the new segment would equal the old one, and is discarded anyway.
  bool is_out_of_space_ = false;
  // Set if the new segment differs from the old segments that it replaces: several segments are merged, or a batch was
  // changed or dropped.
  bool differs_ = false;
  absl::flat_hash_set<int64_t> open_data_;  // producers with retained records in their current transaction
  int32_t newest_epoch_ = 0;                // the highest leader epoch that the copy phase has read
  Offset purged_to_{0};
  Change change_;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_COMPACTION_COMPACTION_PASS_H_
