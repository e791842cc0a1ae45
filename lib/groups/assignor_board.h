// File: groups/assignor_board.h
//
// For assignors only. Numbers all partitions of the subscribed topics consecutively, so that an array can hold their
// owners.
//
// One thread at a time.
#ifndef QUORATE_GROUPS_ASSIGNOR_BOARD_H_
#define QUORATE_GROUPS_ASSIGNOR_BOARD_H_

#include <cstdint>
#include <vector>

#include "absl/types/span.h"
#include "groups/consumer/assignor.h"

namespace quorate::groups {

class AssignorBoard {
 public:
  static constexpr uint32_t kNobody = UINT32_MAX;

  explicit AssignorBoard(absl::Span<const SubscribedTopic> topics) : topics_(topics) {
    first_.reserve(topics.size() + 1);
    first_.push_back(0);
    for (const SubscribedTopic& topic : topics) {
      first_.push_back(first_.back() + static_cast<uint32_t>(topic.partition_count));
    }
    reader_.assign(first_.back(), kNobody);
  }

  [[nodiscard]] size_t topic_count() const { return topics_.size(); }
  [[nodiscard]] uint32_t size() const { return first_.back(); }
  // The partitions of a topic are those from its begin to its end.
  [[nodiscard]] uint32_t begin_of(size_t topic) const { return first_[topic]; }
  [[nodiscard]] uint32_t end_of(size_t topic) const { return first_[topic + 1]; }

  [[nodiscard]] uint32_t reader(uint32_t partition) const { return reader_[partition]; }
  void Give(uint32_t partition, uint32_t subscriber) { reader_[partition] = subscriber; }

  // The partitions that a subscriber may keep: it still subscribes to the topic, the partition still exists, and no
  // other subscriber has it.
  [[nodiscard]] std::vector<uint32_t> StillRead(const Subscriber& subscriber) const {
    std::vector<uint32_t> out;
    if (subscriber.assigned == nullptr) return out;
    auto topic = subscriber.topics.begin();
    for (const PartitionId& id : *subscriber.assigned) {
      while (topic != subscriber.topics.end() && topics_[*topic].id < id.topic) ++topic;
      if (topic == subscriber.topics.end()) break;
      if (topics_[*topic].id != id.topic || id.partition < 0 || id.partition >= topics_[*topic].partition_count)
        continue;
      const uint32_t partition = first_[*topic] + static_cast<uint32_t>(id.partition);
      if (reader_[partition] == kNobody) out.push_back(partition);
    }
    return out;
  }

  [[nodiscard]] std::vector<Partitions> Result(size_t subscribers) const {
    std::vector<Partitions> out(subscribers);
    for (size_t topic = 0; topic < topics_.size(); ++topic) {
      for (uint32_t partition = begin_of(topic); partition < end_of(topic); ++partition) {
        if (reader_[partition] == kNobody) continue;
        out[reader_[partition]].push_back({topics_[topic].id, static_cast<int32_t>(partition - begin_of(topic))});
      }
    }
    return out;
  }

 private:
  absl::Span<const SubscribedTopic> topics_;
  std::vector<uint32_t> first_;   // each topic's first partition number, plus an end marker
  std::vector<uint32_t> reader_;  // the owner of each partition
};

// The subscribers of each topic, in the order of `order`.
inline std::vector<std::vector<uint32_t>> SubscribersOf(size_t topics, absl::Span<const Subscriber> subscribers,
                                                        absl::Span<const uint32_t> order) {
  std::vector<std::vector<uint32_t>> out(topics);
  for (const uint32_t subscriber : order) {
    for (const uint32_t topic : subscribers[subscriber].topics) out[topic].push_back(subscriber);
  }
  return out;
}

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_ASSIGNOR_BOARD_H_
