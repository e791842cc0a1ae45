// File: cluster/client/consumer_protocol.h
//
// The members of a classic consumer group exchange subscriptions and assignments. These functions encode and decode
// both, and run the group leader's assignors. The formats and the results match those of Kafka's clients.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_CLIENT_CONSUMER_PROTOCOL_H_
#define QUORATE_CLUSTER_CLIENT_CONSUMER_PROTOCOL_H_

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
// Returns an empty set if the bytes can't be parsed.
std::set<std::string> DecodeSubscription(absl::string_view bytes);
std::string EncodeAssignment(const std::vector<TopicPartition>& partitions);
// Empty input means no partitions. Returns nullopt if the bytes can't be parsed.
std::optional<std::vector<TopicPartition>> DecodeAssignment(absl::string_view bytes);

// Takes each member's topics and each topic's number of partitions. Returns each member's partitions, sorted.
std::map<std::string, std::vector<TopicPartition>> AssignPartitions(
    absl::string_view assignor, const std::map<std::string, std::set<std::string>>& members,
    const std::map<std::string, int32_t>& topics);

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_CONSUMER_PROTOCOL_H_
