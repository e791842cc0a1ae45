// File: cluster/requests/kafka_codec.h
//
// The codec of the requests that travel between nodes as Kafka's bytes (kafka_request.h). The RPC method is
// /quorate.v1.Kafka/ followed by the API's name, and only controller listeners serve it.
//
//   request  = [stamp] [envelope] api_key:int16 api_version:int16 body [forwarded mark]
//   response = body
//
// The stamp (stamp.h), the envelope (broker_codec.h) and the mark (methods.h) are those of every other request. An API
// key isn't negative, so it never looks like the start of a stamp or an envelope.
//
// A codec is constant, so any thread may use it.
#ifndef QUORATE_CLUSTER_REQUESTS_KAFKA_CODEC_H_
#define QUORATE_CLUSTER_REQUESTS_KAFKA_CODEC_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cluster/requests/request_table.h"
#include "wire/api.h"
#include "wire/errors.h"
#include "wire/fields.h"

namespace quorate::requests {

struct KafkaError {
  wire::ErrorCode code = wire::kNone;
  std::optional<std::string> message = {};
};

class KafkaCodec : public Codec {
 public:
  KafkaCodec(wire::ApiKey key, int16_t version) : key_(key), version_(version) {}

  [[nodiscard]] wire::ApiKey key() const { return key_; }
  [[nodiscard]] int16_t version() const { return version_; }
  [[nodiscard]] std::string Method() const;

  std::string Encode(const void* request) const final;
  absl::StatusOr<AnyRequest> Decode(absl::string_view bytes, bool* forwarded) const final;
  std::string EncodeResponse(const void* response, const void* request) const final;
  absl::StatusOr<AnyResponse> DecodeResponse(absl::string_view bytes) const final;

  // These functions know the messages' types.
  virtual std::shared_ptr<void> NewRequest() const = 0;
  virtual AnyResponse NewResponse() const = 0;
  virtual wire::Value RequestValue(const void* request) const = 0;
  virtual wire::Value ResponseValue(const void* response) const = 0;
  virtual AnyResponse Refuse(const void* request, const KafkaError& error) const = 0;
  // The next two return nullopt or null if the message has no such field.
  virtual std::optional<int32_t> TimeoutMs(const void* request) const = 0;
  virtual int32_t* ThrottleTimeMs(void* response) const = 0;

 private:
  const wire::ApiKey key_;
  const int16_t version_;
};

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_KAFKA_CODEC_H_
