// File: cli/server/image_security.h
//
// The security variables of container images that don't stand for a key of their own name. Apache's and Confluent's
// images name files in /etc/kafka/secrets. Bitnami's lists users and passwords, and has its stores at fixed paths.
#ifndef QUORATE_CLI_SERVER_IMAGE_SECURITY_H_
#define QUORATE_CLI_SERVER_IMAGE_SECURITY_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/file_system.h"
#include "quorate/node_options.h"
#include "quorate/scram.h"
#include "quorate/security.h"

namespace quorate::cli {

// Bitnami's KAFKA_CLIENT_USERS, KAFKA_INTER_BROKER_USER and KAFKA_CONTROLLER_USER, with their passwords.
struct ImageUsers {
  std::vector<SaslOptions> clients = {};
  std::vector<SaslOptions> broker = {};  // at most one
  std::vector<SaslOptions> controller = {};
};

// Replaces the security variables in `properties` with Kafka's keys, and returns the users. A key that is already set
// keeps its value.
absl::StatusOr<ImageUsers> TranslateImageSecurity(FileSystem* files, std::map<std::string, std::string>* properties);

// Gives the SASL listeners the accounts and logins that their JAAS lacks.
void AddImageUsers(const ImageUsers& users, NodeOptions* options);
// The credentials with which a new directory is formatted. A controller needs them for the brokers' listeners too.
absl::StatusOr<std::vector<ScramUser>> ScramUsersOf(const ImageUsers& users, Random* random);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_IMAGE_SECURITY_H_
