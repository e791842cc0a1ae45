// `quorate storage` is the counterpart of kafka-storage.sh. It generates ids, and formats and inspects data
// directories. The recovery of a lost quorum is in storage_recovery.cc.
#include <CLI/CLI.hpp>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/context.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/storage/release_versions.h"
#include "cli/storage/storage_format.h"
#include "cli/storage/storage_recovery.h"
#include "quorate/cluster_name.h"
#include "quorate/metadata_directory.h"
#include "quorate/storage_adapters.h"

namespace quorate::cli {

// ---- Storage info ---------------------------------------------------------------------------------------------------
//
// `quorate storage info` shows the identity of a node's data directories, and lists any problems with them.

namespace {

struct InfoArgs : ConfigArgs {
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
  absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, args);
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
  command->footer(
      "A broker needs none of --standalone, --initial-controllers and --no-initial-controllers, and neither does\n"
      "a node whose file has controller.quorum.voters. --add-scram also takes iterations, or salt and\n"
      "saltedpassword. In a container, --env replaces --config or adds to it.");
  auto args = std::make_shared<FormatArgs>();
  AddConfigOptions(command, args.get());
  command->add_option("-t,--cluster-id", args->cluster_id, "The cluster's id: any readable text, the same on all nodes")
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
  command
      ->add_option("-f,--feature", args->versions.features,
                   "Accepted for Kafka's scripts, but every cluster has the same features")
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
  command->footer("Prints each directory's identity, and exits with 1 if it finds a problem.");
  auto args = std::make_shared<InfoArgs>();
  AddConfigOptions(command, args.get());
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
      "recover-quorum", "After losing most voters: quorate member recover, for nodes that --config or --env names");
  auto args = std::make_shared<RecoveryArgs>();
  AddSurvivorConfigs(command, args.get());
  AddRecoveryOptions(command, args.get());
  command->callback([args, context] { context->exit_code = RunRecovery({}, *args, *context); });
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
