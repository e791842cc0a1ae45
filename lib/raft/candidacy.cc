#include "raft/candidacy.h"

#include <algorithm>

namespace quorate::raft {

uint8_t Candidacy::Priority() const {
  if (apply_stalled_ || state_.disk_is_full) return kPriorityNever;
  return rests_until_.is_infinite() ? own_priority_ : std::min<uint8_t>(own_priority_, 1);
}

bool Candidacy::IsBusy() const {
  const bool loads = backlog_.Lacks(state_.log.start().end);
  return loads || backlog_.Replays() || backlog_.Lag(state_.now) >= kBusyLag;
}

// A replica that knows of no committed record to apply doesn't wait. After a restart of the whole quorum, every voter
// is in that state, and the wait would only delay the election.
int Candidacy::ElectionRank() const {
  return Priority() - (IsBusy() && backlog_.Lacks(state_.high_watermark) ? kPriorityMax : 0);
}

bool Candidacy::MayLead() const {
  // M-12: an observer never campaigns, even on request. A voter with priority 0 or a stuck state machine campaigns only
  // if no other voter takes the lead (see IsLastResort). But a sole voter campaigns at once, whatever its priority.
  const bool willing = Priority() != kPriorityNever || state_.voters_in_force().IsSoleVoter(state_.config.self);
  const bool may = state_.config.may_vote && willing && CountsInQuorum();
  return may && !state_.shutting_down && HasStanding();
}

// M-42: an empty candidate founds a quorum. A blank replica whose partial log names it as the sole voter has nobody to
// confirm that this log is complete.
bool Candidacy::HasStanding() const {
  if (!state_.stored.blank) return !state_.stored.superseded;
  if (state_.log_is_empty()) return state_.may_found;
  return state_.voters_in_force().size() > 1 || state_.passes_log_on() || !state_.MayHaveLostDisk(state_.standing());
}

bool Candidacy::CountsInQuorum() const {
  if (state_.is_voter() || state_.passes_log_on()) return true;
  // This replica isn't in the newest voter set, but its removal may still be uncommitted. This replica may be the only
  // one that has the record of the removal, and must then lead to commit that record (Raft thesis, section 4.2.2). So
  // until the removal is committed, this replica may campaign and lead. It doesn't count itself in majorities (M-07).
  const VoterSet* before = state_.log.voters_before(state_.high_watermark);
  return before != nullptr && before->Contains(state_.config.self);
}

bool Candidacy::IsLastResort() const {
  return !MayLead() && state_.config.may_vote && CountsInQuorum() && !state_.shutting_down && HasStanding();
}

void Candidacy::CampaignAtLatest(int timeouts) {
  if (!IsLastResort()) return;
  // A host's election timeout is long for the sake of busy links. Its voters campaign as soon as a link breaks.
  const auto round = [this] {
    const absl::Duration election = state_.timing.Election();
    if (!state_.config.links_are_monitored) return election;
    return std::max(election / 4, std::min(election, absl::Milliseconds(750)));
  };
  const absl::Duration wait =
      timeouts == kInAMoment ? state_.timing.Stagger(past_rounds_.round_trip) : timeouts * round();
  last_resort_at_ = std::min(last_resort_at_, state_.now + wait);
}

}  // namespace quorate::raft
