#include "broker/coordinator/node_transactions.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "quorate/status.h"
#include "wire/coordinator_key.h"

namespace quorate::broker {
namespace {

constexpr int16_t kTxnCommitVersionWithAbortable = 4;
constexpr int16_t kTxnCommitVersionThatAdds = 5;

ShardContext<OfTransactions> MakeShardContext(const std::shared_ptr<BrokerContext>& context,
                                              const std::shared_ptr<PartitionTable>& table,
                                              const std::shared_ptr<MarkerWriter>& markers,
                                              const std::shared_ptr<ProducerIdPool>& producer_ids) {
  const transactions::Options options{.timeout_max = context->options.transaction_timeout_max,
                                      .id_expiration = context->options.transactional_id_expiration};
  return {context,
          table,
          [options] { return std::make_unique<transactions::Coordinator>(options); },
          {std::bind_front(&MarkerWriter::Send, markers), std::bind_front(&ProducerIdPool::Next, producer_ids)}};
}

// Some clients don't retry a TxnOffsetCommit after NOT_ENOUGH_REPLICAS. So return COORDINATOR_LOAD_IN_PROGRESS instead,
// after which all clients retry.
wire::ErrorCode AsCommitError(wire::ErrorCode error) {
  return error == wire::kNotEnoughReplicas ? wire::kCoordinatorLoadInProgress : error;
}

}  // namespace

NodeTransactions::NodeTransactions(const std::shared_ptr<BrokerContext>& context, std::shared_ptr<PartitionTable> table,
                                   std::shared_ptr<CoordinatorShards<OfGroups>> groups,
                                   const std::shared_ptr<ProducerIdPool>& producer_ids, ReplicaChannel* channel)
    : table_(std::move(table)),
      groups_(std::move(groups)),
      markers_(std::make_shared<MarkerWriter>(context, table_, groups_, channel)),
      shards_(std::make_shared<CoordinatorShards<OfTransactions>>(
          MakeShardContext(context, table_, markers_, producer_ids))),
      verifier_(std::make_shared<TransactionVerifier>(context, table_, shards_, channel)) {}

void NodeTransactions::Handle(transactions::Caller caller, transactions::Request request,
                              ResponseCallback<transactions::Response> respond) {
  if (const auto* list = std::get_if<wire::ListTransactionsRequest>(&request)) return List(*list, std::move(respond));
  const MetadataImagePtr image = table_->image();
  const std::optional<TopicInfo> topic = image->FindTopic(kTransactionsTopic);
  const std::string& id = transactions::IdOf(request);
  wire::ErrorCode error = topic.has_value() ? wire::kNone : wire::kNotCoordinator;
  if (image->quorate_version() < kQuorateVersionTransactions) error = wire::kUnsupportedVersion;
  if (id.empty()) error = wire::kInvalidRequest;
  if (error != wire::kNone) return std::move(respond)(transactions::Refuse(request, caller.version, error));
  const int32_t index = wire::CoordinatorPartition(id, topic->partition_count);
  shards_->Handle(index, caller, std::move(request), std::move(respond));
}

// Merges the lists of all partitions of __transaction_state that this broker leads. An error in one partition fails the
// whole response, so that no client mistakes a partial list for a complete one.
void NodeTransactions::List(const wire::ListTransactionsRequest& request,
                            ResponseCallback<transactions::Response> respond) {
  using Parts = std::vector<wire::ListTransactionsResponse>;
  wire::ListTransactionsResponse merged;
  std::ranges::copy_if(request.state_filters, std::back_inserter(merged.unknown_state_filters),
                       [](const std::string& name) { return !transactions::StateNamed(name).has_value(); });
  const auto pending =
      PendingResponse<Parts>::Make([merged = std::move(merged), respond = std::move(respond)](Parts parts) mutable {
        for (wire::ListTransactionsResponse& part : parts) {
          // Ignore NOT_COORDINATOR: that partition has a new leader, which lists those transactions itself.
          if (part.error_code != wire::kNone && part.error_code != wire::kNotCoordinator)
            merged.error_code = part.error_code;
          std::ranges::move(part.transaction_states, std::back_inserter(merged.transaction_states));
        }
        if (merged.error_code != wire::kNone) merged.transaction_states.clear();
        std::move(respond)(std::move(merged));
      });
  const std::vector<int32_t> led = shards_->Led();
  pending->response.resize(led.size());
  for (size_t i = 0; i < led.size(); ++i) {
    pending->Expect();
    shards_->Handle(led[i], {}, request, [pending, i](transactions::Response response) {
      pending->response[i] = std::get<wire::ListTransactionsResponse>(std::move(response));
      pending->Done();
    });
  }
  pending->Done();
}

// Handles TxnOffsetCommit. The transaction coordinator first verifies that the group's __consumer_offsets partition is
// part of the transaction, and checks the producer epoch. Only then does the commit go to the group coordinator.
void NodeTransactions::CommitOffsets(groups::Caller caller, wire::TxnOffsetCommitRequest request,
                                     ResponseCallback<wire::TxnOffsetCommitResponse> respond) {
  const std::optional<TopicInfo> topic = table_->image()->FindTopic(kGroupsTopic);
  const int32_t index = topic.has_value() ? wire::CoordinatorPartition(request.group_id, topic->partition_count) : 0;
  const std::shared_ptr<Partition> partition =
      groups_ == nullptr ? nullptr : table_->Find(kGroupsTopic, index).partition;
  const TransactionClaim claim{request.transactional_id, request.producer_id, request.producer_epoch,
                               caller.version >= kTxnCommitVersionThatAdds,
                               caller.version >= kTxnCommitVersionWithAbortable};
  TransactionVerifier::Done commit = [groups = groups_, index, caller = std::move(caller), request = std::move(request),
                                      respond = std::move(respond)](wire::ErrorCode error,
                                                                    partition::Verification verification) mutable {
    auto unwrap = [respond = std::move(respond)](groups::Response response) mutable {
      std::move(respond)(std::get<wire::TxnOffsetCommitResponse>(std::move(response)));
    };
    if (error != wire::kNone) return unwrap(groups::Refuse(request, caller.version, AsCommitError(error)));
    groups->Handle(index, std::move(caller), std::move(request), std::move(unwrap), verification);
  };
  if (partition == nullptr) return std::move(commit)(wire::kNotCoordinator, {});
  partition->Do([verifier = verifier_, partition, claim, commit = std::move(commit)](partition::Replica& replica,
                                                                                     partition::Effects*) mutable {
    if (replica.CheckLeader(-1) != wire::kNone) return std::move(commit)(wire::kNotCoordinator, {});
    verifier->Verify(*partition, replica, claim,
                     [partition, claim, commit = std::move(commit)](wire::ErrorCode error,
                                                                    partition::Verification verification) mutable {
                       if (error != wire::kNone) return std::move(commit)(error, verification);
                       // The group coordinator updates its state before it appends the commit's batch, so a rejected
                       // batch forces it to reload its log. To avoid that, check that the verification still holds.
                       partition->Do([claim, verification, commit = std::move(commit)](partition::Replica& later,
                                                                                       partition::Effects*) mutable {
                         std::move(commit)(later.CheckVerified(verification, claim.producer_id, claim.producer_epoch),
                                           verification);
                       });
                     });
  });
}

void NodeTransactions::WriteMarkers(const wire::WriteTxnMarkersRequest& request,
                                    ResponseCallback<wire::WriteTxnMarkersResponse> respond) {
  markers_->Write(request, std::move(respond));
}

void NodeTransactions::DescribeProducers(const wire::DescribeProducersRequest& request,
                                         ResponseCallback<wire::DescribeProducersResponse> respond) {
  const auto pending = PendingResponse<wire::DescribeProducersResponse>::Make(std::move(respond));
  pending->response.topics.reserve(request.topics.size());  // keeps the `slot` pointers valid
  for (const auto& topic : request.topics) {
    auto& slots = pending->response.topics.emplace_back();
    slots.name = topic.name;
    slots.partitions.reserve(topic.partition_indexes.size());
    for (const int32_t index : topic.partition_indexes) {
      auto* const slot = &slots.partitions.emplace_back();
      const PartitionTable::LookupResult found = table_->Find(absl::string_view(topic.name), index);
      slot->partition_index = index;
      slot->error_code =
          found.error == wire::kNone && found.partition == nullptr ? wire::kNotLeaderOrFollower : found.error;
      if (slot->error_code != wire::kNone) continue;
      pending->Expect();
      found.partition->Do([pending, slot](partition::Replica& replica, partition::Effects* /*out*/) {
        if (!replica.open()) {
          slot->error_code = wire::kNotLeaderOrFollower;
          return pending->Done();
        }
        for (const partition::Producers::Description& producer : replica.producers().Describe()) {
          slot->active_producers.push_back({producer.id, producer.epoch, producer.last_sequence, producer.timestamp_ms,
                                            producer.coordinator_epoch, producer.transaction.value()});
        }
        pending->Done();
      });
    }
  }
  pending->Done();
}

// ---- Marker writer --------------------------------------------------------------------------------------------------

namespace {

// The coordinator sends a transaction's commit or abort markers in rounds, until every partition has its marker. The
// timeout of the first round is about as long as a leader failover takes. Each further round doubles the timeout. Every
// retry appends another marker to the partition, so with a fixed timeout, markers could pile up faster than a slow disk
// writes them.
constexpr absl::Duration kFirstMarkerTimeout = absl::Seconds(2);
constexpr int kMarkerTimeoutDoublingsMax = 4;
constexpr absl::Duration kMarkersLateAfter = absl::Minutes(1);

}  // namespace

// The state of one Send call. Each round sends concurrent requests to the partitions' leaders. When the last of these
// requests finishes, the next round is scheduled.
struct MarkerWriter::Job {
  Mutex mutex;
  transactions::Markers markers QUORATE_GUARDED_BY(mutex);  // lists only the partitions still to write
  size_t calls QUORATE_GUARDED_BY(mutex) = 0;
  wire::ErrorCode last_error QUORATE_GUARDED_BY(mutex) = wire::kNone;
  int rounds = 0;
  Instant report_at;
  int32_t coordinator_epoch = -1;
  std::shared_ptr<const std::atomic<bool>> cancelled;
  Task done;
};

void MarkerWriter::Send(transactions::Markers markers, int32_t coordinator_epoch,
                        std::shared_ptr<const std::atomic<bool>> cancelled, Task done) {
  const auto job = std::make_shared<Job>();
  {
    const MutexLock lock(job->mutex);
    job->markers = std::move(markers);
  }
  job->report_at = context_->clock->Now() + kMarkersLateAfter;
  job->coordinator_epoch = coordinator_epoch;
  job->cancelled = std::move(cancelled);
  job->done = std::move(done);
  SendRound(job);
}

void MarkerWriter::SendRound(const std::shared_ptr<Job>& job) {
  if (job->cancelled->load()) return;
  const MetadataImagePtr image = table_->image();
  std::map<NodeId, wire::WriteTxnMarkersRequest> requests;
  {
    const MutexLock lock(job->mutex);
    transactions::Markers& markers = job->markers;
    const wire::WriteTxnMarkersRequest::WritableTxnMarker blank{
        markers.producer_id,    markers.producer_epoch,
        markers.commit,         {},
        job->coordinator_epoch, static_cast<int8_t>(markers.bumps_epoch ? transactions::kBumpsEpochs : 0)};
    for (auto& [name, indexes] : markers.partitions) {
      // A partition that is missing from the metadata has been deleted, and needs no marker. Stale metadata can't be
      // the cause: the coordinator that added the partition to the transaction saw it in its own metadata, and this
      // broker's metadata is at least as new.
      const std::optional<TopicInfo> topic = image->FindTopic(name);
      indexes.erase(indexes.lower_bound(topic.has_value() ? topic->partition_count : INT32_MIN), indexes.end());
      for (const int32_t index : indexes) {
        const std::optional<PartitionInfo> info = image->FindPartition(topic->id, index);
        if (!info.has_value() || info->leader == kNoNode) {
          job->last_error = wire::kLeaderNotAvailable;
          continue;
        }
        auto& topics =
            requests.try_emplace(info->leader, wire::WriteTxnMarkersRequest{{blank}}).first->second.markers[0].topics;
        if (topics.empty() || topics.back().name != name) topics.push_back({name, {}});
        topics.back().partition_indexes.push_back(index);
      }
    }
    job->calls = requests.size() + 1;
  }
  for (auto& [leader, request] : requests) SendTo(leader, std::move(request), job);
  const wire::WriteTxnMarkersResponse nothing;
  EndCall(job, &nothing);
}

void MarkerWriter::SendTo(NodeId leader, wire::WriteTxnMarkersRequest request, const std::shared_ptr<Job>& job) {
  const std::shared_ptr<MarkerWriter> self = shared_from_this();
  if (leader == context_->options.self) {
    return Write(request,
                 [self, job](const wire::WriteTxnMarkersResponse& response) { self->EndCall(job, &response); });
  }
  if (channel_ == nullptr) return EndCall(job, nullptr);
  channel_->WriteTxnMarkers(leader, std::make_shared<const wire::WriteTxnMarkersRequest>(std::move(request)),
                            kFirstMarkerTimeout * (1 << std::min(job->rounds, kMarkerTimeoutDoublingsMax)),
                            [self, job](const absl::StatusOr<Received<wire::WriteTxnMarkersResponse>>& received) {
                              self->EndCall(job, received.ok() ? received->response.get() : nullptr);
                            });
}

void MarkerWriter::EndCall(const std::shared_ptr<Job>& job, const wire::WriteTxnMarkersResponse* response) {
  const Instant now = context_->clock->Now();
  std::string late;
  bool is_complete = false;
  {
    const MutexLock lock(job->mutex);
    transactions::TopicPartitions& left = job->markers.partitions;
    if (response == nullptr) job->last_error = wire::kNetworkException;
    if (response != nullptr && !response->markers.empty()) {
      for (const auto& topic : response->markers.front().topics) {
        for (const auto& [index, error] : topic.partitions) {
          // INVALID_PRODUCER_EPOCH counts as success. It means that the partition has seen a newer epoch of the
          // producer, so this transaction has already ended there.
          if (error == wire::kNone || error == wire::kInvalidProducerEpoch) {
            left[topic.name].erase(index);
          } else {
            job->last_error = error;
          }
        }
      }
    }
    if (--job->calls > 0) return;
    std::erase_if(left, [](const auto& topic) { return topic.second.empty(); });
    is_complete = left.empty();
    if (!is_complete && now >= job->report_at) {
      job->report_at = now + kMarkersLateAfter;
      late =
          absl::StrCat("event=markers_late producer=", job->markers.producer_id, " topic=", left.begin()->first,
                       " partition=", *left.begin()->second.begin(), " last_error=", KafkaErrorName(job->last_error));
    }
  }
  if (is_complete) return std::move(job->done)();
  if (!late.empty()) context_->log_sink->Write(LogLevel::kWarning, OfTransactions::kLogComponent, late);
  context_->executor->PostAt(now + context_->BackoffAfter(job->rounds++),
                             [self = shared_from_this(), job] { self->SendRound(job); });
}

void MarkerWriter::Write(const wire::WriteTxnMarkersRequest& request,
                         ResponseCallback<wire::WriteTxnMarkersResponse> respond) {
  const auto pending = PendingResponse<wire::WriteTxnMarkersResponse>::Make(std::move(respond));
  pending->response.markers.reserve(request.markers.size());  // keeps the `slot` pointers valid
  for (const auto& wanted : request.markers) {
    const groups::MarkerRequest marker{wanted.producer_id, wanted.producer_epoch, wanted.transaction_result,
                                       wanted.coordinator_epoch,
                                       wanted.transaction_version >= transactions::kBumpsEpochs};
    auto& result = pending->response.markers.emplace_back();
    result.producer_id = wanted.producer_id;
    result.topics.reserve(wanted.topics.size());
    for (const auto& topic : wanted.topics) {
      auto& slots = result.topics.emplace_back();
      slots.name = topic.name;
      slots.partitions.reserve(topic.partition_indexes.size());
      for (const int32_t index : topic.partition_indexes) {
        slots.partitions.push_back({index, wire::kNone});
        pending->Expect();
        WriteOne(topic.name, index, marker, [pending, slot = &slots.partitions.back()](wire::ErrorCode error) {
          slot->error_code = error;
          pending->Done();
        });
      }
    }
  }
  pending->Done();
}

void MarkerWriter::WriteOne(const std::string& topic, int32_t index, const groups::MarkerRequest& marker, Done done) {
  if (marker.producer_id < 0 || marker.producer_epoch < 0) return std::move(done)(wire::kInvalidRequest);
  const PartitionTable::LookupResult found = table_->Find(absl::string_view(topic), index);
  if (found.error != wire::kNone) return std::move(done)(found.error);
  if (found.partition == nullptr) return std::move(done)(wire::kNotLeaderOrFollower);
  if (table_->image()->quorate_version() < kQuorateVersionTransactions)
    return std::move(done)(wire::kUnsupportedVersion);
  partition::Write write;
  write.deadline = context_->clock->Now() + context_->options.request_timeout;
  write.wall_ms = context_->WallMs();
  NewBatch batch = MakeMarkerBatch(marker, write.wall_ms);
  if (topic != kGroupsTopic || groups_ == nullptr) {
    return found.partition->Append(
        std::move(batch), write,
        [done = std::move(done)](wire::ErrorCode error, Offset) mutable { std::move(done)(error); });
  }
  // The group coordinator updates its state before it appends the marker, so a rejected marker forces it to reload its
  // log. To avoid that, check the leadership and the epochs first.
  found.partition->Do([groups = groups_, index, marker, info = batch.info, done = std::move(done)](
                          partition::Replica& replica, partition::Effects* /*out*/) mutable {
    wire::ErrorCode error = replica.CheckLeader(-1);
    if (error == wire::kNone) error = replica.producers().CheckEpochs(info);
    if (error != wire::kNone) return std::move(done)(error);
    groups->Handle(index, {}, marker, [done = std::move(done)](const groups::Response& response) mutable {
      const bool is_written = std::get<groups::MarkerResponse>(response).error_code == wire::kNone;
      std::move(done)(is_written ? wire::kNone : wire::kNotLeaderOrFollower);
    });
  });
}

}  // namespace quorate::broker
