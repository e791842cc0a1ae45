// File: config/options_check.h
//
// Validates a node's options, whether they come from a file or from code. Each problem names the key that it is about,
// and the other keys that the rule involves. The file reader uses these to add a line number, and to omit problems that
// only follow from another mistake.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CONFIG_OPTIONS_CHECK_H_
#define QUORATE_CONFIG_OPTIONS_CHECK_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "quorate/node_options.h"

namespace quorate::config {

// Even a full disk needs this much: a restart may copy a segment of the metadata log, and deleting a topic writes the
// journal's catalog.
inline constexpr uint64_t kReserveBytesMin = 32u << 20;

struct OptionProblem {
  std::string key;      // Kafka's name
  std::string message;  // text to follow the key: "must …"
  std::vector<std::string> also_about;
};

std::vector<OptionProblem> CheckOptions(const NodeOptions& options);

// Returns warnings about settings that are valid but probably unintended.
std::vector<OptionProblem> QuestionableOptions(const NodeOptions& options);

// A kInvalidArgument error with a line for each problem. Control characters within a line are escaped. A payload marks
// the remaining line breaks as safe, so that the CLI prints them unescaped.
absl::Status ProblemList(absl::string_view subject, const std::vector<std::string>& problems);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_OPTIONS_CHECK_H_
