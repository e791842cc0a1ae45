#include "quorum/overload/admission.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "quorate/status.h"
#include "raft/apply_backlog.h"

namespace quorate::quorum {
namespace {

constexpr char kOverloadedProblem[] = "overloaded";
constexpr int64_t kBytesPerBatch = 128;  // for its header and its messages
constexpr size_t kRefusalsPerTurn = 256;
constexpr absl::Duration kHeldLong = absl::Seconds(1);
constexpr absl::Duration kCalmAfter = absl::Seconds(1);
constexpr absl::Duration kLookAtHeldEvery = absl::Milliseconds(500);
constexpr absl::Duration kLookAtPauseEvery = absl::Milliseconds(50);
// A window that a stall has shut opens again by then.
constexpr absl::Duration kLastsAfter = absl::Seconds(2);
// After so long, no majority takes records, for example because its disks are full.
constexpr absl::Duration kUncommittedMax = absl::Seconds(3);
constexpr int64_t kGrownWindowMin = 48;
// One thread applies a batch, so the first turn after a pause must not take the whole window.
constexpr int64_t kTurnsPerHostWindow = 32;

bool IsVoterIn(const raft::Core& core, const ReplicaKey& replica) {
  return std::ranges::any_of(core.voters(), [&](const Voter& voter) { return voter.key.Matches(replica); });
}

}  // namespace

SharedWindow* Admission::shared() const {
  return context_.tenancy == nullptr ? nullptr : &context_.tenancy->resources().window();
}

// ---- Appending ----

bool Admission::MayAppend() {
  if (std::exchange(epoch_, context_.core->epoch()) != context_.core->epoch()) Reset();
  room_ = Workload::Unlimited();
  // The controller has already built on the offsets that it was promised.
  if (proposals_.has_promises()) return true;
  const Instant now = context_.Now();
  room_ = OwnRoom(now);
  if (room_.is_positive() && context_.tenancy != nullptr) {
    const Workload on_host = RoomOnHost(now);
    room_ = {std::min(room_.records, on_host.records), std::min(room_.bytes, on_host.bytes)};
  }
  if (room_.is_positive()) return true;
  proposals_.HoldQueued();
  if (!episode_.has_value()) episode_ = Episode{now, now};
  return false;
}

// Around a pause, batches meet less competition for the host's threads, and so overstate the pace.
Workload Admission::Limit() const {
  Workload limit = window_.Limit(episode_.has_value() && !episode_->may_hand_over);
  if (episode_.has_value() && episode_->has_paused) limit.records -= limit.records / 3;
  return limit;
}

// A group with quick batches has no part in the backlog. One that queues for the host's window pauses there.
bool Admission::PausesWithHost() const {
  return shared() != nullptr && shared()->is_paused() && absl::Seconds(slower_trip_) >= raft::kBusyLag &&
         !context_.tenancy->resources().IsAwaited(Work::kWindow);
}

// A host's backlog may be that of one group, on one thread. The groups that have none then needn't wait for it.
bool Admission::HasBacklog() const {
  return !batches_.empty() ||
         std::ranges::any_of(context_.core->Progress(), [this](const raft::ReplicaProgress& replica) {
           return replica.busy && IsVoterIn(*context_.core, replica.key);
         });
}

// A full window opens when it is half empty. Its next batch then keeps a follower of similar speed long enough to say
// that it is busy, and the leader doesn't take itself for the slow one.
Workload Admission::OwnRoom(Instant now) {
  if (awaits_follower_ || (PausesWithHost() && (!shared()->threads_are_free() || HasBacklog()))) return {};
  if (batches_.empty()) window_.ForgetIfIdle(now);
  if (committed_ < batches_.size() && now - batches_[committed_].trip.appended_at > kUncommittedMax) return {};
  const Workload limit = Limit();
  is_full_ = is_full_ ? !open_.IsWithinHalfOf(limit) : !(limit - open_).is_positive();
  return is_full_ ? Workload() : limit - open_;
}

Workload Admission::RoomOnHost(Instant now) {
  const bool has_turn = context_.turns.Has(Work::kWindow);
  const bool has_queue = has_turn || context_.tenancy->resources().IsAwaited(Work::kWindow);
  if (!has_queue && !shared()->has_many_groups()) return Workload::Unlimited();
  const SharedWindow::Level host = shared()->Measure(now);
  // A group that has just been much quicker than the others doesn't share what they wait for.
  if (slower_trip_ < host.lasting / 16 && now - window_.finished_at() < absl::Seconds(host.lasting / 4))
    return Workload::Unlimited();
  const Workload room = host.room();
  const int64_t records = std::min(room.records, host.limit.records / kTurnsPerHostWindow);
  if (has_turn) return {std::max<int64_t>(records, 1), std::max<int64_t>(room.bytes, 1)};
  if (room.is_positive() && (!has_queue || host.open.IsWithinHalfOf(host.limit))) return room;
  context_.turns.Take(Work::kWindow);
  return {};
}

void Admission::NoteAppended(Instant now, absl::Span<const ProposalWaiterPtr> batch) {
  Workload load{0, kBytesPerBatch};
  for (const ProposalWaiterPtr& waiter : batch) {
    // The state machine never sees a session's opening, which therefore says nothing about its pace.
    if (!waiter->opens_session) load.records += static_cast<int64_t>(waiter->record_count);
    load.bytes += static_cast<int64_t>(waiter->bytes);
  }
  open_ = open_ + load;
  is_full_ = !(Limit() - open_).is_positive();
  batches_.push_back({context_.core->log_end().end, window_.Append(now, load)});
  if (SharedWindow* const host = shared()) {
    if (batches_.size() == 1) host->AddGroups(1);
    batches_.back().ticket = host->Append(now, load, window_.longest_timeout());
    context_.turns.End(Work::kWindow);
  }
}

// ---- Finishing ----

// A new leader's first batches may hold nothing but repetitions of what its predecessor has appended.
void Admission::NoteSkipped(Offset end, int64_t records) {
  const auto batch = std::ranges::lower_bound(batches_, end, {}, &OpenBatch::end);
  if (batch == batches_.end() || batch->end != end) return;
  records = std::min(records, batch->trip.left.records);
  batch->trip.left.records -= records;
  open_.records -= records;
  if (shared() != nullptr) batch->ticket.trip.left.records -= records;
}

void Admission::AfterEvents(Offset applied) {
  context_.turns.End(Work::kWindow);
  if (batches_.empty() && !episode_.has_value()) return;
  if (context_.core->role() != ReplicaRole::kLeader || context_.core->epoch() != epoch_) return Reset();
  if (!batches_.empty()) FinishBatches(applied);
  if (!episode_.has_value()) return;
  const Instant now = context_.Now();
  if (proposals_.has_held()) RefuseLateProposals(now);
  WatchFollowers(now);
  if (now >= overload_ends_at_) ClearOverload();
  if (now - episode_->held_at >= kCalmAfter) EndEpisode();
}

void Admission::FinishBatches(Offset applied) {
  const Offset committed = context_.core->high_watermark();
  if (committed < batches_.front().end) return;
  const Instant now = context_.Now();
  SharedWindow* const host = shared();
  for (; committed_ < batches_.size() && batches_[committed_].end <= committed; ++committed_) {
    window_.Commit(now, batches_[committed_].trip);
    if (host != nullptr) host->Commit(now, batches_[committed_].ticket);
  }
  auto batch = batches_.begin();
  for (; committed_ > 0 && batch->end <= applied; ++batch, --committed_) {
    open_ = open_ - batch->trip.left;
    // One stall is no lasting overload, so the episode begins anew after it.
    if (episode_.has_value() && now - window_.finished_at() > absl::Seconds(std::max(1.0, 4 * window_.took())))
      episode_ = Episode{now, now};
    window_.Finish(now, batch->trip);
    NoteGrowth(now);
    slower_trip_ = std::max(window_.took(), batch->trip.took_before);
    if (host != nullptr) host->Finish(now, batch->ticket);
  }
  if (committed_ > 0 && batch->end - applied < batch->trip.left.records) {
    const Workload left = batch->trip.left;
    const int64_t records = left.records - (batch->end - applied);
    const Workload part{records, left.bytes * records / left.records};
    open_ = open_ - part;
    window_.Advance(batch->trip, part);
  }
  batches_.erase(batches_.begin(), batch);
  if (host != nullptr && batches_.empty()) host->AddGroups(-1);
}

void Admission::Reset() {
  if (!batches_.empty() && shared() != nullptr) shared()->AddGroups(-1);
  batches_.clear();
  committed_ = 0;
  open_ = {};
  EndEpisode();
  ClearOverload();
}

void Admission::EndEpisode() {
  episode_.reset();
  follower_wait_ = {};
  awaits_follower_ = false;
}

// A window that still grows hasn't found the capacity, so the overload doesn't count as lasting yet.
void Admission::NoteGrowth(Instant now) {
  if (!episode_.has_value() || !episode_->may_hand_over) return;
  const int64_t records = Limit().records;
  if (records < std::max(kGrownWindowMin, 2 * episode_->grown_to)) return;
  episode_->began = now;
  episode_->grown_to = records;
}

void Admission::WatchFollowers(Instant now) {
  awaits_follower_ = false;
  // A host watches for all its groups (multiraft/overload/common_pause.h).
  if (episode_->may_hand_over || context_.tenancy != nullptr) return;
  std::vector<FollowerWait::Follower> followers;
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    if (replica.priority != kPriorityNever && IsVoterIn(*context_.core, replica.key))
      followers.push_back({replica.key.id, replica.busy});
  }
  awaits_follower_ = follower_wait_.Watch(now, followers);
}

// ---- Refusing ----

// Early refusals would hide the lag by which a slow leader is found, and would fail calls that its successor can serve.
bool Admission::MayHandOver(Instant now) const {
  if (now - episode_->began < kLastsAfter) return true;
  if (now - episode_->began >= kHandOverWithin) return false;
  return std::ranges::any_of(context_.core->Progress(), [this](const raft::ReplicaProgress& replica) {
    return !replica.busy && IsVoterIn(*context_.core, replica.key);
  });
}

absl::Duration Admission::TimeNeeded(Instant now) const {
  double seconds = episode_->may_hand_over ? 0 : 2 * window_.lasting();
  // The waits for a host's threads vary more, and a refusal has to queue for them too.
  if (context_.turns.Awaits(Work::kWindow)) seconds = std::max(seconds, 3 * shared()->Measure(now).lasting);
  // After a pause all groups append at once, so the next batch may take longer than the last ones.
  if (PausesWithHost()) seconds = std::max(seconds, 3 * slower_trip_);
  // The queue is shorter than it could be, so that it is gone soon after the overload.
  // One patient caller must not raise this margin beyond what the others have.
  const absl::Duration usual_timeout = std::min(window_.longest_timeout(), Proposal().timeout);
  seconds = std::max(seconds, std::min(4 * seconds, 0.4 * absl::ToDoubleSeconds(usual_timeout)));
  // Some proposals must remain, because only they can show that the pace has improved.
  return std::min(absl::Seconds(seconds), window_.longest_timeout() * 0.8);
}

void Admission::RefuseLateProposals(Instant now) {
  episode_->held_at = now;
  episode_->has_paused |= PausesWithHost();
  episode_->may_hand_over = episode_->may_hand_over && MayHandOver(now);
  const absl::Duration needed = TimeNeeded(now);
  const bool refuses = proposals_.NextHeldDeadline() <= now + needed;
  // A caller that limits its open calls may never be refused.
  const bool is_long = now - proposals_.queued_since() >= kHeldLong && proposals_.queued_records() > Limit().records;
  if (refuses || is_long) ReportOverload(now);
  if (refuses) {
    proposals_.RefuseHeld(
        now + needed, kRefusalsPerTurn,
        MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                  absl::StrCat("the leader can't finish the proposal in time: ", open_.records,
                               " records are unfinished, and ", proposals_.queued_records(), " wait",
                               context_.turns.Awaits(Work::kWindow) ? " behind its host's other groups" : "")));
  }
  look_at_ = std::min(proposals_.NextHeldDeadline() + -needed,
                      now + (PausesWithHost() ? kLookAtPauseEvery : kLookAtHeldEvery));
}

void Admission::ReportOverload(Instant now) {
  if (shared() != nullptr) shared()->NoteOverload();
  if (!std::exchange(overload_ends_at_, now + kCalmAfter).is_infinite()) return;
  context_.problems.Raise(MakeProblem(kOverloadedProblem, "proposals arrive faster than this leader finishes them"));
}

void Admission::ClearOverload() {
  if (!std::exchange(overload_ends_at_, Instant::Infinite()).is_infinite()) context_.problems.Clear(kOverloadedProblem);
}

Instant Admission::NextDeadline() const {
  if (!episode_.has_value()) return Instant::Infinite();
  return std::min(overload_ends_at_, proposals_.has_held() ? look_at_ : episode_->held_at + kCalmAfter);
}

}  // namespace quorate::quorum
