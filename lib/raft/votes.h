// The count of one election round.
//
// Pure bookkeeping over the voter set that was in force when the round began: who granted, who refused. An answer
// counts once per voter and never flips (M-04); answers of replicas outside the set count nothing (M-07, I-16).
// Only a grant is a grant: that an answer carried a higher epoch, or was an error, doesn't make it one (M-05).
#ifndef QUORATE_RAFT_VOTES_H_
#define QUORATE_RAFT_VOTES_H_

#include <cstddef>
#include <set>
#include <utility>
#include <vector>

#include "quorate/types.h"
#include "raft/voter_set.h"

namespace quorate::raft {

class VoteTally {
 public:
  explicit VoteTally(const VoterSet& voters) {
    answers_.reserve(voters.size());
    for (const Voter& voter : voters.voters()) answers_.emplace_back(voter.key, Answer::kNone);
  }

  // The answer of `voter`; ignored when it is no voter or has answered before.
  // `blank`: the voter may have lost its disk, so its grant says nothing about committed records.
  void Record(const ReplicaKey& voter, bool granted, bool blank = false) {
    for (auto& [key, answer] : answers_) {
      if (!key.Matches(voter)) continue;
      if (answer == Answer::kNone && granted && blank) ++blank_grants_;
      if (answer == Answer::kNone) answer = granted ? Answer::kGranted : Answer::kRefused;
      return;
    }
  }

  // How many may answer.
  [[nodiscard]] size_t size() const { return answers_.size(); }
  // Some voter knows that this quorum has committed records.
  void NoteHistory() { has_history_ = true; }
  // A majority granted. Blank voters count only if every voter granted, and the other voters include a member of each
  // majority: that member has every committed record, and the candidate's log is no worse (M-43).
  [[nodiscard]] bool Won() const {
    const size_t grants = Count(Answer::kGranted), majority = MajorityOf(answers_.size());
    if (grants - blank_grants_ >= majority) return true;
    return grants >= majority && grants == answers_.size() && (blank_grants_ < majority || !has_history_);
  }
  // Whether a granting voter may have had records that it doesn't remember.
  [[nodiscard]] bool HasBlankGrant() const { return blank_grants_ > 0 && has_history_; }

  // So many refused that no majority can grant any more. Once somebody refused, whom we can't reach counts as
  // refusing, too: else two survivors that split the vote would both wait for the vote of the dead third.
  [[nodiscard]] bool Lost(const std::set<NodeId>& unreachable) const {
    size_t against = Count(Answer::kRefused);
    if (against == 0) return false;
    against += blank_grants_;
    for (const ReplicaKey& voter : Unanswered()) against += unreachable.count(voter.id);
    return answers_.size() - against < MajorityOf(answers_.size());
  }

  // In key order.
  [[nodiscard]] std::vector<ReplicaKey> Granting() const { return Keys(Answer::kGranted); }
  [[nodiscard]] std::vector<ReplicaKey> Unanswered() const { return Keys(Answer::kNone); }

 private:
  enum class Answer { kNone, kGranted, kRefused };

  [[nodiscard]] size_t Count(Answer answer) const {
    size_t count = 0;
    for (const auto& entry : answers_) count += entry.second == answer ? 1 : 0;
    return count;
  }

  [[nodiscard]] std::vector<ReplicaKey> Keys(Answer answer) const {
    std::vector<ReplicaKey> keys;
    for (const auto& entry : answers_) {
      if (entry.second == answer) keys.push_back(entry.first);
    }
    return keys;
  }

  std::vector<std::pair<ReplicaKey, Answer>> answers_;  // by key
  size_t blank_grants_ = 0;
  bool has_history_ = false;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_VOTES_H_
