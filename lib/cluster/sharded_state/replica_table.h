// File: cluster/sharded_state/replica_table.h
//
// Gives each stored replica its fate (decisions.h): opens it, reopens it after a failure, closes it, or deletes it.
//
// A replica has one job at a time, on an executor of its own, so a factory or a destructor that hangs holds up no
// other.
//
// Any thread may call the const methods. Call the others on the plane's lane, unless they say otherwise.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_REPLICA_TABLE_H_
#define QUORATE_CLUSTER_SHARDED_STATE_REPLICA_TABLE_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "cluster/sharded_state/context.h"
#include "cluster/sharded_state/decisions.h"
#include "cluster/sharded_state/recovery_marks.h"

namespace quorate::raft_topics {

class ReplicaTable {
 public:
  // `on_change` runs when a replica opens, closes, or learns of another leader.
  ReplicaTable(const Context* context, std::function<void(const PartitionId&)> on_change)
      : context_(*context), on_change_(std::move(on_change)) {}

  [[nodiscard]] ReplicaPtr Find(const PartitionId& id) const;
  [[nodiscard]] std::vector<ReplicaPtr> All() const;
  [[nodiscard]] std::vector<HealthProblem> Problems() const;
  [[nodiscard]] std::string LastingFailureOf(const PartitionId& id) const;  // as in Plane
  // Whether the replica is meant to be closed. It lags by half a second.
  [[nodiscard]] bool IsShelved(const ClusterId& group) const;

  void WatchOutboxes(std::function<void(const PartitionId&)> watcher);  // as in Plane; from any thread

  void OnEvent(const GroupEvent& event, const DirectoryId& life);  // `life` is the replica's directory id
  // The metadata have changed.
  void Review(const ClusterId& group);
  void ReviewAll();
  // Retries, and renews the problems. Call it about twice per second.
  void Tick();
  bool Stores(const KnownTopic& topic);
  void Recover(const PartitionId& id, bool accept_loss, Done done);
  bool IsRecovering(const PartitionId& id) const;  // until the replica leads or fails; only on the lane
  RecoveryMarks& marks() { return marks_; }
  [[nodiscard]] const RecoveryMarks& marks() const { return marks_; }
  void CloseAll();

  // These two block. Call them after CloseAll, when the lane has stopped.
  [[nodiscard]] bool AwaitJobs(Instant deadline) const;
  void End() { slots_.clear(); }

 private:
  struct Recovery {
    bool accept_loss;
    Epoch reached;
    Done done;
  };
  struct Slot {
    std::unique_ptr<Executor> worker;
    Instant since = {};
    ReplicaInfo info = {};
    Fate fate = Fate::kWait;
    bool is_busy = false;
    Instant changed_at = {};  // a job began or ended
    bool is_open = false;
    bool has_halted = false;
    Mark mark = Mark::kNone;   // when it was opened
    bool awaits_lead = false;  // after its recovery
    DirectoryId removed = {};  // the life of the replica that its group has removed
    bool is_given_up = false;  // the operator lets this stray go
    std::optional<Recovery> recovery = {};
    absl::Status failure = {};
    Instant retry_at = {};
    int failures = 0;
  };
  using Job = absl::AnyInvocable<void(Done) &&>;

  Slot& SlotOf(const ClusterId& group);
  Fate Judge(const ClusterId& group, Slot& slot, const DirectoryId& life);
  // Runs `job` on the slot's worker, and reviews the slot afterwards.
  void Run(const ClusterId& group, Slot& slot, Job job);
  void PostJob(Slot& slot, Task task);
  void OnJobDone(const ClusterId& group, const absl::Status& result);
  void OnHalted(const ClusterId& group, const absl::Status& cause);
  void Fail(Slot& slot, const absl::Status& cause);
  void OnClaimed(const PartitionId& id, const absl::StatusOr<Epoch>& reached);
  void BeginRecovery(const ClusterId& group, Slot& slot);
  void FinishRecovery(const ClusterId& group);
  void HeedConsent();
  void RenewProblems();

  void TellOfOutbox(const PartitionId& id) const;  // on any thread
  // On a worker.
  absl::Status Open(ReplicaInfo info, const std::string& folder, bool may_campaign, quorum::Assurances assurances);
  void Close(const PartitionId& id);
  absl::Status SetAside(const ClusterId& group) const;

  const Context& context_;
  const std::function<void(const PartitionId&)> on_change_;

  mutable Mutex mutex_;
  mutable CondVar idle_;
  std::map<PartitionId, ReplicaPtr> open_ QUORATE_GUARDED_BY(mutex_);
  std::vector<HealthProblem> problems_ QUORATE_GUARDED_BY(mutex_);
  std::map<PartitionId, std::string> lasting_failures_ QUORATE_GUARDED_BY(mutex_);
  std::set<ClusterId> shelved_ QUORATE_GUARDED_BY(mutex_);
  std::function<void(const PartitionId&)> outbox_watcher_ QUORATE_GUARDED_BY(mutex_);
  size_t jobs_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool is_closing_ QUORATE_GUARDED_BY(mutex_) = false;

  RecoveryMarks marks_{&context_, [this](const ClusterId& group) { Review(group); }};
  std::map<PartitionId, Recovery> claims_;  // these wait for the controller
  std::map<ClusterId, Slot> slots_;
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_REPLICA_TABLE_H_
