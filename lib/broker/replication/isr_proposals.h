// File: broker/replication/isr_proposals.h
//
// Sends the ISR changes of this node's leaders to the controller (AlterPartition, KIP-497), and returns the results.
// The replica decides which members to propose, and how a pending proposal affects the high watermark
// (partition/replica.h, K-R20 to K-R24).
//
//   auto proposals = IsrProposals::Make(context, controller);
//   context->hooks.on_isr = …;   // a function that calls proposals->OnChange
//   proposals->SetBrokerEpoch(epoch);
//
// One request is in flight at a time, with at most kChangesPerRequest partitions. The outcomes of a proposal:
//
//   success, or an error about stale metadata     wait 1 to 15 seconds for new metadata; if none comes, propose again
//   INELIGIBLE_REPLICA, OPERATION_NOT_ATTEMPTED   certainly not applied: the leader reconsiders after a backoff
//   STALE_BROKER_EPOCH, for the whole request     wait until this broker has registered again
//   lost, or no controller                        retry after a backoff, which a new controller cuts short
//
// A request that got no response may still reach the controller, which may then add a follower to the ISR. This can
// happen even after the controller has refused a retry of the same proposal. This class doesn't report such a refusal
// to the leader, because the leader's high watermark must keep waiting for that follower.
//
// If a request has space left, it also carries proposals for dormant (unopened) partitions (partition_table.h). The
// outcomes above apply to those proposals too.
//
// A follower that stops fetching triggers no call to this class. To detect such followers, this class also polls every
// leader twice per replica.lag.time.max.ms.
//
// Thread-safe. Partitions and the channel are called without a lock held.
#ifndef QUORATE_BROKER_REPLICATION_ISR_PROPOSALS_H_
#define QUORATE_BROKER_REPLICATION_ISR_PROPOSALS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "base/mutex.h"
#include "broker/lifecycle/controller_channel.h"
#include "broker/partition.h"
#include "broker/partition_table.h"
#include "quorate/environment.h"

namespace quorate::broker {

class IsrProposals : public std::enable_shared_from_this<IsrProposals> {
 public:
  using Proposal = partition::IsrProposal;
  static constexpr size_t kChangesPerRequest = 1000;

  // `channel` must stay valid until the last response arrives. If `table` is null, no ISRs are proposed for dormant
  // partitions.
  static std::shared_ptr<IsrProposals> Make(std::shared_ptr<BrokerContext> context, ControllerChannel* channel,
                                            std::shared_ptr<PartitionTable> table = nullptr);

  // Call it, from any thread, when a leader may have an ISR change to propose.
  void OnChange(const std::shared_ptr<Partition>& partition);
  // Call it when the table's dormant partitions may have ISR changes to propose.
  void OnDormantIsrs() { SendDue(); }
  // Sets this broker's epoch. Pass kNoBrokerEpoch while the broker is unregistered or shutting down. This class then
  // proposes nothing.
  void SetBrokerEpoch(BrokerEpoch epoch);
  void OnControllerChanged();
  void Stop();

 private:
  struct Leader {
    std::shared_ptr<Partition> partition;
    // The epochs of the last proposal that got a response. That proposal isn't repeated before `again_at`.
    int32_t leader_epoch = -1;
    int32_t partition_epoch = -1;
    Instant again_at;
    int refusals = 0;         // consecutive refusals
    Instant uncertain_until;  // until this time, a request that got no response may still be in flight
  };
  // The state of one request: the leaders that are polled for it, and their proposals.
  struct Round;

  IsrProposals(std::shared_ptr<BrokerContext> context, ControllerChannel* channel,
               std::shared_ptr<PartitionTable> table);

  // ---- With mutex_ held ----
  void PollAll() QUORATE_REQUIRES(mutex_);
  void ArmTimer(Instant when) QUORATE_REQUIRES(mutex_);
  bool HasDormantDue(Instant now) QUORATE_REQUIRES(mutex_);
  void OnDormantOutcomes(const Round& round, const AlterPartitionResponse& reply, Instant now) QUORATE_REQUIRES(mutex_);
  // Returns false if the controller has already responded to this proposal, and the time for a repeat hasn't come yet.
  bool MayPropose(const PartitionId& id, const Proposal& proposal, Instant now) QUORATE_REQUIRES(mutex_);

  // ---- Without mutex_ ----
  void SendDue();
  void OnTimer(Instant when);
  void CheckLag();
  void Send(const std::shared_ptr<Round>& round);
  void OnResponse(const std::shared_ptr<Round>& round, absl::StatusOr<AlterPartitionResponse> reply);
  void OnFailure(const Round& round, const absl::Status& why);

  const std::shared_ptr<BrokerContext> context_;
  ControllerChannel* const channel_;
  const std::shared_ptr<PartitionTable> table_;
  const absl::Duration request_timeout_;

  Mutex mutex_;
  absl::btree_map<PartitionId, Leader> leaders_ QUORATE_GUARDED_BY(mutex_);
  absl::btree_set<PartitionId> due_ QUORATE_GUARDED_BY(mutex_);  // leaders to poll for a proposal
  std::set<std::pair<Instant, PartitionId>> later_ QUORATE_GUARDED_BY(mutex_);
  Instant timer_at_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();
  bool checks_lag_ QUORATE_GUARDED_BY(mutex_) = false;  // the timer for CheckLag is armed
  BrokerEpoch epoch_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  bool busy_ QUORATE_GUARDED_BY(mutex_) = false;  // a request is being built, or is in flight
  Instant not_before_ QUORATE_GUARDED_BY(mutex_);
  int failures_ QUORATE_GUARDED_BY(mutex_) = 0;  // consecutive failed requests
  Instant dormant_not_before_ QUORATE_GUARDED_BY(mutex_);
  int dormant_refusals_ QUORATE_GUARDED_BY(mutex_) = 0;  // consecutive requests with refusals
  // Like Leader::uncertain_until, but for the proposals of dormant partitions. This time also applies to every open
  // leader, because a dormant partition keeps its pending proposal when it opens.
  Instant dormant_uncertain_until_ QUORATE_GUARDED_BY(mutex_);
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICATION_ISR_PROPOSALS_H_
