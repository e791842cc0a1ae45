// File: raft/snapshot_fetch.h
//
// Downloads a snapshot from the leader, and replaces the log with it. docs/internals/snapshots.md has the details.
//
// During the download the follower keeps its fetch session open by sending keep-alives. The leader responds to each
// keep-alive with the id of the available snapshot. So neither side times out while the follower writes or verifies the
// file, and a dead leader is detected as usual.
//
// A download survives a leader change. When this replica changes its role, it keeps the partial file, and any write or
// verification in flight continues. Only the request for the next chunk is cancelled, because that request went to the
// old leader.
#ifndef QUORATE_RAFT_SNAPSHOT_FETCH_H_
#define QUORATE_RAFT_SNAPSHOT_FETCH_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/committed_prefix.h"
#include "raft/core_state.h"
#include "raft/leader_link.h"
#include "raft/roles.h"
#include "raft/snapshot_download.h"
#include "raft/snapshots.h"

namespace quorate::raft {

// The request for the snapshot's next chunk.
struct PieceQuestion {
  uint64_t request_id = 0;               // 0 if none is in flight
  Instant ask_at = Instant::Infinite();  // when to send or resend the request
  Instant first_sent = {};
};

struct RunningDownload {
  SnapshotDownload file;
  PieceQuestion question = {};
  uint64_t work_id = 0;  // the id of the write or verification in flight; 0 if there is none
  size_t writing = 0;    // the size of the write in flight, in bytes
  bool verifying = false;
  absl::Duration round_trip = absl::ZeroDuration();  // how long the latest chunk took to arrive
};

struct VerifiedSnapshot {
  SnapshotInfo info;
  RecoveredState::VotersAt voters;
};

class SnapshotFetch {
 public:
  SnapshotFetch(CoreState& state, Roles& roles, LeaderLink& link, Snapshots& snapshots, CommittedPrefix& committed)
      : state_(state), roles_(roles), link_(link), snapshots_(snapshots), committed_(committed) {}

  // Continues a download after a restart. `bytes` is the size of the part that is already on disk.
  void Resume(const SnapshotInfo& info, uint64_t bytes);
  // Abandons the download if this replica's own high watermark has reached the snapshot's end.
  void AbandonIfCommitted();
  // Cancels the request for the next chunk. Called when this replica's Raft role changes.
  void ForgetRequest();
  // Call it while a response arrives. It may be the piece, and each repeated request would queue another copy.
  void PostponeResend();
  // Call it when the leader offers a snapshot. The leader does so if it has already trimmed the records that this
  // replica needs.
  void OnSnapshotOffered(Follower& role, LogPosition id);
  void AskForPiece();
  void On(const Message& message, const SnapshotResponse& response);
  void SnapshotChunkWritten(uint64_t id, absl::Status written);
  void SnapshotVerified(uint64_t id, absl::StatusOr<RecoveredState::VotersAt> voters);
  // Call it when the leader sends records from its log. No snapshot is needed then.
  void ForgetDownload();
  // The time at which AskForPiece must be called next.
  Instant ask_at() const { return download_.has_value() ? download_->question.ask_at : Instant::Infinite(); }

 private:
  void OnPiece(const SnapshotResponse& response);
  void OnOtherFile();  // restarts the download, because the partial file doesn't match the leader's file
  void WritePiece(Bytes data);
  void VerifyDownload();
  // Discards the part that was received.
  void AbandonDownload();
  // Like AbandonDownload, and also backs off before the next attempt.
  void DownloadFailed();
  void InstallVerified(Follower& role);

  CoreState& state_;
  Roles& roles_;
  LeaderLink& link_;
  Snapshots& snapshots_;
  CommittedPrefix& committed_;

  std::optional<RunningDownload> download_;
  std::optional<VerifiedSnapshot> verified_;  // a verified download, not installed yet; only a follower installs it
  Instant not_before_;                        // the end of the backoff after a failed download
  int failed_ = 0;                            // consecutive failed downloads
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_SNAPSHOT_FETCH_H_
