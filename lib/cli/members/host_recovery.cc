#include "cli/members/host_recovery.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "cli/members/running_process.h"
#include "quorate/cluster_name.h"
#include "quorate/stopped_host.h"

namespace quorate::cli {
namespace {

struct HostedSurvivor {
  std::string path;
  std::shared_ptr<StoppedHost> host;
  StoredReplica replica;
};

// By group, and each group's best replica first. One of an older generation is the leftover of a deleted group.
absl::StatusOr<std::vector<HostedSurvivor>> FindHostedSurvivors(const std::vector<std::string>& paths,
                                                                const std::string& group, const Context& context) {
  const absl::StatusOr<ClusterId> id = group.empty() ? ClusterId() : ParseClusterId(group);
  if (!id.ok()) return id.status();
  std::vector<HostedSurvivor> survivors;
  for (const std::string& path : paths) {
    absl::StatusOr<std::unique_ptr<StoppedHost>> opened = StoppedHost::Open(path, context.files);
    if (!opened.ok()) return opened.status();
    const std::shared_ptr<StoppedHost> host = *std::move(opened);
    if (!survivors.empty() && survivors.front().host->cluster_name() != host->cluster_name())
      return Bad(absl::StrCat(path, " and ", survivors.front().path, " belong to different clusters"));
    for (const StoredReplica& replica : host->Replicas()) {
      if (group.empty() || replica.group == *id) survivors.push_back({path, host, replica});
    }
  }
  if (survivors.empty() && !group.empty()) return Bad(absl::StrCat("no replica of the group '", group, "' is there"));
  std::ranges::stable_sort(survivors, [](const HostedSurvivor& a, const HostedSurvivor& b) {
    return std::tie(a.replica.group, b.replica.generation, b.replica.log_end) <
           std::tie(b.replica.group, a.replica.generation, a.replica.log_end);
  });
  return survivors;
}

void PrintHostedSurvivors(const std::vector<HostedSurvivor>& survivors, std::ostream& out) {
  constexpr char kRow[] = "%-23s %-6s %-11s %-10s %-12s %s\n";
  out << absl::StrFormat(kRow, "GROUP", "NODE", "GENERATION", "LOG-EPOCH", "LOG-END", "DIRECTORY");
  for (const auto& [path, host, replica] : survivors) {
    out << absl::StrFormat(kRow, replica.group.ToString(), absl::StrCat(host->id().value()),
                           absl::StrCat(replica.generation), absl::StrCat(replica.log_end.epoch.value()),
                           absl::StrCat(replica.log_end.end.value()), ReadableText(path));
  }
  out << "\nOf a group's survivors, the best has the highest GENERATION, then LOG-EPOCH, then LOG-END.\n";
}

}  // namespace

int RunHostInspection(const std::vector<std::string>& paths, const std::string& group, const Context& context) {
  const auto survivors = FindHostedSurvivors(paths, group, context);
  if (!survivors.ok()) return Fail(context, survivors.status().message());
  PrintHostedSurvivors(*survivors, *context.out);
  return kExitOk;
}

int RunHostRecovery(const std::vector<std::string>& paths, const std::string& group, const RecoveryArgs& args,
                    const Context& context) {
  if (group.empty()) return FailOnProcess(context, NeedsGroup());
  const auto survivors = FindHostedSurvivors(paths, group, context);
  if (!survivors.ok()) return Fail(context, survivors.status().message());
  std::ostream& out = *context.out;
  if (args.rejoin_epoch != 0) {
    for (const auto& [path, host, replica] : *survivors) {
      const absl::StatusOr<std::string> kept = host->RejoinGroup(replica.group, Epoch(args.rejoin_epoch));
      if (!kept.ok()) return Fail(context, absl::StrCat(path, ": ", kept.status().message()));
      out << "Host " << host->id().value() << " can be added to the group again. Its old log is in "
          << ReadableText(*kept) << ".\n";
    }
    return kExitOk;
  }
  PrintHostedSurvivors(*survivors, out);
  const auto& [path, host, replica] = survivors->front();
  out << "Lost data: all changes from offset " << replica.log_end.end.value() << " on.\n";
  if (!args.execute) {
    out << "\nNo quorum was formed. If no running host names a leader for the group, compare all survivors, then add "
           "--execute on the machine with the best log.\n";
    return kExitOk;
  }
  const absl::StatusOr<Epoch> epoch = host->RecoverGroup(replica.group);
  if (!epoch.ok()) return Fail(context, epoch.status().message());
  const std::string option = absl::StrCat("--group=", replica.group.ToString());
  out << "\nHost " << host->id().value() << " is the only voter of the group.\n"
      << "On each other survivor, run: quorate member recover DIR " << option << " --rejoin " << epoch->value()
      << "\nThen start the hosts, and add the other voters: quorate member set LIST " << option << "\n";
  return kExitOk;
}

}  // namespace quorate::cli
