#include "broker/node_replicas.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/damage_relay.h"
#include "broker/leader_check.h"
#include "broker/pending_answer.h"
#include "broker/serve/offset_handlers.h"
#include "wire/errors.h"
#include "wire/messages/delete_records.h"
#include "wire/messages/init_producer_id.h"
#include "wire/messages/list_offsets.h"
#include "wire/messages/offset_for_leader_epoch.h"

namespace quorate::broker {
namespace {

std::shared_ptr<LogSink> SinkOrNone(std::shared_ptr<LogSink> sink) { return sink != nullptr ? sink : NullLogSink(); }

// Partitions own the context, and the parts own partitions, so the context refers to the parts only weakly.
template <typename Part, typename... Arguments>
auto CallWeakly(const std::shared_ptr<Part>& part, void (Part::*method)(Arguments...)) {
  return [weak = std::weak_ptr<Part>(part), method](Arguments... arguments) {
    if (const std::shared_ptr<Part> alive = weak.lock()) (*alive.*method)(arguments...);
  };
}

}  // namespace

std::unique_ptr<Replicas> Replicas::Make(ReplicasOptions options, ReplicasDependencies dependencies) {
  return std::make_unique<NodeReplicas>(options, std::move(dependencies));
}

std::shared_ptr<NodeReplicas::Context> NodeReplicas::MakeContext(const ReplicasOptions& options,
                                                                 const ReplicasDependencies& dependencies) {
  auto context = std::make_shared<Context>(dependencies.executors->MakeSerial("quorate-replicas"));
  context->options = options;
  context->clock = dependencies.clock;
  context->executor = &context->lent;
  context->journal = dependencies.journal;
  context->log_sink = SinkOrNone(dependencies.log_sink);
  context->on_broken = dependencies.on_broken;
  if (dependencies.contact != nullptr) context->contact = dependencies.contact;
  return context;
}

NodeReplicas::NodeReplicas(ReplicasOptions options, ReplicasDependencies dependencies)
    : dependencies_(std::move(dependencies)),
      context_(MakeContext(options, dependencies_)),
      table_(std::make_shared<PartitionTable>(context_, dependencies_.settings)),
      producer_ids_(
          std::make_shared<ProducerIdPool>(dependencies_.producer_ids, options.self, options.request_timeout)),
      intake_(std::make_shared<RecordIntake>(context_, table_)),
      sessions_(std::make_shared<ReadSessions>(context_, table_, dependencies_.random)),
      lease_(std::make_shared<MetadataLease>(context_, table_, dependencies_.metadata_barrier)),
      strays_(std::make_shared<Strays>(context_, table_, lease_)),
      upkeep_(std::make_shared<Upkeep>(context_, table_, lease_)) {
  context_->confirm_leader =
      std::bind_front(&LeaderCheck::Confirm, LeaderCheck(table_, dependencies_.metadata_barrier, context_->contact));
  if (dependencies_.channel != nullptr) {
    fetchers_ = Fetchers::Make(context_, dependencies_.channel);
    context_->on_fetch = CallWeakly(fetchers_, &Fetchers::OnChange);
    wakeups_ = std::make_shared<Wakeups>(context_, dependencies_.channel);
    context_->on_followers = CallWeakly(wakeups_, &Wakeups::OnChange);
  }
  if (dependencies_.controller != nullptr) {
    isr_proposals_ = IsrProposals::Make(context_, dependencies_.controller, table_);
    context_->on_isr = CallWeakly(isr_proposals_, &IsrProposals::OnChange);
    context_->on_dormant_isrs = CallWeakly(isr_proposals_, &IsrProposals::OnDormantIsrs);
  }
  if (dependencies_.damage != nullptr) {
    dependencies_.damage->Connect([weak = std::weak_ptr<PartitionTable>(table_)](journal::PartitionKey key) {
      const std::shared_ptr<PartitionTable> table = weak.lock();
      if (table == nullptr) return;
      if (const auto host = table->HostIfAny({TopicId(key.topic), key.partition})) host->OnDamage();
    });
  }
  if (dependencies_.make_coordinator != nullptr) {
    groups_ = std::make_shared<GroupHosts>(GroupContext{context_, table_, dependencies_.make_coordinator});
    groups_->Start();
  }
  upkeep_->Start();
}

NodeReplicas::~NodeReplicas() {
  End();
  context_->lent.End();
}

void NodeReplicas::Produce(const CallContext& context, int16_t version, wire::ProduceRequest request,
                           std::shared_ptr<const void> frame, ResponseCallback<wire::ProduceResponse> respond) {
  intake_->Produce(context, version, std::move(request), std::move(frame), std::move(respond));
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
  }
  AnswerListOffsets(*table_, dependencies_.journal, version, request, std::move(respond));
}

void NodeReplicas::OffsetForLeaderEpoch(const CallContext& /*context*/, int16_t /*version*/,
                                        wire::OffsetForLeaderEpochRequest request,
                                        ResponseCallback<wire::OffsetForLeaderEpochResponse> respond) {
  AnswerOffsetForLeaderEpoch(*table_, request, std::move(respond));
}

void NodeReplicas::DeleteRecords(const CallContext& context, int16_t /*version*/, wire::DeleteRecordsRequest request,
                                 ResponseCallback<wire::DeleteRecordsResponse> respond) {
  auto pending = PendingAnswer<wire::DeleteRecordsResponse>::Make(std::move(respond));
  const Instant now = dependencies_.clock->Now();
  const Instant deadline = std::min(context.deadline, now + absl::Milliseconds(std::max(request.timeout_ms, 0)));
  pending->response.topics.resize(request.topics.size());
  for (size_t t = 0; t < request.topics.size(); ++t) {
    const wire::DeleteRecordsRequest::DeleteRecordsTopic& topic = request.topics[t];
    pending->response.topics[t].name = topic.name;
    pending->response.topics[t].partitions.resize(topic.partitions.size());
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      wire::DeleteRecordsResponse::DeleteRecordsPartitionResult* slot = &pending->response.topics[t].partitions[p];
      slot->partition_index = topic.partitions[p].partition_index;
      slot->low_watermark = -1;
      const PartitionTable::Found found = table_->Find(absl::string_view(topic.name), slot->partition_index);
      slot->error_code = found.error;
      if (slot->error_code == wire::kNone && found.rules->internal) slot->error_code = wire::kInvalidTopicException;
      if (slot->error_code == wire::kNone && !found.rules->settings.delete_old)
        slot->error_code = wire::kPolicyViolation;
      if (slot->error_code == wire::kNone && found.host == nullptr) slot->error_code = wire::kNotLeaderOrFollower;
      if (slot->error_code != wire::kNone) continue;
      pending->Expect();
      PartitionHost* host = found.host.get();
      host->Do([pending, slot, host, now, deadline, offset = Offset(topic.partitions[p].offset)](
                   partition::Replica& replica, partition::Effects* out) {
        const uint64_t token = host->WaitForFinish([pending, slot, host](wire::ErrorCode error, Offset start) {
          const auto finish = [pending, slot, start](wire::ErrorCode result) {
            slot->error_code = result;
            slot->low_watermark = result == wire::kNone ? start.value() : -1;
            pending->Done();
          };
          error == wire::kOffsetOutOfRange ? host->ConfirmError(error, finish) : finish(error);
        });
        replica.DeleteRecords(now, offset, token, deadline, out);
      });
    }
  }
  pending->Done();
}

void NodeReplicas::InitProducerId(const CallContext& /*context*/, int16_t /*version*/,
                                  wire::InitProducerIdRequest request,
                                  ResponseCallback<wire::InitProducerIdResponse> respond) {
  if (request.transactional_id.has_value()) {
    wire::InitProducerIdResponse response;
    response.error_code = request.transactional_id->empty() ? wire::kInvalidRequest : wire::kNotCoordinator;
    response.producer_epoch = -1;
    return std::move(respond)(std::move(response));
  }
  producer_ids_->Next([respond = std::move(respond)](wire::ErrorCode error, int64_t id) mutable {
    wire::InitProducerIdResponse response;
    response.error_code = error;
    response.producer_id = id;
    response.producer_epoch = error == wire::kNone ? 0 : -1;
    std::move(respond)(std::move(response));
  });
}

void NodeReplicas::OnMetadata(MetadataImagePtr image, const MetadataDelta& delta) {
  context_->knows_lossy_elections = image->quorate_version() >= kQuorateVersionElr;
  table_->OnMetadata(std::move(image), delta);
  strays_->OnMetadata();
  if (groups_ != nullptr) groups_->OnMetadata(delta);
}

void NodeReplicas::OnSettingsChanged() { table_->OnSettingsChanged(); }

void NodeReplicas::SetBrokerEpoch(BrokerEpoch epoch) {
  table_->SetBrokerEpoch(epoch);
  strays_->OnMetadata();
  if (groups_ != nullptr) groups_->SetBrokerEpoch(epoch);
  producer_ids_->SetBrokerEpoch(epoch);
  if (fetchers_ != nullptr) fetchers_->SetBrokerEpoch(epoch);
  if (wakeups_ != nullptr && epoch != kNoBrokerEpoch) wakeups_->Start();
  if (isr_proposals_ != nullptr) isr_proposals_->SetBrokerEpoch(epoch);
}

void NodeReplicas::OnControllerChanged() {
  if (isr_proposals_ != nullptr) isr_proposals_->OnControllerChanged();
}

void NodeReplicas::End() {
  upkeep_->Stop();
  lease_->Stop();
  if (groups_ != nullptr) groups_->Stop();
  if (fetchers_ != nullptr) fetchers_->Stop();
  if (wakeups_ != nullptr) wakeups_->Stop();
  if (isr_proposals_ != nullptr) isr_proposals_->Stop();
  producer_ids_->Stop();
  table_->Close();
  intake_->Stop();
  sessions_->Stop();
}

void NodeReplicas::Stop(absl::AnyInvocable<void()> done) {
  End();
  // This call removes nothing. The journal completes changes in order, once they are on disk, so its completion means
  // that all earlier changes are durable.
  dependencies_.journal->Remove(journal::PartitionKey{},
                                [done = std::move(done)](const absl::Status& /*status*/) mutable { done(); });
}

}  // namespace quorate::broker
