// One simulated machine. It has a disk and a wall clock, and may be running a process with a real Node.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_MACHINE_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_MACHINE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/keys.h"
#include "quorate/node.h"
#include "simulator/cluster/application.h"
#include "simulator/cluster/disk.h"
#include "simulator/cluster/metadata_ledger.h"
#include "simulator/cluster/network.h"
#include "simulator/cluster/plan.h"
#include "simulator/cluster/report.h"

namespace quorate::cluster_simulator {

inline constexpr char kOfflineCausesLogged[] = "causes of offline partitions logged";
inline constexpr char kMetadataPath[] = "/metadata";
// The metadata log has 64 KiB segments, which is below the minimum that can be configured. Each new segment is filled
// with zeros, so larger segments would slow the simulation down.
inline constexpr uint64_t kMetadataSegmentBytes = 64u << 10;

class Machine final : private Clock, private ExecutorFactory {
 public:
  struct Backup {
    Disk::Copy disk;
    std::vector<uint64_t> data_directories;
    MetadataWatch::State metadata_log;
    ShardLogs shard_logs;
  };

  Machine(int id, const Plan& plan, Scheduler* scheduler, Network* network, MetadataLedger* metadata,
          ShardLedger* shards, Report* report);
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
  // Formats one more data directory, if there is room. The process must not be running.
  void AddDirectory();
  // Replaces all data disks, or one, with empty ones. The process must not be running.
  void ReplaceDisk(bool keep_directory_id);
  void ReplaceDirectory(size_t index, bool keep_directory_id);
  // The same for a controller's metadata disk. It is formatted as a container with the plan's VoterSetup formats
  // itself.
  void ReplaceMetadataDisk(bool keep_directory_id);
  // The same for the application's logs alone.
  void ReplaceShardVolume();
  Backup BackUp() { return {disk_.Save(), data_directories_, watch_.state(), shard_logs_}; }
  // The process must not be running.
  void Restore(const Backup& backup);
  // The disk forgets the records since the backup. The process must not be running.
  void RollBackRecords(const Backup& earlier);
  FileStorageOptions MetadataStorage();

  // The settings replace the earlier ones, and take effect at the next start.
  void SetExtremeSettings(config::Values settings) { extreme_settings_ = std::move(settings); }
  [[nodiscard]] bool has_extreme_settings() const { return !extreme_settings_.empty(); }

  void Pause() { process_gate_.closed = true; }
  void StarveDataPlane() { plane_gate_.closed = true; }
  void HangDisk() { disk_gate_.closed = true; }
  void SlowDisk(absl::Duration delay_max) { disk_gate_.delay_nanos_max = absl::ToInt64Nanoseconds(delay_max); }
  // Each task of that part takes `lag`, for good.
  void SlowDown(Slowness part, absl::Duration lag);
  // These two faults hit one data directory, or all.
  void FailDisk(std::optional<size_t> directory);
  void FillDisk(std::optional<size_t> directory);
  void ArmTrap(Disk::Trap trap) {
    may_halt_ = may_halt_ || trap.freezes;
    disk_.ArmTrap(std::move(trap));
  }
  // The node may halt over this damaged snapshot, if it has yet to load it.
  void OnSnapshotDamaged(const std::string& path, Offset end);
  void SetClockOffset(absl::Duration offset) { wall_offset_ = offset; }
  // A leap adds to the offset.
  void SetClockLeap(absl::Duration leap) { wall_leap_ = leap; }
  // Ends the faults above, except the clock offset.
  void Heal();

  [[nodiscard]] bool IsDamaged(const std::string& partition) const { return disk_.copies().IsDamaged(partition); }
  [[nodiscard]] bool has_damage() const { return disk_.copies().has_damage(); }
  // Whether a disk is full or failing, or may have gone offline.
  [[nodiscard]] bool has_faulty_disk() const { return disk_is_faulty_ || has_failed_directory_; }
  // Whether the node is running, and all samples of its metric are zero.
  [[nodiscard]] bool ReportsZero(absl::string_view metric) const;

  // `observer` runs when the node reports which data directory holds a partition after a move.
  void OnMove(std::function<void(const PartitionId&, size_t directory)> observer) { on_move_ = std::move(observer); }

  // A node may halt while nodes of another history can reach it.
  void set_in_conflict(bool in_conflict) { in_conflict_ = in_conflict; }

  [[nodiscard]] int id() const { return options_.id.value(); }
  [[nodiscard]] bool is_broker() const { return options_.is_broker; }
  [[nodiscard]] bool is_controller() const { return options_.is_controller; }
  [[nodiscard]] bool leads() const { return node_ != nullptr && node_->DescribeQuorum().role == ReplicaRole::kLeader; }
  [[nodiscard]] const std::string& metadata_path() const { return options_.metadata_dir(); }
  MetadataWatch::State& metadata_log() { return watch_.state(); }
  [[nodiscard]] Node* node() const { return node_.get(); }
  [[nodiscard]] Application* application() const { return application_.get(); }
  [[nodiscard]] bool is_paused() const { return process_gate_.closed; }
  [[nodiscard]] bool drained() const { return drained_; }
  [[nodiscard]] bool halted() const { return halted_; }
  [[nodiscard]] uint64_t log_lines() const { return log_lines_; }
  [[nodiscard]] size_t directories() const { return data_directories_.size(); }
  // One of several directories may have gone offline, and its disk works again.
  [[nodiscard]] bool needs_restart() const { return has_failed_directory_ && !disk_is_faulty_; }
  ShardLogs& shard_logs() { return shard_logs_; }
  Disk& disk() { return disk_; }
  Copies& copies() { return disk_.copies(); }

 private:
  class Sink;

  Instant Now() override { return clock_rate_.ToOwn(scheduler_->Now()); }
  absl::Time WallNow() override { return scheduler_->WallNow() + wall_offset_ + wall_leap_; }
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override;
  void Format(const std::string& path, uint64_t directory);
  void End(HostState state, testing::Survival survival);
  void OnHalt(const absl::Status& cause);
  void NoteMove(absl::string_view line);

  const Plan& plan_;
  Scheduler* const scheduler_;
  Network* const network_;
  ShardLedger* const shards_;
  Report* const report_;
  NodeOptions options_;
  config::Values extreme_settings_;
  Xoshiro random_;
  Disk disk_;
  Gate process_gate_;
  Gate disk_gate_;
  Gate plane_gate_{.outer = &process_gate_};
  Gate metadata_gate_{.outer = &process_gate_};
  Gate apply_gate_{.outer = &process_gate_};
  ClockRate clock_rate_;
  ShardLogs shard_logs_;  // in the first data directory
  absl::Duration wall_offset_;
  absl::Duration wall_leap_;
  uint64_t next_data_directory_;
  std::vector<uint64_t> data_directories_;
  uint64_t metadata_directory_;
  MetadataWatch watch_;
  std::function<void(const PartitionId&, size_t)> on_move_;
  uint64_t log_lines_ = 0;
  bool has_failed_directory_ = false;
  bool disk_is_faulty_ = false;
  bool may_halt_ = false;                           // the disk was faulty at some time since this process started
  std::optional<std::string> damaged_before_load_;  // a snapshot's path
  bool in_conflict_ = false;
  bool drained_ = false;
  bool halted_ = false;
  bool dying_ = false;
  std::unique_ptr<Application> application_;
  std::unique_ptr<Node> node_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_MACHINE_H_
