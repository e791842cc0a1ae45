#include "cli/storage/storage_recovery.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <optional>
#include <ostream>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/types/span.h"
#include "cli/common/checks.h"
#include "cli/storage/storage_format.h"
#include "quorate/cluster_name.h"
#include "quorate/metadata_directory.h"
#include "quorate/migration.h"
#include "quorate/quorum_recovery.h"
#include "quorate/storage_adapters.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

constexpr size_t kLostPartitionsShown = 20;
constexpr absl::string_view kContradicted =
    " has committed records that the last leader lacked. The two sides' logs can't be compared, and their partitions "
    "may differ at the same offsets. Follow \"Older copies\" in docs/manual/recover.md";

struct Survivor {
  NodeOptions options = {};
  FileStorageOptions storage = {};
  StoredQuorum stored = {};
  bool is_configured = false;  // otherwise `options` has only what the directory shows
  bool is_of_cluster = true;   // an instance or a node, and no QuorumMember
};

absl::Status CheckComparable(const std::vector<Survivor>& survivors, const std::string& path,
                             const StoredQuorum& stored, const RecoveryArgs& args) {
  for (const Survivor& other : survivors) {
    if (other.stored.cluster_id != stored.cluster_id) {
      return Bad(absl::StrCat(path, " and ", other.storage.path, " belong to different clusters"));
    }
    if (args.rejoin_epoch == 0 && AreFoundedApart(other.stored, stored)) {
      return Bad(absl::StrCat(path, " and ", other.storage.path,
                              " were founded separately, so their logs can't be compared. Run this command on each "
                              "alone, and then pass only the nodes of the history to keep"));
    }
    if (other.stored.contradicted != stored.contradicted) {
      return Bad(absl::StrCat(stored.contradicted ? path : other.storage.path, kContradicted,
                              ", and pass only the nodes of one side"));
    }
    if (other.options.id == stored.replica.id)
      return Bad(absl::StrCat("node ", stored.replica.id.value(), " is given twice"));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Survivor>> InspectSurvivors(const RecoveryArgs& args, const Context& context) {
  std::vector<Survivor> survivors;
  if (args.env && args.configs.size() > 1) return Bad("--env describes one node, so it takes at most one --config");
  for (const std::string& file : args.configs.empty() ? std::vector<std::string>(1) : args.configs) {
    const ConfigArgs config{.config = file, .env = args.env};
    absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, config);
    if (!options.ok()) return options.status();
    const absl::StatusOr<std::string> path = FindMetadataDirectory(*options, context.files);
    if (!path.ok()) return path.status();
    const FileStorageOptions storage{
        .path = *path, .segment_bytes = options->metadata_segment_bytes, .files = context.files};
    absl::StatusOr<StoredQuorum> stored = InspectQuorumDirectory(storage);
    if (!stored.ok()) return stored.status();
    if (stored->replica.id != options->id) {
      return Bad(absl::StrCat(*path, " belongs to node ", stored->replica.id.value(), ", but node.id in ",
                              config.source(), " is ", options->id.value()));
    }
    if (absl::Status fits = CheckComparable(survivors, *path, *stored, args); !fits.ok()) return fits;
    if (stored->contradicted) Warn(context, absl::StrCat(*path, kContradicted));
    survivors.push_back({*std::move(options), storage, *std::move(stored), /*is_configured=*/true});
  }
  // Put the node with the most complete log first. If two logs are equally complete, prefer a controller, because a
  // broker would have to be reconfigured before it could become a voter.
  std::stable_sort(survivors.begin(), survivors.end(), [](const Survivor& a, const Survivor& b) {
    return std::pair(a.stored.log_end, a.options.is_controller) > std::pair(b.stored.log_end, b.options.is_controller);
  });
  return survivors;
}

bool IsStoredVoter(const StoredQuorum& stored) {
  return std::ranges::any_of(stored.voters, [&](const Voter& voter) { return voter.key.Matches(stored.replica); });
}

bool HasKafkaJournal(FileSystem* files, const std::string& path) {
  const auto is_journal = [](const std::string& name) { return name.starts_with("quorate-journal."); };
  return std::ranges::any_of(files->List(path).value_or(std::vector<std::string>()), is_journal);
}

bool HasEntry(const Context& context, const std::string& directory, absl::string_view name) {
  return context.files->Exists(absl::StrCat(directory, "/", name)).value_or(false);
}

// The best log comes first. Among equals that is a voter's, because an observer needs other options before it can lead.
absl::StatusOr<std::vector<Survivor>> InspectMembers(const std::vector<std::string>& paths, const RecoveryArgs& args,
                                                     const Context& context) {
  std::vector<Survivor> members;
  for (const std::string& path : paths) {
    const FileStorageOptions storage{.path = path, .files = context.files};
    const absl::StatusOr<StoredQuorum> stored = InspectQuorumDirectory(storage);
    if (ReasonOf(stored.status()) == Reason::kNotFormatted)
      return Bad(absl::StrCat("no member has run on ", path, ": name its storage.path"));
    if (!stored.ok()) return stored.status();
    if (absl::Status fits = CheckComparable(members, path, *stored, args); !fits.ok()) return fits;
    if (stored->contradicted) Warn(context, absl::StrCat(path, kContradicted));
    members.push_back({.storage = storage, .stored = *stored});
    members.back().options.id = stored->replica.id;
    members.back().options.is_broker = HasKafkaJournal(context.files, path);
    members.back().is_of_cluster = members.back().options.is_broker || HasEntry(context, path, "role-cluster") ||
                                   HasEntry(context, path, "quorate-raft");
  }
  std::stable_sort(members.begin(), members.end(), [](const Survivor& a, const Survivor& b) {
    return std::pair(a.stored.log_end, IsStoredVoter(a.stored)) > std::pair(b.stored.log_end, IsStoredVoter(b.stored));
  });
  return members;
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
  if (survivors.size() == 1) {
    out << "\nOf all survivors, the best log has the highest LOG-EPOCH, then the highest LOG-END.\n";
  } else {
    out << "\nOf these, node " << survivors.front().options.id.value()
        << " has the best log: the highest LOG-EPOCH, then the highest LOG-END.\n";
  }
  if (const HistoryId& history = survivors.front().stored.history; !history.is_zero()) {
    out << "Node " << survivors.front().options.id.value() << " has history " << history.ToString()
        << ". Compare it only with logs of that history.\n";
  }
}

bool HasAcceptedLoss(const std::vector<Survivor>& survivors) {
  return std::ranges::any_of(survivors, [](const Survivor& each) { return each.stored.loss_accepted; });
}

void PrintLogLoss(absl::string_view what, const std::vector<Survivor>& survivors, const Context& context) {
  const StoredQuorum& best = survivors.front().stored;
  std::vector<Voter> missing = best.voters;
  for (const Survivor& each : survivors) {
    std::erase_if(missing, [&](const Voter& voter) { return voter.key.Matches(each.stored.replica); });
  }
  *context.out << "Lost " << what << ": all changes from offset " << best.log_end.end.value() << " on";
  if (!missing.empty())
    *context.out << ", which the missing voters (" << VoterIdsText(missing) << ") may have committed";
  *context.out << ".\n";
  // An observer that is ahead of all these voters shows that they are backups, or lack a voter's records.
  if (missing.size() * 2 < best.voters.size() && IsStoredVoter(best) && !HasAcceptedLoss(survivors)) {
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
  std::vector<std::string> importing;
  size_t intact = 0;
  (*image)->ForEachTopic([&](const TopicInfo& topic) {
    if ((*image)->KindOf(topic.id) == TopicKind::kOwnership) return true;
    (*image)->ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
      const auto has_replica = [&](NodeId broker) { return holds(broker, id); };
      const auto is_complete = [&](NodeId broker) { return has_replica(broker) && is_current(broker); };
      // A Raft group commits on any majority, so no single replica is known to be complete.
      const bool is_intact =
          (*image)->KindOf(id.topic) == TopicKind::kRaft
              ? 2 * std::ranges::count_if(partition.replicas, is_complete) > std::ssize(partition.replicas)
              : std::ranges::any_of(partition.isr, is_complete) || std::ranges::any_of(partition.elr, is_complete);
      if (AwaitsImport(partition) && (*image)->KindOf(id.topic) == TopicKind::kRecords)
        importing.push_back(absl::StrCat(topic.name, "-", id.partition));
      if (is_intact) {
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
  out << "Surviving brokers: " << (brokers.empty() ? "none" : absl::StrJoin(brokers, ",")) << ".\n";
  std::vector<int32_t> unnamed;
  (*image)->ForEachBroker([&](const BrokerInfo& broker) {
    if (!brokers.contains(broker.id.value())) unnamed.push_back(broker.id.value());
    return true;
  });
  if (!unnamed.empty()) {
    out << "The next figures hold only if these brokers have lost their disks: " << absl::StrJoin(unnamed, ",")
        << ". Name those that still have them with --other-brokers, which changes only this report.\n";
  }
  PrintPartitions(out, "Partitions that lose all records", lost, true);
  PrintPartitions(out, "Partitions that may lose their newest records", behind, uncompared.empty());
  if (!importing.empty()) {
    PrintPartitions(out, "Partitions that stop waiting for their import", importing, true);
    Warn(context,
         "an import is pending, so a replica without Kafka's records may lead. After the recovery, delete these "
         "topics, and begin their move again");
  }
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
    const NodeOptions& options = each.options;
    out << "Node " << options.id.value() << " will join the new quorum. Its old "
        << (each.is_configured ? "metadata " : "") << "log is in " << *kept << ".\n";
    if (each.is_configured && options.is_controller && options.static_voters.empty() && !options.auto_join)
      out << "It votes again once you have started it, and named it in: quorate member set LIST\n";
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Survivor>> FindSurvivors(const std::vector<std::string>& paths, const RecoveryArgs& args,
                                                    const Context& context) {
  return paths.empty() ? InspectSurvivors(args, context) : InspectMembers(paths, args, context);
}

// The general remedies are those of a node's configuration.
int FailRecovery(const Context& context, const absl::Status& status, bool is_configured) {
  return is_configured ? Fail(context, status) : Fail(context, status.message());
}

// Without a configuration, a broker's metadata only add to the report.
absl::Status PrintLosses(const std::vector<Survivor>& survivors, const RecoveryArgs& args, const Context& context) {
  const Survivor& best = survivors.front();
  PrintLogLoss(best.is_configured ? "metadata" : "data", survivors, context);
  if (!best.is_configured && !IsStoredVoter(best.stored)) {
    Warn(context, absl::StrCat("node ", best.options.id.value(), " isn't a voter. To continue from its log, ",
                               best.options.is_broker ? "make it a controller, and list it among the voters everywhere"
                                                      : "list it in the option members everywhere"));
  }
  const auto is_broker = [](const Survivor& each) { return each.options.is_broker; };
  if (!best.is_configured && std::ranges::none_of(survivors, is_broker)) return absl::OkStatus();
  absl::Status shown = PrintRecordLoss(survivors, args, context);
  if (shown.ok() || best.is_configured) return shown;
  Warn(context, absl::StrCat("the partitions' losses are unknown: ", shown.message()));
  return absl::OkStatus();
}

void PrintNextSteps(const Survivor& best, Epoch epoch, const RecoveryArgs& args, const Context& context) {
  std::ostream& out = *context.out;
  const char* const survivor = !best.is_configured ? "DIR" : args.env ? "--env" : "-c FILE";
  out << "\nNode " << best.options.id.value() << " is the only voter of a new quorum, from epoch " << epoch.value()
      << " on.\nOn each survivor that isn't listed above, run: quorate member recover " << survivor << " --rejoin "
      << epoch.value() << "\n";
  if (best.is_configured || best.options.is_broker) {
    out << "Then start all nodes, this one first.\nEach partition waits for all its brokers, and then the best log "
           "leads. "
           "For a broker that won't return, run: quorate cluster unregister --id N\n";
  } else {
    out << "Then start all members as before, and leave their databases in place.\n";
  }
  if (best.is_of_cluster) {
    out << "Retention and compaction pause until you have checked the restored settings. Then run: quorate cluster "
           "confirm-recovery\n";
  }
}

}  // namespace

void AddSurvivorConfigs(CLI::App* command, RecoveryArgs* args) {
  command
      ->add_option("-c,--config", args->configs,
                   "A survivor's properties file; repeat for each survivor on this machine")
      ->type_name("FILE")
      ->allow_extra_args(false);
  AddEnvFlag(command, &args->env);
}

void AddRecoveryOptions(CLI::App* command, RecoveryArgs* args) {
  command->add_option("--other-brokers", args->other_brokers, "Brokers on other machines that still have their disks")
      ->type_name("ID,...")
      ->delimiter(',')
      ->transform(WholeNumber(0, INT32_MAX));
  CLI::Option* execute = command->add_flag("--execute", args->execute, "Form the new quorum, and accept the loss");
  command->add_option("--rejoin", args->rejoin_epoch, "Let these survivors join the quorum that --execute formed")
      ->type_name("EPOCH")
      ->transform(WholeNumber(1, INT32_MAX))
      ->excludes(execute);
}

int RunInspection(const std::vector<std::string>& paths, const RecoveryArgs& args, const Context& context) {
  const absl::StatusOr<std::vector<Survivor>> survivors = FindSurvivors(paths, args, context);
  if (!survivors.ok()) return FailRecovery(context, survivors.status(), paths.empty());
  const absl::StatusOr<std::string> name = ReadClusterName(context.files, survivors->front().storage.path);
  *context.out << "Cluster: " << ReadableText(name.value_or("unknown")) << "\n\n";
  PrintSurvivors(*survivors, *context.out);
  return kExitOk;
}

int RunRecovery(const std::vector<std::string>& paths, const RecoveryArgs& args, const Context& context) {
  const absl::StatusOr<std::vector<Survivor>> survivors = FindSurvivors(paths, args, context);
  if (!survivors.ok()) return FailRecovery(context, survivors.status(), paths.empty());
  std::ostream& out = *context.out;
  const Survivor& best = survivors->front();
  absl::StatusOr<Epoch> epoch = Epoch(args.rejoin_epoch);
  absl::Span<const Survivor> rejoining = *survivors;
  if (args.rejoin_epoch == 0) {
    PrintSurvivors(*survivors, out);
    if (absl::Status shown = PrintLosses(*survivors, args, context); !shown.ok()) return Fail(context, shown);
    if (!args.execute) {
      out << (HasAcceptedLoss(*survivors) ? "\nDamaged records are set aside, if there are any, as accept-loss asks."
                                          : "\nNothing was changed.")
          << " No quorum was formed. Compare all survivors, then add --execute on the machine with the best log.\n";
      return kExitOk;
    }
    if (best.is_configured && !best.options.is_controller) {
      return Fail(context, absl::StrCat("node ", best.options.id.value(), " has the best log, but isn't a controller"),
                  "Give it the controller role and a controller listener, or leave it out and accept the larger loss");
    }
    epoch = FormNewQuorum(best.storage);
    if (!epoch.ok()) return FailRecovery(context, epoch.status(), paths.empty());
    PrintNextSteps(best, *epoch, args, context);
    rejoining.remove_prefix(1);
  }
  if (absl::Status rejoined = RejoinSurvivors(rejoining, *epoch, out); !rejoined.ok())
    return FailRecovery(context, rejoined, paths.empty());
  if (std::ranges::any_of(paths, [&](const std::string& path) { return HasEntry(context, path, "quorate-raft"); })) {
    out << "Each Raft partition waits for all instances, and then its best log leads. Writes that no survivor has are "
           "lost.\nFor an instance that won't return, run: quorate cluster unregister --id N\n";
  }
  return kExitOk;
}

}  // namespace quorate::cli
