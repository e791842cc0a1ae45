// File: raft/snapshot_fetch.h
//
// Loading a snapshot from the leader, and putting it in the place of the log. docs/snapshots.md tells the story.
//
// The fetch session stays open meanwhile, as far as this side is concerned: its keep-alives are answered with the name
// of the snapshot that is to be had. So a long write or verification doesn't look like silence, to either side, and a
// dead leader is noticed as always.
//
// The part that is on disk, and the driver's work on it, outlive roles: a download goes on with the next leader. Only
// the question for the next piece belongs to one leader, and ends with the role.
#ifndef QUORATE_RAFT_SNAPSHOT_FETCH_H_
#define QUORATE_RAFT_SNAPSHOT_FETCH_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/core_state.h"
#include "raft/leader_link.h"
#include "raft/roles.h"
#include "raft/snapshot_download.h"
#include "raft/snapshots.h"

namespace quorate::raft {

struct PieceQuestion {
  uint64_t request_id = 0;               // 0: none runs
  Instant ask_at = Instant::Infinite();  // when to ask, or to ask again
};

struct RunningDownload {
  SnapshotDownload file;
  PieceQuestion question = {};
  uint64_t work_id = 0;  // of the write or verification that runs; 0: none
  size_t writing = 0;    // bytes of the write
  bool verifying = false;
};

struct VerifiedSnapshot {
  SnapshotInfo info;
  RecoveredState::VotersAt voters;
};

class SnapshotFetch {
 public:
  SnapshotFetch(CoreState& state, Roles& roles, LeaderLink& link, Snapshots& snapshots)
      : state_(state), roles_(roles), link_(link), snapshots_(snapshots) {}

  // A part of this snapshot was received in an earlier life.
  void Resume(const SnapshotInfo& info, uint64_t bytes);
  void AbandonIfCommitted();
  // The role ends.
  void ForgetQuestion();
  // The leader of our session says that our position is only to be had as a snapshot.
  void OnSnapshotOffered(Follower& role, LogPosition id);
  void AskForPiece();
  void On(const Message& message, const SnapshotResponse& response);
  void SnapshotChunkWritten(uint64_t id, absl::Status written);
  void SnapshotVerified(uint64_t id, absl::StatusOr<RecoveredState::VotersAt> voters);
  // The leader sends us its log: nobody waits for a snapshot.
  void ForgetDownload();
  // When AskForPiece is due.
  Instant ask_at() const { return download_.has_value() ? download_->question.ask_at : Instant::Infinite(); }

 private:
  void OnPiece(const SnapshotResponse& response);
  void OnOtherFile();
  void WritePiece(Bytes data);
  void VerifyDownload();
  // The part that was received is of no use.
  void AbandonDownload();
  // ... and the same will not be tried again at once.
  void DownloadFailed();
  void InstallVerified(Follower& role);

  CoreState& state_;
  Roles& roles_;
  LeaderLink& link_;
  Snapshots& snapshots_;

  std::optional<RunningDownload> download_;
  std::optional<VerifiedSnapshot> verified_;  // while this replica neither follows nor leads it isn't installed
  Instant not_before_;                        // downloads that fail are begun anew after ever longer waits
  int failed_ = 0;                            // in a row
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_SNAPSHOT_FETCH_H_
