#include "raft/leader_link.h"

#include "base/simulation.h"

namespace quorate::raft {

void LeaderLink::OpenSession(Follower& role) {
  // Drop the previous session's unsent fetches. Such a fetch could acknowledge records that this replica has truncated
  // in the meantime.
  state_.outbox.WithdrawFetches();
  role.session = FetchSession{.id = state_.outbox.NewRequestId(), .last_sent = state_.now, .reopen_at = std::nullopt};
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
          .priority = candidacy_.Priority()};
}

void LeaderLink::SendFetch(Follower& role) {
  role.session->last_sent = state_.now;
  role.session->unacknowledged = 0;
  FetchRequest request = FetchFrom(role.session->id);
  request.credit_bytes = state_.config.fetch_credit_bytes;
  request.read_round = state_.leader.read_round();
  state_.AskLeader(role.session->id, request);
}

void LeaderLink::HeardLeader(Follower& role) {
  candidacy_.CancelLastResort();
  state_.leader.Heard(state_.now, /*connected=*/!state_.peers.unreachable().contains(state_.leader.id()));
  role.fetch_deadline = state_.now + (state_.leader.gone() ? state_.timing.Resend() : state_.leader.patience());
  if (QUORATE_BUGGIFY("early-fetch-timeout")) role.fetch_deadline = state_.now + state_.timing.RetryBackoff();
  if (!state_.leader.gone()) candidacy_.past_rounds().failed = 0;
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
