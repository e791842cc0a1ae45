// File: broker/groups/consumer/assignor.h
//
// Server-side assignors for groups on the consumer protocol (KIP-848). There are two assignors, which have the same
// names and results as in Kafka:
//
//   uniform  The members' partition counts differ by at most one, as far as subscriptions allow. It is sticky:
//            a partition moves only if the balance requires it. This is the default assignor.
//   range    Each topic's partitions are split into ranges, one per subscriber, in a stable order. Topics with equal
//            partition counts and the same subscribers are thus co-partitioned: one member reads partition 3 of
//            each such topic. This assignor ignores the previous assignment.
//
// The running time of both assignors is proportional to the number of subscriptions and partitions. A group with a
// thousand members and ten thousand partitions takes milliseconds.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_GROUPS_CONSUMER_ASSIGNOR_H_
#define QUORATE_BROKER_GROUPS_CONSUMER_ASSIGNOR_H_

#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "quorate/metadata.h"

namespace quorate::groups {

using Partitions = std::vector<PartitionId>;  // ascending, without duplicates

struct SubscribedTopic {
  TopicId id;
  int32_t partition_count = 0;
};

struct Subscriber {
  absl::string_view member_id;
  absl::string_view instance_id;         // empty if there is none
  std::vector<uint32_t> topics;          // indexes into the list of topics; ascending
  const Partitions* assigned = nullptr;  // the member's current assignment, or null
};

// Returns the assignments in the order of `subscribers`. `topics` must be sorted by id. Each partition goes to exactly
// one subscriber of its topic. The result is deterministic.
using Assign = std::vector<Partitions> (*)(absl::Span<const SubscribedTopic> topics,
                                           absl::Span<const Subscriber> subscribers);
std::vector<Partitions> AssignUniformly(absl::Span<const SubscribedTopic> topics,
                                        absl::Span<const Subscriber> subscribers);
std::vector<Partitions> AssignRanges(absl::Span<const SubscribedTopic> topics,
                                     absl::Span<const Subscriber> subscribers);

struct Assignor {
  absl::string_view name;
  Assign assign;
};

// Returns all assignors. The first one is the default.
absl::Span<const Assignor> Assignors();
// Returns null if no assignor has this name.
const Assignor* FindAssignor(absl::string_view name);

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CONSUMER_ASSIGNOR_H_
