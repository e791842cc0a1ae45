// File: quorum/state/repair/start_repair.h
//
// Repairs stores that don't open, with copies from peers (docs/internals/repair.md).
//
// The Raft core starts only afterwards. So a member with a gap never votes, acknowledges, or acts on a voter set that
// the gap hides. It does serve its intact batches and its snapshot, which other damaged members may need.
//
// The work blocks, and runs on a thread of its own. Any thread may call the public methods.
#ifndef QUORATE_QUORUM_STATE_REPAIR_START_REPAIR_H_
#define QUORATE_QUORUM_STATE_REPAIR_START_REPAIR_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/lasting_condition.h"
#include "quorum/log/repair_link.h"
#include "quorum/recover.h"
#include "quorum/state/snapshots/snapshot_receiver.h"
#include "quorum/state/state_context.h"
#include "raft/snapshots.h"

namespace quorate::quorum {

class StartRepair {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<RecoveredStores>) &&>;

  // Whether the member has anybody to ask.
  static bool IsPossible(const StateContext& context, const StoreRecovery& stores);

  // `done` runs at most once, on the repair's thread.
  StartRepair(StateContext& context, RepairLink& link, StoreRecovery stores, Done done);
  ~StartRepair();

  // `link` must have been started.
  void Begin();
  void Receive(Message message);

 private:
  // Opens the stores, or turns to the next gap. `changed` is the result of the last write.
  void Proceed(const absl::Status& changed);
  RepairRequest Request() const;
  void Round();
  void Report(absl::string_view trouble);
  void Connect(const std::map<NodeId, Endpoint>& addresses);
  void Serve(const Message& message, const RepairRequest& request);
  void ServePiece(const Message& message, RepairResponse response);
  void OnAnswer(const Message& message, RepairResponse response);
  void OnVerdict(const DamagedLog::GiveUp& verdict);
  void OnPiece(const RepairResponse& response);
  absl::Status PublishReceived();
  void OnUnableToHelp(NodeId peer);
  void Finish(absl::StatusOr<RecoveredStores> result);

  StateContext& context_;
  RepairLink& link_;
  StoreRecovery stores_;
  Done done_;
  std::atomic<bool> ended_{false};
  std::atomic<int> queued_{0};

  std::set<NodeId> peers_;
  Offset addresses_as_of_ = kNoOffset;
  std::map<ReplicaKey, RepairResponse> answers_;  // about the present gap, in the present poll
  std::set<NodeId> unable_;                       // of an earlier release or another history
  uint64_t poll_ = 0;
  std::optional<DamagedLog::GiveUp> last_verdict_;  // of the previous poll about the present gap
  PieceRequests copy_{link_};
  SnapshotReceiver receiver_;
  raft::SendBudget budget_{context_.options.snapshots.send_bytes_per_second};
  int round_ = 0;
  Executor::TimerId timer_ = Executor::kNoTimer;
  LastingCondition waiting_;

  std::unique_ptr<Executor> thread_;
  Executor* const executor_;  // the same, still valid for a task that the destructor waits for
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_REPAIR_START_REPAIR_H_
