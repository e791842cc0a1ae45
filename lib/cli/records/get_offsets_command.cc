// `quorate get-offsets` is the counterpart of kafka-get-offsets.sh. It shows the earliest or latest offsets of
// partitions, or the offsets for a timestamp.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/admin/topics_text.h"
#include "cli/commands.h"
#include "cli/common/connection.h"
#include "cli/common/context.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/common/partition_selection.h"
#include "cli/common/topic_kind.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

struct OffsetsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  std::string topic, partitions, topic_partitions;
  std::string time = "latest";
  bool exclude_internal = false;
};

absl::StatusOr<int64_t> ParseTime(const std::string& text) {
  constexpr std::array<std::pair<absl::string_view, int64_t>, 3> kNames = {
      {{"latest", PartitionOffset::kLatest},
       {"earliest", PartitionOffset::kEarliest},
       {"max-timestamp", PartitionOffset::kMaxTimestamp}}};
  const std::string lower = absl::AsciiStrToLower(text);
  for (const auto& [name, time] : kNames) {
    if (lower == name) return time;
  }
  int64_t time = 0;
  if (absl::SimpleAtoi(text, &time) && time >= PartitionOffset::kMaxTimestamp) return time;
  return Bad(absl::StrCat("Malformed time argument ", text,
                          ". Use milliseconds since 1970, -1 or latest, -2 or earliest, -3 or max-timestamp"));
}

absl::StatusOr<std::vector<PartitionRange>> RangesOf(const OffsetsArgs& args) {
  if (args.topic_partitions.empty()) return ParsePartitions(args.topic, args.partitions, "--partitions");
  if (!args.topic.empty() || !args.partitions.empty()) {
    return Bad("--topic-partitions cannot be used with --topic or --partitions");
  }
  return ParseTopicPartitions(args.topic_partitions, "--topic-partitions");
}

// Returns the existing partitions that match any of `ranges`.
absl::StatusOr<std::vector<TopicPartition>> Select(const std::vector<PartitionRange>& ranges, AdminClient& admin,
                                                   bool exclude_internal) {
  absl::StatusOr<TopicList> existing = admin.ListTopics();
  if (!existing.ok()) return OfRead(existing.status());
  std::vector<std::string>& names = existing->names;
  if (exclude_internal) std::erase_if(names, [](const std::string& name) { return IsInternalTopic(name); });
  std::set<TopicPartition> selected;
  for (const PartitionRange& range : ranges) {
    absl::StatusOr<TopicSelection> matched = TopicSelection{names, {}};
    if (!range.topics.empty()) matched = MatchTopics(SplitTopicList(range.topics), names);
    if (!matched.ok()) return matched.status();
    if (absl::Status hidden = RequireTopicsVisible(admin, matched->missing); !hidden.ok()) return hidden;
    if (matched->names.empty()) continue;
    const auto topics = admin.DescribeTopics(range.topics.empty() ? std::nullopt : std::optional(matched->names));
    if (!topics.ok()) return OfRead(topics.status());
    for (const TopicDescription& topic : *topics) {
      if ((exclude_internal && IsInternalTopic(topic.name)) || KindOf(topic) != TopicKind::kRecords) continue;
      const int32_t end = std::min(range.end, static_cast<int32_t>(topic.partitions.size()));
      for (int32_t partition = range.first; partition < end; ++partition) selected.insert({topic.name, partition});
    }
  }
  if (selected.empty()) return Bad("Could not match any topic-partitions with the specified filters");
  return std::vector<TopicPartition>(selected.begin(), selected.end());
}

int RunGetOffsets(const OffsetsArgs& args, const Context& context) {
  const absl::StatusOr<int64_t> time = ParseTime(args.time);
  if (!time.ok()) return Fail(context, time.status());
  const absl::StatusOr<std::vector<PartitionRange>> ranges = RangesOf(args);
  if (!ranges.ok()) return Fail(context, ranges.status());
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  const auto partitions = Select(*ranges, **admin, args.exclude_internal);
  if (!partitions.ok()) return Fail(context, partitions.status());
  const auto found = (*admin)->ListOffsets(*partitions, *time);
  if (!found.ok()) return Fail(context, OfRead(found.status()));
  Json list = Json::array();
  int exit_code = kExitOk;
  for (const auto& [partition, offset, epoch, status] : *found) {
    if (!status.ok()) {
      exit_code = Fail(context, absl::StrCat(ToText(partition), ": ", status.message()));
    } else if (args.format == OutputFormat::kJson) {
      list.push_back(Json{{"topic", partition.topic},
                          {"partition", partition.partition},
                          {"offset", offset >= 0 ? Json(offset) : Json(nullptr)}});
    } else {
      *context.out << partition.topic << ':' << partition.partition << ':' << (offset >= 0 ? absl::StrCat(offset) : "")
                   << '\n';
    }
  }
  if (args.format == OutputFormat::kJson) WriteJson(*context.out, Json{{"offsets", std::move(list)}});
  return exit_code;
}

}  // namespace

void AddGetOffsetsCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand("get-offsets", "Show the offsets of partitions (kafka-get-offsets.sh)");
  command->footer(
      "Where there is no offset, the command prints the topic and the partition without one, while Kafka's tool\n"
      "prints nothing. The values of --time from -4 down, which concern tiered storage, are missing.");
  auto args = std::make_shared<OffsetsArgs>();
  AddBrokerOptions(command, &args->connection);
  AddOutputOption(command, &args->format);
  command->add_option("--topic", args->topic, "Comma-separated names and regular expressions [all topics]")
      ->type_name("NAME");
  command->add_option("--partitions", args->partitions, "Only these partitions")->type_name("N,N,...");
  command
      ->add_option("--topic-partitions", args->topic_partitions,
                   "A comma-separated list of TOPIC, TOPIC:N, TOPIC:N-M (excluding M), TOPIC:N-, TOPIC:-M")
      ->type_name("LIST");
  command
      ->add_option(
          "--time", args->time,
          "latest (-1): the end; earliest (-2): the first record; max-timestamp (-3): the highest timestamp; or "
          "milliseconds since 1970: the first record at or after that time")
      ->type_name("TIME");
  command->add_flag("--exclude-internal-topics", args->exclude_internal, "Leave out internal topics");
  command->callback([args, context] { context->exit_code = RunGetOffsets(*args, *context); });
}

}  // namespace quorate::cli
