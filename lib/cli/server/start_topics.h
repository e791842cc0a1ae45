// Creates the topics of KAFKA_CREATE_TOPICS, a variable that Compose files know from wurstmeister/kafka.
#ifndef QUORATE_CLI_SERVER_START_TOPICS_H_
#define QUORATE_CLI_SERVER_START_TOPICS_H_

#include <future>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "cli/server/container_environment.h"
#include "quorate/log_sink.h"
#include "quorate/node.h"

namespace quorate::cli {

// Reads entries of the form NAME[:PARTITIONS[:REPLICAS[:CLEANUP_POLICY]]]. A missing number is the cluster's default.
absl::StatusOr<std::vector<NewTopic>> ParseStartTopics(const KafkaVariables& variables);

// Keeps an early client from creating one of `topics` with the defaults.
void ExcludeFromAutoCreation(const std::vector<NewTopic>& topics, NodeOptions* options);

// Not thread-safe.
class StartTopics {
 public:
  explicit StartTopics(std::vector<NewTopic> topics) : missing_(std::move(topics)) {}

  // Takes the last attempt's results, and begins the next attempt if a topic is still missing. Doesn't block.
  void Advance(Node& node, LogSink& log);
  // Whether each topic has had one attempt. One that lacks brokers needs more.
  [[nodiscard]] bool has_tried_all() const { return missing_.empty() || has_tried_all_; }

 private:
  // Returns false if a later attempt may succeed.
  bool Settle(const std::string& name, const absl::Status& status, LogSink& log) const;

  std::vector<NewTopic> missing_;
  std::vector<std::future<absl::Status>> attempts_;  // one for each of `missing_`, or none
  bool has_tried_all_ = false;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_START_TOPICS_H_
