#include "cli/storage/storage_format.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/common/connection.h"
#include "cli/common/context.h"
#include "cli/storage/controller_endpoints.h"
#include "quorate/cluster_name.h"
#include "quorate/limits.h"
#include "quorate/metadata_directory.h"
#include "quorate/scram.h"
#include "quorate/status.h"
#include "quorate/types.h"

namespace quorate::cli {

namespace {

// ---- Initial controllers --------------------------------------------------------------------------------------------
//
// --initial-controllers: the voter set that a dynamic quorum starts with, as Kafka writes it:
// id@host:port:directoryId, separated by commas. Every node must be formatted with the same list.

absl::Status BadControllers(absl::string_view message) {
  return MakeError(
      Reason::kInvalidArgument, Outcome::kNotApplied,
      absl::StrCat("--initial-controllers: ", message,
                   "; write ID@HOST:PORT:DIRECTORY_ID,... such as 1@localhost:9093:3Db5QLSqSZieL3rJBUUegA"));
}

absl::StatusOr<Voter> ParseEntry(absl::string_view entry, const std::string& listener) {
  const size_t at = entry.find('@');
  if (at == absl::string_view::npos) return BadControllers(absl::StrCat("'", entry, "' has no '@' after the node id"));
  int32_t id = -1;
  if (!absl::SimpleAtoi(entry.substr(0, at), &id) || id < 0) {
    return BadControllers(
        absl::StrCat("'", entry.substr(0, at), "' in '", entry, "' isn't a node id (a number from 0 up)"));
  }
  const absl::string_view rest = entry.substr(at + 1);
  const size_t colon = rest.rfind(':');
  if (colon == absl::string_view::npos)
    return BadControllers(absl::StrCat("'", entry, "' has no port and no directory id"));
  absl::StatusOr<DirectoryId> directory = DirectoryId::Parse(rest.substr(colon + 1));
  if (!directory.ok()) {
    return BadControllers(
        absl::StrCat("'", rest.substr(colon + 1), "' in '", entry,
                     "' isn't a directory id (22 characters of base64, as quorate storage random-uuid prints)"));
  }
  if (directory->value().is_reserved()) {
    return BadControllers(absl::StrCat("the directory id in '", entry, "' is a reserved one"));
  }
  absl::StatusOr<Endpoint> endpoint = ParseEndpoint(rest.substr(0, colon), "--initial-controllers");
  if (!endpoint.ok()) return endpoint.status();
  endpoint->listener = listener;
  Voter voter;
  voter.key = ReplicaKey{NodeId(id), *directory};
  voter.endpoints.push_back(*std::move(endpoint));
  return voter;
}

// The voters by id; `listener` names the controller listener that the addresses belong to. The error names the
// entry that is wrong.
absl::StatusOr<std::vector<Voter>> ParseInitialControllers(const std::string& text, const std::string& listener) {
  std::vector<Voter> voters;
  for (absl::string_view part : absl::StrSplit(text, ',')) {
    absl::StatusOr<Voter> voter = ParseEntry(absl::StripAsciiWhitespace(part), listener);
    if (!voter.ok()) return voter.status();
    for (const Voter& other : voters) {
      if (other.key.id == voter->key.id) {
        return BadControllers(absl::StrCat("node ", voter->key.id.value(), " is listed twice"));
      }
      if (other.key.directory == voter->key.directory) {
        return BadControllers(absl::StrCat("nodes ", other.key.id.value(), " and ", voter->key.id.value(),
                                           " have the same directory id; each directory has its own"));
      }
    }
    voters.push_back(*std::move(voter));
  }
  if (voters.size() > limits::kVotersMax) {
    return BadControllers(
        absl::StrCat(voters.size(), " controllers are listed, and ", limits::kVotersMax, " are allowed"));
  }
  std::sort(voters.begin(), voters.end(), [](const Voter& a, const Voter& b) { return a.key < b.key; });
  return voters;
}

// ---- Formatting -----------------------------------------------------------------------------------------------------

// The rules of which flag goes with which configuration (KIP-853).
absl::Status CheckMode(const FormatArgs& args, const NodeOptions& options) {
  const int modes = args.standalone + !args.initial_controllers.empty() + args.no_initial_controllers;
  if (modes > 1) {
    return Bad("--standalone, --initial-controllers and --no-initial-controllers exclude each other; give one of them");
  }
  if (modes == 1 && !options.static_voters.empty()) {
    return Bad(
        "You cannot specify controller.quorum.voters and format the node with --initial-controllers, --standalone, or "
        "--no-initial-controllers. If you want to use dynamic quorum, remove controller.quorum.voters and specify "
        "controller.quorum.bootstrap.servers instead.");
  }
  if (!options.is_controller && args.standalone) return Bad("You can only use --standalone on a controller.");
  if (!options.is_controller && !args.initial_controllers.empty()) {
    return Bad("You can only use --initial-controllers on a controller.");
  }
  if (options.is_controller && modes == 0 && options.static_voters.empty()) {
    return Bad(
        "Because controller.quorum.voters is not set on this controller, you must specify one of the following: "
        "--standalone, --initial-controllers, or --no-initial-controllers.");
  }
  return absl::OkStatus();
}

// Fills in the voter set of the metadata directory, and its directory id where the voter set decides that.
absl::Status PlanVoters(const FormatArgs& args, const NodeOptions& options, DirectoryPlan* plan) {
  if (args.standalone) {
    absl::StatusOr<std::vector<Endpoint>> endpoints = ControllerEndpoints(options);
    if (!endpoints.ok()) return endpoints.status();
    Voter self;
    self.key = ReplicaKey{options.id, plan->identity.directory_id};
    self.endpoints = *std::move(endpoints);
    plan->identity.initial_voters = std::vector<Voter>{std::move(self)};
  } else if (!args.initial_controllers.empty()) {
    const std::string listener =
        options.controller_listener_names.empty() ? "CONTROLLER" : options.controller_listener_names.front();
    absl::StatusOr<std::vector<Voter>> voters = ParseInitialControllers(args.initial_controllers, listener);
    if (!voters.ok()) return voters.status();
    const auto self =
        std::find_if(voters->begin(), voters->end(), [&](const Voter& v) { return v.key.id == options.id; });
    if (self == voters->end()) {
      return Bad(
          absl::StrCat("--initial-controllers doesn't list node ", options.id.value(), ", which ", args.source(),
                       " describes (node.id); all controllers are formatted with the same list, and a controller "
                       "that joins later with --no-initial-controllers"));
    }
    plan->identity.directory_id = self->key.directory;
    plan->identity.initial_voters = *std::move(voters);
  }
  return absl::OkStatus();
}

std::string MetadataKind(const FormatArgs& args, const DirectoryPlan& plan) {
  if (plan.identity.initial_voters) return "dynamic metadata voter directory";
  return args.no_initial_controllers ? "dynamic metadata directory" : "metadata directory";
}

// Without metadata.log.dir, a node keeps using whichever of log.dirs has its metadata log. A new disk in front of that
// directory is therefore a data directory, and must get neither the voters nor the voter's directory id.
absl::Status KeepUsedMetadataDirectory(FileSystem* files, NodeOptions* options) {
  if (!options->metadata_log_dir.empty()) return absl::OkStatus();
  for (const std::string& path : options->log_dirs) {
    const absl::StatusOr<bool> has_log = HasMetadataLog(files, path);
    if (!has_log.ok()) return has_log.status();
    if (!*has_log) continue;
    options->metadata_log_dir = path;
    return absl::OkStatus();
  }
  // A node that has never started takes the first directory, and would miss the voters in a later one.
  for (size_t i = 0; i < options->log_dirs.size(); ++i) {
    const auto identity = ReadDirectoryIdentity(files, options->log_dirs[i]);
    if (!identity.ok() || !identity->has_value() || !(*identity)->initial_voters.has_value()) continue;
    if (i == 0) break;
    return Bad(absl::StrCat(options->log_dirs[i],
                            " is formatted as the metadata directory: put it first in log.dirs, or name it in "
                            "metadata.log.dir"));
  }
  return absl::OkStatus();
}

// Keeps the first plan for each directory. metadata.log.dir and log.dirs may spell one directory in two ways, and that
// directory must get the plan with the voters. A path that can't be resolved fails when it is formatted.
void DropAliases(FileSystem* files, std::vector<DirectoryPlan>* plans) {
  std::set<std::string> places;
  std::vector<DirectoryPlan> distinct;
  for (DirectoryPlan& plan : *plans) {
    if (places.insert(files->AbsolutePath(plan.path).value_or(plan.path)).second) distinct.push_back(std::move(plan));
  }
  *plans = std::move(distinct);
}

// Splits off the directories that are formatted already. With --ignore-formatted they are left alone, but only when
// they are this node's: skipping somebody else's would only move the error to the next start.
absl::Status SkipFormatted(const FormatArgs& args, const Context& context, std::vector<DirectoryPlan>* plans) {
  std::vector<DirectoryPlan> fresh;
  for (DirectoryPlan& plan : *plans) {
    auto identity = ReadDirectoryIdentity(context.files, plan.path);
    if (!identity.ok()) return identity.status();
    if (!identity->has_value()) {
      fresh.push_back(std::move(plan));
      continue;
    }
    if (!args.ignore_formatted) {
      return Bad(absl::StrCat("Log directory ", plan.path,
                              " is already formatted. Use --ignore-formatted to ignore this directory and format the "
                              "others."));
    }
    const DirectoryIdentity& there = **identity;
    const absl::StatusOr<std::string> name = ReadClusterName(context.files, plan.path);
    if (there.cluster_id != plan.identity.cluster_id) {
      return Bad(absl::StrCat("Log directory ", plan.path, " belongs to cluster ",
                              name.value_or(there.cluster_id.ToString()), ", and --cluster-id is ", plan.cluster_name,
                              "; use that id, or another directory"));
    }
    if (there.node_id != plan.identity.node_id) {
      return Bad(absl::StrCat("Log directory ", plan.path, " belongs to node ", there.node_id.value(),
                              ", and node.id in ", args.source(), " is ", plan.identity.node_id.value(),
                              "; correct node.id, or use another directory"));
    }
  }
  *plans = std::move(fresh);
  return absl::OkStatus();
}

// Stores the users of --add-scram, unless the metadata directory is formatted: then its cluster may have deleted them.
absl::Status AddScramUsers(const FormatArgs& args, const NodeConfig& config, const Context& context,
                           const std::vector<DirectoryPlan>& plans) {
  std::vector<ScramUser> users;
  for (const std::string& text : args.scram_users) {
    absl::StatusOr<ScramUser> user = ParseScramUser(text, context.random);
    if (!user.ok()) return Bad(absl::StrCat("--add-scram number ", users.size() + 1, ": ", user.status().message()));
    users.push_back(*std::move(user));
  }
  if (!plans.empty() && plans.front().path == config.options.metadata_dir()) {
    const absl::StatusOr<std::vector<ScramUser>> listed = ScramUsersOf(config.users, config.options, context.random);
    if (!listed.ok()) return listed.status();
    users.insert(users.end(), listed->begin(), listed->end());
    const absl::Status stored = FormatScramUsers(context.files, config.options.metadata_dir(), users);
    return stored.ok() ? NoteListedUsers(context.files, config.options.metadata_dir(), config.options, users) : stored;
  }
  if (!users.empty()) Warn(context, kScramUsersIgnored);
  return absl::OkStatus();
}

}  // namespace

std::vector<std::string> DirectoriesOf(const NodeOptions& options) {
  std::vector<std::string> paths = {options.metadata_dir()};
  for (const std::string& path : options.log_dirs) {
    if (std::find(paths.begin(), paths.end(), path) == paths.end()) paths.push_back(path);
  }
  return paths;
}

absl::StatusOr<std::vector<DirectoryPlan>> PlanFormat(const FormatArgs& args, const NodeOptions& options,
                                                      Random* random) {
  absl::StatusOr<ClusterId> cluster = ParseClusterId(args.cluster_id);
  if (!cluster.ok()) {
    return Bad(absl::StrCat("--cluster-id: ", cluster.status().message(),
                            "; quorate storage random-uuid makes one, and all nodes of a cluster share it"));
  }
  if (absl::Status mode = CheckMode(args, options); !mode.ok()) return mode;
  std::vector<DirectoryPlan> plans;
  for (const std::string& path : DirectoriesOf(options)) {
    DirectoryPlan plan;
    plan.path = path;
    plan.kind = "data directory";
    plan.identity.cluster_id = *cluster;
    plan.cluster_name = args.cluster_id;
    plan.identity.node_id = options.id;
    plan.identity.directory_id = DirectoryId(NewUuid(random));
    plans.push_back(std::move(plan));
  }
  if (absl::Status voters = PlanVoters(args, options, &plans.front()); !voters.ok()) return voters;
  plans.front().kind = MetadataKind(args, plans.front());
  return plans;
}

int RunStorageFormat(const FormatArgs& args, const Context& context) {
  absl::StatusOr<NodeConfig> config = LoadNodeConfig(context, args);
  if (!config.ok()) return Fail(context, config.status());
  NodeOptions* const options = &config->options;
  if (absl::Status kept = KeepUsedMetadataDirectory(context.files, options); !kept.ok()) return Fail(context, kept);
  absl::StatusOr<std::vector<DirectoryPlan>> plans = PlanFormat(args, *options, context.random);
  if (!plans.ok()) return Fail(context, plans.status());
  DropAliases(context.files, &*plans);
  const bool dynamic = args.standalone || args.no_initial_controllers || !args.initial_controllers.empty();
  if (absl::Status bad = CheckWantedVersions(args.versions, dynamic, context); !bad.ok()) return Fail(context, bad);
  if (absl::Status skipped = SkipFormatted(args, context, &*plans); !skipped.ok()) return Fail(context, skipped);
  if (absl::Status added = AddScramUsers(args, *config, context, *plans); !added.ok()) return Fail(context, added);
  if (plans->empty()) {
    *context.out << "All of the log directories are already formatted.\n";
    return kExitOk;
  }
  // The metadata directory is the last: as long as it isn't formatted the node doesn't start, so a format that failed
  // half-way is simply run again with --ignore-formatted.
  std::rotate(plans->begin(), plans->begin() + 1, plans->end());
  for (const DirectoryPlan& plan : *plans) {
    *context.out << "Formatting " << plan.kind << " " << plan.path << " with metadata.version " << MetadataVersionName()
                 << ".\n";
    if (absl::Status done = FormatDirectory(context.files, plan.path, plan.identity, plan.cluster_name); !done.ok()) {
      return Fail(context, done);
    }
  }
  return kExitOk;
}

}  // namespace quorate::cli
