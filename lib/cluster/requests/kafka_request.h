// File: cluster/requests/kafka_request.h
//
// Adds an admin request whose types are Kafka's messages (wire/messages/). Such a request needs neither a codec nor a
// Kafka handler. It travels between nodes as Kafka's bytes, and cluster/server/handlers/controller_requests.cc offers
// it to clients.
//
//   AddKafkaRequest<wire::MarkTopicsRequest, wire::MarkTopicsResponse>(
//       table, {.version = 0},
//       {.level = 13, .needs = OnCluster(AclOperation::kAlter), .decide = &controller::MarkTopics, .audit = &Marks});
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_REQUESTS_KAFKA_REQUEST_H_
#define QUORATE_CLUSTER_REQUESTS_KAFKA_REQUEST_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "cluster/requests/kafka_codec.h"
#include "cluster/requests/request_rules.h"
#include "wire/codec.h"

namespace quorate::requests {

template <typename Request, typename Response>
Response WithTopLevelError(const Request& /*request*/, const KafkaError& error) {
  Response response;
  static_assert(
      requires { response.error_code; }, "a response without a top-level error needs KafkaApi::refuse");
  response.error_code = error.code;
  if constexpr (requires { response.error_message; }) response.error_message = error.message;
  return response;
}

template <typename Request, typename Response>
struct KafkaApi {
  // The version in which nodes exchange the messages, and the newest that clients are offered. It must have every field
  // of the older versions. Nodes refuse any other version from each other, so it stays once it is released.
  int16_t version;
  // Builds the response to a request that has failed as a whole.
  Response (*refuse)(const Request&, const KafkaError&) = &WithTopLevelError<Request, Response>;
};

template <typename Request, typename Response>
class TypedKafkaCodec final : public KafkaCodec {
 public:
  explicit TypedKafkaCodec(const KafkaApi<Request, Response>& api)
      : KafkaCodec(Request::kKey, api.version), refuse_(api.refuse) {}

  std::shared_ptr<void> NewRequest() const override { return Boxed(Request()); }
  AnyResponse NewResponse() const override { return Boxed(Response()); }
  wire::Value RequestValue(const void* request) const override {
    return wire::MessageValue(*static_cast<const Request*>(request));
  }
  wire::Value ResponseValue(const void* response) const override {
    return wire::MessageValue(*static_cast<const Response*>(response));
  }
  AnyResponse Refuse(const void* request, const KafkaError& error) const override {
    return Boxed(refuse_(*static_cast<const Request*>(request), error));
  }
  std::optional<int32_t> TimeoutMs([[maybe_unused]] const void* request) const override {
    if constexpr (requires(Request typed) { typed.timeout_ms; }) {
      return static_cast<const Request*>(request)->timeout_ms;
    } else {
      return std::nullopt;
    }
  }
  int32_t* ThrottleTimeMs([[maybe_unused]] void* response) const override {
    if constexpr (requires(Response typed) { typed.throttle_time_ms; }) {
      return &static_cast<Response*>(response)->throttle_time_ms;
    } else {
      return nullptr;
    }
  }

 private:
  Response (*const refuse_)(const Request&, const KafkaError&);
};

template <typename Request, typename Response>
void AddKafkaRequest(RequestTable* table, const KafkaApi<Request, Response>& api,
                     const RequestRules<Request, Response>& rules) {
  static_assert(Request::kKey == Response::kKey);
  auto* const codec = new TypedKafkaCodec<Request, Response>(api);
  Row* const row = new TypedRow<Request, Response>(rules);
  row->kafka = codec;
  table->Add(row, codec->Method(), codec);
}

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_KAFKA_REQUEST_H_
