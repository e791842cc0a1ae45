// `quorate broker-api-versions` is the counterpart of kafka-broker-api-versions.sh. It lists each broker's APIs and
// versions. The command queries every broker, so its output also shows which brokers are serving clients.
#include <CLI/CLI.hpp>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/commands.h"
#include "cli/common/connection.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

struct VersionsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
};

// Formats an API's versions, for example "Produce(0): 0 to 13 [usable: 13]"
std::string RangeText(const ApiVersionRange& api) {
  const std::string name = absl::StrCat(api.name.empty() ? "UNKNOWN" : api.name, "(", api.key, "): ");
  if (api.newest < api.oldest) return absl::StrCat(name, "UNSUPPORTED");
  const std::string range =
      api.newest == api.oldest ? absl::StrCat(api.newest) : absl::StrCat(api.oldest, " to ", api.newest);
  if (api.name.empty()) return absl::StrCat(name, range);
  return absl::StrCat(name, range, api.usable < 0 ? " [unusable]" : absl::StrCat(" [usable: ", api.usable, "]"));
}

Json ToJson(const BrokerVersions& broker) {
  Json json{{"id", broker.id.value()},
            {"host", broker.endpoint.host},
            {"port", broker.endpoint.port},
            {"rack", broker.rack.empty() ? Json(nullptr) : Json(broker.rack)}};
  if (!broker.apis.ok()) {
    json["error"] = broker.apis.status().message();
    return json;
  }
  json["apis"] = Json::array();
  for (const ApiVersionRange& api : *broker.apis) {
    if (api.newest < api.oldest) continue;
    json["apis"].push_back({{"key", api.key},
                            {"name", api.name.empty() ? Json(nullptr) : Json(api.name)},
                            {"minVersion", api.oldest},
                            {"maxVersion", api.newest},
                            {"usableVersion", api.usable < 0 ? Json(nullptr) : Json(api.usable)}});
  }
  return json;
}

int Run(const VersionsArgs& args, const Context& context) {
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  const auto brokers = (*admin)->DescribeBrokerVersions();
  if (!brokers.ok()) return Fail(context, brokers.status());
  Json list = Json::array();
  int exit_code = kExitOk;
  for (const BrokerVersions& broker : *brokers) {
    if (!broker.apis.ok()) exit_code = kExitFailure;
    if (args.format == OutputFormat::kJson) {
      list.push_back(ToJson(broker));
      continue;
    }
    *context.out << ReadableText(broker.endpoint.Address()) << " (id: " << broker.id.value()
                 << " rack: " << (broker.rack.empty() ? "null" : ReadableText(broker.rack)) << " isFenced: false) -> ";
    if (!broker.apis.ok()) {
      *context.out << "ERROR: " << ReadableText(broker.apis.status().message()) << '\n';
      continue;
    }
    const char* separator = "(\n\t";
    for (const ApiVersionRange& api : *broker.apis) *context.out << std::exchange(separator, ",\n\t") << RangeText(api);
    *context.out << "\n)\n";
  }
  if (args.format == OutputFormat::kJson) WriteJson(*context.out, Json{{"brokers", std::move(list)}});
  return exit_code;
}

}  // namespace

void AddBrokerApiVersionsCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand(
      "broker-api-versions", "Show the API versions that each broker supports (kafka-broker-api-versions.sh)");
  command->footer("Unlike Kafka's tool, the command prints UNSUPPORTED only for the APIs that quorate knows.");
  auto args = std::make_shared<VersionsArgs>();
  AddBrokerOptions(command, &args->connection);
  AddOutputOption(command, &args->format);
  command->callback([args, context] { context->exit_code = Run(*args, *context); });
}

}  // namespace quorate::cli
