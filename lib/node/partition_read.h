// File: node/partition_read.h
//
// One read of a partition, from the replica on this node or else from the leader. The start offset may first have to be
// requested from the leader, since only the leader knows it. Transient errors, such as an election, are retried for as
// long as the reader would wait for records anyway.
#ifndef QUORATE_NODE_PARTITION_READ_H_
#define QUORATE_NODE_PARTITION_READ_H_

#include <cstdint>
#include <functional>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "node/fetched_records.h"
#include "node/record_access.h"
#include "quorate/consumer.h"
#include "wire/errors.h"

namespace quorate::node {

class PartitionRead : public std::enable_shared_from_this<PartitionRead> {
 public:
  struct Question {
    TopicPartition partition;
    ReadFrom from;
    int32_t bytes_max = 0;
    absl::Duration wait_max;
    bool read_committed = false;
  };
  using Done = absl::AnyInvocable<void(absl::StatusOr<RawRecords>) &&>;

  // `done` runs on any thread, perhaps inside the call, and must not block. It runs once, unless the node ends first.
  // If the disk hangs, it runs late.
  static void Begin(std::shared_ptr<RecordAccess> access, Question request, Done done);

  PartitionRead(std::shared_ptr<RecordAccess> access, Question request, Done done)
      : access_(std::move(access)), request_(std::move(request)), done_(std::move(done)) {}

 private:
  void Look();
  void LookLater(absl::Status why);
  void FindOffset(const RecordAccess::Parts& node, int64_t timestamp, std::function<void(Offset)> then);
  void OnOffsets(const wire::ListOffsetsResponse& response, const std::function<void(Offset)>& then);
  void Fetch(const RecordAccess::Parts& node);
  void FetchFromLeader(const RecordAccess::Parts& node);
  [[nodiscard]] wire::FetchRequest MakeFetch(absl::Duration wait) const;
  void OnFetched(wire::FetchResponse response);
  // No records came. Reads again and returns true if the reader still has time to wait.
  bool GoesOnWaiting();
  void AskLeaderForRange();
  void OnUnreachable(const absl::Status& why);
  void Fail(wire::ErrorCode kafka_error, absl::string_view text);

  const std::shared_ptr<RecordAccess> access_;
  const Question request_;
  Done done_;
  Instant deadline_ = Instant::Infinite();  // unknown before the first lookup
  Offset offset_ = kNoOffset;               // where reading begins; none: to be found out
  TopicId topic_;
  NodeId leader_ = kNoNode;
  bool leads_ = false;
  bool is_here_ = false;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_PARTITION_READ_H_
