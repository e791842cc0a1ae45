// File: broker/partition_news.h
//
// Of which partitions of this node the metadata have news, found a few thousand looks at a time. What changes at once
// in a large cluster is a list of thousands, a broker that came or went concerns all that it shares with this one, and
// a deleted topic may have had a hundred thousand partitions. So whoever applies metadata only leaves two images here,
// and the looking is done by whoever acts on it.
//
// Partitions that changed come first, because clients may wait for their new leaders; then those of deleted topics;
// then those of which another replica came or went. A partition may be found more than once.
//
// A topic of which this node has opened nothing is passed over, but for the partitions that can't be left dormant, and
// those whose ISR this node has to complete. That costs nanoseconds for each.
//
// Add and empty() from any thread; Take from one at a time.
#ifndef QUORATE_BROKER_PARTITION_NEWS_H_
#define QUORATE_BROKER_PARTITION_NEWS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "metadata/slot_set.h"
#include "quorate/metadata.h"

namespace quorate::broker {

// The level of quorate.version from which on leaders wake their followers.
inline constexpr int16_t kDormancyLevel = 2;

// Whether a replica that has no log on this node can stay closed until somebody asks for it.
inline bool MayBeDormant(int16_t level, size_t replicas, LeaderRecoveryState recovery) {
  return recovery == LeaderRecoveryState::kRecovered && (replicas == 1 || level >= kDormancyLevel);
}

class PartitionNews {
 public:
  // Whether this node has a host or a log of any partition of the topic. Asked inside Take, without a lock held.
  using IsUsed = std::function<bool(const TopicId&)>;

  PartitionNews(NodeId self, IsUsed is_used) : self_(self), is_used_(std::move(is_used)) {}

  // `now` follows `before`, and `delta` says how. Costs a copy of what it lists.
  void Add(const MetadataImagePtr& before, const MetadataImagePtr& now, const MetadataDelta& delta);
  // Appends to `found` what about so many looks find.
  void Take(size_t looks, std::vector<PartitionId>* found);
  // There is nothing to look at.
  [[nodiscard]] bool empty() const;

 private:
  struct Changed {
    MetadataImagePtr before;
    MetadataImagePtr now;
    std::vector<PartitionId> partitions;
    size_t next = 0;
  };
  struct Gone {
    MetadataImagePtr before;
    TopicId topic;
    int32_t next = 0;
  };
  // Over all that this node replicates.
  struct Sweep {
    bool everything = false;
    absl::btree_set<NodeId> brokers = {};  // that came or went; or
    bool has_begun = false;
    metadata::Slot next = 0;
    [[nodiscard]] bool is_due() const { return everything || !brokers.empty(); }
  };

  // Each returns how many looks it took.
  size_t LookAt(Changed& changed, size_t looks, std::vector<PartitionId>* found) const;
  size_t LookAt(Gone& gone, size_t looks, std::vector<PartitionId>* found) const;
  size_t GoOnWithSweep(size_t looks, std::vector<PartitionId>* found);

  const NodeId self_;
  const IsUsed is_used_;
  mutable std::mutex mutex_;  // guards what follows
  std::deque<Changed> changed_;
  std::deque<Gone> gone_;
  MetadataImagePtr newest_;
  Sweep sweep_;
  Sweep again_;         // what came while it was under way
  uint64_t round_ = 0;  // counts images after which it began anew
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_PARTITION_NEWS_H_
