// File: quorum/engine_context.h
//
// The state that all parts of an engine share (engine.h): the application's options and adapters, the strand, the core,
// and whether the node still runs.
//
// Any thread may call Now, Log and RunUnlessStopped. Mutable fields belong to the strand.
#ifndef QUORATE_QUORUM_ENGINE_CONTEXT_H_
#define QUORATE_QUORUM_ENGINE_CONTEXT_H_

#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/metrics.h"
#include "quorate/quorum_node.h"
#include "quorate/raft/core.h"
#include "quorate/status.h"
#include "quorum/commit_sink.h"
#include "quorum/snapshot_worker.h"
#include "quorum/strand.h"

namespace quorate::quorum {

// The metrics of one quorum member: the engine records a few, and the rest come from its description.
//
// Thread-safe.
struct QuorumMetrics {
  LatencyHistogram commit_duration;
  LatencyHistogram append_duration;
  EventCounter leader_changes;

  void Collect(const QuorumDescription& quorum, MetricsBuilder* out) const;
};

// The leader's endpoint for callers that want a single address.
inline Endpoint DefaultEndpoint(const LeaderInfo& leader) {
  return leader.endpoints.empty() ? Endpoint{} : leader.endpoints.front();
}

struct EngineContext {
  // `flush` runs after each round of events.
  EngineContext(QuorumOptions quorum_options, QuorumDependencies adapters, CommitSink* commit_sink,
                absl::AnyInvocable<void()> flush, absl::AnyInvocable<void(absl::Status)> on_halt);

  [[nodiscard]] Instant Now() const { return dependencies.clock->Now(); }
  void Log(LogLevel level, absl::string_view component, absl::string_view line) const {
    dependencies.log_sink->Write(level, component, line);
  }
  [[nodiscard]] bool runs() const { return !stopped && core != nullptr; }
  // Runs `task` on the strand unless everything has stopped by then.
  void RunUnlessStopped(Task task);

  const QuorumOptions options;
  QuorumDependencies dependencies;
  CommitSink* const sink;
  absl::AnyInvocable<void(absl::Status)> halt;  // stops this node for good
  std::unique_ptr<Executor> timer;              // runs timers, the strand's fallback and the fault callback
  Strand strand;
  std::unique_ptr<raft::Core> core;           // null before Start
  std::unique_ptr<SnapshotWorker> snapshots;  // null without a snapshot store

  QuorumMetrics metrics;
  absl::Status fault;
  bool stopping = false;  // ShutdownAsync was called: no new calls are accepted
  bool stopped = false;   // every call is completed; late callbacks are ignored
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ENGINE_CONTEXT_H_
