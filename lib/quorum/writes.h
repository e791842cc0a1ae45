// File: quorum/writes.h
//
// QuorumNode::Write. The member owns a client session, and gives each write one number in it (M-110). A write waits for
// the session, then for the leader's result, and then until this member has applied it.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_H_
#define QUORATE_QUORUM_WRITES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "quorum/leader_calls.h"

namespace quorate::quorum {

// The request and the result of CallKind::kPropose. The proposal has an id.
std::string EncodeProposeCall(const Proposal& proposal);
std::optional<Proposal> DecodeProposeCall(absl::string_view bytes);
SideResult EncodeProposeResult(const absl::StatusOr<Proposed>& proposed);

class Writes {
 public:
  Writes(EngineContext& context, LeaderCaller& caller) : context_(context), caller_(caller) {}

  void Add(Proposal proposal, ProposalDone done);
  void Step(Offset applied_end);
  // Call it after LeaderCaller::FailAll.
  void FailCommitted(const absl::Status& why);
  [[nodiscard]] bool empty() const { return writes_.empty(); }
  [[nodiscard]] size_t bytes() const { return bytes_; }
  [[nodiscard]] Instant NextDeadline() const {
    return deadlines_.empty() ? Instant::Infinite() : deadlines_.begin()->first;
  }

 private:
  struct Write {
    Proposal proposal;
    size_t bytes;
    Instant deadline;
    ProposalDone done;
    std::optional<Proposed> committed = {};
  };

  absl::Status Admit(const Proposal& proposal, size_t* bytes) const;
  void OpenSession();
  void OnOpened(const absl::StatusOr<Proposed>& opened);
  void Send(uint64_t sequence, Write& write);
  void OnResult(uint64_t sequence, SessionId session, absl::StatusOr<Proposed> result);
  void Finish(uint64_t sequence, const absl::Status& status);

  EngineContext& context_;
  LeaderCaller& caller_;

  std::optional<SessionId> session_;
  bool is_opening_ = false;
  uint64_t next_sequence_ = 0;
  size_t bytes_ = 0;
  Offset applied_end_;
  std::map<uint64_t, Write> writes_;  // by sequence
  std::set<uint64_t> sessionless_;
  std::set<std::pair<Offset, uint64_t>> unapplied_;
  std::set<std::pair<Instant, uint64_t>> deadlines_;  // of the two sets above; the caller watches the others
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_H_
