#include "cli/program.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/commands.h"
#include "cli/common/arguments.h"
#include "quorate/version.h"

namespace quorate::cli {
namespace {

struct MissingOptions {
  absl::string_view command;
  absl::string_view options;
};

// The options and tools of Kafka 4.4 that quorate lacks. A user who types one is told so, instead of getting a usage
// error.
constexpr MissingOptions kMissingOptions[] = {
    {"quorate topics", "--delete-config --topic-id"},
    {"quorate cluster", "api-versions unregister-controller"},
    {"quorate features", "version-mapping feature-dependencies"},
    {"quorate features describe", "--node-id"},
    {"quorate features downgrade", "--unsafe"},
    {"quorate features disable", "--unsafe"},
    {"quorate configs", "--client-metrics"},
    {"quorate consumer-groups", "--type --validate-regex"},
    {"quorate transactions describe-producers", "--broker-id"},
    {"quorate console-consumer", "--enable-systest-events"},
};

constexpr absl::string_view kMissingTools =
    "client-metrics consumer-perf-test delegation-tokens dump-log e2e-latency groups "
    "metadata-shell producer-perf-test replica-verification streams-application-reset "
    "streams-groups verifiable-consumer verifiable-producer";

bool Has(absl::string_view words, absl::string_view word) {
  const std::vector<absl::string_view> all = absl::StrSplit(words, ' ');
  return std::find(all.begin(), all.end(), word) != all.end();
}

bool IsMissingKafkaOption(absl::string_view command, absl::string_view option) {
  return std::any_of(std::begin(kMissingOptions), std::end(kMissingOptions), [&](const MissingOptions& missing) {
    return missing.command == command && Has(missing.options, option);
  });
}

bool IsMissingKafkaTool(absl::string_view name) { return Has(kMissingTools, name); }

// An empty value is mostly a script's variable that wasn't set. If it counted as an absent option, `--topic ''` would
// select all topics, and `--broker ''` all brokers. Other options may be empty.
void RefuseEmptySelectors(CLI::App* command) {
  const CLI::Validator not_empty([](const std::string& text) { return text.empty() ? "the value is empty" : ""; }, "");
  for (CLI::Option* option : command->get_options()) {
    if (Has("--topic --topic-partitions --broker", option->get_name())) option->check(not_empty);
  }
  for (CLI::App* below : command->get_subcommands([](CLI::App*) { return true; })) RefuseEmptySelectors(below);
}

constexpr char kFooter[] =
    "\nquorate COMMAND --help says more about each. Exit codes: 0 done, 1 failed, with the reason on stderr.\n"
    "A link to this program that has the name of a Kafka tool, such as kafka-topics.sh, is that tool.";

std::string Named(const std::vector<const CLI::App*>& commands) {
  std::vector<std::string> names;
  for (const CLI::App* command : commands) names.push_back(command->get_name());
  if (names.size() < 2) return names.empty() ? "" : names.front();
  const std::string last = names.back();
  names.pop_back();
  return absl::StrCat(absl::StrJoin(names, ", "), " and ", last);
}

// What is wrong with the command line, in a sentence, and whose help says more.
int FailUsage(const Context& context, const CLI::App& app, const CLI::ParseError& error) {
  const CLI::App* command = &app;
  std::string path = app.get_name();
  while (!command->get_subcommands().empty()) {
    command = command->get_subcommands().back();
    absl::StrAppend(&path, " ", command->get_name());
  }
  const std::vector<const CLI::App*> below = command->get_subcommands([](const CLI::App*) { return true; });
  const std::vector<std::string> unknown = app.remaining(true);
  const bool flag = !unknown.empty() && unknown.front().rfind('-', 0) == 0;
  std::string message = error.what();
  if (flag) {
    const std::string option = unknown.front().substr(0, unknown.front().find('='));
    const bool is_kafkas = IsMissingKafkaOption(path, option);
    message =
        absl::StrCat("'", unknown.front(), is_kafkas ? "' of Kafka's tool isn't here yet" : "' isn't an option of ",
                     is_kafkas ? "" : path);
    if (command->get_option_no_throw(option) != nullptr) message = absl::StrCat("'", option, "' belongs after ", path);
  } else if (command == &app && !unknown.empty() && IsMissingKafkaTool(unknown.front())) {
    message = absl::StrCat("Kafka's kafka-", unknown.front(), " isn't here yet");
  } else if (!unknown.empty() && IsMissingKafkaOption(path, unknown.front())) {
    message = absl::StrCat("'", unknown.front(), "' of Kafka's tool isn't here yet");
  } else if (!below.empty() && (error.get_name() == "RequiredError" || error.get_name() == "ExtrasError")) {
    message = unknown.empty() ? absl::StrCat("say which command of ", path, " you mean: ", Named(below))
                              : absl::StrCat("'", unknown.front(), "' isn't a command of ", path, "; the commands are ",
                                             Named(below));
  } else if (!unknown.empty()) {
    message = absl::StrCat("'", unknown.front(), "' is one word too many for ", path);
  } else if (const size_t end = message.find(": At Most 1 required"); end != std::string::npos) {
    message = absl::StrCat(message.substr(0, end), " may be given only once");
  }
  return Fail(context, message, absl::StrCat("See ", path, " --help"));
}

}  // namespace

int RunProgram(const std::vector<std::string>& args, Context* context) {
  CLI::App app("Embedded consensus in the style of Kafka's KRaft: runs nodes, and asks and changes a cluster.",
               "quorate");
  app.set_version_flag("--version", absl::StrCat("quorate ", QUORATE_VERSION_STRING));
  app.set_help_flag("-h,--help", "Show this help and exit");
  app.require_subcommand(1);
  app.footer(kFooter);
  AddServerCommand(&app, context);
  AddDevCommand(&app, context);
  AddHealthCommand(&app, context);
  AddStorageCommand(&app, context);
  AddMigrateCommand(&app, context);
  AddTopicsCommand(&app, context);
  AddConfigsCommand(&app, context);
  AddAclsCommand(&app, context);
  AddMetadataQuorumCommand(&app, context);
  AddBackupCommand(&app, context);
  AddMemberCommand(&app, context);
  AddPartitionsCommand(&app, context);
  AddBrokersCommand(&app, context);
  AddBrokerApiVersionsCommand(&app, context);
  AddClusterCommand(&app, context);
  AddFeaturesCommand(&app, context);
  AddLeaderElectionCommand(&app, context);
  AddReassignPartitionsCommand(&app, context);
  AddLogDirsCommand(&app, context);
  AddTransactionsCommand(&app, context);
#ifdef QUORATE_CLI_HAS_KAFKA_CLIENT
  AddConsoleProducerCommand(&app, context);
  AddConsoleConsumerCommand(&app, context);
#endif
  AddConsumerGroupsCommand(&app, context);
  AddShareGroupsCommand(&app, context);
  AddGetOffsetsCommand(&app, context);
  AddDeleteRecordsCommand(&app, context);
  RefuseEmptySelectors(&app);

  std::vector<std::string> rest(args.begin() + (args.empty() ? 0 : 1), args.end());
  if (!args.empty()) {
    const std::optional<std::string> subcommand = SubcommandForProgramName(args.front());
    if (subcommand) {
      rest.insert(rest.begin(), *subcommand);
      app.alias(kKafkaTool);
    }
  }
  absl::StatusOr<std::vector<std::string>> normalized = NormalizeArguments(app, rest);
  if (!normalized.ok()) return Fail(*context, normalized.status());
  rest = *std::move(normalized);
  std::reverse(rest.begin(), rest.end());  // CLI11 takes them as a stack
  try {
    app.parse(rest);
  } catch (const CLI::Success& done) {  // --help, --version
    return app.exit(done, *context->out, *context->err);
  } catch (const CLI::ParseError& error) {
    return FailUsage(*context, app, error);
  }
  context->out->flush();
  if (!context->out->good() && context->exit_code == kExitOk) {
    // A report that didn't arrive (disk full, reader gone) is no success.
    return Fail(*context, "the standard output can't be written");
  }
  return context->exit_code;
}

// ---- Program name ---------------------------------------------------------------------------------------------------

namespace {
struct Tool {
  absl::string_view kafka_name;
  absl::string_view subcommand;
};
// lib/cli/CMakeLists.txt has the same names, for the links that are installed; a test compares the two lists.
constexpr Tool kTools[] = {
#ifdef QUORATE_CLI_HAS_KAFKA_CLIENT
    {"kafka-console-consumer", "console-consumer"},
    {"kafka-console-producer", "console-producer"},
#endif
    {"kafka-consumer-groups", "consumer-groups"},
    {"kafka-delete-records", "delete-records"},
    {"kafka-get-offsets", "get-offsets"},
    {"kafka-acls", "acls"},
    {"kafka-broker-api-versions", "broker-api-versions"},
    {"kafka-cluster", "cluster"},
    {"kafka-configs", "configs"},
    {"kafka-features", "features"},
    {"kafka-leader-election", "leader-election"},
    {"kafka-log-dirs", "log-dirs"},
    {"kafka-metadata-quorum", "metadata-quorum"},
    {"kafka-reassign-partitions", "reassign-partitions"},
    {"kafka-server-start", "server"},
    {"kafka-share-groups", "share-groups"},
    {"kafka-storage", "storage"},
    {"kafka-topics", "topics"},
    {"kafka-transactions", "transactions"},
};
}  // namespace

std::optional<std::string> SubcommandForProgramName(absl::string_view argv0) {
  const size_t slash = argv0.rfind('/');
  absl::string_view name = slash == absl::string_view::npos ? argv0 : argv0.substr(slash + 1);
  name = absl::StripSuffix(name, ".sh");
  for (const Tool& tool : kTools) {
    if (name == tool.kafka_name) return std::string(tool.subcommand);
  }
  return std::nullopt;
}

std::vector<std::string> KafkaProgramNames() {
  std::vector<std::string> names;
  for (const Tool& tool : kTools) names.push_back(absl::StrCat(tool.kafka_name, ".sh"));
  return names;
}

}  // namespace quorate::cli
