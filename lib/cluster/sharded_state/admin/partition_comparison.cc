// ComparePartition. It asks until the result is there, because a comparison may outlast the timeout of one request.
#include <algorithm>

#include "absl/time/clock.h"
#include "base/retry.h"
#include "cluster/client/errors.h"
#include "cluster/sharded_state/admin/desk_calls.h"
#include "quorate/system.h"
#include "quorum/context/side_link.h"

namespace quorate {

absl::StatusOr<ReplicaComparison> ComparePartition(AdminClient& admin, const RaftPartitionDescription& partition,
                                                   absl::Duration timeout) {
  const auto leader = std::ranges::find_if(partition.replicas, &RaftReplicaDescription::leads);
  if (leader == partition.replicas.end())
    return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "the partition has no leader");
  auto request = raft_topics::DeskRequest(wire::kCompareGroup, partition.topic_id, partition.partition);
  request.position = absl::ToInt64Milliseconds(timeout);
  // The comparison ends first, so that the caller learns which replica is silent.
  const Instant deadline = SystemClock()->Now() + (std::min(timeout, absl::Hours(1)) + absl::Seconds(5));
  for (int polls = 0; SystemClock()->Now() < deadline; ++polls) {
    const auto response = raft_topics::CallDesk(admin, leader->key.id, request);
    if (!response.ok()) return response.status();
    if (!response->complete) {
      absl::SleepFor(ExponentialBackoff(absl::Milliseconds(1), absl::Milliseconds(20), polls));
      continue;
    }
    ByteReader in(response->data);
    ReplicaComparison comparison{Offset(in.Take<int64_t>())};
    while (in.ok() && !in.AtEnd()) {
      const NodeId node(in.Take<int32_t>());
      comparison.digests[node] = quorum::TakeSideResult(&in);
    }
    if (!in.ok()) return client::MismatchedResponse();
    return comparison;
  }
  return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                   "the leader's state machine hasn't returned in time");
}

}  // namespace quorate
