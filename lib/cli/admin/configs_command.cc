// `quorate configs`, the counterpart of kafka-configs.sh, shows and changes the settings of topics, brokers, groups
// and clients.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/admin/client_configs.h"
#include "cli/admin/configs_text.h"
#include "cli/admin/topics_text.h"
#include "cli/commands.h"
#include "cli/common/connection.h"
#include "cli/common/output.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

struct ConfigsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  bool describe = false, alter = false, all = false;
  // The entity, given either by --entity-type and --entity-name, or by a short form such as --topic.
  std::optional<ConfigResource::Type> type;
  std::optional<std::string> name, topic, broker, broker_logger, group;
  bool entity_default = false, broker_defaults = false;
  std::string add, add_file, remove;
  // The selected users, client ids and IP addresses, in the order of the arguments. Each entry is a pair of entity type
  // and name. An entry without a name selects all entities of its type.
  std::vector<std::pair<std::string, QuotaName>> clients;
};

// The entity options as they were typed. --entity-type may appear twice: once for a user and once for a client id.
struct EntityOptions {
  std::vector<std::string> types, names;
  std::optional<std::string> user, client, ip;
  bool user_defaults = false, client_defaults = false, ip_defaults = false;
};

// Pairs the first --entity-type with the first --entity-name or --entity-default, the second with the second, and so
// on. Returns an error message if the options conflict, or else an empty string.
std::string ResolveEntities(const CLI::App& command, const EntityOptions& typed, ConfigsArgs* args) {
  std::vector<QuotaName> names;
  auto name = typed.names.begin();
  for (const CLI::Option* option : command.parse_order()) {
    if (option->get_name() == "--entity-default") names.push_back(QuotaName::Default());
    if (option->get_name() == "--entity-name" && name != typed.names.end()) names.push_back(QuotaName::Of(*name++));
  }
  if (typed.types.empty() && !names.empty()) return "--entity-name and --entity-default go with --entity-type only";
  if (names.size() > typed.types.size()) return "each --entity-type takes only one --entity-name or --entity-default";
  names.resize(typed.types.size(), QuotaName::Any());
  for (size_t i = 0; i < names.size(); ++i) {
    const std::string type = absl::AsciiStrToLower(typed.types[i]);
    if (type == "users" || type == "clients" || type == "ips") {
      args->clients.emplace_back(type, names[i]);
      continue;
    }
    if (type != "topics" && type != "brokers" && type != "broker-loggers" && type != "groups") {
      return absl::StrCat("--entity-type: '", typed.types[i],
                          "' isn't one of topics, brokers, groups, users, clients, ips, broker-loggers");
    }
    if (args->type) return "select only one entity, or one user together with one client id";
    args->type = type == "topics" ? ConfigResource::Type::kTopic : ConfigResource::Type::kBroker;
    if (type == "broker-loggers") args->type = ConfigResource::Type::kBrokerLogger;
    if (type == "groups") args->type = ConfigResource::Type::kGroup;
    args->entity_default = names[i].kind == QuotaName::Kind::kDefault;
    if (names[i].kind == QuotaName::Kind::kNamed) args->name = names[i].name;
  }
  if (typed.client) args->clients.emplace_back("clients", QuotaName::Of(*typed.client));
  if (typed.user) args->clients.emplace_back("users", QuotaName::Of(*typed.user));
  if (typed.ip) args->clients.emplace_back("ips", QuotaName::Of(*typed.ip));
  if (typed.client_defaults) args->clients.emplace_back("clients", QuotaName::Default());
  if (typed.user_defaults) args->clients.emplace_back("users", QuotaName::Default());
  if (typed.ip_defaults) args->clients.emplace_back("ips", QuotaName::Default());
  const auto& all = args->clients;
  const bool is_pair =
      all.size() == 2 && all[0].first != all[1].first && all[0].first != "ips" && all[1].first != "ips";
  return all.size() < 2 || is_pair ? "" : "select only one entity, or one user together with one client id";
}

int FailConfigs(const Context& context, const absl::Status& status) {
  const std::string remedy = RemedyFor(status);
  *context.err << "Error while executing config command : " << ReadableText(Sentence(status.message()));
  if (!remedy.empty()) *context.err << ' ' << Sentence(remedy);
  *context.err << '\n';
  return kExitFailure;
}

// Returns an error message if the arguments conflict, or else an empty string.
std::string Misuse(const ConfigsArgs& args) {
  if (args.describe == args.alter) return "Command must include exactly one action: --describe or --alter";
  const int types = (args.type ? 1 : 0) + (args.topic ? 1 : 0) + (args.broker ? 1 : 0) + (args.group ? 1 : 0) +
                    (args.broker_defaults ? 1 : 0) + (args.broker_logger ? 1 : 0) + (args.clients.empty() ? 0 : 1);
  if (types == 0) return "select an entity: --topic NAME, --broker ID, --broker-defaults or --user NAME";
  if (types > 1) return "select only one entity, or one user together with one client id";
  if (args.entity_default && args.type == ConfigResource::Type::kTopic) {
    return "topics have no default entity; use --broker-defaults, whose settings apply unless a topic overrides them";
  }
  if (args.entity_default && args.type == ConfigResource::Type::kGroup) {
    return "groups have no default entity; their defaults are in the brokers' files";
  }
  if (args.group && args.group->empty()) return "--group: the value is empty";
  if (args.type == ConfigResource::Type::kBrokerLogger && !args.name) return "broker-loggers requires --entity-name ID";
  // Refuse an empty name. To the cluster, an empty broker id selects the default settings of all brokers.
  if (args.name && args.name->empty()) return "--entity-name: the value is empty";
  const bool changes = !args.add.empty() || !args.add_file.empty() || !args.remove.empty();
  if (args.describe && changes) return "--add-config, --add-config-file and --delete-config go with --alter only";
  if (args.alter && !changes) return "--alter requires --add-config, --add-config-file or --delete-config";
  if (args.alter && args.all) return "--all goes with --describe only";
  if (!args.add.empty() && !args.add_file.empty()) return "--add-config and --add-config-file exclude each other";
  const auto is_unnamed = [](const auto& client) { return client.second.kind == QuotaName::Kind::kAny; };
  if (args.alter &&
      ((args.type && !args.name && !args.entity_default) || std::ranges::any_of(args.clients, is_unnamed))) {
    return "--alter requires --entity-name NAME or --entity-default";
  }
  return "";
}

// Normalizes a broker id such as "01" to "1". Kafka's tool accepts both forms, but the cluster accepts only "1".
ConfigResource BrokerNamed(const std::string& name) {
  int32_t id = 0;
  return {ConfigResource::Type::kBroker, absl::SimpleAtoi(name, &id) ? absl::StrCat(id) : name};
}

// Returns nullopt if the arguments select all resources of the type.
std::optional<ConfigResource> ResourceOf(const ConfigsArgs& args) {
  using Type = ConfigResource::Type;
  if (args.topic) return ConfigResource{Type::kTopic, *args.topic};
  if (args.group) return ConfigResource{Type::kGroup, *args.group};
  if (args.broker) return BrokerNamed(*args.broker);
  if (args.broker_logger || args.type == Type::kBrokerLogger) {
    return ConfigResource{Type::kBrokerLogger, BrokerNamed(args.broker_logger ? *args.broker_logger : *args.name).name};
  }
  if (args.broker_defaults || args.entity_default) return ConfigResource{Type::kBroker, ""};
  if (args.name) return args.type == Type::kBroker ? BrokerNamed(*args.name) : ConfigResource{*args.type, *args.name};
  return std::nullopt;
}

absl::StatusOr<std::vector<ConfigResource>> AllOf(ConfigResource::Type type, AdminClient& admin,
                                                  const Context& context) {
  std::vector<ConfigResource> resources;
  if (type == ConfigResource::Type::kTopic) {
    const absl::StatusOr<TopicList> topics = admin.ListTopics();
    if (!topics.ok()) return topics.status();
    for (const std::string& name : topics->names) resources.push_back({type, name});
    return resources;
  }
  if (type == ConfigResource::Type::kGroup) {
    const absl::StatusOr<std::vector<GroupListing>> groups = admin.ListGroups();
    if (!groups.ok()) return groups.status();
    std::set<std::string> names;
    for (const GroupListing& group : *groups) names.insert(group.group);
    // An older server, or a user without rights on the cluster, still gets the groups that exist.
    if (const auto configured = admin.ListConfiguredGroups(); configured.ok())
      names.insert(configured->begin(), configured->end());
    for (const std::string& name : names) resources.push_back({type, name});
    return resources;
  }
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  if (!cluster.ok()) return cluster.status();
  for (const BrokerDescription& broker : cluster->brokers) {
    if (broker.fenced) {
      Warn(context, absl::StrCat("broker ", broker.id.value(), " is left out, because it isn't running"));
    } else {
      resources.push_back({type, absl::StrCat(broker.id.value())});
    }
  }
  resources.push_back({type, ""});
  return resources;
}

int Describe(const ConfigsArgs& args, AdminClient& admin, const Context& context) {
  std::vector<ConfigResource> resources;
  if (const std::optional<ConfigResource> one = ResourceOf(args)) {
    if (one->type == ConfigResource::Type::kTopic && !IsTopicName(one->name)) {
      return FailConfigs(context, Bad(absl::StrCat("Topic name is invalid: '", one->name, "'")));
    }
    resources.push_back(*one);
  } else {
    absl::StatusOr<std::vector<ConfigResource>> all = AllOf(*args.type, admin, context);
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
    } else if (ResourceOf(args).has_value() && args.all) {
      failures.push_back(resource.status);
    } else if (ResourceOf(args).has_value()) {
      // Kafka's tool prints this message to stdout and succeeds. With JSON output it goes to stderr, so that stdout
      // stays valid JSON.
      (args.format == OutputFormat::kJson ? *context.err : *context.out)
          << "The topic '" << ReadableText(resource.resource.name)
          << "' doesn't exist and doesn't have dynamic config.\n";
      if (args.format != OutputFormat::kJson) return kExitOk;
    }  // otherwise, the topic was deleted after ListTopics returned it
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
    if (added->empty()) return Bad(absl::StrCat(args.add_file, " has no setting"));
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
  if (results->size() != 1) return Fail(context, "The cluster's response doesn't match the request");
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

int RunClientConfigs(const ConfigsArgs& args, AdminClient& admin, const Context& context) {
  ClientQuotaEntity entity;
  for (const auto& [type, name] : args.clients) {
    (type == "users" ? entity.user : type == "clients" ? entity.client_id : entity.ip) = name;
  }
  if (args.describe) {
    const absl::Status status = DescribeClientConfigs(admin, entity, args.format, *context.out);
    if (status.ok()) WarnIfNodeIsStale(context, admin);
    return status.ok() ? kExitOk : FailConfigs(context, status);
  }
  const auto changes = ParseClientConfigChanges(context, entity, args.add, args.add_file, args.remove);
  const absl::Status status = changes.ok() ? AlterClientConfigs(admin, entity, *changes) : changes.status();
  if (!status.ok()) return FailConfigs(context, status);
  const auto& [type, name] = args.clients.front();
  if (args.format == OutputFormat::kJson) {
    *context.out << "{}\n";
  } else if (name.kind == QuotaName::Kind::kDefault) {
    *context.out << "Completed updating default config for " << type << " in the cluster.\n";
  } else {
    *context.out << "Completed updating config for " << type.substr(0, type.size() - 1) << ' '
                 << ReadableText(name.name) << ".\n";
  }
  return kExitOk;
}

int RunConfigs(const CLI::App& command, const EntityOptions& entities, ConfigsArgs args, const Context& context) {
  std::string misuse = ResolveEntities(command, entities, &args);
  if (misuse.empty()) misuse = Misuse(args);
  if (!misuse.empty()) return Fail(context, misuse, "See quorate configs --help");
  auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  if (!args.clients.empty()) return RunClientConfigs(args, **admin, context);
  return args.describe ? Describe(args, **admin, context) : Alter(args, **admin, context);
}

void AddEntityOptions(CLI::App* command, ConfigsArgs* args, EntityOptions* entities) {
  command->add_option("--topic", args->topic, "A topic's settings")->type_name("NAME");
  command->add_option("--broker", args->broker, "One broker's settings")->type_name("ID");
  command->add_option("--group", args->group, "A consumer group's or share group's settings")->type_name("NAME");
  command->add_option("--broker-logger", args->broker_logger, "One node's log levels, until it restarts")
      ->type_name("ID");
  command->add_flag("--broker-defaults", args->broker_defaults,
                    "The default for brokers without a setting of their own");
  command->add_option("--user", entities->user, "A user's quotas and SCRAM credentials")->type_name("NAME");
  command->add_option("--client", entities->client, "A client id's quotas; can be combined with --user")
      ->type_name("ID");
  command->add_option("--ip", entities->ip, "An IP address's connection rate")->type_name("ADDRESS");
  command->add_flag("--user-defaults", entities->user_defaults, "The default quotas for users without their own");
  command->add_flag("--client-defaults", entities->client_defaults,
                    "The default quotas for client ids without their own");
  command->add_flag("--ip-defaults", entities->ip_defaults, "The default quotas for IP addresses without their own");
  command
      ->add_option("--entity-type", entities->types,
                   "The type of entity: topics, brokers, broker-loggers, groups, users, clients or ips")
      ->type_name("TYPE")
      ->allow_extra_args(false);
  command->add_option("--entity-name", entities->names, "The entity's name; without it, --describe shows all")
      ->type_name("NAME")
      ->allow_extra_args(false);
  command->add_flag("--entity-default")->description("Select the defaults of the entity type instead of a name");
}

}  // namespace

void AddConfigsCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("configs", "Show and change settings, quotas and SCRAM users (kafka-configs.sh)");
  command->footer(
      "To set a SCRAM password, give --alter, --user and --add-config with SCRAM-SHA-512=[password=PASSWORD]. The\n"
      "quota of an IP address is connection_creation_rate. With --broker-logger, a setting is LOGGER=LEVEL.\n"
      "--describe without --all accepts a missing topic.\n\n"
      "Unlike Kafka's tool, the command keeps brackets within a password, and refuses a password that contains\n"
      "iterations= or another credential. The entity type client-metrics is missing.");
  auto args = std::make_shared<ConfigsArgs>();
  AddConnectionOptions(command, &args->connection);
  AddOutputOption(command, &args->format);
  command->add_flag("--describe", args->describe, "Show the dynamic settings");
  command->add_flag("--all", args->all, "With --describe: also show defaults and static broker settings");
  command->add_flag("--alter", args->alter, "Change settings");
  auto entities = std::make_shared<EntityOptions>();
  AddEntityOptions(command, args.get(), entities.get());
  command->add_option("--add-config", args->add, "With --alter: the settings; write a value with commas as [a,b]")
      ->type_name("KEY=VALUE,...");
  command->add_option("--add-config-file", args->add_file, "Like --add-config, from a Java properties file")
      ->type_name("FILE");
  command->add_option("--delete-config", args->remove, "With --alter: the keys to reset to their defaults")
      ->type_name("KEY,...")
      ->join(',');
  command->callback(
      [command, entities, args, context] { context->exit_code = RunConfigs(*command, *entities, *args, *context); });
}

}  // namespace quorate::cli
