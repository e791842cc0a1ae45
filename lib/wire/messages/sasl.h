// File: wire/messages/sasl.h
//
// SASL authentication, and the administration of SCRAM users and their salted passwords (KIP-554).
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

struct DescribeUserScramCredentialsRequest {
  static constexpr ApiKey kKey = ApiKey::kDescribeUserScramCredentials;

  struct UserName {
    std::string name;
  };

  std::optional<std::vector<UserName>> users;
};

struct DescribeUserScramCredentialsResponse {
  static constexpr ApiKey kKey = ApiKey::kDescribeUserScramCredentials;

  struct CredentialInfo {
    int8_t mechanism = 0;
    int32_t iterations = 0;
  };
  struct DescribeUserScramCredentialsResult {
    std::string user;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
    std::vector<CredentialInfo> credential_infos;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  std::vector<DescribeUserScramCredentialsResult> results;
};

struct AlterUserScramCredentialsRequest {
  static constexpr ApiKey kKey = ApiKey::kAlterUserScramCredentials;

  struct ScramCredentialDeletion {
    std::string name;
    int8_t mechanism = 0;
  };
  struct ScramCredentialUpsertion {
    std::string name;
    int8_t mechanism = 0;
    int32_t iterations = 0;
    std::string salt;
    std::string salted_password;
  };

  std::vector<ScramCredentialDeletion> deletions;
  std::vector<ScramCredentialUpsertion> upsertions;
};

struct AlterUserScramCredentialsResponse {
  static constexpr ApiKey kKey = ApiKey::kAlterUserScramCredentials;

  struct AlterUserScramCredentialsResult {
    std::string user;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };

  int32_t throttle_time_ms = 0;
  std::vector<AlterUserScramCredentialsResult> results;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_SASL_H_
