#include "quorum/state/state_context.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "quorum/state/snapshots/checkpoint_store.h"

namespace quorate::quorum {

StateContext::StateContext(QuorumOptions quorum_options, QuorumDependencies adapters, Tenancy& own_tenancy,
                           CommitSink* commit_sink, absl::AnyInvocable<void()> flush,
                           absl::AnyInvocable<void(absl::Status)> on_halt)
    : EngineContext(std::move(quorum_options), std::move(adapters), own_tenancy, std::move(flush), std::move(on_halt)),
      sink(commit_sink) {
  if (dependencies.snapshots != nullptr) {
    snapshots = std::make_unique<SnapshotWorker>(options.cluster_id, std::move(dependencies.snapshots),
                                                 dependencies.executors, dependencies.clock, dependencies.log_sink);
    snapshots->ShareDisk(&tenancy.resources());
  }
  if (dependencies.disk_state_machine != nullptr) {
    checkpoints = std::make_unique<SnapshotWorker>(options.cluster_id, MakeCheckpointStore(dependencies),
                                                   dependencies.executors, dependencies.clock, dependencies.log_sink);
    const CheckpointStore::Options place{options.cluster_id, dependencies.files, dependencies.checkpoint_directory,
                                         options.disk_reserve_bytes};
    checkpoints->KeepCheckpointsInPlace(place);
    // An interrupted Install can use up the only copy of the files, and only a repair fetches them again.
    if (dependencies.log->repair() != nullptr) snapshots->KeepCheckpointsInPlace(place);
  }
}

CaptureDone StateContext::OnStrand(absl::AnyInvocable<void(absl::StatusOr<CapturedState>&)> done) {
  return [this, done = std::move(done)](absl::StatusOr<CapturedState> captured) mutable {
    strand.Run([this, done = std::move(done), captured = std::move(captured)]() mutable {
      if (runs()) done(captured);
      // The source's destructor is the application's code. It may block, or take a lock that the strand's thread holds.
      if (captured.ok() && captured->source != nullptr) snapshots->Discard(std::move(captured->source));
    });
  };
}

// M-21: a snapshot must end at or below the high watermark. The snapshot's epoch must match the epoch of the last log
// record that it covers.
absl::StatusOr<SnapshotHead> StateContext::HeadOf(const CapturedState& captured) const {
  const LogPosition position = captured.position;
  if (position.end < core->log_start().end) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied, "a newer snapshot has replaced the captured state");
  }
  if (position.end > core->high_watermark() || core->EpochAt(position.end - 1) != position.epoch) {
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        absl::StrCat("the state was captured at offset ", position.end.value(), " in epoch ", position.epoch.value(),
                     ", but the log is committed up to ", core->high_watermark().value(), " and has epoch ",
                     core->EpochAt(position.end - 1).value(), " there"));
  }
  SnapshotHead head{position, captured.append_time_ms, {}, captured.session_records, captured.kind};
  // M-40: store the voters as of the snapshot's end offset. The voters may have changed since that offset.
  head.voters = core->VotersAsOf(position.end);
  head.voters = core->WithLineage(std::move(head.voters), position.end);
  return head;
}

}  // namespace quorate::quorum
