// File: broker/replicas/oversized_batches.h
//
// Remembers the sizes of a partition's batches that were read from the disk, but didn't fit into a fetch response.
// Only the first batch of a response may exceed the fetch's size limit. Without the remembered sizes, every fetch would
// read and discard the same oversized batch again, until that batch came first in a response.
//
// A remembered size is only a hint, and may be wrong after the log changes. At worst, a wrong size delays the batch
// until it comes first in a response.
//
// Not thread-safe.
#ifndef QUORATE_BROKER_REPLICAS_OVERSIZED_BATCHES_H_
#define QUORATE_BROKER_REPLICAS_OVERSIZED_BATCHES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "quorate/types.h"

namespace quorate::broker {

class OversizedBatches {
 public:
  // Records that a read at offset `from` found a batch of this size. The oldest entry is dropped if the list is full.
  void Add(Offset from, uint64_t bytes) {
    Remove(from);
    if (batches_.size() == kBatchesMax) batches_.erase(batches_.begin());
    batches_.push_back({from, bytes});
  }
  void Remove(Offset from) {
    std::erase_if(batches_, [from](const Batch& batch) { return batch.from == from; });
  }
  // Whether the batch at offset `from` is known to be larger than `bytes`.
  [[nodiscard]] bool Exceeds(Offset from, uint64_t bytes) const {
    return std::any_of(batches_.begin(), batches_.end(),
                       [=](const Batch& batch) { return batch.from == from && batch.bytes > bytes; });
  }

 private:
  struct Batch {
    Offset from;
    uint64_t bytes = 0;
  };
  static constexpr size_t kBatchesMax = 64;  // each consumer at a different offset needs one entry

  std::vector<Batch> batches_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_OVERSIZED_BATCHES_H_
