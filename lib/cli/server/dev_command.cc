// `quorate dev` runs a cluster inside this process, by default on the loopback interface. It needs no configuration
// file and no formatted directories.
#include <CLI/CLI.hpp>
#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/client_properties.h"
#include "cli/common/context.h"
#include "cli/common/signals.h"
#include "cli/server/grpc_log.h"
#include "cli/server/spdlog_sink.h"
#include "cli/server/summarizing_log.h"
#include "quorate/status.h"
#include "quorate/test_cluster.h"
#include "quorate/text.h"
#include "quorate/version.h"

namespace quorate::cli {
namespace {

constexpr int kDevNodesMax = 9;

struct DevArgs {
  int nodes = 1;
  std::string host = TestClusterOptions().host;
  int port = 9092;
  int http_port = 0;
  std::string directory;
  std::vector<std::string> overrides;
  bool secure = false;
  bool verbose = false;
};

// Suppresses warnings during startup and shutdown. The nodes start and stop one at a time, so each node would otherwise
// warn that it can't reach its peers.
class DevLog final : public LogSink {
 public:
  DevLog(std::shared_ptr<LogSink> sink, bool verbose) : sink_(std::move(sink)), verbose_(verbose) {}

  [[nodiscard]] bool Enabled(LogLevel level) const override { return sink_->Enabled(level); }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    if (verbose_ || running_ || level == LogLevel::kError || component == "config")
      sink_->Write(level, component, line);
  }
  [[nodiscard]] bool CanWriteAnyLevel() const override { return sink_->CanWriteAnyLevel(); }
  void WriteAnyLevel(LogLevel level, absl::string_view component, absl::string_view line) override {
    sink_->WriteAnyLevel(level, component, line);
  }
  void set_running(bool running) { running_ = running; }

 private:
  const std::shared_ptr<LogSink> sink_;
  const bool verbose_;
  std::atomic<bool> running_{false};
};

void PrintWelcome(const DevArgs& args, TestCluster& cluster, std::ostream& out) {
  const std::string& servers = cluster.bootstrap_servers();
  out << "quorate " << QUORATE_VERSION_STRING << " runs " << args.nodes << (args.nodes == 1 ? " node" : " nodes")
      << ". Ctrl-C stops it.\n\n"
      << "  bootstrap servers  " << servers << "\n"
      << "  status page        http://" << cluster.node(1)->http_endpoint().value_or(Endpoint()).Address() << "/\n"
      << "  data               "
      << (args.directory.empty() ? "temporary; --dir keeps it" : ReadableText(args.directory)) << "\n";
  if (args.secure) {
    out << "  security           SASL_SSL with ACLs; use a file below to log in as the super user 'admin'\n"
        << "  --command-config   " << ReadableText(cluster.client_properties_file()) << "\n"
        << "  kcat -F            " << ReadableText(cluster.librdkafka_properties_file()) << "\n";
  }
  out << std::flush;
}

absl::Status FirstFault(const DevArgs& args, TestCluster& cluster) {
  absl::Status fault;
  for (int id = 1; id <= args.nodes; ++id) fault.Update(cluster.node(id)->status().fault);
  return fault;
}

int RunDev(const DevArgs& args, const Context& context) {
  if (args.directory.starts_with('~')) {
    return Fail(context, absl::StrCat("--dir ", args.directory, ": '~' isn't expanded"),
                "Write the full path, or ./~ for a directory of that name");
  }
  if (const std::string security = args.directory + "/security";
      !args.secure && !args.directory.empty() && context.files->Exists(security).value_or(false)) {
    return Fail(context, absl::StrCat("--dir ", args.directory, " holds a secured cluster"),
                absl::StrCat("Add --secure, or delete ", security, " to open its data to every client"));
  }
  RaiseFileLimit();
  MapLessUnderLimit();
  absl::StatusOr<std::unique_ptr<Signals>> signals = Signals::Create();
  if (!signals.ok()) return Fail(context, signals.status());
  const auto summaries = std::make_shared<SummarizingLog>(
      NewStderrLogSink(args.verbose ? LogLevel::kInfo : LogLevel::kWarning), context.clock);
  RouteGrpcLog(summaries);
  const auto log = std::make_shared<DevLog>(summaries, args.verbose);
  TestClusterOptions options;
  options.nodes = args.nodes;
  options.first_port = static_cast<uint16_t>(args.port);
  options.directory = args.directory;
  options.log_sink = log;
  options.host = std::string(absl::StripSuffix(absl::StripPrefix(args.host, "["), "]"));
  for (const std::string& text : args.overrides) {
    const absl::StatusOr<ClientProperty> property = ParseClientProperty(text, "--override");
    if (!property.ok()) return Fail(context, property.status());
    options.properties.emplace_back(property->key, property->value);
  }
  if (args.secure) options.security_protocol = SecurityProtocol::kSaslSsl;
  options.configure = [&args](NodeOptions& node) {
    if (node.id == NodeId(1)) node.http_listener = absl::StrCat("127.0.0.1:", args.http_port);
    // All nodes stop together, so none could take over leadership.
    if (!node.properties.contains("controlled.shutdown.enable")) node.controlled_shutdown = false;
  };
  const absl::StatusOr<std::unique_ptr<TestCluster>> cluster = TestCluster::Create(std::move(options));
  if (!cluster.ok()) {
    const bool is_taken = ReasonOf(cluster.status()) == Reason::kInUse;
    return Fail(context, cluster.status().message(), is_taken ? "See --port, --http-port and --dir" : "");
  }
  log->set_running(true);
  PrintWelcome(args, **cluster, *context.out);
  absl::Status fault;
  while (fault.ok() && (*signals)->Wait(absl::Seconds(1)) != Signals::Event::kStop) {
    summaries->Flush();
    fault = FirstFault(args, **cluster);
  }
  log->set_running(false);
  (*signals)->LetTheNextOneKill();
  // If the user keeps the data, shut each node down gracefully. That moves the records from the journal (the shared
  // write-ahead log) into their partitions' segments. The records are durable even without this step.
  for (int id = 1; id <= args.nodes && !args.directory.empty(); ++id) {
    (*cluster)->node(id)->Shutdown(absl::Seconds(10)).IgnoreError();
  }
  return fault.ok() ? kExitOk : Fail(context, absl::StrCat("a node halted itself: ", fault.message()));
}

}  // namespace

void AddDevCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand("dev", "Run a cluster on this machine, for development");
  command->footer(
      "All nodes run in one process. Without --dir, the data are temporary and aren't synced. A cluster that was\n"
      "created with --secure needs that flag at each restart. --override refuses the keys for ids, listeners,\n"
      "directories and security.\n\n"
      "If --host is an IP address other than 0.0.0.0, the nodes listen only there. With a name such as\n"
      "host.docker.internal, other machines can connect, and several nodes must be able to reach each other under\n"
      "that name. The status page stays on 127.0.0.1.");
  auto args = std::make_shared<DevArgs>();
  command->add_option("--nodes", args->nodes, "The number of nodes, at most 9 [1]")
      ->type_name("N")
      ->transform(WholeNumber(1, kDevNodesMax));
  command
      ->add_option("--host", args->host,
                   "The address or name that clients connect to. A name or 0.0.0.0 opens all interfaces [127.0.0.1]")
      ->type_name("HOST");
  command
      ->add_option("--port", args->port,
                   "The first node's port; further nodes use consecutive ports. 0 picks free ports [9092]")
      ->type_name("PORT")
      ->transform(WholeNumber(0, UINT16_MAX - kDevNodesMax));
  command->add_option("--http-port", args->http_port, "The port of the status page and the metrics [a free one]")
      ->type_name("PORT")
      ->transform(WholeNumber(0, UINT16_MAX));
  command->add_option("--dir", args->directory, "Keep the data in this directory [temporary]")
      ->type_name("DIRECTORY")
      ->check([](const std::string& path) { return path.empty() ? "the path is empty" : ""; });
  command->add_option("--override", args->overrides, "A key of server.properties for all nodes; may be repeated")
      ->type_name("KEY=VALUE")
      ->take_all()
      ->expected(1);
  command->add_flag("--secure", args->secure, "Use TLS, SASL and ACLs; creates a CA, a user and client config files");
  command->add_flag("--verbose", args->verbose, "Log more than warnings");
  command->callback([args, context] { context->exit_code = RunDev(*args, *context); });
}

}  // namespace quorate::cli
