#include "quorum/admin/recovery/new_quorum.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "raft/control_records.h"
#include "raft/epoch_gaps.h"
#include "raft/quorum_notes.h"

namespace quorate::quorum {
namespace {

// Returns a voter set that has only this replica, and that starts a new history.
//
// The other voters go into the list of removed voters, by node id only. A listed node that can't compare its list with
// the leader's becomes a voter again automatically only if the log shows that it was a voter before (raft/joining.h).
// These entries provide that evidence, even if the node has a new disk.
//
// The entries must have no directory id. An entry with a directory id would keep that replica from rejoining
// automatically.
raft::VoterSet SoleVoter(const Survivor& survivor, Random& random) {
  const raft::VoterSet before(survivor.voters);
  Voter sole{.key = survivor.owner.replica};
  std::vector<ReplicaKey> removed = before.removed();
  std::erase(removed, sole.key);
  for (const Voter& voter : before.voters()) {
    const ReplicaKey seat{voter.key.id};
    std::erase(removed, seat);
    if (voter.key.id == sole.key.id) {
      sole.endpoints = voter.endpoints;
    } else {
      removed.push_back(seat);
    }
  }
  raft::QuorumNotes notes = before.notes();
  notes.is_closed = false;  // the other members rejoin by themselves
  notes.awaits_majority = false;
  const HistoryId drawn = raft::DrawHistoryId(raft::HistoryOrigin::kRecovered, &random);
  notes.parent = notes.history;
  // The parent may stem from a backup that another member is still prepared from, and that member must be able to join.
  notes.history = notes.parent.is_zero() ? drawn : raft::RestoredFrom(notes.parent.value().high(), drawn);
  return raft::VoterSet({sole}, std::move(removed), notes);
}

}  // namespace

Survivor SurvivorOf(const StoreOwner& owner, const raft::RecoveredState& state) {
  Survivor survivor{.owner = owner,
                    .epoch = std::max(state.log.end.epoch, state.election.value_or(ElectionState()).epoch),
                    .log_end = state.log.end.end};
  if (!state.voters.empty()) {
    survivor.voters = state.voters.back();
  } else if (state.snapshot.has_value()) {
    survivor.voters = state.snapshot->voters;
  }
  return survivor;
}

int64_t RecoveredEpochMax(const Survivor& survivor) {
  constexpr int16_t kAnyDistanceLevel = 3;
  return raft::VoterSet(survivor.voters).notes().level >= kAnyDistanceLevel ? raft::kJoinableEpochMax
                                                                            : raft::kEpochJumpMax;
}

absl::StatusOr<Batch> MakeNewQuorumBatch(const Survivor& survivor, Random& random) {
  // Randomize the epoch, because an operator may form two quorums from copies of one directory. Those quorums write
  // different records at the same offsets. A replica can detect this conflict only if the two epochs differ.
  const auto jitter = static_cast<int64_t>(random.Below(raft::kLeftBehindEpochGap / 2));
  const int64_t next = int64_t{survivor.epoch.value()} + raft::kRecoveryEpochGap - jitter;
  if (next + raft::kLeftBehindEpochGap > RecoveredEpochMax(survivor)) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     absl::StrCat("this quorum is in epoch ", survivor.epoch.value(),
                                  ", and empty nodes can't join a quorum beyond epoch ", RecoveredEpochMax(survivor),
                                  ": recover from an earlier backup, or copy the data to a new cluster"));
  }
  const Epoch epoch(static_cast<int32_t>(next));
  const ReplicaKey& self = survivor.owner.replica;
  const std::vector<std::string> records = {raft::EncodeControlRecord(raft::LeaderChange{self.id, {self}, {self}}),
                                            raft::EncodeControlRecord(raft::KRaftVersion{raft::kKRaftVersion}),
                                            raft::EncodeVoters(SoleVoter(survivor, random))};
  const std::vector<absl::string_view> views(records.begin(), records.end());
  return Batch::Make({survivor.log_end, epoch, BatchKind::kControl, survivor.owner.cluster_id.value().low(), 0}, views);
}

}  // namespace quorate::quorum
