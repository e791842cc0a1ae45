// File: cluster/requests/admin/mutations.h
//
// Counts the partitions that a request about topics creates or deletes, for the quota controller_mutation_rate.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_CLUSTER_REQUESTS_ADMIN_MUTATIONS_H_
#define QUORATE_CLUSTER_REQUESTS_ADMIN_MUTATIONS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace quorate::requests {

// Adds up `count` of each topic in the request. If `response` isn't null, only the topics that succeeded count.
template <typename Request, typename Response, typename Count>
double SumTopics(const Request& request, const Response* response, Count count) {
  if constexpr (requires { request.validate_only; }) {
    if (request.validate_only) return 0;
  }
  double sum = 0;
  for (size_t i = 0; i < request.topics.size(); ++i) {
    if (response != nullptr && i < response->topics.size() && !response->topics[i].status.ok()) continue;
    sum += static_cast<double>(std::max<int64_t>(count(request.topics[i]), 0));
  }
  return sum;
}

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_ADMIN_MUTATIONS_H_
