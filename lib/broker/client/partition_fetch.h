// File: broker/client/partition_fetch.h
//
// Fetches and decodes the records of one partition. The fetch reads the replica on this node if there is one, and
// otherwise goes to the leader. The start position may be an offset, the log's beginning, the log's end or a
// timestamp. If it isn't an offset, the fetch first resolves it with a ListOffsets request to the leader. After a
// transient error, such as a leader election, the fetch is retried until `wait_max` has passed.
//
// If the position's leader epoch shows that its records were replaced, the fetch returns no records, and the offset at
// which the logs diverge as the new position.
//
// Any thread may call the functions.
#ifndef QUORATE_BROKER_CLIENT_PARTITION_FETCH_H_
#define QUORATE_BROKER_CLIENT_PARTITION_FETCH_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "broker/client/local_node.h"
#include "broker/client/read_epochs.h"
#include "quorate/consumer.h"
#include "wire/messages/fetch.h"

namespace quorate::client {

struct FetchParams {
  TopicPartition partition;
  ReadFrom from;
  int32_t bytes_max = 0;
  absl::Duration wait_max;
  bool read_committed = false;
  // The id of the topic that `from` refers to, or zero to accept any topic with the right name.
  TopicId topic = {};
  // Decides what happens if the topic has been deleted and re-created with another id. If this flag is true, the fetch
  // begins at offset 0 of the new topic. Otherwise the fetch fails with OFFSET_OUT_OF_RANGE.
  bool follows_new_topic = true;
  bool offset_only = false;                                // only resolve `from` to an offset; fetch no records
  absl::Duration missing_wait = absl::InfiniteDuration();  // how long to wait for a partition that doesn't exist
  bool rewinds = true;  // whether a replaced position goes back; otherwise the fetch fails with OFFSET_OUT_OF_RANGE
};

// An undecoded fetch response. It is cheap to keep, because it refers to the broker's buffers instead of copying the
// records.
struct RawRecords {
  Offset from;  // the requested offset; the first batch may begin before it
  wire::FetchResponse::PartitionData data;
  TopicId topic = {};
  Epoch from_epoch = kNoLeaderEpoch;
};

// Returns true if the partition is known not to exist. Always returns false until the node has joined its cluster,
// because the node's metadata may be incomplete before then.
bool IsMissing(const NodeView& view, NodeId self, const TopicPartition& partition);

// Starts a fetch. `done` runs once, unless the node stops first, and must not block. It may run on any thread, even
// before FetchPartition returns. If the disk hangs, `done` may run long after `wait_max`.
void FetchPartition(std::shared_ptr<LocalNode> node, std::shared_ptr<ReadEpochs> epochs, FetchParams params,
                    LocalNode::Done<RawRecords> done);

// Verifies and decompresses the batches. Control batches and the records of aborted transactions are left out (K-F5).
// If the response refers to a file, the function reads from disk. Decoding stops at the first corrupt batch, and the
// records before that batch are returned. If the very first batch is corrupt, the function fails with kCorruption.
// A lack of memory for decompression stops the decoding in the same way, but with kOverloaded.
// `spans`, unless null, gets the epochs of the positions from `raw.from` up to the result's `next`.
absl::StatusOr<FetchedRecords> DecodeRecords(const RawRecords& raw, std::vector<EpochSpan>* spans = nullptr);

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_PARTITION_FETCH_H_
