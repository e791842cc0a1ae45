// File: cli/common/json_output.h
//
// Prints the document of a command that runs with --output json.
#ifndef QUORATE_CLI_COMMON_JSON_OUTPUT_H_
#define QUORATE_CLI_COMMON_JSON_OUTPUT_H_

#include <nlohmann/json.hpp>
#include <ostream>

#include "quorate/text.h"

namespace quorate::cli {

inline void WriteJson(std::ostream& out, const nlohmann::ordered_json& document) {
  out << JsonText(document, 2) << '\n';
}

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_JSON_OUTPUT_H_
