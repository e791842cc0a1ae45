// File: cli/common/partition_selection.h
//
// Parses the arguments that select partitions. A command may take `--topic-partitions mail:0,log.*:2-5,other`,
// `--partitions 0,3`, or a JSON file in the format of Kafka's tools. Some commands also need an offset for each
// partition in the JSON file:
//
//   {"partitions": [{"topic": "mail", "partition": 0, "offset": 7}], "version": 1}
//
// The functions keep no state and have no side effects.
#ifndef QUORATE_CLI_COMMON_PARTITION_SELECTION_H_
#define QUORATE_CLI_COMMON_PARTITION_SELECTION_H_

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace quorate::cli {

// Parses the text of a JSON file that the user supplied. Fails if an object repeats a key. For a syntax error, the
// message gives the line and column.
absl::StatusOr<nlohmann::ordered_json> ParseJson(const std::string& text);

struct PartitionEntry {
  std::string topic = {};
  int32_t partition = 0;
  int64_t offset = -1;
};

// `text` is the file's content. If `offsets` is set, each entry must have an offset. An error message names the file
// (`path`) and the problem.
absl::StatusOr<std::vector<PartitionEntry>> ParsePartitionFile(const std::string& text, const std::string& path,
                                                               bool offsets);

// Selects the partitions whose topic matches `topics` and whose index is in [first, end).
struct PartitionRange {
  std::string topics = {};  // a name or a regular expression; empty means any topic
  int32_t first = 0;
  int32_t end = INT32_MAX;
};

// Parses a comma-separated list of "TOPIC", "TOPIC:N", "TOPIC:N-M" (excluding M), "TOPIC:N-" and "TOPIC:-M".
absl::StatusOr<std::vector<PartitionRange>> ParseTopicPartitions(const std::string& text, const std::string& option);

// Parses a list such as "0,3", which selects those partitions in every topic that matches `topics`.
absl::StatusOr<std::vector<PartitionRange>> ParsePartitions(const std::string& topics, const std::string& text,
                                                            const std::string& option);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_PARTITION_SELECTION_H_
