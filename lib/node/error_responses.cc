#include "node/error_responses.h"

#include <string>
#include <utility>
#include <variant>

#include "groups/requests.h"
#include "kafka/fill_error.h"
#include "wire/messages/metadata.h"
#include "wire/messages/transactions.h"

namespace quorate::node {
namespace {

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
  kafka::FillError(*request, error, &response);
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
