#include "raft/follower.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/simulation.h"
#include "raft/control_records.h"

namespace quorate::raft {
namespace {

// The voter that begins its epoch with this batch.
std::optional<ReplicaKey> NewLeaderIn(const Batch& batch) {
  if (batch.kind() != BatchKind::kControl || CarriesProposals(batch)) return std::nullopt;
  for (absl::string_view bytes : batch.Records()) {
    const absl::StatusOr<ControlRecord> record = DecodeControlRecord(bytes);
    const auto* change = record.ok() ? std::get_if<LeaderChange>(&*record) : nullptr;
    if (change == nullptr) continue;
    const auto leader = std::ranges::find(change->voters, change->leader, &ReplicaKey::id);
    if (leader != change->voters.end()) return *leader;
  }
  return std::nullopt;
}

}  // namespace

void Following::On(const Message& message, const BeginEpochRequest& request) {
  const auto reply = [&](PeerError error) { state_.Reply(message, state_.Response<BeginEpochResponse>(error)); };
  if (request.epoch < Epoch(0)) return reply(PeerError::kInvalidRequest);
  if (request.epoch < state_.epoch) return reply(PeerError::kFencedEpoch);  // F-N07
  if (request.epoch == state_.epoch && state_.leader.deposed())
    return reply(PeerError::kNone);  // sent before it stopped leading
  roles_.BecomeFollower(request.epoch, LeaderInfo{message.from.id, request.leader_endpoints});
  Follower* const role = state_.As<Follower>();
  if (role == nullptr) return;  // halted
  if (message.request_id == kLongWorkNoticeId) state_.leader.ExpectLongWork(state_.now);
  link_.HeardLeader(*role);
  if (!message.to.Matches(state_.config.self))
    return reply(PeerError::kWrongVoter);  // F-N10; after the transition (KIP-853)
  reply(PeerError::kNone);
  // It says so because it doesn't hear us: whatever we sent was lost.
  if (!role->session.has_value()) return link_.OpenSession(*role);
  if (state_.now - role->session->last_sent >= state_.timing.RetryBackoff()) link_.SendFetch(*role);
}

// ---- The session ------------------------------------------------------------------------------------

void Following::RunTimersOf(Follower& role) {
  if (state_.now >= role.fetch_deadline) {
    state_.leader.IsSilent();
    state_.window.OnTimeout();
    if (candidacy_.MayLead()) return roles_.BecomeProspective();
    return roles_.BecomeUnattached(state_.epoch);
  }
  if (state_.now >= joining_.wish().ask_at) joining_.SendWish();
  if (!role.session.has_value()) return;
  if (state_.now >= snapshot_fetch_.ask_at()) snapshot_fetch_.AskForPiece();
  // On a host, each response causes two events. If both could fetch needlessly, the fetches would multiply.
  const bool may_repeat = !state_.config.links_are_monitored || state_.now > role.session->last_sent;
  if (role.session->reopen_at.has_value()) {
    if (state_.now >= *role.session->reopen_at) link_.OpenSession(role);
  } else if (state_.now - role.session->last_sent >= state_.timing.KeepAlive() ||
             (QUORATE_BUGGIFY("needless-fetch") && may_repeat)) {
    // Nothing new to acknowledge: this asks for a sign of life, and repeats what may have been lost.
    link_.SendFetch(role);
  } else if (state_.now >= link_.BusyNoticeAt(role)) {
    link_.SendFetch(role);
  }
}

Instant Following::DeadlineOf(const Follower& role) const {
  Instant next = std::min(role.fetch_deadline, joining_.wish().ask_at);
  if (!state_.SaysNothingNew()) next = std::min(next, candidacy_.last_resort_at());
  if (role.session.has_value()) {
    next = std::min(next, role.session->reopen_at.value_or(role.session->last_sent + state_.timing.KeepAlive()));
    // Without a session nobody is asked: its leader has said goodbye.
    next = std::min(next, snapshot_fetch_.ask_at());
  }
  return reads_.round_runs() ? std::min(next, role.read_resend_at) : next;
}

void Following::On(const Message& message, const FetchResponse& response) {
  size_t bytes = 0;
  for (const Batch& batch : response.batches) bytes += batch.size();
  Unattached* const searching = state_.As<Unattached>();
  const bool discovers = searching != nullptr && message.request_id >= searching->first_request_id;
  // M-17: a session ends with every truncation and role change, and its answers with it.
  Follower* role = state_.As<Follower>();
  const bool in_session = role != nullptr && role->session.has_value() && message.from.id == state_.leader.id() &&
                          response.session == role->session->id;
  link_.MeasureLink(response.epoch, response.error, bytes, in_session);
  if (!discovers && !in_session) {
    QUORATE_MARK("C-09");
    return;
  }
  // This log has every voter that can lead one of its epochs.
  const bool leads_known_epoch = response.leader.id == message.from.id && response.epoch <= state_.log.end().epoch;
  if (leads_known_epoch && roles_.HaltIfFormattedAgain(message.from)) return;
  const uint64_t session = in_session ? role->session->id : 0;
  if (discovers && response.leader.id == kNoNode) discovery_.HeardOfNoLeader(*searching, message.from);
  if (discovers && response.leader.id == message.from.id && response.epoch < state_.epoch)
    searching->older_leader = response.epoch;
  if (!roles_.AcceptAnswer(message, response.epoch, response.leader)) return;
  role = state_.As<Follower>();
  if (role == nullptr || !role->session.has_value() || role->session->id != session) return;

  switch (response.error) {
    case PeerError::kNone:
      link_.HeardLeader(*role);
      state_.window.OnSessionResponse();
      state_.lost_records.HeardOfCommit(response.high_watermark);
      joining_.NoteLeader(*message.standing, response.high_watermark);
      if (history_.Follow(*message.standing, /*is_served=*/bytes > 0)) snapshot_fetch_.ForgetDownload();
      // The leader sends records only to a log that it has compared with its own.
      if (bytes > 0 && state_.log.end().epoch == state_.epoch)
        state_.log.LearnFingerprint(state_.epoch, message.standing->fingerprint);
      if (response.high_watermark > Offset(0)) backlog_ = {response.high_watermark, response.snapshot.has_value()};
      return OnSessionPush(*role, response);
    case PeerError::kFencedReplica:
      return roles_.HaltWith(
          Reason::kCorruption,
          absl::StrCat("the leader of epoch ", state_.epoch.value(), " refuses this process: its log is durable up to ",
                       state_.log.durable_end().value(), ", and replica ", state_.config.self.ToString(),
                       " has acknowledged more. Either another process with this identity runs, and this "
                       "directory is a copy of its: the leader's log says from where it is connected, and "
                       "docs/manual/backup.md how to open a copy by itself. Or the disk lost data, or an old "
                       "copy was put back: format the directory anew and join as a new replica"));
    case PeerError::kNotLeader:
    case PeerError::kShuttingDown:
      // A leader that has no room for another observer refuses in this way too, but it still names itself.
      if (response.error == PeerError::kShuttingDown && response.leader.id == message.from.id) {
        role->session->reopen_at = state_.now + state_.timing.Resend();
        return;
      }
      // It says itself that it doesn't lead: waiting for its silence would be a waste.
      state_.leader.IsDeposed();
      return link_.LeaderIsGone();
    default:
      role->session->reopen_at = state_.now + state_.timing.RetryBackoff();
      return;
  }
}

void Following::OnSessionPush(Follower& role, const FetchResponse& response) {
  if (response.snapshot.has_value()) {
    // M-93: the snapshot replaces the whole log, so it only matters whether the logs part among committed records.
    if (response.diverging.has_value() && committed_.RefusesCutAt(response.diverging->end)) return;
    return snapshot_fetch_.OnSnapshotOffered(role, *response.snapshot);
  }
  if (response.diverging.has_value()) return TruncateTo(role, *response.diverging);
  if (response.base_offset > state_.log.end_offset()) return link_.OpenSession(role);  // a push was lost on the way
  if (!AppendFetched(role, response)) {
    role.session->reopen_at = state_.now + state_.timing.RetryBackoff();
    return;
  }
  RaiseHighWatermark(response.high_watermark);
  if (!response.batches.empty()) snapshot_fetch_.ForgetDownload();
  const bool new_round = state_.leader.NoteReadRound(response.read_round);
  if (role.session->is_probe) return link_.OpenSession(role);
  // A leader that hasn't validated this follower's position yet sends no high watermark.
  const bool has_all_committed =
      response.high_watermark > Offset(0) && response.high_watermark <= state_.log.end_offset();
  role.session->may_sleep = has_all_committed;
  if (response.batches.empty() && has_all_committed) state_.window.OnCaughtUp();
  // Everything else is acknowledged when it is durable. At once only what somebody waits for: a read round, or
  // the leader, when the credit is half used up before the disk has answered.
  if (new_round || role.session->unacknowledged > link_.Credit() / 2) link_.SendFetch(role);
}

bool Following::AppendFetched(Follower& role, const FetchResponse& response) {
  for (const Batch& batch : response.batches) {
    if (batch.end_offset() <= state_.log.end_offset()) {  // a repeated push
      if (ConflictsBelowHighWatermark(batch)) return false;
      continue;
    }
    // M-16: nothing of a later epoch than the one we fetch in: the sender may have lost its place meanwhile.
    if (batch.epoch() > response.epoch) {
      QUORATE_MARK("C-08");
      return false;
    }
    if (batch.header().cluster_hash != state_.config.cluster_id.value().low()) return false;
    if (const auto leader = NewLeaderIn(batch); leader.has_value() && roles_.HaltIfFormattedAgain(*leader))
      return false;
    const size_t bytes = batch.size();
    if (batch.kind() == BatchKind::kControl && !CarriesProposals(batch)) state_.peers.Recheck();
    // Contiguous, epochs don't fall, control records can be read.
    if (const absl::Status appended = state_.log.Append(batch); !appended.ok()) {
      RefuseFetched(appended);
      return false;
    }
    state_.disk_wait.Appended(state_.now, state_.log.end_offset());
    role.session->unacknowledged += bytes;
  }
  return true;
}

void Following::RefuseFetched(const absl::Status& why) {
  // Asked for again, a damaged batch may come whole. A record of a later version stays unknown: to ask on would be to
  // stand still without a word, and to skip it is to have another voter set than the others (F-P12).
  if (ReasonOf(why) != Reason::kUnsupportedVersion) return;
  roles_.HaltWith(Reason::kUnsupportedVersion,
                  absl::StrCat("node ", state_.leader.id().value(), ", leader of epoch ", state_.epoch.value(),
                               ", sent what this build can't read: ", why.message()));
}

bool Following::ConflictsBelowHighWatermark(const Batch& batch) {
  if (batch.base_offset() < state_.log.start().end || batch.base_offset() >= committed_.end()) return false;
  const Epoch ours = state_.log.epochs().EpochAt(batch.base_offset());
  if (ours == batch.epoch()) return false;
  committed_.RefuseLeader(absl::StrCat("committed offset ", batch.base_offset().value(), " has epoch ", ours.value(),
                                       " here and epoch ", batch.epoch().value(), " at node ",
                                       state_.leader.id().value(), "; committed records never change"));
  return true;
}

void Following::RaiseHighWatermark(Offset leader_high_watermark) {
  // M-18: never over what was validated against this leader, and all of our log was: its session is open.
  state_.lost_records.Followed(state_.log, state_.epoch, leader_high_watermark);
  history_.NoteCommitted(leader_high_watermark);
  const Offset reached = std::min(leader_high_watermark, state_.log.end_offset());
  if (reached <= state_.high_watermark) return;
  state_.high_watermark = reached;
  state_.effects.high_watermark = state_.high_watermark;
}

void Following::TruncateTo(Follower& role, const LogPosition& diverging) {
  const LogPosition ours = state_.log.epochs().EndOffsetFor(diverging.epoch, state_.log.end_offset());
  const Offset new_end = ours.epoch == diverging.epoch ? std::min(ours.end, diverging.end) : ours.end;
  const bool sane = diverging.epoch >= Epoch(0) && diverging.end >= Offset(0) && new_end < state_.log.end_offset();
  if (!sane) {
    role.session->reopen_at = state_.now + state_.timing.RetryBackoff();
    return;
  }
  if (committed_.RefusesCutAt(new_end)) return;
  if (state_.log.epochs().EpochAt(new_end) != state_.log.end().epoch) QUORATE_MARK("C-07");
  state_.log.TruncateTo(new_end);
  state_.disk_wait.Truncated(new_end, state_.log.durable_end());
  state_.peers.Recheck();
  link_.OpenSession(role);
}

}  // namespace quorate::raft
