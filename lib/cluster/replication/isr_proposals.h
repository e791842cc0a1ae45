// File: cluster/replication/isr_proposals.h
//
// IsrProposals collects ISR changes from the partition leaders on this node, and sends them to the controller
// (AlterPartition, KIP-497). It passes the results back to the leaders.
//
// A "proposal" is the new ISR that a leader asks for. IsrProposals "polls" a leader to get its proposal. The leader
// chooses the members, and decides how a pending proposal affects the high watermark (cluster/partition/replica.h,
// K-R20 to K-R24). A "dormant" partition exists in the metadata, but hasn't been opened yet (partition_table.h).
//
//   auto proposals = IsrProposals::Make(context, controller);
//   context->hooks.on_isr = …;   // a function that calls proposals->OnSourceChange
//   proposals->SetBrokerEpoch(epoch);
//
// One request is in flight at a time. It carries at most kChangesPerRequest proposals. Proposals for dormant partitions
// fill any space that the open partitions leave. A proposal has one of these outcomes:
//
// * The controller accepts the proposal, or reports that the leader's metadata is stale. IsrProposals waits 1 to 15
//   seconds for new metadata. If none arrives, it sends the proposal again.
// * The controller "refuses" the proposal with INELIGIBLE_REPLICA or OPERATION_NOT_ATTEMPTED. These errors guarantee
//   that the request didn't change the ISR. IsrProposals polls the leader again after a backoff.
// * The whole request fails with STALE_BROKER_EPOCH. IsrProposals waits until this broker has registered again.
// * The request is lost, or there is no controller. IsrProposals retries after a backoff, or as soon as a new
//   controller is known.
//
// While a proposal to add a follower is pending, the high watermark already waits for that follower. If the leader
// learns of a refusal, the wait ends. But suppose that request 1 times out, and its retry, request 2, is refused.
// Request 1 may still reach the controller and add the follower, so the high watermark must keep waiting. IsrProposals
// therefore doesn't tell the leader about a refusal while an unanswered request may still be in flight.
//
// IsrProposals also polls every leader twice per replica.lag.time.max.ms. These polls detect followers that have
// stopped fetching, because such followers trigger no call to OnSourceChange.
//
// Thread-safe. IsrProposals holds no lock while it calls a partition or the controller channel.
#ifndef QUORATE_CLUSTER_REPLICATION_ISR_PROPOSALS_H_
#define QUORATE_CLUSTER_REPLICATION_ISR_PROPOSALS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "base/mutex.h"
#include "cluster/registration/controller_channel.h"
#include "cluster/replication/replication_context.h"
#include "quorate/environment.h"

namespace quorate::broker {

// A leader that makes proposals: a Partition, or a shard of an application. Thread-safe.
class IsrSource {
 public:
  // `leads_on`: the source must be polled again later, even without a call of OnSourceChange.
  using Polled = absl::AnyInvocable<void(std::optional<partition::IsrProposal> proposal, bool leads_on) &&>;

  virtual ~IsrSource() = default;
  [[nodiscard]] virtual const PartitionId& id() const = 0;
  // `done` runs once, on any thread, possibly before the call returns.
  virtual void Poll(Polled done) = 0;
  virtual void OnResponse(Instant now, const partition::IsrProposal& proposal, wire::ErrorCode error) = 0;
};

struct DormantProposal {
  PartitionId id;
  partition::IsrProposal proposal;
};

// Makes the proposals of dormant partitions (see DormantIsrs in broker/replicas/partition_table.h). Thread-safe.
class DormantIsrSource {
 public:
  virtual ~DormantIsrSource() = default;
  [[nodiscard]] virtual bool HasDormantIsrs() const = 0;
  virtual std::vector<DormantProposal> TakeDormantIsrs(size_t checks) = 0;
  virtual void RepeatDormantIsr(const PartitionId& id, bool is_void) = 0;
};

class IsrProposals : public std::enable_shared_from_this<IsrProposals> {
 public:
  using Proposal = partition::IsrProposal;
  static constexpr size_t kChangesPerRequest = 1000;

  // `channel` must stay valid until the last response arrives. A null `table` disables proposals for dormant
  // partitions.
  static std::shared_ptr<IsrProposals> Make(std::shared_ptr<ReplicationContext> context, ControllerChannel* channel,
                                            std::shared_ptr<DormantIsrSource> table = nullptr);

  // Call it, from any thread, when a leader may have an ISR change to propose.
  void OnSourceChange(const std::shared_ptr<IsrSource>& source);
  // Call it when the table's dormant partitions may have ISR changes to propose.
  void OnDormantIsrs() { SendDue(); }
  // Sets this broker's epoch. Pass kNoBrokerEpoch while the broker is unregistered or shutting down. This class then
  // proposes nothing.
  void SetBrokerEpoch(BrokerEpoch epoch);
  void OnControllerChanged();
  void Stop();

 private:
  struct Leader {
    std::shared_ptr<IsrSource> partition;
    // The epochs of the last proposal that got a response. That proposal isn't repeated before `again_at`.
    int32_t leader_epoch = -1;
    int32_t partition_epoch = -1;
    Instant again_at;
    int refusals = 0;         // consecutive refusals
    Instant uncertain_until;  // until this time, a request that got no response may still be in flight
  };
  // The state of one request: the polled leaders and their proposals.
  struct Round;

  IsrProposals(std::shared_ptr<ReplicationContext> context, ControllerChannel* channel,
               std::shared_ptr<DormantIsrSource> table);

  // ---- With mutex_ held ----
  void PollAll() QUORATE_REQUIRES(mutex_);
  void ArmTimer(Instant when) QUORATE_REQUIRES(mutex_);
  bool HasDormantDue(Instant now) QUORATE_REQUIRES(mutex_);
  void OnDormantOutcomes(const Round& round, const AlterPartitionResponse& reply, Instant now) QUORATE_REQUIRES(mutex_);
  // Returns false if the controller has already responded to this proposal and it is too early to repeat the proposal.
  bool MayPropose(const PartitionId& id, const Proposal& proposal, Instant now) QUORATE_REQUIRES(mutex_);

  // ---- Without mutex_ ----
  void SendDue();
  void OnTimer(Instant when);
  void CheckLag();
  void Send(const std::shared_ptr<Round>& round);
  void OnResponse(const std::shared_ptr<Round>& round, absl::StatusOr<AlterPartitionResponse> reply);
  void OnFailure(const Round& round, const absl::Status& why);

  const std::shared_ptr<ReplicationContext> context_;
  ControllerChannel* const channel_;
  const std::shared_ptr<DormantIsrSource> table_;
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
  // Until this time, an unanswered request with proposals for dormant partitions may still reach the controller.
  // Meanwhile, no leader is told about a refusal. This applies to open partitions too, because a partition may have
  // been opened after that request was sent.
  Instant dormant_uncertain_until_ QUORATE_GUARDED_BY(mutex_);
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_CLUSTER_REPLICATION_ISR_PROPOSALS_H_
