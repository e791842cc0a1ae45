// Scenarios are scripts that drive Raft nodes step by step. Each script command ("verb") is a function that takes the
// simulated cluster (World) and the command's arguments. A table at the end of each *_verbs.cc file lists the verbs.
#ifndef QUORATE_TESTS_SCENARIOS_VERBS_H_
#define QUORATE_TESTS_SCENARIOS_VERBS_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "scenarios/world.h"

namespace quorate::scenarios {

using Arguments = absl::Span<const std::string>;

struct Verb {
  const char* usage;  // the verb and its arguments, such as "resume NODE TIME"
  size_t arguments_min;
  size_t arguments_max;
  absl::Status (*run)(World& world, Arguments words);
};
inline constexpr size_t kMany = 100;

std::vector<Verb> NodeVerbs();
std::vector<Verb> MessageVerbs();
std::vector<Verb> RequestVerbs();

absl::StatusOr<Node*> NodeOf(World& world, absl::string_view word);
absl::StatusOr<Node*> RunningNode(World& world, absl::string_view word);
// Returns the nodes that `words` name, or all nodes if there are no words.
absl::StatusOr<std::vector<Node*>> NodesOf(World& world, Arguments words);

// Evaluates the predicate of an `expect` command. Returns nullopt if the predicate holds, and a description of the
// actual state if it doesn't. Returns an error for an unknown predicate.
absl::StatusOr<std::optional<std::string>> CheckPredicate(World& world, Arguments words);

}  // namespace quorate::scenarios

#endif  // QUORATE_TESTS_SCENARIOS_VERBS_H_
