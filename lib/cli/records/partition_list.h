// File: cli/records/partition_list.h
//
// Parses the partitions that a command selects: `--topic-partitions mail:0,log.*:2-5,other`, or `--topic` and
// `--partitions 0,3`.
//
// Pure functions.
#ifndef QUORATE_CLI_RECORDS_PARTITION_LIST_H_
#define QUORATE_CLI_RECORDS_PARTITION_LIST_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace quorate::cli {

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

#endif  // QUORATE_CLI_RECORDS_PARTITION_LIST_H_
