// `quorate leader-election` is the counterpart of kafka-leader-election.sh. It starts preferred and unclean elections,
// and confirms lossy ones.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/commands.h"
#include "cli/common/batches.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/common/partition_selection.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

struct ElectionArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  Election election = Election::kPreferred;
  std::string topic, file;
  std::optional<int32_t> partition;
  bool all = false;
  bool confirms = false;
};

// Returns the partitions that the arguments select, or nullopt if they select all partitions.
absl::StatusOr<std::optional<std::vector<PartitionName>>> Partitions(const ElectionArgs& args, const Context& context) {
  const auto bad = [](absl::string_view why) { return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why); };
  if (args.all + !args.topic.empty() + !args.file.empty() != 1) {
    return bad(
        "One and only one of the following options is required: --all-topic-partitions, --topic, "
        "--path-to-json-file");
  }
  if (args.topic.empty() == args.partition.has_value()) return bad("--topic and --partition go together");
  if (args.all) return std::optional<std::vector<PartitionName>>();
  std::vector<PartitionName> partitions;
  if (!args.topic.empty()) {
    partitions.push_back({args.topic, *args.partition});
  } else {
    const absl::StatusOr<std::string> text = ReadFile(context.files, args.file, kPartitionFileBytesMax);
    if (!text.ok()) return text.status();
    const absl::StatusOr<std::vector<PartitionEntry>> entries = ParsePartitionFile(*text, args.file, false);
    if (!entries.ok()) return entries.status();
    for (const PartitionEntry& entry : *entries) partitions.push_back({entry.topic, entry.partition});
  }
  return std::optional<std::vector<PartitionName>>(std::move(partitions));
}

int Report(const ElectionArgs& args, const Context& context, const std::vector<ElectionResult>& results) {
  std::vector<std::string> elected, unneeded;
  Json list = Json::array();
  int exit_code = kExitOk;
  for (const ElectionResult& result : results) {
    const std::string name = absl::StrCat(result.partition.topic, "-", result.partition.partition);
    const bool unchanged = KafkaErrorOf(result.status) == kafka_errors::kElectionNotNeeded;
    if (result.status.ok()) elected.push_back(name);
    if (unchanged) unneeded.push_back(name);
    Json entry{{"topic", result.partition.topic}, {"partition", result.partition.partition}};
    entry["elected"] = result.status.ok();
    if (!result.status.ok() && !unchanged) {
      entry["error"] = std::string(result.status.message());
      exit_code = Fail(context, absl::StrCat("Error completing leader election for partition: ", name, ": ",
                                             result.status.message()));
    }
    list.push_back(std::move(entry));
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"partitions", std::move(list)}});
    return exit_code;
  }
  const std::string type = args.election == Election::kPreferred ? "PREFERRED" : "UNCLEAN";
  if (!elected.empty()) {
    *context.out << "Successfully completed leader election (" << type << ") for partitions "
                 << ReadableText(absl::StrJoin(elected, ", ")) << '\n';
  }
  if (!unneeded.empty()) {
    *context.out << "Valid replica already elected for partitions " << ReadableText(absl::StrJoin(unneeded, ", "))
                 << '\n';
  }
  return exit_code;
}

int ConfirmLossyElections(const ElectionArgs& args, const Context& context, AdminClient& admin,
                          const std::optional<std::vector<PartitionName>>& partitions) {
  const absl::StatusOr<std::vector<PartitionName>> confirmed = admin.ConfirmElections(partitions);
  if (!confirmed.ok()) return Fail(context, confirmed.status());
  std::vector<std::string> names;
  Json list = Json::array();
  for (const PartitionName& name : *confirmed) {
    names.push_back(absl::StrCat(name.topic, "-", name.partition));
    list.push_back(Json{{"topic", name.topic}, {"partition", name.partition}});
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"confirmed", std::move(list)}});
  } else if (names.empty()) {
    *context.out << "No lossy election awaits a confirmation there.\n";
  } else {
    *context.out << "Confirmed the lossy election of partitions " << ReadableText(absl::StrJoin(names, ", ")) << '\n';
  }
  return kExitOk;
}

int RunElection(const ElectionArgs& args, const Context& context) {
  absl::StatusOr<std::optional<std::vector<PartitionName>>> partitions = Partitions(args, context);
  if (!partitions.ok()) return Fail(context, partitions.status());
  const auto client = Connect(context, args.connection);
  if (!client.ok()) return Fail(context, client.status());
  if (args.confirms) return ConfirmLossyElections(args, context, **client, *partitions);
  if (!partitions->has_value()) {
    const auto results = (*client)->ElectLeaders(args.election, std::nullopt);
    return results.ok() ? Report(args, context, *results) : Fail(context, results.status());
  }
  std::vector<ElectionResult> results;
  for (const std::vector<PartitionName>& batch : InBatches(**partitions)) {
    const auto some = (*client)->ElectLeaders(args.election, batch);
    if (!some.ok()) {
      if (!results.empty()) Report(args, context, results);
      return Fail(context, some.status());
    }
    results.insert(results.end(), some->begin(), some->end());
  }
  return Report(args, context, results);
}

}  // namespace

void AddLeaderElectionCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("leader-election", "Start preferred or unclean leader elections (kafka-leader-election.sh)");
  auto args = std::make_shared<ElectionArgs>();
  AddConnectionOptions(command, &args->connection);
  command->add_option("--admin.config", args->connection.command_config, "The same as --command-config")
      ->type_name("FILE")
      ->excludes("--command-config");
  AddOutputOption(command, &args->format);
  CLI::Option* const type =
      AddChoice<Election>(
          command, "--election-type", &args->election,
          {{"preferred", Election::kPreferred}, {"unclean", Election::kUnclean}},
          "preferred: elect the first replica; unclean: elect a live replica of a leaderless partition, "
          "even if records are lost")
          ->type_name("TYPE");
  command->add_flag("--confirm", args->confirms, "Elect nobody, but accept what a lossy election may have lost")
      ->excludes(type);
  command->add_flag("--all-topic-partitions", args->all, "All partitions that need an election");
  command->add_option("--topic", args->topic, "With --partition: the partition's topic")->type_name("NAME");
  command->add_option("--partition", args->partition, "The partition")
      ->type_name("N")
      ->transform(WholeNumber(0, INT32_MAX));
  command
      ->add_option("--path-to-json-file", args->file, R"(A file: {"partitions": [{"topic": "mail", "partition": 0}]})")
      ->type_name("FILE");
  command->callback([args, context, type] {
    context->exit_code = args->confirms || type->count() > 0
                             ? RunElection(*args, *context)
                             : Fail(*context, "--election-type or --confirm is required");
  });
}

}  // namespace quorate::cli
