// File: quorum/context/engine_context.h
//
// The state that all parts of a quorum engine (engine.h) share. It includes the application's options and adapters, the
// Raft core, and the flags that say whether the node still runs. It also includes the strand, a serial executor on
// which the engine's code runs. StateContext adds the state machine's side.
//
// Any thread may call Now, Log and RunUnlessStopped. Mutable fields belong to the strand.
#ifndef QUORATE_QUORUM_CONTEXT_ENGINE_CONTEXT_H_
#define QUORATE_QUORUM_CONTEXT_ENGINE_CONTEXT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/problem_kinds.h"
#include "base/problem_list.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "quorum/context/disk_room.h"
#include "quorum/context/host_turns.h"
#include "quorum/context/quorum_metrics.h"
#include "quorum/context/tenancy.h"
#include "quorum/strand.h"
#include "raft/engine_core.h"

namespace quorate::quorum {

// The leader's endpoint for callers that want a single address.
inline Endpoint DefaultEndpoint(const LeaderInfo& leader) {
  return leader.endpoints.empty() ? Endpoint{} : leader.endpoints.front();
}

// What is known to be wrong with the application's state (soundness.h).
enum class StateFlaw : uint8_t { kNone, kDamaged, kDiffers };

struct EngineContext {
  // The strand calls `flush` each time it has run a group of queued tasks.
  EngineContext(QuorumOptions quorum_options, QuorumDependencies adapters, Tenancy& own_tenancy,
                absl::AnyInvocable<void()> flush, absl::AnyInvocable<void(absl::Status)> on_halt);

  [[nodiscard]] Instant Now() const { return dependencies.clock->Now(); }
  void Log(LogLevel level, absl::string_view component, absl::string_view line) const {
    dependencies.log_sink->Write(level, component, line);
  }
  [[nodiscard]] bool runs() const { return !stopped && core != nullptr; }
  // Runs `task` on the strand. Skips the task if the engine isn't running when the task's turn comes.
  template <typename F>
  void RunUnlessStopped(F task) {
    strand.Run([this, task = std::move(task)]() mutable {
      if (runs()) std::move(task)();
    });
  }
  void RunLater(absl::Duration delay, Task task);  // likewise
  // Runs `read`, which fetches data for a peer, when the host has room to send more. It holds the turn until it is
  // done.
  void ReadForPeer(NodeId peer, absl::AnyInvocable<void(Tenancy::Turn) &&> read);
  // Tenancy::AwaitShare. `take` runs on the strand, unless the engine has stopped or halted.
  void AwaitShare(Work work, ShareTaker take);

  const QuorumOptions options;
  QuorumDependencies dependencies;
  Tenancy& tenancy;
  absl::AnyInvocable<void(absl::Status)> halt;  // stops this node for good
  std::unique_ptr<Executor> timer;              // runs timers and the fault callback; takes over a busy strand
  Strand strand;
  std::unique_ptr<raft::EngineCore> core;  // null before Start
  DiskRoom disk_room;
  HostTurns turns{*this};
  bool applies_inline = false;          // see inline_executor.h; set before the start
  QuorumOwner owner = tenancy.owner();  // likewise
  QuorumMetrics metrics;
  // Runs `note` on this member's metrics, and on those that its host keeps for all groups.
  template <typename Note>
  void Measure(Note note) {
    note(metrics);
    tenancy.Measure(note);
  }
  ProblemList problems{dependencies.clock, dependencies.log_sink};  // for any thread
  absl::Status fault;
  std::string damage;  // in the log, or whatever keeps the core from starting; it awaits repair
  std::string snapshot_damage;
  std::string awaited_migration;  // why a new quorum takes no writes and reads yet (M-242); empty: it does
  bool validation_lags = false;   // proposals have waited long for QuorumOptions::validate (group_validator.h)
  std::atomic<StateFlaw> flaw{StateFlaw::kNone};  // for any thread
  [[nodiscard]] bool is_unsound() const { return flaw != StateFlaw::kNone; }
  // Reports a read of the log that met damage. Returns true if a repair is attempted, so that the read may be repeated.
  absl::AnyInvocable<bool(Offset)> heal;
  bool stopping = false;  // ShutdownAsync was called: no new calls are accepted
  bool stopped = false;   // every call is completed; late callbacks are ignored
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_ENGINE_CONTEXT_H_
