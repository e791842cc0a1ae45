// File: config/options_check.h
//
// The rules that a node's options must obey, apart from how they were written down. Each broken rule is reported
// under the key that it is about, together with the other keys that it looked at: a reader of a file then adds
// the line, and leaves out what is only the consequence of another mistake.
//
// Pure functions; any thread.
#ifndef QUORATE_CONFIG_OPTIONS_CHECK_H_
#define QUORATE_CONFIG_OPTIONS_CHECK_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "quorate/node_options.h"

namespace quorate::config {

// A restart may copy a segment of the metadata log, and a deletion writes the catalog.
inline constexpr uint64_t kReserveBytesMin = 32u << 20;
// The metadata log's reserve. A journal on the same disk leaves at least this much free, so records never use it up.
inline constexpr uint64_t kMetadataReserveBytes = kReserveBytesMin / 4;

struct OptionProblem {
  std::string key;      // Kafka's name
  std::string message;  // half a sentence: "must …"
  std::vector<std::string> also_about;
};

std::vector<OptionProblem> CheckOptions(const NodeOptions& options);

// What is allowed but probably not meant.
std::vector<OptionProblem> QuestionableOptions(const NodeOptions& options);

// A kInvalidArgument error with a line for each problem. Control characters within the lines are escaped, and a payload
// tells the program that the message's line breaks aren't a user's.
absl::Status ProblemList(absl::string_view subject, const std::vector<std::string>& problems);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_OPTIONS_CHECK_H_
