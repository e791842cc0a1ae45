// File: broker/replication/fetched_batches.h
//
// Splits the records that a follower has fetched for one partition into checked batches.
//
// Any thread may call these functions.
#ifndef QUORATE_BROKER_REPLICATION_FETCHED_BATCHES_H_
#define QUORATE_BROKER_REPLICATION_FETCHED_BATCHES_H_

#include <cstddef>
#include <vector>

#include "base/buffer_slice.h"
#include "cluster/partition/batch_info.h"
#include "wire/rule.h"

namespace quorate::broker {

// The batches that a leader has sent for one partition. `infos` holds the header fields that the replica needs. `bytes`
// points into the response's buffer, so the batches aren't copied.
struct FetchedBatches {
  std::vector<partition::BatchInfo> infos;
  std::vector<BufferSlice> bytes;  // one slice for each entry of `infos`
  bool damaged = false;            // a batch is corrupt; the lists end before it

  // The bytes of the first `count` batches, with adjacent ones merged into one slice.
  [[nodiscard]] std::vector<BufferSlice> First(size_t count) const;
};

// Splits `records` into batches, and checks each batch. `records` must be in memory. An incomplete last batch is
// dropped. A Kafka leader sends such a batch when the response reaches its byte limit (K-F2).
FetchedBatches ReadFetched(const wire::Records& records);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICATION_FETCHED_BATCHES_H_
