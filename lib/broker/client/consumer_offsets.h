// File: broker/client/consumer_offsets.h
//
// Sends a consumer's OffsetCommit and OffsetFetch requests to the group coordinator. Commits run one at a time, so a
// retried commit never overwrites a later commit. Transient errors are retried until commit_timeout has passed. They
// occur, for example, while __consumer_offsets is being created, or while the coordinator is moving or loading.
//
// Thread-safe.
#ifndef QUORATE_BROKER_CLIENT_CONSUMER_OFFSETS_H_
#define QUORATE_BROKER_CLIENT_CONSUMER_OFFSETS_H_

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "broker/client/local_node.h"
#include "broker/client/pending_calls.h"
#include "broker/client/read_epochs.h"
#include "quorate/consumer.h"

namespace quorate::client {

using Membership = GroupMembership;

// Maps each topic name to the id that the topic had when the consumer read it. A commit includes that id. So if a topic
// is deleted and recreated, the old topic's offsets are never committed for the new topic.
using TopicIds = std::map<std::string, TopicId>;

// Fetches the group's committed offsets. `done` runs once, on any thread, unless the node stops first.
void FetchCommitted(const std::shared_ptr<LocalNode>& node, const ConsumerOptions& options,
                    const std::vector<TopicPartition>& partitions, LocalNode::Done<EpochPositions> done);

class ConsumerOffsets : public std::enable_shared_from_this<ConsumerOffsets> {
 public:
  ConsumerOffsets(std::shared_ptr<LocalNode> node, ConsumerOptions options, std::shared_ptr<PendingCalls> calls)
      : node_(std::move(node)), options_(std::move(options)), calls_(std::move(calls)) {}

  void Commit(const EpochPositions& positions, const Membership& member, const TopicIds& topics,
              Consumer::CommitDone done);
  // Queues a commit that has no callback. The commit is still sent if the consumer is closed in the meantime. A failure
  // is ignored, because the next commit carries newer offsets anyway.
  void AutoCommit(const EpochPositions& positions, const Membership& member, const TopicIds& topics);
  // Runs `task` after all earlier commits have ended. The task may run on any thread, and is dropped if the node stops
  // first.
  void AfterCommits(Task task);
  [[nodiscard]] bool IsCommitting();
  void Committed(const std::vector<TopicPartition>& partitions, LocalNode::Done<EpochPositions> done);
  // Call PendingCalls::Close first, which fails all commits that Commit() has queued. This method then drops those
  // commits from the queue without sending them.
  void Close() { StartNextCommit(); }

 private:
  struct QueuedCommit {
    uint64_t id = 0;  // the id in PendingCalls; 0 for an auto-commit or a task
    wire::OffsetCommitRequest request;
    Instant deadline;
    Consumer::CommitDone done;  // may be null
    Task task;                  // if set, this entry runs the task and sends no request
  };

  [[nodiscard]] absl::Status CheckArguments(const std::vector<TopicPartition>& partitions) const;
  void Enqueue(QueuedCommit commit, const EpochPositions& positions, const Membership& member, const TopicIds& topics);
  void StartNextCommit();
  void Start(QueuedCommit next);
  void OnCommitEnded();

  const std::shared_ptr<LocalNode> node_;
  const ConsumerOptions options_;
  const std::shared_ptr<PendingCalls> calls_;

  Mutex mutex_;
  std::deque<QueuedCommit> commits_ QUORATE_GUARDED_BY(mutex_);
  bool commit_in_flight_ QUORATE_GUARDED_BY(mutex_) = false;
  bool starts_commits_ QUORATE_GUARDED_BY(mutex_) = false;  // a thread is in the loop of StartNextCommit
};

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_CONSUMER_OFFSETS_H_
