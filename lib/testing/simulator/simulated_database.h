// Makes a DiskStateMachine of a state machine in memory that takes snapshots.
//
// Each commit appends the whole state and its note to one file, without a sync. A power failure therefore takes any of
// the newest commits, and Open goes back to the last one before the first that is torn.
//
// One thread.
#ifndef QUORATE_TESTING_SIMULATOR_SIMULATED_DATABASE_H_
#define QUORATE_TESTING_SIMULATOR_SIMULATED_DATABASE_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "quorate/disk_state_machine.h"
#include "quorate/file_system.h"

namespace quorate::testing::simulator {

class SimulatedDatabase final : public DiskStateMachine {
 public:
  // `end` returns the offset that `machine` gets back in LoadSnapshot when its present state is opened.
  SimulatedDatabase(StateMachine* machine, FileSystem* files, std::string directory, std::function<Offset()> end)
      : machine_(machine), files_(files), directory_(std::move(directory)), end_(std::move(end)) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override { return machine_->Apply(records); }
  void OnLeadership(const Leadership& leadership) override { machine_->OnLeadership(leadership); }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override;
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition position) override {
    return machine_->LoadSnapshot(records, position);
  }
  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override {
    return machine_->NextScheduledRecord();
  }
  absl::StatusOr<std::string> DigestForComparison() override { return machine_->DigestForComparison(); }
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override {
    return machine_->CaptureDigestForComparison();
  }
  [[nodiscard]] bool has_database_digest() const override { return database_digest != nullptr; }
  absl::StatusOr<DeferredAnswer> CaptureDatabaseDigest() override {
    return database_digest ? database_digest() : DeferredAnswer();
  }
  void RevokeDatabaseViews(const absl::Status& cause) override {
    if (on_revoke) on_revoke(cause);
  }
  absl::StatusOr<OpenedDatabase> Open() override;
  absl::Status Commit(absl::string_view note) override;
  absl::Status Sync() override;
  void Checkpoint(const std::string& directory, Done done) override;
  void CopyInto(const std::string& directory, Done done);  // what Checkpoint does by itself
  absl::Status Install(const std::string& directory) override;

  bool keeps_whole_snapshots = false;
  std::function<absl::StatusOr<DeferredAnswer>()> database_digest;
  std::function<void()> before_install;
  std::function<void(const absl::Status& cause)> on_revoke;
  std::function<void(const std::string& directory, Done done)> instead_of_checkpoint;

 private:
  // Replaces the file by one that has only the last commit.
  absl::Status Rewrite();

  StateMachine* const machine_;
  FileSystem* const files_;
  const std::string directory_;
  const std::function<Offset()> end_;
  std::unique_ptr<File> file_;
  uint64_t size_ = 0;
  std::string last_frame_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_SIMULATED_DATABASE_H_
