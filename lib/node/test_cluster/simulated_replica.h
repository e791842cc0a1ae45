// File: node/test_cluster/simulated_replica.h
//
// One replica in SimulatePartitions. It makes the calls that a node would make of the application's state machine.
//
// The application's exceptions pass through. Not thread-safe.
#ifndef QUORATE_NODE_TEST_CLUSTER_SIMULATED_REPLICA_H_
#define QUORATE_NODE_TEST_CLUSTER_SIMULATED_REPLICA_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/types/span.h"
#include "quorate/disk_state_machine.h"
#include "quorate/sharded_state.h"

namespace quorate::node {

struct SimulatedRecord {
  std::string data = {};
  std::string sender = {};
  Offset offset = {};
  Epoch epoch = {};
  absl::Time time = {};
};

// What Apply has left in a record.
struct RecordEffects {
  std::string result = {};
  absl::Status refusal = {};
  std::vector<SentMessage> sent = {};
};

class SimulatedReplica {
 public:
  // `factory` outlives this object, which owns `info.directory`.
  SimulatedReplica(const ReplicaFactory& factory, ReplicaInfo info) : factory_(factory), info_(std::move(info)) {}
  ~SimulatedReplica();
  SimulatedReplica(const SimulatedReplica&) = delete;
  SimulatedReplica& operator=(const SimulatedReplica&) = delete;

  // Begins with the empty state, and returns the offset of the first record.
  absl::StatusOr<Offset> Found(absl::Time time);
  // Begins with the state of `source`, which is at `position`. False: its state machine gives no copy.
  absl::StatusOr<bool> CopyFrom(SimulatedReplica& source, LogPosition position);
  // Only a database has a state to restart from.
  absl::Status RestartDatabase();

  // As a leader. A record that fails its trial never enters the log, and `trial` then says why.
  absl::StatusOr<RecordEffects> Lead(const SimulatedRecord& record, absl::Status* trial);
  absl::StatusOr<std::vector<RecordEffects>> Apply(absl::Span<const SimulatedRecord> records, bool wants_results);
  absl::StatusOr<std::string> Query(absl::string_view question);
  absl::StatusOr<std::optional<ScheduledRecord>> NextTimer();
  // The snapshot's records, or a database's digest. Unset if the state machine has neither.
  absl::StatusOr<std::optional<std::vector<std::string>>> State();

 private:
  absl::Status Start();
  absl::Status Commit();
  absl::StatusOr<bool> CopyDatabase(DiskStateMachine& source);

  const ReplicaFactory& factory_;
  const ReplicaInfo info_;
  ReplicaMachine made_;
  DiskStateMachine* database_ = nullptr;  // null for a state in memory
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_TEST_CLUSTER_SIMULATED_REPLICA_H_
