#include "multiraft/groups/group_moves.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorum/admin/membership/voter_plan.h"
#include "quorum/engine.h"

namespace quorate::multiraft {
namespace {

constexpr size_t kMovesMax = 1024;
constexpr absl::Duration kGoneNoticeMax = absl::Milliseconds(500);
constexpr absl::Duration kMovePauseMin = absl::Milliseconds(5);
constexpr absl::Duration kMovePauseMax = absl::Milliseconds(250);
constexpr absl::Duration kMoveAnswerLife = absl::Milliseconds(500);  // more than a pause

const ReplicaStatus* NewestOn(NodeId host, const std::vector<ReplicaStatus>& replicas) {
  const ReplicaStatus* newest = nullptr;
  for (const ReplicaStatus& replica : replicas) {
    if (replica.key.id == host && (newest == nullptr || replica.last_fetch > newest->last_fetch)) newest = &replica;
  }
  return newest;
}

absl::Status NotLedHere(const QuorumDescription& group, Outcome outcome) {
  StatusDetail detail{.reason = group.leader == kNoNode ? Reason::kNoLeader : Reason::kNotLeader, .outcome = outcome};
  if (group.leader != kNoNode) detail.leader = LeaderHint{group.leader, group.epoch, group.leader_endpoint};
  return MakeError(detail,
                   absl::StrCat("host ", group.self.id.value(), " doesn't lead the group; ",
                                group.leader == kNoNode ? "no leader is known"
                                                        : absl::StrCat("host ", group.leader.value(), " does")));
}

}  // namespace

void GroupMoves::Begin(Move move) {
  absl::Status refusal;
  if (move.timeout <= absl::ZeroDuration() || move.timeout == absl::InfiniteDuration()) {
    refusal = MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a move's timeout must be positive and finite");
  } else if (move.from == move.to || move.from < kNoNode || move.to < kNoNode) {
    refusal = MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                        "a move needs two different hosts, or one and kNoNode");
  } else if (moves_.size() >= kMovesMax) {
    refusal = MakeError(Reason::kOverloaded, Outcome::kNotApplied, absl::StrCat(kMovesMax, " moves are under way"));
  }
  if (!refusal.ok()) return std::move(move.done)(refusal);
  move.began = clock_->Now();
  ports_.moving.insert(move.group);
  moves_.emplace(++last_id_, std::move(move));
  Step(last_id_);
}

void GroupMoves::OnApplied(const TransportIdentity& replica, Offset end) {
  for (auto& [id, move] : moves_) {
    if (move.group == replica.cluster_id) move.answers[replica.self.id] = {replica.self, end, clock_->Now()};
  }
}

// A replica acknowledges what it has stored, and its state machine may still fail to load that.
bool GroupMoves::Serves(const Move& move, const QuorumDescription& group, const ReplicaStatus& replica) const {
  const NodeId host = replica.key.id;
  if (host == group.self.id) return group.applied_end >= move.goal;
  if (ports_.links->SessionWith(host) == HostLinks::kDown || std::ranges::count(move.behind, replica.key) > 0)
    return false;
  const auto found = move.answers.find(host);
  if (found == move.answers.end()) return false;
  const Answer& answer = found->second;
  return replica.key.Matches(answer.replica) && !answer.replica.directory.is_zero() &&
         answer.applied_end >= move.goal && clock_->Now() - answer.at <= kMoveAnswerLife;
}

absl::StatusOr<std::optional<VoterChange>> GroupMoves::NextChange(const Move& move,
                                                                  const QuorumDescription& group) const {
  const auto waits = [](Reason reason, const auto&... parts) {
    return MakeError(reason, Outcome::kNotApplied, absl::StrCat(parts...));
  };
  if (group.committed_voters.has_value()) return waits(Reason::kChangePending, "a voter change isn't committed yet");
  quorum::VoterPlan plan{.leader = group.self.id};
  std::optional<Endpoint> address;
  if (move.to != kNoNode) {
    plan.wanted = plan.newcomers = {move.to};
    // A replica that was deleted is still listed, so only a fetch since the move began counts.
    const absl::Time began = clock_->WallNow() - (clock_->Now() - move.began) - absl::Milliseconds(1);
    const ReplicaStatus* const voter = NewestOn(move.to, group.voters);
    const ReplicaStatus* const observer = NewestOn(move.to, group.observers);
    // A sleeping voter seems to fetch until its host's word arrives that it is gone.
    const absl::Time proven_from = move.has_changed ? began : began + kGoneNoticeMax;
    if (voter == nullptr || voter->last_fetch < proven_from) {
      address = ports_.links->AddressOf(move.to);
      if (!address.has_value()) return waits(Reason::kUnreachable, "host ", move.to.value(), " has never connected");
      if (observer == nullptr || observer->last_fetch < began) {
        return waits(Reason::kNotCaughtUp, "host ", move.to.value(),
                     " doesn't fetch the group; does it run a release that knows the group's level, open and delete "
                     "groups as WatchGroups says, and have no replica or tombstone of another history or a higher "
                     "generation?");
      }
      plan.candidates = {{observer->key, Serves(move, group, *observer)}};
    }
  }
  for (const ReplicaStatus& voter : group.voters) {
    const bool is_gone = voter.key.id == move.to && !plan.candidates.empty();
    plan.voters.push_back({voter.key, !is_gone && Serves(move, group, voter)});
    if (voter.key.id != move.from && voter.key.id != move.to) plan.wanted.push_back(voter.key.id);
  }
  absl::StatusOr<std::optional<VoterChange>> next = quorum::NextVoterChange(plan);
  if (next.ok() && next->has_value() && (*next)->kind == VoterChange::Kind::kAdd) {
    (*next)->voter.endpoints = {*address};
    // An automatic change is refused for a replica that was removed, which its host is about to delete.
    (*next)->automatic = true;
  }
  return next;
}

void GroupMoves::Step(uint64_t id) {
  Move& move = moves_.at(id);
  const Outcome outcome = move.has_changed ? Outcome::kUnknown : Outcome::kNotApplied;
  const absl::Duration left = (move.began + move.timeout) - clock_->Now();
  if (left <= absl::ZeroDuration()) {
    return Finish(id, MakeError(Reason::kDeadlineExceeded, outcome,
                                absl::StrCat("the move isn't complete: ", move.obstacle.message())));
  }
  const std::shared_ptr<GroupPort> port = ports_.Find(move.group);
  const std::optional<QuorumDescription> group = port != nullptr ? port->Describe() : std::nullopt;
  if (!group.has_value()) return Finish(id, MakeError(Reason::kNoLeader, outcome, "the group isn't open on this host"));
  if (group->role != ReplicaRole::kLeader) return Finish(id, NotLedHere(*group, outcome));
  // A new leader's high watermark can be far too low, so the goal follows it until the leader is ready.
  if (!move.is_goal_fixed) move.goal = group->high_watermark;
  move.is_goal_fixed |= group->not_ready.empty();
  port->WithEngine([&](quorum::Engine& engine) {
    engine.RunOnStrandAndWait([&] {
      if (move.to != kNoNode) engine.lag().ExpectNewcomer(move.to);
      move.behind = engine.lag().Behind();
    });
  });

  const absl::StatusOr<std::optional<VoterChange>> change = NextChange(move, *group);
  if (change.ok() && !change->has_value()) return Finish(id, absl::OkStatus());
  if (move.to != kNoNode) port->Invite(move.to);
  if (!change.ok()) {
    // A replica answers an invitation with what it has applied.
    for (const ReplicaStatus& voter : group->voters) {
      const NodeId host = voter.key.id;
      const bool stays = host != move.from && host != move.to && host != group->self.id;
      if (stays && ReasonOf(change.status()) == Reason::kUnsafeChange && port->Hears(voter.key)) port->Invite(host);
    }
    return Retry(id, change.status());
  }
  move.has_target = move.to == kNoNode || NewestOn(move.to, group->voters) != nullptr;
  bool is_asked = false;
  port->WithEngine([&](quorum::Engine& engine) {
    is_asked = true;
    engine.ChangeVoters(**change, {.timeout = left}, [this, id, change = **change](const absl::Status& result) {
      executor_->Post([this, id, change, result] { OnChanged(id, change, result); });
    });
  });
  if (!is_asked) Retry(id, absl::OkStatus());
}

void GroupMoves::OnChanged(uint64_t id, const VoterChange& change, const absl::Status& result) {
  Move& move = moves_.at(id);
  move.has_changed |= result.ok() || OutcomeOf(result) == Outcome::kUnknown;
  if (result.ok()) move.answers.clear();
  const bool has_left = change.kind == VoterChange::Kind::kRemove && change.voter.key.id == move.from;
  // M-180: a full host can't read the removal, which lies behind records that it has no room for.
  if (const std::shared_ptr<GroupPort> port = ports_.Find(move.group); port != nullptr && result.ok() && has_left) {
    port->TellRemoved(change.voter.key);
  }
  // A leader that has removed itself can't look again.
  if (result.ok()) return has_left && move.has_target ? Finish(id, result) : Step(id);
  if (ReasonOf(result) == Reason::kInvalidArgument) return Finish(id, result);
  // The last attempt gets only the rest of the time, which may be too short to meet the obstacle again.
  Retry(id, ReasonOf(result) == Reason::kDeadlineExceeded && !move.obstacle.ok() ? move.obstacle : result);
}

void GroupMoves::Retry(uint64_t id, absl::Status obstacle) {
  Move& move = moves_.at(id);
  move.obstacle = std::move(obstacle);
  const Instant now = clock_->Now();
  const Instant next = now + std::clamp((now - move.began) / 4, kMovePauseMin, kMovePauseMax);
  executor_->PostAt(std::min(next, move.began + move.timeout), [this, id] { Step(id); });
}

void GroupMoves::Finish(uint64_t id, absl::Status result) {
  ports_.moving.erase(ports_.moving.find(moves_.at(id).group));
  std::move(moves_.extract(id).mapped().done)(std::move(result));
}

void GroupMoves::FailAll(const absl::Status& cause) {
  while (!moves_.empty()) Finish(moves_.begin()->first, cause);
}

}  // namespace quorate::multiraft
