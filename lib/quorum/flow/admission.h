// File: quorum/flow/admission.h
//
// Lets a leader append only what it can finish (M-73). docs/internals/overload.md has the reasoning.
//
// An appended record can't be withdrawn, and costs its time even if its caller has given up. So proposals that don't
// fit into the window (window.h), into their host's (shared_window.h) or into half of their own remaining time are
// *held* in the queue. A held proposal is refused once it has too little time left. It was never in the log, so its
// outcome is known.
//
// Only the engine's strand may use this class, but for NoteWork.
#ifndef QUORATE_QUORUM_FLOW_ADMISSION_H_
#define QUORATE_QUORUM_FLOW_ADMISSION_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "absl/types/span.h"
#include "quorum/context/engine_context.h"
#include "quorum/flow/shared_window.h"
#include "quorum/flow/throttle.h"
#include "quorum/flow/window.h"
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
  // So many records of the batch that ends at `end` cost the state machine nothing, and so say nothing about its pace.
  void NoteSkipped(Offset end, int64_t records);
  // The apply thread calls it after each call of the state machine.
  void NoteWork(int64_t nanos) { worked_ns_.fetch_add(nanos, std::memory_order_relaxed); }
  // Call it after every few events, with the state machine's position.
  void AfterEvents(Offset applied, NodeId awaited, const RecentCost& recent_cost);
  [[nodiscard]] bool is_overloaded() const { return !overload_ends_at_.is_infinite(); }
  [[nodiscard]] Instant NextDeadline() const;
  // The leadership has ended.
  void Reset();

 private:
  struct OpenBatch {
    Offset end;
    Window::Trip trip;
    SharedWindow::Ticket ticket = {};
  };
  // What precedes the next batch.
  struct Ahead {
    Workload work;
    Cost cost;
  };

  [[nodiscard]] std::string DescribeAwaited() const;
  void RaiseOverload();
  [[nodiscard]] SharedWindow* shared() const;  // null outside a host
  [[nodiscard]] Workload Limit() const;
  [[nodiscard]] bool Fits(const ProposalWaiter& waiter, Workload batch) const;
  [[nodiscard]] bool FirstFits() const;
  [[nodiscard]] int64_t Inherited(Offset applied) const;
  bool Rests(Instant until);
  Workload OwnRoom();
  Workload RoomOnHost();
  void FinishBatches(Offset applied_before);
  [[nodiscard]] Instant RefusalTime(const ProposalWaiter& waiter) const;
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
  Offset applied_;
  std::atomic<int64_t> worked_ns_{0};
  Window::Step last_step_;  // while a batch is committed
  RecentCost recent_cost_;
  // As of the last MayAppend.
  Instant now_;
  Workload room_;
  Ahead own_;
  Ahead on_host_;
  Instant retry_at_;  // if no event says that the first proposal may go

  bool is_full_ = false;
  double slower_trip_ = 0;  // of the last two, in seconds
  std::optional<Episode> episode_;
  double share_ = 1;
  NodeId awaited_ = kNoNode;  // stays during an overload, because a slower replica's debt comes and goes
  Throttle rest_;
  Instant overload_ends_at_ = Instant::Infinite();
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_ADMISSION_H_
