// File: wire/messages/scram_credentials.h
//
// Users and their salted passwords (KIP-554).
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_SCRAM_CREDENTIALS_H_
#define QUORATE_WIRE_MESSAGES_SCRAM_CREDENTIALS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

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

#endif  // QUORATE_WIRE_MESSAGES_SCRAM_CREDENTIALS_H_
