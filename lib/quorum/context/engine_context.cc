#include "quorum/context/engine_context.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/metrics_builder.h"
#include "quorum/state/database/database.h"
#include "raft/observer.h"

namespace quorate::quorum {

void QuorumMetrics::Collect(const QuorumDescription& quorum, MetricsBuilder* out) const {
  const bool leads = quorum.role == ReplicaRole::kLeader;
  out->Gauge("quorate_quorum_has_leader", quorum.leader != kNoNode);
  out->Gauge("quorate_quorum_is_leader", leads);
  out->Gauge("quorate_quorum_halted", !quorum.fault.ok());
  out->Gauge("quorate_quorum_epoch", quorum.epoch.value());
  out->Gauge("quorate_quorum_voters", quorum.voters.size());
  out->Gauge("quorate_quorum_silence_timeout_seconds", absl::ToDoubleSeconds(quorum.silence_timeout));
  out->Gauge("quorate_quorum_log_end_offset", quorum.log_end.value());
  out->Gauge("quorate_quorum_high_watermark", quorum.high_watermark.value());
  out->Gauge("quorate_quorum_applied_offset", quorum.applied_end.value());
  for (const ReplicaStatus& voter : quorum.voters) {
    if (!leads) break;
    const int64_t lag = std::max<int64_t>(quorum.high_watermark - std::max(voter.log_end, Offset(0)), 0);
    out->Gauge("quorate_quorum_voter_lag_records", lag, absl::StrCat(voter.key.id.value()));
  }
  out->Gauge("quorate_quorum_damaged", !quorum.damage.empty());
  out->Counter("quorate_quorum_repairs_total", repairs);
  out->Counter("quorate_quorum_leader_changes_total", leader_changes);
  out->Histogram("quorate_quorum_commit_duration_seconds", commit_duration);
  out->Histogram("quorate_quorum_append_duration_seconds", append_duration);
}

namespace {

absl::AnyInvocable<void(bool)> OnTurn(raft::Observer* observer) {
  if (observer == nullptr) return nullptr;
  return [observer](bool begins) { observer->OnTurn(begins); };
}

}  // namespace

EngineContext::EngineContext(QuorumOptions quorum_options, QuorumDependencies adapters, CommitSink* commit_sink,
                             absl::AnyInvocable<void()> flush, absl::AnyInvocable<void(absl::Status)> on_halt)
    : options(std::move(quorum_options)),
      dependencies(std::move(adapters)),
      sink(commit_sink),
      halt(std::move(on_halt)),
      timer(dependencies.executors->MakeSerial("quorate-timer")),
      strand(timer.get(), std::move(flush), OnTurn(dependencies.observer)) {
  if (dependencies.snapshots != nullptr) {
    snapshots = std::make_unique<SnapshotWorker>(options.cluster_id, std::move(dependencies.snapshots),
                                                 dependencies.executors, dependencies.clock, dependencies.log_sink);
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

CaptureDone EngineContext::OnStrand(absl::AnyInvocable<void(absl::StatusOr<CapturedState>&)> done) {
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
absl::StatusOr<SnapshotHead> EngineContext::HeadOf(const CapturedState& captured) const {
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

void EngineContext::ReadForPeer(NodeId peer, absl::AnyInvocable<void(Tenancy::Turn) &&> read) {
  if (tenancy == nullptr) return std::move(read)(nullptr);
  tenancy->AwaitTurn(peer, [this, read = std::move(read)](Tenancy::Turn turn) mutable {
    RunUnlessStopped([read = std::move(read), turn = std::move(turn)]() mutable { std::move(read)(std::move(turn)); });
  });
}

void EngineContext::AwaitShare(Work work, ShareTaker take) {
  tenancy->AwaitShare(work, [this, take = std::move(take)](std::shared_ptr<Share> share) mutable {
    RunUnlessStopped([this, take = std::move(take), share = std::move(share)]() mutable {
      if (fault.ok()) std::move(take)(std::move(share));
    });
  });
}

void EngineContext::RunLater(absl::Duration delay, Task task) {
  timer->PostAt(Now() + delay, [this, task = std::move(task)]() mutable { RunUnlessStopped(std::move(task)); });
}

}  // namespace quorate::quorum
