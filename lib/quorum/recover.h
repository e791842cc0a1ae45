// What a node finds on its disk when it starts: log, election state and snapshots, put together.
//
// Snapshots are looked at from the newest to the oldest, and the first that passes every check is the one to go on
// from. A bad one is as good as none (F-D03): the one before it and the log from there say the same, because the log is
// only trimmed to the end of the snapshot before the newest. Only when the log doesn't reach back that far
// either is there something missing, and then the node needs a copy: a log with a hole is not a shorter log.
// Damage in the log is dropped if the snapshot covers it.
//
// Blocks; used once, before anything else touches the stores.
#ifndef QUORATE_QUORUM_RECOVER_H_
#define QUORATE_QUORUM_RECOVER_H_

#include <atomic>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/metrics.h"
#include "quorate/log_sink.h"
#include "quorate/raft/core.h"
#include "quorate/raft/recovery.h"
#include "quorate/storage.h"
#include "quorum/log/damaged_log.h"
#include "quorum/log/log_sizes.h"
#include "quorum/snapshot_file.h"

namespace quorate::quorum {

struct RecoveredStores {
  raft::RecoveredState state;
  std::vector<LogPosition> snapshots;  // files that are there; the newest is state.snapshot
  // The snapshot is ahead of the log, or the log goes another way: it must go on from the snapshot before anything is
  // said about it. A crash between receiving a snapshot and resetting the log leaves this (M-22).
  std::optional<LogPosition> reset_log_to;
  SnapshotKind snapshot_kind = SnapshotKind::kWhole;  // of state.snapshot
  LogSizes log_sizes = {};                            // up to state.snapshot
};

// `snapshots` may be null. kCorruption: with file and remedy. `give_up` may become true meanwhile: kShuttingDown, soon.
absl::StatusOr<RecoveredStores> RecoverStores(ClusterId cluster, LogStore* log, ElectionStateStore* election_state,
                                              SnapshotStore* snapshots, LogSink* log_sink,
                                              const std::atomic<bool>* give_up = nullptr);

// The steps of RecoverStores, for a caller that can fetch copies between them (start_repair.h).
class StoreRecovery {
 public:
  struct Parts {
    ClusterId cluster = {};
    LogStore* log = nullptr;
    ElectionStateStore* election_state = nullptr;
    SnapshotStore* snapshots = nullptr;
    LogSink* log_sink = nullptr;
    const std::atomic<bool>* give_up = nullptr;
    std::vector<Voter> initial_voters = {};
    EventCounter* repairs = nullptr;
    // A small snapshot beyond this offset lacks its database, and so counts as a bad one.
    std::optional<Offset> database_end = {};
    bool state_may_precede_log = false;  // true for any application, because release 0.4 left no note of that
  };
  explicit StoreRecovery(Parts parts);

  // Repairs what needs no copy, and opens the log. nullopt: a copy is needed. It may then be called again.
  std::optional<absl::StatusOr<RecoveredStores>> Open();

  // ---- After Open has returned nullopt ----
  // Succeeds only if the damage is in the last write, which is then cut (storage/lost_tail.h).
  absl::StatusOr<RecoveredStores> OpenWithoutCopies();
  absl::Status AddSnapshot(LogPosition id);
  // Whether the log may go back to the newest intact snapshot, which revives the trimmed batches that its files have.
  [[nodiscard]] bool MayExtendLog() const;
  // Writes a peer's copies into the first gap. Returns false if they are of no use.
  absl::StatusOr<bool> Fill(const RepairResponse& response);
  absl::Status Cut(const DamagedLog::GiveUp& verdict);
  void NoteRepair(Offset at, absl::string_view source) const;
  // No intact snapshot reaches the log's start. What lies between them is then the first gap.
  [[nodiscard]] bool lacks_prefix() const { return damaged_.survey.begin > snapshot().id.end; }
  [[nodiscard]] const DamagedLog& log() const { return damaged_; }
  [[nodiscard]] SnapshotInfo snapshot() const { return snapshot_.has_value() ? snapshot_->info : SnapshotInfo(); }
  // The same, if a peer can use it.
  [[nodiscard]] SnapshotInfo snapshot_for_peers() const {
    return kind_ == SnapshotKind::kSmall ? SnapshotInfo() : snapshot();
  }
  [[nodiscard]] ElectionState election() const { return election_.value_or(ElectionState()); }
  [[nodiscard]] std::string Damage() const;
  [[nodiscard]] std::string Remedy() const;

 private:
  struct OpenedLog {
    LogBounds bounds;
    raft::Recovery recovery;
    LogSizes sizes;
  };
  struct BadSnapshot {
    LogPosition id;
    absl::Status why;
  };

  absl::Status Load();
  absl::Status FindSnapshot();
  absl::Status RecheckSnapshot();
  absl::Status Survey();
  std::optional<absl::StatusOr<RecoveredStores>> OpenUnrepairable();
  void AddPrefixGap();
  absl::Status ReadLog();
  absl::StatusOr<RecoveredStores> OpenLog();
  [[nodiscard]] std::string BadSnapshots() const;
  [[nodiscard]] absl::Status Hole(Offset start) const;

  Parts parts_;
  bool loaded_ = false;
  bool is_check_old_ = false;  // Open has returned since the snapshot was verified
  std::optional<ElectionState> election_;
  SnapshotStore::Contents contents_;  // without the bad ones
  std::optional<raft::RecoveredState::Snapshot> snapshot_;
  SnapshotKind kind_ = SnapshotKind::kWhole;
  std::string database_behind_;  // a sentence, if that has made a snapshot unusable
  std::vector<BadSnapshot> bad_;
  std::vector<DamagedLog::VotersAt> snapshot_voters_;  // also from the intact head of a bad snapshot
  std::optional<OpenedLog> opened_;
  DamagedLog damaged_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_RECOVER_H_
