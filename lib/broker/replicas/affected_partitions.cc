#include "broker/replicas/affected_partitions.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "metadata/image_state.h"

namespace quorate::broker {
namespace {

bool HasReplica(const metadata::PartitionState& partition, NodeId broker) {
  for (size_t i = 0; i < partition.replica_count(); ++i) {
    if (partition.replica(i) == broker) return true;
  }
  return false;
}

// Decides which partitions of one metadata image (an immutable view of the metadata) concern this node. The class reads
// the image in place, and copies nothing. Consecutive partitions usually share a topic, so it caches the last topic.
class PartitionSieve {
 public:
  PartitionSieve(const MetadataImage& image, NodeId self, const AffectedPartitions::IsUsed& is_used)
      : image_(image), topics_(image.state().topics()), self_(self), is_used_(is_used) {}

  // Returns null if the partition doesn't exist, or has no replica on this node.
  const metadata::PartitionState* FindOurs(const PartitionId& id) {
    if (id.topic != found_) {
      found_ = id.topic;
      const std::optional<metadata::Slot> slot = topics_.FindTopicSlot(id.topic);
      topic_ = slot.has_value() ? &topics_.topics[*slot] : nullptr;
    }
    if (topic_ == nullptr || id.partition >= topic_->partition_count) return nullptr;
    const metadata::PartitionState& partition = topics_.partitions[topic_->SlotOf(id.partition)];
    return HasReplica(partition, self_) ? &partition : nullptr;
  }

  bool Matters(const metadata::PartitionState& partition) {
    if (partition.topic() != checked_topic_) {
      checked_topic_ = partition.topic();
      used_ = is_used_(topics_.topics[partition.topic()].id);
    }
    if (used_ || !MayBeDormant(partition.recovery())) return true;
    if (partition.leader() != self_) return false;
    for (size_t i = 0; i < partition.replica_count(); ++i) {
      const BrokerInfo* outside = partition.in_isr(i) ? nullptr : image_.FindBroker(partition.replica(i));
      if (outside != nullptr && outside->active()) return true;
    }
    return false;
  }

 private:
  const MetadataImage& image_;
  const metadata::TopicsState& topics_;
  const NodeId self_;
  const AffectedPartitions::IsUsed& is_used_;
  TopicId found_;
  const metadata::TopicState* topic_ = nullptr;  // the state of topic `found_`, or null
  std::optional<metadata::Slot> checked_topic_;
  bool used_ = false;  // the cached result of is_used_ for `checked_topic_`
};

}  // namespace

void AffectedPartitions::Add(const MetadataImagePtr& before, const MetadataImagePtr& now, const MetadataDelta& delta) {
  Changed changed{before, now, delta.partitions};
  const MutexLock lock(mutex_);
  newest_ = now;
  if (delta.everything) {
    // Any partition may have changed, so restart the sweep (the scan of all partitions that this node replicates). A
    // running sweep can't continue, because its position is an index into the previous image.
    sweep_ = {.everything = true};
    again_ = {};
    ++round_;
    return;
  }
  if (!changed.partitions.empty()) changed_.push_back(std::move(changed));
  for (const MetadataDelta::Topic& topic : delta.topics_deleted) gone_.push_back({before, topic.id});
  for (const NodeId broker : delta.brokers) {
    if (broker != self_) (sweep_.has_begun ? again_ : sweep_).brokers.insert(broker);
  }
}

bool AffectedPartitions::empty() const {
  const MutexLock lock(mutex_);
  return changed_.empty() && gone_.empty() && !sweep_.is_due();
}

void AffectedPartitions::Take(size_t checks, std::vector<PartitionId>* found) {
  // Pop the first queue entry and scan it without the lock, so that other threads can call Add meanwhile. If the scan
  // uses up the `checks` budget, the entry may be unfinished, so it goes back to the front.
  const auto go_on = [&](auto member) {
    RelockableLock lock(mutex_);
    auto& list = this->*member;
    if (list.empty()) return false;
    auto first = std::move(list.front());
    list.pop_front();
    lock.Unlock();
    checks -= std::min(checks, Scan(first, checks, found));
    if (checks > 0) return true;
    lock.Lock();
    list.push_front(std::move(first));
    return true;
  };
  while (checks > 0 && (go_on(&AffectedPartitions::changed_) || go_on(&AffectedPartitions::gone_))) {
  }
  while (checks > 0) {
    const size_t taken = ContinueSweep(checks, found);
    if (taken == 0) return;
    checks -= std::min(checks, taken);
  }
}

size_t AffectedPartitions::Scan(Changed& changed, size_t checks, std::vector<PartitionId>* found) const {
  const size_t begin = changed.next;
  const size_t end = std::min(changed.partitions.size(), begin + checks);
  PartitionSieve now(*changed.now, self_, is_used_);
  PartitionSieve before(*changed.before, self_, is_used_);
  for (; changed.next < end; ++changed.next) {
    const PartitionId& id = changed.partitions[changed.next];
    const metadata::PartitionState* ours = now.FindOurs(id);
    if (ours != nullptr ? now.Matters(*ours) : before.FindOurs(id) != nullptr) found->push_back(id);
  }
  return end - begin;
}

size_t AffectedPartitions::Scan(Gone& gone, size_t checks, std::vector<PartitionId>* found) const {
  const metadata::TopicsState& topics = gone.before->state().topics();
  const std::optional<metadata::Slot> slot = topics.FindTopicSlot(gone.topic);
  if (!slot.has_value()) return 0;
  const metadata::TopicState& topic = topics.topics[*slot];
  const int32_t begin = gone.next;
  const auto most = static_cast<int32_t>(std::min<size_t>(checks, INT32_MAX / 2));
  const int32_t end = std::min(topic.partition_count, begin + most);
  for (; gone.next < end; ++gone.next) {
    if (HasReplica(topics.partitions[topic.SlotOf(gone.next)], self_)) found->push_back({gone.topic, gone.next});
  }
  return static_cast<size_t>(end - begin);
}

size_t AffectedPartitions::ContinueSweep(size_t checks, std::vector<PartitionId>* found) {
  RelockableLock lock(mutex_);
  if (!sweep_.is_due()) return 0;
  sweep_.has_begun = true;
  const MetadataImagePtr image = newest_;
  const Sweep sweep = sweep_;
  const uint64_t round = round_;
  lock.Unlock();

  const metadata::TopicsState& topics = image->state().topics();
  PartitionSieve sieve(*image, self_, is_used_);
  const auto is_concerned = [&](const metadata::PartitionState& partition) {
    // Only a leader needs to know that another broker has joined or left, so skip the partitions that this node
    // follows. A follower that becomes the leader later is told the other brokers' state at that time.
    if (!sweep.everything && partition.leader() != self_) return false;
    if (!sieve.Matters(partition)) return false;
    // A healthy partition with a single replica has nothing to replicate, so it stays unopened until a request arrives
    // for it.
    if (sweep.everything)
      return partition.replica_count() > 1 || partition.recovery() != LeaderRecoveryState::kRecovered;
    return std::any_of(sweep.brokers.begin(), sweep.brokers.end(),
                       [&](NodeId broker) { return HasReplica(partition, broker); });
  };
  size_t taken = 0;
  std::optional<metadata::Slot> stopped;
  if (const metadata::Holdings* held = topics.holdings.Find(self_); held != nullptr) {
    held->replicates.ForEachFrom(sweep.next, [&](metadata::Slot slot) {
      if (taken == checks) {
        stopped = slot;
        return false;
      }
      ++taken;
      const metadata::PartitionState& partition = topics.partitions[slot];
      if (is_concerned(partition)) found->push_back(topics.IdOf(partition));
      return true;
    });
  }
  lock.Lock();
  const size_t progress = std::max<size_t>(taken, 1);
  if (round_ != round) return progress;
  if (stopped.has_value()) {
    sweep_.next = *stopped;
  } else {
    sweep_ = std::exchange(again_, {});
  }
  return progress;
}

}  // namespace quorate::broker
