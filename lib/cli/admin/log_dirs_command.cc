// `quorate log-dirs` is the counterpart of kafka-log-dirs.sh. It shows the brokers' disk usage by partition.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/commands.h"
#include "cli/common/connection.h"
#include "cli/common/context.h"
#include "cli/common/output.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

struct LogDirsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  bool describe = false;
  std::string topics, brokers;
};

// Parses --broker-list. Returns nullopt if `text` is empty, which selects all brokers.
absl::StatusOr<std::optional<std::vector<NodeId>>> Brokers(const std::string& text) {
  if (text.empty()) return std::optional<std::vector<NodeId>>();
  std::vector<NodeId> ids;
  for (const absl::string_view part : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
    int32_t id = 0;
    if (!absl::SimpleAtoi(part, &id) || id < 0) {
      return Bad(absl::StrCat("--broker-list: '", part, "' isn't a broker's id"));
    }
    ids.emplace_back(id);
  }
  return std::optional<std::vector<NodeId>>(std::move(ids));
}

// Uses the format of Kafka's tool, and adds the disk's total and usable bytes.
Json DirectoryAsJson(const LogDirDescription& directory, const std::vector<std::string>& topics) {
  Json partitions = Json::array();
  for (const ReplicaOnDisk& replica : directory.replicas) {
    if (!topics.empty() && std::find(topics.begin(), topics.end(), replica.topic) == topics.end()) continue;
    partitions.push_back(Json{{"partition", absl::StrCat(replica.topic, "-", replica.partition)},
                              {"size", replica.bytes},
                              {"offsetLag", replica.offset_lag},
                              {"isFuture", replica.is_future}});
  }
  Json json{{"logDir", directory.path},
            {"error", directory.status.ok() ? Json(nullptr) : Json(std::string(directory.status.message()))},
            {"partitions", std::move(partitions)}};
  if (directory.total_bytes >= 0) json["totalBytes"] = directory.total_bytes;
  if (directory.usable_bytes >= 0) json["usableBytes"] = directory.usable_bytes;
  return json;
}

int RunLogDirs(const LogDirsArgs& args, const Context& context) {
  if (!args.describe) return Fail(context, "--describe is missing", "See quorate log-dirs --help");
  if (!args.connection.bootstrap_controller.empty()) {
    return Fail(context, "controllers store no topic data: connect to a broker with --bootstrap-server HOST:PORT");
  }
  const auto brokers = Brokers(args.brokers);
  if (!brokers.ok()) return Fail(context, brokers.status());
  const auto client = Connect(context, args.connection);
  if (!client.ok()) return Fail(context, client.status());
  const bool human = args.format == OutputFormat::kHuman;
  if (human) *context.out << "Querying brokers for log directories information" << std::endl;
  const absl::StatusOr<std::vector<BrokerLogDirs>> responses = (*client)->DescribeLogDirs(*brokers);
  if (!responses.ok()) return Fail(context, OfRead(responses.status()));

  const std::vector<std::string> topics = absl::StrSplit(args.topics, ',', absl::SkipWhitespace());
  int exit_code = kExitOk;
  std::vector<int32_t> responded;
  Json list = Json::array();
  for (const BrokerLogDirs& broker : *responses) {
    if (!broker.status.ok()) {
      exit_code = Fail(context, absl::StrCat("broker ", broker.broker.value(), ": ", broker.status.message()));
      continue;
    }
    responded.push_back(broker.broker.value());
    Json directories = Json::array();
    for (const LogDirDescription& directory : broker.directories) {
      directories.push_back(DirectoryAsJson(directory, topics));
    }
    list.push_back(Json{{"broker", broker.broker.value()}, {"logDirs", std::move(directories)}});
  }
  if (human) {
    *context.out << "Received log directory information from brokers " << absl::StrJoin(responded, ",") << '\n';
  }
  *context.out << JsonText(Json{{"version", 1}, {"brokers", std::move(list)}}, human ? -1 : 2) << '\n';
  return exit_code;
}

}  // namespace

void AddLogDirsCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand("log-dirs", "Show the brokers' disk usage (kafka-log-dirs.sh)");
  command->footer("Unlike Kafka's tool, the command also prints each disk's size.");
  auto args = std::make_shared<LogDirsArgs>();
  AddConnectionOptions(command, &args->connection);
  // Only brokers have log directories. So --bootstrap-controller is hidden from --help. It is still parsed, so that
  // RunLogDirs can refuse it with an explanation.
  command->get_option("--bootstrap-controller")->group("");
  AddOutputOption(command, &args->format);
  command->add_flag("--describe", args->describe, "Show the directories with their partitions");
  command->add_option("--topic-list", args->topics, "Only partitions of these topics")->type_name("TOPIC,...");
  command->add_option("--broker-list", args->brokers, "Only these brokers")->type_name("ID,...");
  command->callback([args, context] { context->exit_code = RunLogDirs(*args, *context); });
}

}  // namespace quorate::cli
