#include "raft/readmission.h"

#include <algorithm>
#include <variant>

namespace quorate::raft {
namespace {

// Whether no candidate or leader can profit any more from what the lost disk of `blank` has promised.
bool OthersConfirm(const CoreState& state, const Leader& role, const ReplicaKey& blank, const BlankLife& life) {
  const bool votes = state.voters_in_force().Contains(blank);
  const auto confirms = [&](Offset durable_end, uint64_t round) {
    return votes ? durable_end >= life.barrier_end : round >= life.round;
  };
  // The leader too counts by its disk, because it may crash and then vote.
  size_t confirming = state.is_voter() && confirms(state.log.durable_end(), role.read_round) ? 1 : 0;
  size_t waiting = 0;  // blank voters that have followed this leader since the return, and so were no candidates then
  for (const ReplicaKey& voter : state.OtherVoters()) {
    const Progress* other = role.replicas.Find(voter);
    if (other == nullptr || voter.Matches(blank)) continue;
    if (!other->fenced() && confirms(other->durable_end(), other->read_round())) {
      ++confirming;
    } else if (other->blank.echoed_round >= life.round) {
      ++waiting;
    }
  }

  const size_t voters = state.voters_in_force().size();
  const size_t others = votes ? voters - 1 : voters;
  const bool all_follow = votes && confirming + waiting == others;
  // In an unfinished founding most voters may be blank. If all of them follow this leader, there is no other.
  if (all_follow && !state.is_bound() && !state.log.has_data()) return true;
  // Until these commits, a candidate may have another voter set, with a majority that avoids half of this one. If all
  // voters follow and still can't commit, half of the disks are lost, and waiting wouldn't help.
  const std::vector<Voter>* const former = state.committed_voters();
  const bool has_open_change = former != nullptr && *former != state.voters_in_force().voters();  // not just notes
  const bool is_set_certain = state.high_watermark > role.epoch_start && !has_open_change;
  // M-48: but under an open change, the lost disks may have gone on without this leader, with voters that it lacks.
  const bool may_have_rival = former != nullptr && former->size() > 1 && former->size() != voters;
  return (is_set_certain || (all_follow && !may_have_rival)) &&
         confirming >= std::min(voters - MajorityOf(voters) + 1, others);
}

bool MustWait(const CoreState& state, const Leader& role, const Message& fetch, const Progress& replica) {
  // The process that has acknowledged more gets time to show that it still runs.
  const bool may_be_twin = std::get<FetchRequest>(fetch.body).durable_end < replica.durable_end() &&
                           replica.last_fetch.has_value() && state.now - *replica.last_fetch < state.timing.Fetch();
  return may_be_twin || !OthersConfirm(state, role, fetch.from, replica.blank);
}

}  // namespace

bool Readmit(const CoreState& state, Leader& role, const Message& message, const FetchRequest& request,
             Progress& replica) {
  if (!role.held_fetches.empty()) role.held_fetches.erase(message.from);
  if (!state.MayHaveLostDisk(*message.standing) || replica.incarnation() == message.from_incarnation) return true;
  BlankLife& life = replica.blank;
  if (life.process != message.from_incarnation) {
    life = {.process = message.from_incarnation, .round = ++role.read_round, .barrier_end = state.log.end_offset() + 1};
    role.push_needed = true;
  }
  // The request may be a late one of a life that is over.
  if (request.read_round < life.round) return false;
  // The known life still answers, so the sender is a second process with its identity, and is refused as such.
  if (request.durable_end < replica.durable_end() && replica.read_round() >= life.round) return true;
  life.echoed_round = std::max(life.echoed_round, request.read_round);
  if (MustWait(state, role, message, replica)) {
    if (state.voters_in_force().Contains(message.from)) role.barrier_end = std::max(role.barrier_end, life.barrier_end);
    role.held_fetches[message.from] = {message, state.now + state.timing.Fetch()};
    return false;
  }
  replica = Progress();
  return true;
}

std::vector<Message> TakeReadmittedFetches(const CoreState& state, Leader& role) {
  std::vector<Message> ready;
  std::erase_if(role.held_fetches, [&](const auto& entry) {
    const auto& [key, held] = entry;
    const Voter* const voter = state.voters_in_force().Find(key);
    const Progress* const replica = role.replicas.Find(voter != nullptr ? voter->key : key);
    if (replica == nullptr || replica->blank.process != held.message.from_incarnation || state.now >= held.until)
      return true;
    if (MustWait(state, role, held.message, *replica)) return false;
    ready.push_back(held.message);
    return true;
  });
  return ready;
}

}  // namespace quorate::raft
