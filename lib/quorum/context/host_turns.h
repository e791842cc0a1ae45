// File: quorum/context/host_turns.h
//
// The turns that one engine has from its QuorumHost: at most one for each kind of work. They are kept in one place, so
// that an engine that halts or stops gives all of them back. Outside a host, every turn is free.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_CONTEXT_HOST_TURNS_H_
#define QUORATE_QUORUM_CONTEXT_HOST_TURNS_H_

#include <array>
#include <cstdint>
#include <memory>
#include <utility>

#include "quorate/environment.h"
#include "quorum/context/host_resources.h"

namespace quorate::quorum {

struct EngineContext;

class HostTurns {
 public:
  explicit HostTurns(EngineContext& context) : context_(context) {}

  // Returns true if the engine has the turn. Otherwise it joins the queue, unless it is there already. When the turn
  // comes, `then` runs, and the engine's flush follows. The caller must end a turn that it no longer needs by then.
  bool Take(Work work, Task then = nullptr);
  // The engine keeps its place in the queue, if it has one.
  void End(Work work) { held_[Index(work)].reset(); }
  void EndAll() { held_ = {}; }
  // The turn ends when the result is destroyed.
  std::shared_ptr<Share> HandOver(Work work) { return std::move(held_[Index(work)]); }
  void Resize(Work work, uint64_t bytes);
  [[nodiscard]] bool Has(Work work) const { return held_[Index(work)] != nullptr; }
  [[nodiscard]] bool Awaits(Work work) const { return awaited_[Index(work)]; }

  // Whether a leader may append its proposals now. If not, a flush follows when it may.
  bool MayAppend();
  // Lets the awaited turn of kWindow come early.
  void HurryForWindow();

 private:
  static size_t Index(Work work) { return static_cast<size_t>(work); }

  EngineContext& context_;
  std::array<std::shared_ptr<Share>, kWorkKinds> held_;
  std::array<bool, kWorkKinds> awaited_ = {};
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_HOST_TURNS_H_
