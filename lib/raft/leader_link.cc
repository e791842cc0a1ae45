#include "raft/leader_link.h"

#include <algorithm>

#include "base/simulation.h"

namespace quorate::raft {

void LeaderLink::OpenSession(Follower& role) {
  // Drop the previous session's unsent fetches. Such a fetch could acknowledge records that this replica has truncated
  // in the meantime.
  state_.outbox.WithdrawFetches();
  role.session = FetchSession{.id = state_.outbox.NewRequestId(), .last_sent = state_.now, .reopen_at = std::nullopt};
  role.session->is_probe = state_.window.needs_probe();
  SendFetch(role);
}

// Builds a fetch that reports where this replica's log ends, and how much of the log is on disk.
FetchRequest LeaderLink::FetchFrom(uint64_t session) const {
  return {.epoch = state_.epoch,
          .session = session,
          .fetch_offset = state_.log.end_offset(),
          .last_fetched_epoch = state_.log.end().epoch,
          .durable_end = state_.log.durable_end(),  // M-13: acknowledge only records that are on disk
          .high_watermark = state_.high_watermark,
          .credit_bytes = 0,
          .read_round = 0,
          .priority = candidacy_.Priority(),
          .repair = state_.lost_records.Lacks({state_.log.end().epoch, state_.log.durable_end()}),
          .busy = candidacy_.IsBusy() || (state_.config.links_are_monitored && state_.disk_credit_bytes == 0)};
}

void LeaderLink::SendFetch(Follower& role) {
  role.session->last_sent = state_.now;
  role.session->unacknowledged = 0;
  FetchRequest request = FetchFrom(role.session->id);
  request.credit_bytes = role.session->is_probe ? 0 : Credit();
  request.read_round = state_.leader.read_round();
  role.session->said_busy = request.busy;
  state_.AskLeader(role.session->id, request);
}

Instant LeaderLink::BusyNoticeAt(const Follower& role) const {
  const bool may_tell = role.session.has_value() && !role.session->reopen_at.has_value() && !role.session->said_busy;
  return may_tell ? candidacy_.backlog().Reaches(kBusyLag) : Instant::Infinite();
}

void LeaderLink::HeardLeader(Follower& role) {
  candidacy_.CancelLastResort();
  state_.leader.Heard(state_.now, /*connected=*/!state_.peers.unreachable().contains(state_.leader.id()));
  const absl::Duration patience = std::max(state_.leader.present_patience(), state_.window.wait_min());
  role.fetch_deadline = state_.now + (state_.leader.gone() ? state_.timing.Resend() : patience);
  if (QUORATE_BUGGIFY("early-fetch-timeout")) role.fetch_deadline = state_.now + state_.timing.RetryBackoff();
  if (!state_.leader.gone()) candidacy_.past_rounds().failed = 0;
}

void LeaderLink::MeasureLink(Epoch epoch, PeerError error, size_t bytes, bool in_session) {
  // Only the epoch's leader responds without an error.
  if (epoch != state_.epoch || error != PeerError::kNone) return;
  state_.leader.ResponseEnded();
  state_.window.OnResponse(state_.now, bytes, in_session, state_.leader.patience());
  Follower* const role = state_.As<Follower>();
  if (role == nullptr || state_.leader.gone()) return;
  role->fetch_deadline = std::max(role->fetch_deadline, state_.now + state_.window.wait_min());
  // An observer normally waits only briefly for a session's first response. A late response shows that the leader is
  // alive but may be far away, so wait for the full fetch timeout instead.
  if (state_.window.has_late_response() && !candidacy_.MayLead())
    role->fetch_deadline = std::max(role->fetch_deadline, state_.now + state_.timing.Fetch());
}

void LeaderLink::LeaderIsGone() {
  state_.leader.IsGone();
  if (state_.As<Follower>() == nullptr) return;
  if (candidacy_.MayLead()) return roles_.BecomeProspective();
  roles_.BecomeUnattached(state_.epoch);
}

void LeaderLink::FetchIfOpen(Follower& role) {
  if (role.session.has_value() && !role.session->reopen_at.has_value()) SendFetch(role);
}

}  // namespace quorate::raft
