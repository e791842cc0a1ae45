// File: cli/common/bad_input.h
//
// The error for an invalid argument or input file. The program prints it and does nothing else.
#ifndef QUORATE_CLI_COMMON_BAD_INPUT_H_
#define QUORATE_CLI_COMMON_BAD_INPUT_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"

namespace quorate::cli {

inline absl::Status Bad(absl::string_view message) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, message);
}

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_BAD_INPUT_H_
