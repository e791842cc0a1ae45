#include "node/test_cluster/simulated_replica.h"

#include <variant>

#include "absl/strings/str_cat.h"
#include "base/awaited.h"
#include "quorate/system.h"
#include "quorum/state/apply/local_call.h"
#include "quorum/state/database/disk_state_machine_cast.h"
#include "quorum/state/snapshots/checkpoint_stream.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kSimulatedCheckpointWait = absl::Minutes(1);
// A real time would make a seed's outcome depend on the machine. Each check stands for about a millisecond.
constexpr int kSimulatedTrialChecks = 5000;
constexpr uint64_t kSimulatedTrialBytes = 64u << 20;
constexpr size_t kSimulatedKeyBytes = 32;

class CopiedRecords final : public SnapshotRecords {
 public:
  explicit CopiedRecords(std::vector<std::string> records) : records_(std::move(records)) {}
  absl::StatusOr<std::optional<absl::string_view>> Next() override {
    if (next_ == records_.size()) return std::nullopt;
    return std::optional<absl::string_view>(records_[next_++]);
  }

 private:
  const std::vector<std::string> records_;
  size_t next_ = 0;
};

absl::Status FailedIn(absl::string_view call, const absl::Status& status) {
  return status.ok() ? status : absl::Status(status.code(), absl::StrCat(call, " fails: ", status.message()));
}

CommittedRecord Shown(const SimulatedRecord& record, RecordEffects* effects, bool wants_result) {
  return {.offset = record.offset,
          .epoch = record.epoch,
          .data = record.data,
          .result = wants_result ? &effects->result : nullptr,
          .time = record.time,
          .refusal = &effects->refusal,
          .sender = record.sender,
          .sent = &effects->sent};
}

}  // namespace

SimulatedReplica::~SimulatedReplica() {
  made_ = {};
  quorum::RemoveTree(PosixFileSystem(), info_.directory).IgnoreError();
}

absl::Status SimulatedReplica::Start() {
  database_ = nullptr;
  made_ = {};
  if (absl::Status made = PosixFileSystem()->CreateDirectories(info_.directory); !made.ok())
    return FailedIn("making a directory in TMPDIR", made);
  absl::StatusOr<ReplicaMachine> made = factory_(info_);
  if (!made.ok()) return FailedIn("the factory", made.status());
  if (made->machine == nullptr) return absl::InvalidArgumentError("the factory returns no state machine");
  made_ = *std::move(made);
  database_ = DiskStateMachineCast::From(*made_.machine);
  return database_ == nullptr ? absl::OkStatus() : FailedIn("Open", database_->Open().status());
}

absl::Status SimulatedReplica::Commit() {
  return database_ == nullptr ? absl::OkStatus() : FailedIn("Commit", database_->Commit("simulated"));
}

absl::StatusOr<Offset> SimulatedReplica::Found(absl::Time time) {
  Offset offset(1);
  if (absl::Status started = Start(); !started.ok()) return started;
  if (database_ == nullptr) return offset;
  absl::Status status;
  int32_t number = 0;
  for (const std::string& text : database_->DescribeDatabaseProgram().migrations) {
    absl::Status refusal;
    std::vector<std::string> warnings;
    status = database_->ApplyLoggedMigration({++number, text, offset, time, &refusal, &warnings});
    status.Update(refusal);
    if (!status.ok()) return FailedIn(absl::StrCat("migration ", number), status);
    if (status = Commit(); !status.ok()) return status;
    ++offset;
  }
  if (database_->has_trials())
    status = FailedIn("ApplyLoggedKey", database_->ApplyLoggedKey(offset, std::string(kSimulatedKeyBytes, 'k')));
  if (status.ok()) status = Commit();
  if (!status.ok()) return status;
  return offset + 1;
}

absl::StatusOr<bool> SimulatedReplica::CopyFrom(SimulatedReplica& source, LogPosition position) {
  if (absl::Status started = Start(); !started.ok()) return started;
  if ((database_ == nullptr) != (source.database_ == nullptr))
    return absl::InvalidArgumentError("the factory makes a DiskStateMachine only at times");
  if (database_ != nullptr) return CopyDatabase(*source.database_);
  absl::StatusOr<std::optional<std::vector<std::string>>> state = source.State();
  if (!state.ok()) return state.status();
  if (!state->has_value()) return false;
  CopiedRecords records(**std::move(state));
  if (absl::Status loaded = made_.machine->LoadSnapshot(records, position); !loaded.ok())
    return FailedIn("LoadSnapshot", loaded);
  return true;
}

absl::StatusOr<bool> SimulatedReplica::CopyDatabase(DiskStateMachine& source) {
  const std::string copy = info_.directory + "-copy";
  absl::Status status = PosixFileSystem()->CreateDirectories(copy);
  if (status.ok()) {
    Awaited<absl::Status> ending;
    source.Checkpoint(copy, ending.Callback());
    status = FailedIn("Checkpoint", ending.WaitFor(kSimulatedCheckpointWait)
                                        ? ending.Take()
                                        : absl::DeadlineExceededError("it hasn't called done within a minute"));
  }
  if (status.ok()) status = FailedIn("Install", database_->Install(copy));
  if (status.ok()) status = FailedIn("Open", database_->Open().status());
  quorum::RemoveTree(PosixFileSystem(), copy).IgnoreError();
  if (!status.ok()) return status;
  return true;
}

absl::Status SimulatedReplica::RestartDatabase() {
  if (database_ == nullptr) return absl::OkStatus();
  const absl::Status synced = FailedIn("Sync", database_->Sync());
  return synced.ok() ? Start() : synced;
}

absl::StatusOr<RecordEffects> SimulatedReplica::Lead(const SimulatedRecord& record, absl::Status* trial) {
  if (database_ != nullptr && database_->has_trials()) {
    RecordEffects effects;
    int checks = 0;
    const absl::StatusOr<TrialResult> tried =
        database_->TryRecords({Shown(record, &effects, /*wants_result=*/true)},
                              {[&checks] { return ++checks > kSimulatedTrialChecks; }, kSimulatedTrialBytes});
    if (!tried.ok()) return FailedIn("TryRecords", tried.status());
    *trial = tried->failure;
    if (tried->has_run || !trial->ok()) {
      const absl::Status ended = trial->ok() ? Commit() : FailedIn("UndoTrial", database_->UndoTrial());
      if (!ended.ok()) return ended;
      return effects;
    }
  }
  absl::StatusOr<std::vector<RecordEffects>> applied = Apply({&record, 1}, /*wants_results=*/true);
  if (!applied.ok()) return applied.status();
  return std::move(applied->front());
}

absl::StatusOr<std::vector<RecordEffects>> SimulatedReplica::Apply(absl::Span<const SimulatedRecord> records,
                                                                   bool wants_results) {
  std::vector<RecordEffects> effects(records.size());
  std::vector<CommittedRecord> shown;
  shown.reserve(records.size());
  for (size_t i = 0; i < records.size(); ++i) shown.push_back(Shown(records[i], &effects[i], wants_results));
  absl::Status status = FailedIn("Apply", made_.machine->Apply(shown));
  if (status.ok()) status = Commit();
  if (!status.ok()) return status;
  return effects;
}

absl::StatusOr<std::string> SimulatedReplica::Query(absl::string_view question) {
  const quorum::LocalCall local(made_.machine.get());
  if (made_.query) return made_.query(question);
  if (!made_.deferrable_query) return absl::UnimplementedError("the state machine has no method Query");
  absl::StatusOr<QueryAnswer> answer = made_.deferrable_query(question);
  if (!answer.ok()) return answer.status();
  if (auto* const text = std::get_if<std::string>(&*answer)) return std::move(*text);
  auto& deferred = std::get<DeferredAnswer>(*answer);
  return deferred ? std::move(deferred)() : absl::InternalError("the query has returned an empty function");
}

absl::StatusOr<std::optional<ScheduledRecord>> SimulatedReplica::NextTimer() {
  const quorum::LocalCall local(made_.machine.get());
  absl::StatusOr<std::optional<ScheduledRecord>> next = made_.machine->NextScheduledRecord();
  if (!next.ok()) return FailedIn("NextScheduledRecord", next.status());
  return next;
}

absl::StatusOr<std::optional<std::vector<std::string>>> SimulatedReplica::State() {
  if (database_ != nullptr) {
    const quorum::LocalCall local(database_);
    absl::StatusOr<std::string> digest = database_->DigestForComparison();
    if (absl::IsUnimplemented(digest.status())) return std::nullopt;
    if (!digest.ok()) return FailedIn("DigestForComparison", digest.status());
    return std::vector{*std::move(digest)};
  }
  const absl::StatusOr<std::unique_ptr<SnapshotSource>> source = made_.machine->CaptureSnapshot();
  if (!source.ok()) return FailedIn("CaptureSnapshot", source.status());
  if (*source == nullptr) return std::nullopt;
  for (std::vector<std::string> records;;) {
    absl::StatusOr<std::optional<std::string>> next = (*source)->Next();
    if (!next.ok()) return FailedIn("a snapshot's source", next.status());
    if (!next->has_value()) return records;
    records.push_back(**std::move(next));
  }
}

}  // namespace quorate::node
