// File: metadata/partition_set.h
//
// An ordered set of partitions, in which up to 64 neighbours share one entry. After a crash, a broker has all its
// partitions in such sets. Unlike a SlotSet, it stays valid from one image to the next.
//
// Not thread-safe.
#ifndef QUORATE_METADATA_PARTITION_SET_H_
#define QUORATE_METADATA_PARTITION_SET_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/container/btree_map.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

class PartitionSet {
 public:
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] size_t size() const { return size_; }

  [[nodiscard]] bool Contains(const PartitionId& id) const {
    const auto word = words_.find(WordOf(id));
    return word != words_.end() && (word->second & BitOf(id)) != 0;
  }

  // The first member that isn't below `from`.
  [[nodiscard]] std::optional<PartitionId> First(const PartitionId& from = {}) const {
    for (auto word = words_.lower_bound(WordOf(from)); word != words_.end(); ++word) {
      const uint64_t bits = word->first == WordOf(from) ? word->second & ~(BitOf(from) - 1) : word->second;
      if (bits != 0) return PartitionId{word->first.topic, word->first.partition + std::countr_zero(bits)};
    }
    return std::nullopt;
  }
  [[nodiscard]] std::optional<PartitionId> After(const PartitionId& id) const {
    return First({id.topic, id.partition + 1});
  }

  void Insert(const PartitionId& id) {
    uint64_t& bits = words_[WordOf(id)];
    if ((bits & BitOf(id)) == 0) ++size_;
    bits |= BitOf(id);
  }

  void Erase(const PartitionId& id) {
    const auto word = words_.find(WordOf(id));
    if (word == words_.end() || (word->second & BitOf(id)) == 0) return;
    --size_;
    word->second &= ~BitOf(id);
    if (word->second == 0) words_.erase(word);
  }

  void EraseTopic(const TopicId& topic) {
    auto word = words_.lower_bound({topic, 0});
    for (; word != words_.end() && word->first.topic == topic; word = words_.erase(word))
      size_ -= static_cast<size_t>(std::popcount(word->second));
  }

 private:
  static constexpr int32_t kLastBit = 63;

  static PartitionId WordOf(const PartitionId& id) { return {id.topic, id.partition & ~kLastBit}; }
  static uint64_t BitOf(const PartitionId& id) { return uint64_t{1} << (id.partition & kLastBit); }

  absl::btree_map<PartitionId, uint64_t> words_;  // keyed by the partition of bit 0
  size_t size_ = 0;
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_PARTITION_SET_H_
