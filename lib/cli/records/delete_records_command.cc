// `quorate delete-records` is the counterpart of kafka-delete-records.sh. It advances the log start offset of
// partitions.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/commands.h"
#include "cli/common/connection.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/common/partition_selection.h"
#include "quorate/kafka_errors.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

struct DeleteArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  std::string file;
};

std::string ErrorText(const absl::Status& status) {
  // Use the same message as Kafka's tool, because scripts match it.
  const bool is_unknown = KafkaErrorOf(status) == kafka_errors::kUnknownTopicOrPartition;
  return is_unknown ? "This server does not host this topic-partition." : std::string(status.message());
}

int RunDeleteRecords(const DeleteArgs& args, const Context& context) {
  const absl::StatusOr<std::string> text = ReadFile(context.files, args.file, kPartitionFileBytesMax);
  if (!text.ok()) return Fail(context, text.status());
  const auto entries = ParsePartitionFile(*text, args.file, true);
  if (!entries.ok()) return Fail(context, entries.status());
  std::vector<PartitionOffset> before;
  for (const PartitionEntry& entry : *entries) before.push_back({{entry.topic, entry.partition}, entry.offset});
  std::sort(before.begin(), before.end(), [](const auto& a, const auto& b) { return a.partition < b.partition; });
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  const bool human = args.format == OutputFormat::kHuman;
  if (human) *context.out << "Executing records delete operation\n" << std::flush;
  const absl::StatusOr<std::vector<PartitionOffset>> results = (*admin)->DeleteRecords(before);
  if (!results.ok()) return Fail(context, results.status());
  if (human) *context.out << "Records delete operation completed:\n";
  Json list = Json::array();
  int exit_code = kExitOk;
  for (const PartitionOffset& result : *results) {
    const bool good = result.status.ok();
    if (!good) exit_code = kExitFailure;
    if (human) {
      *context.out << "partition: " << ReadableText(ToText(result.partition)) << '\t'
                   << (good ? absl::StrCat("low_watermark: ", result.offset)
                            : absl::StrCat("error: ", ReadableText(ErrorText(result.status))))
                   << '\n';
      continue;
    }
    Json entry{{"topic", result.partition.topic}, {"partition", result.partition.partition}};
    if (good) {
      entry["lowWatermark"] = result.offset;
    } else {
      entry["error"] = ErrorText(result.status);
    }
    list.push_back(std::move(entry));
  }
  if (!human) WriteJson(*context.out, Json{{"partitions", std::move(list)}});
  return exit_code;
}

}  // namespace

void AddDeleteRecordsCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("delete-records", "Delete the oldest records of partitions (kafka-delete-records.sh)");
  auto args = std::make_shared<DeleteArgs>();
  AddBrokerOptions(command, &args->connection);
  AddOutputOption(command, &args->format);
  command
      ->add_option("--offset-json-file", args->file,
                   R"({"partitions": [{"topic": "mail", "partition": 0, "offset": 7}], "version": 1}; "offset" is the )"
                   "first record to keep, and -1 deletes all records")
      ->type_name("FILE")
      ->required();
  command->callback([args, context] { context->exit_code = RunDeleteRecords(*args, *context); });
}

}  // namespace quorate::cli
