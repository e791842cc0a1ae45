// File: quorum/writes/writes.h
//
// QuorumNode::Write. It carries the proposals of the member's WriteSession to the leader, and holds each result back
// until this member has applied the records. A write with its caller's own id bypasses that session, which would
// renumber it (M-115).
//
// Use it only on the engine's strand, but for Begin.
#ifndef QUORATE_QUORUM_WRITES_WRITES_H_
#define QUORATE_QUORUM_WRITES_WRITES_H_

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorum/writes/leader_calls.h"
#include "quorum/writes/write_inbox.h"
#include "quorum/writes/write_session.h"

namespace quorate::quorum {

// The request and the result of CallKind::kPropose. The proposal has an id.
std::string EncodeProposeCall(const Proposal& proposal);
// The proposal comes without its records, which stay in `bytes`.
std::optional<Proposal> DecodeProposeCall(absl::string_view bytes, std::vector<absl::string_view>* records);
SideResult EncodeProposeResult(const absl::StatusOr<Proposed>& proposed);

// Gets the writes that have ended together, on any thread, and runs their callbacks later.
using WriteTaker = absl::AnyInvocable<void(std::vector<EndedWrite>)>;

class Writes {
 public:
  Writes(EngineContext& context, LeaderCaller& caller) : context_(context), caller_(caller) {}

  void EndAt(WriteTaker taker) { taker_ = std::move(taker); }
  // Checks a write on its caller's thread. False: it has ended. Otherwise Add or Refuse must follow.
  [[nodiscard]] bool Begin(CalledWrite& write);
  void Add(CalledWrite&& write);
  void Refuse(CalledWrite& write, const absl::Status& why);
  // A follower's timer ends the gathering only once a write takes part in it.
  [[nodiscard]] bool WouldWait() const {
    return !empty() && (context_.core->role() == ReplicaRole::kLeader || session_.IsGathering()) && caller_.WouldWait();
  }
  [[nodiscard]] bool IsDue() const {
    return !unsent_.empty() || (session_.IsGathering() && session_.HasNext(caller_.WouldWait()));
  }
  // One step consists of these three. Complete calls the taker.
  void NoteApplied(Offset applied_end);
  void Send(bool would_wait);
  void Complete();
  // Call it after LeaderCaller::FailAll.
  void FailAll(const absl::Status& why);
  [[nodiscard]] bool empty() const { return count_ == 0; }
  [[nodiscard]] size_t bytes() const { return bytes_; }
  [[nodiscard]] Instant NextDeadline() const;

 private:
  // A write with its caller's id, or the opening of a session for such writes.
  struct Numbered {
    std::string request = {};
    size_t records = 0;
    size_t bytes = 0;
    std::optional<Epoch> expected_epoch = {};
    Instant deadline = {};
    ProposalDone done = {};
    absl::StatusOr<Proposed> result = Proposed();
  };

  [[nodiscard]] absl::Status Admit(const CalledWrite& write) const;
  void EndAtOnce(CalledWrite& write, const absl::Status& why);
  void OnResult(uint64_t ticket, absl::StatusOr<Proposed> result);
  void OnNumberedResult(Numbered write);
  void ReleaseNumbered(Instant now);

  EngineContext& context_;
  LeaderCaller& caller_;
  WriteTaker taker_;

  OpenWrites open_{"writes", limits::kSessionWindowMax, context_.options.pending_bytes_max};
  WriteSession session_;
  size_t count_ = 0;
  size_t bytes_ = 0;
  Offset applied_end_;
  std::map<std::pair<Offset, uint64_t>, Proposed> unapplied_;  // by base offset and ticket

  std::list<Numbered> unsent_;
  std::multimap<Offset, Numbered> committed_;  // by base offset, until this member has applied that
  Instant check_committed_at_ = Instant::Infinite();
  std::list<Numbered> ended_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_WRITES_H_
