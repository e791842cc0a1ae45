// quorate health: lists a cluster's problems with their remedies, and exits with 0 only if there are none. The only
// notice that can change the exit code is that of a growing topic, with --wait.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/members/running_process.h"
#include "cli/server/remedy_commands.h"
#include "quorate/health.h"
#include "quorate/member_checks.h"
#include "quorate/metadata.h"

namespace quorate::cli {
namespace {

using Json = nlohmann::ordered_json;

// A health probe must report a hung broker quickly, so its timeout is shorter than that of the other commands.
constexpr int64_t kHealthTimeoutMs = 3000;
constexpr absl::Duration kHealthInterval = absl::Milliseconds(250);
constexpr absl::Duration kVoterReplacementTime = absl::Seconds(2);

struct HealthArgs {
  ConnectionArgs connection;
  std::vector<std::string> urls;
  OutputFormat format = OutputFormat::kHuman;
  int64_t wait_seconds = 0;
  HealthSeverity fail_on = HealthSeverity::kWarning;
};

// `problems` is sorted by severity.
bool HasAtLeast(const std::vector<HealthProblem>& problems, HealthSeverity severity) {
  return !problems.empty() && problems.front().severity >= severity;
}

// A growing topic gets its second copy by itself, and whoever waits may go on to stop the node that has the first.
bool AwaitsGrowth(const HealthProblem& problem, const HealthArgs& args) {
  return args.wait_seconds > 0 && args.fail_on <= HealthSeverity::kWarning && problem.kind == "single_copy" &&
         absl::StrContains(problem.message, "only one copy so far");
}

// The first problem that fails the check, or null.
const HealthProblem* FindFailure(const std::vector<HealthProblem>& problems, const HealthArgs& args) {
  const auto found = std::ranges::find_if(problems, [&args](const HealthProblem& problem) {
    return problem.severity >= args.fail_on || AwaitsGrowth(problem, args);
  });
  return found == problems.end() ? nullptr : &*found;
}

bool IsOutOfReach(const std::vector<HealthProblem>& problems) {
  return !problems.empty() && (problems.front().kind == "unreachable" || problems.front().kind == "no_quorum");
}

void PrintHealth(const std::vector<HealthProblem>& problems, const HealthArgs& args, const CLI::App& program,
                 const Context& context) {
  const bool is_healthy = !HasAtLeast(problems, HealthSeverity::kWarning) && FindFailure(problems, args) == nullptr;
  if (args.format == OutputFormat::kJson) {
    Json document{{"healthy", is_healthy}, {"problems", Json::array()}, {"notices", Json::array()}};
    for (const HealthProblem& problem : problems) {
      document[problem.severity == HealthSeverity::kNotice ? "notices" : "problems"].push_back(
          Json{{"kind", problem.kind},
               {"message", problem.message},
               {"remedy", problem.remedy},
               {"severity", std::string(ToString(problem.severity))}});
    }
    WriteJson(*context.out, document);
    return;
  }
  if (is_healthy) *context.out << "The cluster is healthy.\n";
  for (const HealthProblem& problem : problems) {
    // Scripts compare a healthy cluster's output with the sentence above.
    std::ostream& out = problem.severity == HealthSeverity::kNotice ? *context.err : *context.out;
    out << problem.kind << ": " << Sentence(problem.message) << ' '
        << Sentence(WithConnection(problem.remedy, program, args.connection)) << " [" << ToString(problem.severity)
        << "]\n";
  }
}

// CheckHealth sees only the topics that the user may describe. So the cluster counts as healthy only if no topic is
// hidden from the user.
std::vector<HealthProblem> FindHealthProblems(AdminClient& admin) {
  std::vector<HealthProblem> problems = CheckHealth(admin, HealthSeverity::kNotice);
  if (IsOutOfReach(problems)) return problems;
  const absl::Status visible = RequireAllTopicsVisible(admin);
  if (IsAccessDenied(visible)) {
    problems.insert(problems.begin(), {"unreachable", std::string(visible.message()), std::string(kDescribeAllRemedy)});
  } else if (!visible.ok() && !HasAtLeast(problems, HealthSeverity::kError)) {
    problems.insert(problems.begin(),
                    {"unreachable", absl::StrCat("the user's access to topics can't be checked: ", visible.message()),
                     "Repeat the check"});
  }
  return problems;
}

// Only the instances know their own problems. Unlike Kafka's brokers, they take the login that the controllers take.
bool HidesInstances(AdminClient& admin) {
  const absl::Status asked = admin.DescribeLogDirs(std::vector<NodeId>()).status();
  if (ReasonOf(asked) != Reason::kInvalidArgument) return false;  // not a controller's port
  const absl::StatusOr<PlacementDescription> placement = admin.DescribePlacement();
  if (placement.ok() && !placement->declared_topics.empty()) return true;
  const auto topics = admin.DescribeTopics(std::nullopt);
  return topics.ok() && std::ranges::any_of(*topics, [](const TopicDescription& topic) {
           return KindIn({topic.configs.begin(), topic.configs.end()}) == TopicKind::kRaft;
         });
}

std::vector<HealthProblem> CheckCluster(const HealthArgs& args, const Context& context, AdminClient& admin) {
  std::vector<HealthProblem> problems = FindHealthProblems(admin);
  if (IsOutOfReach(problems) || !HidesInstances(admin)) return problems;
  const auto instances = ConnectToInstances(context, args.connection);
  if (instances.ok()) return FindHealthProblems(**instances);
  problems.insert(problems.begin(), {"unreachable", std::string(instances.status().message()), "Repeat the check"});
  return problems;
}

// Some checks use facts that the brokers report as configuration values. CheckHealth skips those checks if the user may
// not read the configuration.
void WarnOfSkippedChecks(const Context& context, AdminClient& admin) {
  const auto defaults = admin.DescribeConfigs({{ConfigResource::Type::kBroker, ""}});
  if (!defaults.ok() || defaults->empty() || !IsAccessDenied(defaults->front().status)) return;
  Warn(context,
       "the nodes' own problems, certificates, disk reserves and hanging transactions weren't checked, because this "
       "user lacks DESCRIBE_CONFIGS on the cluster");
}

// Repeats `check` for as long as --wait says, and returns its last result.
std::vector<HealthProblem> AwaitHealth(const HealthArgs& args, const Context& context,
                                       absl::FunctionRef<std::vector<HealthProblem>()> check) {
  const Instant deadline = context.clock->Now() + absl::Seconds(args.wait_seconds);
  std::vector<HealthProblem> problems = check();
  std::string awaited;
  const auto fails = [&] { return FindFailure(problems, args) != nullptr; };
  while (fails() && context.clock->Now() < deadline) {
    const HealthProblem& failure = *FindFailure(problems, args);
    if (std::exchange(awaited, failure.kind) != failure.kind) {
      *context.err << "waiting: " << Sentence(failure.message) << '\n';
    }
    absl::SleepFor(kHealthInterval);
    problems = check();
    if (fails() || awaited != "voter_lost") continue;
    // A voter that lost its disk is removed from the quorum and then added again. The cluster already looks healthy
    // between those two steps. Wait for the second step, and check once more.
    absl::SleepFor(kVoterReplacementTime);
    problems = check();
  }
  return problems;
}

// A member's or a host's port answers, but doesn't speak Kafka's protocol. If it refuses this caller, that becomes the
// problem.
std::unique_ptr<MemberAdminClient> FindEmbedded(std::vector<HealthProblem>& of_cluster, const HealthArgs& args,
                                                const Context& context) {
  if (!IsOutOfReach(of_cluster) || !absl::StrContains(of_cluster.front().message, "this port doesn't serve"))
    return nullptr;
  absl::StatusOr<RunningProcess> process = ReachProcess(context, args.connection);
  if (process.ok()) return std::move(process->embedded);
  of_cluster = {
      {"unreachable", std::string(process.status().message()),
       "If it refuses this caller, name a certificate that may administer it in the file of --command-config"}};
  return nullptr;
}

int RunHealth(const HealthArgs& args, const CLI::App& program, const Context& context) {
  std::vector<HealthProblem> problems;
  if (args.urls.empty()) {
    const auto admin = Connect(context, args.connection);
    if (!admin.ok()) return Fail(context, admin.status());
    std::unique_ptr<MemberAdminClient> embedded;
    problems = AwaitHealth(args, context, [&] {
      if (embedded != nullptr) return embedded->CheckHealth();
      std::vector<HealthProblem> found = CheckCluster(args, context, **admin);
      embedded = FindEmbedded(found, args, context);
      return embedded == nullptr ? found : embedded->CheckHealth();
    });
    if (embedded == nullptr && !HasAtLeast(problems, args.fail_on)) WarnOfSkippedChecks(context, **admin);
  } else {
    const absl::StatusOr<AdminClientOptions> client = ResolveClient(context, args.connection);
    if (!client.ok()) return Fail(context, client.status());
    const TlsOptions https = client->security.tls.value_or(TlsOptions());
    problems = AwaitHealth(args, context, [&] { return CheckMembers(args.urls, client->timeout, https); });
  }
  PrintHealth(problems, args, program, context);
  return FindFailure(problems, args) != nullptr ? kExitFailure : kExitOk;
}

}  // namespace

void AddHealthCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand("health", "List a cluster's problems, each with its remedy");
  command->footer(
      "A QuorumMember or a QuorumHost reports only its own problems, so name all of them in --url. For a URL with\n"
      "HTTPS, --command-config gives the TLS settings.\n\n"
      "With --wait, a growing topic that still has only one copy fails the check like a warning.");
  auto args = std::make_shared<HealthArgs>();
  AddConnectionOptions(command, &args->connection);
  args->connection.timeout_ms = kHealthTimeoutMs;
  command->get_option("--timeout-ms")
      ->description(absl::StrCat("How long each request may take [", kHealthTimeoutMs, "]"));
  command->add_option("--url", args->urls, "Ask the processes' status servers instead of their ports")
      ->type_name("URL,...")
      ->delimiter(',')
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
      ->excludes("--bootstrap-server", "--bootstrap-controller");
  AddOutputOption(command, &args->format);
  command->add_option("--wait", args->wait_seconds, "Check again until the check passes, for at most this long")
      ->type_name("SECONDS")
      ->transform(WholeNumber(0, 7 * 24 * 3600));
  AddChoice<HealthSeverity>(command, "--fail-on", &args->fail_on,
                            {{"warning", HealthSeverity::kWarning}, {"error", HealthSeverity::kError}},
                            "The least severity that fails the check: warning or error [warning]")
      ->type_name("SEVERITY");
  command->callback([args, app, context] { context->exit_code = RunHealth(*args, *app, *context); });
}

}  // namespace quorate::cli
