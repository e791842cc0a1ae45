
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "base/mutex.h"
#include "base/response_budget.h"
#include "base/stoppable_executor.h"
#include "broker/coordinator/coordinator_shards.h"
#include "broker/coordinator/node_transactions.h"
#include "broker/replicas/broker_context.h"
#include "broker/replicas/housekeeping.h"
#include "broker/replicas/marker_search.h"
#include "broker/replicas/metadata_lease.h"
#include "broker/replicas/partition_table.h"
#include "broker/replicas/remote_requests.h"
#include "broker/replicas/replicas.h"
#include "broker/replicas/strays.h"
#include "broker/replication/fetchers.h"
#include "broker/replication/partition_isr_source.h"
#include "broker/replication/peer_polls.h"
#include "broker/replication/wakeups.h"
#include "broker/serve/fetch_session.h"
#include "broker/serve/offset_handlers.h"
#include "broker/serve/produce_handler.h"
#include "broker/share_delivery/node_shares.h"
#include "broker/share_delivery/share_offsets.h"
#include "cluster/registration/producer_id_pool.h"
#include "cluster/replication/isr_proposals.h"
#include "metadata/records.h"
#include "quorate/environment.h"
#include "wire/errors.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/transactions.h"

namespace quorate::broker {
namespace {

// Confirms with the quorum that this broker still leads a partition. A leader that was paused or cut off may have been
// deposed without knowing it. It could then return a false error, such as OFFSET_OUT_OF_RANGE for an offset that the
// new leader has. The broker therefore confirms its leadership before it returns an error that makes clients give up or
// reset their position.
//
// The MetadataLease can't replace this check. The lease only proves that the broker's metadata were current a few
// seconds ago, and the controller may have elected a new leader since then.
//
// Thread-safe.
class LeaderCheck {
 public:
  LeaderCheck(std::weak_ptr<PartitionTable> table, MetadataLease::Barrier barrier, std::shared_ptr<PeerContact> contact)
      : table_(std::move(table)), barrier_(std::move(barrier)), contact_(std::move(contact)) {}

  // `done` runs once, on any thread, possibly before Confirm returns. It gets true if `leader_epoch` was still the
  // newest epoch when Confirm was called. It also gets true if the partition has only one replica.
  void Confirm(const PartitionId& id, int32_t leader_epoch, absl::AnyInvocable<void(bool) &&> done) const;

 private:
  const std::weak_ptr<PartitionTable> table_;  // weak, because the table's partitions own this object
  const MetadataLease::Barrier barrier_;
  const std::shared_ptr<PeerContact> contact_;
};

void LeaderCheck::Confirm(const PartitionId& id, int32_t leader_epoch, absl::AnyInvocable<void(bool) &&> done) const {
  const std::shared_ptr<PartitionTable> table = table_.lock();
  if (table == nullptr) return std::move(done)(false);
  const std::optional<PartitionInfo> known = table->image()->FindPartition(id.topic, id.partition);
  if (barrier_ == nullptr || (known.has_value() && known->replicas.size() == 1)) return std::move(done)(true);
  if (contact_->isolated() || table->ImageIfUnfenced() == nullptr) return std::move(done)(false);
  barrier_([table, id, leader_epoch, done = std::move(done)](const absl::StatusOr<Offset>& barrier) mutable {
    const MetadataImagePtr image = table->image();
    const std::optional<PartitionInfo> now = image->FindPartition(id.topic, id.partition);
    const bool is_current = barrier.ok() && image->provenance().end >= *barrier;
    std::move(done)(is_current && now.has_value() && now->leader_epoch == leader_epoch);
  });
}

std::shared_ptr<LogSink> SinkOrNone(std::shared_ptr<LogSink> sink) { return sink != nullptr ? sink : NullLogSink(); }

// Components such as Fetchers own Partitions, and each Partition owns the BrokerContext. To avoid a reference cycle,
// the context's hooks hold only weak pointers to those components.
template <typename Part, typename... Arguments>
auto CallWeakly(const std::shared_ptr<Part>& part, void (Part::*method)(Arguments...)) {
  return [weak = std::weak_ptr<Part>(part), method](Arguments... arguments) {
    if (const std::shared_ptr<Part> alive = weak.lock()) (*alive.*method)(arguments...);
  };
}

// Delays the responses to probes while this broker's disk hangs. A probe is an empty ListOffsets request from another
// broker's failure detector. The delay is deliberate: it makes the sender suspect that this broker has failed. This
// class holds at most one probe per sender.
//
// Thread-safe.
class HeldProbes : public std::enable_shared_from_this<HeldProbes> {
 public:
  using Respond = ResponseCallback<wire::ListOffsetsResponse>;

  void Hold(const std::shared_ptr<BrokerContext>& context, NodeId sender, Respond respond) {
    RelockableLock lock(mutex_);
    if (has_ended_) {
      lock.Unlock();
      return std::move(respond)({});
    }
    const uint64_t number = ++last_number_;
    Probe previous = std::exchange(held_[sender], {number, std::move(respond)});
    lock.Unlock();
    if (previous.respond != nullptr) std::move(previous.respond)({});
    ReleaseWhenDue(context, sender, number, context->clock->Now() + context->options.silence.max);
  }

  void End() {
    RelockableLock lock(mutex_);
    has_ended_ = true;
    std::map<NodeId, Probe> held = std::exchange(held_, {});
    lock.Unlock();
    for (auto& [sender, probe] : held) std::move(probe.respond)({});
  }

 private:
  struct Probe {
    uint64_t number = 0;
    Respond respond = nullptr;
  };

  // Polls the disk's state, and responds to the probe when the disk has recovered or `deadline` has passed. If the
  // probe were held after the recovery, its sender would suspect a healthy broker.
  void ReleaseWhenDue(const std::shared_ptr<BrokerContext>& context, NodeId sender, uint64_t number, Instant deadline) {
    const Instant now = context->clock->Now();
    if (now >= deadline || !context->contact->disk_hangs()) return Release(sender, number);
    context->executor->PostAt(now + absl::Milliseconds(50),
                              [self = shared_from_this(), weak = std::weak_ptr(context), sender, number, deadline] {
                                if (const std::shared_ptr<BrokerContext> alive = weak.lock())
                                  self->ReleaseWhenDue(alive, sender, number, deadline);
                              });
  }

  void Release(NodeId sender, uint64_t number) {
    RelockableLock lock(mutex_);
    const auto found = held_.find(sender);
    if (found == held_.end() || found->second.number != number) return;
    Respond respond = std::move(held_.extract(found).mapped().respond);
    lock.Unlock();
    std::move(respond)({});
  }

  Mutex mutex_;
  std::map<NodeId, Probe> held_ QUORATE_GUARDED_BY(mutex_);
  uint64_t last_number_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool has_ended_ QUORATE_GUARDED_BY(mutex_) = false;
};

// A node's implementation of Replicas. It creates the components that do the work, and forwards each call to them. A
// component may get a callback, for example from the journal, after this object is destroyed. Such a component is
// therefore held by a shared_ptr, and keeps its own dependencies alive.
//
// Thread-safe.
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
  wire::ErrorCode MoveReplica(absl::string_view topic, int32_t partition, absl::string_view path) override;

  GroupCoordinators* groups() override { return groups_ == nullptr ? nullptr : &group_coordinators_; }
  TransactionCoordinators* transactions() override { return &transactions_; }
  ShareGroups* shares() override { return shares_.get(); }

  void OnMetadata(MetadataImagePtr image, const MetadataDelta& delta) override;
  void OnSettingsChanged() override;
  void AwaitRegistration() override { context_->awaits_registration = true; }
  void SetBrokerEpoch(BrokerEpoch epoch) override;
  void OnControllerChanged() override;
  void Stop(absl::AnyInvocable<void()> done) override;

 private:
  // The context owns the executor, so the executor lives as long as any Partition.
  struct Context : BrokerContext {
    explicit Context(std::unique_ptr<Executor> executor)
        : lent(std::move(executor), StoppableExecutor::LateTasks::kRunOnCaller) {}
    StoppableExecutor lent;
  };

  static std::shared_ptr<Context> MakeContext(const ReplicasOptions& options, const ReplicasDependencies& dependencies);
  // Completes all pending requests, and accepts no more.
  void End();

  const ReplicasDependencies dependencies_;
  const std::shared_ptr<Context> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<ProducerIdPool> producer_ids_;
  const std::shared_ptr<CoordinatorShards<OfGroups>> groups_;  // null if this node coordinates no groups
  const std::shared_ptr<NodeShares> shares_;
  ShareOffsets group_coordinators_{shares_->context(), groups_, dependencies_.channel};
  NodeTransactions transactions_;
  const std::shared_ptr<ProduceHandler> produce_;
  const std::shared_ptr<FetchSessionCache> sessions_;
  const std::shared_ptr<MetadataLease> lease_;
  const std::shared_ptr<Strays> strays_;
  const std::shared_ptr<RemovedReplicas> removed_;
  const std::shared_ptr<PeerPolls> polls_;
  const std::shared_ptr<Housekeeping> housekeeping_;
  const std::shared_ptr<HeldProbes> held_probes_ = std::make_shared<HeldProbes>();
  std::shared_ptr<Fetchers> fetchers_;           // null without a channel to other brokers
  std::shared_ptr<Wakeups> wakeups_;             // null without a channel to other brokers
  std::shared_ptr<IsrProposals> isr_proposals_;  // null without a channel to the controller
};

}  // namespace

std::unique_ptr<Replicas> Replicas::Make(ReplicasOptions options, ReplicasDependencies dependencies) {
  return std::make_unique<NodeReplicas>(options, std::move(dependencies));
}

std::shared_ptr<NodeReplicas::Context> NodeReplicas::MakeContext(const ReplicasOptions& options,
                                                                 const ReplicasDependencies& dependencies) {
  auto context = std::make_shared<Context>(dependencies.executors->MakeSerial("quorate-replicas"));
  context->options = options;
  context->producers->Configure(options.producer_state_bytes, options.producer_retry_window);
  context->clock = dependencies.clock;
  context->executor = &context->lent;
  context->journal = dependencies.journal;
  context->log_sink = SinkOrNone(dependencies.log_sink);
  // The searches together keep at most as much as one response may hold.
  uint64_t read_ahead_bytes = 64u << 20;
  if (options.response_budget != nullptr)
    read_ahead_bytes = std::min(read_ahead_bytes, options.response_budget->Grant(0));
  context->marker_searches = std::make_shared<MarkerSearches>(dependencies.journal, read_ahead_bytes);
  context->on_broken = dependencies.on_broken;
  if (dependencies.contact != nullptr) context->contact = dependencies.contact;
  if (dependencies.metrics != nullptr) context->metrics = dependencies.metrics;
  if (dependencies.problems != nullptr) context->problems = dependencies.problems;
  if (dependencies.expiry_clock != nullptr) context->expiry_clock = dependencies.expiry_clock;
  context->coordinators = std::make_shared<CoordinatorBudget>(context->options.coordinator_state_bytes);
  return context;
}

NodeReplicas::NodeReplicas(ReplicasOptions options, ReplicasDependencies dependencies)
    : dependencies_(std::move(dependencies)),
      context_(MakeContext(options, dependencies_)),
      table_(std::make_shared<PartitionTable>(context_, dependencies_.settings)),
      producer_ids_(
          std::make_shared<ProducerIdPool>(dependencies_.producer_ids, options.self, options.request_timeout)),
      groups_(dependencies_.make_coordinator == nullptr
                  ? nullptr
                  : std::make_shared<CoordinatorShards<OfGroups>>(
                        ShardContext<OfGroups>{context_, table_, dependencies_.make_coordinator})),
      shares_(std::make_shared<NodeShares>(context_, table_, dependencies_.random, dependencies_.channel)),
      transactions_(context_, table_, groups_, producer_ids_, dependencies_.channel),
      produce_(std::make_shared<ProduceHandler>(context_, table_, transactions_.verifier())),
      sessions_(std::make_shared<FetchSessionCache>(context_, table_, dependencies_.random)),
      lease_(std::make_shared<MetadataLease>(context_, table_, dependencies_.metadata_barrier)),
      strays_(std::make_shared<Strays>(context_, table_, lease_)),
      removed_(std::make_shared<RemovedReplicas>(context_, table_, lease_)),
      polls_(std::make_shared<PeerPolls>(context_, table_, dependencies_)),
      housekeeping_(std::make_shared<Housekeeping>(context_, table_, lease_, polls_)) {
  context_->hooks.confirm_leader =
      std::bind_front(&LeaderCheck::Confirm, LeaderCheck(table_, dependencies_.metadata_barrier, context_->contact));
  context_->hooks.on_removed = CallWeakly(removed_, &RemovedReplicas::Add);
  if (dependencies_.channel != nullptr) {
    context_->remote = std::make_shared<RemoteRequests>(
        [clock = context_->clock, weak = std::weak_ptr(table_)]() -> std::optional<RemoteRequests::View> {
          const std::shared_ptr<PartitionTable> table = weak.lock();
          if (table == nullptr) return std::nullopt;
          return {{clock->Now(), table->image()}};
        },
        [context = context_.get()](absl::Duration delay, Task task) {
          context->executor->PostAt(context->clock->Now() + delay, std::move(task));
        });
    fetchers_ = Fetchers::Make(context_, dependencies_.channel);
    context_->hooks.on_fetch = CallWeakly(fetchers_, &Fetchers::OnChange);
    wakeups_ = std::make_shared<Wakeups>(context_, dependencies_.channel);
    context_->hooks.on_followers = CallWeakly(wakeups_, &Wakeups::OnChange);
  }
  if (dependencies_.controller != nullptr) {
    isr_proposals_ = IsrProposals::Make(context_, dependencies_.controller, table_);
    context_->hooks.on_isr = [weak = std::weak_ptr<IsrProposals>(isr_proposals_),
                              clock = context_->clock](const std::shared_ptr<Partition>& partition) {
      if (const auto proposals = weak.lock())
        proposals->OnSourceChange(std::make_shared<PartitionIsrSource>(partition, clock));
    };
    context_->hooks.on_dormant_isrs = CallWeakly(isr_proposals_, &IsrProposals::OnDormantIsrs);
  }
  if (dependencies_.damage != nullptr) {
    dependencies_.damage->Connect([weak = std::weak_ptr<PartitionTable>(table_)](journal::PartitionKey key) {
      const std::shared_ptr<PartitionTable> table = weak.lock();
      if (table == nullptr) return;
      if (const auto partition = table->FindIfOpen({TopicId(key.topic), key.partition})) partition->OnDamage();
    });
  }
  if (groups_ != nullptr) groups_->Start();
  shares_->shards().Start();
  housekeeping_->Start();
}

NodeReplicas::~NodeReplicas() {
  End();
  context_->lent.Stop();
}

void NodeReplicas::Produce(const CallContext& context, int16_t version, wire::ProduceRequest request,
                           std::shared_ptr<const void> frame, ResponseCallback<wire::ProduceResponse> respond) {
  produce_->Produce(context, version, std::move(request), std::move(frame), std::move(respond));
}

void NodeReplicas::Fetch(const CallContext& context, int16_t version, wire::FetchRequest request,
                         ResponseCallback<wire::FetchResponse> respond) {
  sessions_->Fetch(context, version, std::move(request), std::move(respond));
}

void NodeReplicas::ListOffsets(const CallContext& /*context*/, int16_t version, wire::ListOffsetsRequest request,
                               ResponseCallback<wire::ListOffsetsResponse> respond) {
  const NodeId sender(request.replica_id);
  if (request.topics.empty() && table_->image()->FindBroker(sender) != nullptr) {
    context_->contact->OnProbe(sender, dependencies_.clock->Now());
    if (context_->contact->disk_hangs()) return held_probes_->Hold(context_, sender, std::move(respond));
  }
  if (PeerPolls::IsPoll(request)) return std::move(respond)(polls_->Answer(request));
  HandleListOffsets(*table_, dependencies_.journal, version, request, std::move(respond));
}

void NodeReplicas::OffsetForLeaderEpoch(const CallContext& /*context*/, int16_t /*version*/,
                                        wire::OffsetForLeaderEpochRequest request,
                                        ResponseCallback<wire::OffsetForLeaderEpochResponse> respond) {
  HandleOffsetForLeaderEpoch(*table_, request, std::move(respond));
}

void NodeReplicas::DeleteRecords(const CallContext& context, int16_t /*version*/, wire::DeleteRecordsRequest request,
                                 ResponseCallback<wire::DeleteRecordsResponse> respond) {
  auto pending = PendingResponse<wire::DeleteRecordsResponse>::Make(std::move(respond));
  const Instant now = dependencies_.clock->Now();
  const Instant deadline = std::min(context.deadline, now + absl::Milliseconds(std::max(request.timeout_ms, 0)));
  // The timeout bounds the wait for followers. A sole replica waits only for its own flush, which Kafka doesn't do.
  const Instant sole_deadline = std::max(deadline, std::min(context.deadline, now + context_->options.request_timeout));
  pending->response.topics.resize(request.topics.size());
  for (size_t t = 0; t < request.topics.size(); ++t) {
    const wire::DeleteRecordsRequest::DeleteRecordsTopic& topic = request.topics[t];
    pending->response.topics[t].name = topic.name;
    pending->response.topics[t].partitions.resize(topic.partitions.size());
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      wire::DeleteRecordsResponse::DeleteRecordsPartitionResult* slot = &pending->response.topics[t].partitions[p];
      slot->partition_index = topic.partitions[p].partition_index;
      slot->low_watermark = -1;
      const PartitionTable::LookupResult found = table_->Find(absl::string_view(topic.name), slot->partition_index);
      slot->error_code = found.error;
      if (slot->error_code == wire::kNone && found.rules->internal) slot->error_code = wire::kInvalidTopicException;
      // As in Kafka, an empty cleanup.policy allows the request.
      if (slot->error_code == wire::kNone && found.rules->settings.compact && !found.rules->settings.delete_old)
        slot->error_code = wire::kPolicyViolation;
      if (slot->error_code == wire::kNone && found.partition == nullptr) slot->error_code = wire::kNotLeaderOrFollower;
      if (slot->error_code != wire::kNone) continue;
      pending->Expect();
      Partition* partition = found.partition.get();
      partition->Do(
          [pending, slot, partition, now, deadline, sole_deadline, offset = Offset(topic.partitions[p].offset)](
              partition::Replica& replica, partition::Effects* out) {
            const uint64_t token =
                partition->WaitForFinish([pending, slot, partition](wire::ErrorCode error, Offset start) {
                  const auto finish = [pending, slot, start](wire::ErrorCode result) {
                    slot->error_code = result;
                    slot->low_watermark = result == wire::kNone ? start.value() : -1;
                    pending->Done();
                  };
                  error == wire::kOffsetOutOfRange ? partition->ConfirmError(error, finish) : finish(error);
                });
            const bool is_sole = replica.assignment().replicas.size() == 1;
            replica.DeleteRecords(now, offset, token, is_sole ? sole_deadline : deadline, out);
          });
    }
  }
  pending->Done();
}

void NodeReplicas::InitProducerId(const CallContext& /*context*/, int16_t version, wire::InitProducerIdRequest request,
                                  ResponseCallback<wire::InitProducerIdResponse> respond) {
  if (request.transactional_id.has_value()) {
    return transactions_.Handle({version}, std::move(request),
                                [respond = std::move(respond)](const transactions::Response& response) mutable {
                                  std::move(respond)(std::get<wire::InitProducerIdResponse>(response));
                                });
  }
  producer_ids_->InitProducer(std::move(respond));
}

wire::ErrorCode NodeReplicas::MoveReplica(absl::string_view topic, int32_t partition, absl::string_view path) {
  const MetadataImagePtr image = table_->image();
  const std::optional<TopicInfo> info = image->FindTopic(topic);
  if (!info.has_value() || !image->FindPartition(info->id, partition).has_value())
    return wire::kUnknownTopicOrPartition;
  if (image->KindOf(info->id) != TopicKind::kRecords) return wire::kInvalidTopicException;
  const absl::Status begun = dependencies_.journal->Move({info->id.value(), partition}, path);
  if (!begun.ok()) return static_cast<wire::ErrorCode>(KafkaErrorOf(begun));
  const PartitionTable::LookupResult found = table_->Find(info->id, partition);
  if (found.partition == nullptr) return wire::kReplicaNotAvailable;
  // A dormant partition has no log to move. Waking it creates one in the right place, which outlasts a restart.
  if (!dependencies_.journal->Has(found.partition->key()))
    found.partition->Do([](partition::Replica& /*replica*/, partition::Effects* /*out*/) {});
  return wire::kNone;
}

void NodeReplicas::OnMetadata(MetadataImagePtr image, const MetadataDelta& delta) {
  context_->recovery_epoch = metadata::LastRecovery(*image).leader_epoch;
  table_->OnMetadata(std::move(image), delta);
  polls_->StartIfUnfenced();
  strays_->OnMetadata();
  if (groups_ != nullptr) groups_->OnMetadata(delta);
  transactions_.shards().OnMetadata(delta);
  shares_->OnMetadata(delta);
}

void NodeReplicas::OnSettingsChanged() { table_->OnSettingsChanged(); }

void NodeReplicas::SetBrokerEpoch(BrokerEpoch epoch) {
  table_->SetBrokerEpoch(epoch);
  polls_->StartIfUnfenced();
  strays_->OnMetadata();
  if (groups_ != nullptr) groups_->SetBrokerEpoch(epoch);
  transactions_.shards().SetBrokerEpoch(epoch);
  shares_->shards().SetBrokerEpoch(epoch);
  producer_ids_->SetBrokerEpoch(epoch);
  if (fetchers_ != nullptr) fetchers_->SetBrokerEpoch(epoch);
  if (wakeups_ != nullptr && epoch != kNoBrokerEpoch) wakeups_->Start();
  if (isr_proposals_ != nullptr) isr_proposals_->SetBrokerEpoch(epoch);
}

void NodeReplicas::OnControllerChanged() {
  if (isr_proposals_ != nullptr) isr_proposals_->OnControllerChanged();
}

void NodeReplicas::End() {
  held_probes_->End();
  housekeeping_->Stop();
  polls_->Stop();
  lease_->Stop();
  shares_->Stop();
  transactions_.shards().Stop();
  if (groups_ != nullptr) groups_->Stop();
  if (fetchers_ != nullptr) fetchers_->Stop();
  if (wakeups_ != nullptr) wakeups_->Stop();
  if (isr_proposals_ != nullptr) isr_proposals_->Stop();
  producer_ids_->Stop();
  table_->Close();
  produce_->Stop();
  sessions_->Stop();
}

void NodeReplicas::Stop(absl::AnyInvocable<void()> done) {
  End();
  dependencies_.journal->Flush([done = std::move(done)](const absl::Status& /*status*/) mutable { done(); });
}

}  // namespace quorate::broker
