#include "testing/trial/trial_machines.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/system.h"
#include "quorum/state/apply/local_call.h"

namespace quorate::testing {
namespace {

class TrialRecordList final : public TrialMachine, private StateMachine {
 public:
  void AddTo(QuorumDependencies* dependencies) override { dependencies->state_machine = this; }
  absl::StatusOr<std::string> Dump() override { return text_; }

 private:
  struct OneRecord final : SnapshotSource {
    explicit OneRecord(std::string text) : record(std::move(text)) {}
    absl::StatusOr<std::optional<std::string>> Next() override { return std::exchange(record, std::nullopt); }
    std::optional<std::string> record;
  };

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) absl::StrAppend(&text_, record.data);
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<OneRecord>(text_);
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition) override {
    text_.clear();
    while (true) {
      const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      absl::StrAppend(&text_, **record);
    }
  }

  std::string text_;
};

// Passes on the calls that the suite's other cases make, and those for timers, digests and views. A fixture's state
// machine needn't be ready for more: OnLeadership, for one, may need the rest of its application.
class DatabaseOnTrial final : public TrialMachine, private DiskStateMachine {
 public:
  DatabaseOnTrial(DiskStateMachineFixture* fixture, std::unique_ptr<DiskStateMachine> machine, std::string checkpoints,
                  AdapterCalls* calls)
      : fixture_(fixture), machine_(std::move(machine)), checkpoints_(std::move(checkpoints)), calls_(calls) {}
  ~DatabaseOnTrial() override {
    machine_.reset();
    calls_->Abandon();
  }

  void AddTo(QuorumDependencies* dependencies) override {
    dependencies->disk_state_machine = this;
    dependencies->checkpoint_directory = checkpoints_;
  }
  absl::StatusOr<std::string> Dump() override { return fixture_->Dump(*machine_); }
  [[nodiscard]] bool has_scheduled() const override { return has_scheduled_; }

 private:
  absl::StatusOr<OpenedDatabase> Open() override { return machine_->Open(); }
  absl::Status Apply(absl::Span<const CommittedRecord> records) override { return machine_->Apply(records); }
  absl::Status Commit(absl::string_view note) override { return machine_->Commit(note); }
  [[nodiscard]] DatabaseProgram DescribeDatabaseProgram() const override { return machine_->DescribeDatabaseProgram(); }
  absl::Status ApplyLoggedMigration(const LoggedMigration& migration) override {
    return machine_->ApplyLoggedMigration(migration);
  }
  absl::Status Sync() override { return machine_->Sync(); }
  void Checkpoint(const std::string& directory, Done done) override {
    machine_->Checkpoint(directory, calls_->Track("DiskStateMachine::Checkpoint", std::move(done)));
  }
  absl::Status Install(const std::string& directory) override { return machine_->Install(directory); }
  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override {
    const quorum::LocalCall local(machine_.get());
    absl::StatusOr<std::optional<ScheduledRecord>> next = machine_->NextScheduledRecord();
    has_scheduled_ = has_scheduled_ || (next.ok() && next->has_value());
    return next;
  }
  absl::StatusOr<std::string> DigestForComparison() override { return machine_->DigestForComparison(); }
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override {
    return machine_->CaptureDigestForComparison();
  }
  void RevokeDatabaseViews(const absl::Status& cause) override { machine_->RevokeDatabaseViews(cause); }

  DiskStateMachineFixture* const fixture_;
  std::unique_ptr<DiskStateMachine> machine_;
  const std::string checkpoints_;
  AdapterCalls* const calls_;
  bool has_scheduled_ = false;
};

}  // namespace

std::unique_ptr<TrialMachine> NewTrialRecordList() { return std::make_unique<TrialRecordList>(); }

absl::StatusOr<std::unique_ptr<TrialMachine>> NewTrialDatabase(DiskStateMachineFixture* fixture, int id,
                                                               AdapterCalls* calls) {
  const std::string home = absl::StrCat(fixture->scratch_directory(), "/member-", id);
  if (absl::Status made = PosixFileSystem()->CreateDirectories(home + "/database"); !made.ok()) return made;
  std::unique_ptr<DiskStateMachine> machine = fixture->Make(home + "/database");
  if (machine == nullptr) return absl::InternalError("Make must return a state machine");
  return std::make_unique<DatabaseOnTrial>(fixture, std::move(machine), home + "/checkpoints", calls);
}

}  // namespace quorate::testing
