// File: broker/coordinator/group_coordinators.h
//
// The consumer groups that this broker coordinates. Each belongs to a partition of __consumer_offsets, whose leader is
// its coordinator (K-M7). The caller computes the partition:
//
//   replicas->groups()->Handle(partition, caller, std::move(request), [](groups::Response response) { … });
//
// A response may take as long as the other members need to join, and is given exactly once. If this broker isn't the
// coordinator or ceases to be it, the response is COORDINATOR_NOT_AVAILABLE or NOT_COORDINATOR, or
// COORDINATOR_LOAD_IN_PROGRESS while the groups are loading, wherever the request's version expects the error.
//
// Thread-safe, with `respond` as in broker/replicas.h.
#ifndef QUORATE_BROKER_COORDINATOR_GROUP_COORDINATORS_H_
#define QUORATE_BROKER_COORDINATOR_GROUP_COORDINATORS_H_

#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "broker/replicas.h"
#include "groups/requests.h"

namespace quorate::broker {

inline constexpr absl::string_view kGroupsTopic = "__consumer_offsets";

class GroupCoordinators {
 public:
  virtual ~GroupCoordinators() = default;
  virtual void Handle(int32_t partition, groups::Caller caller, groups::Request request,
                      ResponseCallback<groups::Response> respond) = 0;
  // The partitions that this broker leads, ascending.
  [[nodiscard]] virtual std::vector<int32_t> Led() const = 0;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_GROUP_COORDINATORS_H_
