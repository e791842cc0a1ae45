// File: quorum/writes/any_member.h
//
// Connects the calls that work on any member to the engine: writes, SetVoters, comparisons and scheduled
// records (docs/internals/any-member.md). A Node's quorum has only the roll call.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_ANY_MEMBER_H_
#define QUORATE_QUORUM_WRITES_ANY_MEMBER_H_

#include <algorithm>
#include <memory>
#include <vector>

#include "quorum/admin/comparison/comparisons.h"
#include "quorum/admin/comparison/routine_comparisons.h"
#include "quorum/admin/membership/roll_call.h"
#include "quorum/admin/membership/wanted_voters.h"
#include "quorum/state/apply/commit_feed.h"
#include "quorum/writes/early_calls.h"
#include "quorum/writes/record_timer.h"
#include "quorum/writes/voter_clocks.h"
#include "quorum/writes/writes.h"

namespace quorate::quorum {

class VoterPrograms;

class AnyMember final : private PeerLinks::SideHandler {
 public:
  AnyMember(EngineContext& context, PeerLinks& peers, RepairLink& link, Calls& calls, CommitFeed& feed);

  // Call it before the start.
  void Enable(WriteTaker taker);
  void CoreStarted() { early_.Release(); }

  WriteInbox& inbox() { return inbox_; }  // any thread
  void TakeWrites() {
    if (!inbox_.has_writes()) return;
    for (CalledWrite& write : inbox_.Take()) Write(std::move(write));
  }
  // Whether further writes would only wait for an event, or for NextDeadline.
  [[nodiscard]] bool WouldWritesWait() const { return context_.fault.ok() && writes_.WouldWait(); }
  void ReadBarrier(absl::Duration timeout, ReadDone done);
  void SetVoters(std::vector<Voter> voters, VoterChangeOptions options, CallDone done);
  // Accepts a key without a directory.
  void RemoveVoter(ReplicaKey key, VoterChangeOptions options, CallDone done);
  void CompareReplicas(absl::Duration timeout, ComparisonDone done);
  DigestOrders& digest_orders() { return comparisons_.orders(); }  // any thread

  VoterPrograms& programs() { return *programs_; }  // after Enable

  void AfterEvents();
  [[nodiscard]] bool IsWriteDue() const { return writes_.IsDue(); }
  // An orderly stop completes only the writes that are under way.
  void SendWaitingWrites();
  void OnTime(Instant now);
  RecordTimer& record_timer() { return record_timer_; }
  RollCall& roll_call() { return roll_call_; }
  RoutineComparisons& routine_comparisons() { return routine_comparisons_; }
  Lag& lag() { return lag_; }
  void SetHistory(HistoryId history) { link_.SetHistory(history); }
  void FailAll(const absl::Status& why);
  [[nodiscard]] bool has_writes() const { return !writes_.empty(); }
  [[nodiscard]] size_t write_bytes() const { return writes_.bytes(); }
  [[nodiscard]] Instant NextDeadline() const {
    return std::min({caller_.NextDeadline(), writes_.NextDeadline(), record_timer_.NextDeadline()});
  }

 private:
  void Write(CalledWrite&& write);
  void OnSideMessage(const Message& message) override;
  void OnConnected(NodeId peer) override;
  [[nodiscard]] absl::Status Refusal(absl::Duration timeout) const;
  void Serve(const ServedCall& call, LeaderDesk::Reply reply);
  void Step();
  // Calls `again` with the rest of the timeout and `done`, or else `done` with an error.
  template <typename Done, typename Again>
  void AfterRepair(absl::Duration timeout, size_t bytes, Done done, Again again);

  EngineContext& context_;
  PeerLinks& peers_;
  Calls& calls_;
  CommitFeed& feed_;

  bool is_enabled_ = false;
  EarlyCalls early_{context_};
  SideLink link_;
  RollCall roll_call_{context_, peers_, link_};
  VoterClocks clocks_{context_, link_, roll_call_.roll()};
  RecordTimer record_timer_{context_, calls_, clocks_};
  Lag lag_{context_, feed_, link_};
  WantedVoters wanted_voters_{context_, calls_, lag_};
  LeaderDesk desk_;
  LeaderCaller caller_{context_, link_, calls_, desk_};
  WriteInbox inbox_;
  Writes writes_{context_, caller_};
  Comparisons comparisons_{context_, link_, caller_};
  RoutineComparisons routine_comparisons_{context_, peers_, comparisons_};
  std::shared_ptr<VoterPrograms> programs_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_ANY_MEMBER_H_
