// How a command reaches the cluster: --bootstrap-server or --bootstrap-controller, --command-config, --timeout-ms.
#ifndef QUORATE_CLI_COMMON_CONNECTION_H_
#define QUORATE_CLI_COMMON_CONNECTION_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cli/common/context.h"
#include "quorate/types.h"

namespace CLI {
class App;
}  // namespace CLI

namespace quorate::cli {

struct ConnectionArgs {
  std::string bootstrap_server;
  std::string bootstrap_controller;
  std::string command_config;
  std::vector<std::string> more_configs;  // of commands that take --command-config several times
  int64_t timeout_ms = 15'000;
  bool timeout_given = false;
  bool use_grpc = false;
};

// Controllers answer everything that brokers do, so both options mean "ask this node"; they are kept apart, as
// Kafka has them, because a Kafka client can't be pointed at a controller's port.
void AddConnectionOptions(CLI::App* command, ConnectionArgs* args);

// The same with the short options of kafka-cluster.sh: -b, -C and -c.
void AddConnectionOptionsWithShortNames(CLI::App* command, ConnectionArgs* args);

// The same for a command that needs brokers. It has no --bootstrap-controller.
void AddBrokerOptions(CLI::App* command, ConnectionArgs* args);

// Adds --timeout, which is the name that some of Kafka's tools have for --timeout-ms.
void AddKafkaTimeoutOption(CLI::App* command, ConnectionArgs* args, const std::string& description);

// Reads --command-config and the timeout, for a command that has its addresses from elsewhere.
absl::StatusOr<AdminClientOptions> ResolveClient(const Context& context, const ConnectionArgs& given);
// Checks the arguments and reads --command-config: whom to ask, as whom, and for how long.
absl::StatusOr<AdminClientOptions> ResolveConnection(const Context& context, const ConnectionArgs& args);
// The same, and makes the client. Nothing is sent yet.
absl::StatusOr<std::unique_ptr<AdminClient>> Connect(const Context& context, const ConnectionArgs& args);
// A controller's port routes no request to an instance, but it is often the only fixed one. The instances that it names
// therefore follow the given servers.
absl::StatusOr<std::unique_ptr<AdminClient>> ConnectToInstances(const Context& context, const ConnectionArgs& args);

// `stale`, of an answer: says that it may be old.
void WarnIfStale(const Context& context, bool stale);
// The same after a call whose result has no `stale`. It asks the node, and ignores a failure.
void WarnIfNodeIsStale(const Context& context, AdminClient& admin);
// A command must not skip a change because of a stale response. StaleError is the error for such a command, and
// RequireCurrentNode returns that error if the node's metadata may be stale.
absl::Status StaleError();
absl::Status RequireCurrentNode(AdminClient& admin);

// The cluster id as the operator typed it. It queries the servers only for an id that was derived from a text, and
// returns the id itself if none responds.
std::string ClusterText(const std::vector<Endpoint>& servers, const ClientSecurity& security, const ClusterId& id);

// "host:port,PLAINTEXT://[::1]:9092". The error names the entry that is wrong and what is expected.
absl::StatusOr<std::vector<Endpoint>> ParseEndpointList(const std::string& text, const std::string& option);
absl::StatusOr<Endpoint> ParseEndpoint(absl::string_view text, const std::string& option);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_CONNECTION_H_
