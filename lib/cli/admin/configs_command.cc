// quorate configs: kafka-configs.sh. Shows and changes the settings of topics and brokers.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/admin/configs_text.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/output.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::cli {
namespace {

struct ConfigsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  bool describe = false, alter = false, all = false;
  // --entity-type and --entity-name, or their short forms.
  std::optional<ConfigResource::Type> type;
  std::optional<std::string> name, topic, broker;
  bool entity_default = false, broker_defaults = false;
  std::string add, add_file, remove;
};

int FailConfigs(const Context& context, const absl::Status& status) {
  const std::string remedy = RemedyFor(status);
  *context.err << "Error while executing config command : " << ShownText(Sentence(status.message()));
  if (!remedy.empty()) *context.err << ' ' << Sentence(remedy);
  *context.err << '\n';
  return kExitFailure;
}

// Describes a conflict between the arguments; empty if there is none.
std::string Misuse(const ConfigsArgs& args) {
  if (args.describe == args.alter) return "Command must include exactly one action: --describe or --alter";
  const int types = (args.type ? 1 : 0) + (args.topic ? 1 : 0) + (args.broker ? 1 : 0) + (args.broker_defaults ? 1 : 0);
  if (types == 0) return "say whose settings are meant: --topic NAME, --broker ID or --broker-defaults";
  if (types > 1) return "--entity-type, --topic, --broker and --broker-defaults exclude each other";
  if (!args.type && (args.name || args.entity_default)) {
    return "--entity-name and --entity-default go with --entity-type only";
  }
  if (args.name && args.entity_default) return "--entity-name and --entity-default exclude each other";
  if (args.entity_default && args.type == ConfigResource::Type::kTopic) {
    return "topics have no settings that all share; those of --broker-defaults are for topics without their own, too";
  }
  const bool changes = !args.add.empty() || !args.add_file.empty() || !args.remove.empty();
  if (args.describe && changes) return "--add-config, --add-config-file and --delete-config go with --alter only";
  if (args.alter && !changes) return "with --alter, say what: --add-config, --add-config-file or --delete-config";
  if (args.alter && args.all) return "--all goes with --describe only";
  if (!args.add.empty() && !args.add_file.empty()) return "--add-config and --add-config-file exclude each other";
  if (args.alter && args.type && !args.name && !args.entity_default) {
    return "with --alter, say whose: --entity-name NAME or --entity-default";
  }
  return "";
}

// nullopt: all of the type.
std::optional<ConfigResource> ResourceOf(const ConfigsArgs& args) {
  using Type = ConfigResource::Type;
  if (args.topic) return ConfigResource{Type::kTopic, *args.topic};
  if (args.broker) return ConfigResource{Type::kBroker, *args.broker};
  if (args.broker_defaults || args.entity_default) return ConfigResource{Type::kBroker, ""};
  if (args.name) return ConfigResource{*args.type, *args.name};
  return std::nullopt;
}

absl::StatusOr<std::vector<ConfigResource>> AllOf(ConfigResource::Type type, AdminClient& admin) {
  std::vector<ConfigResource> resources;
  if (type == ConfigResource::Type::kTopic) {
    const absl::StatusOr<TopicList> topics = admin.ListTopics();
    if (!topics.ok()) return topics.status();
    for (const std::string& name : topics->names) resources.push_back({type, name});
    return resources;
  }
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  if (!cluster.ok()) return cluster.status();
  for (const BrokerDescription& broker : cluster->brokers) {
    resources.push_back({type, absl::StrCat(broker.id.value())});
  }
  resources.push_back({type, ""});
  return resources;
}

int Describe(const ConfigsArgs& args, AdminClient& admin, const Context& context) {
  std::vector<ConfigResource> resources;
  if (const std::optional<ConfigResource> one = ResourceOf(args)) {
    resources.push_back(*one);
  } else {
    absl::StatusOr<std::vector<ConfigResource>> all = AllOf(*args.type, admin);
    if (!all.ok()) return FailConfigs(context, OfRead(all.status()));
    resources = *std::move(all);
  }
  absl::StatusOr<std::vector<ResourceDescription>> described = admin.DescribeConfigs(std::move(resources));
  if (!described.ok()) return FailConfigs(context, OfRead(described.status()));
  WarnIfStale(context, std::any_of(described->begin(), described->end(), [](const auto& one) { return one.stale; }));
  std::vector<ResourceDescription> shown;
  std::vector<absl::Status> failures;
  for (ResourceDescription& resource : *described) {
    if (resource.status.ok()) {
      shown.push_back(std::move(resource));
    } else if (KafkaErrorOf(resource.status) != kafka_errors::kUnknownTopicOrPartition) {
      failures.push_back(OfRead(resource.status));
    } else if (ResourceOf(args).has_value()) {
      // Kafka's tool prints this as a result, not an error. With JSON output it must stay out of stdout.
      (args.format == OutputFormat::kJson ? *context.err : *context.out)
          << "The topic '" << ShownText(resource.resource.name) << "' doesn't exist and doesn't have dynamic config.\n";
      if (args.format != OutputFormat::kJson) return kExitOk;
    }  // else: deleted between being listed and being described
  }
  if (!shown.empty() || failures.empty()) PrintConfigs(*context.out, args.format, shown, args.all);
  for (const absl::Status& failure : failures) FailConfigs(context, failure);
  return failures.empty() ? kExitOk : kExitFailure;
}

absl::StatusOr<std::vector<ConfigChange>> Changes(const ConfigsArgs& args, const Context& context) {
  std::vector<ConfigChange> changes;
  if (!args.add.empty()) {
    absl::StatusOr<std::vector<ConfigChange>> added = ParseAddedConfigs(args.add);
    if (!added.ok()) return added.status();
    changes = *std::move(added);
  } else if (!args.add_file.empty()) {
    const absl::StatusOr<std::string> text = ReadFile(context.files, args.add_file);
    if (!text.ok()) return text.status();
    absl::StatusOr<std::vector<ConfigChange>> added = ParseConfigFile(*text, args.add_file);
    if (!added.ok()) return added.status();
    changes = *std::move(added);
  }
  for (ConfigChange& change : ParseDeletedConfigs(args.remove)) changes.push_back(std::move(change));
  return changes;
}

int Alter(const ConfigsArgs& args, AdminClient& admin, const Context& context) {
  const ConfigResource resource = *ResourceOf(args);
  absl::StatusOr<std::vector<ConfigChange>> changes = Changes(args, context);
  if (!changes.ok()) return FailConfigs(context, changes.status());
  const auto results = admin.AlterConfigs({{resource, *std::move(changes)}}, false);
  if (!results.ok()) return FailConfigs(context, results.status());
  if (results->size() != 1) return Fail(context, "The cluster's answer doesn't match the question");
  if (!results->front().status.ok()) return FailConfigs(context, results->front().status);
  const std::string shown = ShownResource(resource);
  if (args.format == OutputFormat::kJson) {
    *context.out << "{}\n";
  } else if (shown.empty()) {
    *context.out << "Completed updating default config for brokers in the cluster.\n";
  } else {
    *context.out << "Completed updating config for " << shown << ".\n";
  }
  return kExitOk;
}

int RunConfigs(const ConfigsArgs& args, const Context& context) {
  if (std::string misuse = Misuse(args); !misuse.empty()) return Fail(context, misuse, "See quorate configs --help");
  auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  return args.describe ? Describe(args, **admin, context) : Alter(args, **admin, context);
}

void AddEntityOptions(CLI::App* command, ConfigsArgs* args) {
  command->add_option("--topic", args->topic, "Whose settings: a topic's")->type_name("NAME");
  command->add_option("--broker", args->broker, "One broker's")->type_name("ID");
  command->add_flag("--broker-defaults", args->broker_defaults,
                    "What all brokers go by that have no setting of their own");
  AddChoice<std::optional<ConfigResource::Type>>(
      command, "--entity-type", &args->type,
      {{"topics", ConfigResource::Type::kTopic}, {"brokers", ConfigResource::Type::kBroker}},
      "The same in two words: topics or brokers")
      ->type_name("TYPE");
  command->add_option("--entity-name", args->name, "And which; with --describe, all when it isn't given")
      ->type_name("NAME");
  command->add_flag("--entity-default", args->entity_default, "Or --broker-defaults");
}

}  // namespace

void AddConfigsCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("configs", "Show and change settings of topics and brokers (kafka-configs.sh)");
  auto args = std::make_shared<ConfigsArgs>();
  AddConnectionOptions(command, &args->connection);
  AddOutputOption(command, &args->format);
  command->add_flag("--describe", args->describe, "Show what was set");
  command->add_flag("--all", args->all, "With --describe: also defaults, and what the broker's file says");
  command->add_flag("--alter", args->alter, "Change settings");
  AddEntityOptions(command, args.get());
  command->add_option("--add-config", args->add, "With --alter: what is to be set; [a,b] for a value with commas")
      ->type_name("KEY=VALUE,...");
  command->add_option("--add-config-file", args->add_file, "The same from a file, a line for each")->type_name("FILE");
  command->add_option("--delete-config", args->remove, "With --alter: what shall have its default again")
      ->type_name("KEY,...");
  command->callback([args, context] { context->exit_code = RunConfigs(*args, *context); });
}

}  // namespace quorate::cli
