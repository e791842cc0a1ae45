// File: client/consumer_offsets.h
//
// Commits and fetches the offsets of a consumer's group at its coordinator. Commits run one at a time, so a retried one
// never overtakes a later one. Transient errors are retried until commit_timeout: __consumer_offsets doesn't exist yet,
// its partition has no leader, or the coordinator is still loading.
//
// Thread-safe.
#ifndef QUORATE_CLIENT_CONSUMER_OFFSETS_H_
#define QUORATE_CLIENT_CONSUMER_OFFSETS_H_

#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "client/local_node.h"
#include "client/pending_calls.h"
#include "quorate/consumer.h"

namespace quorate::client {

class ConsumerOffsets : public std::enable_shared_from_this<ConsumerOffsets> {
 public:
  ConsumerOffsets(std::shared_ptr<LocalNode> node, ConsumerOptions options, std::shared_ptr<PendingCalls> calls)
      : node_(std::move(node)), options_(std::move(options)), calls_(std::move(calls)) {}

  void Commit(Positions positions, Consumer::CommitDone done);
  void Committed(const std::vector<TopicPartition>& partitions, Consumer::CommittedDone done);
  // Drops the commits that wait. Call it after the pending calls were closed.
  void Close() { StartNextCommit(); }

 private:
  struct QueuedCommit {
    uint64_t id = 0;
    wire::OffsetCommitRequest request;
    Instant deadline;
    LocalNode::Done<wire::OffsetCommitResponse> done;
  };

  [[nodiscard]] absl::Status CheckArguments(const std::vector<TopicPartition>& partitions) const;
  void StartNextCommit();

  const std::shared_ptr<LocalNode> node_;
  const ConsumerOptions options_;
  const std::shared_ptr<PendingCalls> calls_;

  Mutex mutex_;
  std::deque<QueuedCommit> commits_ QUORATE_GUARDED_BY(mutex_);
  bool commit_in_flight_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::client

#endif  // QUORATE_CLIENT_CONSUMER_OFFSETS_H_
