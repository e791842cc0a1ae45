#include "node/error_responses.h"

#include <string>
#include <utility>
#include <variant>

#include "groups/requests.h"
#include "wire/messages/fetch.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/init_producer_id.h"
#include "wire/messages/list_offsets.h"
#include "wire/messages/metadata.h"
#include "wire/messages/offset_for_leader_epoch.h"
#include "wire/messages/produce.h"
#include "wire/messages/topics.h"
#include "wire/messages/transactions.h"

namespace quorate::node {
namespace {

// Each FillError puts the code into an empty response. This one is for responses that have only a top-level code.
template <typename Request, typename Response>
void FillError(const Request&, wire::ErrorCode error, Response* response) {
  response->error_code = error;
}

void FillError(const wire::ProduceRequest& request, wire::ErrorCode error, wire::ProduceResponse* response) {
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

// The response has no session id, so the client's next fetch is a full one.
void FillError(const wire::FetchRequest& request, wire::ErrorCode error, wire::FetchResponse* response) {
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

void FillError(const wire::ListOffsetsRequest& request, wire::ErrorCode error, wire::ListOffsetsResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.push_back({topic.name, {}});
    for (const auto& each : topic.partitions)
      response->topics.back().partitions.push_back({each.partition_index, error});
  }
}

void FillError(const wire::OffsetForLeaderEpochRequest& request, wire::ErrorCode error,
               wire::OffsetForLeaderEpochResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.push_back({topic.topic, {}});
    for (const auto& each : topic.partitions) response->topics.back().partitions.push_back({error, each.partition});
  }
}

void FillError(const wire::FindCoordinatorRequest& request, wire::ErrorCode error,
               wire::FindCoordinatorResponse* response) {
  response->error_code = error;
  response->node_id = response->port = -1;
  for (const std::string& key : request.coordinator_keys)
    response->coordinators.push_back({key, -1, "", -1, error, {}});
}

// Only brokers send the later versions.
void FillError(const wire::AddPartitionsToTxnRequest& request, wire::ErrorCode error,
               wire::AddPartitionsToTxnResponse* response) {
  response->error_code = error;
  for (const auto& topic : request.v3_and_below_topics) {
    auto& result = response->results_by_topic_v3_and_below.emplace_back();
    result.name = topic.name;
    for (const int32_t partition : topic.partitions) result.results_by_partition.push_back({partition, error});
  }
}

void FillError(const wire::TxnOffsetCommitRequest& request, wire::ErrorCode error,
               wire::TxnOffsetCommitResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.push_back({topic.name, topic.topic_id, {}});
    for (const auto& each : topic.partitions)
      response->topics.back().partitions.push_back({each.partition_index, error});
  }
}

void FillError(const wire::CreateTopicsRequest& request, wire::ErrorCode error, wire::CreateTopicsResponse* response) {
  for (const auto& topic : request.topics) {
    response->topics.emplace_back().name = topic.name;
    response->topics.back().error_code = error;
  }
}

void FillError(const wire::DeleteTopicsRequest& request, wire::ErrorCode error, wire::DeleteTopicsResponse* response) {
  for (const auto& topic : request.topics) response->responses.push_back({topic.name, topic.topic_id, error, {}});
  for (const std::string& name : request.topic_names) response->responses.push_back({name, {}, error, {}});
}

template <typename Request, typename Response>
absl::Status FailRequest(kafka::Exchange* exchange, wire::ErrorCode error) {
  const kafka::Call& call = exchange->call;
  const absl::StatusOr<Request> request = wire::Decode<Request>(call.body, call.version());
  if (!request.ok()) return request.status();
  if constexpr (Request::kKey == wire::ApiKey::kProduce) {
    // A broker has no other way to report an error to a producer that expects no response (K-P1).
    if (request->acks == 0) return absl::AbortedError("the test has failed a Produce with acks=0");
  }
  Response response;
  FillError(*request, error, &response);
  exchange->Respond(wire::EncodeResponseFrame(call.header, response));
  return absl::OkStatus();
}

template <typename Request, typename Response>
absl::Status FailGroupRequest(kafka::Exchange* exchange, wire::ErrorCode error) {
  const kafka::Call& call = exchange->call;
  const absl::StatusOr<Request> request = wire::Decode<Request>(call.body, call.version());
  if (!request.ok()) return request.status();
  const groups::Response response = groups::Refuse(*request, call.version(), error);
  exchange->Respond(wire::EncodeResponseFrame(call.header, std::get<Response>(response)));
  return absl::OkStatus();
}

}  // namespace

absl::Status RespondWithError(kafka::Exchange* exchange, wire::ErrorCode error) {
#define QUORATE_FAIL_WITH(Function, Api) \
  case wire::ApiKey::k##Api:             \
    return Function<wire::Api##Request, wire::Api##Response>(exchange, error)
  switch (exchange->call.header.api->key) {
    QUORATE_FAIL_WITH(FailRequest, Produce);
    QUORATE_FAIL_WITH(FailRequest, Fetch);
    QUORATE_FAIL_WITH(FailRequest, ListOffsets);
    QUORATE_FAIL_WITH(FailRequest, FindCoordinator);
    QUORATE_FAIL_WITH(FailRequest, CreateTopics);
    QUORATE_FAIL_WITH(FailRequest, DeleteTopics);
    QUORATE_FAIL_WITH(FailRequest, InitProducerId);
    QUORATE_FAIL_WITH(FailRequest, OffsetForLeaderEpoch);
    QUORATE_FAIL_WITH(FailRequest, AddPartitionsToTxn);
    QUORATE_FAIL_WITH(FailRequest, AddOffsetsToTxn);
    QUORATE_FAIL_WITH(FailRequest, EndTxn);
    QUORATE_FAIL_WITH(FailRequest, TxnOffsetCommit);
    QUORATE_FAIL_WITH(FailGroupRequest, OffsetCommit);
    QUORATE_FAIL_WITH(FailGroupRequest, OffsetFetch);
    QUORATE_FAIL_WITH(FailGroupRequest, JoinGroup);
    QUORATE_FAIL_WITH(FailGroupRequest, Heartbeat);
    QUORATE_FAIL_WITH(FailGroupRequest, LeaveGroup);
    QUORATE_FAIL_WITH(FailGroupRequest, SyncGroup);
    QUORATE_FAIL_WITH(FailGroupRequest, ConsumerGroupHeartbeat);
    default:
      return absl::AbortedError("the test has failed the request");
  }
#undef QUORATE_FAIL_WITH
}

std::vector<BufferSlice> WithTopicErrors(const kafka::Call& call, const std::vector<BufferSlice>& frame,
                                         wire::ErrorCode error) {
  const std::string bytes = wire::Join(frame);
  const absl::StatusOr<wire::ResponseFrame> whole = wire::DecodeResponseFrame(
      absl::string_view(bytes).substr(wire::kFrameLengthBytes), *call.header.api, call.version());
  if (!whole.ok()) return frame;
  absl::StatusOr<wire::MetadataResponse> response = wire::Decode<wire::MetadataResponse>(whole->body, call.version());
  if (!response.ok()) return frame;
  if (error == wire::kRebootstrapRequired) response->error_code = error;
  for (wire::MetadataResponse::Topic& topic : response->topics) {
    topic.error_code = error;
    topic.partitions.clear();
  }
  return wire::EncodeResponseFrame(call.header, *response);
}

}  // namespace quorate::node
