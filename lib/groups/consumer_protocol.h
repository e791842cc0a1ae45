// File: groups/consumer_protocol.h
//
// The subscriptions and assignments that members of protocol type "consumer" exchange. In a classic group the broker
// relays them, and reads only the subscribed topics, whose offsets must not expire. In a KIP-848 group the broker acts
// as the group's leader (mixed_group.h).
//
// Pure functions; any thread.
#ifndef QUORATE_GROUPS_CONSUMER_PROTOCOL_H_
#define QUORATE_GROUPS_CONSUMER_PROTOCOL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorate::groups {

inline constexpr absl::string_view kConsumerProtocolType = "consumer";

// The topics of a member's subscription; nullopt if it can't be parsed. Only the beginning is read, because clients
// omit trailing fields whatever version they declare.
std::optional<std::vector<std::string>> SubscribedTopics(absl::string_view subscription);

struct NamedPartitions {
  std::string topic;
  std::vector<int32_t> partitions;
  friend bool operator==(const NamedPartitions&, const NamedPartitions&) = default;
};

struct ConsumerSubscription {
  int16_t version = 0;
  std::vector<std::string> topics;
  std::vector<NamedPartitions> owned;  // the partitions that the member still owns; none before version 1
};
// Like SubscribedTopics, but also reads the owned partitions.
std::optional<ConsumerSubscription> ReadSubscription(absl::string_view subscription);

std::string WriteAssignment(int16_t version, const std::vector<NamedPartitions>& partitions);
// An assignment that can't be parsed counts as empty.
std::vector<NamedPartitions> ReadAssignment(absl::string_view assignment);

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_CONSUMER_PROTOCOL_H_
