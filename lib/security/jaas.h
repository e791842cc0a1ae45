// File: security/jaas.h
//
// Parses Java's login configuration (JAAS). The input is a value of sasl.jaas.config, or a file of named sections:
//
//   KafkaServer {
//     org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="p" user_a="p";
//   };
//
// An error message gives the line number and the expected token. It never quotes the input, which may hold passwords.
// The functions keep no state and have no side effects.
#ifndef QUORATE_SECURITY_JAAS_H_
#define QUORATE_SECURITY_JAAS_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorate::security {

struct LoginModule {
  std::string name = {};  // the module's Java class name
  std::map<std::string, std::string> options = {};
};

using JaasSections = std::map<std::string, std::vector<LoginModule>>;

// Parses a value of sasl.jaas.config, which must have exactly one module.
absl::StatusOr<LoginModule> ParseJaasValue(absl::string_view text);
absl::StatusOr<JaasSections> ParseJaasFile(absl::string_view text);

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_JAAS_H_
