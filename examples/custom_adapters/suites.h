// Puts both adapters through quorate's conformance suites.
#ifndef QUORATE_EXAMPLES_CUSTOM_ADAPTERS_SUITES_H_
#define QUORATE_EXAMPLES_CUSTOM_ADAPTERS_SUITES_H_

#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace custom {

// Polls `condition` for up to 30 seconds.
bool Eventually(absl::FunctionRef<bool()> condition);
// Prints each case that fails. The databases and sockets go into `directory`.
absl::Status RunSuites(const std::string& directory);

}  // namespace custom

#endif  // QUORATE_EXAMPLES_CUSTOM_ADAPTERS_SUITES_H_
