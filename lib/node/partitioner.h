// File: node/partitioner.h
//
// Chooses the partition of a record that names none. It chooses as Kafka's clients do, so that records with one key
// meet in one partition, whichever client sent them.
//
// Pure functions and plain values.
#ifndef QUORATE_NODE_PARTITIONER_H_
#define QUORATE_NODE_PARTITIONER_H_

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::node {

// Kafka's variant, with its seed.
uint32_t Murmur2(absl::string_view bytes);
int32_t PartitionOfKey(absl::string_view key, int32_t partitions);

// Records without a key stick to one partition for a while, so that they share a batch, then move to another (KIP-794).
class Spread {
 public:
  // `bytes`: of the record.
  int32_t Next(const MetadataImage& image, const TopicInfo& topic, size_t bytes, Random* random);

 private:
  int32_t partition_ = -1;
  size_t bytes_ = 0;  // sent to the current partition so far
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_PARTITIONER_H_
