#include "raft/transfer.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"

namespace quorate::raft {

std::vector<ReplicaKey> RankSuccessors(std::vector<Successor> successors, Handover handover, Offset committed) {
  const auto chosen = std::count_if(successors.begin(), successors.end(), [](const Successor& s) { return s.chosen; });
  QUORATE_INVARIANT(chosen <= 1, "chosen=", chosen);
  std::erase_if(successors, [](const Successor& successor) { return successor.priority == kPriorityNever; });
  // The part of a successor's log that counts in the ranking, ahead of its priority.
  const auto log = [&](const Successor& successor) {
    switch (handover) {
      case Handover::kAtOnce:
        return successor.durable_end;
      case Handover::kOnceCommitted:
        return successor.durable_end >= committed ? committed : kNoOffset;
      case Handover::kOnceCaughtUp:
        break;
    }
    return kNoOffset;
  };
  const bool one_is_ready =
      std::any_of(successors.begin(), successors.end(), [](const Successor& s) { return !s.busy && s.sent_all; });
  const bool one_is_older = std::any_of(successors.begin(), successors.end(),
                                        [](const Successor& s) { return !s.joined_busy && s.sent_all; });
  const auto rank = [&](const Successor& successor) {
    const bool yields = (successor.busy && one_is_ready) || (successor.joined_busy && one_is_older);
    return std::tuple(successor.chosen, !yields, log(successor), !successor.busy, successor.priority,
                      successor.durable_end);
  };
  std::stable_sort(successors.begin(), successors.end(),
                   [&](const Successor& a, const Successor& b) { return rank(a) > rank(b); });
  std::vector<ReplicaKey> keys;
  for (const Successor& successor : successors) keys.push_back(successor.key);
  return keys;
}

void Transfers::TransferLeadership(uint64_t id, std::optional<NodeId> to, Instant deadline) {
  const auto answer = [&](absl::Status status) { state_.effects.transfers.push_back({id, std::move(status)}); };
  const auto refuse = [&](Reason reason, absl::string_view why) {
    answer(MakeError(reason, Outcome::kNotApplied, why));
  };
  const Leader* const role = state_.As<Leader>();
  if (role == nullptr) return answer(state_.NotLeaderError());
  if (transfer_.has_value()) return refuse(Reason::kChangePending, "another transfer of leadership is under way");
  if (to == state_.config.self.id) return answer(absl::OkStatus());
  const absl::StatusOr<ReplicaKey> target = to.has_value() ? NamedSuccessor(*role, *to) : BestSuccessor(*role);
  if (!target.ok()) return answer(target.status());
  if (deadline <= state_.now)
    return refuse(Reason::kDeadlineExceeded, "the deadline of the transfer had passed when it arrived");
  BeginTransfer(id, *target, to.has_value(), deadline);
}

void Transfers::BeginTransfer(std::optional<uint64_t> id, const ReplicaKey& target, bool named, Instant deadline) {
  transfer_ = RunningTransfer{
      .id = id,
      .target = target,
      .named = named,
      .deadline = deadline,
      .epoch = state_.epoch,
      .catch_up = CatchUp(state_.now, state_.log.end_offset(), state_.timing.CatchUpRound(), state_.timing.Fetch()),
      .stands_still_until = Instant::Infinite()};
}

absl::StatusOr<ReplicaKey> Transfers::NamedSuccessor(const Leader& role, NodeId id) const {
  const Voter* voter = state_.voters_in_force().FindById(id);
  if (voter == nullptr) {
    return MakeError(Reason::kVoterNotFound, Outcome::kNotApplied,
                     absl::StrCat("node ", id.value(), " is no voter; only a voter can lead"));
  }
  const Progress* replica = role.replicas.Find(voter->key);
  if (replica != nullptr && replica->priority == kPriorityNever) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("node ", id.value(), " doesn't lead: its priority is 0, or its state machine is ",
                                  "stuck, so that it has none at present"));
  }
  if (!state_.FetchedLately(role, voter->key)) {
    return MakeError(Reason::kNotCaughtUp, Outcome::kNotApplied,
                     absl::StrCat("node ", id.value(), " doesn't fetch from this leader at present"));
  }
  return voter->key;
}

absl::StatusOr<ReplicaKey> Transfers::BestSuccessor(const Leader& role) const {
  const std::vector<ReplicaKey> ranked =
      RankSuccessors(Successors(role, /*only_fetching=*/true), Handover::kOnceCaughtUp, state_.high_watermark);
  if (!ranked.empty()) return ranked.front();
  return MakeError(Reason::kNotCaughtUp, Outcome::kNotApplied, "no other voter that may lead fetches from this leader");
}

bool Transfers::transferring() const {
  return transfer_.has_value() && transfer_->stands_still && !transfer_->handed_over && state_.As<Leader>() != nullptr;
}

void Transfers::StepTransfer() {
  if (!transfer_.has_value()) return;
  if (transfer_->handed_over) return StepHandedOver();
  const Leader* const role = state_.As<Leader>();
  if (role == nullptr) {
    return EndTransfer(MakeError(
        Reason::kLeadershipLost, Outcome::kNotApplied,
        absl::StrCat("leadership of epoch ", transfer_->epoch.value(), " was lost before it could be handed over")));
  }
  ReplaceBusyTarget(*role);
  const ReplicaKey target = transfer_->target;
  const auto give_up = [&](Reason reason, absl::string_view why) {
    EndTransfer(MakeError(
        reason, Outcome::kNotApplied,
        absl::StrCat("node ", target.id.value(), " ", why, "; node ", state_.config.self.id.value(), " leads on")));
  };
  const Progress* const known = role->replicas.Find(target);
  const bool awaits_apply = !transfer_->stands_still && known != nullptr && AwaitsApply(*known);
  if (state_.now >= transfer_->deadline) {
    return give_up(Reason::kDeadlineExceeded,
                   awaits_apply ? "didn't apply its log before the deadline" : "didn't catch up before the deadline");
  }
  if (!state_.voters_in_force().Contains(target)) return give_up(Reason::kVoterNotFound, "is no voter any more");
  if (!state_.FetchedLately(*role, target)) return give_up(Reason::kNotCaughtUp, "stopped fetching");
  if (awaits_apply) return;
  const Progress& replica = *known;
  if (!transfer_->stands_still) {
    const CatchUp::State state =
        transfer_->catch_up.Step(state_.now, state_.log.end_offset(), replica.durable_end(), replica.last_fetch);
    if (state == CatchUp::State::kTooSlow) return give_up(Reason::kNotCaughtUp, "falls behind what is written");
    if (state != CatchUp::State::kDone && replica.durable_end() < state_.high_watermark) return;
    transfer_->stands_still = true;
    transfer_->stands_still_until = state_.now + state_.timing.HandOver();
  }
  // Durable, not only received: what the successor loses in a crash, it can't lead with (M-13).
  if (replica.durable_end() < state_.log.end_offset()) {
    if (state_.now >= transfer_->stands_still_until) give_up(Reason::kNotCaughtUp, "doesn't store the last records");
    return;
  }
  transfer_->handed_over = true;
  roles_.BecomeResigned(*role, /*requested=*/true);
}

bool Transfers::AwaitsApply(const Progress& successor) const {
  return successor.busy && !candidacy_.IsBusy() && !candidacy_.apply_stalled();
}

// A target that catches up by a snapshot becomes busy only when it has received it.
void Transfers::ReplaceBusyTarget(const Leader& role) {
  const Progress* const replica = role.replicas.Find(transfer_->target);
  if (transfer_->named || transfer_->stands_still || replica == nullptr || !replica->busy) return;
  const absl::StatusOr<ReplicaKey> best = BestSuccessor(role);
  if (!best.ok() || role.replicas.Find(*best)->busy) return;
  BeginTransfer(transfer_->id, *best, /*named=*/false, transfer_->deadline);
}

void Transfers::StepHandedOver() {
  const bool follows =
      state_.As<Follower>() != nullptr && state_.epoch > transfer_->epoch && state_.leader.id() != kNoNode;
  if (follows && (!transfer_->named || state_.leader.id() == transfer_->target.id))
    return EndTransfer(absl::OkStatus());
  if (follows || state_.As<Leader>() != nullptr) {
    return EndTransfer(MakeError(Reason::kLeadershipLost, Outcome::kUnknown,
                                 absl::StrCat("node ", state_.leader.id().value(), " was elected in epoch ",
                                              state_.epoch.value(), " and not node ", transfer_->target.id.value())));
  }
  if (state_.now >= transfer_->deadline) {
    EndTransfer(
        MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                  absl::StrCat("leadership of epoch ", transfer_->epoch.value(), " was handed to node ",
                               transfer_->target.id.value(), ", but no new leader was seen before the deadline")));
  }
}

void Transfers::EndTransfer(absl::Status status) {
  if (transfer_->id.has_value()) {
    state_.effects.transfers.push_back({*transfer_->id, std::move(status)});
  } else if (Leader* role = state_.As<Leader>()) {
    role->relief_at =
        state_.now + state_.timing.Relief();  // it held up the log for a moment, which it mustn't at once again
  }
  transfer_.reset();
}

Instant Transfers::TransferDeadline() const {
  if (!transfer_.has_value()) return Instant::Infinite();
  const Leader* const role = state_.As<Leader>();
  if (transfer_->handed_over || role == nullptr) return transfer_->deadline;
  // A target that goes silent is noticed without waiting for the caller's deadline.
  const Progress* replica = role->replicas.Find(transfer_->target);
  if (replica == nullptr || !replica->last_fetch.has_value()) return state_.now;
  return std::min({transfer_->deadline, transfer_->stands_still_until, *replica->last_fetch + state_.timing.Fetch()});
}

void Transfers::SeekRelief(Leader& role) {
  // A stuck state machine is left to the driver, which first waits to hear whether the others are stuck too.
  const bool willing = candidacy_.Priority() != kPriorityNever || candidacy_.apply_stalled();
  // Only records of earlier epochs count. Otherwise an application that is slow to take up each new leadership could
  // pass it around for ever.
  if (willing && !candidacy_.backlog().Lacks(role.epoch_start)) {
    role.relief_at = Instant::Infinite();
    return;
  }
  role.relief_at = state_.now + state_.timing.Resend();
  if (transfer_.has_value()) return;  // somebody asked for one
  const std::vector<ReplicaKey> targets =
      RankSuccessors(Successors(role, /*only_fetching=*/true), Handover::kOnceCommitted, state_.high_watermark);
  if (targets.empty()) return;
  const Progress& best = *role.replicas.Find(targets.front());
  if (AwaitsApply(best)) return;
  if (willing && (!candidacy_.IsFarBehind() || best.busy || best.durable_end() < state_.high_watermark)) return;
  BeginTransfer(/*id=*/std::nullopt, targets.front(), /*named=*/false, state_.now + state_.timing.PeerChange());
}

bool Transfers::HandOver(const Leader& role, absl::Span<const ReplicaKey> voters) {
  if (transfer_.has_value()) return false;
  const std::vector<ReplicaKey> ranked =
      RankSuccessors(Successors(role, /*only_fetching=*/true), Handover::kOnceCommitted, state_.high_watermark);
  const auto target = std::ranges::find_first_of(ranked, voters);
  if (target == ranked.end()) return false;
  BeginTransfer(/*id=*/std::nullopt, *target, /*named=*/true, state_.now + 2 * state_.timing.Relief());
  return true;
}

std::vector<Successor> Transfers::Successors(const Leader& role, bool only_fetching) const {
  std::vector<Successor> successors;
  for (const ReplicaKey& key : state_.OtherVoters()) {
    if (only_fetching && !state_.FetchedLately(role, key)) continue;
    Successor& successor = successors.emplace_back(Successor{.key = key});
    successor.chosen = transfer_.has_value() && transfer_->target == key;
    const Progress* replica = role.replicas.Find(key);
    if (replica == nullptr) continue;
    successor.priority = replica->priority;
    successor.durable_end = replica->durable_end();
    successor.busy = replica->busy;
    successor.joined_busy = replica->joined_busy;
    successor.sent_all =
        replica->open() && replica->send_position() >= state_.log.end_offset() && state_.FetchedLately(role, key);
    // A shutdown doesn't wait for a busy target as the transfer does.
    if (successor.chosen && successor.busy && !transfer_->handed_over) successor.chosen = false;
  }
  return successors;
}

void Transfers::FailTransfer(Reason reason, absl::string_view why) {
  if (transfer_.has_value()) EndTransfer(MakeError(reason, Outcome::kUnknown, why));
}

}  // namespace quorate::raft
