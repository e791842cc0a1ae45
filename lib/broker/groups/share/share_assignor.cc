#include "broker/groups/share/share_assignor.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <tuple>

namespace quorate::groups {
namespace {

// Appends the topic's partitions to the assignments of `members`, which are indexes into `subscribers`.
void ShareTopic(const SubscribedTopic& topic, const std::vector<size_t>& members,
                absl::Span<const Subscriber> subscribers, std::vector<Partitions>* assignments) {
  const auto partitions = static_cast<size_t>(topic.partition_count);
  const size_t sharers = (members.size() + partitions - 1) / partitions;
  const size_t least = partitions * sharers / members.size();
  size_t extras = partitions * sharers % members.size();  // this many members get one partition more
  std::vector<size_t> taken(partitions);
  std::vector<std::set<int32_t>> got(members.size());
  for (size_t m = 0; m < members.size(); ++m) {
    const Partitions* const before = subscribers[members[m]].assigned;
    if (before == nullptr) continue;
    auto kept = std::lower_bound(before->begin(), before->end(), PartitionId{topic.id, 0});
    for (; kept != before->end() && kept->topic == topic.id && kept->partition < topic.partition_count; ++kept) {
      if (got[m].size() >= least + (extras > 0 ? 1 : 0)) break;
      size_t& count = taken[static_cast<size_t>(kept->partition)];
      if (count == sharers) continue;
      ++count;
      got[m].insert(kept->partition);
    }
    if (got[m].size() > least) --extras;
  }
  // Among members with equally many partitions of this topic, the one with the fewest of all topics is next.
  std::set<std::tuple<size_t, size_t, size_t>> neediest;
  const auto enqueue = [&](size_t m) { neediest.emplace(got[m].size(), (*assignments)[members[m]].size(), m); };
  for (size_t m = 0; m < members.size(); ++m) enqueue(m);
  for (int32_t partition = 0; partition < topic.partition_count; ++partition) {
    for (size_t count = taken[static_cast<size_t>(partition)]; count < sharers; ++count) {
      const auto next =
          std::ranges::find_if(neediest, [&](const auto& each) { return !got[std::get<2>(each)].contains(partition); });
      const size_t m = std::get<2>(neediest.extract(next).value());
      got[m].insert(partition);
      enqueue(m);
    }
  }
  for (size_t m = 0; m < members.size(); ++m) {
    for (const int32_t partition : got[m]) (*assignments)[members[m]].push_back({topic.id, partition});
  }
}

}  // namespace

std::vector<Partitions> AssignShares(absl::Span<const SubscribedTopic> topics,
                                     absl::Span<const Subscriber> subscribers) {
  std::vector<std::vector<size_t>> members(topics.size());
  for (size_t i = 0; i < subscribers.size(); ++i) {
    for (const uint32_t topic : subscribers[i].topics) members[topic].push_back(i);
  }
  std::vector<Partitions> assignments(subscribers.size());
  for (size_t t = 0; t < topics.size(); ++t) {
    if (!members[t].empty() && topics[t].partition_count > 0)
      ShareTopic(topics[t], members[t], subscribers, &assignments);
  }
  return assignments;
}

}  // namespace quorate::groups
