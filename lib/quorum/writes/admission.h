// File: quorum/writes/admission.h
//
// Lets a leader append only what it can finish (M-73; docs/internals/overload.md).
//
// An appended record can't be withdrawn, and costs its time even if its caller has given up. So proposals are *held* in
// the queue while a window is full or a throttle pauses. A held proposal is refused after kHoldMax, or once it has too
// little time left. It was never in the log, so its outcome is known.
//
// Only the engine's strand may use this class, but for NoteWork.
#ifndef QUORATE_QUORUM_WRITES_ADMISSION_H_
#define QUORATE_QUORUM_WRITES_ADMISSION_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/types/span.h"
#include "quorum/context/engine_context.h"
#include "quorum/flow/shared_window.h"
#include "quorum/pending.h"

namespace quorate::quorum {

class Admission {
 public:
  Admission(EngineContext& context, PendingProposals& proposals) : context_(context), proposals_(proposals) {}

  // Whether the leader may append now. If not, the queued proposals are held.
  bool MayAppend();
  // Call it after MayAppend. It takes at least one proposal.
  std::vector<ProposalWaiterPtr> TakeBatch();
  void NoteAppended(Instant now, absl::Span<const ProposalWaiterPtr> batch);
  // The apply thread calls it after each call of the state machine.
  void NoteWork(int64_t nanos, bool has_cost_per_call) {
    has_cost_per_call_.store(has_cost_per_call, std::memory_order_relaxed);
    worked_ns_.fetch_add(std::max<int64_t>(nanos, 1), std::memory_order_relaxed);
  }
  // Call it after every few events, with the state machine's position, Lag::awaited and Lag::share.
  void AfterEvents(Offset applied, NodeId awaited, double share);
  // Whether it has lately held or refused proposals. With short deadlines, it refuses them without holding any.
  [[nodiscard]] bool is_overloaded() const { return has_problem() || context_.Now() < held_until_; }
  [[nodiscard]] Instant NextDeadline() const;
  // The leadership has ended.
  void Reset();

 private:
  struct OpenBatch {
    Offset end;
    WriteLoad load;
    WriteWindow::Ticket records;
    WriteWindow::Ticket bytes;
    SharedWindow::Ticket shared = {};
    int64_t commit_ns = 0;
  };

  [[nodiscard]] WriteLoad Unapplied() const;
  [[nodiscard]] double SecondsNeeded(WriteLoad batch) const;
  [[nodiscard]] bool has_problem() const { return !problem_ends_at_.is_infinite(); }
  [[nodiscard]] Instant HoldEnd(absl::Duration hold) const;
  [[nodiscard]] Instant LastChance() const;
  WriteLoad OwnRoom();
  WriteLoad RoomOnHost(SharedWindow& shared);
  const ProposalWaiter* Choose(WriteLoad batch);
  void Hold();
  void FinishBatches();
  void WatchHeld(Instant now);
  void Refuse(const ProposalWaiter& waiter);
  void ReportOverload(Instant now);
  [[nodiscard]] std::string DescribeAwaited() const;

  EngineContext& context_;
  PendingProposals& proposals_;
  WriteWindow records_{kInitialWindow.records, /*has_fixed_cost=*/true};
  WriteWindow bytes_{kInitialWindow.bytes, /*has_fixed_cost=*/true};
  Epoch epoch_;
  std::vector<OpenBatch> batches_;  // oldest first
  size_t committed_ = 0;            // of those
  WriteLoad open_;                  // their sum
  Offset applied_;
  bool is_full_ = false;
  Throttle throttle_;
  std::atomic<int64_t> worked_ns_{0};
  std::atomic<bool> has_cost_per_call_{true};
  int64_t charged_ns_ = 0;
  int64_t worked_before_ns_ = 0;  // when the oldest open batch was taken, if it met an empty window

  // As of the last MayAppend.
  Instant now_;
  WriteLoad room_;
  double needed_on_host_ = 0;
  size_t refusals_left_ = 0;
  absl::Status refusal_;                    // for all refusals of one turn
  Instant retry_at_ = Instant::Infinite();  // if no event says that proposals may go

  Instant held_until_;
  Instant standing_since_ = Instant::Infinite();  // the queue hasn't emptied since, although batches were finished
  Instant problem_ends_at_ = Instant::Infinite();
  NodeId awaited_ = kNoNode;  // stays during an overload, because the throttle comes and goes
  NodeId reported_awaited_ = kNoNode;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_ADMISSION_H_
