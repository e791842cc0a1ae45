// File: client/partition_fetch.h
//
// Fetches records of one partition, from the replica on this node or else from the leader, and decodes them. If the
// start position is the beginning, the end or a time, a ListOffsets request to the leader first turns it into an
// offset. After a transient error, such as a leader election, the fetch is retried until `wait_max` has passed. Calls
// may come from any thread.
#ifndef QUORATE_CLIENT_PARTITION_FETCH_H_
#define QUORATE_CLIENT_PARTITION_FETCH_H_

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "client/local_node.h"
#include "quorate/consumer.h"
#include "wire/messages/fetch.h"

namespace quorate::client {

struct FetchParams {
  TopicPartition partition;
  ReadFrom from;
  int32_t bytes_max = 0;
  absl::Duration wait_max;
  bool read_committed = false;
  // The id of the topic that `from` refers to. Zero accepts any topic with the right name. If the topic has been
  // re-created with another id, `follows_new_topic` decides what happens. If true, the fetch begins at offset 0 of the
  // new topic. If false, it fails with OFFSET_OUT_OF_RANGE.
  TopicId topic = {};
  bool follows_new_topic = true;
  bool offset_only = false;                                // look up the first offset, and fetch no records
  absl::Duration missing_wait = absl::InfiniteDuration();  // how long to wait for a partition that doesn't exist
};

// An undecoded fetch response. It is cheap to keep, because it refers to the broker's buffers instead of copying the
// records.
struct RawRecords {
  Offset from;  // the requested offset; the first batch may begin before it
  wire::FetchResponse::PartitionData data;
  TopicId topic = {};
};

// Whether the partition doesn't exist. Returns false until the node has joined its cluster, because the node's metadata
// may be incomplete before then.
bool IsMissing(const NodeView& view, NodeId self, const TopicPartition& partition);

// `done` runs on any thread, perhaps inside the call, and must not block. It runs once, unless the node stops first. If
// the disk hangs, `done` may run long after `wait_max`.
void FetchPartition(std::shared_ptr<LocalNode> node, FetchParams params, LocalNode::Done<RawRecords> done);

// Checks and decompresses the batches, and leaves out control batches and the records of aborted transactions (K-F5).
// It reads from disk if the response refers to a file. It stops at a corrupt batch, and returns the records before that
// batch. It fails with kCorruption only if the first batch is corrupt.
absl::StatusOr<FetchedRecords> DecodeRecords(const RawRecords& raw);

}  // namespace quorate::client

#endif  // QUORATE_CLIENT_PARTITION_FETCH_H_
