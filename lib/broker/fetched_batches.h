// File: broker/fetched_batches.h
//
// Splits a leader's records for one partition into batches: the metadata that the replica needs, and the bytes to
// store. The bytes stay in the response's frame.
//
// Plain values and pure functions; any thread.
#ifndef QUORATE_BROKER_FETCHED_BATCHES_H_
#define QUORATE_BROKER_FETCHED_BATCHES_H_

#include <cstddef>
#include <vector>

#include "base/buffer_slice.h"
#include "partition/batch_info.h"
#include "wire/rule.h"

namespace quorate::broker {

struct FetchedBatches {
  std::vector<partition::BatchInfo> infos;
  std::vector<BufferSlice> bytes;  // of each
  bool damaged = false;            // a CRC is wrong: nothing from there on is in the lists

  // The bytes of the first `count` batches, with adjacent ones merged into one slice.
  [[nodiscard]] std::vector<BufferSlice> First(size_t count) const;
};

// A Kafka leader cuts a response by bytes, so a partial batch at the end is dropped (K-F2). `records` must be in
// memory.
FetchedBatches ReadFetched(const wire::Records& records);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_FETCHED_BATCHES_H_
