// File: cli/common/partition_file.h
//
// The JSON files in which Kafka's tools take partitions, with an offset for each where one is needed:
//
//   {"partitions": [{"topic": "mail", "partition": 0, "offset": 7}], "version": 1}
//
// Pure functions.
#ifndef QUORATE_CLI_COMMON_PARTITION_FILE_H_
#define QUORATE_CLI_COMMON_PARTITION_FILE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace quorate::cli {

struct PartitionEntry {
  std::string topic = {};
  int32_t partition = 0;
  int64_t offset = -1;
};

// `text` is the file's content. With `offsets` each entry must have one. The error names the file and the problem.
absl::StatusOr<std::vector<PartitionEntry>> ParsePartitionFile(const std::string& text, const std::string& path,
                                                               bool offsets);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_PARTITION_FILE_H_
