// File: broker/node_replicas.h
//
// A node's implementation of Replicas: it assembles the parts that do the work. A part that may be called back after
// the node has released its replicas, by the journal for example, is shared and owns its dependencies.
//
// Thread-safe.
#ifndef QUORATE_BROKER_NODE_REPLICAS_H_
#define QUORATE_BROKER_NODE_REPLICAS_H_

#include <memory>

#include "broker/coordinator/coordinator_shards.h"
#include "broker/housekeeping.h"
#include "broker/lent_executor.h"
#include "broker/lifecycle/metadata_lease.h"
#include "broker/lifecycle/strays.h"
#include "broker/partition_table.h"
#include "broker/replicas.h"
#include "broker/replication/fetchers.h"
#include "broker/replication/isr_proposals.h"
#include "broker/replication/wakeups.h"
#include "broker/serve/fetch_session_cache.h"
#include "broker/serve/produce_handler.h"
#include "broker/serve/producer_id_pool.h"

namespace quorate::broker {

class NodeReplicas final : public Replicas {
 public:
  NodeReplicas(ReplicasOptions options, ReplicasDependencies dependencies);
  ~NodeReplicas() override;
  NodeReplicas(const NodeReplicas&) = delete;
  NodeReplicas& operator=(const NodeReplicas&) = delete;

  void Produce(const CallContext& context, int16_t version, wire::ProduceRequest request,
               std::shared_ptr<const void> frame, ResponseCallback<wire::ProduceResponse> respond) override;
  void Fetch(const CallContext& context, int16_t version, wire::FetchRequest request,
             ResponseCallback<wire::FetchResponse> respond) override;
  void ListOffsets(const CallContext& context, int16_t version, wire::ListOffsetsRequest request,
                   ResponseCallback<wire::ListOffsetsResponse> respond) override;
  void OffsetForLeaderEpoch(const CallContext& context, int16_t version, wire::OffsetForLeaderEpochRequest request,
                            ResponseCallback<wire::OffsetForLeaderEpochResponse> respond) override;
  void DeleteRecords(const CallContext& context, int16_t version, wire::DeleteRecordsRequest request,
                     ResponseCallback<wire::DeleteRecordsResponse> respond) override;
  void InitProducerId(const CallContext& context, int16_t version, wire::InitProducerIdRequest request,
                      ResponseCallback<wire::InitProducerIdResponse> respond) override;

  GroupCoordinators* groups() override { return groups_.get(); }

  void OnMetadata(MetadataImagePtr image, const MetadataDelta& delta) override;
  void OnSettingsChanged() override;
  void SetBrokerEpoch(BrokerEpoch epoch) override;
  void OnControllerChanged() override;
  void Stop(absl::AnyInvocable<void()> done) override;

 private:
  // The executor is destroyed with the last PartitionHost.
  struct Context : HostContext {
    explicit Context(std::unique_ptr<Executor> executor) : lent(std::move(executor)) {}
    LentExecutor lent;
  };

  static std::shared_ptr<Context> MakeContext(const ReplicasOptions& options, const ReplicasDependencies& dependencies);
  // Completes all pending requests, and accepts no more.
  void End();

  const ReplicasDependencies dependencies_;
  const std::shared_ptr<Context> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<ProducerIdPool> producer_ids_;
  const std::shared_ptr<RecordIntake> intake_;
  const std::shared_ptr<ReadSessions> sessions_;
  const std::shared_ptr<MetadataLease> lease_;
  const std::shared_ptr<Strays> strays_;
  const std::shared_ptr<Upkeep> upkeep_;
  std::shared_ptr<GroupHosts> groups_;           // null: this node coordinates no groups
  std::shared_ptr<Fetchers> fetchers_;           // null without a channel to other brokers
  std::shared_ptr<Wakeups> wakeups_;             // likewise
  std::shared_ptr<IsrProposals> isr_proposals_;  // null without one to the controller
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_NODE_REPLICAS_H_
