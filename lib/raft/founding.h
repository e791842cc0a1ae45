// File: raft/founding.h
//
// Decides whether an empty voter may help to found a quorum (M-42), and keeps CoreState::may_found current.
//
// Empty isn't new: the quorum may exist, and this replica may have lost its disk. So the replica asks every initial
// voter and bootstrap server. Only answers to this process count, because an older message may predate the founding.
#ifndef QUORATE_RAFT_FOUNDING_H_
#define QUORATE_RAFT_FOUNDING_H_

#include <cstdint>
#include <map>
#include <string>

#include "raft/candidacy.h"
#include "raft/core_state.h"
#include "raft/election.h"

namespace quorate::raft {

class FoundingSurvey {
 public:
  FoundingSurvey(CoreState& state, Candidacy& candidacy, Elections& elections)
      : state_(state), candidacy_(candidacy), elections_(elections) {}

  // Asks the peers if that is due, and renews the verdict. Call it when an answer, the standing or the time has
  // changed.
  void Step();
  void PeerConnected(NodeId peer);
  void OnAnswer(const Message& message);
  // Whether the message would forbid a founding that waits only for the observers with data.
  bool Disregards(const Message& message) const;
  Instant deadline() const { return ask_at_; }
  std::string Describe() const;  // what the founding waits for; empty if it doesn't wait

 private:
  enum class Answer : uint8_t {
    kNone,
    kEmpty,
    kHeardOfHistory,
    kOtherVoters,
    kRestores,  // it is prepared from a backup, and goes first
    kOtherBackup,
  };
  struct Question {
    Endpoint address;
    uint64_t request_id = 0;
    Answer answer = Answer::kNone;
  };

  bool Runs() const;
  bool OnlyJoins() const;
  bool AwaitsOnlyVoters() const;
  void AskAll();
  bool Decide();
  Answer Judge(NodeId peer, const Standing& standing) const;
  void ChooseFounders();

  CoreState& state_;
  Candidacy& candidacy_;
  Elections& elections_;
  std::map<NodeId, Question> questions_;  // by peer; ids below -1 are bootstrap servers
  Instant ask_at_ = Instant::Infinite();  // infinite while no survey runs
  Instant wait_until_ = Instant::Infinite();
  Instant listen_until_ = Instant::Infinite();
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_FOUNDING_H_
