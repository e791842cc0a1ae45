// quorate delete-records: kafka-delete-records.sh. Advances the log start offset of partitions.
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
#include "cli/common/output.h"
#include "cli/common/partition_file.h"
#include "cli/records/kafka_admin.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

struct DeleteArgs {
  KafkaArgs kafka;
  OutputFormat format = OutputFormat::kHuman;
  std::string file;
};

struct RequestDeleter {
  void operator()(rd_kafka_DeleteRecords_t* request) const { rd_kafka_DeleteRecords_destroy(request); }
};

// The outcome for one partition: its new log start offset, or the error.
struct Deletion {
  TopicPartition partition;
  int64_t low_watermark = -1;
  std::string error = {};
};

// Sends only the partitions that exist, because librdkafka refuses all of them if one is missing.
absl::StatusOr<std::vector<Deletion>> Delete(KafkaClient* client, const std::vector<PartitionEntry>& entries) {
  std::set<std::string> names;
  for (const PartitionEntry& entry : entries) names.insert(entry.topic);
  const auto topics = client->Topics(std::vector<std::string>(names.begin(), names.end()), kKafkaPatience);
  if (!topics.ok()) return topics.status();
  std::vector<Deletion> results;
  const RdOwned<rd_kafka_topic_partition_list_t> list(
      rd_kafka_topic_partition_list_new(static_cast<int>(entries.size())));
  for (const PartitionEntry& entry : entries) {
    if (entry.partition < topics->at(entry.topic).partitions) {
      rd_kafka_topic_partition_list_add(list.get(), entry.topic.c_str(), entry.partition)->offset = entry.offset;
    } else {
      results.push_back({{entry.topic, entry.partition}, -1, "This server does not host this topic-partition."});
    }
  }
  if (list->cnt == 0) return results;
  const std::unique_ptr<rd_kafka_DeleteRecords_t, RequestDeleter> request(rd_kafka_DeleteRecords_new(list.get()));
  const auto event = AskAdmin(client, RD_KAFKA_ADMIN_OP_DELETERECORDS, kKafkaPatience,
                              [&](const rd_kafka_AdminOptions_t* options, rd_kafka_queue_t* queue) {
                                rd_kafka_DeleteRecords_t* one = request.get();
                                rd_kafka_DeleteRecords(client->handle(), &one, 1, options, queue);
                              });
  if (!event.ok()) return event.status();
  const rd_kafka_topic_partition_list_t* responses =
      rd_kafka_DeleteRecords_result_offsets(rd_kafka_event_DeleteRecords_result(event->get()));
  for (int i = 0; i < responses->cnt; ++i) {
    const rd_kafka_topic_partition_t& response = responses->elems[i];
    const bool good = response.err == RD_KAFKA_RESP_ERR_NO_ERROR;
    results.push_back(
        {{response.topic, response.partition}, response.offset, good ? "" : rd_kafka_err2str(response.err)});
  }
  std::sort(results.begin(), results.end(), [](const auto& a, const auto& b) { return a.partition < b.partition; });
  return results;
}

int RunDeleteRecords(const DeleteArgs& args, const Context& context) {
  const absl::StatusOr<std::string> text = ReadFile(context.files, args.file);
  if (!text.ok()) return Fail(context, text.status());
  const auto entries = ParsePartitionFile(*text, args.file, true);
  if (!entries.ok()) return Fail(context, entries.status());
  auto client = KafkaClient::Create(context, args.kafka, RD_KAFKA_CONSUMER, {});
  if (!client.ok()) return Fail(context, client.status());
  const bool human = args.format == OutputFormat::kHuman;
  if (human) *context.out << "Executing records delete operation\n" << std::flush;
  const absl::StatusOr<std::vector<Deletion>> results = Delete(client->get(), *entries);
  if (!results.ok()) return Fail(context, results.status());
  if (human) *context.out << "Records delete operation completed:\n";
  Json list = Json::array();
  int exit_code = kExitOk;
  for (const Deletion& result : *results) {
    const bool good = result.error.empty();
    if (!good) exit_code = kExitFailure;
    if (human) {
      *context.out << "partition: " << ToText(result.partition) << '\t'
                   << (good ? absl::StrCat("low_watermark: ", result.low_watermark)
                            : absl::StrCat("error: ", result.error))
                   << '\n';
      continue;
    }
    Json entry{{"topic", result.partition.first}, {"partition", result.partition.second}};
    if (good) {
      entry["lowWatermark"] = result.low_watermark;
    } else {
      entry["error"] = result.error;
    }
    list.push_back(std::move(entry));
  }
  if (!human) *context.out << Json{{"partitions", std::move(list)}}.dump(2) << '\n';
  return exit_code;
}

}  // namespace

void AddDeleteRecordsCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("delete-records", "Delete the oldest records of partitions (kafka-delete-records.sh)");
  auto args = std::make_shared<DeleteArgs>();
  AddKafkaOptions(command, &args->kafka);
  AddOutputOption(command, &args->format);
  command
      ->add_option(
          "--offset-json-file", args->file,
          R"({"partitions": [{"topic": "mail", "partition": 0, "offset": 7}], "version": 1}: the first record )"
          "that stays; -1: none does")
      ->type_name("FILE")
      ->required();
  command->callback([args, context] { context->exit_code = RunDeleteRecords(*args, *context); });
}

}  // namespace quorate::cli
