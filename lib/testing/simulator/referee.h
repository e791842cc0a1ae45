// File: testing/simulator/referee.h
//
// The referee: looks at every step of every core, every message and every completed write from outside, with knowledge
// that no node has, and checks the invariants (docs/internals/rules.md has the table). It stops the run at the first
// one that doesn't hold.
//
// It believes nodes as little as it can. A log's contents it takes from the effects that the core asked for; what is
// durable, from the completions of the store, and - sampled, and at every crash - from the disk itself, read back
// without anything that wasn't synced (run.cc). All checks are incremental: a step that changes nothing costs a
// few comparisons.
//
// One thread.
#ifndef QUORATE_TESTING_SIMULATOR_REFEREE_H_
#define QUORATE_TESTING_SIMULATOR_REFEREE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/storage.h"
#include "raft/observer.h"
#include "testing/simulator/invariant_checks.h"

namespace quorate::testing::simulator {

// The configuration of a process.
struct LifeFacts {
  ReplicaKey key;
  std::vector<Voter> initial_voters;
  absl::Duration fetch_timeout = absl::InfiniteDuration();
};

class Referee {
 public:
  explicit Referee(Scheduler* scheduler) : evidence_(scheduler) {}
  Referee(const Referee&) = delete;
  Referee& operator=(const Referee&) = delete;

  // Called where a targeted fault may strike.
  void OnMoments(std::function<void(int node, Moment moment)> listener) { evidence_.on_moment = std::move(listener); }

  // From some time on the referee hears of no completed write any more, and so must blame whoever acknowledges one.
  void ForgetWrites() { forgets_writes_ = true; }

  // ---- Lives ----
  // A process begins on `node`, with the disk of `key`. The observer is for that life.
  std::unique_ptr<raft::Observer> LifeBegins(int node, const LifeFacts& facts);
  void LifeEnds(int node);
  // The disk of this replica is rolled back, or lost: what it acknowledged doesn't count any more.
  void ForgetDisk(const ReplicaKey& key);

  // Its process was stopped for a while: what is overdue then has its time from now on.
  void Resumed(int node) {
    if (Has(node)) At(node).overdue_since.reset();
  }

  // ---- Observations ----
  void Sends(int node, const Message& message) { elections_.Sends(node, message); }
  void Delivers(int node, const Message& message) { leading_.Delivers(node, message); }
  // An operator wants this replica to vote.
  void Asked(const ReplicaKey& key) { membership_.Asked(key); }
  // The log was opened and holds this.
  void LogOpened(int node, const LogBounds& bounds, const std::vector<Batch>& batches) {
    disks_.LogOpened(node, bounds, batches);
  }
  // This is what is synced on the disk of a node that runs.
  void Audited(int node, const std::optional<ElectionState>& vote, const LogBounds& bounds,
               const std::vector<Batch>& batches) {
    disks_.Audited(node, vote, bounds, batches);
  }
  void BecameDurable(int node, Offset end, uint64_t truncations);
  void Truncated(int node, Offset end);  // on the disk
  void Trims(int node, LogPosition start);
  void ResetsLog(int node, LogPosition start);
  void ElectionStateLoaded(int node, const std::optional<ElectionState>& state) {
    disks_.ElectionStateLoaded(node, state);
  }
  void ElectionStatePersisted(int node, const ElectionState& state) { disks_.ElectionStatePersisted(node, state); }
  // A snapshot of this position has these bytes, on this node: they are the same everywhere.
  void SnapshotFinished(int node, const LogPosition& id, uint64_t digest);
  // A start has found it. It may have outlasted a crash in its own Finish.
  void SnapshotExists(const LogPosition& id);
  // With state on disk, a position may have a small snapshot and a checkpoint.
  void AllowDifferentSnapshots() { snapshots_are_equal_ = false; }
  // The state machine of `node` has this state at `end`: I-17, I-18.
  void StateDigest(int node, Offset end, uint64_t digest, absl::string_view how);

  bool Decide(Offset offset, History::Fate fate) { return evidence_.history.Decide(offset, fate); }

  // Anything that others found.
  void Fail(absl::string_view invariant, std::string what) { evidence_.Fail(invariant, std::move(what)); }

  // ---- Results ----
  [[nodiscard]] const std::optional<Violation>& violation() const { return evidence_.violation; }
  [[nodiscard]] const History& history() const { return evidence_.history; }
  [[nodiscard]] Replica& At(int node) { return evidence_.At(node); }
  [[nodiscard]] bool Has(int node) const { return evidence_.Has(node); }
  [[nodiscard]] Epoch newest_epoch() const { return evidence_.newest_epoch(); }
  [[nodiscard]] size_t elections() const { return evidence_.leaders.size(); }
  // Entries of `replica`'s log that are committed and durable there, as far as the referee knows, up to which offset?
  [[nodiscard]] bool HoldsCommitted(const Replica& replica) const { return commits_.HoldsCommitted(replica); }
  // Whether a majority of the voters holds everything that was committed, without the replicas `without`; by whatever
  // set any of the others that hold it has in force.
  [[nodiscard]] bool CommittedIsSafeWithout(const std::set<ReplicaKey>& without) const {
    return commits_.CommittedIsSafeWithout(without);
  }

 private:
  class Watch;
  friend class Watch;

  void Step(int node, const raft::EngineCore& core, const raft::Effects& effects);
  void Applied(int node, Offset end);

  void CheckLogOperations(Replica* replica, const raft::EngineCore& core, const raft::Effects& effects);
  void Append(Replica* replica, const raft::EngineCore& core, const Batch& batch);
  void Reset(Replica* replica, Offset start);
  void CheckPositions(const Replica& replica, const raft::EngineCore& core);

  Evidence evidence_;
  LeaderChecks leading_{evidence_};
  ElectionChecks elections_{evidence_, leading_};
  MembershipChecks membership_{evidence_};
  CommitChecks commits_{evidence_};
  DiskChecks disks_{evidence_};
  bool forgets_writes_ = false;
  uint64_t writes_ = 0;
  std::map<std::pair<Offset, Epoch>, uint64_t> snapshots_;  // position -> digest
  Offset snapshots_end_{0};
  bool snapshots_are_equal_ = true;
  std::map<Offset, uint64_t> states_;  // applied end -> digest
};

// ---- Spies ----------------------------------------------------------------------------------------------------------
//
// Stores that do what the real ones do, and tell the referee: what was opened, what became durable, what was voted.
//
// Around whatever store a host brings, so that adapters of others are watched like ours.
//
// One thread.

std::unique_ptr<LogStore> WatchLogStore(std::unique_ptr<LogStore> store, Referee* referee, int node);
std::unique_ptr<ElectionStateStore> WatchElectionStateStore(std::unique_ptr<ElectionStateStore> store, Referee* referee,
                                                            int node);
std::unique_ptr<SnapshotStore> WatchSnapshotStore(std::unique_ptr<SnapshotStore> store, Referee* referee, int node);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_REFEREE_H_
