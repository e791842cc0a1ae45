// File: quorum/health.h
//
// Tells operators about trouble that lasts: no leader, a slow disk, a fragile set of voters, a refused replica. It
// decides nothing.
//
// On the strand.
#ifndef QUORATE_QUORUM_HEALTH_H_
#define QUORATE_QUORUM_HEALTH_H_

#include <string>

#include "base/lasting.h"
#include "quorum/engine_context.h"
#include "quorum/peer_links.h"

namespace quorate::quorum {

class Health {
 public:
  Health(EngineContext& context, PeerLinks& peers) : context_(context), peers_(peers) {}

  // Why nobody leads, in words: "no leader is known: …".
  [[nodiscard]] std::string NoLeaderText() const;
  // `before`: as the sink was last told.
  void WatchLeaderless(const Leadership& before);
  void WatchDisk();
  void LogRefusedLife(const raft::RefusedLife& life);
  // The engine's own line about the leadership says that the trouble is over.
  void LeaderIsKnown();
  void AfterEvents();

 private:
  [[nodiscard]] std::string DiskText() const;
  void WatchVoters();

  EngineContext& context_;
  PeerLinks& peers_;

  size_t voters_told_ = 0;  // how many there are, as the log was told
  LastingCondition leaderless_;
  LastingCondition slow_disk_;
  LastingCondition refused_lives_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_HEALTH_H_
