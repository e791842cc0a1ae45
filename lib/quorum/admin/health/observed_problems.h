// File: quorum/admin/health/observed_problems.h
//
// The problems that follow from a member's present state. They join those that components raise (base/problem_list.h).
//
// The function must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_ADMIN_HEALTH_OBSERVED_PROBLEMS_H_
#define QUORATE_QUORUM_ADMIN_HEALTH_OBSERVED_PROBLEMS_H_

#include <vector>

#include "quorate/health.h"
#include "quorum/admin/membership/roll_call.h"
#include "quorum/context/peer_links.h"
#include "quorum/flow/lag.h"
#include "quorum/snapshot_schedule.h"
#include "quorum/state/apply/catch_up.h"
#include "quorum/state/state_context.h"

namespace quorate::quorum {

struct ObservedMember {
  const StateContext& context;
  const QuorumDescription& quorum;  // its `not_ready` has only the core's reason
  const PeerLinks& peers;
  const CatchUp& catch_up;
  const RollCall& roll_call;
  const Lag& lag;
  const SnapshotSchedule& snapshots;
  bool is_state_outside_log = false;
  bool is_refusing_writes = false;
};

std::vector<HealthProblem> ObserveProblems(const ObservedMember& member);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_HEALTH_OBSERVED_PROBLEMS_H_
