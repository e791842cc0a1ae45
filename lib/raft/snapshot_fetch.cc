#include "raft/snapshot_fetch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/simulation.h"
#include "quorate/limits.h"

namespace quorate::raft {

void SnapshotFetch::Resume(const SnapshotInfo& info, uint64_t bytes) {
  download_ = RunningDownload{.file = {info, bytes}};
}

void SnapshotFetch::AbandonIfCommitted() {
  if (download_.has_value() && download_->file.id().end <= state_.high_watermark) AbandonDownload();
}

void SnapshotFetch::ForgetRequest() {
  if (download_.has_value()) download_->question = PieceQuestion();
}

void SnapshotFetch::PostponeResend() {
  if (!download_.has_value() || download_->question.request_id == 0) return;
  download_->question.ask_at = std::max(download_->question.ask_at, state_.now + state_.timing.Fetch());
}

// ---- Asking -------------------------------------------------------------------------------------------

void SnapshotFetch::OnSnapshotOffered(Follower& role, LogPosition id) {
  const bool sane = id.end > Offset(0) && id.epoch >= Epoch(0) && id.epoch <= state_.epoch;
  if (sane && committed_.RefusesSnapshot(id)) return;
  // M-180: a host's replica opens a new session when it has room.
  if (state_.config.links_are_monitored && state_.disk_credit_bytes == 0 && !(sane && download_.has_value())) return;
  // The records that it stands for are here already: the same offer twice, or one from before we caught up (M-23).
  if (!sane || state_.log.Covers(id)) {
    role.session->reopen_at = state_.now + state_.timing.RetryBackoff();
    return;
  }
  if (verified_.has_value()) return InstallVerified(role);
  std::optional<RunningDownload>& download = download_;
  if (download.has_value() && download->work_id == 0 && download->file.id() != id) {
    const bool nothing_here = download->file.position() == 0;
    if (nothing_here || download->file.id().end <= state_.high_watermark) AbandonDownload();
    // Else the leader may still have the one that has begun to arrive, and says so if it hasn't.
  }
  if (state_.now < not_before_) return;  // the next keep-alive brings the same offer
  if (!download.has_value()) download = RunningDownload{.file = SnapshotDownload(id)};
  if (download->question.request_id == 0 && download->work_id == 0) AskForPiece();
}

void SnapshotFetch::AskForPiece() {
  RunningDownload& download = *download_;
  if (download.file.complete()) {
    // All of it was received in an earlier life: open it again, with nothing to add.
    return WritePiece(Bytes());
  }
  if (download.question.request_id == 0) {
    download.question = {.request_id = state_.outbox.NewRequestId(), .first_sent = state_.now};
    // The link's speed is unknown until a chunk has arrived.
    if (download.round_trip == absl::ZeroDuration()) state_.window.Shrink();
  }
  // The leader sends the chunk again for each repeated request. On a slow link, these copies delay the next chunk.
  const absl::Duration expected = std::min(3 * download.round_trip, 2 * state_.timing.Fetch());
  download.question.ask_at = state_.now + std::max(state_.timing.Resend(), expected);
  const uint32_t bytes_max =
      QUORATE_BUGGIFY("snapshot-small-piece") ? 512 : state_.window.Limit(limits::kSnapshotChunkBytesMax);
  state_.AskLeader(download.question.request_id, download.file.Request(state_.epoch, bytes_max));
}

void SnapshotFetch::On(const Message& message, const SnapshotResponse& response) {
  link_.MeasureLink(response.epoch, response.error, response.data.size(), /*in_session=*/true);
  const auto asked = [&]() -> Follower* {
    Follower* const role = state_.As<Follower>();
    const bool ours = role != nullptr && role->session.has_value() && message.request_id != 0 &&
                      download_.has_value() && download_->question.request_id == message.request_id;
    return ours ? role : nullptr;
  };
  if (asked() == nullptr || message.from.id != state_.leader.id()) {
    QUORATE_MARK("C-09");
    return;
  }
  if (!roles_.AcceptAnswer(message, response.epoch, response.leader)) return;
  Follower* const role = asked();
  if (role == nullptr) return;
  switch (response.error) {
    case PeerError::kNone:
      link_.HeardLeader(*role);
      return OnPiece(response);
    case PeerError::kSnapshotNotFound:
      // Superseded: the next fetch will name another. Nothing of this one can be used for that (M-23).
      QUORATE_MARK("C-11");
      link_.HeardLeader(*role);
      if (const SnapshotDownload& file = download_->file; file.position() > 0) {
        state_.effects.overtaken_download = OvertakenDownload{state_.config.self.id, file.id(), file.position()};
      }
      AbandonDownload();
      role->session->reopen_at = state_.now + state_.timing.RetryBackoff();
      return;
    case PeerError::kPositionOutOfRange:
      link_.HeardLeader(*role);
      return OnOtherFile();
    case PeerError::kNotLeader:
    case PeerError::kShuttingDown:
      // A leader that has no room for another observer still names itself. Its next offer resumes the download.
      if (response.error == PeerError::kShuttingDown && response.leader.id == message.from.id) return ForgetRequest();
      state_.leader.IsDeposed();
      return link_.LeaderIsGone();
    default:
      download_->question = {.ask_at = state_.now + state_.timing.RetryBackoff()};
      return;
  }
}

void SnapshotFetch::OnPiece(const SnapshotResponse& response) {
  switch (download_->file.Check(response)) {
    case SnapshotDownload::Verdict::kFits:
      download_->round_trip = state_.now - download_->question.first_sent;
      return WritePiece(response.data);
    case SnapshotDownload::Verdict::kNotNow:
      return;
    case SnapshotDownload::Verdict::kDamaged:
      download_->question = {.ask_at = state_.now + state_.timing.RetryBackoff()};
      return;
    case SnapshotDownload::Verdict::kOtherFile:
      return OnOtherFile();
  }
}

void SnapshotFetch::OnOtherFile() {
  // M-23: the beginning that is here is not the beginning of the leader's file, though it has the same name.
  QUORATE_MARK("C-10");
  const LogPosition id = download_->file.id();
  AbandonDownload();
  // Not at once: a leader that never fits would keep both of us busy.
  download_ =
      RunningDownload{.file = SnapshotDownload(id), .question = {.ask_at = state_.now + state_.timing.RetryBackoff()}};
}

// ---- The part that is here -------------------------------------------------------------------------------------

void SnapshotFetch::WritePiece(Bytes data) {
  RunningDownload& download = *download_;
  download.question = PieceQuestion();
  download.work_id = ++state_.last_work_id;
  download.writing = data.size();
  state_.effects.write_snapshot = WriteSnapshotChunk{.id = download.work_id,
                                                     .info = download.file.info(),
                                                     .begin = download.file.Begin(),
                                                     .position = download.file.position(),
                                                     .data = std::move(data)};
}

void SnapshotFetch::SnapshotChunkWritten(uint64_t id, absl::Status written) {
  if (!download_.has_value()) return;
  RunningDownload& download = *download_;
  if (id == 0 || download.work_id != id || download.verifying) return;
  download.work_id = 0;
  if (!written.ok()) return DownloadFailed();  // F-D11: a full disk costs the snapshot, not the node
  download.file.Written(download.writing);
  if (download.file.complete()) return VerifyDownload();
  if (const Follower* role = state_.As<Follower>(); role != nullptr && role->session.has_value()) AskForPiece();
}

void SnapshotFetch::VerifyDownload() {
  RunningDownload& download = *download_;
  download.work_id = ++state_.last_work_id;
  download.verifying = true;
  state_.effects.verify_snapshot = VerifySnapshot{.id = download.work_id, .info = download.file.info()};
}

void SnapshotFetch::SnapshotVerified(uint64_t id, absl::StatusOr<RecoveredState::VotersAt> voters) {
  if (!download_.has_value()) return;
  if (id == 0 || download_->work_id != id || !download_->verifying) return;
  if (ReasonOf(voters.status()) == Reason::kUnsupportedVersion) {
    // F-P12: every one that this leader has is of a later version; to load it again and again would help nobody.
    return roles_.HaltWith(Reason::kUnsupportedVersion,
                           absl::StrCat("node ", state_.leader.id().value(),
                                        " sent a snapshot that this build can't read: ", voters.status().message(),
                                        ". Run the leader's version on this node"));
  }
  if (!voters.ok()) return DownloadFailed();
  const SnapshotInfo info = download_->file.info();
  const bool none = voters->offset == kNoOffset;
  if (!none && (voters->offset >= info.id.end || voters->voters.empty() || !VoterSet::Check(voters->voters).ok())) {
    return roles_.HaltWith(Reason::kCorruption,
                           absl::StrCat("the snapshot up to offset ", info.id.end.value(), " names ",
                                        voters->voters.size(), " voters as of offset ", voters->offset.value(),
                                        "; it must be a valid set, recorded before the snapshot's end (M-40)"));
  }
  // A later voter set of the same history remembers the voters that it has replaced.
  for (const Voter& voter : voters->voters) {
    const Voter* known = state_.log.voters().FindById(voter.key.id);
    const bool is_replaced = known == nullptr || voters->removed.size() >= limits::kRemovedVotersMax ||
                             std::ranges::find(voters->removed, known->key) != voters->removed.end();
    if (!is_replaced && roles_.HaltIfFormattedAgain(voter.key)) return;
  }
  download_.reset();
  failed_ = 0;
  verified_ = VerifiedSnapshot{info, *std::move(voters)};
  // M-03: a replica that stands for election, or leads, does so with the log that it has told the others of. It is
  // either behind, and will follow, or ahead, and doesn't need the snapshot.
  if (Follower* role = state_.As<Follower>()) InstallVerified(*role);
}

void SnapshotFetch::AbandonDownload() {
  download_.reset();
  state_.effects.write_snapshot.reset();
  state_.effects.verify_snapshot.reset();
  state_.effects.abandon_snapshot = true;
}

void SnapshotFetch::DownloadFailed() {
  QUORATE_MARK("C-10");
  AbandonDownload();
  not_before_ = state_.now + state_.timing.SnapshotRetry(++failed_);
}

void SnapshotFetch::ForgetDownload() {
  // A verification that runs can't be called back; its result will be found to be needless.
  if (download_.has_value() && !download_->verifying) AbandonDownload();
}

// ---- Putting it in the place of the log -----------------------------------------------------------------

void SnapshotFetch::InstallVerified(Follower& role) {
  const VerifiedSnapshot verified = *std::exchange(verified_, std::nullopt);
  const LogPosition id = verified.info.id;
  if (committed_.is_halting() || committed_.RefusesSnapshot(id)) return;
  if (state_.log.Covers(id)) return;  // the log came another way
  if (state_.log.end_offset() > id.end) QUORATE_MARK("C-12");
  state_.log.ResetTo(id, verified.voters);
  state_.disk_wait.Reset(state_.now, id.end);
  snapshots_.ReplaceAll(verified.info);
  state_.high_watermark = id.end;
  state_.effects.high_watermark = state_.high_watermark;
  state_.effects.install_snapshot = InstallSnapshot{verified.info};
  state_.peers.Recheck();
  // M-17: answers to the old log's session find none. M-24: the new one begins where the snapshot ends, like any other.
  if (role.session.has_value()) link_.OpenSession(role);
}

}  // namespace quorate::raft
