// File: quorum/writes/numbered_writes.h
//
// The writes that have their caller's own id, and the openings of sessions for them. They bypass the member's
// WriteSession, which would renumber them (M-115).
//
// Neighbours of one record share a call to the leader, and a proposal there, in which each record keeps its id. The
// session table judges each by itself. If such a call fails, each of its writes is repeated alone, which its id allows.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_NUMBERED_WRITES_H_
#define QUORATE_QUORUM_WRITES_NUMBERED_WRITES_H_

#include <cstddef>
#include <map>
#include <vector>

#include "quorum/writes/leader_calls.h"
#include "quorum/writes/proposal_size.h"
#include "quorum/writes/write_session.h"

namespace quorate::quorum {

// For a write whose deadline passes while it waits for this member's state machine.
const absl::Status& CommittedTooLate();

class NumberedWrites {
 public:
  NumberedWrites(EngineContext& context, LeaderCaller& caller, const Trials& trials)
      : context_(context), caller_(caller), trials_(trials) {}

  // A write without records opens a session.
  void Add(const ProposalId& id, SessionWrite&& write);
  [[nodiscard]] bool has_waiting() const { return !waiting_.empty(); }
  // Whether the waiting writes leave although their proposal would only join a queue.
  [[nodiscard]] bool MustLeave() const;
  void Send();
  // Ends the writes that this member has applied, and those that are overdue.
  void NoteApplied(Instant now, Offset applied_end);
  // Call it after LeaderCaller::FailAll.
  void FailAll(const absl::Status& why);
  void TakeEnded(std::vector<EndedWrite>* ended);
  [[nodiscard]] Instant NextDeadline() const { return std::min(first_deadline_, check_committed_at_); }

 private:
  struct Waiting {
    ProposalId id;
    SessionWrite write;
    bool is_in_doubt = false;  // a shared call may have applied it
  };
  // The writes of one call. They end together.
  struct Committed {
    Instant deadline;
    std::vector<EndedWrite> writes;
  };

  void Queue(Waiting&& waiting);
  // Returns how many of `writes` share the first one's call.
  [[nodiscard]] size_t CountNeighbours(absl::Span<const Waiting> writes) const;
  void SendAlone(Waiting&& waiting);
  void SendShared(std::vector<Waiting> writes);
  void OnSharedResult(std::vector<Waiting>& writes, NumberedRecords numbered, Instant deadline,
                      const SideResult& result, bool is_in_doubt);
  void AwaitApply(Offset base, Committed committed);
  // `instead` replaces each success, unless it is OK.
  void End(std::vector<EndedWrite>& writes, const absl::Status& instead = absl::OkStatus());

  EngineContext& context_;
  LeaderCaller& caller_;
  const Trials& trials_;

  ProposalSize size_;
  std::vector<Waiting> waiting_;
  size_t waiting_bytes_ = 0;
  bool has_lone_write_ = false;
  Instant first_deadline_ = Instant::Infinite();  // of the waiting writes
  Offset applied_end_;
  std::multimap<Offset, Committed> committed_;  // by base offset, until this member has applied that
  Instant check_committed_at_ = Instant::Infinite();
  std::vector<EndedWrite> ended_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_NUMBERED_WRITES_H_
