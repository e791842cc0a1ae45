#include "quorum/state/compaction/checkpoint_offer.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/retry.h"

namespace quorate::quorum {
namespace {

constexpr char kCheckpointFailing[] = "checkpoint_failing";
constexpr char kCheckpointSlow[] = "checkpoint_slow";
constexpr absl::Duration kCheckpointSlowAfter = absl::Minutes(1);
constexpr absl::Duration kCheckpointHandOverAfter = absl::Minutes(5);
// A minute by default, which lets a follower restart and resume its download.
constexpr int kIdleFetchTimeouts = 100;
constexpr int kIdleFetchTimeoutsOnHost = 6;
// A follower repeats its wish within a fetch timeout, for as long as it verifies the copy.
constexpr int kQuietFetchTimeouts = 2;

}  // namespace

absl::Duration CheckpointOffer::IdleMax() const {
  return (context_.tenancy.sharing().turns ? kIdleFetchTimeoutsOnHost : kIdleFetchTimeouts) *
         context_.options.timeouts.fetch;
}

void CheckpointOffer::Want() {
  wanted_ = true;
  needed_at_ = context_.Now();
}

void CheckpointOffer::WantForRepair() {
  serves_repair_ = true;
  Want();
}

bool CheckpointOffer::IsAwaitedByFollower() const {
  const Offset from = pinned_from_.value_or(offered_.id.end);
  return std::ranges::any_of(context_.core->Progress(), [&](const raft::ReplicaProgress& replica) {
    if (context_.tenancy.sharing().turns && replica.busy) return false;  // as a replica without room is
    return replica.durable_end < from && replica.last_fetch.value_or(Instant()) >= began_at_;
  });
}

Offset CheckpointOffer::OwedFrom() const {
  // The first failure may be a passing one, and an attempt that follows it may succeed.
  const bool owes = failures_ > 1 && !making_ && context_.core->role() == ReplicaRole::kLeader &&
                    context_.Now() - needed_at_ < kQuietFetchTimeouts * context_.options.timeouts.fetch;
  return owes ? context_.core->epoch_start() : Offset(INT64_MAX);
}

void CheckpointOffer::Advance(bool may_capture) {
  if (is_offered() && offered_.id.end < context_.core->log_start().end) Drop("the log begins after it");
  if (pinned_from_.has_value()) {
    const uint64_t unit = std::max({copy_bytes_, context_.options.snapshots.log_bytes, SnapshotPolicy().log_bytes});
    const int factor = making_ ? SnapshotSchedule::kPatienceMax : patience_;
    if ((feed_.handed_out_bytes() - bytes_when_pinned_) / static_cast<uint64_t>(factor) > unit) {
      patience_ = std::min(2 * patience_, SnapshotSchedule::kPatienceMax);
      Drop("the log has grown too much meanwhile");
    }
  }
  if (context_.tenancy.sharing().turns && is_offered() && !serves_repair_) {
    if (context_.core->role() != ReplicaRole::kLeader) Drop("this member doesn't lead any more");
    if (is_delivered_ && !IsAwaitedByFollower()) Drop("the members have it");
  }
  MakeIfWanted(may_capture);
  if (!making_ && !is_offered()) context_.turns.End(Work::kCheckpoint);
}

void CheckpointOffer::MakeIfWanted(bool may_capture) {
  // A peer repeats its request until it gets an offer, so no wish has to be remembered.
  if (!std::exchange(wanted_, false) || making_ || is_offered()) return;
  if (context_.disk_room.refuses_checkpoints()) return ReportFailure(context_.disk_room.Text());
  if (!may_capture || feed_.applied_end() == Offset(0) || context_.Now() < retry_at_) return;
  if (context_.tenancy.sharing().turns && feed_.apply_stalled()) return;
  const auto renew_wish = [this] {
    const bool serves = serves_repair_ || context_.core->role() == ReplicaRole::kLeader;
    wanted_ = serves && context_.Now() - needed_at_ < context_.options.timeouts.fetch;
  };
  if (context_.turns.Take(Work::kCheckpoint, renew_wish)) Make();
}

// A follower that is offered nothing asks again at once, and thousands may wait for minutes. So the answer waits for
// the copy. The follower's keep-alive is answered, which shows it that this leader lives.
void CheckpointOffer::HoldEmptyOffers(raft::Effects& effects) {
  if (!making_ && !context_.turns.Awaits(Work::kCheckpoint) && !wanted_) {
    for (Message& message : std::exchange(held_, {})) {
      auto& answer = std::get<FetchResponse>(message.body);
      if (context_.core->role() != ReplicaRole::kLeader || answer.epoch != context_.core->epoch()) continue;
      answer.snapshot = offered_.id;
      effects.send.push_back(std::move(message));
    }
    return;
  }
  for (auto at = effects.send.begin(); at != effects.send.end();) {
    const auto* const answer = std::get_if<FetchResponse>(&at->body);
    const auto has_same_peer = [&](const Message& held) { return held.to.id == at->to.id; };
    if (answer == nullptr || std::erase_if(held_, has_same_peer) > 0 || answer->snapshot != LogPosition()) {
      ++at;
    } else {
      held_.push_back(std::move(*at));
      at = effects.send.erase(at);
    }
  }
}

void CheckpointOffer::GiveWay() {
  if (is_offered()) {
    retry_at_ =
        context_.Now() + ExponentialBackoff(SnapshotSchedule::kRetryMin, SnapshotSchedule::kRetryMax, given_way_++);
    ReportFailure(context_.disk_room.Text());
  }
  Drop("the disk is nearly full");
}

void CheckpointOffer::Make() {
  making_ = true;
  began_at_ = context_.Now();
  if (failures_ == 0) context_.Log(LogLevel::kInfo, "snapshot", "event=checkpoint_begun");
  pinned_from_ = feed_.applied_end();
  bytes_when_pinned_ = feed_.handed_out_bytes();
  context_.RunLater(kCheckpointSlowAfter, [this, began_at = began_at_] {
    if (!making_ || began_at != began_at_ || !context_.fault.ok()) return;
    context_.problems.Raise(
        MakeProblem(kCheckpointSlow, absl::StrCat("a checkpoint for a member has been under way for over ",
                                                  absl::FormatDuration(kCheckpointSlowAfter))));
  });
  HandOverIfUnfinished(kCheckpointHandOverAfter);
  context_.sink->CaptureForPeer(
      context_.OnStrand([this](absl::StatusOr<CapturedState>& captured) { OnCaptured(captured); }));
}

// Nothing tells a hung checkpoint from a large one, so this isn't lag, which would end readiness. The checkpoint goes
// on, and the wait doubles, so that one of the voters finishes while it leads.
void CheckpointOffer::HandOverIfUnfinished(absl::Duration wait) {
  context_.RunLater(wait, [this, wait, began_at = began_at_] {
    if (!making_ || began_at != began_at_ || !context_.fault.ok()) return;
    HandOverIfUnfinished(2 * wait);
    const Instant now = context_.Now();
    const auto waits = [&](const raft::ReplicaProgress& replica) {
      return replica.durable_end < context_.core->log_start().end && replica.last_fetch > now + -kCheckpointSlowAfter;
    };
    if (context_.core->role() != ReplicaRole::kLeader || std::ranges::none_of(context_.core->Progress(), waits)) return;
    context_.Log(LogLevel::kWarning, "snapshot",
                 "event=checkpoint_overdue next=\"lets another voter lead, if possible, because a member waits\"");
    context_.core->TransferLeadership(now, /*id=*/0, std::nullopt, now + 4 * context_.options.timeouts.fetch);
  });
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
  context_.problems.Clear(kCheckpointSlow);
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
    return ReportFailure(written.status().message());
  }
  failures_ = 0;
  failing_.Ends(context_.Now(), [](absl::string_view) {});  // checkpoint_made reports the recovery
  context_.Log(LogLevel::kInfo, "snapshot",
               absl::StrCat("event=checkpoint_made end=", written->id.end.value(), " epoch=", written->id.epoch.value(),
                            " bytes=", written->bytes, " ms=", absl::ToInt64Milliseconds(context_.Now() - began_at_)));
  offered_ = *written;
  copy_bytes_ = written->bytes;
  is_delivered_ = false;
  context_.problems.Clear(kCheckpointFailing);
  pinned_from_ = written->id.end;
  needed_at_ = read_at_ = context_.Now();
  context_.tenancy.resources().NoteCopy(Work::kCheckpoint, copy_bytes_);
  context_.core->OfferSnapshot(offered_);
  if (!watches_idleness_) DropIfIdle();
}

void CheckpointOffer::DropIfIdle() {
  const Offset from = pinned_from_.value_or(offered_.id.end);
  const bool is_awaited = !is_delivered_ || IsAwaitedByFollower();
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    const Instant seen = replica.last_fetch.value_or(Instant());
    // A follower that has installed the checkpoint still needs the log that the next snapshot would trim.
    const bool catches_up = replica.durable_end >= from && replica.durable_end < context_.core->snapshot().end;
    if (catches_up) needed_at_ = std::max(needed_at_, seen);
  }
  const absl::Duration idle = context_.Now() - needed_at_;
  const absl::Duration fetch = context_.options.timeouts.fetch;
  if (idle >= IdleMax() && !making_) {
    patience_ = SnapshotSchedule::kPatience;
    watches_idleness_ = false;
    given_way_ = 0;
    context_.problems.Clear(kCheckpointFailing);
    return Drop("no member needs it");
  }
  if (!is_awaited && idle >= kQuietFetchTimeouts * fetch) Withdraw("the members have it");
  if (is_offered() && context_.Now() - read_at_ >= fetch && context_.tenancy.resources().IsAwaited(Work::kCheckpoint)) {
    Withdraw("nobody reads it, and other groups wait");
  }
  watches_idleness_ = true;
  context_.RunLater(fetch, [this] { DropIfIdle(); });
}

void CheckpointOffer::ReportFailure(absl::string_view cause) {
  context_.problems.Raise(MakeProblem(
      kCheckpointFailing, absl::StrCat("a member waits for a checkpoint, and this one can't make it: ", cause)));
  if (!watches_idleness_) DropIfIdle();
}

void CheckpointOffer::Drop(absl::string_view why) {
  pinned_from_.reset();
  Withdraw(why);
}

void CheckpointOffer::Withdraw(absl::string_view why) {
  if (!is_offered()) return;
  const LogPosition id = std::exchange(offered_, {}).id;
  context_.core->OfferSnapshot({});
  context_.checkpoints->Remove(id);
  serves_repair_ = false;
  // The next group's copy may need this one's space.
  if (std::shared_ptr<Share> turn = context_.turns.HandOver(Work::kCheckpoint))
    context_.checkpoints->Post([turn = std::move(turn)] {});
  context_.Log(LogLevel::kInfo, "snapshot",
               absl::StrCat("event=checkpoint_dropped end=", id.end.value(), " cause=\"", why, "\""));
}

void CheckpointOffer::ReadChunk(LogPosition id, uint64_t position, uint32_t bytes_max,
                                SnapshotWorker::Done<absl::StatusOr<raft::SnapshotChunk>> done) {
  if (id == offered_.id) {
    needed_at_ = read_at_ = context_.Now();
    context_.tenancy.resources().NoteCopy(Work::kCheckpoint, copy_bytes_);
  }
  context_.checkpoints->ReadChunk(
      id, position, bytes_max,
      [this, file = offered_, id, position, done = std::move(done)](absl::StatusOr<raft::SnapshotChunk> chunk) mutable {
        context_.RunUnlessStopped(
            [this, file, id, position, chunk = std::move(chunk), done = std::move(done)]() mutable {
              // The file is only a copy, so an error costs the offer and not the node.
              const bool is_current = id == file.id && file == offered_;
              if (is_current && !chunk.ok()) Drop(chunk.status().message());
              if (!is_current || !chunk.ok()) chunk = absl::NotFoundError("the checkpoint is gone");
              if (!chunk.ok()) return std::move(done)(std::move(chunk));
              const bool is_last = position + chunk->data.size() == file.bytes;
              std::move(done)(std::move(chunk));
              // `done` only queues the piece for the core, which sends none of a copy that is withdrawn by then.
              context_.RunUnlessStopped([this, file, is_last] {
                if (file == offered_) is_delivered_ = is_last;
              });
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
