// The driver for all tests that run whole Raft cores. A core does no I/O, so this driver simulates it.
//
// After each event, the core returns effects: the writes, reads and messages that it wants. The driver carries them out
// in a fixed order, using an in-memory disk. Then it runs the invariant checker (referee.h). Subclasses decide when
// disk work completes, what happens to a message, and where results go.
//
// In production, the Engine in lib/quorum does this work. These tests avoid the Engine, because its threads and files
// would hide the effect of a single message or write. The simulator in lib/testing covers the Engine. Tests that script
// each disk result and peer message use one_core.h instead. Benchmarks have their own drivers, because they measure a
// driver's cost.
//
// Single-threaded.
#ifndef QUORATE_TESTS_RAFT_CORE_DRIVER_H_
#define QUORATE_TESTS_RAFT_CORE_DRIVER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/xoshiro.h"
#include "raft/engine_core.h"
#include "raft/referee.h"

namespace quorate::raft {

// A piece of disk work. The pointer is valid until OnTask returns.
using DiskTask = std::variant<const StoreElectionState*, const std::vector<LogOperation>*, const ReadLog*,
                              const ReadSnapshotChunk*, const WriteSnapshotChunk*, const VerifySnapshot*>;

class CoreDriver {
 public:
  virtual ~CoreDriver() = default;

  Referee& referee() { return referee_; }
  const Referee& referee() const { return referee_; }
  // Registers a snapshot that a test made. A node that receives an unregistered snapshot rejects it as corrupt.
  void Know(const SnapshotFile& file) { known_[file.info.digest] = file; }

 protected:
  // `snapshot_piece` is the number of bytes of a snapshot that a disk reads at once.
  explicit CoreDriver(size_t snapshot_piece) : snapshot_piece_(snapshot_piece) {}

  // Reads the state that a starting core needs from the node's disk. A crash may have interrupted a reset of the log to
  // the newest snapshot. Recover then completes that reset.
  RecoveredState Recover(DrivenCore& node);
  // Carries out the core's effects and checks the invariants. Call it after each event that the core handles.
  void Absorb(DrivenCore& node);

  // ---- Hooks for the test. ------------------------------------------------------------------------------
  // Schedules a disk task. `done` applies the task to the disk and notifies the core. Call `done` at most once, and
  // then call Absorb. Don't call it after the node has crashed.
  virtual void OnTask(DrivenCore& node, const DiskTask& task, std::function<void()> done) = 0;
  virtual void OnSend(DrivenCore& node, const Message& message) = 0;
  virtual void OnPeer(DrivenCore& node, const PeerAddress& peer) = 0;
  // Delivers the results of reads, voter changes and leadership transfers.
  virtual void OnAnswers(DrivenCore& node, const Effects& effects) = 0;
  // The driver calls OnEffects before it carries out any effect, and OnLogOperation before each log operation.
  virtual void OnEffects(DrivenCore&, const Effects&) {}
  virtual void OnLogOperation(DrivenCore&, const LogOperation&) {}
  virtual void OnCommit(DrivenCore&, Offset) {}
  virtual void OnSnapshotDropped(DrivenCore&) {}
  virtual void OnSnapshotInstalled(DrivenCore&, const SnapshotInfo&) {}
  // Whether the current write or verification of a snapshot fails.
  virtual bool DiskFails(DrivenCore&) { return false; }

 private:
  void PerformLog(DrivenCore& node, const Effects& effects);
  void PerformStore(DrivenCore& node, const StoreElectionState& store);
  void PerformRead(DrivenCore& node, const ReadLog& read);
  void PerformSnapshots(DrivenCore& node, const Effects& effects);
  void ReadChunk(DrivenCore& node, const ReadSnapshotChunk& read);
  void WriteChunk(DrivenCore& node, const WriteSnapshotChunk& write);
  void Verify(DrivenCore& node, const VerifySnapshot& verify);

  const size_t snapshot_piece_;
  Referee referee_;
  std::map<uint64_t, SnapshotFile> known_;  // the registered snapshots, keyed by digest
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_CORE_DRIVER_H_
