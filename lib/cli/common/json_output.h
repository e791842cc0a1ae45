// File: cli/common/json_output.h
//
// Prints the document of a command that runs with --output json.
#ifndef QUORATE_CLI_COMMON_JSON_OUTPUT_H_
#define QUORATE_CLI_COMMON_JSON_OUTPUT_H_

#include <nlohmann/json.hpp>
#include <ostream>

namespace quorate::cli {

// Replaces invalid UTF-8, for which the JSON library would throw. Names and messages can hold any bytes.
inline void WriteJson(std::ostream& out, const nlohmann::ordered_json& document) {
  out << document.dump(2, ' ', false, nlohmann::ordered_json::error_handler_t::replace) << '\n';
}

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_JSON_OUTPUT_H_
