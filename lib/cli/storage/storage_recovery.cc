#include "cli/storage/storage_recovery.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "cli/storage/storage_format.h"
#include "quorate/metadata_directory.h"
#include "quorate/quorum_recovery.h"

namespace quorate::cli {
namespace {

constexpr size_t kLostPartitionsShown = 20;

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
      if (other.options.id == options->id) return Bad(absl::StrCat("node ", options->id.value(), " is given twice"));
    }
    survivors.push_back({*std::move(options), storage, *std::move(stored)});
  }
  // Sort the best log first. A controller wins a tie, because its configuration already lets it vote.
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
  if (missing.size() * 2 < best.voters.size()) {
    Warn(context, "these directories are a majority of the voters. Unless they are backups, start them as they are");
  }
}

void PrintPartitions(std::ostream& out, absl::string_view what, const std::vector<std::string>& names,
                     bool is_complete) {
  out << what << ": " << (is_complete ? "" : "unknown, at least ") << names.size();
  const auto shown = absl::MakeConstSpan(names).subspan(0, kLostPartitionsShown);
  if (!names.empty()) out << " (" << absl::StrJoin(shown, ", ") << (shown.size() < names.size() ? ", ...)" : ")");
  out << ".\n";
}

// The metadata may be older than the failure, so the report gives its date.
absl::Status PrintRecordLoss(const std::vector<Survivor>& survivors, const RecoveryArgs& args, const Context& context) {
  const absl::StatusOr<MetadataImagePtr> image = ReadMetadataDirectory(survivors.front().storage);
  if (!image.ok()) return image.status();
  std::set<int32_t> brokers(args.other_brokers.begin(), args.other_brokers.end());
  std::set<int32_t> uncompared = brokers;
  for (const Survivor& each : survivors) {
    uncompared.erase(each.options.id.value());
    if (each.options.is_broker && each.stored.log_end.end > Offset(0)) brokers.insert(each.options.id.value());
  }
  const auto survives = [&](const ReplicaList& replicas) {
    return std::any_of(replicas.begin(), replicas.end(), [&](NodeId id) { return brokers.contains(id.value()); });
  };
  std::vector<std::string> lost;
  std::vector<std::string> behind;
  size_t intact = 0;
  (*image)->ForEachTopic([&](const TopicInfo& topic) {
    (*image)->ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
      if (survives(partition.isr) || survives(partition.elr)) {
        ++intact;
      } else {
        (survives(partition.replicas) ? behind : lost).push_back(absl::StrCat(topic.name, "-", id.partition));
      }
      return true;
    });
    return true;
  });
  std::ostream& out = *context.out;
  out << "Surviving brokers: " << (brokers.empty() ? "none" : absl::StrJoin(brokers, ","))
      << ". Name those of other machines with --other-brokers.\n";
  PrintPartitions(out, "Partitions that lose all records", lost, true);
  PrintPartitions(out, "Partitions that may lose their newest records", behind, uncompared.empty());
  if (!uncompared.empty()) {
    out << "The logs of these brokers weren't compared: " << absl::StrJoin(uncompared, ",")
        << ". If one has newer metadata, replicas that count as in sync here may lack acknowledged records.\n";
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
  }
  return absl::OkStatus();
}

}  // namespace

int RunStorageRecovery(const RecoveryArgs& args, const Context& context) {
  const absl::StatusOr<std::vector<Survivor>> survivors = InspectSurvivors(args, context);
  if (!survivors.ok()) return Fail(context, survivors.status());
  std::ostream& out = *context.out;
  if (args.rejoin_epoch != 0) {
    const absl::Status rejoined = RejoinSurvivors(*survivors, Epoch(args.rejoin_epoch), out);
    return rejoined.ok() ? kExitOk : Fail(context, rejoined);
  }
  PrintSurvivors(*survivors, out);
  PrintMetadataLoss(*survivors, context);
  if (absl::Status shown = PrintRecordLoss(*survivors, args, context); !shown.ok()) return Fail(context, shown);
  if (!args.execute) {
    out << "\nNothing was changed. Compare all survivors, then add --execute on the machine with the best log.\n";
    return kExitOk;
  }
  const Survivor& best = survivors->front();
  if (!best.options.is_controller) {
    return Fail(context, absl::StrCat("node ", best.options.id.value(), " has the best log, but is no controller"),
                "Give it the controller role and a controller listener, or leave it out and accept the larger loss");
  }
  const absl::StatusOr<Epoch> epoch = FormNewQuorum(best.storage);
  if (!epoch.ok()) return Fail(context, epoch.status());
  out << "\nNode " << best.options.id.value() << " is the only voter of a new quorum, from epoch " << epoch->value()
      << " on. Start it first.\nOn each survivor that isn't listed above, run: quorate storage recover-quorum -c FILE "
      << "--rejoin " << epoch->value() << "\n";
  const absl::Status rejoined = RejoinSurvivors(absl::MakeConstSpan(*survivors).subspan(1), *epoch, out);
  return rejoined.ok() ? kExitOk : Fail(context, rejoined);
}

}  // namespace quorate::cli
