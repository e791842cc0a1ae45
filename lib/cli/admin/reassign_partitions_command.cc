// `quorate reassign-partitions` has the same options, files and output as kafka-reassign-partitions.sh.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/admin/directory_moves.h"
#include "cli/admin/reassignments.h"
#include "cli/admin/replica_planner.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/context.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/output.h"
#include "cli/common/partition_selection.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

using Json = nlohmann::ordered_json;

struct ReassignArgs {
  ConnectionArgs connection;
  bool generate = false, execute = false, verify = false, cancel = false, list = false;
  std::string reassignment_file, topics_file, broker_list;
  int64_t throttle = -1, move_throttle = -1;
  bool additional = false, preserve_throttles = false, ignore_racks = false, keep_factor = false;
};

// How long a broker may take to learn of a new replica that should go to a given directory.
constexpr absl::Duration kNewReplicaWait = absl::Seconds(10);

// ---- Files ----

struct ReassignmentFile {
  ReplicaAssignments replicas;
  ReplicaDirectories directories = {};  // without those that the file gives as "any"
};

bool IsIndex(const Json& value) {
  return value.is_number_unsigned() && value.get<uint64_t>() <= static_cast<uint64_t>(INT32_MAX);
}

bool NamesTopic(const Json& entry) {
  return entry.is_object() && entry.contains("topic") && entry["topic"].is_string();
}

// Returns a key that would be ignored, such as a misspelt log_dirs. JSON has no comments, so keys may stand in for
// them.
std::optional<std::string> FindUnknownKey(const Json& object, std::initializer_list<absl::string_view> known) {
  for (const auto& item : object.items()) {
    const std::string& key = item.key();
    if (key != "comment" && !key.starts_with('_') && std::count(known.begin(), known.end(), key) == 0) return key;
  }
  return std::nullopt;
}

// Reads a JSON file and returns the list under `key`. The file's "version", if present, must be 1. An empty list is an
// error, unless `may_be_empty`.
absl::StatusOr<Json> ReadEntries(const Context& context, const std::string& path, const char* key, bool may_be_empty) {
  const absl::StatusOr<std::string> text = ReadFile(context.files, path, kPartitionFileBytesMax);
  if (!text.ok()) return text.status();
  absl::StatusOr<Json> parsed = ParseJson(*text);
  if (!parsed.ok()) return Bad(absl::StrCat(path, " isn't JSON: ", parsed.status().message()));
  Json& json = *parsed;
  if (!json.is_object() || !json.contains(key) || !json[key].is_array() || (json[key].empty() && !may_be_empty))
    return Bad(absl::StrCat(path, " has no list of ", key));
  if (json.contains("version") && json["version"] != 1)
    return Bad(absl::StrCat(path, " has version ", JsonText(json["version"]), ", but only version 1 is supported"));
  if (const std::optional<std::string> unknown = FindUnknownKey(json, {"version", key}))
    return Bad(absl::StrCat(path, " has the key '", *unknown, "', which isn't version or ", key));
  return std::move(json[key]);
}

absl::StatusOr<ReassignmentFile> ReadReassignmentFile(const Context& context, const std::string& path,
                                                      bool may_be_empty) {
  const absl::StatusOr<Json> entries = ReadEntries(context, path, "partitions", may_be_empty);
  if (!entries.ok()) return entries.status();
  ReassignmentFile file;
  for (const Json& entry : *entries) {
    const auto bad = [&](absl::string_view why) {
      return Bad(absl::StrCat(path, " has the entry ", JsonText(entry), ", ", why));
    };
    const bool is_complete = NamesTopic(entry) && entry.contains("partition") && IsIndex(entry["partition"]) &&
                             entry.contains("replicas") && entry["replicas"].is_array() && !entry["replicas"].empty() &&
                             std::all_of(entry["replicas"].begin(), entry["replicas"].end(), &IsIndex);
    if (!is_complete) return bad(R"(which isn't like {"topic": "mail", "partition": 0, "replicas": [1, 2]})");
    // One file may also serve delete-records, which reads `offset`.
    if (const auto key = FindUnknownKey(entry, {"topic", "partition", "replicas", "log_dirs", "offset"}))
      return bad(absl::StrCat("whose key '", *key, "' isn't topic, partition, replicas or log_dirs"));
    std::vector<NodeId> replicas;
    for (const Json& id : entry["replicas"]) replicas.emplace_back(id.get<int32_t>());
    if (std::set(replicas.begin(), replicas.end()).size() < replicas.size()) return bad("which names a broker twice");
    const PartitionName name{entry["topic"].get<std::string>(), entry["partition"].get<int32_t>()};
    const Json paths = entry.value("log_dirs", Json::array());
    if (std::any_of(paths.begin(), paths.end(), [](const Json& one) { return one != "any"; })) {
      const bool fits = paths.is_array() && paths.size() == replicas.size() &&
                        std::all_of(paths.begin(), paths.end(), [](const Json& one) { return one.is_string(); });
      if (!fits) return bad(R"(whose log_dirs must have a path or "any" for each replica)");
      for (size_t i = 0; i < replicas.size(); ++i) {
        if (paths[i] != "any") file.directories[{name, replicas[i]}] = paths[i].get<std::string>();
      }
    }
    if (!file.replicas.emplace(name, std::move(replicas)).second) return bad("whose partition is listed twice");
  }
  return file;
}

std::string ToReassignmentFile(const ReplicaAssignments& assignments, const ReplicaDirectories& directories = {}) {
  Json list = Json::array();
  for (const auto& [name, replicas] : assignments) {
    std::vector<int32_t> ids;
    std::vector<std::string> paths;
    for (const NodeId replica : replicas) {
      ids.push_back(replica.value());
      const auto directory = directories.find({name, replica});
      paths.push_back(directory == directories.end() ? "any" : directory->second);
    }
    list.push_back({{"topic", name.topic}, {"partition", name.partition}, {"replicas", ids}, {"log_dirs", paths}});
  }
  return JsonText(Json{{"version", 1}, {"partitions", std::move(list)}});
}

// ---- Actions ----

const char* PluralOf(size_t count) { return count == 1 ? "" : "s"; }

std::string JoinPartitions(const std::vector<PartitionName>& partitions) {
  return absl::StrJoin(partitions, ",",
                       [](std::string* out, const PartitionName& name) { *out += TopicAndIndex(name); });
}

absl::Status PrintReassignments(AdminClient& admin, const Context& context) {
  std::ostream& out = *context.out;
  absl::StatusOr<std::vector<ReassignmentDescription>> ongoing = admin.ListReassignments();
  if (!ongoing.ok()) return OfRead(ongoing.status());
  WarnIfNodeIsStale(context, admin);
  out << (ongoing->empty() ? "No partition reassignments found.\n" : "Current partition reassignments:\n");
  for (const ReassignmentDescription& one : *ongoing) {
    out << TopicAndIndex(one.partition) << ": replicas: " << JoinIds(one.replicas) << '.';
    if (!one.adding.empty()) out << " adding: " << JoinIds(one.adding) << '.';
    if (!one.removing.empty()) out << " removing: " << JoinIds(one.removing) << '.';
    out << '\n';
  }
  return absl::OkStatus();
}

// Makes the brokers in --broker-list the only ones that accept new replicas.
absl::Status ApplyBrokerList(const ReassignArgs& args, Layout* layout) {
  for (Layout::Broker& broker : layout->brokers) {
    broker.accepts = false;
    if (args.ignore_racks) broker.rack.clear();
  }
  for (const absl::string_view word : absl::StrSplit(args.broker_list, ',', absl::SkipWhitespace())) {
    int32_t id = 0;
    const auto broker = absl::SimpleAtoi(word, &id)
                            ? std::ranges::find(layout->brokers, NodeId(id), &Layout::Broker::id)
                            : layout->brokers.end();
    if (broker == layout->brokers.end()) return Bad(absl::StrCat("--broker-list: '", word, "' isn't a broker's id"));
    if (std::exchange(broker->accepts, true)) return Bad(absl::StrCat("--broker-list names broker ", id, " twice"));
  }
  return absl::OkStatus();
}

// The cluster accepts a reassignment to a stopped broker, but can't complete the move until that broker is back.
void WarnOfStoppedTargets(const ReplicaAssignments& targets, const ClusterPlacement& placement,
                          const Context& context) {
  std::set<NodeId> stopped;
  for (const auto& [name, replicas] : targets) {
    for (const NodeId id : replicas) {
      const bool is_added = std::ranges::count(placement.present.at(name), id) == 0;
      if (is_added && !placement.running.contains(id)) stopped.insert(id);
    }
  }
  for (const NodeId id : stopped) {
    Warn(context,
         absl::StrCat("broker ", id.value(), " isn't running, so moves to it can't complete until it returns"));
  }
}

absl::Status GenerateReassignments(const ReassignArgs& args, AdminClient& admin, const Context& context) {
  const absl::StatusOr<Json> entries = ReadEntries(context, args.topics_file, "topics", /*may_be_empty=*/false);
  if (!entries.ok()) return entries.status();
  absl::StatusOr<ClusterPlacement> placement = ReadPlacement(admin, Cordons::kSkip);
  // The brokers' configurations also say which kinds of topics they host.
  const auto is_applications = [](const Layout::Partition& one) { return one.kind != TopicKind::kRecords; };
  if (placement.ok() && std::ranges::any_of(placement->layout.partitions, is_applications))
    placement = ReadPlacement(admin, Cordons::kRead);
  if (!placement.ok()) return placement.status();
  std::set<std::string> topics;
  for (const Json& entry : *entries) {
    if (!NamesTopic(entry)) {
      return Bad(absl::StrCat(args.topics_file, " has the entry ", JsonText(entry),
                              R"(, which isn't like {"topic": "mail"})"));
    }
    const std::string& topic = *topics.insert(entry["topic"].get<std::string>()).first;
    if (placement->present.contains({topic, 0})) continue;
    if (absl::Status hidden = RequireTopicsVisible(admin, {topic}); !hidden.ok()) return hidden;
    return Bad(absl::StrCat("Topic ", topic, " not found"));
  }
  Layout layout = placement->layout;
  if (absl::Status bad = ApplyBrokerList(args, &layout); !bad.ok()) return bad;
  std::erase_if(layout.partitions, [&](const Layout::Partition& one) { return !topics.contains(one.name.topic); });
  ReplicaAssignments current;
  std::set<NodeId> leaving;
  for (const Layout::Partition& partition : layout.partitions) {
    current.emplace(partition.name, partition.replicas);
    leaving.insert(partition.replicas.begin(), partition.replicas.end());
  }
  for (const Layout::Broker& broker : layout.brokers) {
    if (broker.accepts) leaving.erase(broker.id);
  }
  if (absl::Status impossible = PlanEvacuation(leaving, &layout); !impossible.ok()) return impossible;
  PlanRebalance(&layout);
  ReplicaAssignments proposed;
  for (const Layout::Partition& partition : layout.partitions) proposed.emplace(partition.name, partition.replicas);
  WarnOfStoppedTargets(proposed, *placement, context);
  *context.out << "Current partition replica assignment\n"
               << ToReassignmentFile(current) << "\n\nProposed partition reassignment configuration\n"
               << ToReassignmentFile(proposed) << '\n';
  return absl::OkStatus();
}

absl::Status ApplyThrottles(const ReassignArgs& args, const ReassignmentFile& file, const ClusterPlacement& placement,
                            AdminClient& admin, const Context& context) {
  if (args.throttle < 0 && args.move_throttle < 0) return absl::OkStatus();
  std::string report =
      "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is "
      "removed.\n";
  if (args.throttle >= 0) {
    if (absl::Status failed = SetThrottles(admin, context, placement, file.replicas, args.throttle); !failed.ok())
      return failed;
    absl::StrAppend(&report, "The inter-broker throttle limit was set to ", args.throttle, " B/s\n");
  }
  if (args.move_throttle >= 0) {
    std::set<NodeId> brokers;
    for (const auto& [replica, path] : file.directories) brokers.insert(replica.second);
    if (absl::Status failed = SetMoveThrottle(admin, context, brokers, args.move_throttle); !failed.ok()) return failed;
    absl::StrAppend(&report, "The replica-alter-dir throttle limit was set to ", args.move_throttle, " B/s\n");
  }
  *context.out << report;
  return absl::OkStatus();
}

absl::Status ExecuteReassignments(const ReassignArgs& args, const ReassignmentFile& file, const FoundReplicas& found,
                                  const ClusterPlacement& placement, AdminClient& admin, const Context& context) {
  const ReplicaAssignments& targets = file.replicas;
  std::ostream& out = *context.out;
  if (!args.additional && !placement.ongoing.empty()) {
    return Bad(
        "Cannot execute because there is an existing partition assignment. Use --additional to override this and "
        "create a new partition assignment in addition to the existing one. The --additional flag can also be used to "
        "change the throttle by resubmitting the current reassignment");
  }
  ReplicaAssignments current;
  std::vector<PartitionName> names;
  for (const auto& [name, replicas] : targets) {
    const auto present = placement.present.find(name);
    if (present == placement.present.end()) return Bad(absl::StrCat("Unable to find partition: ", TopicAndIndex(name)));
    for (const NodeId id : replicas) {
      if (std::ranges::count(placement.layout.brokers, id, &Layout::Broker::id) == 0 &&
          std::ranges::count(present->second, id) == 0) {
        return Bad(absl::StrCat("Unknown broker id ", id.value()));
      }
    }
    current.insert(*present);
    names.push_back(name);
  }
  WarnOfStoppedTargets(targets, placement, context);
  out << "Current partition replica assignment\n\n"
      << ToReassignmentFile(current, found.current)
      << "\n\nSave this to use as the --reassignment-json-file option during rollback\n";
  if (absl::Status failed = ApplyThrottles(args, file, placement, admin, context); !failed.ok()) return failed;
  if (absl::Status failed = StartReassignments(admin, targets, !args.keep_factor); !failed.ok()) return failed;
  out << "Successfully started partition reassignment" << PluralOf(names.size()) << " for " << JoinPartitions(names)
      << '\n';
  return StartMoves(admin, context, file.directories, found, kNewReplicaWait);
}

absl::Status ClearThrottlesOf(const ReplicaAssignments& targets, const ClusterPlacement& placement, AdminClient& admin,
                              const Context& context) {
  std::set<std::string> topics;
  for (const auto& [name, replicas] : targets) {
    if (placement.present.contains(name)) topics.insert(name.topic);
  }
  const absl::StatusOr<std::vector<NodeId>> brokers = ClearThrottles(admin, context, placement, topics);
  if (!brokers.ok()) return brokers.status();
  *context.out << "Clearing broker-level throttles on broker" << PluralOf(brokers->size()) << ' ' << JoinIds(*brokers)
               << "\nClearing topic-level throttles on topic" << PluralOf(topics.size()) << ' '
               << absl::StrJoin(topics, ",") << '\n';
  return absl::OkStatus();
}

absl::Status VerifyReassignments(const ReassignArgs& args, const ReassignmentFile& file, const FoundReplicas& moves,
                                 const ClusterPlacement& placement, AdminClient& admin, const Context& context) {
  const ReplicaAssignments& targets = file.replicas;
  std::ostream& out = *context.out;
  out << "Status of partition reassignment:\n";
  for (const auto& [name, target] : targets) {
    const auto found = placement.present.find(name);
    const std::vector<NodeId> present = found == placement.present.end() ? std::vector<NodeId>() : found->second;
    if (placement.ongoing.contains(name)) {
      out << "Reassignment of partition " << TopicAndIndex(name) << " is still in progress.\n";
    } else if (present == target) {
      out << "Reassignment of partition " << TopicAndIndex(name) << " is completed.\n";
    } else {
      out << "There is no active reassignment of partition " << ReadableText(TopicAndIndex(name))
          << ", but replica set is " << JoinIds(present) << " rather than " << JoinIds(target) << ".\n";
    }
    if (found == placement.present.end())
      *context.err << "warning: the partition '" << ReadableText(TopicAndIndex(name)) << "' doesn't exist.\n";
  }
  out << '\n';
  const bool has_moves = ReportMoves(context, file.directories, moves);
  if (args.preserve_throttles || has_moves || !placement.ongoing.empty()) return absl::OkStatus();
  return ClearThrottlesOf(targets, placement, admin, context);
}

absl::Status CancelListed(const ReassignArgs& args, const ReplicaAssignments& targets, const FoundReplicas& moves,
                          const ClusterPlacement& placement, AdminClient& admin, const Context& context) {
  std::ostream& out = *context.out;
  std::vector<PartitionName> active;
  for (const auto& [name, target] : targets) {
    if (placement.ongoing.contains(name)) active.push_back(name);
  }
  if (absl::Status failed = CancelReassignments(admin, active); !failed.ok()) return failed;
  if (active.empty()) {
    out << "None of the specified partition reassignments are active.\n";
  } else {
    out << "Successfully cancelled partition reassignment" << PluralOf(active.size())
        << " for: " << JoinPartitions(active) << '\n';
  }
  if (absl::Status failed = CancelMoves(admin, context, moves, kNewReplicaWait); !failed.ok()) return failed;
  return args.preserve_throttles ? absl::OkStatus() : ClearThrottlesOf(targets, placement, admin, context);
}

// Returns the topics of `targets` that the cluster didn't list. They don't exist, or are hidden from the user.
std::vector<std::string> FindUnlistedTopics(const ReplicaAssignments& targets, const ClusterPlacement& placement) {
  std::set<std::string> topics;
  for (const auto& [name, replicas] : targets) {
    if (!placement.present.contains({name.topic, 0})) topics.insert(name.topic);
  }
  return {topics.begin(), topics.end()};
}

absl::Status CheckReassignArgs(const ReassignArgs& args) {
  if (args.generate + args.execute + args.verify + args.cancel + args.list != 1)
    return Bad("Command must include exactly one action: --generate, --execute, --verify, --cancel, --list");
  if (args.generate && (args.topics_file.empty() || args.broker_list.empty()))
    return Bad("--generate needs --topics-to-move-json-file and --broker-list");
  if (!args.generate && (!args.topics_file.empty() || !args.broker_list.empty() || args.ignore_racks))
    return Bad("--topics-to-move-json-file, --broker-list and --disable-rack-aware go with --generate only");
  if ((args.generate || args.list) != args.reassignment_file.empty())
    return Bad("--execute, --verify and --cancel need --reassignment-json-file, and the other actions don't take it");
  if (!args.execute && (args.throttle >= 0 || args.additional || args.keep_factor))
    return Bad("--throttle, --additional and --disallow-replication-factor-change go with --execute only");
  if (!args.execute && args.move_throttle >= 0)
    return Bad("--replica-alter-log-dirs-throttle goes with --execute only");
  if (args.preserve_throttles && !args.verify && !args.cancel)
    return Bad("--preserve-throttles goes with --verify and --cancel only");
  return absl::OkStatus();
}

absl::Status RunReassign(const ReassignArgs& args, const Context& context) {
  if (absl::Status misuse = CheckReassignArgs(args); !misuse.ok()) return misuse;
  const absl::StatusOr<std::unique_ptr<AdminClient>> admin = Connect(context, args.connection);
  if (!admin.ok()) return admin.status();
  if (args.list) return PrintReassignments(**admin, context);
  if (args.generate) return GenerateReassignments(args, **admin, context);
  // For --verify and --cancel, the file may list no partitions. These actions then only clear the brokers' throttles.
  const absl::StatusOr<ReassignmentFile> file = ReadReassignmentFile(context, args.reassignment_file, !args.execute);
  if (!file.ok()) return file.status();
  const absl::StatusOr<ClusterPlacement> placement = ReadPlacement(**admin, Cordons::kSkip);
  if (!placement.ok()) return placement.status();
  const absl::StatusOr<FoundReplicas> found = FindReplicas(**admin, *placement, file->directories);
  if (!found.ok()) return found.status();
  // --cancel works even on topics that the user isn't allowed to see. But it can't clear those topics' throttles, so it
  // reports an error after it has cancelled the reassignments.
  const absl::Status hidden = RequireTopicsVisible(**admin, FindUnlistedTopics(file->replicas, *placement));
  if (args.cancel) {
    const absl::Status cancelled = CancelListed(args, file->replicas, *found, *placement, **admin, context);
    return cancelled.ok() && !args.preserve_throttles ? hidden : cancelled;
  }
  if (!hidden.ok()) return hidden;
  if (args.execute) return ExecuteReassignments(args, *file, *found, *placement, **admin, context);
  return VerifyReassignments(args, *file, *found, *placement, **admin, context);
}

}  // namespace

void AddReassignPartitionsCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("reassign-partitions", "Move replicas as a JSON file says (kafka-reassign-partitions.sh)");
  command->footer(
      "The command differs from Kafka's tool in these ways. It refuses an unknown broker as a target, and accepts\n"
      "a stopped one with a warning. --generate accepts a mix of brokers with and without racks. It writes\n"
      "log_dirs as \"any\", except in the rollback file of replicas that it moves between directories. It refuses a\n"
      "file with an unknown key, except \"comment\", the \"offset\" of delete-records, and keys that begin with an\n"
      "underscore.");
  auto args = std::make_shared<ReassignArgs>();
  AddConnectionOptions(command, &args->connection);
  command->add_flag("--generate", args->generate, "Propose a reassignment file; changes nothing");
  command->add_flag("--execute", args->execute, "Start the file's reassignments");
  command->add_flag("--verify", args->verify,
                    "Show the state of the file's reassignments; clear the throttles once all have ended");
  command->add_flag("--cancel", args->cancel, "Cancel the file's reassignments, and clear the throttles");
  command->add_flag("--list", args->list, "List the reassignments in progress");
  command
      ->add_option("--reassignment-json-file", args->reassignment_file,
                   R"({"version": 1, "partitions": [{"topic": "mail", "partition": 0, "replicas": [1, 2]}]})")
      ->type_name("FILE");
  command
      ->add_option("--topics-to-move-json-file", args->topics_file, R"({"version": 1, "topics": [{"topic": "mail"}]})")
      ->type_name("FILE");
  command->add_option("--broker-list", args->broker_list, "The brokers that should hold these topics")
      ->type_name("ID,...");
  command->add_flag("--disable-rack-aware", args->ignore_racks, "Ignore the brokers' racks");
  command->add_option("--throttle", args->throttle, "Copy at most this many bytes per second on each broker")
      ->type_name("BYTES")
      ->transform(WholeNumber(-1, INT64_MAX));
  command
      ->add_option("--replica-alter-log-dirs-throttle", args->move_throttle,
                   "Move at most this many bytes per second between the directories of each broker")
      ->type_name("BYTES")
      ->transform(WholeNumber(-1, INT64_MAX));
  AddKafkaTimeoutOption(command, &args->connection, "The same as --timeout-ms");
  command->add_flag("--additional", args->additional, "Start even if other reassignments are in progress");
  command->add_flag("--preserve-throttles", args->preserve_throttles, "Don't clear the throttles");
  command->add_flag("--disallow-replication-factor-change", args->keep_factor,
                    "Refuse to change the replication factor");
  command->callback([args, context] {
    const absl::Status status = RunReassign(*args, *context);
    context->exit_code = status.ok() ? kExitOk : Fail(*context, status);
  });
}

}  // namespace quorate::cli
