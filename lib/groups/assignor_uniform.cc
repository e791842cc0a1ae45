// The uniform assignor.
//
// If all members subscribe to the same topics, the shares are known in advance: the average, plus one for as many
// members as the remainder. Members above their share give up the excess, and free partitions fill up the others.
//
// If subscriptions differ, the shares are unknown, so partitions are moved until no move helps. For each topic they
// move from the subscriber with the most partitions to the one with the fewest, while the two differ by two or more.
// Each move reduces the sum of the squared loads, so the loop ends. A topic costs time in proportion to its subscribers
// and partitions, and each topic is visited a few times.
#include <algorithm>
#include <queue>
#include <utility>

#include "groups/assignor_board.h"
#include "groups/consumer/assignor.h"

namespace quorate::groups {
namespace {

// Moves that enable other moves are rare: two or three rounds usually suffice. An assignment that is still slightly
// uneven after the last round does no harm.
constexpr int kRoundsMax = 64;

std::vector<Partitions> AssignAlike(AssignorBoard board, absl::Span<const Subscriber> subscribers) {
  const auto count = static_cast<uint32_t>(subscribers.size());
  const uint32_t share = board.size() / count;
  uint32_t one_more = board.size() % count;
  std::vector<uint32_t> wants(count, share);
  std::vector<uint32_t> content;  // members at `share`, which get one more if partitions are left over
  for (uint32_t i = 0; i < count; ++i) {
    std::vector<uint32_t> kept = board.StillRead(subscribers[i]);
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
  uint32_t reader = 0;
  for (uint32_t partition = 0; partition < board.size(); ++partition) {
    if (board.reader(partition) != AssignorBoard::kNobody) continue;
    while (wants[reader] == 0) ++reader;
    board.Give(partition, reader);
    --wants[reader];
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
      for (const uint32_t partition : board_.StillRead(subscribers[i])) Give(partition, i);
    }
    before_.reserve(board_.size());
    for (uint32_t partition = 0; partition < board_.size(); ++partition) before_.push_back(board_.reader(partition));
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

  void Give(uint32_t partition, uint32_t reader) {
    board_.Give(partition, reader);
    ++load_[reader];
  }

  // Gives each unassigned partition to the subscriber with the fewest.
  void GiveFree(size_t topic) {
    if (readers_[topic].empty()) return;
    std::priority_queue<Entry, std::vector<Entry>, std::greater<>> idle;
    for (uint32_t partition = board_.begin_of(topic); partition < board_.end_of(topic); ++partition) {
      if (board_.reader(partition) != AssignorBoard::kNobody) continue;
      if (idle.empty()) {
        std::vector<Entry> entries;
        for (const uint32_t reader : readers_[topic]) entries.emplace_back(load_[reader], reader);
        idle = decltype(idle)(std::greater<>(), std::move(entries));
      }
      const uint32_t reader = idle.top().second;
      idle.pop();
      Give(partition, reader);
      idle.emplace(load_[reader], reader);
    }
  }

  [[nodiscard]] bool IsEven(size_t topic) const {
    uint32_t most = 0;
    uint32_t fewest = UINT32_MAX;
    for (uint32_t partition = board_.begin_of(topic); partition < board_.end_of(topic); ++partition) {
      most = std::max(most, load_[board_.reader(partition)]);
    }
    for (const uint32_t reader : readers_[topic]) fewest = std::min(fewest, load_[reader]);
    return most < fewest + 2;
  }

  // Whether anything was moved.
  bool Even(size_t topic) {
    if (readers_[topic].empty() || board_.begin_of(topic) == board_.end_of(topic) || IsEven(topic)) return false;
    // Each subscriber's partitions of this topic. Those that it already had come first, so they are moved last.
    std::vector<std::vector<uint32_t>> read(readers_[topic].size());
    for (uint32_t i = 0; i < readers_[topic].size(); ++i) at_[readers_[topic][i]] = i;
    for (const bool old : {true, false}) {
      for (uint32_t partition = board_.begin_of(topic); partition < board_.end_of(topic); ++partition) {
        const uint32_t reader = board_.reader(partition);
        if ((before_[partition] == reader) == old) read[at_[reader]].push_back(partition);
      }
    }
    std::priority_queue<Entry> busy;
    std::priority_queue<Entry, std::vector<Entry>, std::greater<>> idle;
    for (const uint32_t reader : readers_[topic]) {
      if (!read[at_[reader]].empty()) busy.emplace(load_[reader], reader);
      idle.emplace(load_[reader], reader);
    }
    // An entry whose load is out of date has been superseded by a newer one.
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
  std::vector<uint32_t> at_;                    // each subscriber's index among the subscribers of the current topic
  std::vector<uint32_t> before_;                // each partition's owner at the start
  std::vector<std::vector<uint32_t>> readers_;  // each topic's subscribers
};

}  // namespace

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
