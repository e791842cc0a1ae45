#include "quorum/writes/voter_clocks.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "quorate/limits.h"
#include "raft/voter_set.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kClockReadingLasts = absl::Seconds(10);
// The leader's own clock is more precise than a reading, which is late by the message's way.
constexpr int64_t kOwnClockToleranceMs = 1'000;
constexpr absl::Duration kClockRoundTripMax = absl::Seconds(5);
constexpr int kClockRoundsAwaited = 3;

}  // namespace

// The idle groups of a host send nothing.
bool VoterClocks::IsUsed() const { return !context_.tenancy.sharing().links && context_.options.may_vote; }

bool VoterClocks::KnowsMajority() const {
  return 1 + readings_.size() >= raft::MajorityOf(context_.core->voters().size());
}

bool VoterClocks::HoldsRecords() const {
  if (KnowsMajority() || !IsUsed()) return false;
  return led_epoch_ != context_.core->epoch() || context_.Now() < holds_until_;
}

bool VoterClocks::Votes(NodeId node) const {
  return std::ranges::any_of(context_.core->voters(), [&](const Voter& voter) { return voter.key.id == node; });
}

int64_t VoterClocks::OwnMs() const { return absl::ToUnixMillis(context_.dependencies.clock->WallNow()); }

int64_t VoterClocks::StampMs() const {
  const int64_t own_ms = OwnMs();
  if (!IsUsed()) return own_ms;
  if (!KnowsMajority()) return 0;
  const Instant now = context_.Now();
  absl::InlinedVector<int64_t, limits::kVotersMax + 1> clocks = {own_ms};
  for (const auto& [node, reading] : readings_)
    clocks.push_back(reading.wall_ms + absl::ToInt64Milliseconds(now - reading.at));
  // Of two middle clocks this takes the earlier, because only a time that is behind can be corrected.
  const int64_t median_ms = raft::ReachedByMajority(absl::MakeSpan(clocks), own_ms);
  return std::abs(own_ms - median_ms) <= kOwnClockToleranceMs ? own_ms : median_ms;
}

void VoterClocks::Ask(NodeId peer) {
  if (!IsUsed() || peer == context_.options.self.id || !Votes(peer)) return;
  std::string bytes;
  AppendLittleEndian(context_.Now().nanos(), &bytes);
  link_.Ask(peer, SideTopic::kClock, bytes);
}

void VoterClocks::OnTime(Instant now) {
  if (const Epoch epoch = context_.core->epoch();
      context_.core->role() == ReplicaRole::kLeader && std::exchange(led_epoch_, epoch) != epoch) {
    holds_until_ = now + kClockRoundsAwaited * context_.options.timeouts.request;
  }
  if (now < next_round_) return;
  next_round_ = now + context_.options.timeouts.request;
  std::erase_if(readings_, [&](const auto& entry) { return !Votes(entry.first); });
  for (const Voter& voter : context_.core->voters()) {
    const auto known = readings_.find(voter.key.id);
    if (known == readings_.end() || now - known->second.at >= kClockReadingLasts) Ask(voter.key.id);
  }
}

void VoterClocks::Receive(const SideMessage& message) {
  ByteReader in(message.bytes);
  const auto asked_ns = in.Take<int64_t>();
  if (!message.is_answer) {
    std::string bytes;
    AppendLittleEndian(asked_ns, &bytes);
    AppendLittleEndian(OwnMs(), &bytes);
    return link_.Answer(message.from, SideTopic::kClock, bytes);
  }
  const Reading reading{std::clamp<int64_t>(in.Take<int64_t>(), 0, INT64_MAX / 2), context_.Now()};
  const bool is_fresh = Instant::FromNanos(asked_ns) >= reading.at + -kClockRoundTripMax;
  if (!in.ok() || !is_fresh || !Votes(message.from.replica.id)) return;
  readings_[message.from.replica.id] = reading;
  roll_.Note(reading.at, message.from.replica, {Instant::FromNanos(asked_ns), absl::FromUnixMillis(reading.wall_ms)});
}

}  // namespace quorate::quorum
