#include "quorum/flow/lag.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/invariant.h"
#include "base/little_endian.h"
#include "quorate/limits.h"
#include "quorum/flow/shared_window.h"
#include "quorum/flow/throttle.h"
#include "raft/apply_backlog.h"

namespace quorate::quorum {
namespace {

// Notes, questions and the leader's own record are no finer than this.
constexpr absl::Duration kLagStep = absl::Milliseconds(100);
// One call of Apply can take a leader's whole window.
constexpr absl::Duration kLagNoteLife = absl::Seconds(3);
// It spans the pause between two attempts of a Raft topic's move.
constexpr absl::Duration kNewcomerLife = absl::Seconds(15);
constexpr int16_t kStartingHostLevel = 7;
constexpr double kSaturatedShare = 0.7;  // a throttled leader is saturated too
constexpr double kSpareShare = 0.5;

// A host's port has a strand too. A call from that one is a race, which tests on a single thread would otherwise miss.
bool IsOnStrand(const EngineContext& context) { return QUORATE_INVARIANT(context.strand.RunsHere()); }

}  // namespace

void Lag::AfterEvents(const CatchUp& catch_up) {
  const raft::EngineCore& core = *context_.core;
  const bool works = feed_.finished() < core.high_watermark();
  if (works != is_working_ || feed_.reached() != measured_end_) MeasureWork(works);
  if (core.role() == ReplicaRole::kFollower) MeasureOwnWait(catch_up);
  is_ready_ = catch_up.has_state() && catch_up.is_done();
  if (std::exchange(epoch_, core.epoch()) != core.epoch()) {
    sent_ = {};
    milestones_.clear();
    received_.clear();
    reviews_.clear();
    awaited_ = kNoNode;
  }
  if (core.role() != ReplicaRole::kLeader) return SendNoteIfDue(catch_up);
  if (milestones_.empty()) {
    milestones_ = {{feed_.reached(), Instant()}};
    leads_since_ = context_.Now();
  }
  for (const NodeId voter : std::exchange(to_ask_, {})) link_.Ask(voter, SideTopic::kLag, "");
  if (feed_.reached() <= milestones_.back().end) return;
  const Instant now = context_.Now();
  NoteMilestone(now);
  if (now - watched_at_ >= kLagStep) WatchFollowers(now);
}

// A call of the state machine may take all that is committed when the last one ends. So the record that is committed
// next waits longest.
void Lag::MeasureOwnWait(const CatchUp& catch_up) {
  const Offset committed = context_.core->high_watermark();
  const bool is_idle = feed_.flushed() >= committed;
  if (is_idle || (!timed_.at.is_infinite() && feed_.flushed() >= timed_.end)) {
    timed_wait_ = is_idle ? absl::ZeroDuration() : context_.Now() - timed_.at;
    timed_ = {committed + 1, Instant::Infinite()};
  } else if (timed_.at.is_infinite() && committed >= timed_.end) {
    timed_.at = context_.Now();
  }
  // The round under way may be one slow record, so it counts only after another slow one, or once it looks like a hang.
  const bool may_be_one = catch_up.LastingLag() < raft::kBusyLag && catch_up.Lag() < kReviewPeriod;
  own_wait_ = std::max(timed_wait_, may_be_one ? catch_up.LastingLag() : catch_up.Lag());
}

// A host's quiet group often has no records of its own to measure. Its next one will still wait for a thread.
absl::Duration Lag::own_wait() const {
  const SharedWindow* const shared = context_.tenancy.shared_window();
  return shared == nullptr ? own_wait_ : std::max(own_wait_, shared->thread_wait());
}

void Lag::MeasureWork(bool works) {
  const Instant now = context_.Now();
  measured_end_ = feed_.reached();
  busy_share_ = BusyShare(now);
  share_at_ = now;
  is_working_ = works;
}

double Lag::BusyShare(Instant now) const {
  const double weight = std::min(static_cast<double>(now.nanos() - share_at_.nanos()) * 1e-9, 1.0);
  return (1 - weight) * busy_share_ + (is_working_ ? weight : 0);
}

// ---- Notes ----

// The first note precedes the word that this follower is busy, and the last one says that its lag has ended.
void Lag::SendNoteIfDue(const CatchUp& catch_up) {
  if (context_.owner == QuorumOwner::kController || context_.owner == QuorumOwner::kBroker) return;  // never paced
  if (context_.core->role() != ReplicaRole::kFollower || feed_.loading()) return;
  const bool lags = is_working_ && (!catch_up.is_done() || catch_up.Lag() >= raft::kBusyLag / 2);
  // The leader takes this follower for busy until its next fetch, even if the lag has needed no new note.
  owes_last_note_ |= lags;
  if (!owes_last_note_ || feed_.reached() == sent_.reached) return;
  if (is_working_ && context_.Now() < sent_.at + kLagStep) return;
  const NodeId leader = context_.core->leader().id;
  if (leader == kNoNode) return;
  owes_last_note_ = lags;
  SendNote(leader);
}

void Lag::SendNote(NodeId leader) {
  sent_ = {.reached = feed_.reached(), .at = context_.Now()};
  std::string bytes;
  AppendLittleEndian<int64_t>((is_ready_ ? feed_.applied_end() : kNoOffset).value(), &bytes);
  AppendLittleEndian<int64_t>(sent_.reached.value(), &bytes);
  AppendLittleEndian(static_cast<uint8_t>(100 * BusyShare(sent_.at)), &bytes);
  if (context_.tenancy.is_catching_up() && context_.core->level().committed >= kStartingHostLevel) bytes += '\1';
  link_.Ask(leader, SideTopic::kLag, bytes);
}

void Lag::Receive(const SideMessage& message) {
  if (message.bytes.empty()) return SendNote(message.from.replica.id);
  ByteReader in(message.bytes);
  Note note{.applied = Offset(in.Take<int64_t>()), .at = context_.Now()};
  note.reached = Offset(in.Take<int64_t>());
  note.busy_share = in.Take<uint8_t>() / 100.0;
  note.is_starting = note.applied == kNoOffset || !in.AtEnd();
  if (!in.ok() || note.reached < Offset(0) || note.reached > context_.core->log_end().end) return;
  if (context_.core->role() != ReplicaRole::kLeader || context_.core->epoch() != epoch_) return;
  if (const Note* const last = NoteOf(message.from.replica)) note.lag_before = LagAt(note.at, last->reached);
  if (received_.size() <= limits::kVotersMax + limits::kObserversMax) received_[message.from.replica] = note;
  WatchFollowers(note.at);
}

const Lag::Note* Lag::NoteOf(const ReplicaKey& replica) const {
  const Note* newest = nullptr;
  for (const auto& [key, note] : received_) {
    if (replica.Matches(key) && (newest == nullptr || note.at > newest->at)) newest = &note;
  }
  return newest;
}

bool Lag::HasApplied(const ReplicaKey& replica, Offset end, Instant since) const {
  const Note* const note = NoteOf(replica);
  return note != nullptr && note->applied >= end && note->at >= since && context_.Now() - note->at <= kLagNoteLife;
}

std::vector<ReplicaKey> Lag::Loading() const {
  std::vector<ReplicaKey> loading;
  if (!IsOnStrand(context_) || !context_.runs()) return loading;
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    if (replica.busy && !HasApplied(replica.key, Offset(0), Instant())) loading.push_back(replica.key);
  }
  return loading;
}

// ---- The measure ----

void Lag::NoteMilestone(Instant now) {
  if (milestones_.size() == 1 || now - milestones_.back().at >= kLagStep) milestones_.push_back({{}, now});
  milestones_.back().end = feed_.reached();
  while (now - milestones_[1].at > kCaughtUpLag) milestones_.erase(milestones_.begin());
}

// No rule tells longer lags apart, so they are infinite.
absl::Duration Lag::LagAt(Instant now, Offset reached) const {
  const auto milestone = std::ranges::upper_bound(milestones_, reached, {}, &Milestone::end);
  if (milestone == milestones_.end()) return absl::ZeroDuration();
  return milestone == milestones_.begin() ? absl::InfiniteDuration() : now - milestone->at;
}

// A replica moves in steps of one call of Apply, and its lag is least when it reports one. Its callers, and its writes
// as a new leader, wait for the whole next step.
absl::Duration Lag::LagBy(Instant now, const Note& note) const {
  return std::max(LagAt(now, note.reached), note.lag_before);
}

// A newcomer may lead as soon as it votes, and its lag then delays all writes. So it first catches up fully.
bool Lag::IsBehind(const raft::ReplicaProgress& replica) const {
  const Note* const note = replica.busy ? NoteOf(replica.key) : nullptr;
  if (note == nullptr) return false;
  const auto review = reviews_.find(replica.key);
  if (newcomers_.contains(replica.key.id) && review != reviews_.end() && review->second.gains) return true;
  return LagBy(context_.Now(), *note) > kCaughtUpLag;
}

std::vector<ReplicaKey> Lag::Behind() const {
  std::vector<ReplicaKey> behind;
  if (!IsOnStrand(context_) || !context_.runs()) return behind;
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    if (IsBehind(replica)) behind.push_back(replica.key);
  }
  return behind;
}

// ---- Whom the leader waits for ----

void Lag::ExpectNewcomer(NodeId node) {
  if (IsOnStrand(context_)) newcomers_[node] = context_.Now() + kNewcomerLife;
}

void Lag::WatchFollowers(Instant now) {
  watched_at_ = now;
  std::erase_if(newcomers_, [now](const auto& newcomer) { return newcomer.second < now; });
  const std::vector<raft::ReplicaProgress> replicas = context_.core->Progress();
  std::erase_if(received_, [&](const auto& entry) {
    const auto is_busy = [&](const raft::ReplicaProgress& each) { return each.busy && each.key.Matches(entry.first); };
    return now - entry.second.at > kCaughtUpLag && std::ranges::none_of(replicas, is_busy);
  });
  const std::vector<Voter>& voters = context_.core->voters();
  size_t caught_up = 1;
  size_t within_a_second = 1;
  bool has_working_voter = false;
  NodeId slow_voter = kNoNode;
  std::map<ReplicaKey, Review> reviews;
  // A majority that got a second behind would fail its own callers, so the throttle begins before that.
  const absl::Duration lag_max = std::exchange(awaited_, kNoNode) == kNoNode ? raft::kSlowLag : raft::kBusyLag;
  for (const raft::ReplicaProgress& replica : replicas) {
    const bool votes = std::ranges::any_of(voters, [&](const Voter& voter) { return voter.key.Matches(replica.key); });
    const Note* const note = replica.busy ? NoteOf(replica.key) : nullptr;
    // A voter that is down isn't busy, but its log ends. A new leader doesn't know how old an earlier gap is, and on a
    // host it would throttle all groups for it.
    const absl::Duration lag =
        std::min(note != nullptr ? LagBy(now, *note) : LagAt(now, replica.durable_end), now - leads_since_);
    if (votes && lag <= kCaughtUpLag) ++within_a_second;
    has_working_voter |= votes && note != nullptr && !note->is_starting && now - note->at <= kLagNoteLife;
    if (votes && lag <= lag_max) {
      ++caught_up;
    } else if (votes && note != nullptr) {
      slow_voter = replica.key.id;
    }
    // A host's quiet groups get ready long before its backlog is gone, and then fall behind again for the others.
    if (votes && note != nullptr && note->is_starting) ExpectNewcomer(replica.key.id);
    if (note == nullptr || (!votes && !newcomers_.contains(replica.key.id))) continue;
    if (const std::optional<Review> review = ReviewOf(now, replica.key, *note)) {
      reviews.emplace(replica.key, *review);
      if (review->gains && now - note->at <= kLagNoteLife) awaited_ = replica.key.id;
    }
  }
  reviews_ = std::move(reviews);
  if (2 * caught_up <= voters.size() && awaited_ == kNoNode) awaited_ = slow_voter;
  // A majority that fell ever further behind would need as long to take over from this leader.
  share_ = 2 * within_a_second <= voters.size() && has_working_voter ? kLeastShare : kThrottledShare;
  SharedWindow* const shared = context_.tenancy.shared_window();
  if (awaited_ != kNoNode && shared != nullptr) shared->EngageThrottle(now, share_);
}

// Returns nothing if nobody waits for the replica. The wait begins before it stops being caught up, and ends well
// before that, so that a restart's gate doesn't find it behind again at once.
std::optional<Lag::Review> Lag::ReviewOf(Instant now, const ReplicaKey& replica, const Note& note) const {
  const auto found = reviews_.find(replica);
  const Review* const last = found == reviews_.end() ? nullptr : &found->second;
  const bool is_wanted = !newcomers_.empty() || (last != nullptr && last->gains);
  if (!is_wanted || LagBy(now, note) <= (last != nullptr ? raft::kBusyLag : raft::kSlowLag)) return std::nullopt;
  const int64_t gap = feed_.reached() - note.reached;
  // A replica that loads a snapshot, or hangs, hasn't shown its speed yet.
  if (last == nullptr || now - note.at > kLagNoteLife) return Review{now, gap};
  return now - last->at < kReviewPeriod ? *last : Review{now, gap, gap < last->gap};
}

// ---- Costs ----

bool Lag::IsSaturated() const { return BusyShare(context_.Now()) >= kSaturatedShare; }

// The questions leave in AfterEvents.
std::optional<bool> Lag::HasSpareTime(const ReplicaKey& voter) {
  const Instant now = context_.Now();
  if (to_ask_.empty() && now - asked_at_ >= kLagStep) {
    asked_at_ = now;
    for (const Voter& each : context_.core->voters()) {
      if (each.key.id != context_.options.self.id) to_ask_.push_back(each.key.id);
    }
  }
  const Note* const note = NoteOf(voter);
  if (note == nullptr || now - note->at > kCaughtUpLag) return std::nullopt;
  return note->busy_share < kSpareShare;
}

}  // namespace quorate::quorum
