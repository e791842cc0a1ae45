#include "quorum/health/lag_notes.h"

#include <algorithm>
#include <string>

#include "base/little_endian.h"
#include "quorate/limits.h"
#include "raft/apply_backlog.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kLagNotePause = absl::Milliseconds(500);
// One call of Apply can take a leader's whole window.
constexpr absl::Duration kLagNoteLife = absl::Seconds(3);

}  // namespace

void LagNotes::SendIfDue(const CatchUp& catch_up, Offset applied) {
  if (context_.owner == QuorumOwner::kController || context_.owner == QuorumOwner::kBroker) return;  // no plan needs it
  if (context_.core->role() != ReplicaRole::kFollower || applied >= context_.core->high_watermark()) return;
  if (applied == sent_.applied || catch_up.Lag() < raft::kBusyLag) return;
  const Instant now = context_.Now();
  if (now < sent_.at + kLagNotePause) return;
  const NodeId leader = context_.core->leader().id;
  if (leader == kNoNode || !roll_call_.IsUnderstoodBy(leader) || !catch_up.Describe().empty()) return;
  sent_ = {applied, now};
  std::string bytes;
  AppendLittleEndian<int64_t>(applied.value(), &bytes);
  link_.Ask(leader, SideTopic::kLag, bytes);
}

void LagNotes::Receive(const SideMessage& message) {
  ByteReader in(message.bytes);
  const Note note{Offset(in.Take<int64_t>()), context_.Now()};
  std::erase_if(received_, [&note](const auto& entry) { return note.at - entry.second.at > kLagNoteLife; });
  if (in.ok() && received_.size() <= limits::kVotersMax + limits::kObserversMax) received_[message.from.replica] = note;
}

bool LagNotes::HasApplied(const ReplicaKey& replica, Offset end, Instant since) const {
  return std::ranges::any_of(received_, [&](const auto& entry) {
    const Note& note = entry.second;
    return replica.Matches(entry.first) && note.applied >= end && note.at >= since &&
           context_.Now() - note.at <= kLagNoteLife;
  });
}

std::vector<ReplicaKey> LagNotes::Loading() const {
  std::vector<ReplicaKey> loading;
  if (!context_.runs()) return loading;
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    if (replica.busy && !HasApplied(replica.key, Offset(0), Instant())) loading.push_back(replica.key);
  }
  return loading;
}

}  // namespace quorate::quorum
