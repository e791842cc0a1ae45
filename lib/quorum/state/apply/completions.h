// File: quorum/state/apply/completions.h
//
// The completions of a host's calls: run in order, on the apply thread like all of the host's code, so that a host
// needs no lock for what only its callbacks and its state machine touch.
//
// Unless that thread doesn't come back: a host's Apply that is stuck would keep every caller waiting for ever, also
// those whose deadline passed long ago (F-H02). While the engine says that it is stuck, calls end on a thread of their
// own, which is made when that first happens: each when its own deadline has passed, with an error, and no other. What
// went well is never told beside Apply, because its caller will look at the state: it waits for the thread, or becomes
// "the deadline passed". A host that can't have two pieces of its code run at a time even so sets apply_stall to 0, and
// waits.
//
// Reads are the exception to the order, because they cost time. After a slice of it, the remaining reads let Apply and
// the other completions pass. If they stay behind, those whose time runs short are refused
// (docs/internals/overload.md).
//
// Threads: Post from any; ApplyStalled from one at a time; Stop once, when no more calls complete but on the apply
// thread.
#ifndef QUORATE_QUORUM_STATE_APPLY_COMPLETIONS_H_
#define QUORATE_QUORUM_STATE_APPLY_COMPLETIONS_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "quorate/environment.h"

namespace quorate::quorum {

class Completions {
 public:
  // Runs once. `late`: the deadline has passed, and the apply thread is stuck; or a read is refused. Nothing may be
  // said that went well.
  using Completion = absl::AnyInvocable<void(bool late) &&>;

  // Completions that share one place in the queue, which saves each its own locks and allocations. If their deadlines
  // begin to matter, the queue takes the group apart, even while one of its callbacks is stuck.
  class Group {
   public:
    explicit Group(size_t size) : size_(size) {}
    virtual ~Group() = default;
    // Runs those that it can still claim, as not late.
    virtual void RunRest() = 0;
    // Returns a claimed one with its deadline. It must not run the application's code.
    virtual std::pair<Instant, Completion> Detach(size_t index) = 0;

    // Returns each index once, in order, to whichever thread asks.
    std::optional<size_t> Claim() {
      const size_t index = next_.fetch_add(1, std::memory_order_relaxed);
      return index < size_ ? std::optional(index) : std::nullopt;
    }

   private:
    const size_t size_;
    std::atomic<size_t> next_{0};
  };

  // `apply` outlives this object, or runs nothing any more. `on_overload` hears there when the refusals begin and end.
  Completions(
      Executor* apply, ExecutorFactory* executors, Clock* clock, std::function<void(bool)> on_overload = [](bool) {})
      : apply_(apply), executors_(executors), clock_(clock), on_overload_(std::move(on_overload)) {}

  // Only a read has a `refuse_at`.
  void Post(Instant deadline, Completion completion, Instant refuse_at = Instant::Infinite());
  void Post(std::shared_ptr<Group> group);
  void ApplyStalled(bool stalled);
  // The next two run on the apply thread.
  // Runs what was posted before it began, one by one: should one get stuck, the rest can still be relieved.
  void RunPosted(bool reads_yield = true);
  // Runs only those whose deadline has passed, as late ones.
  void RunLate();
  // Calls `done` when what the other thread is at has ended; at once when there is none.
  void AfterRelief(Task done);
  // Ends the other thread.
  void Stop();

 private:
  struct Waiting {
    Instant deadline;
    Completion run;  // null: it ran out of order, or is a group
    Instant refuse_at = Instant::Infinite();
    std::shared_ptr<Group> group = {};  // it stays in the queue while it runs; a stalled queue has none
  };

  // On the relief: those whose deadline has passed.
  void RunOverdue();
  void OvertakeReads(std::unique_lock<std::mutex>& lock);
  void RunAt(size_t index, bool late, std::unique_lock<std::mutex>& lock);
  // Those below need mutex_.
  void Add(Waiting waiting);
  void AddSingly(Group& group);
  void PostTurn();
  // Returns false if there was no group.
  bool SplitGroups();
  void Index(uint64_t number);
  void ArmRelief();
  void Compact();

  Executor* const apply_;
  ExecutorFactory* const executors_;
  Clock* const clock_;
  const std::function<void(bool)> on_overload_;
  // Only the apply thread uses the next two.
  std::optional<Instant> reads_yielded_at_;  // set while reads are behind
  bool refuses_reads_ = false;
  std::mutex mutex_;           // guards all below
  std::deque<Waiting> queue_;  // numbered, in order
  uint64_t first_ = 0;         // number of queue_.front()
  size_t taken_ = 0;           // of queue_: those that ran out of order
  bool turn_posted_ = false;   // a turn will come that runs what is in queue_
  bool reads_resume_ = false;  // likewise, but RunPosted between two calls of Apply doesn't reset it
  bool stalled_ = false;
  std::set<std::pair<Instant, uint64_t>> by_deadline_;  // while stalled: what is in queue_
  Instant armed_for_ = Instant::Infinite();             // the relief will look then
  std::unique_ptr<Executor> relief_;                    // null: was never needed
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLY_COMPLETIONS_H_
