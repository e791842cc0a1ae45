// Handles the options that tell a command how to reach the cluster: --bootstrap-server, --bootstrap-controller,
// --command-config and --timeout-ms.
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
  std::vector<std::string> more_configs;  // the --command-config files, if the command allows several
  int64_t timeout_ms = 15'000;
  bool timeout_given = false;
};

// Adds the connection options to `command`. --bootstrap-server and --bootstrap-controller have the same effect: each
// names the nodes to send requests to. Both exist to match Kafka's tools, which need a separate option for controllers.
void AddConnectionOptions(CLI::App* command, ConnectionArgs* args);

// Adds the connection options to a command that needs brokers, and leaves out --bootstrap-controller.
void AddBrokerOptions(CLI::App* command, ConnectionArgs* args);

// Checks the arguments and reads --command-config. Returns the servers, the security settings and the timeout.
absl::StatusOr<AdminClientOptions> ResolveConnection(const Context& context, const ConnectionArgs& args);
// Creates a client with the options from ResolveConnection. Sends no request.
absl::StatusOr<std::unique_ptr<AdminClient>> Connect(const Context& context, const ConnectionArgs& args);

// A node marks its response as `stale` if it can't reach a majority of the controllers. If `stale` is true, this
// function warns the user that the response may be out of date.
void WarnIfStale(const Context& context, bool stale);
// Prints the same warning for a response that has no `stale` field. The function gets the field from an extra
// DescribeCluster call, and prints nothing if that call fails.
void WarnIfNodeIsStale(const Context& context, AdminClient& admin);
// A command must not base a change on a stale response, and fails with StaleError instead. For example, a stale
// response may still list a deleted ACL, and `acls --add` would then wrongly skip that ACL.
absl::Status StaleError();
// Returns StaleError if the node reports that its metadata may be stale.
absl::Status RequireCurrentNode(AdminClient& admin);

// Formats a cluster id for display. If the id was derived from a cluster name, the function asks `servers` for that
// name and returns it. For any other id, or if no server responds, the function returns the id itself.
std::string ClusterText(const std::vector<Endpoint>& servers, const ClientSecurity& security, const ClusterId& id);

// Parses a list such as "host:9092,PLAINTEXT://[::1]:9092". An error names the invalid entry and the expected format.
absl::StatusOr<std::vector<Endpoint>> ParseEndpointList(const std::string& text, const std::string& option);
absl::StatusOr<Endpoint> ParseEndpoint(absl::string_view text, const std::string& option);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_CONNECTION_H_
