// One machine of --raft. It may be running a process with a real ClusterMember, which declares a topic of Raft groups.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_INSTANCE_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_INSTANCE_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/sharded_state/plane.h"
#include "simulator/cluster/cluster.h"
#include "simulator/cluster/store_ledger.h"
#include "support/timed_apply.h"

namespace quorate::cluster_simulator {

inline constexpr char kReplicasHalted[] = "replicas halted";  // a count of the report

class StoreInstance final : private ExecutorFactory {
 public:
  StoreInstance(int host, DeclaredTopic topic, Cluster* cluster);
  ~StoreInstance() override { End(HostState::kProcessGone); }

  void AlsoDeclare(DeclaredTopic topic) { other_topics_.push_back(std::move(topic)); }
  // Does nothing if the process is already running, or the machine is gone.
  void Start();
  void End(HostState state);
  // Begins a controlled shutdown.
  void Leave();
  void Freeze(bool is_frozen) { gate_.closed = is_frozen; }
  void SlowDisk(absl::Duration lag) { disk_gate_.lag = lag; }
  // Each task of a state machine takes `lag`. An infinite one hangs them.
  void SlowApply(absl::Duration lag);
  void LeaveFree(std::optional<uint64_t> bytes) { disk_.LeaveFree(bytes); }
  testing::TimedApply& apply() { return apply_; }
  void HangDisk(bool hangs) { disk_gate_.closed = hangs; }
  // Keeps the replica of partition 0 from fetching, loading and applying its state, as a large one does for long.
  void HoldLargeReplica(bool holds) { large_gate_.closed = holds; }
  // The process must not be running for these three.
  void LoseGroups() { disk_.RemoveTree(groups_path_); }
  void LoseVolume();
  void LoseMachine() { is_gone_ = true; }

  [[nodiscard]] int host() const { return host_; }
  [[nodiscard]] bool is_controller() const { return host_ <= kLastControllerHost; }
  [[nodiscard]] bool is_gone() const { return is_gone_; }
  [[nodiscard]] bool is_frozen() const { return gate_.closed; }
  [[nodiscard]] bool has_left() const { return has_left_; }
  // Of the last process; empty before the first.
  [[nodiscard]] const std::string& groups_path() const { return groups_path_; }
  [[nodiscard]] DirectoryId groups_disk() const { return groups_disk_; }
  // Both are null unless the process runs.
  [[nodiscard]] ClusterMember* member() const { return member_.get(); }
  [[nodiscard]] raft_topics::Plane* plane() const;
  // The replica's directory id, whether it is open or not. The process must be running.
  [[nodiscard]] std::optional<DirectoryId> Stored(const PartitionId& id) const;
  void GiveUpStrays() {
    Check("recovers", disk_.Open(groups_path_ + "/delete-strays", OpenMode::kOpenOrCreate).status());
  }
  Disk& disk() { return disk_; }
  FileStorageOptions MetadataStorage();
  bool Check(const std::string& property, const absl::Status& status);

 private:
  class Sink;

  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override;
  ClusterMemberOptions MakeOptions();
  void Trace(absl::string_view what);

  const int host_;
  const DeclaredTopic topic_;
  std::vector<DeclaredTopic> other_topics_;
  Cluster* const cluster_;
  Xoshiro random_;
  Disk disk_;
  Gate gate_;
  Gate disk_gate_{.delay_nanos_max = 2'000'000, .outer = &gate_};
  Gate apply_gate_{.outer = &gate_};
  testing::TimedApply apply_{
      [this](absl::Duration delay, Task task) { cluster_->scheduler().After(delay, std::move(task)); }};
  Gate large_gate_{.outer = &gate_};
  bool opens_large_ = false;  // a replica makes its threads right after its state machine
  std::string groups_path_;
  DirectoryId groups_disk_;
  bool is_gone_ = false;
  bool has_left_ = false;
  bool is_dying_ = false;
  std::unique_ptr<ClusterMember> member_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_INSTANCE_H_
