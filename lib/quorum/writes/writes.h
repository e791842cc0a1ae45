// File: quorum/writes/writes.h
//
// QuorumNode::Write. It carries the proposals of the member's WriteSession to the leader, and holds each result back
// until this member has applied the records. A write with its caller's own id goes to NumberedWrites instead.
//
// Use it only on the engine's strand, but for Begin.
#ifndef QUORATE_QUORUM_WRITES_WRITES_H_
#define QUORATE_QUORUM_WRITES_WRITES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorum/writes/leader_calls.h"
#include "quorum/writes/numbered_writes.h"
#include "quorum/writes/write_inbox.h"
#include "quorum/writes/write_session.h"

namespace quorate::quorum {

// Gets the writes that have ended together, on any thread, and runs their callbacks later.
using WriteTaker = absl::AnyInvocable<void(std::vector<EndedWrite>)>;

class Writes {
 public:
  Writes(EngineContext& context, LeaderCaller& caller, const Trials& trials)
      : context_(context), caller_(caller), numbered_(context, caller, trials) {}

  void EndAt(WriteTaker taker) { taker_ = std::move(taker); }
  // Checks a write on its caller's thread. False: it has ended. Otherwise Add or Refuse must follow.
  [[nodiscard]] bool Begin(CalledWrite& write);
  void Add(CalledWrite&& write);
  void Refuse(CalledWrite& write, const absl::Status& why);
  // A follower's timer ends the gathering only once a write takes part in it.
  [[nodiscard]] bool WouldWait() const {
    return !empty() && (context_.core->role() == ReplicaRole::kLeader || IsGathering()) && caller_.WouldWait();
  }
  [[nodiscard]] bool IsDue() const {
    return IsGathering() && (!caller_.WouldWait() || session_.HasNext(/*would_wait=*/true) || numbered_.MustLeave());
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
  [[nodiscard]] bool IsGathering() const { return session_.IsGathering() || numbered_.has_waiting(); }
  [[nodiscard]] absl::Status Admit(const CalledWrite& write) const;
  void EndAtOnce(CalledWrite& write, const absl::Status& why);
  void OnResult(uint64_t ticket, absl::StatusOr<Proposed> result);

  EngineContext& context_;
  LeaderCaller& caller_;
  WriteTaker taker_;

  OpenWrites open_{"writes", limits::kSessionWindowMax, context_.options.pending_bytes_max};
  WriteSession session_;
  NumberedWrites numbered_;
  size_t count_ = 0;
  size_t bytes_ = 0;
  Offset applied_end_;
  std::map<std::pair<Offset, uint64_t>, Proposed> unapplied_;  // by base offset and ticket
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_WRITES_H_
