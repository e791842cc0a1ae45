#include "quorum/context/engine_context.h"

#include <utility>

#include "raft/observer.h"

namespace quorate::quorum {
namespace {

absl::AnyInvocable<void(bool)> OnTurn(raft::Observer* observer) {
  if (observer == nullptr) return nullptr;
  return [observer](bool begins) { observer->OnTurn(begins); };
}

}  // namespace

EngineContext::EngineContext(QuorumOptions quorum_options, QuorumDependencies adapters, Tenancy& own_tenancy,
                             absl::AnyInvocable<void()> flush, absl::AnyInvocable<void(absl::Status)> on_halt)
    : options(std::move(quorum_options)),
      dependencies(std::move(adapters)),
      tenancy(own_tenancy),
      halt(std::move(on_halt)),
      timer(dependencies.executors->MakeSerial("quorate-timer")),
      strand(timer.get(), std::move(flush), OnTurn(dependencies.observer)) {}

void EngineContext::ReadForPeer(NodeId peer, absl::AnyInvocable<void(Tenancy::Turn) &&> read) {
  if (!tenancy.sharing().turns) return std::move(read)(nullptr);
  tenancy.AwaitTurn(peer, [this, read = std::move(read)](Tenancy::Turn turn) mutable {
    RunUnlessStopped([read = std::move(read), turn = std::move(turn)]() mutable { std::move(read)(std::move(turn)); });
  });
}

void EngineContext::AwaitShare(Work work, ShareTaker take) {
  tenancy.AwaitShare(work, [this, take = std::move(take)](std::shared_ptr<Share> share) mutable {
    RunUnlessStopped([this, take = std::move(take), share = std::move(share)]() mutable {
      if (fault.ok()) std::move(take)(std::move(share));
    });
  });
}

void EngineContext::RunLater(absl::Duration delay, Task task) {
  timer->PostAt(Now() + delay, [this, task = std::move(task)]() mutable { RunUnlessStopped(std::move(task)); });
}

}  // namespace quorate::quorum
