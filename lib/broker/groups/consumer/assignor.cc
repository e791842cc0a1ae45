#include "broker/groups/consumer/assignor.h"

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <queue>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/types/span.h"

namespace quorate::groups {
namespace {

// The assignors' working state. It numbers all partitions of the subscribed topics consecutively, so that one array can
// hold the owner of every partition.
//
// Calls must come from one thread at a time.
class AssignorBoard {
 public:
  static constexpr uint32_t kNoOwner = UINT32_MAX;

  explicit AssignorBoard(absl::Span<const SubscribedTopic> topics) : topics_(topics) {
    first_.reserve(topics.size() + 1);
    first_.push_back(0);
    for (const SubscribedTopic& topic : topics) {
      first_.push_back(first_.back() + static_cast<uint32_t>(topic.partition_count));
    }
    owner_.assign(first_.back(), kNoOwner);
  }

  [[nodiscard]] size_t topic_count() const { return topics_.size(); }
  [[nodiscard]] uint32_t size() const { return first_.back(); }
  // A topic's partitions have the numbers [begin_of, end_of).
  [[nodiscard]] uint32_t begin_of(size_t topic) const { return first_[topic]; }
  [[nodiscard]] uint32_t end_of(size_t topic) const { return first_[topic + 1]; }

  [[nodiscard]] uint32_t owner(uint32_t partition) const { return owner_[partition]; }
  void Give(uint32_t partition, uint32_t subscriber) { owner_[partition] = subscriber; }

  // Returns the partitions that the subscriber may keep from its current assignment. A partition qualifies if it still
  // exists, has no other owner, and belongs to a topic that is still subscribed.
  [[nodiscard]] std::vector<uint32_t> StillOwned(const Subscriber& subscriber) const {
    std::vector<uint32_t> out;
    if (subscriber.assigned == nullptr) return out;
    auto topic = subscriber.topics.begin();
    for (const PartitionId& id : *subscriber.assigned) {
      while (topic != subscriber.topics.end() && topics_[*topic].id < id.topic) ++topic;
      if (topic == subscriber.topics.end()) break;
      if (topics_[*topic].id != id.topic || id.partition < 0 || id.partition >= topics_[*topic].partition_count)
        continue;
      const uint32_t partition = first_[*topic] + static_cast<uint32_t>(id.partition);
      if (owner_[partition] == kNoOwner) out.push_back(partition);
    }
    return out;
  }

  [[nodiscard]] std::vector<Partitions> Result(size_t subscribers) const {
    std::vector<Partitions> out(subscribers);
    for (size_t topic = 0; topic < topics_.size(); ++topic) {
      for (uint32_t partition = begin_of(topic); partition < end_of(topic); ++partition) {
        if (owner_[partition] == kNoOwner) continue;
        out[owner_[partition]].push_back({topics_[topic].id, static_cast<int32_t>(partition - begin_of(topic))});
      }
    }
    return out;
  }

 private:
  absl::Span<const SubscribedTopic> topics_;
  std::vector<uint32_t> first_;  // each topic's first partition number, plus an end marker
  std::vector<uint32_t> owner_;  // the owner of each partition
};

// Returns the subscribers of each topic. `order` holds the indexes of all subscribers. Each topic's subscribers are
// returned in the order given by `order`.
inline std::vector<std::vector<uint32_t>> SubscribersOf(size_t topics, absl::Span<const Subscriber> subscribers,
                                                        absl::Span<const uint32_t> order) {
  std::vector<std::vector<uint32_t>> out(topics);
  for (const uint32_t subscriber : order) {
    for (const uint32_t topic : subscribers[subscriber].topics) out[topic].push_back(subscriber);
  }
  return out;
}

constexpr Assignor kAssignors[] = {{"uniform", AssignUniformly}, {"range", AssignRanges}};

// The uniform assignor.
//
// If all members subscribe to the same topics, each member's share is known in advance. For example, with 10 partitions
// and 3 members, the shares are 4, 3 and 3. A member with more than its share gives up the excess. The unassigned
// partitions then go to the members with less than their share.
//
// If subscriptions differ, the shares are unknown, so partitions are moved until no move improves the balance. A
// subscriber's load is its total number of partitions. Within each topic, partitions move from the most loaded
// subscriber to the least loaded one, until their loads differ by at most one. The loop always ends, because each move
// reduces the sum of the squared loads. Balancing one topic takes time in proportion to its subscribers and partitions.

// The limit on balancing rounds. One round balances each topic once. Balancing one topic can unbalance another topic.
// That is rare, so two or three rounds usually suffice. If the assignment is still slightly uneven after the last
// round, it is used as it is.
constexpr int kRoundsMax = 64;

std::vector<Partitions> AssignAlike(AssignorBoard board, absl::Span<const Subscriber> subscribers) {
  const auto count = static_cast<uint32_t>(subscribers.size());
  const uint32_t share = board.size() / count;
  uint32_t one_more = board.size() % count;
  std::vector<uint32_t> wants(count, share);
  std::vector<uint32_t> content;  // the members that may still get one partition more than `share`
  for (uint32_t i = 0; i < count; ++i) {
    std::vector<uint32_t> kept = board.StillOwned(subscribers[i]);
    if (kept.size() > share && one_more > 0) {
      --one_more;
      ++wants[i];
    } else {
      content.push_back(i);
    }
    if (kept.size() > wants[i]) kept.resize(wants[i]);
    for (const uint32_t partition : kept) board.Give(partition, i);
    wants[i] -= static_cast<uint32_t>(kept.size());
  }
  for (; one_more > 0; --one_more, content.pop_back()) ++wants[content.back()];
  uint32_t owner = 0;
  for (uint32_t partition = 0; partition < board.size(); ++partition) {
    if (board.owner(partition) != AssignorBoard::kNoOwner) continue;
    while (wants[owner] == 0) ++owner;
    board.Give(partition, owner);
    --wants[owner];
  }
  return board.Result(count);
}

class Balance {
 public:
  Balance(AssignorBoard board, absl::Span<const Subscriber> subscribers)
      : board_(std::move(board)), load_(subscribers.size()), at_(subscribers.size()) {
    std::vector<uint32_t> order(subscribers.size());
    for (uint32_t i = 0; i < order.size(); ++i) order[i] = i;
    readers_ = SubscribersOf(board_.topic_count(), subscribers, order);
    for (uint32_t i = 0; i < order.size(); ++i) {
      for (const uint32_t partition : board_.StillOwned(subscribers[i])) Give(partition, i);
    }
    before_.reserve(board_.size());
    for (uint32_t partition = 0; partition < board_.size(); ++partition) before_.push_back(board_.owner(partition));
  }

  std::vector<Partitions> Find() {
    for (size_t topic = 0; topic < readers_.size(); ++topic) GiveFree(topic);
    for (int round = 0; round < kRoundsMax; ++round) {
      bool moved = false;
      for (size_t topic = 0; topic < readers_.size(); ++topic) moved = Even(topic) || moved;
      if (!moved) break;
    }
    return board_.Result(load_.size());
  }

 private:
  using Entry = std::pair<uint32_t, uint32_t>;  // (load, subscriber); ties go to the first subscriber

  void Give(uint32_t partition, uint32_t owner) {
    board_.Give(partition, owner);
    ++load_[owner];
  }

  // Gives each unassigned partition to the subscriber with the fewest partitions.
  void GiveFree(size_t topic) {
    if (readers_[topic].empty()) return;
    std::priority_queue<Entry, std::vector<Entry>, std::greater<>> idle;
    for (uint32_t partition = board_.begin_of(topic); partition < board_.end_of(topic); ++partition) {
      if (board_.owner(partition) != AssignorBoard::kNoOwner) continue;
      if (idle.empty()) {
        std::vector<Entry> entries;
        for (const uint32_t owner : readers_[topic]) entries.emplace_back(load_[owner], owner);
        idle = decltype(idle)(std::greater<>(), std::move(entries));
      }
      const uint32_t owner = idle.top().second;
      idle.pop();
      Give(partition, owner);
      idle.emplace(load_[owner], owner);
    }
  }

  [[nodiscard]] bool IsEven(size_t topic) const {
    uint32_t most = 0;
    uint32_t fewest = UINT32_MAX;
    for (uint32_t partition = board_.begin_of(topic); partition < board_.end_of(topic); ++partition) {
      most = std::max(most, load_[board_.owner(partition)]);
    }
    for (const uint32_t owner : readers_[topic]) fewest = std::min(fewest, load_[owner]);
    return most < fewest + 2;
  }

  // Balances one topic's partitions, and returns whether any was moved.
  bool Even(size_t topic) {
    if (readers_[topic].empty() || board_.begin_of(topic) == board_.end_of(topic) || IsEven(topic)) return false;
    // Collect each subscriber's partitions of this topic. The loop below takes partitions from the back of each list.
    // So put the partitions that the subscriber owned before this rebalance at the front, where they are the last to be
    // moved.
    std::vector<std::vector<uint32_t>> read(readers_[topic].size());
    for (uint32_t i = 0; i < readers_[topic].size(); ++i) at_[readers_[topic][i]] = i;
    for (const bool old : {true, false}) {
      for (uint32_t partition = board_.begin_of(topic); partition < board_.end_of(topic); ++partition) {
        const uint32_t owner = board_.owner(partition);
        if ((before_[partition] == owner) == old) read[at_[owner]].push_back(partition);
      }
    }
    std::priority_queue<Entry> busy;
    std::priority_queue<Entry, std::vector<Entry>, std::greater<>> idle;
    for (const uint32_t owner : readers_[topic]) {
      if (!read[at_[owner]].empty()) busy.emplace(load_[owner], owner);
      idle.emplace(load_[owner], owner);
    }
    // When a subscriber's load changes, the loop pushes a new entry into each queue, and leaves the subscriber's
    // outdated entries there. `is_old` detects the outdated entries.
    const auto is_old = [&](const Entry& entry) { return entry.first != load_[entry.second]; };
    while (true) {
      while (!busy.empty() && (is_old(busy.top()) || read[at_[busy.top().second]].empty())) busy.pop();
      while (is_old(idle.top())) idle.pop();
      if (busy.empty() || busy.top().first < idle.top().first + 2) return true;
      const uint32_t from = busy.top().second;
      const uint32_t to = idle.top().second;
      std::vector<uint32_t>& source = read[at_[from]];
      board_.Give(source.back(), to);
      read[at_[to]].push_back(source.back());
      source.pop_back();
      --load_[from];
      ++load_[to];
      for (const uint32_t changed : {from, to}) {
        busy.emplace(load_[changed], changed);
        idle.emplace(load_[changed], changed);
      }
    }
  }

  AssignorBoard board_;
  std::vector<uint32_t> load_;                  // how many partitions each subscriber reads
  std::vector<uint32_t> at_;                    // each subscriber's index in readers_[topic], during Even(topic)
  std::vector<uint32_t> before_;                // each partition's owner at the start
  std::vector<std::vector<uint32_t>> readers_;  // each topic's subscribers
};

}  // namespace

absl::Span<const Assignor> Assignors() { return kAssignors; }

const Assignor* FindAssignor(absl::string_view name) {
  for (const Assignor& assignor : kAssignors) {
    if (assignor.name == name) return &assignor;
  }
  return nullptr;
}

// The range assignor. Static members come first, sorted by instance id. A static member thus gets the same ranges after
// a restart, although its member id has changed.
std::vector<Partitions> AssignRanges(absl::Span<const SubscribedTopic> topics,
                                     absl::Span<const Subscriber> subscribers) {
  std::vector<uint32_t> order(subscribers.size());
  std::iota(order.begin(), order.end(), 0U);
  std::sort(order.begin(), order.end(), [&](uint32_t a, uint32_t b) {
    const auto rank = [&](uint32_t i) {
      const Subscriber& one = subscribers[i];
      return std::tuple(one.instance_id.empty(), one.instance_id, one.member_id);
    };
    return rank(a) < rank(b);
  });
  AssignorBoard board(topics);
  const std::vector<std::vector<uint32_t>> readers = SubscribersOf(topics.size(), subscribers, order);
  for (size_t topic = 0; topic < topics.size(); ++topic) {
    if (readers[topic].empty()) continue;
    const auto count = static_cast<uint32_t>(readers[topic].size());
    const uint32_t share = (board.end_of(topic) - board.begin_of(topic)) / count;
    uint32_t one_more = (board.end_of(topic) - board.begin_of(topic)) % count;
    uint32_t partition = board.begin_of(topic);
    for (const uint32_t owner : readers[topic]) {
      const uint32_t end = partition + share + (one_more > 0 ? 1 : 0);
      if (one_more > 0) --one_more;
      while (partition < end) board.Give(partition++, owner);
    }
  }
  return board.Result(subscribers.size());
}

std::vector<Partitions> AssignUniformly(absl::Span<const SubscribedTopic> topics,
                                        absl::Span<const Subscriber> subscribers) {
  if (subscribers.empty()) return {};
  const auto alike = [&](const Subscriber& other) { return other.topics == subscribers.front().topics; };
  const bool all_alike =
      std::all_of(subscribers.begin(), subscribers.end(), alike) && subscribers.front().topics.size() == topics.size();
  if (all_alike) return AssignAlike(AssignorBoard(topics), subscribers);
  return Balance(AssignorBoard(topics), subscribers).Find();
}

}  // namespace quorate::groups
