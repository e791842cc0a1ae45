// The voters: one configuration of the quorum, sorted by replica key, so that it is iterated in the
// same order everywhere (determinism), and each node id at most once (M-37).
//
// It also remembers who was removed (M-36): a removed replica that still runs must not let itself in again. That is
// part of the configuration and not of a table of its own, so that it is replicated, rolled back and put into snapshots
// with it.
//
// Membership is by replica key, not by node id: a replaced disk is a different voter (KIP-853). A directory
// id that is not recorded, on either side, matches any.
#ifndef QUORATE_RAFT_VOTER_SET_H_
#define QUORATE_RAFT_VOTER_SET_H_

#include <algorithm>
#include <cstddef>
#include <functional>
#include <vector>

#include "absl/status/status.h"
#include "absl/types/span.h"
#include "quorate/raft/core.h"
#include "quorate/types.h"
#include "raft/quorum_notes.h"

namespace quorate::raft {

// Immutable value.
class VoterSet {
 public:
  VoterSet() = default;
  // Sorts. A set that Check refuses must not get here.
  VoterSet(std::vector<Voter> voters, std::vector<ReplicaKey> removed, const QuorumNotes& notes);
  // From a stored form, which packs the removed replicas and the notes into one list (quorum_notes.h).
  explicit VoterSet(std::vector<Voter> voters, std::vector<ReplicaKey> packed = {});
  explicit VoterSet(const RecoveredState::VotersAt& stored) : VoterSet(stored.voters, stored.removed) {}
  [[nodiscard]] RecoveredState::VotersAt StoredAt(Offset offset) const { return {offset, voters_, packed_}; }

  // Ids are unique and not negative, counts are within limits.h.
  static absl::Status Check(const std::vector<Voter>& voters);

  [[nodiscard]] const std::vector<Voter>& voters() const { return voters_; }
  // The oldest first; at most limits::kRemovedVotersMax.
  [[nodiscard]] std::vector<ReplicaKey> removed() const { return WithoutNotes(packed_); }
  [[nodiscard]] const QuorumNotes& notes() const { return notes_; }
  // Exactly this replica, on this directory, was removed and not added since.
  [[nodiscard]] bool WasRemoved(const ReplicaKey& key) const;
  // It was removed because another disk of its node asked for the seat.
  [[nodiscard]] bool WasReplaced(const ReplicaKey& key) const { return std::ranges::count(notes_.replaced, key) > 0; }
  // M-36: only an operator can add it again.
  [[nodiscard]] bool KeepsOut(const ReplicaKey& key) const { return WasRemoved(key) && !WasReplaced(key); }
  // The replica of this node that was removed last, or null.
  [[nodiscard]] const ReplicaKey* LastRemovedOf(NodeId id) const;
  // The node votes, or has given up its seat only for a new disk of its own.
  [[nodiscard]] bool KeepsSeatFor(NodeId id) const;
  [[nodiscard]] size_t size() const { return voters_.size(); }
  [[nodiscard]] bool empty() const { return voters_.empty(); }
  // The voter that `key` names, or null.
  [[nodiscard]] const Voter* Find(const ReplicaKey& key) const;
  [[nodiscard]] const Voter* FindById(NodeId id) const;
  [[nodiscard]] bool Contains(const ReplicaKey& key) const { return Find(key) != nullptr; }
  [[nodiscard]] bool IsSoleVoter(const ReplicaKey& key) const { return size() == 1 && Contains(key); }

  friend bool operator==(const VoterSet&, const VoterSet&) = default;

 private:
  std::vector<Voter> voters_;
  std::vector<ReplicaKey> packed_;
  QuorumNotes notes_;
};

bool IsAddressOfVoter(const std::vector<Voter>& voters, const Endpoint& address);

// ---- Majorities -----------------------------------------------------------------------------------------------------
//
// Majority arithmetic, on its own so that it can be checked against a dumb twin.
//
// Three questions of a leader are the same question. "Up to which offset is the log committed?", "since when
// have I certainly been in touch with a majority?" and "which read round has a majority confirmed?" all ask for
// the largest value that more than half of the voters have reached. One function answers them, so that no
// two of them can disagree about what a majority is. The voters that count are the caller's business:
// exactly one value for each voter of the configuration in force (I-16).

// The smallest number of voters of which any two groups share a member. MajorityOf(0) is 1: nobody decides alone
// in a quorum that has no voters.
constexpr size_t MajorityOf(size_t voters) { return voters / 2 + 1; }

// The largest value that at least a majority of `values` (one per voter) has reached; `none` if there are no voters.
// Changes their order.
template <typename T>
T ReachedByMajority(absl::Span<T> values, T none) {
  if (values.empty()) return none;
  std::sort(values.begin(), values.end(), std::greater<T>());  // for a handful, quicker than nth_element
  return values[MajorityOf(values.size()) - 1];
}

// ---- Voter history --------------------------------------------------------------------------------------------------
//
// The voter sets that the log has seen, each with the offset of its record.
//
// The set in force is the latest in the log, committed or not (Raft paper section 6), and the one before comes back
// when that record is truncated (M-33). Before the first record the configured set is in force. Keeping only "the
// current set" is the tempting alternative; it has split clusters, because a truncation then has nothing to
// go back to.
//
// A snapshot carries the set as of its end, not the newest known (M-40): a record above that end may still be truncated
// on the node that loads the snapshot. When the log begins behind a snapshot, that set is the base which stands for all
// records before; it can't be truncated.

class VoterHistory {
 public:
  explicit VoterHistory(VoterSet initial) : initial_(std::move(initial)) {}

  // A record at `offset`, above all others.
  void Append(Offset offset, VoterSet voters);
  // Forgets the records at and above `end`, which is not below the log's start.
  void TruncateTo(Offset end);
  // The log begins at `start` from now on: of the records below only the last is of any use.
  void TrimTo(Offset start);
  // The log was replaced by a snapshot, which has this set; offset kNoOffset: it has none.
  void ResetTo(const RecoveredState::VotersAt& voters);
  void SetInitial(VoterSet initial) { initial_ = std::move(initial); }

  [[nodiscard]] const VoterSet& Latest() const { return entries_.empty() ? initial_ : entries_.back().voters; }
  // The set before the latest record, while that lies at or above `committed`; null: the latest set is committed, or
  // was configured.
  [[nodiscard]] const VoterSet* BeforeUncommitted(Offset committed) const;
  [[nodiscard]] bool has_record() const { return !entries_.empty(); }
  // The voter set in force at `end`, which is not below the log's start: by the last record before it.
  [[nodiscard]] RecoveredState::VotersAt AsOf(Offset end) const;
  [[nodiscard]] const QuorumNotes& NotesAsOf(Offset end) const;

 private:
  struct Entry {
    Offset offset;
    VoterSet voters;
  };
  [[nodiscard]] const Entry* LastBefore(Offset end) const;

  VoterSet initial_;
  std::vector<Entry> entries_;  // ascending
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_VOTER_SET_H_
