// File: groups/consumer_protocol.h
//
// What members of type "consumer" tell each other. In a classic group the broker passes it on unread, but for the
// topics that a member wants: their offsets stay. In a group of KIP-848 it takes the leader's place
// (mixed_group.h).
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

// The topics of a member's subscription; nothing when it can't be read. Clients leave out fields at the end, whatever
// version they name, so only the beginning is looked at.
std::optional<std::vector<std::string>> SubscribedTopics(absl::string_view subscription);

struct NamedPartitions {
  std::string topic;
  std::vector<int32_t> partitions;
  friend bool operator==(const NamedPartitions&, const NamedPartitions&) = default;
};

struct ConsumerSubscription {
  int16_t version = 0;
  std::vector<std::string> topics;
  std::vector<NamedPartitions> owned;  // what the member still reads; none before version 1
};
// As SubscribedTopics, and more.
std::optional<ConsumerSubscription> ReadSubscription(absl::string_view subscription);

std::string WriteAssignment(int16_t version, const std::vector<NamedPartitions>& partitions);
// What can't be read assigns nothing.
std::vector<NamedPartitions> ReadAssignment(absl::string_view assignment);

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_CONSUMER_PROTOCOL_H_
