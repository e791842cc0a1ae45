// `quorate topics` is the counterpart of kafka-topics.sh. It creates, lists, describes and deletes topics.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/admin/configs_text.h"
#include "cli/admin/replica_moves.h"
#include "cli/admin/topics_text.h"
#include "cli/commands.h"
#include "cli/common/batches.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/context.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

absl::StatusOr<TopicResult> CreateOnce(const NewTopic& topic, AdminClient& admin) {
  absl::StatusOr<std::vector<TopicResult>> results = admin.CreateTopics({topic}, false);
  if (!results.ok()) return results.status();
  if (results->size() == 1) return std::move(results->front());
  return MakeError(Reason::kCorruption, Outcome::kUnknown, "The cluster's response doesn't match the request");
}

bool MatchesRequest(const NewTopic& requested, const TopicDescription& existing) {
  const auto count = static_cast<int32_t>(existing.partitions.size());
  if (!requested.assignments.empty()) {
    return std::equal(
        requested.assignments.begin(), requested.assignments.end(), existing.partitions.begin(),
        existing.partitions.end(),
        [](const std::vector<NodeId>& replicas, const PartitionDescription& one) { return one.replicas == replicas; });
  }
  const bool has_configs = std::all_of(requested.configs.begin(), requested.configs.end(), [&](const auto& config) {
    const auto found = existing.configs.find(config.first);
    return found == existing.configs.end() ||
           found->second == config.second;  // `existing` omits keys with default values
  });
  return has_configs && (requested.partitions < 0 || requested.partitions == count) &&
         (requested.replication_factor < 0 || requested.replication_factor == existing.replication_factor);
}

// Creates a topic within the connection's timeout. If the outcome of the first attempt is unknown, this function tries
// once more. If the topic then already exists and matches the request, the first attempt counts as successful.
absl::StatusOr<TopicResult> CreateTopic(const NewTopic& topic, const ConnectionArgs& connection, AdminClient& admin,
                                        const Context& context) {
  const Instant deadline = context.clock->Now() + absl::Milliseconds(connection.timeout_ms);
  absl::StatusOr<TopicResult> first = CreateOnce(topic, admin);
  if (first.ok() || OutcomeOf(first.status()) != Outcome::kUnknown) return first;
  const int64_t left = absl::ToInt64Milliseconds(deadline - context.clock->Now());
  if (left <= 0) return first;
  ConnectionArgs rest = connection;
  rest.timeout_ms = left;
  rest.timeout_given = true;
  const absl::StatusOr<std::unique_ptr<AdminClient>> again = Connect(context, rest);
  if (!again.ok()) return first;
  absl::StatusOr<TopicResult> second = CreateOnce(topic, **again);
  if (!second.ok()) return first;  // the first attempt may have succeeded, so report its unknown outcome
  if (KafkaErrorOf(second->status) != kafka_errors::kTopicAlreadyExists) return second;
  const auto existing = (*again)->DescribeTopics({{topic.name}});
  if (!existing.ok() || existing->size() != 1 || !existing->front().status.ok() ||
      !MatchesRequest(topic, existing->front())) {
    return second;
  }
  Warn(context, absl::StrCat("the answer to the first try was lost (", first.status().message(),
                             "); the topic exists and matches the request"));
  second->status = absl::OkStatus();
  second->topic_id = existing->front().topic_id;
  second->partitions = static_cast<int32_t>(existing->front().partitions.size());
  second->replication_factor = existing->front().replication_factor;
  return second;
}

using Json = nlohmann::ordered_json;

struct TopicsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  bool create = false, list = false, describe = false, alter = false, remove = false;
  std::string topic;
  std::optional<int32_t> partitions;
  std::optional<int32_t> replication_factor;
  std::string replica_assignment;
  std::vector<std::string> configs;
  bool if_not_exists = false, if_exists = false;
  bool exclude_internal = false;
  PartitionFilter filter;
  MoveOptions moves;
  bool as_kafka_tool = false;  // whether the program was invoked under the name kafka-topics.sh
};

// Returns the stream for error messages. Kafka's tool prints them to standard output, and scripts expect them there. So
// this command does the same if it was invoked as kafka-topics.sh.
std::ostream& FailureStream(const TopicsArgs& args, const Context& context) {
  return args.as_kafka_tool ? *context.out : *context.err;
}

int FailTopic(const TopicsArgs& args, const Context& context, const absl::Status& status) {
  // The message begins with the same words as in Kafka's tool, because scripts search for them.
  std::string remedy = RemedyFor(status);
  if (KafkaErrorOf(status) == kafka_errors::kTopicAlreadyExists) remedy = "Use --if-not-exists to be content with that";
  std::ostream& out = FailureStream(args, context);
  out << "Error while executing topic command : " << ReadableText(Sentence(status.message()));
  if (!remedy.empty()) out << ' ' << Sentence(remedy);
  out << '\n';
  return kExitFailure;
}

int FailMissing(const TopicsArgs& args, const Context& context, const std::string& topic) {
  FailureStream(args, context) << "Error while executing topic command : Topic '" << ReadableText(topic)
                               << "' does not exist as expected. quorate topics --list shows the existing topics.\n";
  return kExitFailure;
}

// Returns an error message if the arguments conflict, or else an empty string.
std::string Misuse(const TopicsArgs& args) {
  if (args.create + args.list + args.describe + args.alter + args.remove != 1) {
    return "Command must include exactly one action: --list, --describe, --create, --alter or --delete";
  }
  if ((args.create || args.alter || args.remove) && args.topic.empty()) return "--topic NAME is missing";
  if (!args.topic.empty() && SplitTopicList(args.topic).empty()) {
    return absl::StrCat("--topic '", args.topic, "' names no topic");
  }
  if ((args.moves.dry_run || args.moves.throttle) && !(args.alter && args.replication_factor)) {
    return "--dry-run and --throttle go with --alter --replication-factor only";
  }
  if (!args.create) {
    if (!args.configs.empty() || args.if_not_exists) {
      return "--config and --if-not-exists go with --create only; quorate configs changes the settings of a topic that "
             "exists";
    }
    if (!args.alter && (args.replication_factor || args.partitions || !args.replica_assignment.empty())) {
      return "--replication-factor, --partitions and --replica-assignment go with --create and --alter only";
    }
    if (args.alter && !args.partitions && !args.replication_factor) {
      return "--alter requires --partitions N or "
             "--replication-factor N";
    }
    if (args.replication_factor && (args.partitions || !args.replica_assignment.empty())) {
      return "use two commands: one to change the partitions, and one to change the replication factor";
    }
  } else if (args.if_exists) {
    return "--if-exists goes with --describe, --alter and --delete; with --create, use --if-not-exists";
  }
  if (args.filter.count() > 0 && !args.describe) {
    return "--under-replicated-partitions and the other filters go with --describe only";
  }
  if (args.filter.overrides && args.filter.count() > 1) {
    return "--topics-with-overrides shows no partitions, so it doesn't go with the filters for partitions";
  }
  if (args.create && !args.replica_assignment.empty() && (args.partitions || args.replication_factor)) {
    return "--replica-assignment says how many partitions and replicas there are; leave --partitions and "
           "--replication-factor out";
  }
  return "";
}

int Create(const TopicsArgs& args, AdminClient& admin, const Context& context) {
  NewTopic topic;
  topic.name = args.topic;
  topic.partitions = args.partitions.value_or(-1);
  topic.replication_factor = static_cast<int16_t>(args.replication_factor.value_or(-1));
  if (!args.replica_assignment.empty()) {
    auto assignments = ParseReplicaAssignment(args.replica_assignment);
    if (!assignments.ok()) return FailTopic(args, context, assignments.status());
    topic.assignments = *std::move(assignments);
  }
  for (const std::string& pair : args.configs) {
    absl::StatusOr<ConfigChange> config = ParseConfig(pair, "--config");
    if (!config.ok()) return FailTopic(args, context, config.status());
    topic.configs[config->key] = config->value;
  }
  if (HasCollisionCharacter(args.topic)) {
    // Kafka's tool prints this warning to stdout. With JSON output it goes to stderr, so that stdout stays valid JSON.
    (args.format == OutputFormat::kJson ? *context.err : *context.out)
        << "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could "
           "collide. To avoid issues it is best to use either, but not both.\n";
  }
  const absl::StatusOr<TopicResult> made = CreateTopic(topic, args.connection, admin, context);
  if (!made.ok()) return FailTopic(args, context, made.status());
  const TopicResult& result = *made;
  const bool exists = KafkaErrorOf(result.status) == kafka_errors::kTopicAlreadyExists;
  if (!result.status.ok() && !(exists && args.if_not_exists)) return FailTopic(args, context, result.status);
  if (args.format == OutputFormat::kJson) {
    Json created = Json::array();
    if (result.status.ok()) {
      created.push_back(Json{{"name", result.name},
                             {"topicId", result.topic_id.ToString()},
                             {"partitionCount", result.partitions},
                             {"replicationFactor", result.replication_factor}});
    }
    WriteJson(*context.out, Json{{"created", std::move(created)}});
  } else if (result.status.ok()) {
    *context.out << "Created topic " << args.topic << ".\n";
  }
  return kExitOk;
}

// The topics that --topic selects; all topics if it isn't given.
absl::StatusOr<TopicSelection> Select(const TopicsArgs& args, AdminClient& admin, const Context& context) {
  const std::vector<std::string> patterns = SplitTopicList(args.topic);
  TopicSelection selection;
  if (!patterns.empty() && OnlyTopicNames(patterns) && !args.list) {
    // --topic has only plain names and no regular expression, so ListTopics isn't needed. If a topic doesn't exist, the
    // caller's next request reports that.
    selection.names = patterns;
    std::sort(selection.names.begin(), selection.names.end());
    selection.names.erase(std::unique(selection.names.begin(), selection.names.end()), selection.names.end());
  } else {
    absl::StatusOr<TopicList> existing = admin.ListTopics();
    if (!existing.ok()) return OfRead(existing.status());
    if (existing->stale && !args.describe && !args.list) return StaleError();
    if (!args.describe) WarnIfStale(context, existing->stale);  // --describe prints its own warning
    if (patterns.empty()) {
      selection.names = std::move(existing->names);
      std::sort(selection.names.begin(), selection.names.end());
    } else {
      // An expression such as '.*' is meant for the user's topics. It must not cost all groups their progress.
      std::erase_if(existing->names, [&](const std::string& name) {
        return args.remove && IsInternalTopic(name) && std::ranges::count(patterns, name) == 0;
      });
      absl::StatusOr<TopicSelection> matched = MatchTopics(patterns, existing->names);
      if (!matched.ok()) return matched.status();
      selection = *std::move(matched);
      const absl::Status hidden = args.list ? absl::OkStatus() : RequireTopicsVisible(admin, selection.missing);
      if (!hidden.ok()) return hidden;
    }
  }
  if (args.exclude_internal) {
    selection.names.erase(std::remove_if(selection.names.begin(), selection.names.end(),
                                         [](const std::string& name) { return IsInternalTopic(name); }),
                          selection.names.end());
  }
  return selection;
}

// Reports the missing topics unless --if-exists is set. Returns the exit code.
int CheckMissing(const TopicsArgs& args, const Context& context, const std::vector<std::string>& missing) {
  if (args.if_exists) return kExitOk;
  for (const std::string& topic : missing) FailMissing(args, context, topic);
  return missing.empty() ? kExitOk : kExitFailure;
}

int List(const TopicsArgs& args, AdminClient& admin, const Context& context) {
  // A missing topic isn't an error here, because an empty list is a valid result.
  absl::StatusOr<TopicSelection> selection = Select(args, admin, context);
  if (!selection.ok()) return FailTopic(args, context, selection.status());
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"topics", selection->names}});
  } else {
    for (const std::string& name : selection->names) *context.out << name << '\n';
  }
  return kExitOk;
}

// Lists the reassignments in progress. It sends no request if all replicas are in sync, because a reassignment ends
// once its new replicas have joined the ISR. It also sends no request to a node of an earlier release. It recognizes
// such a node by the missing `elr` field (eligible leader replicas) in the partition descriptions.
OngoingReassignments FindReassignments(const std::vector<TopicDescription>& topics, AdminClient& admin) {
  const bool may_move = std::ranges::any_of(topics, [](const TopicDescription& topic) {
    return !topic.stale && std::ranges::any_of(topic.partitions, [](const PartitionDescription& partition) {
      return partition.elr.has_value() && partition.isr.size() < partition.replicas.size();
    });
  });
  OngoingReassignments ongoing;
  if (!may_move) return ongoing;
  for (const ReassignmentDescription& one :
       admin.ListReassignments().value_or(std::vector<ReassignmentDescription>())) {
    ongoing.emplace(one.partition, one);
  }
  return ongoing;
}

// Fails if the user may not read the settings of one of `topics`. Such a topic is described without settings, so its
// min.insync.replicas would seem to be the default.
absl::Status RequireMinIsrVisible(const std::vector<TopicDescription>& topics, AdminClient& admin) {
  std::vector<ConfigResource> resources;
  for (const TopicDescription& topic : topics) {
    if (topic.configs.empty()) resources.push_back({ConfigResource::Type::kTopic, topic.name});
  }
  if (resources.empty()) return absl::OkStatus();
  // A cluster without an authorizer hides nothing, which saves reading the settings of every topic.
  const absl::Status acls = admin.DescribeAcls({.resource_type = AclResourceType::kTopic}).status();
  if (KafkaErrorOf(acls) == kafka_errors::kSecurityDisabled) return absl::OkStatus();
  for (const std::vector<ConfigResource>& batch : InBatches(resources)) {
    const absl::StatusOr<std::vector<ResourceDescription>> configs = admin.DescribeConfigs(batch);
    if (!configs.ok()) return OfRead(configs.status());
    const auto denied = std::ranges::find_if(*configs, &IsAccessDenied, &ResourceDescription::status);
    if (denied == configs->end()) continue;
    return MakeKafkaError(
        kafka_errors::kTopicAuthorizationFailed,
        absl::StrCat("to filter by min.insync.replicas, this user needs DESCRIBE_CONFIGS on the topic ",
                     denied->resource.name));
  }
  return absl::OkStatus();
}

int Describe(const TopicsArgs& args, AdminClient& admin, const Context& context) {
  absl::StatusOr<TopicSelection> selection = Select(args, admin, context);
  if (!selection.ok()) return FailTopic(args, context, selection.status());
  std::vector<std::string> missing = selection->missing;
  std::vector<TopicDescription> shown;
  if (!selection->names.empty()) {
    auto topics = admin.DescribeTopics(selection->names);
    if (!topics.ok()) return FailTopic(args, context, OfRead(topics.status()));
    WarnIfStale(context, std::any_of(topics->begin(), topics->end(), [](const auto& topic) { return topic.stale; }));
    const bool named = OnlyTopicNames(SplitTopicList(args.topic));
    for (TopicDescription& topic : *topics) {
      if (topic.status.ok()) {
        shown.push_back(std::move(topic));
      } else if (KafkaErrorOf(topic.status) != kafka_errors::kUnknownTopicOrPartition) {
        return FailTopic(args, context, topic.status);
      } else if (named && !args.topic.empty()) {
        missing.push_back(topic.name);
      }  // otherwise, the topic was deleted after ListTopics returned it
    }
  }
  PartitionFilter filter = args.filter;
  if (filter.under_min_isr || filter.at_min_isr) {
    if (absl::Status hidden = RequireMinIsrVisible(shown, admin); !hidden.ok()) return FailTopic(args, context, hidden);
    for (const FeatureDescription& feature : admin.DescribeFeatures().value_or(std::vector<FeatureDescription>())) {
      if (feature.name == kQuorateVersionFeature)
        filter.has_safe_defaults = feature.level >= kQuorateVersionSafeDefaults;
    }
  }
  // An empty result of a filter would otherwise suggest that all partitions are healthy.
  if (args.topic.empty() && args.filter.partitions()) WarnOfHiddenTopics(context, admin, "partitions may be missing");
  std::sort(shown.begin(), shown.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  if (!shown.empty() || missing.empty() || args.if_exists) {
    PrintTopics(*context.out, args.format, shown, filter, FindReassignments(shown, admin));
  }
  return CheckMissing(args, context, missing);
}

// Adds partitions. As in Kafka's tool, --replica-assignment must list the existing partitions too, but their entries
// are ignored.
int Alter(const TopicsArgs& args, AdminClient& admin, const Context& context) {
  absl::StatusOr<TopicSelection> selection = Select(args, admin, context);
  if (!selection.ok()) return FailTopic(args, context, selection.status());
  if (selection->names.empty()) {
    const int checked = CheckMissing(args, context, selection->missing);
    if (checked == kExitOk && args.format == OutputFormat::kJson) *context.out << "{}\n";
    return checked;
  }
  std::vector<NewPartitions> wanted;
  for (const std::string& name : selection->names) wanted.push_back({name, *args.partitions});
  if (!args.replica_assignment.empty()) {
    const auto all = ParseReplicaAssignment(args.replica_assignment);
    if (!all.ok()) return FailTopic(args, context, all.status());
    const auto present = admin.DescribeTopics(selection->names);
    if (!present.ok()) return FailTopic(args, context, OfRead(present.status()));
    for (size_t i = 0; i < wanted.size() && i < present->size(); ++i) {
      const size_t old = std::min((*present)[i].partitions.size(), all->size());
      wanted[i].assignments.emplace(all->begin() + static_cast<std::ptrdiff_t>(old), all->end());
    }
  }
  // Split the topics over several requests, because the controller limits how many partitions one request may create.
  const auto per_request =
      std::max<ptrdiff_t>(1, static_cast<ptrdiff_t>(limits::kRecordsPerOperationMax) / *args.partitions);
  std::vector<TopicResult> results;
  for (auto begin = wanted.begin(), end = begin; begin != wanted.end(); begin = end) {
    end += std::min(per_request, wanted.end() - begin);
    const auto some = admin.CreatePartitions({begin, end}, false);
    if (!some.ok()) return FailTopic(args, context, some.status());
    results.insert(results.end(), some->begin(), some->end());
  }
  std::vector<std::string> missing = selection->missing;
  int exit_code = kExitOk;
  for (const TopicResult& result : results) {
    if (KafkaErrorOf(result.status) == kafka_errors::kUnknownTopicOrPartition) {
      missing.push_back(result.name);
    } else if (!result.status.ok()) {
      exit_code = FailTopic(args, context, result.status);
    }
  }
  if (args.format == OutputFormat::kJson) *context.out << "{}\n";
  return CheckMissing(args, context, missing) == kExitOk ? exit_code : kExitFailure;
}

int AlterReplicationFactor(const TopicsArgs& args, AdminClient& admin, const Context& context) {
  const absl::StatusOr<TopicList> existing = admin.ListTopics();
  if (!existing.ok()) return FailTopic(args, context, OfRead(existing.status()));
  absl::StatusOr<TopicSelection> selection = MatchTopics(SplitTopicList(args.topic), existing->names);
  if (!selection.ok()) return FailTopic(args, context, selection.status());
  if (absl::Status hidden = RequireTopicsVisible(admin, selection->missing); !hidden.ok()) {
    return FailTopic(args, context, hidden);
  }
  if (args.exclude_internal)
    std::erase_if(selection->names, [](const std::string& name) { return IsInternalTopic(name); });
  const int exit_code = CheckMissing(args, context, selection->missing);
  if (exit_code != kExitOk) return exit_code;
  return ChangeReplicationFactor(selection->names, static_cast<size_t>(*args.replication_factor), args.moves,
                                 args.format, admin, context);
}

int Delete(const TopicsArgs& args, AdminClient& admin, const Context& context) {
  absl::StatusOr<TopicSelection> selection = Select(args, admin, context);
  if (!selection.ok()) return FailTopic(args, context, selection.status());
  std::vector<std::string> missing = selection->missing;
  Json deleted = Json::array();
  int exit_code = kExitOk;
  for (const std::vector<std::string>& batch : InBatches(selection->names)) {
    auto results = admin.DeleteTopics(batch);
    if (!results.ok()) {
      if (!deleted.empty()) Warn(context, absl::StrCat(deleted.size(), " topic(s) were deleted before the error"));
      return FailTopic(args, context, results.status());
    }
    for (const TopicResult& result : *results) {
      if (result.status.ok()) {
        deleted.push_back(Json{{"name", result.name}, {"topicId", result.topic_id.ToString()}});
      } else if (KafkaErrorOf(result.status) == kafka_errors::kUnknownTopicOrPartition) {
        missing.push_back(result.name);
      } else {
        exit_code = FailTopic(args, context, result.status);
      }
    }
  }
  // As in Kafka's tool, a successful deletion prints nothing, unless the user has asked for JSON.
  if (args.format == OutputFormat::kJson) WriteJson(*context.out, Json{{"deleted", std::move(deleted)}});
  if (CheckMissing(args, context, missing) != kExitOk) exit_code = kExitFailure;
  return exit_code;
}

int RunTopics(const TopicsArgs& args, const Context& context) {
  if (std::string misuse = Misuse(args); !misuse.empty()) return Fail(context, misuse, "See quorate topics --help");
  auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  if (args.create) return Create(args, **admin, context);
  if (args.list) return List(args, **admin, context);
  if (args.describe) return Describe(args, **admin, context);
  if (args.alter && args.replication_factor) return AlterReplicationFactor(args, **admin, context);
  if (args.alter) return Alter(args, **admin, context);
  return Delete(args, **admin, context);
}

}  // namespace

void AddTopicsCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand("topics", "Create, list, describe and delete topics (kafka-topics.sh)");
  command->footer(
      "Without a majority of the controllers, --list and --describe print the node's own metadata after two\n"
      "seconds, with a warning that it may be stale. Without DESCRIBE on the cluster and all topics, the filters\n"
      "of --describe warn that topics may be hidden.\n\n"
      "Regular expressions have ECMAScript's syntax, without Java's inline flags, \\p, \\Q, lookbehind, nested\n"
      "classes and commas. One with a lookahead or a backreference is refused if matching a name takes over ten\n"
      "million steps. With --delete, an expression matches no internal topic.\n\n"
      "The command differs from Kafka's tool in these ways. A legal topic name matches only itself, so the dot in\n"
      "email.send is no wildcard. Settings are printed as they were typed, and without DESCRIBE_CONFIGS,\n"
      "--describe shows none instead of failing. An offline partition's only replica may stay in the ISR, and the\n"
      "filters count it as out of sync. --topic-id and --delete-config are missing.");
  auto args = std::make_shared<TopicsArgs>();
  AddConnectionOptions(command, &args->connection);
  AddOutputOption(command, &args->format);
  command->add_flag("--create", args->create, "Create a topic");
  command->add_flag("--list", args->list, "List the names of all topics");
  command->add_flag("--describe", args->describe, "Show leader, replicas and in-sync replicas of each partition");
  command->add_flag("--alter", args->alter, "Give topics more partitions, or another replication factor");
  command->add_flag("--delete", args->remove, "Delete topics");
  command
      ->add_option("--topic", args->topic,
                   "The topic; all actions but --create also take comma-separated regular expressions")
      ->type_name("NAME");
  command->add_option("--partitions", args->partitions, "The number of partitions [the cluster's num.partitions]")
      ->type_name("N")
      ->transform(WholeNumber(1, limits::kPartitionsPerTopicMax));
  command
      ->add_option("--replication-factor", args->replication_factor,
                   "The number of replicas per partition [the cluster's default.replication.factor]")
      ->type_name("N")
      ->transform(WholeNumber(1, INT16_MAX));
  command
      ->add_option("--replica-assignment", args->replica_assignment,
                   "The brokers of each partition, the preferred leader first")
      ->type_name("B:B:...,B:B:...");
  command->add_option("--config", args->configs, "With --create: a setting of the topic; may be repeated")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
  command->add_option("--partition-size-limit-per-response")
      ->description("Accepted for Kafka's scripts; it doesn't change the output")
      ->type_name("N")
      ->transform(WholeNumber(1, INT32_MAX));
  AddMoveOptions(command, &args->moves);
  command->add_flag("--if-not-exists", args->if_not_exists, "With --create: succeed if the topic already exists");
  command->add_flag("--if-exists", args->if_exists, "With --describe, --alter, --delete: ignore missing topics");
  command->add_flag("--exclude-internal", args->exclude_internal, "Leave out internal topics");
  command->add_flag("--under-replicated-partitions", args->filter.under_replicated,
                    "With --describe: only partitions with replicas that are not in sync");
  command->add_flag("--unavailable-partitions", args->filter.unavailable,
                    "With --describe: only partitions without a leader");
  command->add_flag("--under-min-isr-partitions", args->filter.under_min_isr,
                    "With --describe: only partitions with too few in-sync replicas for acks=all");
  command->add_flag("--at-min-isr-partitions", args->filter.at_min_isr,
                    "With --describe: only partitions with exactly min.insync.replicas in-sync replicas");
  command->add_flag("--topics-with-overrides", args->filter.overrides,
                    "With --describe: only topics with settings that aren't defaults, without their partitions");
  command->callback([args, context, app] {
    args->as_kafka_tool = !app->get_aliases().empty();
    context->exit_code = RunTopics(*args, *context);
  });
}

}  // namespace quorate::cli
