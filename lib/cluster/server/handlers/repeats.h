// File: cluster/server/handlers/repeats.h
//
// Helpers for ServeOptions::drop_repeats. A repeated item is answered once (K-B6), so that a response is in proportion
// to the state that the node holds anyway.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_SERVER_HANDLERS_REPEATS_H_
#define QUORATE_CLUSTER_SERVER_HANDLERS_REPEATS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "quorate/types.h"

namespace quorate::kafka {

template <typename Item, typename KeyOf = std::identity>
void KeepFirstOfEach(std::vector<Item>* items, KeyOf key_of = {}) {
  std::set<std::decay_t<std::invoke_result_t<KeyOf, const Item&>>> seen;
  std::erase_if(*items, [&](const Item& item) { return !seen.insert(std::invoke(key_of, item)).second; });
}

// A few repeats cost little, and get a result each, as in Kafka.
template <typename Item, typename KeyOf = std::identity>
void DropRepeatsOfLongList(std::vector<Item>* items, KeyOf key_of = {}) {
  constexpr size_t kShortListMax = 8;
  if (items->size() > kShortListMax) KeepFirstOfEach(items, key_of);
}

using NamedPartitions = std::map<std::pair<Uuid, std::string>, std::set<int32_t>>;

template <typename Topic>
void KeepNewPartitions(std::vector<Topic>* topics, NamedPartitions* named) {
  for (Topic& topic : *topics) {
    Uuid id;
    if constexpr (requires { topic.topic_id; }) id = topic.topic_id;
    std::set<int32_t>& seen = (*named)[{id, topic.name}];
    std::erase_if(topic.partition_indexes, [&](int32_t index) { return !seen.insert(index).second; });
  }
}

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_HANDLERS_REPEATS_H_
