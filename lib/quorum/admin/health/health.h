// File: quorum/admin/health/health.h
//
// Warns operators in the log about problems that persist. Examples are a missing leader, a slow disk, a quorum of only
// two voters, and a replica that the leader refuses to serve. This class only logs, and never changes the node's
// behavior.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_ADMIN_HEALTH_HEALTH_H_
#define QUORATE_QUORUM_ADMIN_HEALTH_HEALTH_H_

#include <string>

#include "base/lasting_condition.h"
#include "quorum/context/engine_context.h"
#include "quorum/context/peer_links.h"
#include "quorum/flow/slow_leader.h"

namespace quorate::quorum {

class Health {
 public:
  Health(EngineContext& context, PeerLinks& peers) : context_(context), peers_(peers) {}

  // Logs that no leader is known. `before` holds the previous epoch and its leader, if there was one.
  void WatchLeaderless(const Leadership& before);
  void WatchDisk();
  void LogRefusedLife(const raft::RefusedLife& life);
  void LogSlowLeader(SlowPart part);
  void LogHistory(const raft::HistoryStatus& status);
  // Ends the repeated "no leader" warnings. This method logs nothing, because the engine logs the new leader itself.
  void LeaderIsKnown();
  void AfterEvents();

 private:
  void WatchVoters();

  EngineContext& context_;
  PeerLinks& peers_;

  size_t voters_logged_ = 0;  // the number of voters when WatchVoters last ran
  LastingCondition leaderless_;
  Instant warn_of_start_at_ = Instant::Infinite();  // set until the first leader is known, or the warning is out
  LastingCondition slow_disk_;
  LastingCondition refused_incarnations_;
  raft::HistoryStatus history_logged_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_HEALTH_HEALTH_H_
