// File: multiraft/groups/group_moves.h
//
// Moves replicas between hosts (QuorumHost::MoveGroup). A move stores nothing. Each step looks at the group's voters
// and observers, and takes the planner's next change, so a move that was interrupted can simply be repeated.
//
// Use it on its executor.
#ifndef QUORATE_MULTIRAFT_GROUPS_GROUP_MOVES_H_
#define QUORATE_MULTIRAFT_GROUPS_GROUP_MOVES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "multiraft/groups/group_port.h"
#include "quorate/quorum_node.h"

namespace quorate::multiraft {

class GroupMoves {
 public:
  // What a host has last said of its replica.
  struct Answer {
    ReplicaKey replica;
    Offset applied_end;
    Instant at;
  };
  struct Move {
    ClusterId group;
    NodeId from = kNoNode;
    NodeId to = kNoNode;
    absl::Duration timeout;
    absl::AnyInvocable<void(absl::Status) &&> done;  // must not block
    Instant began = {};
    absl::Status obstacle = {};  // why the last step got no further
    bool has_changed = false;    // a voter change may have reached the log
    Offset goal = {};            // a replica counts once it has applied the log up to here
    bool is_goal_fixed = false;
    bool has_target = false;                // `to` voted before the last change
    std::map<NodeId, Answer> answers = {};  // since the last change
    std::vector<ReplicaKey> behind = {};    // at this step
  };

  // `executor` drops tasks once it has stopped.
  GroupMoves(Ports* ports, Executor* executor, Clock* clock) : ports_(*ports), executor_(executor), clock_(clock) {}

  void Begin(Move move);
  void OnApplied(const TransportIdentity& replica, Offset end);
  // Call it after the executor has stopped.
  void FailAll(const absl::Status& cause);

 private:
  void Step(uint64_t id);
  // The voter change that is due. An error: there is none at present. nullopt: the move is complete.
  absl::StatusOr<std::optional<VoterChange>> NextChange(const Move& move, const QuorumDescription& group) const;
  [[nodiscard]] bool Serves(const Move& move, const QuorumDescription& group, const ReplicaStatus& replica) const;
  void OnChanged(uint64_t id, const VoterChange& change, const absl::Status& result);
  void Retry(uint64_t id, absl::Status obstacle);
  void Finish(uint64_t id, absl::Status result);

  Ports& ports_;
  Executor* const executor_;
  Clock* const clock_;
  std::map<uint64_t, Move> moves_;
  uint64_t last_id_ = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_GROUPS_GROUP_MOVES_H_
