#include "base/roll.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"

namespace quorate {
namespace {

constexpr size_t kRollCausesBytesMax = 1000;
constexpr absl::Duration kPeerClockLasts = absl::Seconds(30);
// A reading is late by up to its round trip, which must stay well below the tolerance.
constexpr absl::Duration kPeerClockTripMax = absl::Seconds(5);
constexpr absl::Duration kPeerClockTolerance = absl::Minutes(1);

}  // namespace

void RollAnswer::AppendTo(std::string* bytes) const {
  AppendLittleEndian<int64_t>(asked_at.nanos(), bytes);
  AppendLittleEndian<int64_t>(absl::ToUnixMillis(wall), bytes);
  AppendLittleEndian(static_cast<uint8_t>(causes.has_value()), bytes);
  if (!causes.has_value()) return;
  const size_t size = std::min(causes->size(), kRollCausesBytesMax);
  AppendLittleEndian(static_cast<uint32_t>(size), bytes);
  bytes->append(*causes, 0, size);
}

RollAnswer RollAnswer::Take(ByteReader* in) {
  RollAnswer answer;
  answer.asked_at = Instant::FromNanos(in->Take<int64_t>());
  answer.wall = absl::FromUnixMillis(in->Take<int64_t>());
  if (in->Take<uint8_t>() != 0) answer.causes = ReadableText(in->TakeString<uint32_t>(kRollCausesBytesMax));
  return answer;
}

RollResult Roll::Expect(Instant asked_at, std::vector<ReplicaKey> peers, std::vector<HealthProblem> found) {
  return [self = shared_from_this(), asked_at, peers = std::move(peers), found = std::move(found)] {
    std::vector<HealthProblem> problems = found;
    for (const ReplicaKey& seat : peers) {
      if (std::optional<HealthProblem> problem = self->Judge(asked_at, seat)) problems.push_back(*std::move(problem));
    }
    return problems;
  };
}

std::optional<HealthProblem> Roll::Judge(Instant asked_at, const ReplicaKey& seat) const {
  const std::string node = absl::StrCat("node ", seat.id.value());
  const MutexLock lock(mutex_);
  const auto found = peers_.find(seat.id);
  if (found == peers_.end() || found->second.asked_at < asked_at)
    return MakeProblem(kSilentProblem, node + " doesn't answer");
  const Peer& peer = found->second;
  if (!peer.causes.empty()) return MakeProblem("voter_behind", absl::StrCat("on ", node, ", ", peer.causes));
  if (!seat.Matches(peer.replica)) return MakeProblem("voter_behind", node + " runs on a directory that doesn't vote");
  return std::nullopt;
}

bool Roll::Note(Instant now, const ReplicaKey& peer, const RollAnswer& answer) {
  if (answer.asked_at > now) return false;
  const MutexLock lock(mutex_);
  Peer& known = peers_[peer.id];
  if (answer.causes.has_value() && known.asked_at <= answer.asked_at) {
    known.asked_at = answer.asked_at;
    known.replica = peer;
    known.causes = *answer.causes;
  }
  if (answer.asked_at < now + -kPeerClockTripMax) return false;
  return !std::exchange(known.clock, ClockReading{now, answer.wall}).has_value();
}

std::optional<ClockReading> Roll::ClockOf(NodeId peer) const {
  const MutexLock lock(mutex_);
  const auto found = peers_.find(peer);
  return found == peers_.end() ? std::nullopt : found->second.clock;
}

std::optional<HealthProblem> Roll::CheckClock(Clock& clock) const {
  std::vector<absl::Duration> leads;  // of the own clock
  {
    const MutexLock lock(mutex_);
    for (const auto& [id, peer] : peers_) {
      if (peer.clock.has_value() && clock.Now() - peer.clock->at <= kPeerClockLasts)
        leads.push_back(clock.WallNow() - peer.clock->WallAt(clock.Now()));
    }
  }
  if (leads.empty()) return std::nullopt;
  // Of two middle values, the milder one counts. One wrong clock of three is then reported only where it is.
  std::ranges::sort(leads);
  const absl::Duration ahead = leads[(leads.size() - 1) / 2];
  const absl::Duration behind = -leads[leads.size() / 2];
  const absl::Duration off = std::max(ahead, behind);
  if (off <= kPeerClockTolerance) return std::nullopt;
  return MakeProblem("clock_wrong", absl::StrCat("the clock is ", absl::ToInt64Seconds(off + absl::Milliseconds(500)),
                                                 ahead > behind ? " s ahead of" : " s behind", " the other nodes'"));
}

}  // namespace quorate
