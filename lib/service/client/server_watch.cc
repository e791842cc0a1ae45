#include "service/client/server_watch.h"

#include <algorithm>

#include "base/voter_check.h"

namespace quorate::service {

void ServerWatch::OnResult(bool succeeded, std::optional<Epoch> epoch) {
  has_served_ |= succeeded;
  if (epoch.has_value()) epoch_ = epoch;
  epoch_before_silence_.reset();
  silent_since_.reset();
  doubted_since_.reset();
}

ServerWatch::Verdict ServerWatch::Judge(Instant now, const LeaderPoll& poll, absl::Span<const Endpoint> members) {
  Verdict verdict;
  if (!silent_since_.has_value()) silent_since_ = now;
  const absl::Duration silence = now - *silent_since_;
  if (silence < kSilenceBeforePoll) return verdict;

  std::optional<LeaderPoll::Report> newest;
  for (const Endpoint& member : members) {
    if (SameAddress(member, server_)) continue;
    // The questions get rarer, so that they add little to the load of a quorum that is merely overloaded.
    verdict.poll_interval = std::min(silence / 8, kLifeSignInterval);
    std::optional<LeaderPoll::Report> report = poll.ReportOf(member, *silent_since_);
    if (!report.has_value() || report->leader.id == kNoNode) continue;
    if (!newest.has_value() || report->leader.epoch > newest->leader.epoch) newest = std::move(report);
  }
  if (!newest.has_value()) return verdict;

  // Without an epoch, a different address proves no election: the client may know the leader by another name.
  if (!epoch_.has_value()) epoch_ = newest->leader.epoch;
  if (!epoch_before_silence_.has_value()) epoch_before_silence_ = epoch_;
  // A server that knows of the election ends its calls itself, and can tell their outcomes.
  const std::optional<LeaderPoll::Report> own = poll.ReportOf(server_, *silent_since_);
  if (own.has_value() && own->leader.id != kNoNode) epoch_ = std::max(*epoch_, own->leader.epoch);
  if (newest->leader.epoch < *epoch_ || SameAddress(newest->leader.endpoint, server_)) {
    doubted_since_.reset();
    return verdict;
  }
  if (!doubted_since_.has_value()) doubted_since_ = now;
  // Its calls end on its apply thread, which may hang. So its knowledge counts only for a moment without a result.
  const bool is_held_up = now - *doubted_since_ >= kLifeSignInterval;
  verdict.missed_election = newest->leader.epoch > (is_held_up ? *epoch_before_silence_ : *epoch_);
  verdict.mute_for = now - (own.has_value() ? std::max(*doubted_since_, own->at) : *doubted_since_);
  const bool was_heard = own.has_value() && own->at - *doubted_since_ >= kSilenceBeforePoll;
  const bool knows = own.has_value() && own->leader.id != kNoNode && own->leader.epoch >= newest->leader.epoch;
  const bool may_yet_know = !was_heard && !poll.IsOverdue(server_, kLifeSignPatience);
  verdict.keeps_queries = (knows || may_yet_know) && verdict.mute_for < kReplacedLeaderGrace;
  verdict.witness = std::move(newest);
  return verdict;
}

}  // namespace quorate::service
