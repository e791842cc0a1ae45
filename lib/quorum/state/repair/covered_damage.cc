#include "quorum/state/repair/covered_damage.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "quorum/state/session_table.h"
#include "raft/voter_set.h"

namespace quorate::quorum {

absl::StatusOr<bool> CoverDamageByDatabase(StateContext& context, StoreRecovery& stores) {
  const QuorumOptions& options = context.options;
  if (options.initial_voters.size() != 1 || !options.bootstrap_servers.empty()) return false;
  const absl::StatusOr<DatabaseNote> note = context.sink->SyncedNote();
  if (!note.ok()) return note.status();
  const DamagedLog& log = stores.log();
  const LogPosition at = note->position;
  const ElectionState election = stores.election();
  if (!note->has_records || note->history != election.standing.history || !log.end().has_value() ||
      log.survey.gaps.back().end > at.end || log.Has(at) == Holds::kNo) {
    return false;
  }
  // A later proposal may be acknowledged, and would be skipped without its session.
  if (log.sessions_end() > at.end) return false;
  // A gap may hide a new voter, and this member would then lead without it.
  const auto& [offset, stored] = *log.voter_sets().rbegin();
  const raft::VoterSet voters(stored);
  if (offset == kNoOffset || offset >= at.end || !voters.IsSoleVoter(options.self) ||
      !(log.IsLegible() || note->has_sole_voter))
    return false;

  raft::QuorumNotes notes = voters.notes();
  if (!note->history.is_zero()) notes.history = note->history;
  notes.sessions_end = std::max(election.epoch, log.end()->epoch) + 1;
  const SnapshotHead head{at, note->append_time_ms,
                          raft::VoterSet(voters.voters(), voters.removed(), notes).StoredAt(offset), 0,
                          SnapshotKind::kSmall};
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> file = context.snapshots->store()->Create(at);
  if (!file.ok()) return file.status();
  absl::Status status = SnapshotFileWriter(*std::move(file), head, options.cluster_id).Finish();
  if (status.ok()) status = stores.AddSnapshot(at);
  if (!status.ok()) return status;
  context.Log(
      LogLevel::kWarning, "quorum",
      absl::StrCat("event=damage_covered_by_database end=", at.end.value(), " effect=\"all client sessions expire\""));
  return true;
}

std::optional<Batch> EndLostSessions(const QuorumOptions& options, raft::RecoveredState* state) {
  if (!state->snapshot.has_value()) return std::nullopt;
  const raft::VoterSet voters(state->snapshot->voters);
  const Epoch epoch = voters.notes().sessions_end;
  const Epoch known = std::max(state->log.end.epoch, state->election.value_or(ElectionState()).epoch);
  if (epoch <= known || !voters.IsSoleVoter(options.self)) return std::nullopt;
  // With a limit of one session, this unused one displaces all others.
  const std::string record = EncodeOpenSession(/*sessions_max=*/1);
  absl::StatusOr<Batch> batch =
      Batch::Make({state->log.end.end, epoch, BatchKind::kControl, options.cluster_id.value().low(), 0}, {record});
  if (!batch.ok()) return std::nullopt;
  state->epochs.push_back({epoch, batch->base_offset()});
  state->log.end = {epoch, batch->end_offset()};
  return *std::move(batch);
}

}  // namespace quorate::quorum
