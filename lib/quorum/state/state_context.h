// File: quorum/state/state_context.h
//
// What the parts that deal with the state machine share, beyond EngineContext: the sink, and the snapshots' files.
//
// Mutable fields belong to the strand.
#ifndef QUORATE_QUORUM_STATE_STATE_CONTEXT_H_
#define QUORATE_QUORUM_STATE_STATE_CONTEXT_H_

#include <memory>

#include "quorum/context/engine_context.h"
#include "quorum/snapshot_worker.h"
#include "quorum/state/commit_sink.h"

namespace quorate::quorum {

class OwnProgram;

struct StateContext : EngineContext {
  StateContext(QuorumOptions quorum_options, QuorumDependencies adapters, Tenancy& own_tenancy, CommitSink* commit_sink,
               absl::AnyInvocable<void()> flush, absl::AnyInvocable<void(absl::Status)> on_halt);

  // Returns a callback for any thread, which runs `done` on the strand unless the engine has stopped.
  CaptureDone OnStrand(absl::AnyInvocable<void(absl::StatusOr<CapturedState>&)> done);
  // Checks the captured position against the log, and returns the head of its snapshot.
  [[nodiscard]] absl::StatusOr<SnapshotHead> HeadOf(const CapturedState& captured) const;

  CommitSink* const sink;
  std::unique_ptr<SnapshotWorker> snapshots;    // null without a snapshot store
  std::unique_ptr<SnapshotWorker> checkpoints;  // for CheckpointOffer; null without a DiskStateMachine
  StartingState starting_state;
  const OwnProgram* program = nullptr;  // null without a DiskStateMachine; set before the core starts
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_STATE_CONTEXT_H_
