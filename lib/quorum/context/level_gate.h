// File: quorum/context/level_gate.h
//
// Raises the quorum's level (quorate/quorum_level.h), and shuts out the peers that lack it (M-51).
//
// Peers announce the highest level that they know when they connect. The agreed level is a note in the voters record,
// so it survives restarts, snapshots and recoveries. A replica refuses older peers as soon as its log has the note,
// and uses the level only once the note is committed. By then a majority refuses them, so none of them can lead.
//
// A log below kQuorumLevelMin is replayed by its own notes. Its first leader of this release appends that level's note
// before any proposal, and waits for no absent voter, because every peer that isn't refused knows the level. So only
// code that replays a log needs to know the lower levels.
//
// A Node announces quorate.version instead of a level. Its quorum has no level until that version grants one.
//
// All calls but Enable must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_CONTEXT_LEVEL_GATE_H_
#define QUORATE_QUORUM_CONTEXT_LEVEL_GATE_H_

#include <cstdint>
#include <string>

#include "quorum/context/engine_context.h"
#include "quorum/context/peer_links.h"

namespace quorate::quorum {

// The level that quorate.version 13 grants. A higher one needs a version of its own.
inline constexpr int16_t kQuorumLevelOfNodes = 7;

class LevelGate {
 public:
  LevelGate(EngineContext& context, PeerLinks& peers) : context_(context), peers_(peers) {}

  // For members and groups. Call it before the start.
  void Enable();
  // For a Node: the cluster refuses every peer that lacks `level`, so a leader may note it without asking.
  void Grant(int16_t level);
  // Takes the level from the core's log. Fails if this release doesn't know that level.
  absl::Status ReadLog();
  void AfterEvents();
  // The committed level. Check it before the use of a record or message that a level has introduced.
  [[nodiscard]] int16_t level() const { return level_; }
  // Whether a leader's proposals must wait for the note of kQuorumLevelMin. The note needn't be committed, because
  // every log that has a later record has it too.
  [[nodiscard]] bool HoldsRecords() const {
    return is_enabled_ && level_ < kQuorumLevelMin && context_.core->level().latest < kQuorumLevelMin;
  }

 private:
  [[nodiscard]] int16_t Ceiling() const;
  void NoteGrantedLevel();
  void OfferFoundingLevel();
  void Raise(Epoch epoch);

  EngineContext& context_;
  PeerLinks& peers_;

  bool is_enabled_ = false;
  int16_t level_ = 0;
  int16_t granted_ = 0;  // the level that needs no peer's word
  Epoch noted_in_;       // the last epoch in which this leader has asked its core for that level
  bool is_raise_due_ = false;
  std::string logged_wait_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_LEVEL_GATE_H_
