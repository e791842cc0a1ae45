// File: quorum/health/lag_notes.h
//
// Tells a replica that only lags from one that lacks the state. The fetches of both say "busy", and while Apply is the
// bottleneck every replica lags. So a follower that has caught up once, and lags, tells its leader what it has applied.
// It does so only after progress, so the notes of one that hangs lapse.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_HEALTH_LAG_NOTES_H_
#define QUORATE_QUORUM_HEALTH_LAG_NOTES_H_

#include <map>
#include <vector>

#include "quorum/apply/catch_up.h"
#include "quorum/membership/roll_call.h"
#include "quorum/side_link.h"

namespace quorate::quorum {

class LagNotes {
 public:
  LagNotes(EngineContext& context, SideLink& link, const RollCall& roll_call)
      : context_(context), link_(link), roll_call_(roll_call) {}

  void SendIfDue(const CatchUp& catch_up, Offset applied);
  void Receive(const SideMessage& message);

  // Whether the replica has said lately, and not before `since`, that it has applied the log up to `end`.
  [[nodiscard]] bool HasApplied(const ReplicaKey& replica, Offset end, Instant since) const;
  // The busy followers without a recent note: they load, replay or hang, or run release 0.5.
  [[nodiscard]] std::vector<ReplicaKey> Loading() const;

 private:
  struct Note {
    Offset applied = {};
    Instant at = {};
  };

  EngineContext& context_;
  SideLink& link_;
  const RollCall& roll_call_;
  Note sent_;
  std::map<ReplicaKey, Note> received_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_HEALTH_LAG_NOTES_H_
