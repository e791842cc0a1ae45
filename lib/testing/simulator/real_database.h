// Runs an application's DiskStateMachine on real files, beside a simulated disk (docs/internals/simulator.md).
//
// A database's bytes differ from run to run, so none of them may reach the simulated disk or network. The run keeps
// numbered copies of the files instead: one after each Sync and Install, and one when a process dies. The simulated
// disk has only their numbers, which are written and synced when the database is. Whichever number a fault leaves there
// chooses the files of the next life. A checkpoint likewise travels as a number.
//
// One thread.
#ifndef QUORATE_TESTING_SIMULATOR_REAL_DATABASE_H_
#define QUORATE_TESTING_SIMULATOR_REAL_DATABASE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorate/disk_state_machine.h"
#include "quorate/file_system.h"
#include "testing/file_tree.h"
#include "testing/simulator/machine_watch.h"
#include "testing/simulator/referee.h"

namespace quorate::testing::simulator {

// The real files of one run. It makes its temporary directory at the first need, and removes it.
class RealFiles {
 public:
  RealFiles() = default;
  ~RealFiles();
  RealFiles(const RealFiles&) = delete;
  RealFiles& operator=(const RealFiles&) = delete;

  // A failure shows in status().
  std::string NewDirectory(const FileTree& contents = {});
  // For SimulatedProcess::directory.
  std::function<std::string()> DirectoryOnDemand();
  [[nodiscard]] bool is_used() const { return !root_.empty(); }
  [[nodiscard]] const absl::Status& status() const { return status_; }

  // A copy is empty until Take fills it. Numbers begin at 1, and rise.
  uint64_t NewCopy(int node);
  absl::Status Take(uint64_t number, const std::string& directory);
  [[nodiscard]] const FileTree* Find(uint64_t number) const;
  void ForgetBelow(int node, uint64_t number);
  // A simulated disk was saved, and may come back with any of the present numbers.
  void KeepPresentCopies() { kept_ = last_copy_; }

 private:
  struct Copy {
    int node = 0;
    FileTree files = {};
  };
  std::string root_;
  absl::Status status_;
  uint64_t directories_ = 0;
  std::map<uint64_t, Copy> copies_;
  uint64_t last_copy_ = 0;
  uint64_t kept_ = 0;
};

// One life of a node's database.
class RealDatabase final : public DiskStateMachine {
 public:
  RealDatabase(RealFiles* real, FileSystem* simulated, Referee* referee, int node, Random* random)
      : real_(real), simulated_(simulated), referee_(referee), node_(node), random_(random) {}
  // The application's state machine must be destroyed first.
  ~RealDatabase() override;

  // Returns a new directory with the files that have survived.
  absl::StatusOr<std::string> Recover();
  // The watched state machine keeps its files in that directory.
  absl::Status Attach(MachineWatch* watch);
  // Copies the files as `kill -9` would leave them, if there are commits since the last copy.
  void CopyCommits();

  absl::Status Apply(absl::Span<const CommittedRecord> records) override;
  void OnLeadership(const Leadership& leadership) override { watch_->OnLeadership(leadership); }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override { return watch_->CaptureSnapshot(); }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition position) override {
    return watch_->LoadSnapshot(records, position);
  }
  [[nodiscard]] DatabaseProgram DescribeDatabaseProgram() const override { return machine_->DescribeDatabaseProgram(); }
  absl::Status ApplyLoggedMigration(const LoggedMigration& migration) override { return watch_->Migrate(migration); }
  absl::Status ProbeDatabaseFiles() override { return Expect("ProbeDatabaseFiles", machine_->ProbeDatabaseFiles()); }
  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override {
    return watch_->NextScheduledRecord();
  }
  absl::StatusOr<std::string> DigestForComparison() override { return watch_->DigestForComparison(); }
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override { return watch_->CaptureDigestForComparison(); }
  void RevokeDatabaseViews(const absl::Status& cause) override { machine_->RevokeDatabaseViews(cause); }
  [[nodiscard]] bool has_trials() const override { return machine_->has_trials(); }
  absl::StatusOr<TrialResult> TryRecords(absl::Span<const CommittedRecord> records, const TrialLimits& limits) override;
  absl::Status UndoTrial() override;
  absl::Status ApplyLoggedKey(Offset offset, absl::string_view key) override;
  uint64_t HashOfChanges(Offset begin, Offset end) override { return machine_->HashOfChanges(begin, end); }
  absl::StatusOr<OpenedDatabase> Open() override;
  absl::Status Commit(absl::string_view note) override;
  absl::Status Sync() override;
  void Checkpoint(const std::string& directory, Done done) override;
  absl::Status Install(const std::string& directory) override;

  std::function<void()> before_install;

 private:
  struct TriedRecord {
    CommittedRecord record;  // without its pointers
    std::string data;
    std::string result;
    absl::Status refusal;
  };

  void AdoptTrial();
  // No fault reaches the real files, so nothing excuses an error there.
  absl::Status Expect(absl::string_view call, absl::Status status);
  absl::Status AppendNumber();
  absl::Status MakeDurable();
  absl::Status AwaitCheckpoint(const std::string& directory);

  RealFiles* const real_;
  FileSystem* const simulated_;
  Referee* const referee_;
  const int node_;
  Random* const random_;
  std::vector<TriedRecord> tried_;  // of the open trial
  std::string directory_;
  MachineWatch* watch_ = nullptr;
  DiskStateMachine* machine_ = nullptr;
  std::unique_ptr<File> numbers_;
  uint64_t numbers_bytes_ = 0;
  uint64_t due_copy_ = 0;  // its number may be on the simulated disk, but it is still empty; 0: none
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_REAL_DATABASE_H_
