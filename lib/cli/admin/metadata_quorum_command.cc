// quorate metadata-quorum: kafka-metadata-quorum.sh. Shows the quorum (who leads, how far each replica is), and changes
// it.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/admin/quorum_text.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/context.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/storage/controller_endpoints.h"
#include "quorate/member_checks.h"
#include "quorate/metadata.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

// ---- Quorum changes -------------------------------------------------------------------------------------------------
//
// Changes of the quorum from the command line: kafka-metadata-quorum's add-controller and remove-controller, and
// transfer-leadership, which Kafka doesn't have. What is waited for is told on the error stream while it lasts.

struct QuorumChangeArgs {
  OutputFormat format = OutputFormat::kHuman;
  bool dry_run = false;
  bool env = false;                      // add-controller
  bool unregister = false;               // remove-controller
  std::optional<int32_t> controller_id;  // remove-controller
  std::string directory_id;              // remove-controller
  std::optional<int32_t> to;             // transfer-leadership
};

using Json = nlohmann::ordered_json;

// An addition takes as long as its newcomer has to fetch.
constexpr int64_t kAddTimeoutMs = 60'000;

struct Connected {
  std::unique_ptr<AdminClient> admin;
  QuorumChangeOptions options;
};

absl::StatusOr<Connected> ConnectForChange(const ConnectionArgs& connection, const QuorumChangeArgs& args,
                                           const Context& context) {
  absl::StatusOr<AdminClientOptions> resolved = ResolveConnection(context, connection);
  if (!resolved.ok()) return resolved.status();
  Connected connected;
  connected.options.timeout = resolved->timeout;
  connected.options.dry_run = args.dry_run;
  connected.options.on_progress = [&context, last = std::string()](const PendingVoterChange& pending) mutable {
    std::string text = PendingChangeText(pending);
    if (text == last) return;
    *context.err << text << std::endl;  // now, not when the buffer is full
    last = std::move(text);
  };
  absl::StatusOr<std::unique_ptr<AdminClient>> admin = context.make_admin(*std::move(resolved));
  if (!admin.ok()) return admin.status();
  connected.admin = *std::move(admin);
  return connected;
}

std::string EndpointList(const Voter& voter) {
  return absl::StrJoin(voter.endpoints, ", ",
                       [](std::string* out, const Endpoint& endpoint) { out->append(endpoint.ToString()); });
}

// Two voters survive the loss of neither, which who comes from one doesn't expect. `before`: how many there are before
// the change that is only tried. Advice: should nobody answer, it isn't given.
void SayWhatTwoNeed(AdminClient& admin, bool dry_run, size_t before, const Context& context) {
  const absl::StatusOr<QuorumDescription> quorum = admin.DescribeQuorum();
  if (!quorum.ok() || quorum->voters.size() != (dry_run ? before : 2)) return;
  *context.err << (dry_run ? "The quorum would have two voters" : "The quorum has two voters now")
               << ": both must be alive from then on. A third one lets it survive the loss of any.\n";
}

int FailVoterChange(const Context& context, const QuorumChangeArgs& args, const absl::Status& status) {
  if (ReasonOf(status) != Reason::kUnsupportedVersion) return Fail(context, args.dry_run ? OfRead(status) : status);
  return Fail(context, status,
              "Run the same version of quorate on all controllers, with a quorum that was not formatted for "
              "controller.quorum.voters");
}

// The exit code. The controller to add is the one of --command-config.
int RunAddController(const ConnectionArgs& connection, const QuorumChangeArgs& args, const Context& context) {
  if (connection.command_config.empty() && !args.env) {
    return Fail(context, "say which controller to add: --command-config FILE, with its properties");
  }
  absl::StatusOr<Voter> voter =
      ReadController(context, {.config = args.env ? "" : connection.command_config, .env = args.env});
  if (!voter.ok()) return Fail(context, voter.status());
  ConnectionArgs patient = connection;
  if (!patient.timeout_given) patient.timeout_ms = kAddTimeoutMs;
  absl::StatusOr<Connected> connected = ConnectForChange(patient, args, context);
  if (!connected.ok()) return Fail(context, connected.status());
  if (absl::Status added = connected->admin->AddController(*voter, connected->options); !added.ok()) {
    return FailVoterChange(context, args, added);
  }
  if (args.format == OutputFormat::kJson) {
    Json endpoints = Json::array();
    for (const Endpoint& endpoint : voter->endpoints) endpoints.push_back(endpoint.ToString());
    WriteJson(*context.out, Json{{"operation", "add-controller"},
                                 {"controllerId", voter->key.id.value()},
                                 {"directoryId", voter->key.directory.ToString()},
                                 {"endpoints", std::move(endpoints)},
                                 {"dryRun", args.dry_run}});
  } else {
    *context.out << (args.dry_run ? "DRY RUN of adding" : "Added") << " controller " << voter->key.id.value()
                 << " with directory id " << voter->key.directory.ToString()
                 << " and endpoints: " << EndpointList(*voter) << "\n";
  }
  SayWhatTwoNeed(*connected->admin, args.dry_run, 1, context);
  return kExitOk;
}

// Returns false if the cluster's features can't be read.
bool RunsApacheKafka(AdminClient& admin) {
  const auto features = admin.DescribeFeatures();
  return features.ok() && std::ranges::none_of(*features, [](const FeatureDescription& feature) {
           return feature.name == kQuorateVersionFeature;
         });
}

int RunRemoveController(const ConnectionArgs& connection, const QuorumChangeArgs& args, const Context& context) {
  absl::StatusOr<DirectoryId> directory = DirectoryId::Parse(args.directory_id);
  if (args.directory_id == DirectoryId().ToString()) {
    return Fail(context, "--controller-directory-id: the zero id isn't a directory id",
                "To remove a voter that has never started, give any id from quorate storage random-uuid");
  }
  if (!directory.ok() || directory->value().is_reserved()) {
    return Fail(context,
                absl::StrCat("--controller-directory-id: '", args.directory_id,
                             "' isn't a directory id (22 characters of base64)"),
                "metadata-quorum describe --status shows the voters and their directory ids");
  }
  const ReplicaKey key{NodeId(*args.controller_id), *directory};
  absl::StatusOr<Connected> connected = ConnectForChange(connection, args, context);
  if (!connected.ok()) return Fail(context, connected.status());
  // Apache Kafka keeps a removed voter's registration, and the admin client lacks the request that deletes it.
  if (args.unregister && RunsApacheKafka(*connected->admin)) {
    return Fail(context, "--unregister doesn't work against Apache Kafka, so nothing was changed",
                "Leave it out, or use Kafka's own tool");
  }
  if (absl::Status removed = connected->admin->RemoveController(key, connected->options); !removed.ok()) {
    return FailVoterChange(context, args, removed);
  }
  if (args.format == OutputFormat::kJson) {
    Json done{{"operation", "remove-controller"},
              {"controllerId", key.id.value()},
              {"directoryId", key.directory.ToString()},
              {"dryRun", args.dry_run}};
    // Who asks before he removes is about to stop the node as well; the leader's answer is about both.
    if (args.dry_run) done["safeToStop"] = true;
    WriteJson(*context.out, done);
  } else {
    *context.out << (args.dry_run ? "DRY RUN of removing" : "Removed") << " KRaft controller " << key.id.value()
                 << " with directory id " << key.directory.ToString() << "\n";
    // Kafka has a registration beside the voter set. Here nothing remains.
    if (args.unregister) {
      *context.out << (args.dry_run ? "DRY RUN of unregistering" : "Unregistered") << " KRaft controller "
                   << key.id.value() << "\n";
    }
    if (args.dry_run) *context.out << "It is safe to remove it, and to stop it: a majority is alive without it.\n";
  }
  SayWhatTwoNeed(*connected->admin, args.dry_run, 3, context);
  return kExitOk;
}

int RunTransferLeadership(const ConnectionArgs& connection, const QuorumChangeArgs& args, const Context& context) {
  absl::StatusOr<Connected> connected = ConnectForChange(connection, args, context);
  if (!connected.ok()) return Fail(context, connected.status());
  std::optional<NodeId> to;
  if (args.to.has_value()) to = NodeId(*args.to);
  if (absl::Status moved = connected->admin->TransferLeadership(to, connected->options); !moved.ok()) {
    if (ReasonOf(moved) != Reason::kNotCaughtUp) return Fail(context, moved);
    return Fail(context, moved, "Another voter must run and be caught up; see metadata-quorum describe --replication");
  }
  absl::StatusOr<QuorumDescription> quorum = connected->admin->DescribeQuorum();
  if (!quorum.ok()) return Fail(context, OfRead(quorum.status()));
  for (const ReplicaStatus& voter : quorum->voters) {
    if (voter.key.id != to || voter.key.id == quorum->leader || voter.endpoints.empty()) continue;
    Warn(context, absl::StrCat("controller ", to->value(),
                               " doesn't lead. If that happens again, check that the others reach it at ",
                               voter.endpoints.front().Address()));
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"operation", "transfer-leadership"},
                                 {"leaderId", quorum->leader.value()},
                                 {"leaderEpoch", quorum->epoch.value()}});
  } else {
    *context.out << "Controller " << quorum->leader.value() << " leads epoch " << quorum->epoch.value() << "\n";
  }
  return kExitOk;
}

// ---- The command ----------------------------------------------------------------------------------------------------

struct QuorumArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  bool status = false, replication = false, human_readable = false;
};

int RunDescribe(const QuorumArgs& args, const Context& context) {
  if (args.status && args.replication)
    return Fail(context, "Only one of --status or --replication should be specified");
  if (!args.status && !args.replication) return Fail(context, "One of --status or --replication must be specified");
  if (args.human_readable && !args.replication) return Fail(context, "--human-readable goes with --replication only");
  auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  auto quorum = (*admin)->DescribeQuorum();
  if (!quorum.ok()) return Fail(context, OfRead(quorum.status()));
  const absl::Time now = context.clock->WallNow();
  if (args.status) {
    const absl::StatusOr<AdminClientOptions> connection = ResolveConnection(context, args.connection);
    if (!connection.ok()) return Fail(context, connection.status());
    PrintQuorumStatus(*context.out, args.format, *quorum,
                      ClusterText(connection->servers, connection->security, quorum->cluster_id));
  } else {
    PrintReplication(*context.out, args.format, *quorum, args.human_readable ? std::optional(now) : std::nullopt);
  }
  return kExitOk;
}

using RunChange = int (*)(const ConnectionArgs&, const QuorumChangeArgs&, const Context&);

// A subcommand that changes the quorum, with what all of them have.
CLI::App* AddChange(CLI::App* command, const std::string& name, const std::string& description, RunChange run,
                    const std::shared_ptr<QuorumArgs>& connection, const std::shared_ptr<QuorumChangeArgs>& args,
                    Context* context) {
  CLI::App* change = command->add_subcommand(name, description);
  change->fallthrough();
  AddOutputOption(change, &args->format);
  change->callback([=] { context->exit_code = run(connection->connection, *args, *context); });
  return change;
}

void AddChanges(CLI::App* command, const std::shared_ptr<QuorumArgs>& connection, Context* context) {
  auto add = std::make_shared<QuorumChangeArgs>();
  CLI::App* addition =
      AddChange(command, "add-controller", "Make the controller of --command-config a voter, once it has caught up",
                &RunAddController, connection, add, context);
  addition->footer(
      "Reads the new controller's metadata directory. With --env, it adds the container's node, and\n"
      "--command-config only holds the login. The default timeout is 60 s. With --dry-run, the exit code 0 means\n"
      "that the change would be accepted now.");
  AddEnvFlag(addition, &add->env);
  addition->add_flag("--dry-run", add->dry_run, "Only say whether it could be done now");

  auto remove = std::make_shared<QuorumChangeArgs>();
  CLI::App* removal = AddChange(command, "remove-controller", "Take a controller out of the voters",
                                &RunRemoveController, connection, remove, context);
  removal->add_option("-i,--controller-id", remove->controller_id, "Its node.id")
      ->required()
      ->type_name("N")
      ->transform(WholeNumber(0, INT32_MAX));
  removal->add_option("-d,--controller-directory-id", remove->directory_id, "The directory.id of its meta.properties")
      ->required()
      ->type_name("ID");
  removal->add_flag("--unregister", remove->unregister, "Also forget it, which a removal does anyway");
  removal->add_flag("--dry-run", remove->dry_run,
                    "Only say whether it could be done now, and whether to stop it is safe");

  auto transfer = std::make_shared<QuorumChangeArgs>();
  AddChange(command, "transfer-leadership", "Hand leadership of the quorum over", &RunTransferLeadership, connection,
            transfer, context)
      ->add_option("--to", transfer->to,
                   "The node.id of the voter that shall lead [the best by priority, then log length]")
      ->type_name("N")
      ->transform(WholeNumber(0, INT32_MAX));
}

int RunCompareMembers(const ConnectionArgs& connection, const Context& context) {
  const absl::StatusOr<AdminClientOptions> client = ResolveConnection(context, connection);
  if (!client.ok()) return Fail(context, client.status());
  const absl::StatusOr<ComparisonReport> report =
      CompareMembers(client->servers, client->timeout, client->security.tls, client->use_grpc);
  if (!report.ok()) return Fail(context, report.status());
  *context.out << report->text << (report->text.ends_with('\n') ? "" : "\n");
  return report->all_agree ? kExitOk : kExitFailure;
}

}  // namespace

void AddMetadataQuorumCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("metadata-quorum", "Show and change the controllers' quorum (kafka-metadata-quorum.sh)");
  command->require_subcommand(1);
  auto args = std::make_shared<QuorumArgs>();
  AddConnectionOptions(command, &args->connection);
  command->add_flag("--grpc", args->connection.use_grpc, "Speak gRPC, for members behind a proxy for gRPC");
  CLI::App* describe = command->add_subcommand("describe", "Describe the state of the quorum");
  describe->footer(
      "--status may add lines to those of Kafka's tool. CommittedVoters and PendingChange show a voter change's\n"
      "previous voters and its progress. LeaderDiskAgeMs is the age of the leader's oldest unfinished write, so\n"
      "it grows while a disk hangs. LeaderApplyAgeMs says how long the leader has been applying the current\n"
      "records.");
  // As in Kafka's tool, the address comes before the word describe; here it may also come after it.
  describe->fallthrough();
  AddOutputOption(describe, &args->format);
  describe->add_flag("--status", args->status, "Who leads, which epoch, how far the followers are behind");
  describe->add_flag("--replication", args->replication, "Each replica's position and when it last fetched");
  describe->add_flag("--human-readable", args->human_readable, "With --replication: ages instead of timestamps");
  describe->callback([args, context] { context->exit_code = RunDescribe(*args, *context); });
  AddChanges(command, args, context);
  command->add_subcommand("compare", "Compare the states of an embedded quorum's members")
      ->footer("Prints the digest of each node's state, and exits with 1 unless all agree.")
      ->fallthrough()
      ->callback([args, context] { context->exit_code = RunCompareMembers(args->connection, *context); });
}

}  // namespace quorate::cli
