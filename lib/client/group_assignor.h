// File: client/group_assignor.h
//
// The subscriptions and assignments that the members of a classic consumer group exchange, and the assignors that the
// group's leader runs. Formats and results are those of Kafka's clients.
//
// Pure functions; any thread.
#ifndef QUORATE_CLIENT_GROUP_ASSIGNOR_H_
#define QUORATE_CLIENT_GROUP_ASSIGNOR_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/record.h"

namespace quorate::client {

inline constexpr char kRangeAssignor[] = "range";
inline constexpr char kRoundRobinAssignor[] = "roundrobin";

std::string EncodeSubscription(const std::set<std::string>& topics);
// A subscription that can't be parsed has no topics.
std::set<std::string> DecodeSubscription(absl::string_view bytes);
std::string EncodeAssignment(const std::vector<TopicPartition>& partitions);
// No bytes mean no partitions. Nullopt: it can't be parsed.
std::optional<std::vector<TopicPartition>> DecodeAssignment(absl::string_view bytes);

// Takes each member's topics and each topic's number of partitions. Returns each member's partitions, sorted.
std::map<std::string, std::vector<TopicPartition>> AssignPartitions(
    absl::string_view assignor, const std::map<std::string, std::set<std::string>>& members,
    const std::map<std::string, int32_t>& topics);

}  // namespace quorate::client

#endif  // QUORATE_CLIENT_GROUP_ASSIGNOR_H_
