// File: quorate/disk_state_machine.h
//
// A state machine whose state is a database, such as SQLite or RocksDB (docs/manual/databases.md).
//
// The database stores the library's note together with the data, so a restart applies only the records that it lacks.
// The log is trimmed after a Sync, without a copy of the database. A copy, the checkpoint, is made only for a member
// that can't catch up from the log. The node still calls such a Sync a snapshot, and logs `event=snapshot_taken`.
//
//   options.disk_state_machine = &database;   // QuorumMemberOptions or QuorumDependencies, instead of state_machine
//
// Calls come from one thread at a time, and may block. An error or an exception halts the node, except in Checkpoint,
// ProbeDatabaseFiles, CheckRoomForMigration and the digests, and for an exception from TryRecords.
// One Apply and one Commit take all records that wait, so commits grow with the load. Sync, Checkpoint and Install
// never come between an Apply and its Commit.
// quorate/testing/disk_state_machine_conformance.h tests an implementation.
//
// A running service moves from a plain StateMachine to a database in two releases:
// 1. Derive from DiskStateMachine, and keep CaptureSnapshot and LoadSnapshot, with their old format. LoadSnapshot now
//    fills the database; with SQLite, it calls Begin first. Restart the nodes one by one. Each fills its database
//    from its snapshot and its log.
// 2. Once all nodes, including observers, run that release, roll out one whose CaptureSnapshot returns null. The
//    nodes then use checkpoints. Each keeps its two newest snapshots, and may still have to load an old one. So keep
//    LoadSnapshot until every node has logged `event=snapshot_taken` twice under the second release.
//
// After step 2, the snapshots no longer contain the state, and a plain StateMachine halts on them. To go back, first
// roll out a release whose CaptureSnapshot returns a source again. Then write a record, and call TakeSnapshot on each
// node.
#ifndef QUORATE_DISK_STATE_MACHINE_H_
#define QUORATE_DISK_STATE_MACHINE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/state_machine.h"

namespace quorate {

struct OpenedDatabase {
  std::string note = {};  // of the last Commit that survived; empty if there is none
  // Whether the database has any of the application's data. It matters only without a note: such data didn't come from
  // the log, so the node refuses them unless QuorumOptions::existing_state is set, or a snapshot replaces them.
  bool has_data = false;
  // The node takes these two from its first Open.
  // Settings outside of the database that decide what a record does, by name. Health notes a voter that has others.
  std::map<std::string, std::string> settings = {};
  std::vector<std::string> warnings = {};  // for the node's log
};

// What this program brings to its database (docs/manual/second-release.md).
// For migrations in a class of your own, override DescribeDatabaseProgram, CheckRoomForMigration and
// ApplyLoggedMigration. While a migration is due and can't run yet, the leader logs `event=migration_waits` with the
// cause.
//
// A new or restored quorum runs its migrations first. Until then it takes no write and no read, and isn't ready; the
// error of WaitUntilReady names a migration that has failed. It waits five seconds for a voter that is down, and then
// needs only a majority. The host of a new group must also have heard from all hosts. If a voter lacks some of the
// migrations, or holds them with QuorumOptions::migrations_max, the quorum runs the earlier ones, and then serves.
struct DatabaseProgram {
  std::vector<std::string> migrations = {};  // changes of the schema, oldest first; a later release only adds to them
  std::string release = {};                  // such as "SQLite 3.40.1"; health notes a voter that has another
  // The program began without migrations, and still works before the first. A quorum without writes then serves while
  // that one is held.
  bool works_unmigrated = false;
};

// A migration as the log has it. Its text may be one that has failed, and that this program has corrected or lacks.
struct LoggedMigration {
  int32_t number = 0;           // from 1
  absl::string_view text = {};  // valid during the call
  Offset offset = {};
  absl::Time time = absl::InfinitePast();  // as CommittedRecord::time
  // Leave an error here if the text or the data make it fail, and change nothing. A node never passes null.
  absl::Status* refusal = nullptr;
  std::vector<std::string>* warnings = nullptr;  // for the node's log. A node never passes null
};

struct TrialLimits {
  // Call it about once a millisecond. If it returns true, stop, and fail the trial.
  std::function<bool()> is_overdue = [] { return false; };
  // What the whole trial may write to disk, temporary files included. Beyond it, fail with ResourceExhausted.
  uint64_t bytes_max = UINT64_MAX;
};

struct TrialResult {
  bool has_run = false;  // false: nothing was tried or changed, and the records go into the log as they are
  // Why the records must not enter the log. With DataLoss, which stands for a damaged database, their caller retries.
  absl::Status failure = {};
};

class DiskStateMachine : public StateMachine {
 public:
  using Done = absl::AnyInvocable<void(absl::Status) &&>;

  // Opens the database, or creates an empty one. QuorumNode::Start calls it first, and it follows each Install.
  virtual absl::StatusOr<OpenedDatabase> Open() = 0;

  // Stores `note` and the changes of all Apply calls since the last Commit, atomically. It needn't sync: a crash may
  // undo the newest commits, but only whole ones. Changes that no Commit follows must not be stored. The note is
  // binary, and has about 100 bytes plus the results that client sessions may still ask for.
  virtual absl::Status Commit(absl::string_view note) = 0;

  // Makes all commits durable.
  virtual absl::Status Sync() = 0;

  // Puts a copy of the database as of the last Commit, note included, into `directory`, which exists and is empty. Hard
  // links to files that never change will do, and nothing needs a sync. Fix the copy's contents before you return,
  // because Apply follows. Call `done` once, now or later and on any thread, when the files are complete. An error
  // costs only this checkpoint. Only one is made at a time. The files must not change afterwards, because they are sent
  // where they lie.
  // The sender needs free space for what this call writes. The receiver needs it for one copy beside its old database,
  // and for another if Install copies.
  virtual void Checkpoint(const std::string& directory, Done done) = 0;

  // Replaces the database by another member's checkpoint, atomically and durably. The files in `directory` are verified
  // and synced, and may be moved away. After a crash, the call is repeated unless Open shows that it took effect. If
  // files are missing by then, they are fetched again, so prefer hard links.
  virtual absl::Status Install(const std::string& directory) = 0;

  // Fails if the database's files are gone, or known to be damaged. The member then reports `database_unsound`, and
  // isn't ready. It is called each second, or each minute in a host's group, so it must be quick. A DataLoss
  // error outlives a restart, until the database is replaced.
  virtual absl::Status ProbeDatabaseFiles() { return absl::OkStatus(); }

  // Ends all views of the database that other threads hold: their running calls are interrupted, and later ones fail
  // with `cause`. The node calls it when it shuts down, and when its disk reaches the reserve. Unlike the other calls,
  // it may come from any thread, also beside them. It must not wait for a view's holder.
  virtual void RevokeDatabaseViews(const absl::Status& /*cause*/) {}

  // If true, the members compare CaptureDatabaseDigest by themselves: after a member's start, before a copy or a
  // backup, and daily. Asked once, after the first Open.
  [[nodiscard]] virtual bool has_database_digest() const { return false; }
  // Takes a view, and returns the function that computes a checksum of all data from it. Null: there is no view now.
  // If the members' checksums differ, QuorumNode::CompareReplicas follows, and only that judges a member.
  virtual absl::StatusOr<DeferredAnswer> CaptureDatabaseDigest() { return DeferredAnswer(); }

  // Asked once, before the first Open. The leader puts each migration into the log once all voters have it.
  [[nodiscard]] virtual DatabaseProgram DescribeDatabaseProgram() const { return {}; }

  // Fails if this member's disk may be too small for that migration of its program. The quorum then waits, and reports
  // the message. It is called up to once a second while the migration is due, so it must be quick.
  virtual absl::Status CheckRoomForMigration(int32_t /*number*/) { return absl::OkStatus(); }

  // Runs the next migration. All earlier changes have had their Commit. This one's belong to the next Commit, which
  // follows at once, also after a refusal. If the migration succeeds and isn't this program's, the node halts instead.
  virtual absl::Status ApplyLoggedMigration(const LoggedMigration& /*migration*/) {
    return absl::UnimplementedError("this program has no migrations: run a newer one");
  }

  // ---- Trials. A wrapper must forward all of these, or none, and must do the same on all nodes. ----

  // If true, a leader runs each proposal before it logs it, and the node calls the methods below. Asked once, by
  // QuorumNode::Create. Only a database that can undo its changes completely may return true.
  // quorate/sqlite_state_machine.h has the limits of a trial.
  [[nodiscard]] virtual bool has_trials() const { return false; }
  // As Apply, for the records of one proposal that isn't in the log yet. A trial is one or more of these calls. It ends
  // with UndoTrial, or with the Commit of its records, which then get no Apply. Nothing reads the state meanwhile.
  virtual absl::StatusOr<TrialResult> TryRecords(absl::Span<const CommittedRecord> /*records*/,
                                                 const TrialLimits& /*limits*/) {
    return TrialResult();
  }
  // Returns to the last Commit. No trace may remain that could change what a later record does.
  virtual absl::Status UndoTrial() { return absl::OkStatus(); }
  // The free bytes on the database's disk, less its reserve. It is called up to ten times a second.
  virtual uint64_t MeasureDatabaseRoom() { return UINT64_MAX; }
  // Takes 32 random bytes, which the leader logs once the quorum has level 7 and all voters have the first migration.
  // Store them: they come once. As for a migration, a Commit precedes the call, and one follows.
  virtual absl::Status ApplyLoggedKey(Offset /*offset*/, absl::string_view /*key*/) {
    return absl::UnimplementedError("the leader's database has trials, and this program's doesn't");
  }
  // From the key on, members compare this. It is the sum of a hash for each change that the records or the migration
  // in [begin, end) have made. They have all come since the last Commit.
  virtual uint64_t HashOfChanges(Offset /*begin*/, Offset /*end*/) { return 0; }

  [[nodiscard]] bool keeps_state_on_disk() const final { return true; }

  // CaptureSnapshot and LoadSnapshot are only for a quorum in which some members still run a plain StateMachine. While
  // CaptureSnapshot returns a source, this member keeps and sends whole snapshots, as those members do. The changes of
  // LoadSnapshot belong to the next Commit.

 private:
  [[nodiscard]] bool quorate_internal_is_disk_state_machine() const final { return true; }
};

}  // namespace quorate

#endif  // QUORATE_DISK_STATE_MACHINE_H_
