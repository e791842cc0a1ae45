#include "quorum/context/host_turns.h"

#include <utility>

#include "quorum/context/engine_context.h"

namespace quorate::quorum {

bool HostTurns::Take(Work work, Task then) {
  if (!context_.tenancy.sharing().turns || Has(work)) return true;
  if (std::exchange(awaited_[Index(work)], true)) return false;
  context_.AwaitShare(work, [this, work, then = std::move(then)](std::shared_ptr<Share> share) mutable {
    awaited_[Index(work)] = false;
    held_[Index(work)] = std::move(share);
    if (then) std::move(then)();
  });
  return false;
}

void HostTurns::Resize(Work work, uint64_t bytes) {
  if (Has(work)) held_[Index(work)]->Resize(bytes);
}

bool HostTurns::MayAppend() {
  if (context_.tenancy.resources().MayLog()) return true;
  return Take(Work::kAppend, [this] { End(Work::kAppend); });
}

void HostTurns::HurryForWindow() {
  Take(Work::kUrgentWindow, [this] { held_[Index(Work::kWindow)] = HandOver(Work::kUrgentWindow); });
}

}  // namespace quorate::quorum
