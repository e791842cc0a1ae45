// File: quorum/overload/admission.h
//
// Lets a leader append only what it can finish (M-73). docs/internals/overload.md has the reasoning.
//
// An appended record can't be withdrawn, and costs its time even if its caller has given up. So proposals that don't
// fit into the window (window.h), or into their host's (shared_window.h), are *held* in the queue. A held proposal is
// refused once it has too little time left. It was never in the log, so its outcome is known.
//
// Only the engine's strand may use this class.
#ifndef QUORATE_QUORUM_OVERLOAD_ADMISSION_H_
#define QUORATE_QUORUM_OVERLOAD_ADMISSION_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "absl/types/span.h"
#include "quorum/engine_context.h"
#include "quorum/overload/follower_wait.h"
#include "quorum/overload/shared_window.h"
#include "quorum/overload/window.h"
#include "quorum/pending.h"

namespace quorate::quorum {

class Admission {
 public:
  Admission(EngineContext& context, PendingProposals& proposals) : context_(context), proposals_(proposals) {}

  void NoteTimeout(Instant now, absl::Duration timeout) { window_.NoteTimeout(now, timeout); }
  // Whether the leader may append now: as much as room(), or any one proposal. If not, the queued proposals are held.
  bool MayAppend();
  [[nodiscard]] Workload room() const { return room_; }
  void NoteAppended(Instant now, absl::Span<const ProposalWaiterPtr> batch);
  // So many records of the batch that ends at `end` cost the state machine nothing, and so say nothing about its pace.
  void NoteSkipped(Offset end, int64_t records);
  // Call it after every few events, with the state machine's position.
  void AfterEvents(Offset applied);
  [[nodiscard]] Instant NextDeadline() const;
  // The leadership has ended.
  void Reset();

 private:
  struct OpenBatch {
    Offset end;
    Window::Trip trip;
    SharedWindow::Ticket ticket = {};
  };
  // A time in which proposals are held again and again.
  struct Episode {
    Instant began;
    Instant held_at;
    bool may_hand_over = true;
    int64_t grown_to = 0;     // the window's records at `began`, if its growth has moved that
    bool has_paused = false;  // with its host
  };

  [[nodiscard]] SharedWindow* shared() const;  // null outside a host
  [[nodiscard]] Workload Limit() const;
  [[nodiscard]] bool PausesWithHost() const;
  [[nodiscard]] bool HasBacklog() const;
  Workload OwnRoom(Instant now);
  Workload RoomOnHost(Instant now);
  void FinishBatches(Offset applied);
  void NoteGrowth(Instant now);
  void WatchFollowers(Instant now);
  void EndEpisode();
  [[nodiscard]] bool MayHandOver(Instant now) const;
  [[nodiscard]] absl::Duration TimeNeeded(Instant now) const;
  void RefuseLateProposals(Instant now);
  void ReportOverload(Instant now);
  void ClearOverload();

  EngineContext& context_;
  PendingProposals& proposals_;
  Window window_{1};
  Epoch epoch_;
  std::vector<OpenBatch> batches_;  // oldest first
  size_t committed_ = 0;            // of those
  Workload open_;
  Workload room_;
  bool is_full_ = false;
  double slower_trip_ = 0;  // of the last two, in seconds
  std::optional<Episode> episode_;
  FollowerWait follower_wait_;
  bool awaits_follower_ = false;
  Instant look_at_;  // at the held proposals
  Instant overload_ends_at_ = Instant::Infinite();
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_OVERLOAD_ADMISSION_H_
