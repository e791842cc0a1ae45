// File: wire/messages/init_producer_id.h
//
// A producer id and epoch, for idempotent and transactional producers.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_INIT_PRODUCER_ID_H_
#define QUORATE_WIRE_MESSAGES_INIT_PRODUCER_ID_H_

#include <cstdint>
#include <optional>
#include <string>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct InitProducerIdRequest {
  static constexpr ApiKey kKey = ApiKey::kInitProducerId;

  std::optional<std::string> transactional_id;
  int32_t transaction_timeout_ms = 0;
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
};

struct InitProducerIdResponse {
  static constexpr ApiKey kKey = ApiKey::kInitProducerId;

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  int64_t producer_id = -1;
  int16_t producer_epoch = 0;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_INIT_PRODUCER_ID_H_
