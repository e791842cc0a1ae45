#include "broker/replication/log_comparison.h"

#include <tuple>
#include <utility>
#include <vector>

#include "broker/replicas/batch_walk.h"

namespace quorate::broker {

bool AreDifferentBatches(const wire::BatchHeader& ours, const wire::BatchHeader& theirs) {
  // The usual check of the epochs follows, and finds where batches of different epochs begin.
  if (ours.partition_leader_epoch != theirs.partition_leader_epoch) return false;
  if (ours.crc == theirs.crc) return ours.base_offset != theirs.base_offset;
  if (IsPlaceholder(ours) || IsPlaceholder(theirs)) return false;
  const auto kept_by_compaction = [](const wire::BatchHeader& header) {
    return std::tuple(header.base_offset, header.last_offset_delta, header.producer_id, header.producer_epoch,
                      header.base_sequence);
  };
  const auto is_compacted = [](const wire::BatchHeader& header) {
    return header.has_delete_horizon() || header.records_count <= header.last_offset_delta;
  };
  return kept_by_compaction(ours) != kept_by_compaction(theirs) || !(is_compacted(ours) || is_compacted(theirs));
}

void CompareStoredBatch(journal::Journal* journal, const journal::PartitionKey& key, Offset offset,
                        const wire::BatchHeader& theirs, absl::AnyInvocable<void(absl::StatusOr<bool>) &&> done) {
  journal->Read(key, offset, /*max_bytes=*/1,
                [offset, theirs, done = std::move(done)](absl::StatusOr<std::vector<BufferSlice>> slices) mutable {
                  if (!slices.ok()) return std::move(done)(slices.status());
                  wire::BatchHeader ours;
                  const bool has_batch = BatchWalk(*slices).Next(&ours) && ours.base_offset <= offset.value();
                  std::move(done)(has_batch && AreDifferentBatches(ours, theirs));
                });
}

}  // namespace quorate::broker
