// File: quorate/raft/observer.h
//
// Observes every step of a Raft core. The simulator uses it to check the protocol's invariants across all nodes after
// every event. Benchmarks use it to break down the time of an election.
//
// The driver calls it on its serial executor, after each TakeEffects and before performing any of the effects. It must
// not call back into the driver.
#ifndef QUORATE_RAFT_OBSERVER_H_
#define QUORATE_RAFT_OBSERVER_H_

#include "quorate/raft/core.h"

namespace quorate::raft {

class Observer {
 public:
  virtual ~Observer() = default;
  virtual void OnStep(const Core& core, const Effects& effects) = 0;
  // The driver's executor begins or ends one uninterrupted task. Use it to measure how long other tasks have to wait.
  virtual void OnTurn(bool begins) { (void)begins; }
  // The state machine now reflects all records below `end`. `loaded` is true if it got there by loading a snapshot.
  virtual void OnApplied(Offset end, bool loaded) {
    (void)end;
    (void)loaded;
  }
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_OBSERVER_H_
