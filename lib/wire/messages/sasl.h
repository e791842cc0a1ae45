// File: wire/messages/sasl.h
//
// SASL authentication.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_SASL_H_
#define QUORATE_WIRE_MESSAGES_SASL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct SaslHandshakeRequest {
  static constexpr ApiKey kKey = ApiKey::kSaslHandshake;

  std::string mechanism;
};

struct SaslHandshakeResponse {
  static constexpr ApiKey kKey = ApiKey::kSaslHandshake;

  ErrorCode error_code = kNone;
  std::vector<std::string> mechanisms;
};

struct SaslAuthenticateRequest {
  static constexpr ApiKey kKey = ApiKey::kSaslAuthenticate;

  std::string auth_bytes;
};

struct SaslAuthenticateResponse {
  static constexpr ApiKey kKey = ApiKey::kSaslAuthenticate;

  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::string auth_bytes;
  int64_t session_lifetime_ms = 0;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_SASL_H_
