// File: quorum/state/compaction/checkpoint_offer.h
//
// The copy of a DiskStateMachine's state that this node offers to its peers. It is made when a peer needs one, and is
// removed when the peers have it, or none has asked for a while. The log after it stays for that while, so that a peer
// can go on from there.
//
// A peer that never catches up must not make the log grow for ever. The offer therefore also ends when the log has
// grown by a multiple of the copy's size. That multiple doubles each time, as in SnapshotSchedule.
//
// The groups of a host take turns, and a turn lasts as long as its copy. So a group removes the copy as soon as its
// followers have it, or when they don't read it while other groups wait.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_STATE_COMPACTION_CHECKPOINT_OFFER_H_
#define QUORATE_QUORUM_STATE_COMPACTION_CHECKPOINT_OFFER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "base/lasting_condition.h"
#include "quorum/snapshot_schedule.h"
#include "quorum/snapshot_worker.h"
#include "quorum/state/apply/commit_feed.h"
#include "quorum/state/state_context.h"

namespace quorate::quorum {

class CheckpointOffer {
 public:
  CheckpointOffer(StateContext& context, CommitFeed& feed) : context_(context), feed_(feed) {}

  // A peer needs the state now.
  void Want();
  // The same for a peer whose progress this node can't see.
  void WantForRepair();
  // Call it after each event. `may_capture`: the state machine's state can be captured now.
  void Advance(bool may_capture);
  // For a host's group. Call it before the effects' messages are sent.
  void HoldEmptyOffers(raft::Effects& effects);
  // The disk is full, and the copy and its log may be the cause.
  void GiveWay();
  // NotFound unless `id` is offered and can be read.
  void ReadChunk(LogPosition id, uint64_t position, uint32_t bytes_max,
                 SnapshotWorker::Done<absl::StatusOr<raft::SnapshotChunk>> done);
  // Verifies the file, and drops it if it is damaged.
  void Check(LogPosition id);

  // A checkpoint that fails while a follower waits is unfinished work, for which a leader hands over (M-72). The core
  // times it like an unapplied record at this offset. The highest offset if there is no such work.
  [[nodiscard]] Offset OwedFrom() const;
  // {0, 0} if nothing is offered.
  [[nodiscard]] LogPosition id() const { return offered_.id; }
  // Whether the log must not be trimmed to `start`.
  [[nodiscard]] bool Pins(LogPosition start) const { return pinned_from_.has_value() && *pinned_from_ < start.end; }

 private:
  [[nodiscard]] bool is_offered() const { return offered_.id.end > Offset(0); }
  [[nodiscard]] absl::Duration IdleMax() const;
  [[nodiscard]] bool IsAwaitedByFollower() const;
  void MakeIfWanted(bool may_capture);
  void Make();
  void HandOverIfUnfinished(absl::Duration wait);
  void OnCaptured(absl::StatusOr<CapturedState>& captured);
  void OnWritten(const absl::StatusOr<SnapshotInfo>& written);
  void DropIfIdle();
  void ReportFailure(absl::string_view cause);
  // Withdraw removes the copy, and Drop also lets the log go.
  void Withdraw(absl::string_view why);
  void Drop(absl::string_view why);

  StateContext& context_;
  CommitFeed& feed_;

  SnapshotInfo offered_;
  std::vector<Message> held_;  // at most one for each follower
  bool wanted_ = false;
  bool making_ = false;
  bool serves_repair_ = false;
  bool is_delivered_ = false;  // the latest read was of its last byte
  bool checking_ = false;
  bool watches_idleness_ = false;
  Instant needed_at_;
  Instant began_at_;
  Instant read_at_;
  Instant retry_at_;
  int failures_ = 0;   // in a row
  int given_way_ = 0;  // since the members last needed nothing
  std::optional<Offset> pinned_from_;
  uint64_t bytes_when_pinned_ = 0;  // CommitFeed::handed_out_bytes
  uint64_t copy_bytes_ = 0;
  int patience_ = SnapshotSchedule::kPatience;
  LastingCondition failing_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_COMPACTION_CHECKPOINT_OFFER_H_
