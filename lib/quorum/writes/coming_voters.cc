#include "quorum/writes/coming_voters.h"

#include <algorithm>

#include "raft/voter_set.h"

namespace quorate::quorum {

std::set<NodeId> ComingVoters(const EngineContext& context) {
  constexpr absl::Duration kSilenceMax = absl::Seconds(5);
  const raft::EngineCore& core = *context.core;
  const raft::VoterSet voters(core.VotersAsOf(core.log_end().end));
  const bool is_group = context.tenancy.sharing().placement;
  std::set<NodeId> coming;
  for (const ReplicaKey& replaced : voters.notes().replaced) {
    // A group's seat may have gone to another host.
    if (!is_group && voters.KeepsSeatFor(replaced.id)) coming.insert(replaced.id);
  }
  for (const raft::ReplicaProgress& replica : core.Progress()) {
    const bool is_listed = std::ranges::any_of(context.options.initial_voters,
                                               [&](const Voter& listed) { return listed.key.id == replica.key.id; });
    const bool may_join = is_group || (is_listed && !voters.notes().is_closed);
    if (may_join && !voters.WasRemoved(replica.key) && replica.last_fetch > context.Now() + -kSilenceMax)
      coming.insert(replica.key.id);
  }
  for (const Voter& voter : core.voters()) coming.erase(voter.key.id);
  return coming;
}

}  // namespace quorate::quorum
