// One simulated machine. It has a disk and a wall clock, and may be running a process with a real Node.
#ifndef QUORATE_TESTS_CLUSTER_SIMULATOR_MACHINE_H_
#define QUORATE_TESTS_CLUSTER_SIMULATOR_MACHINE_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "cluster_simulator/disk.h"
#include "cluster_simulator/metadata_ledger.h"
#include "cluster_simulator/network.h"
#include "cluster_simulator/plan.h"
#include "cluster_simulator/report.h"
#include "config/keys.h"
#include "quorate/node.h"

namespace quorate::cluster_simulator {

inline constexpr char kOfflineCausesLogged[] = "causes of offline partitions logged";

class Machine final : private Clock, private ExecutorFactory {
 public:
  struct Backup {
    Disk::Copy disk;
    std::set<std::string> damaged;
    MetadataWatch::State metadata_log;
  };

  Machine(int id, const Plan& plan, Scheduler* scheduler, Network* network, MetadataLedger* metadata, Report* report);
  ~Machine() override { Kill(); }

  // Does nothing if the process is already running.
  absl::Status Start();
  // Kills the process. Unsynced writes survive, because they are in the page cache.
  void Kill() { End(HostState::kProcessGone, testing::Survival::kAll); }
  void CutPower();
  // The process closes its files and ends. For a graceful stop, call Drain first.
  void Exit();
  // Begins the broker's controlled shutdown. The node keeps voting in the quorum until Exit.
  void Drain();
  void TakeSnapshot();
  // Replaces the data disk with an empty one. The process must not be running.
  void ReplaceDisk(bool keep_directory_id);
  // The same for a controller's metadata disk. It is formatted as a container with the plan's VoterSetup formats
  // itself.
  void ReplaceMetadataDisk(bool keep_directory_id);
  Backup BackUp() { return {disk_.Save(), damaged_, watch_.state()}; }
  // The process must not be running.
  void Restore(const Backup& backup);
  FileStorageOptions MetadataStorage();

  // The settings replace the earlier ones, and take effect at the next start.
  void SetExtremeSettings(config::Values settings) { extreme_settings_ = std::move(settings); }
  [[nodiscard]] bool has_extreme_settings() const { return !extreme_settings_.empty(); }

  void Pause() { process_gate_.closed = true; }
  void HangDisk() { disk_gate_.closed = true; }
  void SlowDisk(absl::Duration delay_max) { disk_gate_.delay_nanos_max = absl::ToInt64Nanoseconds(delay_max); }
  void FailDisk();
  void FillDisk();
  void SetClockOffset(absl::Duration offset) { wall_offset_ = offset; }
  // Ends the faults above, except the clock offset.
  void Heal();

  // Marks a partition's directory as damaged. An empty `directory` means that a file shared by all partitions is
  // damaged.
  void MarkDamaged(const std::string& directory) { damaged_.insert(directory); }
  [[nodiscard]] bool IsDamaged(const std::string& directory) const {
    return damaged_.contains(directory) || damaged_.contains("");
  }
  [[nodiscard]] bool has_damage() const { return !damaged_.empty(); }

  // A node may halt while nodes of another history can reach it.
  void set_in_conflict(bool in_conflict) { in_conflict_ = in_conflict; }

  [[nodiscard]] int id() const { return options_.id.value(); }
  [[nodiscard]] bool is_broker() const { return options_.is_broker; }
  [[nodiscard]] bool is_controller() const { return options_.is_controller; }
  [[nodiscard]] bool leads() const { return node_ != nullptr && node_->DescribeQuorum().role == ReplicaRole::kLeader; }
  [[nodiscard]] const std::string& metadata_path() const { return options_.metadata_dir(); }
  MetadataWatch::State& metadata_log() { return watch_.state(); }
  [[nodiscard]] Node* node() const { return node_.get(); }
  [[nodiscard]] bool drained() const { return drained_; }
  [[nodiscard]] bool halted() const { return halted_; }
  [[nodiscard]] uint64_t log_lines() const { return log_lines_; }
  Disk& disk() { return disk_; }

 private:
  class Sink;

  Instant Now() override { return scheduler_->Now(); }
  absl::Time WallNow() override { return scheduler_->WallNow() + wall_offset_; }
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override;
  void Format(const std::string& path, uint64_t directory);
  void End(HostState state, testing::Survival survival);
  void OnHalt(const absl::Status& cause);

  const Plan& plan_;
  Scheduler* const scheduler_;
  Network* const network_;
  Report* const report_;
  NodeOptions options_;
  config::Values extreme_settings_;
  Xoshiro random_;
  Disk disk_;
  Gate process_gate_;
  Gate disk_gate_;
  absl::Duration wall_offset_;
  uint64_t data_directory_;
  uint64_t metadata_directory_;
  MetadataWatch watch_;
  uint64_t log_lines_ = 0;
  std::set<std::string> damaged_;
  bool disk_is_faulty_ = false;
  bool may_halt_ = false;  // the disk was faulty at some time since this process started
  bool in_conflict_ = false;
  bool drained_ = false;
  bool halted_ = false;
  bool dying_ = false;
  std::unique_ptr<Node> node_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_CLUSTER_SIMULATOR_MACHINE_H_
