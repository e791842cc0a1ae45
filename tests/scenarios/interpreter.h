// The commands of the scenario language: README.md is their manual.
//
// An error is one of the script: an unknown word, a node that doesn't exist, an expectation that doesn't hold, a
// violated invariant. None of them can be regenerated away.
//
// Single-threaded; one for each run of a script.
#ifndef QUORATE_TESTS_SCENARIOS_INTERPRETER_H_
#define QUORATE_TESTS_SCENARIOS_INTERPRETER_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "scenarios/script.h"
#include "scenarios/world.h"

namespace quorate::scenarios {

class Interpreter {
 public:
  // The lines that the command prints.
  absl::StatusOr<std::vector<std::string>> Run(absl::string_view command);

  // How each command is written, sorted: "crash NODE [keep [N]]".
  static std::vector<std::string> Usages();

 private:
  absl::Status Execute(absl::string_view command);

  std::unique_ptr<World> world_;  // null before `nodes`
};

}  // namespace quorate::scenarios

#endif  // QUORATE_TESTS_SCENARIOS_INTERPRETER_H_
