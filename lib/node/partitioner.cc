#include "node/partitioner.h"

#include <vector>

namespace quorate::node {
namespace {

constexpr size_t kTurnBytes = 16 << 10;  // batch.size of Kafka's producer

uint32_t ByteAt(absl::string_view bytes, size_t at) { return static_cast<unsigned char>(bytes[at]); }

}  // namespace

uint32_t Murmur2(absl::string_view bytes) {
  constexpr uint32_t kSeed = 0x9747b28c;
  constexpr uint32_t kFactor = 0x5bd1e995;
  constexpr int kShift = 24;
  uint32_t hash = kSeed ^ static_cast<uint32_t>(bytes.size());
  size_t at = 0;
  for (; bytes.size() - at >= 4; at += 4) {
    uint32_t word =
        ByteAt(bytes, at) | ByteAt(bytes, at + 1) << 8 | ByteAt(bytes, at + 2) << 16 | ByteAt(bytes, at + 3) << 24;
    word *= kFactor;
    word ^= word >> kShift;
    word *= kFactor;
    hash = (hash * kFactor) ^ word;
  }
  const size_t left = bytes.size() - at;
  if (left > 0) {
    for (size_t i = left; i-- > 0;) hash ^= ByteAt(bytes, at + i) << (8 * i);
    hash *= kFactor;
  }
  hash ^= hash >> 13;
  hash *= kFactor;
  return hash ^ hash >> 15;
}

int32_t PartitionOfKey(absl::string_view key, int32_t partitions) {
  return static_cast<int32_t>((Murmur2(key) & 0x7fffffff) % static_cast<uint32_t>(partitions));
}

int32_t Spread::Next(const MetadataImage& image, const TopicInfo& topic, size_t bytes, Random* random) {
  if (partition_ < 0 || partition_ >= topic.partition_count || bytes_ >= kTurnBytes) {
    // Prefer partitions that have a leader.
    std::vector<int32_t> led;
    image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& info) {
      if (info.leader != kNoNode) led.push_back(id.partition);
      return true;
    });
    partition_ = led.empty() ? static_cast<int32_t>(random->Below(static_cast<uint64_t>(topic.partition_count)))
                             : led[random->Below(led.size())];
    bytes_ = 0;
  }
  bytes_ += bytes;
  return partition_;
}

}  // namespace quorate::node
