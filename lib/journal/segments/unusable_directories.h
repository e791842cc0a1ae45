// File: journal/segments/unusable_directories.h
//
// The partitions that can't settle because of their own directory, for example its permissions. Such a partition leaves
// the settler's queue and is tried again with backoff. Its batches stay in the journal. It takes no new ones, so that
// it pins no further segments of the journal.
//
// Check may be called from any thread, all else from the settler's.
#ifndef QUORATE_JOURNAL_SEGMENTS_UNUSABLE_DIRECTORIES_H_
#define QUORATE_JOURNAL_SEGMENTS_UNUSABLE_DIRECTORIES_H_

#include <atomic>
#include <map>
#include <mutex>
#include <vector>

#include "absl/status/status.h"
#include "journal/catalog/catalog.h"
#include "journal/journal.h"

namespace quorate::journal {

class UnusableDirectories {
 public:
  // `options` and `catalog` outlive it.
  UnusableDirectories(const JournalOptions& options, SharedCatalog* catalog) : options_(options), catalog_(catalog) {}

  // The partition is queued again when this is called. A first failure leaves it there: the next visit makes a
  // directory anew that was removed.
  void OnFailure(const PartitionKey& key, const absl::Status& cause);
  // Forgets the partitions that have settled or are gone. True if one of them had left the queue.
  bool ForgetSettled();
  // Queues those whose backoff is over by `until`.
  void RetryDue(Instant until);

  [[nodiscard]] bool empty() const { return !any_; }
  // OK if the partition may take batches.
  [[nodiscard]] absl::Status Check(const PartitionKey& key) const;
  [[nodiscard]] absl::Status CheckAll() const;

 private:
  struct Failure {
    int count = 0;
    Instant retry_at = Instant::Infinite();  // infinite: it is in the queue
  };

  const JournalOptions& options_;
  SharedCatalog* const catalog_;
  std::map<PartitionKey, Failure> failures_;
  std::atomic<bool> any_{false};  // of failures_; it spares appends the lock

  mutable std::mutex mutex_;
  std::map<PartitionKey, absl::Status> refusals_;  // guarded by mutex_
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_SEGMENTS_UNUSABLE_DIRECTORIES_H_
