#include "quorum/engine_context.h"

#include <utility>

#include "quorate/raft/observer.h"

namespace quorate::quorum {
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
}

void EngineContext::RunUnlessStopped(Task task) {
  strand.Run([this, task = std::move(task)]() mutable {
    if (runs()) std::move(task)();
  });
}

}  // namespace quorate::quorum
