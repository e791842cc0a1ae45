// quorate health: lists a cluster's problems with their remedies, and exits with 0 only if there are none.
#include <CLI/CLI.hpp>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "quorate/health.h"

namespace quorate::cli {
namespace {

using Json = nlohmann::ordered_json;

// A health probe must report a hung broker quickly, so its timeout is shorter than that of the other commands.
constexpr int64_t kHealthTimeoutMs = 3000;
constexpr absl::Duration kHealthInterval = absl::Milliseconds(250);
constexpr absl::Duration kVoterReplacementTime = absl::Seconds(2);

struct HealthArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  int64_t wait_seconds = 0;
};

void PrintHealth(const std::vector<HealthProblem>& problems, OutputFormat format, std::ostream& out) {
  if (format == OutputFormat::kJson) {
    Json list = Json::array();
    for (const HealthProblem& problem : problems) {
      list.push_back(Json{{"kind", problem.kind}, {"message", problem.message}, {"remedy", problem.remedy}});
    }
    WriteJson(out, Json{{"healthy", problems.empty()}, {"problems", list}});
    return;
  }
  if (problems.empty()) out << "The cluster is healthy.\n";
  for (const HealthProblem& problem : problems) {
    out << problem.kind << ": " << Sentence(problem.message) << ' ' << Sentence(problem.remedy) << '\n';
  }
}

// CheckHealth sees only the topics that the user may describe. So the cluster counts as healthy only if no topic is
// hidden from the user.
std::vector<HealthProblem> FindHealthProblems(AdminClient& admin) {
  std::vector<HealthProblem> problems = CheckHealth(admin);
  if (!problems.empty() && (problems.front().kind == "unreachable" || problems.front().kind == "no_quorum")) {
    return problems;
  }
  const absl::Status visible = RequireAllTopicsVisible(admin);
  if (IsAccessDenied(visible)) {
    problems.insert(problems.begin(), {"unreachable", std::string(visible.message()), std::string(kDescribeAllRemedy)});
  } else if (!visible.ok() && problems.empty()) {
    problems.push_back({"unreachable",
                        absl::StrCat("the user's access to topics can't be checked: ", visible.message()),
                        "Repeat the check"});
  }
  return problems;
}

// Some checks use facts that the brokers report as configuration values. CheckHealth skips those checks if the user may
// not read the configuration.
void WarnOfSkippedChecks(const Context& context, AdminClient& admin) {
  const auto defaults = admin.DescribeConfigs({{ConfigResource::Type::kBroker, ""}});
  if (!defaults.ok() || defaults->empty() || !IsAccessDenied(defaults->front().status)) return;
  Warn(context,
       "certificates, disk reserves and hanging transactions weren't checked, because this user lacks DESCRIBE_CONFIGS "
       "on the cluster");
}

int RunHealth(const HealthArgs& args, const Context& context) {
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  const Instant deadline = context.clock->Now() + absl::Seconds(args.wait_seconds);
  std::vector<HealthProblem> problems = FindHealthProblems(**admin);
  std::string awaited;
  while (!problems.empty() && context.clock->Now() < deadline) {
    if (std::exchange(awaited, problems.front().kind) != problems.front().kind) {
      *context.err << "waiting: " << Sentence(problems.front().message) << '\n';
    }
    absl::SleepFor(kHealthInterval);
    problems = FindHealthProblems(**admin);
    if (!problems.empty() || awaited != "voter_lost") continue;
    // A voter that lost its disk is removed from the quorum and then added again. The cluster already looks healthy
    // between those two steps. Wait for the second step, and check once more.
    absl::SleepFor(kVoterReplacementTime);
    problems = FindHealthProblems(**admin);
  }
  if (problems.empty()) WarnOfSkippedChecks(context, **admin);
  PrintHealth(problems, args.format, *context.out);
  return problems.empty() ? kExitOk : kExitFailure;
}

}  // namespace

void AddHealthCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand("health", "List a cluster's problems, each with its remedy");
  auto args = std::make_shared<HealthArgs>();
  AddConnectionOptions(command, &args->connection);
  args->connection.timeout_ms = kHealthTimeoutMs;
  command->get_option("--timeout-ms")
      ->description(absl::StrCat("How long each request may take [", kHealthTimeoutMs, "]"));
  AddOutputOption(command, &args->format);
  command->add_option("--wait", args->wait_seconds, "Check again until the cluster is healthy, for at most this long")
      ->type_name("SECONDS")
      ->transform(WholeNumber(0, 7 * 24 * 3600));
  command->callback([args, context] { context->exit_code = RunHealth(*args, *context); });
}

}  // namespace quorate::cli
