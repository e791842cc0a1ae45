#include "node/test_cluster/test_properties.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "config/option_fields.h"
#include "config/properties_reader.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

// The parser needs these keys.
constexpr absl::string_view kPlaceholderNode =
    "process.roles=broker,controller\nlisteners=PLAINTEXT://localhost:1,CONTROLLER://localhost:2\n"
    "controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=localhost:2\nlog.dirs=/data\n";

bool IsClustersOwnKey(absl::string_view key) {
  constexpr absl::string_view kBeginnings[] = {"node.id",
                                               "broker.id",
                                               "process.roles",
                                               "listener",
                                               "advertised.listeners",
                                               "inter.broker.listener.name",
                                               "controller.listener.names",
                                               "controller.quorum.voters",
                                               "controller.quorum.bootstrap.servers",
                                               "log.dirs",
                                               "metadata.log.dir",
                                               "quorate.http.listener",
                                               "security.",
                                               "ssl.",
                                               "sasl.",
                                               "authorizer.",
                                               "super.users",
                                               "allow.everyone."};
  return key == "log.dir" ||
         std::ranges::any_of(kBeginnings, [&](absl::string_view each) { return absl::StartsWith(key, each); });
}

}  // namespace

absl::Status ApplyTestProperties(const std::vector<std::pair<std::string, std::string>>& properties,
                                 NodeOptions* options, std::vector<std::string>* warnings) {
  if (properties.empty()) return absl::OkStatus();
  config::Values values = config::FileValues(*options);
  values["node.id"] = "1";
  for (const auto& [key, value] : properties) {
    if (IsClustersOwnKey(key)) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       absl::StrCat(config::Shown(key),
                                    " can't be overridden: this cluster chooses its nodes' ids, "
                                    "listeners, directories and security itself"));
    }
    values[key] = value;
  }
  absl::StatusOr<NodeOptions> parsed =
      ParseServerProperties(kPlaceholderNode, "the configuration", {values.begin(), values.end()}, warnings);
  if (!parsed.ok()) return parsed.status();
  *options = *std::move(parsed);
  std::erase_if(options->properties, [](const auto& property) { return IsClustersOwnKey(property.first); });
  options->listeners.clear();
  options->bootstrap_servers.clear();
  options->security = {};
  return absl::OkStatus();
}

}  // namespace quorate::node
