// File: quorum/admin/membership/wanted_voters.h
//
// QuorumNode::SetVoters. Any member passes the call to the leader, which moves the voter set to a wanted list, by the
// core's single changes (voter_plan.h). Each step follows from the present set alone, so the next leader continues when
// the caller repeats the call.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_ADMIN_MEMBERSHIP_WANTED_VOTERS_H_
#define QUORATE_QUORUM_ADMIN_MEMBERSHIP_WANTED_VOTERS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quorum/admin/membership/voter_plan.h"
#include "quorum/flow/lag.h"
#include "quorum/writes/early_calls.h"
#include "quorum/writes/leader_calls.h"

namespace quorate::quorum {

// The request of CallKind::kSetVoters. Fails if `voters` is no valid voter set.
absl::StatusOr<std::string> EncodeSetVotersCall(std::vector<Voter> voters, bool dry_run);

// Completes the key of a voter to remove that was named by its id alone.
absl::StatusOr<ReplicaKey> FindVoterToRemove(const raft::EngineCore& core, NodeId id);

class WantedVoters {
 public:
  WantedVoters(EngineContext& context, EarlyCalls& early, Calls& calls, Lag& lag, LeaderCaller& caller)
      : context_(context), early_(early), calls_(calls), lag_(lag), caller_(caller) {}

  // Call it before the start.
  void Listen(LeaderCallServer& server);
  void SetVoters(std::vector<Voter> voters, VoterChangeOptions options, CallDone done);
  // Accepts a key without a directory.
  void RemoveVoter(ReplicaKey key, VoterChangeOptions options, CallDone done);
  // Reports initial voters that SetVoters has outdated.
  void OnTime(Instant now);

 private:
  struct Move {
    std::shared_ptr<const std::vector<Voter>> wanted;
    bool dry_run;
    Epoch epoch;
    Instant deadline;
    LeaderCallServer::Reply reply;
    bool has_begun = false;   // it may have changed the log
    Instant changed_at = {};  // only a later fetch shows that a replica answers now
    Offset goal = kNoOffset;  // what was committed when the move began
    std::vector<NodeId> newcomers = {};
    std::map<ReplicaKey, Instant> keeps_up_since = {};
    Voter changing = {};
    absl::Status obstacle = {};  // why the last change failed
  };

  void Serve(absl::string_view request, absl::Duration timeout, LeaderCallServer::Reply reply);
  void Step(Move move);
  // Takes the next step after a pause, unless `last` ends the move.
  void Continue(Move move, absl::Status last);
  [[nodiscard]] absl::Status CheckLeads(Epoch epoch) const;
  [[nodiscard]] absl::StatusOr<std::vector<Voter>> FindNewcomers(const std::vector<Voter>& wanted) const;
  absl::StatusOr<std::optional<VoterChange>> NextChange(Move& move, const std::vector<Voter>& newcomers) const;
  bool Serves(Move& move, const ReplicaKey& key) const;
  [[nodiscard]] std::optional<ReplicaKey> FindFetching(const ReplicaKey& key) const;

  EngineContext& context_;
  EarlyCalls& early_;
  Calls& calls_;
  Lag& lag_;
  LeaderCaller& caller_;
  std::weak_ptr<const std::vector<Voter>> wanted_;  // of the moves under way
  Instant next_report_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_MEMBERSHIP_WANTED_VOTERS_H_
