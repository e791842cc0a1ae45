// quorate server: kafka-server-start.sh. Runs one node until it is told to stop, or stops itself.
#include <sys/types.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/admin/quorum_text.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/file_access.h"
#include "cli/common/signals.h"
#include "cli/server/container_environment.h"
#include "cli/server/grpc_log.h"
#include "cli/server/heap_trimmer.h"
#include "cli/server/node_config.h"
#include "cli/server/spdlog_sink.h"
#include "cli/server/start_topics.h"
#include "cli/server/summarizing_log.h"
#include "cli/server/systemd.h"
#include "cli/storage/storage_format.h"
#include "quorate/blocking.h"
#include "quorate/cluster_name.h"
#include "quorate/metadata_directory.h"
#include "quorate/node.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "quorate/version.h"

namespace quorate::cli {

namespace {

constexpr char kComponent[] = "server";
constexpr absl::Duration kReadyPoll = absl::Milliseconds(50);
constexpr absl::Duration kFirstComplaint = absl::Seconds(5);
constexpr absl::Duration kFirstInquiry = absl::Seconds(2);
constexpr absl::Duration kInquiryTimeout = absl::Milliseconds(500);
constexpr absl::Duration kFlushInterval = absl::Seconds(1);
constexpr absl::Duration kStopMargin = absl::Seconds(10);

struct ServerArgs : ConfigArgs {
  std::optional<LogLevel> log_level;
  bool daemon = false;
  int64_t shutdown_timeout_ms = 30'000;
  int64_t shutdown_linger_ms = 0;
};

std::string Roles(const NodeOptions& options) {
  std::vector<std::string> roles;
  if (options.is_broker) roles.push_back("broker");
  if (options.is_controller) roles.push_back("controller");
  return absl::StrJoin(roles, ",");
}

std::string Listed(const std::vector<Endpoint>& endpoints) {
  return absl::StrJoin(endpoints, ", ",
                       [](std::string* out, const Endpoint& endpoint) { absl::StrAppend(out, endpoint.ToString()); });
}

// As controller.quorum.voters has it.
std::string ShownVoter(const ReplicaKey& key, const std::vector<Endpoint>& endpoints) {
  return absl::StrCat(key.id.value(), "@", endpoints.empty() ? "?" : endpoints.front().Address());
}

std::string RemedyForStart(const absl::Status& status, const ServerArgs& args) {
  switch (ReasonOf(status)) {
    case Reason::kWrongCluster:
      if (absl::StrContains(status.message(), "quorate member recover")) return "";  // the message has its own remedy
      return "Every directory of a cluster is formatted with the same --cluster-id; see quorate storage info, and "
             "controller.quorum.bootstrap.servers";
    case Reason::kWrongReplica:
      return absl::StrCat("Give this node its own directory (log.dirs), or correct node.id in ", args.source());
    default:
      return "";
  }
}

// The controllers that the configuration names, without this node's own.
std::vector<Endpoint> OtherControllers(const NodeOptions& options) {
  std::vector<Endpoint> others = options.bootstrap_servers;
  for (const Voter& voter : options.static_voters) {
    if (voter.key.id != options.id) others.insert(others.end(), voter.endpoints.begin(), voter.endpoints.end());
  }
  const auto is_own = [&](const Endpoint& endpoint) {
    const auto same = [&](const Endpoint& own) { return own.host == endpoint.host && own.port == endpoint.port; };
    return std::any_of(options.listeners.begin(), options.listeners.end(), same) ||
           std::any_of(options.advertised_listeners.begin(), options.advertised_listeners.end(), same);
  };
  others.erase(std::remove_if(others.begin(), others.end(), is_own), others.end());
  return others;
}

// One run of a node, from its start to its end.
class Server {
 public:
  Server(const ServerArgs& args, const Context& context, Signals* signals, Systemd* systemd,
         std::shared_ptr<LogSink> log, std::vector<NewTopic> topics)
      : args_(args),
        context_(context),
        signals_(signals),
        systemd_(systemd),
        summaries_(std::make_shared<SummarizingLog>(std::move(log), context.clock)),
        log_(NewAdjustableLogSink(summaries_)),
        topics_(std::move(topics)) {}

  int Run(NodeOptions options) {
    const Instant began = context_.clock->Now();
    // Node::Create reports a failure.
    std::string data = FindMetadataDirectory(options, context_.files).value_or(options.metadata_dir());
    if (const std::vector<std::string> all = DirectoriesOf(options); all.size() > 1) {
      absl::StrAppend(&data, "; all directories: ", absl::StrJoin(all, ", "));
    }
    Say(absl::StrCat("quorate ", QUORATE_VERSION_STRING, ": starting node ", options.id.value(), " (", Roles(options),
                     ") from ", args_.source(), ", data in ", data));
    for (const std::string& directory : DirectoriesOf(options)) {
      std::string hidden = DescribeHiddenDirectory(context_.files, directory);
      if (!hidden.empty()) hidden_.push_back(std::move(hidden));
    }
    is_broker_ = options.is_broker;
    others_ = OtherControllers(options);
    controller_security_ = options.security.Of(options.controller_listener_names.front()).outgoing();
    for (const Voter& voter : options.static_voters) static_voters_.push_back(ShownVoter(voter.key, voter.endpoints));
    std::sort(static_voters_.begin(), static_voters_.end());
    NodeDependencies dependencies;
    dependencies.log_sink = log_;
    RouteGrpcLog(log_);
    dependencies.on_fault = [this](absl::Status) { signals_->Wake(); };
    absl::StatusOr<std::unique_ptr<Node>> node = Node::Create(std::move(options), std::move(dependencies));
    if (!node.ok()) return Refuse(node.status());
    node_ = *std::move(node);
    cluster_ = ReadClusterName(context_.files, data).value_or("");
    if (!WaitOutBackoff()) return kExitOk;
    if (absl::Status started = node_->Start(); !started.ok()) return Refuse(started);
    for (const std::string& hidden : hidden_) log_->Write(LogLevel::kWarning, kComponent, hidden);
    Say(absl::StrCat("listening on ", Listed(node_->bound_endpoints()), "; cluster ", cluster_));
    if (const std::optional<Endpoint> http = node_->http_endpoint()) {
      Say(absl::StrCat("status page and metrics on ", http->Address()));
    }
    if (!WaitUntilReady(began)) return kExitFailure;
    CompareVoters();
    HeapTrimmer heap;
    while (!stopping_ && node_->status().fault.ok()) {
      if (systemd_->watchdog_interval() != absl::InfiniteDuration()) {
        static_cast<void>(node_->DescribeQuorum());  // doesn't return if the node hangs
        systemd_->PingWatchdog();
      }
      summaries_->Flush();
      topics_.Advance(*node_, *log_);
      heap.Check(context_.clock->Now());
      stopping_ = signals_->Wait(std::min(systemd_->watchdog_interval(), kFlushInterval)) == Signals::Event::kStop;
    }
    return stopping_ ? Stop() : Halted();
  }

 private:
  void Say(const std::string& line) { log_->Write(LogLevel::kInfo, kComponent, line); }

  // Testcontainers and start scripts wait for these words of Kafka's, whatever the log level.
  void AnnounceAsKafka() {
    const std::string line = "Transitioning from RECOVERY to RUNNING. Kafka Server started";
    if (summaries_->Enabled(LogLevel::kInfo)) return summaries_->Write(LogLevel::kInfo, kComponent, line);
    *context_.err << line + "\n";
  }

  // The log has the last word about who votes, and nobody would notice that the line is wrong before it is needed.
  void CompareVoters() {
    if (static_voters_.empty()) return;
    std::vector<std::string> voters;
    for (const ReplicaStatus& voter : node_->DescribeQuorum().voters) {
      voters.push_back(ShownVoter(voter.key, voter.endpoints));
    }
    std::sort(voters.begin(), voters.end());
    if (voters.empty() || voters == static_voters_) return;
    log_->Write(
        LogLevel::kWarning, kComponent,
        absl::StrCat("controller.quorum.voters says ", absl::StrJoin(static_voters_, ","), ", and the quorum's log ",
                     absl::StrJoin(voters, ","),
                     ": the log counts; correct the line, or put controller.quorum.bootstrap.servers in its place"));
  }

  int Refuse(const absl::Status& status) {
    // The node takes a hidden directory for a missing or a forbidden one, and its advice would mislead.
    const bool lacks_directory =
        ReasonOf(status) == Reason::kNotFormatted || absl::StrContains(status.message(), "Permission denied");
    if (lacks_directory && !hidden_.empty()) return Fail(context_, absl::StrJoin(hidden_, "; "));
    return Fail(context_, status, RemedyForStart(status, args_));
  }

  // F-P05: who dies again and again is started again ever later. False when told to stop meanwhile.
  bool WaitOutBackoff() {
    const absl::Duration backoff = node_->start_backoff();
    if (backoff <= absl::ZeroDuration()) return true;
    const NodeStatus status = node_->status();
    log_->Write(LogLevel::kWarning, kComponent,
                absl::StrCat("node ", status.id.value(), " was started ", status.unclean_starts,
                             " times in a row without a clean stop; waiting ", absl::FormatDuration(backoff),
                             " before the next start. Look in the log for why it died; quorate.start.backoff.max.ms "
                             "bounds the wait, and docs/manual/recover.md tells about it"));
    const Instant until = context_.clock->Now() + backoff;
    while (context_.clock->Now() < until) {
      if (signals_->Wait(until - context_.clock->Now()) != Signals::Event::kStop) continue;
      Say("stopped before the start");
      return false;
    }
    return true;
  }

  // What keeps the node from being of use; OK when it is.
  absl::Status Missing(const NodeStatus& status) const {
    if (!status.broker_problem.ok()) return status.broker_problem;
    if (status.leadership.leader == kNoNode) {
      return MakeError(Reason::kNoLeader, Outcome::kNotApplied, WhyNoLeader(node_->DescribeQuorum()));
    }
    if (!status.quorum_problem.empty()) return absl::UnavailableError(status.quorum_problem);
    if (is_broker_ && status.broker != BrokerState::kRunning) {
      return MakeError(Reason::kUnspecified, Outcome::kNotApplied,
                       absl::StrCat("the broker is ", std::string(ToString(status.broker)), " and not yet in service"));
    }
    return absl::OkStatus();
  }

  // Asks the configured controllers which cluster they are of. Peers of another cluster don't talk to us (F-N09), so
  // a node that was formatted with a wrong id would otherwise look for a leader for ever.
  absl::Status CheckOthersCluster(const ClusterId& ours) {
    for (const Endpoint& other : others_) {
      AdminClientOptions options;
      options.servers = {other};
      options.timeout = kInquiryTimeout;
      options.security = controller_security_;
      absl::StatusOr<std::unique_ptr<AdminClient>> admin = context_.make_admin(std::move(options));
      if (!admin.ok()) continue;
      absl::StatusOr<QuorumDescription> quorum = (*admin)->DescribeQuorum();
      if (!quorum.ok() || quorum->cluster_id.is_zero() || quorum->cluster_id == ours) continue;
      return MakeError(Reason::kWrongCluster, Outcome::kNotApplied,
                       absl::StrCat("this node's data directory belongs to cluster ", cluster_,
                                    ", and the controller at ", other.Address(), " to cluster ",
                                    ClusterText({other}, controller_security_, quorum->cluster_id)));
    }
    return absl::OkStatus();
  }

  // False when the node can never become ready: it belongs to another cluster. Everything else may come
  // right by itself (others still start, a network heals), so it is said, ever less often, and waited for.
  bool WaitUntilReady(Instant began) {
    absl::Duration next_complaint = kFirstComplaint, next_inquiry = kFirstInquiry;
    while (true) {
      const NodeStatus status = node_->status();
      if (!status.fault.ok()) return true;
      absl::Status missing = Missing(status);
      if (missing.ok()) topics_.Advance(*node_, *log_);
      if (missing.ok() && !topics_.has_tried_all()) missing = absl::UnavailableError("the topics are being created");
      const absl::Duration waited = context_.clock->Now() - began;
      if (missing.ok()) {
        Say(absl::StrCat("ready after ", absl::ToInt64Milliseconds(waited), " ms: node ",
                         status.leadership.leader.value(), " leads epoch ", status.leadership.epoch.value()));
        if (args_.env && is_broker_) AnnounceAsKafka();
        systemd_->Ready("ready");
        return true;
      }
      systemd_->Status(missing.message());
      summaries_->Flush();
      if (status.leadership.leader == kNoNode && waited >= next_inquiry) {
        if (absl::Status other = CheckOthersCluster(status.cluster_id); !other.ok()) missing = other;
        next_inquiry = waited * 2;
      }
      if (ReasonOf(missing) == Reason::kWrongCluster) {
        Refuse(missing);
        node_->Shutdown(absl::ZeroDuration()).IgnoreError();
        return false;
      }
      if (waited >= next_complaint) {
        log_->Write(LogLevel::kWarning, kComponent,
                    absl::StrCat("not ready after ", absl::ToInt64Seconds(waited), " s: ", missing.message()));
        next_complaint = waited * 2;
      }
      switch (signals_->Wait(kReadyPoll)) {
        case Signals::Event::kStop:
          stopping_ = true;
          return true;
        case Signals::Event::kWoken:
        case Signals::Event::kTimeout:
          break;
      }
    }
  }

  // A client that is told of the new leaders moves at once. A client that loses its connection first reconnects, and
  // that hangs if the address has vanished with its container.
  void HandOverAndLinger(absl::Duration timeout) {
    const auto moved =
        Await<absl::Status>([&](auto done) { node_->BeginControlledShutdown(timeout, std::move(done)); });
    if (moved.ok()) signals_->Wait(std::min(timeout, absl::Milliseconds(args_.shutdown_linger_ms)));
  }

  int Stop() {
    Say(absl::StrCat("stopping on ", ::strsignal(signals_->last_signal()), " (a second one ends the process at once)"));
    systemd_->Stopping(absl::Milliseconds(args_.shutdown_timeout_ms) + kStopMargin);
    signals_->LetTheNextOneKill();
    const Instant began = context_.clock->Now();
    absl::Duration left = absl::Milliseconds(args_.shutdown_timeout_ms);
    if (is_broker_ && args_.shutdown_linger_ms > 0 && left > absl::ZeroDuration()) {
      HandOverAndLinger(left / 3);
      left = std::max(left - (context_.clock->Now() - began), left / 3);
    }
    const absl::Status stopped = node_->Shutdown(left);
    const absl::Status fault = node_->status().fault;
    if (!fault.ok()) return Halted();
    const int64_t millis = absl::ToInt64Milliseconds(context_.clock->Now() - began);
    if (args_.shutdown_timeout_ms == 0) {
      Say(absl::StrCat("stopped after ", millis, " ms without a hand-over (--shutdown-timeout-ms 0)"));
      return kExitOk;
    }
    if (!stopped.ok()) {
      return Fail(context_, absl::StrCat("stopped after ", millis, " ms, but not in order: ", stopped.message()),
                  "Nothing that was acknowledged is lost; others take over when this node's session ends");
    }
    Say(absl::StrCat("stopped in order after ", millis, " ms"));
    return kExitOk;
  }

  int Halted() {
    const absl::Status fault = node_->status().fault;
    log_->Write(LogLevel::kError, kComponent, absl::StrCat("the node halted itself: ", fault.message()));
    node_->Shutdown(absl::Seconds(5)).IgnoreError();
    return Fail(context_, absl::StrCat("the node halted itself: ", fault.message()), RemedyForStart(fault, args_));
  }

  const ServerArgs& args_;
  const Context& context_;
  Signals* const signals_;
  Systemd* const systemd_;
  const std::shared_ptr<SummarizingLog> summaries_;
  const std::shared_ptr<LogSink> log_;
  StartTopics topics_;
  std::unique_ptr<Node> node_;
  bool is_broker_ = false;
  std::vector<Endpoint> others_;
  ClientSecurity controller_security_;
  std::string cluster_;  // as people write its id
  std::vector<std::string> static_voters_;
  std::vector<std::string> hidden_;  // a description of each directory that systemd hides
  bool stopping_ = false;
};

// Fails if one of the node's directories is Apache Kafka's. Nothing may be formatted then.
absl::Status RefuseKafkasData(const NodeOptions& options, const Context& context) {
  for (const std::string& directory : DirectoriesOf(options)) {
    NodeOptions alone;
    alone.log_dirs = {directory};
    absl::Status found = FindMetadataDirectory(alone, context.files).status();
    if (ReasonOf(found) == Reason::kNotFormatted) return found;
  }
  return absl::OkStatus();
}

// Whether controller.quorum.bootstrap.servers has only this node's own addresses.
bool NamesOnlyItself(const NodeOptions& options) {
  const std::vector<Endpoint> others = OtherControllers(options);
  return std::all_of(others.begin(), others.end(), [&](const Endpoint& other) {
    const auto has_port = [&other](const Endpoint& own) {
      return own.port == other.port && (own.host.empty() || own.host == "0.0.0.0");
    };
    return (other.host == "localhost" || other.host == "127.0.0.1") &&
           std::any_of(options.listeners.begin(), options.listeners.end(), has_port);
  });
}

// The image's start script passes on the values of --add-scram, one in each line (cmake/packaging/image_layout.sh).
absl::Status AddScriptsScramUsers(bool is_formatted, const Context& context, std::vector<ScramUser>* users) {
  const std::string lines = ProcessEnvironment()["QUORATE_IMAGE_SCRAM_USERS"];
  if (is_formatted && !lines.empty()) {
    Warn(context, kScramUsersIgnored);
    return absl::OkStatus();
  }
  for (const absl::string_view line : absl::StrSplit(lines, '\n', absl::SkipEmpty())) {
    absl::StatusOr<ScramUser> user = ParseScramUser(std::string(line), context.random);
    if (!user.ok()) return Bad(absl::StrCat("--add-scram in /etc/confluent/docker: ", user.status().message()));
    users->push_back(*std::move(user));
  }
  return absl::OkStatus();
}

// A container's node formats its own directories, as in the image apache/kafka. A directory that has been used keeps
// its cluster's id; it is an error only if CLUSTER_ID names another one.
absl::Status PrepareFormat(const KafkaVariables& variables, const ImageUsers& users, const Context& context,
                           NodeOptions* options) {
  if (absl::Status foreign = RefuseKafkasData(*options, context); !foreign.ok()) return foreign;
  const absl::StatusOr<std::string> existing = ReadClusterName(context.files, options->metadata_dir());
  const std::string cluster = variables.cluster_id.empty() ? existing.value_or(kImageClusterId) : variables.cluster_id;
  if (const absl::StatusOr<ClusterId> id = ParseClusterId(cluster); !id.ok()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("CLUSTER_ID: ", id.status().message()));
  }
  const bool is_dynamic_controller = options->is_controller && options->static_voters.empty();
  const bool is_standalone = is_dynamic_controller && NamesOnlyItself(*options);
  options->format_if_empty = NodeFormat{.cluster_id = cluster, .standalone = is_standalone};
  if (!existing.ok()) {
    absl::StatusOr<std::vector<ScramUser>> scram = ScramUsersOf(users, *options, context.random);
    if (!scram.ok()) return scram.status();
    options->format_if_empty->scram_users = *std::move(scram);
  }
  if (absl::Status added = AddScriptsScramUsers(existing.ok(), context, &options->format_if_empty->scram_users);
      !added.ok()) {
    return added;
  }
  if (existing.ok() || !is_dynamic_controller) return absl::OkStatus();
  if (variables.initial_controllers.empty()) {
    if (is_standalone || options->auto_join) return absl::OkStatus();
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "a new controller must know the first voters: set KAFKA_CONTROLLER_QUORUM_VOTERS or "
                     "KAFKA_INITIAL_CONTROLLERS, or join a running quorum with "
                     "KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE=true");
  }
  FormatArgs format;
  format.config = "the configuration";
  format.cluster_id = cluster;
  format.initial_controllers = variables.initial_controllers;
  const absl::StatusOr<std::vector<DirectoryPlan>> plans = PlanFormat(format, *options, context.random);
  if (!plans.ok()) return plans.status();
  if (const std::vector<ScramUser>& scram = options->format_if_empty->scram_users; !scram.empty()) {
    absl::Status stored = FormatScramUsers(context.files, plans->front().path, scram);
    if (stored.ok()) stored = NoteListedUsers(context.files, plans->front().path, *options, scram);
    if (!stored.ok()) return stored;
  }
  // Only the metadata directory holds the voters. The node formats the others.
  return FormatDirectory(context.files, plans->front().path, plans->front().identity, cluster);
}

int RunServer(const ServerArgs& args, const Context& context) {
  if (args.daemon) {
    return Fail(context, "-daemon isn't supported: a node runs in the foreground",
                "Use systemd with the unit quorate.service, or: nohup quorate server FILE > quorate.log 2>&1 &");
  }
  if (args.config.empty() && !args.env) {
    return Fail(context, "FILE is required", "Name a properties file, or use --env; quorate dev needs neither");
  }
  RaiseFileLimit();
  MapLessUnderLimit();
  // Before anything that may start a thread: the mask is inherited.
  absl::StatusOr<std::unique_ptr<Signals>> signals = Signals::Create();
  if (!signals.ok()) return Fail(context, signals.status());
  const Environment environment = ProcessEnvironment();
  if (const std::vector<std::string> names = ReadKafkaVariables(environment).names; !args.env && !names.empty()) {
    Warn(context, absl::StrCat("without --env these variables are ignored: ", absl::StrJoin(names, ", ")));
  }
  absl::StatusOr<NodeConfig> config = LoadNodeConfig(context, args);
  if (!config.ok()) return Fail(context, config.status());
  NodeOptions* const options = &config->options;
  const KafkaVariables& variables = config->variables;
  absl::StatusOr<std::vector<NewTopic>> topics = ParseStartTopics(args.env ? variables : KafkaVariables());
  if (!topics.ok()) return Fail(context, topics.status());
  ExcludeFromAutoCreation(*topics, options);
  if (args.env) {
    if (absl::Status bad = PrepareFormat(variables, config->users, context, options); !bad.ok())
      return Fail(context, bad);
  }
  // Under systemd, the unit's TimeoutStartSec limits the wait for the other nodes.
  if (environment.contains("NOTIFY_SOCKET") &&
      options->properties.emplace("initial.broker.registration.timeout.ms", absl::StrCat(INT32_MAX)).second) {
    options->initial_registration_timeout = absl::Milliseconds(INT32_MAX);
  } else if (options->initial_registration_timeout == absl::InfiniteDuration()) {
    options->initial_registration_timeout = absl::Minutes(1);  // as in Kafka; a library would wait
  }
  const LogLevel level =
      args.log_level.value_or(args.env ? variables.log_level.value_or(LogLevel::kInfo) : LogLevel::kInfo);
  Systemd systemd(environment);
  ServerArgs found = args;
  found.config = config->path;
  return Server(found, context, signals->get(), &systemd, NewStderrLogSink(level, systemd.logs_to_journal()),
                *std::move(topics))
      .Run(std::move(*options));
}

}  // namespace

void AddServerCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("server", "Run a node: a controller, a broker, or both (kafka-server-start.sh)");
  command->footer(
      "The node runs in the foreground, and logs \"ready\" when the quorum has a leader and the broker is unfenced.\n"
      "With --env, FILE is optional.\n\n"
      "SIGTERM, SIGINT and SIGHUP (unless ignored) stop the node gracefully: it hands over its partitions and the\n"
      "quorum's leadership, or gives that up within seconds if there is no successor. It then exits with 0. It\n"
      "exits with 1 if it couldn't start, halted itself, or didn't finish the hand-over within\n"
      "--shutdown-timeout-ms. A timeout of 0 skips the hand-over. A second signal kills the node at once, with\n"
      "the exit code 128 + signal.\n\n"
      "Unlike Kafka's script, the command has no -daemon, and ignores JVM variables such as KAFKA_HEAP_OPTS.");
  auto args = std::make_shared<ServerArgs>();
  command->add_option("FILE", args->config, "The node's properties file, as Kafka's server.properties");
  command->add_flag("--env", args->env,
                    "Read KAFKA_* and CLUSTER_ID as Kafka's container images do, and format an empty directory");
  command->add_flag("--daemon", args->daemon)->group("");
  command->add_option("--override", args->overrides, "Wins over the file; may be repeated")
      ->type_name("KEY=VALUE")
      ->take_all()
      ->expected(1);
  AddChoice<std::optional<LogLevel>>(command, "--log-level", &args->log_level,
                                     {{"debug", LogLevel::kDebug},
                                      {"info", LogLevel::kInfo},
                                      {"warning", LogLevel::kWarning},
                                      {"error", LogLevel::kError}},
                                     "What to log: debug, info, warning or error [info]")
      ->type_name("LEVEL");
  command
      ->add_option("--shutdown-timeout-ms", args->shutdown_timeout_ms,
                   "How long an orderly stop may take: leaderships are handed over first [30000]")
      ->type_name("MS")
      ->transform(WholeNumber(0, 3'600'000));
  command
      ->add_option("--shutdown-linger-ms", args->shutdown_linger_ms,
                   "How long a broker directs clients to the new leaders before it stops; at most a third of the "
                   "timeout [0]")
      ->type_name("MS")
      ->transform(WholeNumber(0, 3'600'000));
  command->callback([args, context] { context->exit_code = RunServer(*args, *context); });
}

}  // namespace quorate::cli
