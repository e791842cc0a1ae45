#include "quorum/writes/voter_clocks.h"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "quorate/limits.h"
#include "raft/voter_set.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kClockReadingLasts = absl::Seconds(10);
// The leader's own clock is more precise than a reading, which is late by the message's way.
constexpr absl::Duration kOwnClockTolerance = absl::Seconds(1);

}  // namespace

VoterClocks::VoterClocks(EngineContext& context, SideLink& link, Roll& roll)
    : context_(context),
      link_(link),
      own_roll_(roll),
      readings_(context.tenancy.shared_roll() != nullptr ? *context.tenancy.shared_roll() : roll) {}

// The latest time that a majority of all voters has reached. An unknown clock counts as behind, because only a time
// that is behind can be corrected.
std::optional<absl::Time> VoterClocks::Median(absl::Time own) const {
  const Instant now = context_.Now();
  absl::InlinedVector<absl::Time, limits::kVotersMax + 1> clocks = {own};
  for (const Voter& voter : context_.core->voters()) {
    if (voter.key.id == context_.options.self.id) continue;
    if (const std::optional<ClockReading> reading = readings_.ClockOf(voter.key.id))
      clocks.push_back(reading->WallAt(now));
  }
  const size_t majority = raft::MajorityOf(context_.core->voters().size());
  if (clocks.size() < majority) return std::nullopt;
  std::ranges::sort(clocks, std::greater());
  return clocks[majority - 1];
}

bool VoterClocks::HoldsRecords() const {
  const std::vector<Voter>& voters = context_.core->voters();
  size_t unknown = raft::MajorityOf(voters.size()) - 1;
  for (auto voter = voters.begin(); unknown > 0 && voter != voters.end(); ++voter) {
    if (voter->key.id != context_.options.self.id && readings_.ClockOf(voter->key.id).has_value()) --unknown;
  }
  return unknown > 0;
}

int64_t VoterClocks::StampMs() const {
  const absl::Time own = context_.dependencies.clock->WallNow();
  const std::optional<absl::Time> median = Median(own);
  if (!median.has_value()) return 0;
  const absl::Time stamp = absl::AbsDuration(own - *median) <= kOwnClockTolerance ? own : *median;
  return std::clamp<int64_t>(absl::ToUnixMillis(stamp), 0, INT64_MAX / 2);
}

void VoterClocks::Listen() {
  link_.Register(
      SideTopic::kClock, [this](const SideMessage& message) { Receive(message); }, [this](NodeId peer) { Ask(peer); });
}

bool VoterClocks::Votes(NodeId node) const {
  return std::ranges::any_of(context_.core->voters(), [&](const Voter& voter) { return voter.key.id == node; });
}

void VoterClocks::Ask(NodeId peer) {
  if (!Asks() || peer == context_.options.self.id || !Votes(peer)) return;
  std::string bytes;
  AppendLittleEndian(context_.Now().nanos(), &bytes);
  link_.Ask(peer, SideTopic::kClock, bytes);
}

void VoterClocks::AskVoters(Instant now) {
  next_round_ = now + context_.options.timeouts.request;
  asked_voters_ = context_.core->voters().size();
  for (const Voter& voter : context_.core->voters()) {
    const std::optional<ClockReading> reading = readings_.ClockOf(voter.key.id);
    if (!reading.has_value() || now - reading->at >= kClockReadingLasts) Ask(voter.key.id);
  }
}

void VoterClocks::OnTime(Instant now) {
  if (now >= next_round_ && Asks()) AskVoters(now);
}

// Voters change one at a time, so their number shows it.
void VoterClocks::AfterEvents() {
  if (Asks() && asked_voters_ != context_.core->voters().size()) AskVoters(context_.Now());
}

void VoterClocks::Receive(const SideMessage& message) {
  ByteReader in(message.bytes);
  const auto asked_ns = in.Take<int64_t>();
  if (!message.is_answer) {
    std::string bytes;
    AppendLittleEndian(asked_ns, &bytes);
    AppendLittleEndian(absl::ToUnixMillis(context_.dependencies.clock->WallNow()), &bytes);
    return link_.Answer(message.from, SideTopic::kClock, bytes);
  }
  const RollAnswer answer{Instant::FromNanos(asked_ns), absl::FromUnixMillis(in.Take<int64_t>())};
  if (in.ok() && Votes(message.from.replica.id)) own_roll_.Note(context_.Now(), message.from.replica, answer);
}

}  // namespace quorate::quorum
