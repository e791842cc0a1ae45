#include "groups/consumer/assignor.h"

#include <algorithm>
#include <numeric>
#include <tuple>

#include "groups/assignor_board.h"

namespace quorate::groups {
namespace {

constexpr Assignor kAssignors[] = {{"uniform", AssignUniformly}, {"range", AssignRanges}};

}  // namespace

absl::Span<const Assignor> Assignors() { return kAssignors; }

const Assignor* FindAssignor(absl::string_view name) {
  for (const Assignor& assignor : kAssignors) {
    if (assignor.name == name) return &assignor;
  }
  return nullptr;
}

// Static members come first, ordered by instance id, so that their position survives a restart.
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
    for (const uint32_t reader : readers[topic]) {
      const uint32_t end = partition + share + (one_more > 0 ? 1 : 0);
      if (one_more > 0) --one_more;
      while (partition < end) board.Give(partition++, reader);
    }
  }
  return board.Result(subscribers.size());
}

}  // namespace quorate::groups
