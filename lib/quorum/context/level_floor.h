// File: quorum/context/level_floor.h
//
// What members and hosts do about a hold or a peer below kQuorumLevelMin. Any thread may call these functions.
#ifndef QUORATE_QUORUM_CONTEXT_LEVEL_FLOOR_H_
#define QUORATE_QUORUM_CONTEXT_LEVEL_FLOOR_H_

#include <cstdint>

#include "absl/status/status.h"
#include "quorate/log_sink.h"
#include "quorate/types.h"

namespace quorate::quorum {

// Programs for earlier releases hold lower levels, and must still start.
void WarnOfLowHold(int level_max, LogSink* log_sink);
// Fails, and names the upgrade's step, if `peer` has announced less than kQuorumLevelMin.
absl::Status CheckLevelFloor(NodeId peer, int16_t announced);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_LEVEL_FLOOR_H_
