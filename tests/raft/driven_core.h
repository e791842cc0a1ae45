// One Raft core in a test, with its disk and its clock. CoreDriver changes this data, and the invariant checker
// (Referee) reads it.
#ifndef QUORATE_TESTS_RAFT_DRIVEN_CORE_H_
#define QUORATE_TESTS_RAFT_DRIVEN_CORE_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "quorum/flow/slow_leader.h"
#include "raft/engine_core.h"

namespace quorate::raft {

// A snapshot's file, and the voters that are written in it.
struct SnapshotFile {
  SnapshotInfo info;
  std::string bytes;
  RecoveredState::VotersAt voters;
};

// A node's simulated disk. Its contents survive a crash, but batches above `synced` may be lost.
struct CoreDisk {
  LogPosition start;       // the log begins after this position
  std::vector<Batch> log;  // includes unsynced batches
  Offset synced;
  std::optional<ElectionState> election;
  std::vector<SnapshotFile> snapshots;  // sorted by end offset, oldest first
  std::optional<SnapshotFile> partial;  // an incoming snapshot, with the bytes received so far
  // The log as it was before a reset. Until the disk has completed the reset, a crash may bring this log back.
  struct FormerLog {
    LogPosition start;
    std::vector<Batch> log;
    Offset synced;
  };
  std::optional<FormerLog> former;

  [[nodiscard]] LogPosition End() const {
    return log.empty() ? start : LogPosition{log.back().epoch(), log.back().end_offset()};
  }
  // Adds a snapshot, and keeps only the newest two.
  void Keep(SnapshotFile file) {
    snapshots.push_back(std::move(file));
    std::stable_sort(snapshots.begin(), snapshots.end(),
                     [](const SnapshotFile& a, const SnapshotFile& b) { return a.info.id.end < b.info.id.end; });
    if (snapshots.size() > 2) snapshots.erase(snapshots.begin());
  }
};

struct DrivenCore {
  int id = 0;
  EngineConfig config;
  Instant now;
  std::unique_ptr<Xoshiro> random;
  std::unique_ptr<EngineCore> core;  // null while the node is down
  CoreDisk disk;
  uint64_t truncations = 0;          // how often the disk's log was truncated or reset
  std::map<NodeId, Endpoint> peers;  // the peers that the core wants connections to
  std::optional<absl::Status> halt;
  std::optional<quorum::SlowLeader> slow_leader;  // it runs beside the core, as in the engine

  void MakeCore(RecoveredState recovered) {
    core = EngineCore::Make(config, std::move(recovered), random.get());
    slow_leader.emplace(config.self, config.timeouts);
  }
  [[nodiscard]] Instant NextDeadline() const {
    return std::min(core->NextDeadline(), slow_leader->NextDeadline(*core));
  }
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_DRIVEN_CORE_H_
