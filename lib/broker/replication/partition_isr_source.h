// File: broker/replication/partition_isr_source.h
//
// Lets IsrProposals poll a Kafka partition.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPLICATION_PARTITION_ISR_SOURCE_H_
#define QUORATE_BROKER_REPLICATION_PARTITION_ISR_SOURCE_H_

#include <memory>
#include <optional>
#include <utility>

#include "broker/replicas/partition.h"
#include "cluster/replication/isr_proposals.h"

namespace quorate::broker {

class PartitionIsrSource final : public IsrSource {
 public:
  PartitionIsrSource(std::shared_ptr<Partition> partition, Clock* clock)
      : partition_(std::move(partition)), clock_(clock) {}

  [[nodiscard]] const PartitionId& id() const override { return partition_->id(); }
  void Poll(Polled done) override {
    partition_->Notify([clock = clock_, done = std::move(done)](Replica& replica, Effects* out) mutable {
      std::optional<partition::IsrProposal> proposal = replica.ProposeIsr(clock->Now(), out);
      const bool leads = proposal.has_value() ||  // a replica that has stopped leading may propose to leave the ISR
                         (replica.role() == Replica::Role::kLeader && replica.assignment().replicas.size() > 1);
      std::move(done)(std::move(proposal), leads);
    });
  }
  void OnResponse(Instant now, const partition::IsrProposal& proposal, wire::ErrorCode error) override {
    partition_->Notify(
        [now, proposal, error](Replica& replica, Effects* out) { replica.OnIsrResponse(now, proposal, error, out); });
  }

 private:
  using Effects = partition::Effects;
  using Replica = partition::Replica;

  const std::shared_ptr<Partition> partition_;
  Clock* const clock_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICATION_PARTITION_ISR_SOURCE_H_
