// Proposals that wait until they are applied. Reads are in pending_reads.h.
//
// Each completes exactly once, whichever comes first: its result, its deadline, or the end of the leadership that it
// waits for. The deadline covers the queue, the log, and the state machine that may be slow or stuck with what is
// committed (F-H02).
//
// However many wait, none of it may hold up the strand, on which this node also votes: what ends together, by its
// deadline or with the leadership, ends a few at a time, and each costs the same however many wait beside it.
//
// The table belongs to the engine's strand. A committed proposal is completed by whoever applies it, on its thread, or
// by its deadline, on the strand.
#ifndef QUORATE_QUORUM_PENDING_H_
#define QUORATE_QUORUM_PENDING_H_

#include <atomic>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "quorate/environment.h"
#include "quorate/quorum_node.h"

namespace quorate::quorum {

using ProposalDone = absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&>;

// Calls end in portions of this size, so that the engine can handle other events in between.
inline constexpr size_t kEndsPerTurn = 256;

// Of a proposal whose records each have an id of their own (writes/numbered_writes.h).
struct NumberedRecords {
  std::vector<ProposalId> ids;
  // By index, the responses for the records that the session table has skipped. Set before the proposal succeeds.
  std::vector<std::pair<uint32_t, absl::StatusOr<Proposed>>> skipped;
};

struct ProposalWaiter {
  std::vector<std::string> records;  // emptied when they were appended
  // A session's records, with their prefixes. `records` then has only the buffer in which they lie.
  std::vector<absl::string_view> packed;
  size_t record_count = 0;
  size_t bytes = 0;  // of the records
  Instant proposed_at;
  Instant deadline;
  uint64_t sequence = 0;           // tells waiters with the same deadline apart
  Offset base_offset = kNoOffset;  // promised while queued, real once appended
  bool offset_promised = false;
  Epoch epoch;
  bool in_session = false;  // its records have their prefixes (session_table.h)
  bool opens_session = false;
  bool skips_queue = false;                   // it is the quorum's own, or a timer's
  bool is_hasty = false;                      // its timeout is within the longest hold
  ProposalId id;                              // if it is in a session
  std::shared_ptr<NumberedRecords> numbered;  // `id` is then the first record's
  bool frees_space = false;
  bool is_tried = false;  // see PendingProposals::tried
  int32_t host_version = 0;
  bool committed = false;
  bool left = false;  // the queue, because its time was up
  ProposalDone done;

  // Runs `done` unless it ran before. True if it ran now. [any]
  bool Complete(absl::StatusOr<Proposed> result);
  void FreeRecords() {
    records = std::vector<std::string>();
    packed = std::vector<absl::string_view>();
  }

 private:
  std::atomic<bool> completed_{false};
};
using ProposalWaiterPtr = std::shared_ptr<ProposalWaiter>;

// Proposals in order: first those in the log, oldest first, then those still queued.
class PendingProposals {
 public:
  // kOverloaded, naming the limit, when it would hold more than `bytes_max`.
  absl::Status Add(ProposalWaiterPtr waiter, size_t bytes_max);

  [[nodiscard]] bool empty() const { return queued_.empty() && tried_.empty() && appended_.empty(); }
  [[nodiscard]] bool has_queued() const { return !queued_.empty(); }
  [[nodiscard]] bool has_promises() const { return promises_ && has_queued(); }
  [[nodiscard]] size_t bytes() const { return total_bytes_; }
  [[nodiscard]] size_t queued_bytes() const { return queued_bytes_; }
  [[nodiscard]] int64_t queued_records() const { return queued_records_; }

  // Returns the proposal that follows so many records and bytes of a batch: first_queued(), overtaker(), or null.
  using Choose = absl::FunctionRef<const ProposalWaiter*(size_t records, size_t bytes)>;
  // Takes the chosen proposals, at least one, as many as fit into the limits and one batch.
  std::vector<ProposalWaiterPtr> TakeQueued(size_t bytes_max, size_t records_max, Choose choose);
  std::vector<ProposalWaiterPtr> TakeQueued(size_t bytes_max) {
    return TakeQueued(bytes_max, SIZE_MAX, [this](size_t, size_t) { return &first_queued(); });
  }
  [[nodiscard]] const ProposalWaiter& first_queued() const { return *queued_.front(); }
  // Notes that the queued proposals wait for admission (writes/admission.h).
  void HoldQueued();
  [[nodiscard]] bool has_held() const { return !held_.empty(); }
  // The held proposal with the earliest deadline.
  [[nodiscard]] const ProposalWaiter& most_urgent() const { return **held_.begin()->second; }
  // That one if it may go before the first, or else null. Half of the records go by deadline and half by arrival, so
  // neither patient nor hasty callers starve the others. Only a session's proposals overtake, which promise no order.
  [[nodiscard]] const ProposalWaiter* overtaker() const;
  void Refuse(const ProposalWaiter& queued, const absl::Status& why);
  // Taken proposals wait here during their trial (writes/trials.h). One whose deadline passes stays, as having `left`.
  [[nodiscard]] const std::vector<ProposalWaiterPtr>& tried() const { return tried_; }
  void SetTried(std::vector<ProposalWaiterPtr> taken);
  // Returns those from index `first` on to the front of the queue.
  void RequeueTried(size_t first);
  // Takes those that haven't left.
  std::vector<ProposalWaiterPtr> TakeTried();
  // It is in the log now.
  void AddAppended(ProposalWaiterPtr waiter);
  // It isn't, and won't be.
  void Drop(const ProposalWaiter& waiter) { Untrack(waiter); }
  // Those that lie below `end`, removed because they are committed: of these the deadline is still looked after, until
  // they are applied.
  std::vector<ProposalWaiterPtr> CommitBelow(Offset end);
  void AppliedBelow(Offset end);

  // Call it before Fail. The proposals below `committed` go on waiting for CommitBelow, which a slow state machine
  // delays. Those of a session don't, because a repetition at the next leader gets their result sooner.
  void KeepBelow(Offset committed);
  // CommitBelow won't come for them.
  void FailKept(const absl::Status& why);
  // Their leadership is over. Nothing waits here from now on but what is committed; FinishSome completes them. Those
  // with a promised place end at once: the controller goes on from there.
  void Fail(const absl::Status& queued, const absl::Status& appended);
  // At most `most` of those that failed, the oldest first. True: there are more.
  bool FinishSome(size_t most);

  [[nodiscard]] Instant NextDeadline() const;
  // Completes what is overdue, at most `most`, with kDeadlineExceeded: not applied while queued, unknown afterwards. A
  // committed one will be applied, here as well, unless this node fails first; the caller only doesn't wait for it any
  // more.
  void Expire(Instant now, size_t most = SIZE_MAX);

 private:
  struct Failed {
    std::deque<ProposalWaiterPtr> waiters;
    absl::Status why;
  };
  void Untrack(const ProposalWaiter& waiter);
  ProposalWaiterPtr TakeFirst();
  ProposalWaiterPtr TakeOvertaker();
  void LeaveQueue(ProposalWaiter& waiter);

  std::deque<ProposalWaiterPtr> queued_;  // the first one hasn't `left`
  std::vector<ProposalWaiterPtr> tried_;
  std::deque<ProposalWaiterPtr> appended_;
  std::deque<ProposalWaiterPtr> applying_;
  std::vector<ProposalWaiterPtr> kept_;  // they precede appended_
  std::list<Failed> failed_;             // it is mostly empty, and an empty deque allocates
  uint64_t failed_through_ = 0;          // sequences up to here failed, or were committed
  bool promises_ = false;                // places in the log were promised
  std::map<std::pair<Instant, uint64_t>, ProposalWaiterPtr> by_deadline_;  // those not yet completed
  std::map<std::pair<Instant, uint64_t>, ProposalWaiterPtr*> held_;        // their places in queued_, by deadline
  int64_t overtaking_credit_ = 0;                                          // in records
  uint64_t held_through_ = 0;                                              // a sequence
  uint64_t last_sequence_ = 0;
  size_t queued_bytes_ = 0;
  int64_t queued_records_ = 0;
  size_t total_bytes_ = 0;  // queued and appended
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_PENDING_H_
