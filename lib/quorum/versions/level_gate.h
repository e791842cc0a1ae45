// File: quorum/versions/level_gate.h
//
// Raises the quorum's level (quorate/quorum_level.h), and shuts out the peers that lack it (M-51).
//
// Peers announce the highest level that they know when they connect. The agreed level is a note in the voters record,
// so it survives restarts, snapshots and recoveries. A replica refuses older peers as soon as its log has the note,
// and uses the level only once the note is committed. By then a majority refuses them, so none of them can lead.
//
// All calls but Enable must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_VERSIONS_LEVEL_GATE_H_
#define QUORATE_QUORUM_VERSIONS_LEVEL_GATE_H_

#include <cstdint>
#include <string>

#include "quorum/engine_context.h"
#include "quorum/peer_links.h"

namespace quorate::quorum {

class LevelGate {
 public:
  LevelGate(EngineContext& context, PeerLinks& peers) : context_(context), peers_(peers) {}

  // Call it before the start. A Node doesn't, because it announces quorate.version in the same field.
  void Enable();
  // Takes the level from the core's log. Fails if this release doesn't know that level.
  absl::Status ReadLog();
  void AfterEvents();
  // Check it before the use of a record or message that a level has introduced. 0 unless the gate is enabled.
  [[nodiscard]] int16_t level() const { return level_; }

 private:
  [[nodiscard]] int16_t Ceiling() const;
  void OfferFoundingLevel();
  void Raise(Epoch epoch);

  EngineContext& context_;
  PeerLinks& peers_;

  int16_t level_ = 0;
  bool is_raise_due_ = false;
  std::string logged_wait_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_VERSIONS_LEVEL_GATE_H_
