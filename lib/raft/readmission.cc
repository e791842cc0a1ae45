#include "raft/readmission.h"

#include <algorithm>

namespace quorate::raft {
namespace {

bool OthersConfirm(const CoreState& state, const Leader& role, const ReplicaKey& blank, uint64_t round) {
  const size_t voters = state.voters_in_force().size();
  size_t confirming = state.is_voter() ? 1 : 0;
  size_t waiting = 0;
  for (const ReplicaKey& voter : state.OtherVoters()) {
    const Progress* other = role.replicas.Find(voter);
    if (other == nullptr || voter.Matches(blank)) continue;
    if (!other->fenced() && other->read_round() >= round) {
      ++confirming;
    } else if (other->blank_round > 0) {
      ++waiting;
    }
  }
  // In an unfinished founding most voters may be blank. If all of them follow this leader, there is no other.
  if (!state.is_bound() && !state.log.has_data() && confirming + waiting == voters - 1) return true;
  return confirming >= std::min(voters - MajorityOf(voters) + 1, voters - 1);
}

}  // namespace

bool Readmit(const CoreState& state, Leader& role, const Message& message, const FetchRequest& request,
             Progress& replica) {
  if (!state.MayHaveLostDisk(*message.standing) || replica.incarnation() == message.from_incarnation) return true;
  const bool votes = state.voters_in_force().Contains(message.from);
  const bool went_back = request.durable_end < replica.durable_end();
  if (!votes && !went_back) return true;
  if (replica.blank_life != message.from_incarnation) {
    replica.blank_life = message.from_incarnation;
    replica.blank_round = ++role.read_round;
    role.push_needed = true;
  }
  // The request may be a late one of a life that is over.
  if (request.read_round < replica.blank_round) return false;
  if (went_back) {
    // The known life still answers, so the sender is a second process with its identity, and is refused as such.
    if (replica.read_round() >= replica.blank_round) return true;
    if (replica.last_fetch.has_value() && state.now - *replica.last_fetch < state.timing.Fetch()) return false;
  }
  if (votes && !OthersConfirm(state, role, message.from, replica.blank_round)) return false;
  replica = Progress();
  return true;
}

}  // namespace quorate::raft
