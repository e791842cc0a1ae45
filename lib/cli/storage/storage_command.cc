// `quorate storage` is the counterpart of kafka-storage.sh. It generates ids, and formats and inspects data
// directories. It also recovers a lost quorum.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/context.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/storage/release_versions.h"
#include "cli/storage/storage_format.h"
#include "quorate/cluster_name.h"
#include "quorate/metadata_directory.h"
#include "quorate/quorum_recovery.h"
#include "quorate/storage_adapters.h"

namespace quorate::cli {

// ---- Storage recovery -----------------------------------------------------------------------------------------------
//
// `quorate storage recover-quorum` is for a cluster that has lost a majority of its voters. It shows the surviving
// nodes' metadata logs, and forms a new quorum from the most complete log (quorate/quorum_recovery.h).

struct RecoveryArgs {
  std::vector<std::string> configs = {};
  std::vector<int32_t> other_brokers = {};  // ids of the surviving brokers on other machines
  bool execute = false;
  int32_t rejoin_epoch = 0;  // the value of --rejoin; 0 if not given
};

namespace {

constexpr size_t kLostPartitionsShown = 20;
constexpr absl::string_view kContradicted =
    " has committed records that the last leader lacked. The two sides' logs can't be compared, and their partitions "
    "may differ at the same offsets. Follow \"Older copies\" in docs/manual/operations.md";

struct Survivor {
  NodeOptions options = {};
  FileStorageOptions storage = {};
  StoredQuorum stored = {};
};

absl::StatusOr<std::vector<Survivor>> InspectSurvivors(const RecoveryArgs& args, const Context& context) {
  std::vector<Survivor> survivors;
  for (const std::string& config : args.configs) {
    absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, config, {});
    if (!options.ok()) return options.status();
    const absl::StatusOr<std::string> path = FindMetadataDirectory(*options, context.files);
    if (!path.ok()) return path.status();
    const FileStorageOptions storage{
        .path = *path, .segment_bytes = options->metadata_segment_bytes, .files = context.files};
    absl::StatusOr<StoredQuorum> stored = InspectQuorumDirectory(storage);
    if (!stored.ok()) return stored.status();
    if (stored->replica.id != options->id) {
      return Bad(absl::StrCat(*path, " belongs to node ", stored->replica.id.value(), ", but node.id in ", config,
                              " is ", options->id.value()));
    }
    for (const Survivor& other : survivors) {
      if (other.stored.cluster_id != stored->cluster_id) {
        return Bad(absl::StrCat(*path, " and ", other.storage.path, " belong to different clusters"));
      }
      if (args.rejoin_epoch == 0 && AreFoundedApart(other.stored, *stored)) {
        return Bad(absl::StrCat(*path, " and ", other.storage.path,
                                " were founded separately, so their logs can't be compared. Run this command on each "
                                "alone, and then pass only the nodes of the history to keep"));
      }
      if (other.stored.contradicted != stored->contradicted) {
        return Bad(absl::StrCat(stored->contradicted ? *path : other.storage.path, kContradicted,
                                ", and pass only the nodes of one side"));
      }
      if (other.options.id == options->id) return Bad(absl::StrCat("node ", options->id.value(), " is given twice"));
    }
    survivors.push_back({*std::move(options), storage, *std::move(stored)});
  }
  // Put the node with the most complete log first. If two logs are equally complete, prefer a controller, because a
  // broker would have to be reconfigured before it could become a voter.
  std::stable_sort(survivors.begin(), survivors.end(), [](const Survivor& a, const Survivor& b) {
    return std::pair(a.stored.log_end, a.options.is_controller) > std::pair(b.stored.log_end, b.options.is_controller);
  });
  return survivors;
}

std::string AppendTimeText(absl::Time time) {
  return time == absl::InfinitePast() ? "unknown" : absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", time, absl::UTCTimeZone());
}

std::string VoterIdsText(const std::vector<Voter>& voters) {
  const auto id = [](std::string* out, const Voter& voter) { absl::StrAppend(out, voter.key.id.value()); };
  return voters.empty() ? "-" : absl::StrJoin(voters, ",", id);
}

void PrintSurvivors(const std::vector<Survivor>& survivors, std::ostream& out) {
  constexpr char kRow[] = "%-6s %-10s %-12s %-21s %-10s %s\n";
  out << absl::StrFormat(kRow, "NODE", "LOG-EPOCH", "LOG-END", "LAST-APPEND", "VOTERS", "DIRECTORY");
  for (const Survivor& each : survivors) {
    const StoredQuorum& stored = each.stored;
    out << absl::StrFormat(kRow, absl::StrCat(stored.replica.id.value()), absl::StrCat(stored.log_end.epoch.value()),
                           absl::StrCat(stored.log_end.end.value()), AppendTimeText(stored.last_append),
                           VoterIdsText(stored.voters), each.storage.path);
  }
  out << "\nOf these, node " << survivors.front().options.id.value()
      << " has the best log: the highest LOG-EPOCH, then the highest LOG-END.\n";
  if (const HistoryId& history = survivors.front().stored.history; !history.is_zero()) {
    out << "It has history " << history.ToString() << ". Compare it only with logs of that history.\n";
  }
}

bool HasAcceptedLoss(const std::vector<Survivor>& survivors) {
  return std::ranges::any_of(survivors, [](const Survivor& each) { return each.stored.loss_accepted; });
}

void PrintMetadataLoss(const std::vector<Survivor>& survivors, const Context& context) {
  const StoredQuorum& best = survivors.front().stored;
  std::vector<Voter> missing = best.voters;
  for (const Survivor& each : survivors) {
    std::erase_if(missing, [&](const Voter& voter) { return voter.key.Matches(each.stored.replica); });
  }
  *context.out << "Lost metadata: all changes from offset " << best.log_end.end.value() << " on";
  if (!missing.empty())
    *context.out << ", which the missing voters (" << VoterIdsText(missing) << ") may have committed";
  *context.out << ".\n";
  // An observer that is ahead of all these voters shows that they are backups, or lack a voter's records.
  const bool best_votes =
      std::ranges::any_of(best.voters, [&](const Voter& voter) { return voter.key.Matches(best.replica); });
  if (missing.size() * 2 < best.voters.size() && best_votes && !HasAcceptedLoss(survivors)) {
    Warn(context,
         "these directories are a majority of the voters. Unless they are backups or report a history conflict, no "
         "recovery is needed: just start these nodes");
  }
}

void PrintPartitions(std::ostream& out, absl::string_view what, const std::vector<std::string>& names,
                     bool is_complete) {
  out << what << ": " << (is_complete ? "" : "unknown, at least ") << names.size();
  const auto shown = absl::MakeConstSpan(names).subspan(0, kLostPartitionsShown);
  if (!names.empty()) out << " (" << absl::StrJoin(shown, ", ") << (shown.size() < names.size() ? ", ...)" : ")");
  out << ".\n";
}

// A surviving broker whose metadata log is shorter than the best log. Its directory may be an older backup.
struct OlderSurvivor {
  MetadataImagePtr image;      // the broker's own metadata
  bool is_last_state = false;  // true if `image` shows the broker fenced or shutting down, and it has stayed down
};

absl::StatusOr<std::map<NodeId, OlderSurvivor>> FindOlderSurvivors(const std::vector<Survivor>& survivors,
                                                                   const MetadataImage& best) {
  std::map<NodeId, OlderSurvivor> older;
  for (const Survivor& each : survivors) {
    if (!each.options.is_broker || each.stored.log_end == survivors.front().stored.log_end) continue;
    const absl::StatusOr<MetadataImagePtr> image = ReadMetadataDirectory(each.storage);
    if (!image.ok()) return image.status();
    const BrokerInfo* then = (*image)->FindBroker(each.options.id);
    const BrokerInfo* now = best.FindBroker(each.options.id);
    const bool has_stayed_down = then != nullptr && now != nullptr && then->epoch == now->epoch && !now->active();
    older[each.options.id] = {*image, has_stayed_down && !then->active()};
  }
  return older;
}

// Prints which partitions lose records in the recovery. The report is based on the surviving metadata log, which may be
// outdated. The report therefore includes the time of that log's last append.
absl::Status PrintRecordLoss(const std::vector<Survivor>& survivors, const RecoveryArgs& args, const Context& context) {
  const absl::StatusOr<MetadataImagePtr> image = ReadMetadataDirectory(survivors.front().storage);
  if (!image.ok()) return image.status();
  std::set<int32_t> brokers(args.other_brokers.begin(), args.other_brokers.end());
  std::set<int32_t> uncompared = brokers;
  for (const Survivor& each : survivors) {
    uncompared.erase(each.options.id.value());
    if (each.options.is_broker && each.stored.log_end.end > Offset(0)) brokers.insert(each.options.id.value());
  }
  const absl::StatusOr<std::map<NodeId, OlderSurvivor>> older = FindOlderSurvivors(survivors, **image);
  if (!older.ok()) return older.status();
  const auto holds = [&](NodeId broker, const PartitionId& id) {
    const auto found = older->find(broker);
    if (found == older->end()) return brokers.contains(broker.value());
    const std::optional<PartitionInfo> known = found->second.image->FindPartition(id.topic, id.partition);
    return known.has_value() && known->HasReplica(broker);
  };
  const auto is_current = [&](NodeId broker) { return !older->contains(broker) || older->at(broker).is_last_state; };
  std::vector<std::string> lost;
  std::vector<std::string> behind;
  size_t intact = 0;
  (*image)->ForEachTopic([&](const TopicInfo& topic) {
    (*image)->ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
      const auto has_replica = [&](NodeId broker) { return holds(broker, id); };
      const auto is_complete = [&](NodeId broker) { return has_replica(broker) && is_current(broker); };
      if (std::ranges::any_of(partition.isr, is_complete) || std::ranges::any_of(partition.elr, is_complete)) {
        ++intact;
      } else {
        (std::ranges::any_of(partition.replicas, has_replica) ? behind : lost)
            .push_back(absl::StrCat(topic.name, "-", id.partition));
      }
      return true;
    });
    return true;
  });
  std::ostream& out = *context.out;
  out << "Surviving brokers: " << (brokers.empty() ? "none" : absl::StrJoin(brokers, ","))
      << ". Name the survivors on other machines with --other-brokers.\n";
  PrintPartitions(out, "Partitions that lose all records", lost, true);
  PrintPartitions(out, "Partitions that may lose their newest records", behind, uncompared.empty());
  out << "Partitions that only the lost metadata knows aren't counted. Brokers keep them as strays.\n";
  for (const auto& entry : *older) {
    if (is_current(entry.first)) continue;
    out << "Broker " << entry.first.value()
        << " has an older metadata log, so its directory may be a backup. Its replicas don't count as in sync.\n";
  }
  if (!uncompared.empty()) {
    out << "The logs of these brokers weren't compared: " << absl::StrJoin(uncompared, ",")
        << ". If any of them has newer metadata, a replica that this report counts as in sync may lack acknowledged "
           "records.\n";
  }
  out << "Partitions with a surviving replica that was in sync at "
      << AppendTimeText(survivors.front().stored.last_append) << ": " << intact << ".\n";
  return absl::OkStatus();
}

absl::Status RejoinSurvivors(absl::Span<const Survivor> survivors, Epoch epoch, std::ostream& out) {
  for (const Survivor& each : survivors) {
    const absl::StatusOr<std::string> kept = RejoinQuorum(each.storage, epoch);
    if (!kept.ok()) return kept.status();
    out << "Node " << each.options.id.value() << " will join the new quorum. Its old metadata log is in " << *kept
        << ".\n";
    if (each.options.is_controller) {
      out << "Without controller.quorum.voters or auto-join, it votes again only after: quorate metadata-quorum "
             "add-controller\n";
    }
  }
  return absl::OkStatus();
}

}  // namespace

int RunStorageRecovery(const RecoveryArgs& args, const Context& context) {
  const absl::StatusOr<std::vector<Survivor>> survivors = InspectSurvivors(args, context);
  if (!survivors.ok()) return Fail(context, survivors.status());
  std::ostream& out = *context.out;
  if (survivors->front().stored.contradicted)
    Warn(context, absl::StrCat(survivors->front().storage.path, kContradicted));
  if (args.rejoin_epoch != 0) {
    const absl::Status rejoined = RejoinSurvivors(*survivors, Epoch(args.rejoin_epoch), out);
    return rejoined.ok() ? kExitOk : Fail(context, rejoined);
  }
  PrintSurvivors(*survivors, out);
  PrintMetadataLoss(*survivors, context);
  if (absl::Status shown = PrintRecordLoss(*survivors, args, context); !shown.ok()) return Fail(context, shown);
  if (!args.execute) {
    out << (HasAcceptedLoss(*survivors) ? "\nDamaged records are set aside, as accept-loss asks."
                                        : "\nNothing was changed.")
        << " Compare all survivors, then add --execute on the machine with the best log.\n";
    return kExitOk;
  }
  const Survivor& best = survivors->front();
  if (!best.options.is_controller) {
    return Fail(context, absl::StrCat("node ", best.options.id.value(), " has the best log, but isn't a controller"),
                "Give it the controller role and a controller listener, or leave it out and accept the larger loss");
  }
  if (best.options.quorate_version_max < kQuorateVersionRecovery) {
    return Fail(context,
                absl::StrCat("a recovery raises quorate.version to ", kQuorateVersionRecovery,
                             ", but quorate.version.max is ", best.options.quorate_version_max),
                "Remove that setting, install this release on all nodes, and repeat the command. Nothing was changed");
  }
  const absl::StatusOr<Epoch> epoch = FormNewQuorum(best.storage);
  if (!epoch.ok()) return Fail(context, epoch.status());
  out << "\nNode " << best.options.id.value() << " is the only voter of a new quorum, from epoch " << epoch->value()
      << " on. Start it first.\nOn each survivor that isn't listed above, run: quorate storage recover-quorum -c FILE "
      << "--rejoin " << epoch->value() << "\n"
      << "Each partition waits for all its brokers, and then the best log leads. For a broker that won't return, run: "
         "quorate cluster unregister --id N\n"
      << "Retention and compaction pause until you have checked the restored settings. Then run: quorate cluster "
         "confirm-recovery\n";
  const absl::Status rejoined = RejoinSurvivors(absl::MakeConstSpan(*survivors).subspan(1), *epoch, out);
  return rejoined.ok() ? kExitOk : Fail(context, rejoined);
}

// ---- Storage info ---------------------------------------------------------------------------------------------------
//
// `quorate storage info` shows the identity of a node's data directories, and lists any problems with them.

namespace {

struct InfoArgs {
  std::string config;
  OutputFormat format = OutputFormat::kHuman;
};

using Json = nlohmann::ordered_json;

struct Findings {
  std::vector<std::string> directories;  // the configured directories that exist
  std::optional<DirectoryIdentity> identity;
  std::string cluster;  // the cluster id as text
  std::vector<std::string> problems;
};

// Reports a problem if the metadata directory was formatted for a dynamic quorum, but the configuration lists static
// voters.
void CheckQuorumKind(const NodeOptions& options, const DirectoryIdentity& identity, Findings* findings) {
  if (identity.initial_voters && !options.static_voters.empty()) {
    findings->problems.emplace_back(
        "The directory was formatted for a dynamic quorum, so controller.quorum.voters in the configuration is "
        "ignored; use controller.quorum.bootstrap.servers.");
  }
}

void Look(const Context& context, const NodeOptions& options, const std::string& path, Findings* findings) {
  const auto problem = [&](const std::string& text) { findings->problems.push_back(text); };
  absl::StatusOr<bool> exists = context.files->Exists(path);
  if (!exists.ok()) return problem(std::string(exists.status().message()));
  if (!*exists) return problem(absl::StrCat(path, " does not exist"));
  absl::StatusOr<bool> directory = context.files->IsDirectory(path);
  if (!directory.ok()) return problem(std::string(directory.status().message()));
  if (!*directory) return problem(absl::StrCat(path, " is not a directory"));
  findings->directories.push_back(path);
  auto identity = ReadDirectoryIdentity(context.files, path);
  if (!identity.ok()) {
    return problem(absl::StrCat("Error loading ", path, "/meta.properties: ", identity.status().message()));
  }
  if (!identity->has_value()) return problem(absl::StrCat(path, " is not formatted."));
  const DirectoryIdentity& found = **identity;
  const std::string cluster = ReadClusterName(context.files, path).value_or(found.cluster_id.ToString());
  if (found.node_id != options.id) {
    problem(
        absl::StrCat(path, " belongs to node ", found.node_id.value(), ", and node.id is ", options.id.value(), "."));
  }
  if (findings->identity && findings->identity->cluster_id != found.cluster_id) {
    problem(absl::StrCat(path, " belongs to cluster ", cluster, ", but another directory belongs to cluster ",
                         findings->cluster, "."));
  }
  if (path == options.metadata_dir()) CheckQuorumKind(options, found, findings);
  if (findings->identity) return;
  findings->identity = found;
  findings->cluster = cluster;
}

void PrintHuman(std::ostream& out, const Findings& findings) {
  if (!findings.directories.empty()) {
    out << (findings.directories.size() == 1 ? "Found log directory:\n" : "Found log directories:\n");
    for (const std::string& path : findings.directories) out << "  " << path << '\n';
    out << '\n';
  }
  if (findings.identity) {
    out << "Found metadata: {cluster.id=" << findings.cluster
        << ", directory.id=" << findings.identity->directory_id.ToString()
        << ", node.id=" << findings.identity->node_id.value() << ", version=1}\n\n";
  }
  if (!findings.problems.empty()) {
    out << (findings.problems.size() == 1 ? "Found problem:\n" : "Found problems:\n");
    for (const std::string& problem : findings.problems) out << "  " << problem << '\n';
    out << '\n';
  }
}

void PrintJson(std::ostream& out, const Findings& findings) {
  Json metadata = nullptr;
  if (findings.identity) {
    metadata = Json{{"clusterId", findings.cluster},
                    {"directoryId", findings.identity->directory_id.ToString()},
                    {"nodeId", findings.identity->node_id.value()},
                    {"version", 1}};
    Json voters = nullptr;
    if (findings.identity->initial_voters) {
      voters = Json::array();
      for (const Voter& voter : *findings.identity->initial_voters) {
        Json endpoints = Json::array();
        for (const Endpoint& endpoint : voter.endpoints) endpoints.push_back(endpoint.ToString());
        voters.push_back(Json{{"id", voter.key.id.value()},
                              {"directoryId", voter.key.directory.ToString()},
                              {"endpoints", std::move(endpoints)}});
      }
    }
    metadata["initialVoters"] = std::move(voters);
  }
  WriteJson(
      out,
      Json{{"directories", findings.directories}, {"metadata", std::move(metadata)}, {"problems", findings.problems}});
}

// Returns kExitFailure if it finds a problem.
int RunStorageInfo(const InfoArgs& args, const Context& context) {
  absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, args.config, {});
  if (!options.ok()) return Fail(context, options.status());
  Findings findings;
  const absl::StatusOr<std::string> found = FindMetadataDirectory(*options, context.files);
  if (found.ok()) options->metadata_log_dir = *found;
  for (const std::string& path : DirectoriesOf(*options)) Look(context, *options, path, &findings);
  if (!found.ok() && findings.problems.empty()) findings.problems.emplace_back(found.status().message());
  if (args.format == OutputFormat::kJson) {
    PrintJson(*context.out, findings);
  } else {
    PrintHuman(*context.out, findings);
  }
  return findings.problems.empty() ? kExitOk : kExitFailure;
}

}  // namespace

// ---- Storage command ------------------------------------------------------------------------------------------------

namespace {

void AddFormat(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand("format", "Prepare a node's data directories for their first start");
  auto args = std::make_shared<FormatArgs>();
  command->add_option("-c,--config", args->config, "The node's properties file")->type_name("FILE")->required();
  command->add_option("-t,--cluster-id", args->cluster_id, "The cluster's id, from quorate storage random-uuid")
      ->type_name("ID")
      ->required();
  command->add_flag("-g,--ignore-formatted", args->ignore_formatted, "Leave formatted directories as they are");
  command->add_flag("-s,--standalone", args->standalone, "Start a dynamic quorum with this controller alone");
  command
      ->add_option("-I,--initial-controllers", args->initial_controllers,
                   "Start a dynamic quorum with these controllers; give each of them the same list")
      ->type_name("ID@HOST:PORT:DIRECTORY_ID,...");
  command->add_flag("-N,--no-initial-controllers", args->no_initial_controllers,
                    "Format a controller that will join an existing quorum");
  command
      ->add_option("-r,--release-version", args->versions.release,
                   "A Kafka release; accepted for Kafka's scripts, but has no effect")
      ->type_name("RELEASE");
  command->add_option("-f,--feature", args->versions.features, "The level of a feature; may be repeated")
      ->type_name("FEATURE=LEVEL")
      ->allow_extra_args(false);
  command
      ->add_option("-S,--add-scram", args->scram_users,
                   "An initial user of a new cluster; give the same users on all controllers")
      ->type_name("SCRAM-SHA-512=[name=NAME,password=PASSWORD]")
      ->allow_extra_args(false);
  command->callback([args, context] { context->exit_code = RunStorageFormat(*args, *context); });
}

void AddInfo(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand("info", "Show what a node's data directories hold");
  auto args = std::make_shared<InfoArgs>();
  command->add_option("-c,--config", args->config, "The node's properties file")->type_name("FILE")->required();
  AddOutputOption(command, &args->format);
  command->callback([args, context] { context->exit_code = RunStorageInfo(*args, *context); });
}

void AddVersions(CLI::App* storage, Context* context) {
  CLI::App* mapping = storage->add_subcommand("version-mapping", "Show the levels of all features at a release");
  auto release = std::make_shared<std::string>();
  mapping->add_option("-r,--release-version", *release, "The release [the newest]")->type_name("RELEASE");
  mapping->callback([release, context] { context->exit_code = RunVersionMapping(*release, *context); });
  CLI::App* dependencies = storage->add_subcommand("feature-dependencies", "Show the dependencies of feature levels");
  auto features = std::make_shared<std::vector<std::string>>();
  dependencies->add_option("-f,--feature", *features, "A feature to show; may be repeated")
      ->type_name("FEATURE=LEVEL")
      ->allow_extra_args(false)
      ->required();
  dependencies->callback([features, context] { context->exit_code = RunFeatureDependencies(*features, *context); });
}

void AddRecovery(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand(
      "recover-quorum", "After losing most voters: compare the stopped survivors' logs, and form a new quorum");
  auto args = std::make_shared<RecoveryArgs>();
  command
      ->add_option("-c,--config", args->configs,
                   "A survivor's properties file; repeat for each survivor on this machine")
      ->type_name("FILE")
      ->allow_extra_args(false)
      ->required();
  command->add_option("--other-brokers", args->other_brokers, "Brokers on other machines that still have their disks")
      ->type_name("ID,...")
      ->delimiter(',')
      ->transform(WholeNumber(0, INT32_MAX));
  CLI::Option* execute = command->add_flag("--execute", args->execute, "Form the new quorum, and accept the loss");
  command->add_option("--rejoin", args->rejoin_epoch, "Let these survivors join the quorum that --execute formed")
      ->type_name("EPOCH")
      ->transform(WholeNumber(1, INT32_MAX))
      ->excludes(execute);
  command->callback([args, context] { context->exit_code = RunStorageRecovery(*args, *context); });
}

}  // namespace

void AddStorageCommand(CLI::App* app, Context* context) {
  CLI::App* storage =
      app->add_subcommand("storage", "Generate ids; format and inspect data directories (kafka-storage.sh)");
  storage->require_subcommand(1);
  storage->add_subcommand("random-uuid", "Print a fresh id, for a cluster or a directory")->callback([context] {
    *context->out << NewUuid(context->random).ToString() << '\n';
    context->exit_code = kExitOk;
  });
  AddFormat(storage, context);
  AddInfo(storage, context);
  AddVersions(storage, context);
  AddTransferCommands(storage, context);
  AddRecovery(storage, context);
}

}  // namespace quorate::cli
