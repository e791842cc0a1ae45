// File: cli/common/partitions.h
//
// Parses the partitions that a command selects: `--topic-partitions mail:0,log.*:2-5,other`, `--partitions 0,3`, or the
// JSON files of Kafka's tools, with an offset for each partition where one is needed:
//
//   {"partitions": [{"topic": "mail", "partition": 0, "offset": 7}], "version": 1}
//
// Pure functions.
#ifndef QUORATE_CLI_COMMON_PARTITIONS_H_
#define QUORATE_CLI_COMMON_PARTITIONS_H_

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace quorate::cli {

// Parses any JSON file of a user. It refuses a repeated key, and a syntax error has its line and column.
absl::StatusOr<nlohmann::ordered_json> ParseJson(const std::string& text);

struct PartitionEntry {
  std::string topic = {};
  int32_t partition = 0;
  int64_t offset = -1;
};

// `text` is the file's content. With `offsets` each entry must have one. The error names the file and the problem.
absl::StatusOr<std::vector<PartitionEntry>> ParsePartitionFile(const std::string& text, const std::string& path,
                                                               bool offsets);

// The partitions from `first` up to, but excluding, `end` of the topics that match a regular expression.
struct PartitionRange {
  std::string topics = {};  // a name or a regular expression; empty: any topic
  int32_t first = 0;
  int32_t end = INT32_MAX;
};

// A comma-separated list of "TOPIC", "TOPIC:N", "TOPIC:N-M" (excluding M), "TOPIC:N-" and "TOPIC:-M".
absl::StatusOr<std::vector<PartitionRange>> ParseTopicPartitions(const std::string& text, const std::string& option);

// "0,3": the same partitions of all topics that match `topics`.
absl::StatusOr<std::vector<PartitionRange>> ParsePartitions(const std::string& topics, const std::string& text,
                                                            const std::string& option);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_PARTITIONS_H_
