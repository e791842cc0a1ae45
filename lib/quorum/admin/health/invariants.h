// File: quorum/admin/health/invariants.h
//
// What must hold between the engine's parts after each Flush. Each part checks its own steps, and these catch two parts
// that disagree. A broken one halts the member, with the values in its fault (base/invariant.h).
//
// The check runs after every event, so it only compares numbers that the parts keep anyway.
#ifndef QUORATE_QUORUM_ADMIN_HEALTH_INVARIANTS_H_
#define QUORATE_QUORUM_ADMIN_HEALTH_INVARIANTS_H_

#include <cstddef>

#include "quorate/types.h"

namespace quorate::quorum {

struct EngineOffsets {
  Offset log_start = {};
  Offset applied = {};
  Offset handed_out = {};  // to the sink
  Offset committed = {};
  Offset durable = {};
  Offset log_end = {};
};

// A queue's running sum. One that drifts would make the queue look full for ever, or hide it from its limit.
struct QueueSum {
  bool is_empty = true;
  size_t sum = 0;
};

struct EngineQueues {
  QueueSum queued_records = {};  // of the proposals that aren't appended yet
  QueueSum queued_bytes = {};    // likewise
  QueueSum pending_bytes = {};   // of those, and of the appended ones that the sink hasn't got yet
  QueueSum write_bytes = {};     // of this member's open writes
  QueueSum unsynced_bytes = {};  // of the appends in flight
  QueueSum applying_bytes = {};  // of the chunks at the sink
};

void CheckOffsets(const EngineOffsets& offsets);
void CheckQueues(const EngineQueues& queues);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_HEALTH_INVARIANTS_H_
