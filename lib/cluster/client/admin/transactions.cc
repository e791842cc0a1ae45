// The admin calls about transactions (KIP-664).
#include "wire/messages/transactions.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/client/admin/calls.h"
#include "cluster/client/admin/sorting.h"
#include "cluster/client/errors.h"

namespace quorate::client {
namespace {

// Returns the first offset of the producer's open transaction, or -1 if it has none. Needs the permission READ.
absl::StatusOr<int64_t> FetchTransactionStart(ClusterClient& cluster, const Server& leader,
                                              const TopicPartition& partition, int64_t producer_id) {
  wire::DescribeProducersRequest request;
  request.topics.push_back({partition.topic, {partition.partition}});
  const auto response = cluster.connections().Exchange<wire::DescribeProducersResponse>(leader, std::move(request));
  if (!response.ok()) return response.status();
  if (response->topics.empty() || response->topics[0].partitions.empty()) return MismatchedResponse();
  const auto& result = response->topics[0].partitions[0];
  if (result.error_code != wire::kNone) return StatusOf(result);
  for (const auto& producer : result.active_producers) {
    if (producer.producer_id == producer_id) return producer.current_txn_start_offset;
  }
  return -1;
}

}  // namespace

Results<TransactionListing> ListTransactions(ClusterClient& cluster, const TransactionFilter& filter) {
  wire::ListTransactionsRequest request;
  request.state_filters = filter.states;
  Versions versions;
  if (filter.older_than.has_value()) {
    request.duration_filter = absl::ToInt64Milliseconds(*filter.older_than);
    versions.oldest = 1;
  }
  if (!filter.id_pattern.empty()) {
    request.transactional_id_pattern = filter.id_pattern;
    versions.oldest = 2;
  }
  // A retry queries all brokers again, because a failed broker's transactions may have moved to any other broker.
  const auto attempt = [&](const Server& bootstrap) -> Results<TransactionListing> {
    // Two brokers may list the same transactional id during a change of coordinator. The map removes such duplicates.
    std::map<std::string, TransactionListing> by_id;
    const auto list = [&](const Server& broker) {
      const auto response = cluster.connections().Exchange<wire::ListTransactionsResponse>(broker, request, versions);
      if (!response.ok()) {
        return WithContext(absl::StrCat("broker ", broker.id.value(), " doesn't list its transactions"),
                           response.status());
      }
      for (const auto& found : response->transaction_states) {
        by_id[found.transactional_id] = {found.transactional_id, broker.id, found.producer_id, found.transaction_state};
      }
      return absl::OkStatus();
    };
    if (absl::Status failed = cluster.ForEachCoordinator(bootstrap, CoordinatorType::kTransaction, list);
        !failed.ok()) {
      return failed;
    }
    std::vector<TransactionListing> listings;
    for (auto& [id, listing] : by_id) listings.push_back(std::move(listing));
    return listings;
  };
  return cluster.Run<std::vector<TransactionListing>>(Route::AnyBroker(), Effect::kNone, cluster.NewDeadline(),
                                                      attempt);
}

Results<TransactionDescription> DescribeTransactions(ClusterClient& cluster, const std::vector<std::string>& ids) {
  using Statuses = ClusterClient::Statuses<std::string>;
  std::map<std::string, TransactionDescription> found;
  const auto send = [&](const Server& server, const std::vector<std::string>& batch) -> absl::StatusOr<Statuses> {
    const auto response = cluster.connections().Exchange<wire::DescribeTransactionsResponse>(
        server, wire::DescribeTransactionsRequest{batch});
    if (!response.ok()) return response.status();
    Statuses statuses;
    for (const auto& state : response->transaction_states) {
      statuses[state.transactional_id] = StatusOf(state);
      TransactionDescription& description =
          found[state.transactional_id] = {.coordinator = server.id,
                                           .state = state.transaction_state,
                                           .producer_id = state.producer_id,
                                           .producer_epoch = state.producer_epoch,
                                           .timeout = absl::Milliseconds(state.transaction_timeout_ms)};
      if (state.transaction_start_time_ms > 0)
        description.start = absl::FromUnixMillis(state.transaction_start_time_ms);
      for (const auto& topic : state.topics) {
        for (const int32_t index : topic.partitions) description.partitions.push_back({topic.topic, index});
      }
      StableSort(&description.partitions);
    }
    return statuses;
  };
  const auto statuses = cluster.SendToCoordinators(CoordinatorType::kTransaction, ids, Effect::kNone, send);
  if (!statuses.ok()) return statuses.status();
  std::vector<TransactionDescription> descriptions;
  for (const std::string& id : ids) {
    TransactionDescription& description = descriptions.emplace_back(found[id]);
    description.transactional_id = id;
    description.status = statuses->at(id);
  }
  return descriptions;
}

Results<PartitionProducers> DescribeProducers(ClusterClient& cluster, const std::vector<TopicPartition>& partitions,
                                              std::optional<NodeId> broker) {
  using Statuses = ClusterClient::Statuses<TopicPartition>;
  std::map<TopicPartition, std::vector<ProducerDescription>> found;
  const auto send = [&](const Server& server, const std::vector<TopicPartition>& batch) -> absl::StatusOr<Statuses> {
    wire::DescribeProducersRequest request;
    for (const auto& [topic, indexes] : ByTopic(batch)) request.topics.push_back({topic, indexes});
    const auto response = cluster.connections().Exchange<wire::DescribeProducersResponse>(server, std::move(request));
    if (!response.ok()) return response.status();
    Statuses statuses;
    for (const auto& topic : response->topics) {
      for (const auto& result : topic.partitions) {
        const TopicPartition partition{topic.name, result.partition_index};
        statuses[partition] = StatusOf(result);
        std::vector<ProducerDescription>& producers = found[partition] = {};
        for (const auto& producer : result.active_producers) {
          producers.push_back({producer.producer_id, static_cast<int16_t>(producer.producer_epoch),
                               producer.coordinator_epoch, producer.last_sequence,
                               absl::FromUnixMillis(producer.last_timestamp), producer.current_txn_start_offset});
        }
      }
    }
    return statuses;
  };
  const auto statuses = broker.has_value() ? cluster.SendToBroker(*broker, partitions, Effect::kNone, send)
                                           : cluster.SendToLeaders(partitions, Effect::kNone, send);
  if (!statuses.ok()) return statuses.status();
  std::vector<PartitionProducers> results;
  for (const TopicPartition& partition : partitions)
    results.push_back({partition, statuses->at(partition), found[partition]});
  return results;
}

absl::Status AbortTransaction(ClusterClient& cluster, const TopicPartition& partition,
                              const ProducerDescription& producer) {
  wire::WriteTxnMarkersRequest request;
  request.markers.push_back({producer.producer_id,
                             producer.producer_epoch,
                             false,
                             {{partition.topic, {partition.partition}}},
                             std::max(producer.coordinator_epoch, 0)});
  // A second marker could abort the producer's next transaction. Effect::kOnce prevents a retry after a lost response.
  // But an error such as NOT_LEADER_OR_FOLLOWER causes a retry, although the marker may have been written. So a retry
  // first checks that the same transaction is still open.
  int64_t start = producer.transaction_start;
  bool was_sent = false;
  return cluster.Retry(Route::Leader(partition), Effect::kOnce, cluster.NewDeadline(), [&](const Server& leader) {
    if (was_sent || start < 0) {
      const absl::StatusOr<int64_t> open = FetchTransactionStart(cluster, leader, partition, producer.producer_id);
      // The first marker needs no check, so a caller without the permission READ may still send it.
      if (!open.ok() && (was_sent || KafkaErrorOf(open.status()) != wire::kTopicAuthorizationFailed)) {
        return WithOutcome(WithContext("the client can't check the transaction", open.status()), Outcome::kNotApplied);
      }
      if (was_sent && *open != start) {
        return MakeError(Reason::kRefused, Outcome::kUnknown,
                         "the transaction is no longer open; an unconfirmed attempt has probably aborted it");
      }
      start = open.value_or(start);
    }
    const auto response = cluster.connections().Exchange<wire::WriteTxnMarkersResponse>(leader, request);
    was_sent |= response.ok() || OutcomeOf(response.status()) != Outcome::kNotApplied;
    if (!response.ok()) return response.status();
    const auto& markers = response->markers;
    if (markers.empty() || markers[0].topics.empty() || markers[0].topics[0].partitions.empty())
      return MismatchedResponse();
    return StatusOf(markers[0].topics[0].partitions[0]);
  });
}

}  // namespace quorate::client
