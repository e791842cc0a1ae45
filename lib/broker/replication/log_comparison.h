// Compares a follower's last batch with its leader's, for Effects::compare.
//
// Leader epochs normally prove that two logs agree. They don't if a backup has served beside its original, because both
// sides have then written under the same epochs. The two logs differ from the backup's end on, so one batch tells.
#ifndef QUORATE_BROKER_REPLICATION_LOG_COMPARISON_H_
#define QUORATE_BROKER_REPLICATION_LOG_COMPARISON_H_

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/journal.h"

namespace quorate::broker {

// Whether two batches that cover one offset hold different records, in a way that compaction can't explain.
[[nodiscard]] bool AreDifferentBatches(const wire::BatchHeader& ours, const wire::BatchHeader& theirs);

// Reads the batch at `offset`, and reports whether it differs from `theirs`.
void CompareStoredBatch(journal::Journal* journal, const journal::PartitionKey& key, Offset offset,
                        const wire::BatchHeader& theirs, absl::AnyInvocable<void(absl::StatusOr<bool>) &&> done);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICATION_LOG_COMPARISON_H_
