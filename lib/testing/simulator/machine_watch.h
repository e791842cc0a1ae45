// The host's state machine, watched: it gets what is committed, in order, once (I-23), answers the same everywhere
// (I-17, F-H04), and can be told from its snapshot (I-18).
//
// Results are compared by offset with those of every other node and life. Now and then a snapshot is captured: its
// digest is compared likewise, a *twin* is made from it, and from then on the twin gets the same records and has to
// give the same answers: a field that the snapshot forgets shows there, in its answers or in its next snapshot.
// A record's `result` is sometimes null where nobody waits and sometimes not, because nothing may depend on it.
//
// A real database (real_database.h) has no twin. Its own digest is compared instead, after a commit and after Open.
//
// One thread.
#ifndef QUORATE_TESTING_SIMULATOR_MACHINE_WATCH_H_
#define QUORATE_TESTING_SIMULATOR_MACHINE_WATCH_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/xoshiro.h"
#include "quorate/disk_state_machine.h"
#include "testing/simulator/referee.h"
#include "testing/simulator/state_table.h"

namespace quorate::testing::simulator {

// What the records of the committed history answered, and what they led to; shared by all nodes.
struct AnswerTable {
  struct Answer {
    uint64_t digest = 0;
    std::string beginning;
    int node = -1;  // whose it was; -1: nobody has answered yet
    bool loaded = false;
    bool twin = false;
  };
  std::vector<Answer> results;  // by offset
  // What the nodes have shown their state machines besides the records' bytes. The judge shows the same to its own.
  struct Migration {
    int32_t number = 0;  // 0: `text` is the database's key
    std::string text;
    absl::Time time;
  };
  std::map<Offset, Migration> migrations;
  std::vector<absl::Time> times;  // by offset
  // All that state machines have scheduled. No client proposes these records, and each may come any number of times.
  std::set<std::string, std::less<>> scheduled;
  Instant results_lost_at;  // a repetition of an earlier call may lack its result (record_rot.cc)
  bool schedules = true;    // false: the state machines have no timers any more, so that the quorum can come to rest
  // Gets everybody's state after each record; null: states are compared now and then.
  StateTable* states = nullptr;
};

// Stands for a refusal among the answers.
inline constexpr char kRefusedAnswer[] = "refused";

absl::Status ApplyMigrationOrKey(DiskStateMachine* database, const LoggedMigration& migration);

// The records of a snapshot as one digest; what a source says that fails is an error.
absl::StatusOr<std::vector<std::string>> RecordsOf(StateMachine* machine);
absl::Status LoadRecords(StateMachine* machine, const std::vector<std::string>& records, LogPosition position);

class MachineWatch final : public StateMachine {
 public:
  using MakeTwin = std::function<std::unique_ptr<StateMachine>()>;
  MachineWatch(std::unique_ptr<StateMachine> machine, MakeTwin make_twin, Referee* referee, AnswerTable* answers,
               int node, uint64_t seed)
      : machine_(std::move(machine)),
        make_twin_(std::move(make_twin)),
        referee_(referee),
        answers_(answers),
        node_(node),
        random_(seed) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override;
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override { return machine_->CaptureSnapshot(); }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition position) override;
  void OnLeadership(const Leadership& leadership) override;
  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override;
  absl::StatusOr<std::string> DigestForComparison() override;
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override;

  // `database` is the watched state machine itself.
  void set_database(DiskStateMachine* database) { database_ = database; }
  // Number 0 stands for the database's key.
  absl::Status Migrate(const LoggedMigration& migration);
  // The database is about to commit these records, which it has run in a trial.
  void AdoptTried(absl::Span<const CommittedRecord> records);
  // The state was replaced by one that stands for the log below `end`.
  void BeginAt(Offset end);

  [[nodiscard]] StateMachine* machine() { return machine_.get(); }
  // The end of the last record or migration that was applied, or is in the snapshot that was loaded.
  [[nodiscard]] Offset end() const { return end_; }
  [[nodiscard]] const Leadership& leadership() const { return leadership_; }
  // The state's digest, taken and compared now.
  void CheckState();
  // The same, but only at some offsets.
  void SampleState();
  // The process is gone, whatever still runs.
  void Detach() { detached_ = true; }

 private:
  void CheckRecords(absl::Span<const CommittedRecord> records);
  void CheckResult(const CommittedRecord& record, bool twin);
  void CheckDatabase();
  void CheckCapturedDigest(const std::string& digest);
  void CheckCaughtUp();
  // Into the table, if there is one. `last`: what was applied; null: a snapshot was loaded.
  void NoteState(const CommittedRecord* last);
  void FeedTwin(absl::Span<const CommittedRecord> records);

  std::unique_ptr<StateMachine> machine_;
  DiskStateMachine* database_ = nullptr;
  const MakeTwin make_twin_;
  Referee* const referee_;
  AnswerTable* const answers_;
  const int node_;
  Xoshiro random_;
  bool detached_ = false;
  bool loaded_ = false;  // the state came from a snapshot, in this life
  bool takes_snapshots_ = true;
  Offset end_;
  Leadership leadership_;
  std::unique_ptr<StateMachine> twin_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_MACHINE_WATCH_H_
