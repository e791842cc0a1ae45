// File: quorum/admin/comparison/routine_comparisons.h
//
// Decides when the replicas of a database are compared unasked: after this member's start, before it gives a copy or a
// backup, and daily (docs/internals/any-member.md). Only the copy and the backup wait for that.
//
// The member that has the reason asks the voters, and the leader appends the mark. So observers are covered too, and a
// host that starts can pace the comparisons of all its groups.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_ADMIN_COMPARISON_ROUTINE_COMPARISONS_H_
#define QUORATE_QUORUM_ADMIN_COMPARISON_ROUTINE_COMPARISONS_H_

#include <cstdint>
#include <map>
#include <set>

#include "quorum/admin/comparison/comparisons.h"
#include "quorum/context/engine_context.h"
#include "quorum/context/peer_links.h"

namespace quorate::quorum {

// From this quorum level on, all members know the messages of a screening.
inline constexpr int16_t kRoutineComparisonsLevel = 7;

class RoutineComparisons {
 public:
  RoutineComparisons(EngineContext& context, const PeerLinks& peers, Comparisons& comparisons);

  // For a state with DiskStateMachine::has_database_digest.
  void Enable();
  void AfterEvents(bool has_caught_up);
  // `done` hears within `patience` whether a majority has this member's state, perhaps inside this call. It gets an
  // error only if the node ends.
  void BeforeCopy(absl::Duration patience, ConfirmationDone done);
  // Fails while a voter disputes this member's state. A copy would decide that, by making a majority of it.
  [[nodiscard]] absl::Status CheckUndisputed() const;
  // The state is now a peer's, which has compared it before the copy.
  void NoteReplaced();
  void FailAll(const absl::Status& why);

 private:
  struct Waiter {
    ConfirmationDone done;
    Executor::TimerId timer;
  };

  [[nodiscard]] bool HasPeers() const;
  [[nodiscard]] bool IsPossible() const;
  [[nodiscard]] bool NeedsCopy(NodeId voter) const;
  [[nodiscard]] std::set<NodeId> AbsentVoters() const;
  void ServeWaiters();
  void EndWaiter(uint64_t number, const absl::Status& confirmed);
  void Begin();
  void OnResult(uint64_t last_waiter, const absl::Status& confirmed);
  void NoteConfirmed();
  void DueIn(absl::Duration delay);

  EngineContext& context_;
  const PeerLinks& peers_;
  Comparisons& comparisons_;
  bool is_enabled_ = false;
  bool is_due_ = false;
  bool has_yielded_ = false;  // to the leader, since the last confirmation
  bool is_running_ = false;
  int failures_ = 0;         // in a row
  uint64_t due_number_ = 0;  // tells the present timer from one that couldn't be cancelled any more
  Executor::TimerId due_timer_ = Executor::kNoTimer;
  absl::Status dispute_;  // it lasts until a confirmation, also if that voter falls silent
  uint64_t last_waiter_ = 0;
  std::map<uint64_t, Waiter> waiters_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_COMPARISON_ROUTINE_COMPARISONS_H_
