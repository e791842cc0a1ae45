// File: broker/groups/share/share_assignor.h
//
// The assignor of share groups, which Kafka calls "simple". Every subscriber of a topic gets at least one of its
// partitions, and every partition equally many subscribers. A member keeps a partition unless the balance needs it
// elsewhere.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_BROKER_GROUPS_SHARE_SHARE_ASSIGNOR_H_
#define QUORATE_BROKER_GROUPS_SHARE_SHARE_ASSIGNOR_H_

#include <vector>

#include "absl/types/span.h"
#include "broker/groups/consumer/assignor.h"

namespace quorate::groups {

// Returns the assignments in the order of `subscribers`. `topics` must be sorted by id.
std::vector<Partitions> AssignShares(absl::Span<const SubscribedTopic> topics,
                                     absl::Span<const Subscriber> subscribers);

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_SHARE_SHARE_ASSIGNOR_H_
