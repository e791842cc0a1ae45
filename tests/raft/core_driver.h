// Whole cores in tests, and what an engine would do around them: one driver for all tests that run them.
//
// After each event it carries out what the core wants, in one fixed order, on a disk that is plain data, and the
// referee looks on (referee.h). What differs from test to test is left to those who derive from it: when the disk
// finishes what it was given, what becomes of a message, who is told.
//
// Why not the engine of lib/quorum: it would bring threads, files and its own order of things into tests that are about
// one message and one write. The simulator of lib/testing has that. A test that plays disk and peers itself, step by
// step, has one_core.h; benchmarks have drivers of their own, because they measure what a driver costs.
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
#include "quorate/raft/core.h"
#include "raft/referee.h"

namespace quorate::raft {

// What a disk is given to do, each valid until OnTask returns.
using DiskTask = std::variant<const StoreElectionState*, const std::vector<LogOperation>*, const ReadLog*,
                              const ReadSnapshotChunk*, const WriteSnapshotChunk*, const VerifySnapshot*>;

class CoreDriver {
 public:
  virtual ~CoreDriver() = default;

  Referee& referee() { return referee_; }
  const Referee& referee() const { return referee_; }
  // A snapshot that a test made: only files that are known can be loaded by others.
  void Know(const SnapshotFile& file) { known_[file.info.digest] = file; }

 protected:
  // `snapshot_piece`: how many bytes of a snapshot a disk reads at once.
  explicit CoreDriver(size_t snapshot_piece) : snapshot_piece_(snapshot_piece) {}

  // What is on the disk, for a core that starts with it. Resets the log to the newest snapshot if a crash came between.
  RecoveredState Recover(DrivenCore& node);
  // To be called after each event of a core.
  void Absorb(DrivenCore& node);

  // ---- Left to the test. --------------------------------------------------------------------------------
  // `done` makes the disk have done it, and tells the core, after which that is to be absorbed. It may be called at any
  // later time, once, and not after the process died.
  virtual void OnTask(DrivenCore& node, const DiskTask& task, std::function<void()> done) = 0;
  virtual void OnSend(DrivenCore& node, const Message& message) = 0;
  virtual void OnPeer(DrivenCore& node, const PeerAddress& peer) = 0;
  // Answers to reads, changes of voters and transfers.
  virtual void OnAnswers(DrivenCore& node, const Effects& effects) = 0;
  // Before anything of it is done.
  virtual void OnEffects(DrivenCore&, const Effects&) {}
  virtual void OnLogOperation(DrivenCore&, const LogOperation&) {}
  virtual void OnCommit(DrivenCore&, Offset) {}
  virtual void OnSnapshotDropped(DrivenCore&) {}
  virtual void OnSnapshotInstalled(DrivenCore&, const SnapshotInfo&) {}
  // A write of a snapshot, or its verification, fails now.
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
  std::map<uint64_t, SnapshotFile> known_;  // by digest
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_CORE_DRIVER_H_
