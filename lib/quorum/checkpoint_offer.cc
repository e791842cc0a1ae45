#include "quorum/checkpoint_offer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/retry.h"

namespace quorate::quorum {
namespace {

// A minute by default, which lets a follower restart and resume its download.
constexpr int kIdleFetchTimeouts = 100;

}  // namespace

absl::Duration CheckpointOffer::IdleMax() const { return kIdleFetchTimeouts * context_.options.timeouts.fetch; }

void CheckpointOffer::Want() {
  wanted_ = true;
  needed_at_ = context_.Now();
}

void CheckpointOffer::Advance(bool may_capture) {
  if (is_offered() && offered_.id.end < context_.core->log_start().end) Drop("the log begins after it");
  if (pinned_from_.has_value()) {
    const uint64_t unit = std::max({offered_.bytes, context_.options.snapshots.log_bytes, SnapshotPolicy().log_bytes});
    const int factor = making_ ? SnapshotSchedule::kPatienceMax : patience_;
    if ((feed_.handed_out_bytes() - bytes_when_pinned_) / static_cast<uint64_t>(factor) > unit) {
      patience_ = std::min(2 * patience_, SnapshotSchedule::kPatienceMax);
      Drop("the log has grown too much meanwhile");
    }
  }
  // A peer repeats its request until it gets an offer, so no wish has to be remembered.
  if (!std::exchange(wanted_, false) || making_ || is_offered()) return;
  if (may_capture && feed_.applied_end() > Offset(0) && context_.Now() >= retry_at_) Make();
}

void CheckpointOffer::Make() {
  making_ = true;
  began_at_ = context_.Now();
  if (failures_ == 0) context_.Log(LogLevel::kInfo, "snapshot", "event=checkpoint_begun");
  pinned_from_ = feed_.applied_end();
  bytes_when_pinned_ = feed_.handed_out_bytes();
  context_.sink->CaptureForPeer(
      context_.OnStrand([this](absl::StatusOr<CapturedState>& captured) { OnCaptured(captured); }));
}

void CheckpointOffer::OnCaptured(absl::StatusOr<CapturedState>& captured) {
  if (!context_.fault.ok()) return;
  absl::StatusOr<SnapshotHead> head = captured.ok() ? context_.HeadOf(*captured) : captured.status();
  if (!head.ok()) return OnWritten(head.status());
  context_.checkpoints->Write(
      *std::move(head), std::move(captured->source),
      [this](absl::StatusOr<SnapshotInfo> written) {
        context_.RunUnlessStopped([this, written = std::move(written)] { OnWritten(written); });
      },
      captured->folder);
}

void CheckpointOffer::OnWritten(const absl::StatusOr<SnapshotInfo>& written) {
  making_ = false;
  if (!context_.fault.ok()) return;
  if (!written.ok()) {
    pinned_from_.reset();
    retry_at_ =
        context_.Now() + ExponentialBackoff(SnapshotSchedule::kRetryMin, SnapshotSchedule::kRetryMax, failures_++);
    failing_.Holds(context_.Now(), [&](absl::string_view lasts) {
      context_.Log(LogLevel::kWarning, "snapshot",
                   absl::StrCat("event=checkpoint_failed cause=\"", written.status().message(),
                                "\" next=\"tried again later; a member waits for it\"", lasts));
    });
    return;
  }
  failures_ = 0;
  failing_.Ends(context_.Now(), [](absl::string_view) {});  // checkpoint_made reports the recovery
  context_.Log(LogLevel::kInfo, "snapshot",
               absl::StrCat("event=checkpoint_made end=", written->id.end.value(), " epoch=", written->id.epoch.value(),
                            " bytes=", written->bytes, " ms=", absl::ToInt64Milliseconds(context_.Now() - began_at_)));
  offered_ = *written;
  pinned_from_ = written->id.end;
  needed_at_ = context_.Now();
  context_.core->OfferSnapshot(offered_);
  if (!watches_idleness_) DropIfIdle();
}

void CheckpointOffer::DropIfIdle() {
  // A follower that has installed the checkpoint still needs the log that the next snapshot would trim.
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    const bool catches_up =
        replica.durable_end >= offered_.id.end && replica.durable_end < context_.core->snapshot().end;
    if (catches_up) needed_at_ = std::max(needed_at_, replica.last_fetch.value_or(Instant()));
  }
  const absl::Duration left = needed_at_ + IdleMax() - context_.Now();
  if (is_offered() && left <= absl::ZeroDuration()) {
    patience_ = SnapshotSchedule::kPatience;
    Drop("no member needs it");
  }
  watches_idleness_ = is_offered();
  if (watches_idleness_) context_.RunLater(left, [this] { DropIfIdle(); });
}

void CheckpointOffer::Drop(absl::string_view why) {
  pinned_from_.reset();
  if (!is_offered()) return;
  const LogPosition id = std::exchange(offered_, {}).id;
  context_.core->OfferSnapshot({});
  context_.checkpoints->Remove(id);
  context_.Log(LogLevel::kInfo, "snapshot",
               absl::StrCat("event=checkpoint_dropped end=", id.end.value(), " cause=\"", why, "\""));
}

void CheckpointOffer::ReadChunk(LogPosition id, uint64_t position, uint32_t bytes_max,
                                SnapshotWorker::Done<absl::StatusOr<raft::SnapshotChunk>> done) {
  if (id == offered_.id) needed_at_ = context_.Now();
  context_.checkpoints->ReadChunk(
      id, position, bytes_max,
      [this, file = offered_, id, done = std::move(done)](absl::StatusOr<raft::SnapshotChunk> chunk) mutable {
        context_.RunUnlessStopped([this, file, id, chunk = std::move(chunk), done = std::move(done)]() mutable {
          // The file is only a copy, so an error costs the offer and not the node.
          const bool is_current = id == file.id && file == offered_;
          if (is_current && !chunk.ok()) Drop(chunk.status().message());
          if (!is_current || !chunk.ok()) chunk = absl::NotFoundError("the checkpoint is gone");
          std::move(done)(std::move(chunk));
        });
      });
}

void CheckpointOffer::Check(LogPosition id) {
  if (id != offered_.id || std::exchange(checking_, true)) return;
  context_.checkpoints->Check(id, [this, file = offered_](absl::Status found) {
    context_.RunUnlessStopped([this, file, found = std::move(found)] {
      checking_ = false;
      if (file == offered_ && ReasonOf(found) == Reason::kCorruption) Drop(found.message());
    });
  });
}

}  // namespace quorate::quorum
