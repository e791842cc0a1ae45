// Takes, serves and receives snapshots of the state machine. Taking a snapshot has two steps. First the state machine
// (`context_.sink`) captures its state: it hands over a view of the state at one log position. Then the snapshot worker
// (`context_.snapshots`) writes the captured state to a file.
//
// A follower downloads a snapshot from the leader in chunks. A download is called *overtaken* if the leader removes the
// snapshot before the download finishes.

#include "quorum/state/compaction/snapshot_driver.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/retry.h"
#include "base/simulation.h"

namespace quorate::quorum {
namespace {

// After a follower has requested a chunk, its download counts as active for this many fetch timeouts.
constexpr int kServingFetches = 5;
constexpr absl::Duration kProgressInterval = absl::Seconds(10);
constexpr absl::Duration kSparesFollowersMax = absl::Seconds(10);

absl::Status NoStore() { return absl::NotFoundError("this node has no store for snapshots"); }

// A capture holds memory until the snapshot thread has destroyed it, so it keeps the host's turn that long.
class UnneededCapture final : public SnapshotSource {
 public:
  UnneededCapture(std::shared_ptr<Share> turn, std::unique_ptr<SnapshotSource> source)
      : turn_(std::move(turn)), source_(std::move(source)) {}
  absl::StatusOr<std::optional<std::string>> Next() override { return source_->Next(); }

 private:
  const std::shared_ptr<Share> turn_;
  const std::unique_ptr<SnapshotSource> source_;
};

}  // namespace

// ---- Taking a snapshot -------------------------------------------------------------------------------

bool SnapshotDriver::MayTakeSnapshot() const {
  // Take no snapshot while the state machine loads a newer one, because the old state is about to be replaced.
  return !feed_.loading() && !context_.stopping && context_.fault.ok();
}

bool SnapshotDriver::HasStateToCapture() const {
  return MayTakeSnapshot() && feed_.applied_end() >= context_.starting_state.position.end;
}

// A state machine that keeps its own state on disk may be ahead of a replay, and its snapshot would then get too low an
// offset. A repair can't wait, because the replay may depend on it.
bool SnapshotDriver::MayCapture() const {
  if (!HasStateToCapture()) return false;
  const bool has_nothing_new = feed_.applied_end() == context_.core->snapshot().end && !feed_.Applying();
  return feed_.applied_end() >= replay_end_ || has_nothing_new || requested_for_repair_;
}

bool SnapshotDriver::MayBegin() const {
  return MayCapture() && !context_.turns.Awaits(Work::kSnapshot) &&
         !(context_.tenancy.sharing().turns && feed_.apply_stalled());
}

// Returns true if a snapshot is to begin now. A stuck state machine leaves its turn to the host's other groups.
bool SnapshotDriver::TakeTurn() {
  if (feed_.apply_stalled()) EndShortening();
  if (snapshot_schedule_.running() && !feed_.apply_stalled()) return false;
  const bool is_due = snapshot_schedule_.IsDue(context_.Now()) && MayBegin();
  if (has_used_turn_ || !is_due) context_.turns.End(Work::kSnapshot);
  has_used_turn_ = is_due && context_.turns.Take(Work::kSnapshot);
  return has_used_turn_;
}

bool SnapshotDriver::IsStateOutsideLog() const {
  return context_.starting_state.precedes_log && context_.runs() && context_.core->log_start().end == Offset(0);
}

void SnapshotDriver::AdvanceSnapshots() {
  replay_end_ = std::min(replay_end_, context_.core->log_end().end);  // the recovered log may have been truncated
  if (failed_download_end_.has_value() && feed_.applied_end() >= *failed_download_end_) {
    failed_download_end_.reset();
    context_.problems.Clear(kTransferFailing);
  }
  if (damaged_end_ > Offset(0)) ReplaceDamaged();
  // Once the log begins after a snapshot, no member can miss the existing state.
  if (IsStateOutsideLog() && feed_.applied_end() > Offset(0)) Cover(Offset(0));
  // A checkpoint doesn't wait for the replay, which may need the vote of the peer that asks for it.
  if (context_.checkpoints != nullptr) offer_.Advance(HasStateToCapture());
  // Postpone the next scheduled snapshot while a follower downloads a snapshot from this node. The download counts as
  // active for a while after each request, because the follower's disk may be slow to write the chunk.
  const std::optional<Instant> asked_at = context_.core->snapshot_asked_at();
  const Instant serving = asked_at.has_value() && context_.checkpoints == nullptr
                              ? *asked_at + kServingFetches * context_.options.timeouts.fetch
                              : Instant();
  snapshot_schedule_.ServingUntil(context_.Now(), std::max(serving, context_.sink->busy_until()));
  if (!TakeTurn()) return;
  snapshot_schedule_.Begin();
  capture_end_ = Offset(INT64_MAX);
  context_.sink->Capture(context_.OnStrand([this](absl::StatusOr<CapturedState>& captured) { OnCaptured(captured); }));
}

void SnapshotDriver::OnCaptured(absl::StatusOr<CapturedState>& captured) {
  if (!context_.fault.ok()) return;
  if (!captured.ok()) return OnSnapshotWritten(captured.status());
  if (captured->source == nullptr) {
    snapshot_schedule_.Disable(
        MakeError(Reason::kRefused, Outcome::kNotApplied, "the state machine of this node takes no snapshots"));
    return;
  }
  // Skip the write if the newest snapshot already covers the captured state. Either the state machine has applied
  // nothing since that snapshot, or this node installed that snapshot during the capture.
  if (captured->position.end <= context_.core->snapshot().end) {
    captured->source =
        std::make_unique<UnneededCapture>(context_.turns.HandOver(Work::kSnapshot), std::move(captured->source));
    return snapshot_schedule_.Succeed(context_.Now(), context_.core->snapshot());
  }
  absl::StatusOr<SnapshotHead> head = context_.HeadOf(*captured);
  if (!head.ok()) return OnSnapshotWritten(head.status());
  capture_end_ = captured->position.end;
  context_.snapshots->Write(
      *std::move(head), std::move(captured->source), [this](absl::StatusOr<SnapshotInfo> written) {
        context_.RunUnlessStopped([this, written = std::move(written)] { OnSnapshotWritten(written); });
      });
}

void SnapshotDriver::OnSnapshotWritten(absl::StatusOr<SnapshotInfo> written) {
  if (!context_.fault.ok()) return;
  if (context_.core->snapshot().end >= capture_end_) {
    // Discard the snapshot that this node just wrote, because a newer snapshot arrived from the leader meanwhile.
    if (written.ok() && written->id != context_.core->snapshot()) context_.snapshots->Remove(written->id);
    return snapshot_schedule_.Succeed(context_.Now(), context_.core->snapshot());
  }
  if (!written.ok()) {
    snapshot_schedule_.Fail(context_.Now(), written.status());
    failing_snapshots_.Holds(context_.Now(), [&](absl::string_view lasts) {
      context_.Log(LogLevel::kWarning, "snapshot",
                   absl::StrCat("event=snapshot_failed cause=\"", written.status().message(),
                                "\" log=\"not trimmed\" next=\"tried again later\"", lasts));
    });
    return;
  }
  failing_snapshots_.Ends(context_.Now(), [](absl::string_view) {});  // snapshot_taken below reports the recovery
  context_.Log(LogLevel::kInfo, "snapshot",
               absl::StrCat("event=snapshot_taken end=", written->id.end.value(), " epoch=", written->id.epoch.value(),
                            " bytes=", written->bytes));
  previous_ = context_.core->snapshot();
  log_sizes_.Add(written->id, snapshot_schedule_.bytes_in_capture());
  const LogPosition start = NextLogStart();
  log_sizes_.ForgetBelow(start.end);
  context_.core->SnapshotTaken(context_.Now(), *written, start);
  if (start.end > Offset()) log_.TrimLog(start);
  if (start.end < previous_.end) context_.snapshots->RemoveOlderThan(previous_);
  context_.sink->SnapshotTaken(written->id);
  snapshot_schedule_.NoteSize(written->bytes);
  context_.tenancy.resources().NoteCopy(Work::kSnapshot, written->bytes);
  snapshot_schedule_.Succeed(context_.Now(), written->id);
}

uint64_t SnapshotDriver::RetainedBytes() const {
  if (context_.disk_room.is_short()) return 0;
  const SnapshotPolicy& policy = context_.options.snapshots;
  const bool is_requested = snapshot_schedule_.is_requested();
  // A host requests snapshots to keep the log that its groups share within its bound.
  if (context_.tenancy.sharing().disk && is_requested) return 0;
  // Snapshots that only shorten a database's note may come each second, so they must not shorten a group's log too.
  const bool retains = context_.checkpoints != nullptr && !is_requested &&
                       (!context_.tenancy.sharing().disk || snapshot_schedule_.is_early());
  return policy.retained_log_bytes.value_or(retains ? policy.log_bytes : 0);
}

// The log is trimmed at most to the previous snapshot. If the new snapshot turns out corrupt, this node can rebuild the
// state from the previous snapshot and the log (F-D03).
LogPosition SnapshotDriver::NextLogStart() const {
  const uint64_t retained = RetainedBytes();
  const LogPosition present = context_.core->log_start();
  LogPosition start = previous_;
  if (snapshot_schedule_.bytes_in_capture() < retained) {
    const LogPosition kept = log_sizes_.StartOfLast(retained);
    if (kept.end < start.end) start = kept.end > present.end ? kept : present;
  }
  return offer_.Pins(start) ? present : start;
}

bool SnapshotDriver::FollowerNeedsOldLog() const {
  const raft::EngineCore& core = *context_.core;
  return std::ranges::any_of(core.Progress(), [&](const raft::ReplicaProgress& replica) {
    return replica.durable_end >= core.log_start().end && replica.durable_end < core.snapshot().end &&
           replica.last_fetch > context_.Now() + -context_.options.timeouts.fetch;
  });
}

bool SnapshotDriver::ShortenLog(std::shared_ptr<void> until_done, bool is_urgent) {
  if (!context_.fault.ok() || context_.stopping || feed_.apply_stalled()) return false;
  const bool is_able = !snapshot_schedule_.IsUnable(context_.Now());
  if (shortening_ != nullptr || !MayCapture()) return is_able;
  shortening_ = std::move(until_done);
  if (is_able && feed_.applied_end() > context_.core->snapshot().end) {
    snapshot_schedule_.Request(context_.Now(), [this, is_urgent](const absl::StatusOr<LogPosition>& taken) {
      taken.ok() ? TrimForHost(is_urgent) : EndShortening();
    });
  } else {
    TrimForHost(is_urgent);
  }
  return is_able;
}

void SnapshotDriver::TrimForHost(bool is_urgent) {
  const raft::EngineCore& core = *context_.core;
  const bool is_needed = offer_.Pins(core.snapshot()) || (!is_urgent && FollowerNeedsOldLog());
  core.snapshot().end > core.log_start().end && !is_needed ? Cover(core.log_start().end) : EndShortening();
}

void SnapshotDriver::MakeRoom() {
  const DiskRoom& room = context_.disk_room;
  const raft::EngineCore& core = *context_.core;
  if (room.is_full()) offer_.GiveWay();
  // A follower that loses its place in the log needs a checkpoint, which this node may have to refuse.
  const bool follower_lags = FollowerNeedsOldLog();
  spares_followers_until_ = follower_lags && room.is_short()
                                ? std::min(spares_followers_until_, context_.Now() + kSparesFollowersMax)
                                : Instant::Infinite();
  if (!room.is_short() || !MayTakeSnapshot() || (follower_lags && context_.Now() < spares_followers_until_)) return;
  if (core.snapshot().end > core.log_start().end) {
    if (!offer_.Pins(core.snapshot())) Cover(core.log_start().end);
    return;
  }
  // A database's snapshot is small, also if the last one was a checkpoint.
  const bool fits = context_.checkpoints != nullptr || snapshot_schedule_.last_size() < room.free() / 2;
  const bool pays = snapshot_schedule_.bytes_since_last() > (room.is_full() ? 0 : room.reserve() / 4);
  if (fits && pays && !snapshot_schedule_.running()) snapshot_schedule_.Hasten();
}

// ---- Serving and receiving snapshots -----------------------------------------------------------------

void SnapshotDriver::PerformSnapshotEffects(raft::Effects& effects) {
  if (effects.overtaken_download.has_value()) LogOvertaken(*effects.overtaken_download);
  if (context_.snapshots == nullptr) {
    for (const raft::ReadSnapshotChunk& read : effects.read_snapshot) {
      context_.RunUnlessStopped(
          [this, id = read.id] { context_.core->SnapshotChunkRead(context_.Now(), id, NoStore()); });
    }
    if (effects.write_snapshot.has_value()) {
      context_.RunUnlessStopped([this, id = effects.write_snapshot->id] {
        context_.core->SnapshotChunkWritten(context_.Now(), id, NoStore());
      });
    }
    if (effects.verify_snapshot.has_value()) {
      context_.RunUnlessStopped(
          [this, id = effects.verify_snapshot->id] { context_.core->SnapshotVerified(context_.Now(), id, NoStore()); });
    }
    return;
  }
  for (const raft::ReadSnapshotChunk& read : effects.read_snapshot) {
    ReadChunk(read.peer, read.snapshot, read.position,
              static_cast<uint32_t>(std::min<uint64_t>(read.bytes_max, read.bytes_left)),
              [this, id = read.id, file = read.snapshot](absl::StatusOr<raft::SnapshotChunk> chunk) {
                context_.RunUnlessStopped([this, id, file, chunk = std::move(chunk)]() mutable {
                  if (absl::IsNotFound(chunk.status()) || ReasonOf(chunk.status()) == Reason::kCorruption) {
                    CheckServed(file);
                    chunk = absl::NotFoundError("the snapshot is gone");
                  }
                  context_.core->SnapshotChunkRead(context_.Now(), id, std::move(chunk));
                });
              });
  }
  if (effects.abandon_snapshot) context_.snapshots->Abandon();
  if (effects.write_snapshot.has_value()) {
    const uint64_t id = effects.write_snapshot->id;
    const LogPosition file = effects.write_snapshot->info.id;
    context_.tenancy.resources().NoteCopy(Work::kDownload, effects.write_snapshot->info.bytes);
    LogProgress(effects.write_snapshot->info, effects.write_snapshot->position);
    context_.snapshots->WriteChunk(*std::move(effects.write_snapshot), [this, id, file](absl::Status written) {
      context_.RunUnlessStopped([this, id, file, written = std::move(written)] {
        if (!written.ok()) ReportFailedDownload(file, written.message());
        context_.core->SnapshotChunkWritten(context_.Now(), id, written);
      });
    });
  }
  if (effects.verify_snapshot.has_value()) {
    const raft::VerifySnapshot& verify = *effects.verify_snapshot;
    context_.snapshots->Verify(verify.info, [this, verify](absl::StatusOr<SnapshotWorker::VotersAt> voters) {
      context_.RunUnlessStopped([this, verify, voters = std::move(voters)] {
        if (!voters.ok()) LogRefusedSnapshot(verify.info, voters.status());
        context_.core->SnapshotVerified(context_.Now(), verify.id, voters);
      });
    });
  }
  if (effects.check_snapshot.has_value()) CheckServed(*effects.check_snapshot);
  if (effects.snapshot_wanted && context_.checkpoints != nullptr) offer_.Want();
  if (effects.install_snapshot.has_value()) {
    QUORATE_MARK("C-29");
    feed_.Install(effects.install_snapshot->info.id);
  }
}

LogPosition SnapshotDriver::served() const {
  if (context_.is_unsound()) return {};
  return context_.checkpoints == nullptr ? context_.core->snapshot() : offer_.id();
}

void SnapshotDriver::WantForPeer() {
  if (context_.checkpoints != nullptr) offer_.WantForRepair();
}

void SnapshotDriver::ReadChunk(NodeId peer, LogPosition id, uint64_t position, uint32_t bytes_max,
                               SnapshotWorker::Done<absl::StatusOr<raft::SnapshotChunk>> done) {
  if (context_.is_unsound()) return std::move(done)(absl::NotFoundError("this member's state is unsound"));
  if (!context_.tenancy.sharing().turns) return ReadBookedChunk(peer, id, position, bytes_max, std::move(done));
  const raft::SnapshotTurn turn = context_.tenancy.resources().BookPiece(bytes_max);
  context_.RunLater(turn.at - context_.Now(), [this, peer, id, position, turn, done = std::move(done)]() mutable {
    ReadBookedChunk(peer, id, position, turn.bytes_max, std::move(done));
  });
}

void SnapshotDriver::ReadBookedChunk(NodeId peer, LogPosition id, uint64_t position, uint32_t bytes_max,
                                     SnapshotWorker::Done<absl::StatusOr<raft::SnapshotChunk>> done) {
  context_.ReadForPeer(peer, [this, id, position, bytes_max, done = std::move(done)](Tenancy::Turn turn) mutable {
    auto read = [turn = std::move(turn), done = std::move(done)](absl::StatusOr<raft::SnapshotChunk> chunk) mutable {
      std::move(done)(std::move(chunk));
    };
    if (context_.checkpoints != nullptr) return offer_.ReadChunk(id, position, bytes_max, std::move(read));
    context_.snapshots->ReadChunk(id, position, bytes_max, std::move(read));
  });
}

void SnapshotDriver::CheckServed(LogPosition id) {
  context_.checkpoints == nullptr ? CheckSnapshot(id) : offer_.Check(id);
}

void SnapshotDriver::ReportFailedDownload(LogPosition id, absl::string_view cause) {
  if (feed_.applied_end() >= id.end) return;
  failed_download_end_ = feed_.applied_end() + 1;
  context_.problems.Raise(TransferProblem(cause));
}

void SnapshotDriver::LogProgress(const SnapshotInfo& info, uint64_t bytes) {
  if (bytes > 0 && context_.Now() < progress_logged_at_ + kProgressInterval) return;
  progress_logged_at_ = context_.Now();
  context_.Log(
      LogLevel::kInfo, "snapshot",
      absl::StrCat("event=snapshot_progress end=", info.id.end.value(), " received=", bytes, " of=", info.bytes));
}

void SnapshotDriver::LogRefusedSnapshot(const SnapshotInfo& info, const absl::Status& why) {
  ReportFailedDownload(info.id, why.message());
  refused_snapshots_.Holds(context_.Now(), [&](absl::string_view lasts) {
    context_.Log(LogLevel::kWarning, "snapshot",
                 absl::StrCat("event=snapshot_refused leader=", context_.core->leader().id.value(),
                              " end=", info.id.end.value(), " epoch=", info.id.epoch.value(), " cause=\"",
                              why.message(), "\" next=\"downloads the snapshot again later\"", lasts));
  });
}

void SnapshotDriver::LogOvertaken(const raft::OvertakenDownload& download) {
  const bool ours = download.follower == context_.options.self.id;
  if (!ours) snapshot_schedule_.Overtaken();
  if (ours) ReportFailedDownload(download.snapshot, "the leader doesn't have that copy any more");
  overtaken_downloads_.Holds(context_.Now(), [&](absl::string_view lasts) {
    context_.Log(LogLevel::kWarning, "snapshot",
                 absl::StrCat("event=snapshot_overtaken follower=", download.follower.value(),
                              " end=", download.snapshot.end.value(), " bytes=", download.bytes,
                              " cause=\"the leader removed the snapshot before the download finished\" next=\"",
                              ours ? "downloads a newer snapshot" : "waits longer before it takes the next snapshot",
                              "\"", lasts));
  });
}

// ---- Repairs (F-D03) ---------------------------------------------------------------------------------

void SnapshotDriver::CheckSnapshot(LogPosition id) {
  if (checking_.insert(id).second) CheckSnapshot(id, absl::ZeroDuration(), [this, id](bool) { checking_.erase(id); });
}

void SnapshotDriver::CheckSnapshot(LogPosition id, absl::Duration pause, absl::AnyInvocable<void(bool) &&> done) {
  auto checked = [this, id, done = std::move(done)](absl::Status found) mutable {
    context_.RunUnlessStopped([this, id, found = std::move(found), done = std::move(done)]() mutable {
      if (!context_.fault.ok()) return;
      if (ReasonOf(found) == Reason::kCorruption) {
        context_.Log(
            LogLevel::kError, "snapshot",
            absl::StrCat("event=snapshot_damaged end=", id.end.value(), " epoch=", id.epoch.value(), " cause=\"",
                         found.message(), "\" next=\"serves it no more, and takes a new one if it was the newest\""));
        context_.core->SnapshotDamaged(context_.Now(), id);
        context_.snapshot_damage = absl::StrCat("the snapshot up to offset ", id.end.value(), " is damaged or missing");
        damaged_end_ = std::max(damaged_end_, id.end);
      }
      std::move(done)(found.ok());
    });
  };
  context_.snapshots->Check(id, std::move(checked), pause);
}

void SnapshotDriver::ReplaceDamaged() {
  if (context_.core->snapshot().end < damaged_end_) return RequestForRepair();
  context_.Log(LogLevel::kWarning, "snapshot",
               absl::StrCat("event=snapshot_replaced end=", damaged_end_.value(),
                            " by=", context_.core->snapshot().end.value()));
  damaged_end_ = Offset(0);
  context_.snapshot_damage.clear();
  context_.metrics.repairs.Add();
  context_.snapshots->RemoveDamaged();
}

void SnapshotDriver::RequestForRepair() {
  if (!MayTakeSnapshot() || std::exchange(requested_for_repair_, true)) return;
  snapshot_schedule_.Request(context_.Now(), [this](const absl::StatusOr<LogPosition>& taken) {
    absl::Duration pause = context_.options.timeouts.request;
    if (taken.ok()) {
      failed_for_repair_ = 0;
    } else {
      pause = ExponentialBackoff(SnapshotSchedule::kRetryMin, SnapshotSchedule::kRetryMax, failed_for_repair_++);
    }
    context_.RunLater(pause, [this] { requested_for_repair_ = false; });
  });
}

void SnapshotDriver::Cover(Offset offset) {
  const LogPosition id = context_.core->snapshot();
  if (id.end <= offset) return RequestForRepair();
  if (std::exchange(covering_, true)) return;
  // the snapshot becomes the only one, and may have rotted too.
  CheckSnapshot(id, absl::ZeroDuration(), [this, id](bool intact) {
    covering_ = false;
    if (intact && id == context_.core->snapshot() && !feed_.loading()) TrimTo({.id = id});
    EndShortening();
  });
}

bool SnapshotDriver::MaySkipTo(LogPosition id) const {
  const raft::EngineCore& core = *context_.core;
  // A leader owes its proposals their results, which a snapshot doesn't have.
  return context_.snapshots != nullptr && MayTakeSnapshot() && core.role() != ReplicaRole::kLeader &&
         !feed_.Applying() && id.end > feed_.applied_end() &&
         id.end <= std::min(core.high_watermark(), core.durable_end());
}

void SnapshotDriver::SkipTo(const SnapshotInfo& info) {
  TrimTo(info);
  if (context_.core->snapshot() == info.id) feed_.Install(info.id);
}

void SnapshotDriver::TrimTo(const SnapshotInfo& info) {
  context_.core->SnapshotTaken(context_.Now(), info, info.id);
  if (context_.core->log_start() == info.id) log_.TrimLog(info.id);
}

}  // namespace quorate::quorum
