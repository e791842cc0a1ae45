#include "quorum/flow/lag.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/invariant.h"
#include "base/little_endian.h"
#include "quorate/limits.h"
#include "quorum/flow/shared_window.h"
#include "raft/apply_backlog.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kCaughtUpLag = absl::Seconds(1);
// Notes, questions and the leader's own record are no finer than this.
constexpr absl::Duration kLagStep = absl::Milliseconds(100);
// One call of Apply can take a leader's whole window.
constexpr absl::Duration kLagNoteLife = absl::Seconds(3);
// It spans the pause between two attempts of a Raft topic's move.
constexpr absl::Duration kNewcomerLife = absl::Seconds(15);
constexpr double kSaturatedShare = 0.7;  // a leader that pays down is saturated too
constexpr double kSpareShare = 0.5;

// A host's port has a strand too. A call from that one is a race, which tests on a single thread would otherwise miss.
bool IsOnStrand(const EngineContext& context) { return QUORATE_INVARIANT(context.strand.RunsHere()); }

}  // namespace

void Lag::AfterEvents(const CatchUp& catch_up) {
  const raft::EngineCore& core = *context_.core;
  const bool works = feed_.finished() < core.high_watermark();
  if (works != is_working_ || feed_.reached() != measured_end_) MeasureWork(works);
  own_wait_ = catch_up.LastingLag();
  has_state_ = catch_up.has_state();
  if (std::exchange(epoch_, core.epoch()) != core.epoch()) {
    sent_ = {};
    passages_.clear();
    received_.clear();
    pay_down_ = {};
  }
  if (core.role() != ReplicaRole::kLeader) return SendNoteIfDue(catch_up);
  if (passages_.empty()) passages_ = {{feed_.reached(), Instant()}};
  for (const NodeId voter : std::exchange(to_ask_, {})) link_.Ask(voter, SideTopic::kLag, "");
  if (feed_.reached() <= passages_.back().end) return;
  const Instant now = context_.Now();
  NotePassage(now);
  if (now - watched_at_ >= kLagStep) WatchFollowers(now);
}

void Lag::MeasureWork(bool works) {
  const Instant now = context_.Now();
  const int64_t records = feed_.reached() - std::exchange(measured_end_, feed_.reached());
  if (is_working_ && records > 0) recent_cost_.Note(share_at_, now, records);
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
  if ((!lags && !owes_last_note_) || feed_.reached() == sent_.reached) return;
  if (is_working_ && context_.Now() < sent_.at + kLagStep) return;
  const NodeId leader = context_.core->leader().id;
  if (leader == kNoNode) return;
  owes_last_note_ = lags;
  SendNote(leader);
}

void Lag::SendNote(NodeId leader) {
  sent_ = {.reached = feed_.reached(), .at = context_.Now()};
  std::string bytes;
  AppendLittleEndian<int64_t>((has_state_ ? feed_.applied_end() : kNoOffset).value(), &bytes);
  AppendLittleEndian<int64_t>(sent_.reached.value(), &bytes);
  AppendLittleEndian(static_cast<uint8_t>(100 * BusyShare(sent_.at)), &bytes);
  link_.Ask(leader, SideTopic::kLag, bytes);
}

void Lag::Receive(const SideMessage& message) {
  if (message.bytes.empty()) return SendNote(message.from.replica.id);
  ByteReader in(message.bytes);
  Note note{.applied = Offset(in.Take<int64_t>()), .at = context_.Now()};
  note.reached = Offset(in.Take<int64_t>());
  note.busy_share = in.Take<uint8_t>() / 100.0;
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

void Lag::NotePassage(Instant now) {
  if (passages_.size() == 1 || now - passages_.back().at >= kLagStep) passages_.push_back({{}, now});
  passages_.back().end = feed_.reached();
  while (now - passages_[1].at > kCaughtUpLag) passages_.erase(passages_.begin());
}

// No rule tells longer lags apart, so they are infinite.
absl::Duration Lag::LagAt(Instant now, Offset reached) const {
  const auto passage = std::ranges::upper_bound(passages_, reached, {}, &Passage::end);
  if (passage == passages_.end()) return absl::ZeroDuration();
  return passage == passages_.begin() ? absl::InfiniteDuration() : now - passage->at;
}

// A replica moves in steps of one call of Apply, and its lag is least when it reports one. Its callers, and its writes
// as a new leader, wait for the whole next step.
absl::Duration Lag::LagBy(Instant now, const Note& note) const {
  return std::max(LagAt(now, note.reached), note.lag_before);
}

// A newcomer may lead as soon as it votes, and its lag then delays all writes. So it first gets all that is paid down.
bool Lag::IsBehind(const raft::ReplicaProgress& replica) const {
  const Note* const note = replica.busy ? NoteOf(replica.key) : nullptr;
  if (note == nullptr) return false;
  if (newcomers_.contains(replica.key.id) && pay_down_.Awaits(replica.key)) return true;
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

// ---- Paying down ----

void Lag::ExpectNewcomer(NodeId node) {
  if (IsOnStrand(context_)) newcomers_[node] = context_.Now() + kNewcomerLife;
}

void Lag::WatchFollowers(Instant now) {
  watched_at_ = now;
  std::erase_if(newcomers_, [now](const auto& newcomer) { return newcomer.second < now; });
  std::vector<raft::ReplicaProgress> busy = context_.core->Progress();
  std::erase_if(busy, [](const raft::ReplicaProgress& replica) { return !replica.busy; });
  std::erase_if(received_, [&](const auto& entry) {
    const auto has_sent_it = [&](const raft::ReplicaProgress& replica) { return replica.key.Matches(entry.first); };
    return now - entry.second.at > kCaughtUpLag && std::ranges::none_of(busy, has_sent_it);
  });
  std::vector<PayDown::Replica> awaited;
  for (const raft::ReplicaProgress& replica : busy) {
    const auto is_it = [&](const Voter& voter) { return voter.key.Matches(replica.key); };
    if (!newcomers_.contains(replica.key.id) && std::ranges::none_of(context_.core->voters(), is_it)) continue;
    const Note* const note = NoteOf(replica.key);
    const Note known = note == nullptr ? Note{.reached = Offset(0)} : *note;
    awaited.push_back({replica.key, known.reached, LagBy(now, known)});
  }
  pay_down_.Watch(now, feed_.reached(), awaited);
  SharedWindow* const shared = context_.tenancy.shared_window();
  if (pay_down_.share() < 1 && shared != nullptr) shared->PayDownFrom(now);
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
