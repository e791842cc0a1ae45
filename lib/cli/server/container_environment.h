// Configures a node through environment variables, as the container images of Apache Kafka and of Bitnami do.
// KAFKA_NODE_ID and KAFKA_CFG_NODE_ID both set node.id. In a variable's name, "_" stands for '.', "__" for '_', and
// "___" for '-'.
//
// The functions keep no state.
#ifndef QUORATE_CLI_SERVER_CONTAINER_ENVIRONMENT_H_
#define QUORATE_CLI_SERVER_CONTAINER_ENVIRONMENT_H_

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/file_system.h"
#include "quorate/log_sink.h"
#include "quorate/node_options.h"
#include "quorate/scram.h"
#include "quorate/security.h"

namespace quorate::cli {

using Environment = std::map<std::string, std::string>;
Environment ProcessEnvironment();

// Replaces each variable such as KAFKA_CLIENT_PASSWORDS_FILE with the variable KAFKA_CLIENT_PASSWORDS, whose value is
// the file's content without final line ends.
absl::Status ReadFileVariables(FileSystem* files, Environment* environment);

struct KafkaVariables {
  // The names of the variables that set a configuration key. Variables with JVM options aren't listed, and neither are
  // the variables that Kubernetes defines for its services.
  std::vector<std::string> names = {};
  std::map<std::string, std::string> properties = {};
  std::string cluster_id = {};           // empty if not given
  std::string initial_controllers = {};  // in the syntax of `quorate storage format --initial-controllers`
  std::string topics = {};               // KAFKA_CREATE_TOPICS (start_topics.h)
  std::string topics_separator = ",";    // each of its characters separates two entries
  std::optional<LogLevel> log_level = {};
  bool is_for_bitnami = false;             // the listeners are set in Bitnami's spelling
  std::vector<std::string> warnings = {};  // of variables without effect
};
KafkaVariables ReadKafkaVariables(const Environment& written);

// Adds the container image's defaults for a node that names no configuration file. If process.roles isn't set, the
// defaults configure a single-node cluster. Fails if that node lacks a controller listener, and none can be added.
// Outside the image no container shields the ports, so the node listens only where it is advertised, by default on
// loopback. log.dirs has no default here: in the image, ContainerMounts chooses it.
absl::Status AddImageDefaults(std::map<std::string, std::string>* properties, bool is_in_image = true);
// Fails if the variables are written for ZooKeeper, and lists those that make a single node of them. `properties` has
// the keys from all sources.
absl::Status RefuseZooKeeperVariables(const KafkaVariables& variables, std::map<std::string, std::string> properties,
                                      bool is_in_image);

// If CLUSTER_ID isn't set, the container image formats a new directory with this cluster id.
inline constexpr char kImageClusterId[] = "5L6g3nShT-eMCtK--X86sw";

// ---- Image security -------------------------------------------------------------------------------------------------
//
// The container images have some security variables that aren't Kafka configuration keys. In Apache's and Confluent's
// images, these variables name files in /etc/kafka/secrets. In Bitnami's image, they list users and passwords.
// Bitnami's image also keeps its key stores at fixed paths.

// Bitnami's KAFKA_CLIENT_USERS, KAFKA_INTER_BROKER_USER and KAFKA_CONTROLLER_USER, with their passwords.
struct ImageUsers {
  std::vector<SaslOptions> clients = {};
  std::vector<SaslOptions> broker = {};  // at most one
  std::vector<SaslOptions> controller = {};
};

// Replaces the images' security variables in `properties` with the equivalent Kafka configuration keys. A Kafka key
// that is already set keeps its value. Returns the users that the variables define.
absl::StatusOr<ImageUsers> TranslateImageSecurity(FileSystem* files, std::map<std::string, std::string>* properties);

// Bitnami's image requires client certificates on SSL listeners by default. Adds that default, and the image's trust
// store, to the properties of a node that names no configuration file.
void AddBitnamiDefaults(FileSystem* files, std::map<std::string, std::string>* properties);

// Adds `users` to the accounts that the SASL listeners accept. Also sets the credentials with which this node logs in
// to other nodes. Accounts and credentials from the JAAS configuration take precedence.
void AddImageUsers(const ImageUsers& users, NodeOptions* options);
// Returns the SCRAM credentials to be stored when a new directory is formatted. A controller must store the client and
// inter-broker users too, because a new cluster reads its initial users from a controller's directory. A node's user
// gets credentials only if it logs in with SCRAM. Call AddImageUsers on `options` first.
absl::StatusOr<std::vector<ScramUser>> ScramUsersOf(const ImageUsers& users, const NodeOptions& options,
                                                    Random* random);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_CONTAINER_ENVIRONMENT_H_
