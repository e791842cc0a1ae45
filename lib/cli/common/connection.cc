#include "cli/common/connection.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/common/checks.h"
#include "cli/common/client_properties.h"
#include "cli/common/context.h"
#include "quorate/cluster_name.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

constexpr int64_t kTimeoutMsMax = 24 * 3600 * int64_t{1000};

// Applies the time limit of a Kafka client's configuration, and adds all its properties to `all`.
absl::Status ApplyCommandConfig(const Context& context, const std::string& path, ConnectionArgs* args,
                                std::map<std::string, std::string>* all) {
  absl::StatusOr<std::vector<ClientProperty>> properties = ReadClientProperties(context.files, path);
  if (!properties.ok()) return properties.status();
  for (const auto& [key, value, where] : *properties) {
    (*all)[key] = value;
    if (key == "default.api.timeout.ms") {
      int64_t millis = 0;
      if (!absl::SimpleAtoi(value, &millis) || millis < 1 || millis > kTimeoutMsMax) {
        return Bad(absl::StrCat(where, ": ", key, " is '", value, "'; a number of milliseconds from 1 to ",
                                kTimeoutMsMax, " is allowed"));
      }
      if (!args->timeout_given) args->timeout_ms = millis;
    }
  }
  return absl::OkStatus();
}

// Kafka's clients ignore a listener's name before an address, which people copy from `listeners`.
absl::string_view WithoutListenerName(absl::string_view address) {
  const size_t end = address.find("://");
  if (end == absl::string_view::npos) return address;
  const bool is_name = std::all_of(address.begin(), address.begin() + end,
                                   [](char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-' || c == '.'; });
  return is_name ? address.substr(end + 3) : address;
}

void AddTimeoutOptionTo(CLI::App* command, ConnectionArgs* args, const std::string& name,
                        const std::string& description, int64_t millis_max) {
  command
      ->add_option_function<int64_t>(
          name,
          [args](const int64_t& millis) {
            args->timeout_ms = millis;
            args->timeout_given = true;
          },
          description)
      ->type_name("MS")
      ->transform(WholeNumber(1, millis_max));
}

void AddConnectionOptionsTo(CLI::App* command, ConnectionArgs* args, bool has_short_names) {
  const auto names = [has_short_names](const char* short_name, const char* name) {
    return has_short_names ? absl::StrCat(short_name, ",", name) : std::string(name);
  };
  command
      ->add_option(names("-b", "--bootstrap-server"), args->bootstrap_server,
                   "Nodes to ask, tried in turn; a prefix like PLAINTEXT:// is ignored")
      ->type_name("HOST:PORT,...");
  command
      ->add_option(names("-C", "--bootstrap-controller"), args->bootstrap_controller,
                   "Controllers to ask, tried in turn")
      ->type_name("HOST:PORT,...");
  command
      ->add_option(names("-c", "--command-config"), args->command_config,
                   "A Kafka client's properties: security.protocol, ssl.*, sasl.*, default.api.timeout.ms")
      ->type_name("FILE");
  AddTimeoutOptionTo(command, args, "--timeout-ms", "How long to retry each request [15000]", kTimeoutMsMax);
}

}  // namespace

void AddConnectionOptions(CLI::App* command, ConnectionArgs* args) {
  AddConnectionOptionsTo(command, args, /*has_short_names=*/false);
}

void AddConnectionOptionsWithShortNames(CLI::App* command, ConnectionArgs* args) {
  AddConnectionOptionsTo(command, args, /*has_short_names=*/true);
}

void AddBrokerOptions(CLI::App* command, ConnectionArgs* args) {
  AddConnectionOptions(command, args);
  command->remove_option(command->get_option("--bootstrap-controller"));
  command->get_option("--bootstrap-server")->required();
  const std::string description = command->get_option("--command-config")->get_description();
  command->remove_option(command->get_option("--command-config"));
  command->add_option("--command-config", args->more_configs, description)->type_name("FILE")->allow_extra_args(false);
}

void AddKafkaTimeoutOption(CLI::App* command, ConnectionArgs* args, const std::string& description) {
  AddTimeoutOptionTo(command, args, "--timeout", description, INT32_MAX);
}

absl::StatusOr<Endpoint> ParseEndpoint(absl::string_view text, const std::string& option) {
  const auto wrong = [&](absl::string_view why) {
    return Bad(absl::StrCat(option, ": '", text, "' ", why, "; write HOST:PORT, such as localhost:9092 or [::1]:9092"));
  };
  const size_t colon = text.rfind(':');
  if (colon == absl::string_view::npos || text.back() == ']') return wrong("has no port");
  absl::string_view host = text.substr(0, colon);
  int port = 0;
  if (!absl::SimpleAtoi(text.substr(colon + 1), &port) || port < 1 || port > 65535) {
    return wrong("has a port that isn't a number from 1 to 65535");
  }
  if (absl::ConsumePrefix(&host, "[")) {
    if (!absl::ConsumeSuffix(&host, "]")) return wrong("has a '[' without its ']'");
  } else if (host.find(':') != absl::string_view::npos) {
    return wrong("has an IPv6 address without brackets, or more than one ':'");
  }
  if (host.empty()) return wrong("has no host");
  if (host.size() > limits::kHostNameBytesMax) return wrong("has a host name of more than 255 bytes");
  return Endpoint{"", std::string(host), static_cast<uint16_t>(port)};
}

absl::StatusOr<std::vector<Endpoint>> ParseEndpointList(const std::string& text, const std::string& option) {
  std::vector<Endpoint> endpoints;
  for (absl::string_view part : absl::StrSplit(text, ',')) {
    part = absl::StripAsciiWhitespace(part);
    if (part.empty()) continue;
    absl::StatusOr<Endpoint> endpoint = ParseEndpoint(WithoutListenerName(part), option);
    if (!endpoint.ok()) return endpoint.status();
    endpoints.push_back(*std::move(endpoint));
  }
  if (endpoints.empty()) return Bad(absl::StrCat(option, " is empty; write HOST:PORT, such as localhost:9092"));
  return endpoints;
}

absl::StatusOr<AdminClientOptions> ResolveClient(const Context& context, const ConnectionArgs& given) {
  ConnectionArgs args = given;
  if (!args.command_config.empty()) args.more_configs.push_back(args.command_config);
  std::map<std::string, std::string> properties;
  for (const std::string& path : args.more_configs) {
    if (absl::Status applied = ApplyCommandConfig(context, path, &args, &properties); !applied.ok()) return applied;
  }
  absl::StatusOr<ClientSecurity> security = ParseClientSecurity(properties);
  if (!security.ok())
    return Bad(absl::StrCat(absl::StrJoin(args.more_configs, ", "), ": ", security.status().message()));
  AdminClientOptions options;
  options.timeout = absl::Milliseconds(args.timeout_ms);
  options.security = *std::move(security);
  options.use_grpc = args.use_grpc;
  return options;
}

absl::StatusOr<AdminClientOptions> ResolveConnection(const Context& context, const ConnectionArgs& args) {
  if (args.bootstrap_server.empty() && args.bootstrap_controller.empty()) {
    return Bad("say whom to ask: --bootstrap-server HOST:PORT (a broker) or --bootstrap-controller HOST:PORT");
  }
  if (!args.bootstrap_server.empty() && !args.bootstrap_controller.empty()) {
    return Bad("--bootstrap-server and --bootstrap-controller exclude each other; give one of them");
  }
  absl::StatusOr<AdminClientOptions> options = ResolveClient(context, args);
  if (!options.ok()) return options;
  const bool broker = !args.bootstrap_server.empty();
  absl::StatusOr<std::vector<Endpoint>> servers =
      broker ? ParseEndpointList(args.bootstrap_server, "--bootstrap-server")
             : ParseEndpointList(args.bootstrap_controller, "--bootstrap-controller");
  if (!servers.ok()) return servers.status();
  options->servers = *std::move(servers);
  return options;
}

absl::StatusOr<std::unique_ptr<AdminClient>> Connect(const Context& context, const ConnectionArgs& args) {
  absl::StatusOr<AdminClientOptions> options = ResolveConnection(context, args);
  if (!options.ok()) return options.status();
  return context.make_admin(*std::move(options));
}

std::string ClusterText(const std::vector<Endpoint>& servers, const ClientSecurity& security, const ClusterId& id) {
  constexpr absl::Duration kTimeout = absl::Seconds(2);  // short, because the name is only for display
  if (!IsMadeFromText(id)) return id.ToString();
  const absl::StatusOr<std::unique_ptr<AdminClient>> admin =
      AdminClient::Create({.servers = servers, .timeout = kTimeout, .security = security});
  const absl::StatusOr<std::string> name = admin.ok() ? (*admin)->ClusterName() : admin.status();
  const absl::StatusOr<ClusterId> named = name.ok() ? ParseClusterId(*name) : name.status();
  return named.ok() && *named == id ? *name : id.ToString();
}

absl::StatusOr<std::unique_ptr<AdminClient>> ConnectToInstances(const Context& context, const ConnectionArgs& args) {
  absl::StatusOr<AdminClientOptions> options = ResolveConnection(context, args);
  if (!options.ok()) return options.status();
  const absl::StatusOr<std::unique_ptr<AdminClient>> given =
      context.make_admin({.servers = options->servers, .timeout = options->timeout, .security = options->security});
  if (!given.ok()) return given.status();
  const absl::StatusOr<ClusterDescription> cluster = (*given)->DescribeCluster();
  if (!cluster.ok()) return OfRead(cluster.status());
  for (const BrokerDescription& instance : cluster->brokers) {
    if (!instance.fenced && !instance.endpoints.empty()) options->servers.push_back(instance.endpoints.front());
  }
  return context.make_admin(*std::move(options));
}

void WarnIfStale(const Context& context, bool stale) {
  if (!stale) return;
  Warn(context,
       "the node that answered can't reach a majority of the controllers: this is what it knew when it last could");
}

void WarnIfNodeIsStale(const Context& context, AdminClient& admin) {
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  WarnIfStale(context, cluster.ok() && cluster->stale);
}

absl::Status StaleError() {
  return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                   "the node can't reach a majority of the controllers, so its metadata may be outdated");
}

absl::Status RequireCurrentNode(AdminClient& admin) {
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  return cluster.ok() && cluster->stale ? StaleError() : absl::OkStatus();
}

}  // namespace quorate::cli
