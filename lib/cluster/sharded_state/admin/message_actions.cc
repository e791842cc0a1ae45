// RepeatDeadLetters, DropDeadLetters and ResumeMessages. message_calls.h is the other end.
#include <algorithm>

#include "cluster/sharded_state/admin/desk_calls.h"
#include "quorate/status.h"

namespace quorate {
namespace {

absl::StatusOr<int64_t> AskLeaderToAct(AdminClient& admin, const RaftPartitionDescription& partition, int8_t action,
                                       int64_t position = 0) {
  const auto leader = std::ranges::find(partition.replicas, true, &RaftReplicaDescription::leads);
  if (leader == partition.replicas.end())
    return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "the partition has no leader");
  wire::RaftReplicasRequest request = raft_topics::DeskRequest(action, partition.topic_id, partition.partition);
  request.position = position;
  const absl::StatusOr<wire::RaftReplicasResponse> response = raft_topics::CallDesk(admin, leader->key.id, request);
  if (!response.ok()) return response.status();
  return response->count;
}

}  // namespace

// A letter that is refused again gets a higher number than `last`, and so no second turn.
absl::StatusOr<int64_t> RepeatDeadLetters(AdminClient& admin, const RaftPartitionDescription& partition) {
  absl::StatusOr<int64_t> last = AskLeaderToAct(admin, partition, wire::kRepeatDeadLetter);
  if (!last.ok() || *last == 0) return last;
  for (int64_t repeated = 0;; ++repeated) {
    absl::StatusOr<int64_t> one = AskLeaderToAct(admin, partition, wire::kRepeatDeadLetter, *last);
    if (!one.ok()) return one;
    if (*one == 0) return repeated;
  }
}

absl::StatusOr<int64_t> DropDeadLetters(AdminClient& admin, const RaftPartitionDescription& partition) {
  return AskLeaderToAct(admin, partition, wire::kDropDeadLetters);
}

absl::StatusOr<int64_t> ResumeMessages(AdminClient& admin, const RaftPartitionDescription& partition) {
  return AskLeaderToAct(admin, partition, wire::kResumeMessages);
}

}  // namespace quorate
