// File: cluster/server/fill_error.h
//
// FillError fills an empty response with an error that refuses the whole request. It puts the error code where Kafka
// puts it, because clients look nowhere else. A Produce response, for example, carries the code in each partition.
// groups::Refuse does the same job for the group APIs.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_SERVER_FILL_ERROR_H_
#define QUORATE_CLUSTER_SERVER_FILL_ERROR_H_

#include <cstdint>
#include <string>

#include "wire/errors.h"
#include "wire/messages/configs.h"
#include "wire/messages/fetch.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/produce.h"
#include "wire/messages/security.h"
#include "wire/messages/topics.h"
#include "wire/messages/transactions.h"

namespace quorate::kafka {

// This default overload handles any response that has a top-level error code.
template <typename Request, typename Response>
void FillError(const Request&, wire::ErrorCode error, Response* response) {
  response->error_code = error;
}

inline void FillError(const wire::ProduceRequest& request, wire::ErrorCode error, wire::ProduceResponse* response) {
  for (const auto& topic : request.topic_data) {
    response->responses.push_back({topic.name, topic.topic_id, {}});
    for (const auto& partition : topic.partition_data) {
      auto& result = response->responses.back().partition_responses.emplace_back();
      result.index = partition.index;
      result.error_code = error;
      result.base_offset = -1;
    }
  }
}

// This overload leaves the fetch session id unset. The client's next fetch is then a full fetch, not an incremental
// fetch.
inline void FillError(const wire::FetchRequest& request, wire::ErrorCode error, wire::FetchResponse* response) {
  if (request.topics.empty() || error == wire::kFetchSessionIdNotFound || error == wire::kInvalidFetchSessionEpoch) {
    response->error_code = error;
    return;
  }
  for (const auto& topic : request.topics) {
    response->responses.push_back({topic.topic, topic.topic_id, {}});
    for (const auto& partition : topic.partitions) {
      auto& result = response->responses.back().partitions.emplace_back();
      result.partition_index = partition.partition;
      result.error_code = error;
      result.high_watermark = -1;
    }
  }
}

inline void FillError(const wire::ListOffsetsRequest& request, wire::ErrorCode error,
                      wire::ListOffsetsResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.push_back({topic.name, {}});
    for (const auto& each : topic.partitions)
      response->topics.back().partitions.push_back({each.partition_index, error});
  }
}

inline void FillError(const wire::OffsetForLeaderEpochRequest& request, wire::ErrorCode error,
                      wire::OffsetForLeaderEpochResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.push_back({topic.topic, {}});
    for (const auto& each : topic.partitions) response->topics.back().partitions.push_back({error, each.partition});
  }
}

inline void FillError(const wire::FindCoordinatorRequest& request, wire::ErrorCode error,
                      wire::FindCoordinatorResponse* response) {
  response->error_code = error;
  response->node_id = response->port = -1;
  for (const std::string& key : request.coordinator_keys)
    response->coordinators.push_back({key, -1, "", -1, error, {}});
}

// Leaves the per-transaction results empty. Those results exist only in version 4 and later, and only brokers use these
// versions.
inline void FillError(const wire::AddPartitionsToTxnRequest& request, wire::ErrorCode error,
                      wire::AddPartitionsToTxnResponse* response) {
  response->error_code = error;
  for (const auto& topic : request.v3_and_below_topics) {
    auto& result = response->results_by_topic_v3_and_below.emplace_back();
    result.name = topic.name;
    for (const int32_t partition : topic.partitions) result.results_by_partition.push_back({partition, error});
  }
}

inline void FillError(const wire::TxnOffsetCommitRequest& request, wire::ErrorCode error,
                      wire::TxnOffsetCommitResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.push_back({topic.name, topic.topic_id, {}});
    for (const auto& each : topic.partitions)
      response->topics.back().partitions.push_back({each.partition_index, error});
  }
}

inline void FillError(const wire::CreateTopicsRequest& request, wire::ErrorCode error,
                      wire::CreateTopicsResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.emplace_back().name = topic.name;
    response->topics.back().error_code = error;
  }
}

inline void FillError(const wire::DeleteTopicsRequest& request, wire::ErrorCode error,
                      wire::DeleteTopicsResponse* response) {
  for (const auto& topic : request.topics) response->responses.push_back({topic.name, topic.topic_id, error, {}});
  for (const std::string& name : request.topic_names) response->responses.push_back({name, {}, error, {}});
}

inline void FillError(const wire::DeleteRecordsRequest& request, wire::ErrorCode error,
                      wire::DeleteRecordsResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.push_back({topic.name, {}});
    for (const auto& each : topic.partitions) {
      response->topics.back().partitions.push_back({each.partition_index, -1, error});
    }
  }
}

inline void FillError(const wire::OffsetDeleteRequest& request, wire::ErrorCode error,
                      wire::OffsetDeleteResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.push_back({topic.name, {}});
    for (const auto& each : topic.partitions)
      response->topics.back().partitions.push_back({each.partition_index, error});
  }
}

inline void FillError(const wire::WriteTxnMarkersRequest& request, wire::ErrorCode error,
                      wire::WriteTxnMarkersResponse* response) {
  for (const auto& marker : request.markers) {
    response->markers.push_back({marker.producer_id, {}});
    for (const auto& topic : marker.topics) {
      auto& result = response->markers.back().topics.emplace_back();
      result.name = topic.name;
      for (const int32_t index : topic.partition_indexes) result.partitions.push_back({index, error});
    }
  }
}

inline void FillError(const wire::DescribeProducersRequest& request, wire::ErrorCode error,
                      wire::DescribeProducersResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.push_back({topic.name, {}});
    for (const int32_t index : topic.partition_indexes)
      response->topics.back().partitions.push_back({index, error, {}, {}});
  }
}

inline void FillError(const wire::DescribeTransactionsRequest& request, wire::ErrorCode error,
                      wire::DescribeTransactionsResponse* response) {
  for (const std::string& id : request.transactional_ids) {
    response->transaction_states.emplace_back().transactional_id = id;
    response->transaction_states.back().error_code = error;
  }
}

inline void FillError(const wire::DescribeConfigsRequest& request, wire::ErrorCode error,
                      wire::DescribeConfigsResponse* response) {
  for (const auto& each : request.resources)
    response->results.push_back({error, {}, each.resource_type, each.resource_name, {}});
}

inline void FillError(const wire::AlterConfigsRequest& request, wire::ErrorCode error,
                      wire::AlterConfigsResponse* response) {
  for (const auto& each : request.resources)
    response->responses.push_back({error, {}, each.resource_type, each.resource_name});
}

inline void FillError(const wire::IncrementalAlterConfigsRequest& request, wire::ErrorCode error,
                      wire::IncrementalAlterConfigsResponse* response) {
  for (const auto& each : request.resources)
    response->responses.push_back({error, {}, each.resource_type, each.resource_name});
}

inline void FillError(const wire::DescribeUserScramCredentialsRequest& request, wire::ErrorCode error,
                      wire::DescribeUserScramCredentialsResponse* response) {
  response->error_code = error;
  if (!request.users.has_value()) return;
  for (const auto& user : *request.users) response->results.push_back({user.name, error, {}, {}});
}

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_FILL_ERROR_H_
