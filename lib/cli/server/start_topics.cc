#include "cli/server/start_topics.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/common/context.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::cli {
namespace {

constexpr absl::Duration kStartTopicTimeout = absl::Seconds(10);

template <typename Number>
bool ReadStartCount(absl::string_view text, int32_t max, Number* count) {
  int32_t number = 0;
  if (text.empty()) return true;
  if (!absl::SimpleAtoi(text, &number) || number < 1 || number > max) return false;
  *count = static_cast<Number>(number);
  return true;
}

bool IsTopicCharacter(char c) {
  return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '.' || c == '_' || c == '-';
}

}  // namespace

absl::StatusOr<std::vector<NewTopic>> ParseStartTopics(const KafkaVariables& variables) {
  std::vector<NewTopic> topics;
  const absl::ByAnyChar separators(variables.topics_separator);
  for (absl::string_view entry : absl::StrSplit(variables.topics, separators, absl::SkipWhitespace())) {
    entry = absl::StripAsciiWhitespace(entry);
    std::vector<std::string> parts = absl::StrSplit(entry, ':');
    const bool has_extra = parts.size() > 4;
    parts.resize(4);
    NewTopic& topic = topics.emplace_back();
    topic.name = parts[0];
    if (!parts[3].empty()) topic.configs["cleanup.policy"] = parts[3];
    // With commas between the entries, "a:1:1:compact,delete" would create the topic "delete".
    if (entry == "compact" || entry == "delete") {
      return Bad("KAFKA_CREATE_TOPICS: a list of cleanup policies needs another KAFKA_CREATE_TOPICS_SEPARATOR");
    }
    if (has_extra || topic.name.empty() || !std::ranges::all_of(topic.name, IsTopicCharacter) ||
        !ReadStartCount(parts[1], INT32_MAX, &topic.partitions) ||
        !ReadStartCount(parts[2], INT16_MAX, &topic.replication_factor)) {
      return Bad(absl::StrCat("KAFKA_CREATE_TOPICS: '", entry,
                              "' isn't NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY], such as orders:6:3"));
    }
  }
  return topics;
}

void ExcludeFromAutoCreation(const std::vector<NewTopic>& topics, NodeOptions* options) {
  for (const NewTopic& topic : topics) {
    std::string& excluded = options->properties["quorate.auto.create.topics.excluded"];
    absl::StrAppend(&excluded, excluded.empty() ? "" : ",", topic.name);
  }
}

void StartTopics::Advance(Node& node, LogSink& log) {
  const auto is_running = [](const auto& attempt) {
    return attempt.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
  };
  if (std::ranges::any_of(attempts_, is_running)) return;
  if (!attempts_.empty()) {
    std::vector<NewTopic> left;
    for (size_t i = 0; i < missing_.size(); ++i) {
      if (!Settle(missing_[i].name, attempts_[i].get(), log)) left.push_back(std::move(missing_[i]));
    }
    missing_ = std::move(left);
    attempts_.clear();
    has_tried_all_ = true;
  }
  // Each topic has a request of its own, because the controller refuses a large request as a whole.
  for (const NewTopic& topic : missing_) {
    const auto result = std::make_shared<std::promise<absl::Status>>();
    attempts_.push_back(result->get_future());
    node.CreateTopics({topic}, /*validate_only=*/false, kStartTopicTimeout,
                      [result](const absl::StatusOr<std::vector<TopicResult>>& results) {
                        result->set_value(results.ok() ? results->front().status : results.status());
                      });
  }
}

bool StartTopics::Settle(const std::string& name, const absl::Status& status, LogSink& log) const {
  const int16_t error = KafkaErrorOf(status);
  if (status.ok() || error == kafka_errors::kTopicAlreadyExists) return true;
  const bool may_pass = IsRetriable(status) || error == kafka_errors::kInvalidReplicationFactor;
  if (!may_pass || !has_tried_all_) {
    log.Write(
        may_pass ? LogLevel::kWarning : LogLevel::kError, "server",
        absl::StrCat("KAFKA_CREATE_TOPICS: ", name, " can't be created", may_pass ? " yet: " : ": ", status.message()));
  }
  return !may_pass;
}

}  // namespace quorate::cli
