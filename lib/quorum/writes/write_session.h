// File: quorum/writes/write_session.h
//
// The caller's end of a client session, for QuorumNode::Write, the key router and ProposalClient
// (docs/internals/writes.md). It opens the session, gathers waiting writes into proposals, numbers those, and gives
// each write its own result by its own deadline.
//
// Its owner carries each proposal to the leader, and repeats it there until the proposal's deadline:
//
//   session.Add(write);
//   while (auto proposal = session.Next(now, would_wait)) Carry(*proposal);
//   session.OnResult(now, ticket, result);   // kNotApplied only if that holds for every attempt
//   for (EndedWrite& ended : session.TakeEnded()) …
//
// Two proposals can reach the log in either order. So a session that keeps order has each key's writes in one proposal
// at a time, and holds the others back in the key's *lane* (M-223).
//
// It has no clock and calls nothing back. Not thread-safe.
#ifndef QUORATE_QUORUM_WRITES_WRITE_SESSION_H_
#define QUORATE_QUORUM_WRITES_WRITE_SESSION_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "quorate/quorum_node.h"
#include "quorum/state/gathering.h"
#include "quorum/writes/proposal_size.h"

namespace quorate::quorum {

// Only writes with equal terms share a proposal.
struct WriteTerms {
  int32_t host_version = 0;
  bool frees_space = false;
  std::optional<Epoch> expected_epoch = {};
  friend bool operator==(const WriteTerms&, const WriteTerms&) = default;
};

struct WriteLane;

struct SessionWrite {
  std::vector<std::string> records = {};  // at least one
  size_t bytes = 0;
  WriteTerms terms = {};
  absl::Duration timeout = {};
  Instant deadline = {};
  absl::AnyInvocable<void(absl::StatusOr<Proposed>)&&> done = {};  // not null; the owner calls it
  std::string key = {};                                            // only the router uses it
  bool goes_alone = false;
  WriteLane* lane = nullptr;  // the session sets these two
  uint64_t number = 0;
};

// The open writes of one key. The oldest is among the session's waiting writes, unless a proposal holds the lane.
struct WriteLane {
  absl::string_view key = {};
  size_t open = 0;
  bool is_waiting = false;
  bool is_held = false;
  std::list<SessionWrite> behind = {};  // oldest first
};

// A write that failed before its deadline still has its records and its key.
struct EndedWrite {
  SessionWrite write;
  absl::StatusOr<Proposed> result;
};

struct SessionProposal {
  uint64_t ticket = 0;
  ProposalId id = {};
  std::vector<absl::string_view> records = {};  // valid until OnCommitted or OnResult; none open the session
  WriteTerms terms = {};
  absl::Duration timeout = {};  // of the write that has this deadline
  Instant deadline = {};
};

class WriteSession {
 public:
  explicit WriteSession(bool keeps_order = false) : keeps_order_(keeps_order) {}

  void Add(SessionWrite&& write);
  // Whether TakeEnded has yet to return a write of this key. Only for a session that keeps order.
  [[nodiscard]] bool HasWritesOf(absl::string_view key) const;
  // `would_wait` says that a proposal would only join a queue now. Writes then stay until they fill one.
  [[nodiscard]] bool HasNext(bool would_wait) const;
  std::optional<SessionProposal> Next(Instant now, bool would_wait);
  // A remote caller can't see the leader's queue, and assumes until this time that a proposal would wait.
  // `queueing` is the time that its proposals lately wait in queues, if it measures that.
  [[nodiscard]] Instant BusyUntil(absl::Duration queueing = absl::ZeroDuration()) const;

  // Ignores a ticket that it doesn't await.
  void OnResult(Instant now, uint64_t ticket, absl::StatusOr<Proposed> result);
  // The owner has a success, and passes it on later. Writes that expire meanwhile get `late`.
  void OnCommitted(uint64_t ticket, absl::Status late);
  // False for an opening, and once the proposal has no write left.
  [[nodiscard]] bool Awaits(uint64_t ticket) const { return flights_.contains(ticket); }

  // Ends the overdue writes whose deadline the owner doesn't keep. `late` words the error for a timeout.
  void Expire(Instant now, absl::FunctionRef<absl::Status(absl::Duration timeout)> late);
  [[nodiscard]] Instant NextDeadline() const { return empty() ? Instant::Infinite() : check_at_; }
  // Ends all writes but those of the proposals that the owner carries, and those that wait behind them.
  void FailUncarried(const absl::Status& why);
  std::vector<EndedWrite> TakeEnded();

  // Whether writes stay only because a proposal would wait.
  [[nodiscard]] bool IsGathering() const { return HasNext(/*would_wait=*/false); }
  [[nodiscard]] bool empty() const { return waiting_.empty() && flights_.empty(); }

 private:
  // A list, because a write moves between proposals, and an idle session of one of many groups must own no memory.
  using WriteList = std::list<SessionWrite>;

  // A proposal that has an id. A write that has ended stays in it without its callback.
  struct Flight {
    ProposalId id = {};
    WriteList writes = {};
    bool is_in_doubt = false;  // it may apply, whatever becomes of the attempts that the owner makes now
    absl::Status late = {};    // once set, nobody carries it, and its writes get this at their deadlines
  };
  struct Hold {
    std::vector<WriteLane*> lanes = {};
    Instant since = {};
  };

  // A leader of release 1.1 that holds a level below 4 opens only plain sessions, which take no inquiries.
  [[nodiscard]] size_t RecordsMax() const { return Gathers(session_.value_or(SessionId())) ? size_.records() : 1; }
  [[nodiscard]] bool WantsSession() const { return !session_.has_value() && !waiting_.empty() && !is_opening_; }
  [[nodiscard]] uint64_t SettledBelow() const;
  SessionProposal Opening(Instant now);
  void OnOpened(Instant now, const absl::StatusOr<Proposed>& opened);
  SessionProposal Gather(Instant now);
  [[nodiscard]] SessionProposal ProposalOf(uint64_t ticket) const;
  void OnFailure(Instant now, uint64_t ticket, Flight& flight, const absl::Status& error);
  void OnSuccess(Instant now, Flight& flight, Proposed& proposed);
  void OnDeadline(Instant now, uint64_t ticket, Flight flight, const absl::Status& error);
  void Inquire(uint64_t ticket, Flight& flight);
  void Renumber(WriteList& writes, bool singly);
  void Fail(WriteList& writes, const absl::Status& error, bool is_in_doubt);
  void FailWaiting(absl::FunctionRef<absl::Status(const SessionWrite&)> judge);
  WriteList::iterator EndWaiting(WriteList::iterator write, absl::Status error);
  void Promote(WriteLane& lane);
  void Release(Instant now, uint64_t sequence);
  void ReleaseSettled(Instant now);

  bool keeps_order_;
  std::map<std::string, WriteLane, std::less<>> lanes_;
  std::map<uint64_t, Hold> holds_;  // by the sequence of the proposal
  uint64_t last_write_ = 0;
  std::array<absl::Duration, 2> held_for_ = {};  // by the last two proposals that have succeeded
  std::optional<SessionId> session_;
  bool is_opening_ = false;
  uint64_t next_sequence_ = 0;

  WriteList waiting_;
  size_t waiting_bytes_ = 0;
  std::map<uint64_t, Flight> flights_;  // by ticket, which orders them by sequence
  std::set<uint64_t> due_;              // the flights that the owner is to carry next
  std::vector<EndedWrite> ended_;
  Instant check_at_ = Instant::Infinite();
  Instant sent_at_;

  absl::Duration latency_;  // of the last small proposal, or of a quicker one since
  ProposalSize size_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_WRITE_SESSION_H_
