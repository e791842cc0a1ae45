// The count of one election round.
//
// Pure bookkeeping over the voter set that was in force when the round began: who granted, who refused. An answer
// counts once per voter and never flips (M-04); answers of replicas outside the set count nothing (M-07, I-16).
// Only a grant is a grant: that an answer carried a higher epoch, or was an error, doesn't make it one (M-05).
#ifndef QUORATE_RAFT_VOTES_H_
#define QUORATE_RAFT_VOTES_H_

#include <cstddef>
#include <set>
#include <vector>

#include "quorate/history.h"
#include "quorate/types.h"
#include "raft/voter_set.h"

namespace quorate::raft {

class VoteTally {
 public:
  enum class Answer { kNone, kGranted, kRefused };
  struct Ballot {
    ReplicaKey voter;
    Answer answer = Answer::kNone;
    Standing standing = {};  // that came with the answer
  };

  explicit VoteTally(const VoterSet& voters) {
    ballots_.reserve(voters.size());
    for (const Voter& voter : voters.voters()) ballots_.push_back({.voter = voter.key});
  }

  // The answer of `voter`; ignored when it is no voter or has answered before.
  void Record(const ReplicaKey& voter, bool granted, const Standing& standing = {}) {
    for (Ballot& ballot : ballots_) {
      if (!ballot.voter.Matches(voter) || ballot.answer != Answer::kNone) continue;
      ballot.answer = granted ? Answer::kGranted : Answer::kRefused;
      ballot.standing = standing;
      return;
    }
  }

  // How many may answer.
  [[nodiscard]] size_t size() const { return ballots_.size(); }
  [[nodiscard]] const std::vector<Ballot>& ballots() const { return ballots_; }
  // A majority granted. CountGrants (vote_rules.h) decides whether that elects the candidate.
  [[nodiscard]] bool HasMajority() const { return Count(Answer::kGranted) >= MajorityOf(size()); }

  // So many refused that no majority can grant any more. Once somebody refused, whom we can't reach counts as
  // refusing, too: else two survivors that split the vote would both wait for the vote of the dead third.
  [[nodiscard]] bool Lost(const std::set<NodeId>& unreachable, size_t blank_grants = 0) const {
    size_t against = Count(Answer::kRefused);
    if (against == 0) return false;
    against += blank_grants;
    for (const ReplicaKey& voter : Unanswered()) against += unreachable.count(voter.id);
    return size() - against < MajorityOf(size());
  }

  // In key order.
  [[nodiscard]] std::vector<ReplicaKey> Granting() const { return Keys(Answer::kGranted); }
  [[nodiscard]] std::vector<ReplicaKey> Unanswered() const { return Keys(Answer::kNone); }

 private:
  [[nodiscard]] size_t Count(Answer answer) const {
    size_t count = 0;
    for (const Ballot& ballot : ballots_) count += ballot.answer == answer ? 1 : 0;
    return count;
  }

  [[nodiscard]] std::vector<ReplicaKey> Keys(Answer answer) const {
    std::vector<ReplicaKey> keys;
    for (const Ballot& ballot : ballots_) {
      if (ballot.answer == answer) keys.push_back(ballot.voter);
    }
    return keys;
  }

  std::vector<Ballot> ballots_;  // by key
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_VOTES_H_
