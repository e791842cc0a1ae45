// The service's rules: sessions that expire, locks and counters. They know neither threads nor clocks, so every member
// computes the same state from the same records.
#ifndef QUORATE_EXAMPLES_COORDINATION_STATE_H_
#define QUORATE_EXAMPLES_COORDINATION_STATE_H_

#include <cstdint>
#include <string>
#include <utility>
#include <variant>

#include "feed.h"
#include "position.h"
#include "quorate/persistent_map.h"
#include "stored.pb.h"

namespace coordination {

// A copy costs O(1), and any thread may scan it while the original changes.
class State {
 public:
  // `position` and `time_ms` are the record's.
  Result Apply(const Record& record, const Position& position, int64_t time_ms);
  // Adds a session, or replaces it.
  void Put(Session session);

  Position last_applied;
  quorate::PersistentMap<Position, Session> sessions;
  quorate::PersistentMap<std::pair<int64_t, Position>, std::monostate> deadlines;  // of `sessions`, earliest first
  quorate::PersistentMap<std::string, Lock> locks;
  quorate::PersistentMap<std::string, Counter> counters;
  Feed feed;

 private:
  // `change` has the record's position and time, and collects its events.
  Result Execute(const Command& command, Change& change);
  void Open(uint32_t lifetime_ms, Change& change);
  Result::Outcome Renew(const Position& id, const Change& change);
  Result::Outcome Close(const Position& id, Change& change);
  Result::Outcome Acquire(const Command::LockOfSession& wanted, Change& change);
  Result::Outcome Release(const Command::LockOfSession& held, Change& change);
  int64_t Increment(const std::string& name, Change& change);
  void RenewAllSessions(Change& change);
  void ExpireSessions(Change& change);
  void End(const Position& id, Change& change);
};

}  // namespace coordination

#endif  // QUORATE_EXAMPLES_COORDINATION_STATE_H_
