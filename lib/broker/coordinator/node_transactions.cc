#include "broker/coordinator/node_transactions.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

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
                                      .id_expiration = context->options.transactional_id_expiration,
                                      .eviction_age = context->options.transactional_id_eviction};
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

}  // namespace quorate::broker
