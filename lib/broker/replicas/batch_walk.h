// File: broker/replicas/batch_walk.h
//
// Iterates over a partition's log, batch by batch. The broker uses this to rebuild the producer state, and to find an
// offset by timestamp.
//
// Thread-safe, except for the class BatchWalk.
#ifndef QUORATE_BROKER_REPLICAS_BATCH_WALK_H_
#define QUORATE_BROKER_REPLICAS_BATCH_WALK_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/journal.h"
#include "cluster/partition/batch_info.h"

namespace quorate::broker {

// Iterates over the batches in a list of buffer slices. Calls must come from one thread at a time.
class BatchWalk {
 public:
  explicit BatchWalk(const std::vector<BufferSlice>& slices) : slices_(slices) {}

  // Reads the next batch's header. Returns false at the end, or if only a partial batch is left.
  bool Next(wire::BatchHeader* header);
  // Whether Next has returned false because it couldn't read a file.
  [[nodiscard]] bool failed() const { return failed_; }
  // Whether the batch that Next returned last ends the slices.
  [[nodiscard]] bool is_at_last() const { return slice_ + 1 == slices_.size() && next_ == slices_.back().size(); }
  // Reads the whole batch that Next returned last.
  absl::Status ReadBatch(std::string* bytes) const;
  // Whether the current batch is an LZ4 frame with linked blocks. Kafka's Java client can't decompress such frames.
  [[nodiscard]] bool is_linked_lz4() const { return is_linked_lz4_; }
  // Truncates `slices` at the current position of the walk `at`. The first batch to be dropped is the one that
  // `at.Next` last returned or failed to read.
  static void TruncateBefore(const BatchWalk& at, std::vector<BufferSlice>* slices);

 private:
  const std::vector<BufferSlice>& slices_;
  size_t slice_ = 0;
  uint64_t next_ = 0;    // the next batch's position in slices_[slice_]
  size_t in_slice_ = 0;  // the index of the slice that holds the batch returned last
  uint64_t position_ = 0;
  uint64_t size_ = 0;
  bool is_linked_lz4_ = false;
  bool failed_ = false;
};

partition::BatchInfo ToInfo(const wire::BatchHeader& header);
// Like the overload above, but also reads whether a control batch commits or aborts. If the batch can't be read from
// its file, the result has Marker::kEmptied, as if compaction had removed the transaction marker. The read can't fail
// within WalkLog, whose batches are in memory.
partition::BatchInfo ToInfo(const wire::BatchHeader& header, const BatchWalk& walk);

// Returns whether the batch only stands in for records that are compacted or lost. It doesn't say who wrote them.
inline bool IsPlaceholder(const wire::BatchHeader& header) {
  return header.records_count == 0 && header.producer_id < 0;
}

// Finds the first batch that begins at or above `limit`, or whose header can't be read. Drops that batch and all later
// batches from `slices`.
void TruncateAt(Offset limit, std::vector<BufferSlice>* slices);
// Like TruncateAt, but also recompresses the LZ4 frames that Kafka's Java client rejects. Logs written by release 0.2.0
// may hold such frames. Recompression may change the result's size a little.
void TruncateForConsumer(Offset limit, std::vector<BufferSlice>* slices);

inline constexpr size_t kWalkStepBytes = 1 << 20;

// WalkLog calls `visit` for each batch that overlaps the offsets [`from`, `to`), until `visit` returns false. Then it
// calls `done`. A damaged range is a range of offsets whose records are corrupt or lost. By default, it ends the walk
// with kCorruption. If `on_skip` is set, the walk instead calls `on_skip` and continues after the range.
// The size of its reads doubles from `first_step_bytes` up to kWalkStepBytes.
using Visitor = absl::AnyInvocable<bool(const wire::BatchHeader& header, const BatchWalk& walk)>;
void WalkLog(journal::Journal* journal, journal::PartitionKey key, Offset from, Offset to, Visitor visit,
             absl::AnyInvocable<void(absl::Status) &&> done,
             std::function<void(journal::OffsetRange)> on_skip = nullptr, size_t first_step_bytes = kWalkStepBytes);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_BATCH_WALK_H_
