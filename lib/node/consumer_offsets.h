// File: node/consumer_offsets.h
//
// Commits and fetches the offsets of a consumer's group at its coordinator. Commits run one at a time, so a retried one
// never overtakes a later one.
//
// Thread-safe.
#ifndef QUORATE_NODE_CONSUMER_OFFSETS_H_
#define QUORATE_NODE_CONSUMER_OFFSETS_H_

#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "node/consumer_calls.h"
#include "node/coordinator_call.h"
#include "quorate/consumer.h"

namespace quorate::node {

class ConsumerOffsets : public std::enable_shared_from_this<ConsumerOffsets> {
 public:
  ConsumerOffsets(std::shared_ptr<RecordAccess> access, ConsumerOptions options, std::shared_ptr<ConsumerCalls> calls)
      : access_(std::move(access)), options_(std::move(options)), calls_(std::move(calls)) {}

  void Commit(Positions positions, Consumer::CommitDone done);
  void Committed(const std::vector<TopicPartition>& partitions, Consumer::CommittedDone done);
  // After the calls have ended: drops the commits that wait.
  void End() { BeginNextCommit(); }

 private:
  struct QueuedCommit {
    uint64_t id = 0;
    wire::OffsetCommitRequest request;
    Instant deadline;
    CoordinatorCall::Done done;
  };

  [[nodiscard]] absl::Status CheckGroup(const std::vector<TopicPartition>& partitions) const;
  void BeginNextCommit();

  const std::shared_ptr<RecordAccess> access_;
  const ConsumerOptions options_;
  const std::shared_ptr<ConsumerCalls> calls_;

  std::mutex mutex_;  // guards what follows
  std::deque<QueuedCommit> commits_;
  bool commits_now_ = false;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_CONSUMER_OFFSETS_H_
