// Lists the mutants: deliberate bugs that the simulator must find. Each mutant has a patch in tests/mutants.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_MUTANTS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_MUTANTS_H_

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "simulator/cluster/plan.h"

namespace quorate::cluster_simulator {

// Restricts the simulator's random plans to those that can expose a given bug. The seed still chooses the nodes, the
// settings and the timing.
struct Focus {
  struct Step {
    EventKind kind;
    std::optional<absl::Duration> after = std::nullopt;  // the time until the next event; random if empty
  };

  bool (*suits)(const Plan&);
  std::vector<Step> events;
  EventKind lasting_fault = EventKind::kGracefulStop;
  bool transactions = false;
  bool shards = false;
  bool shares = false;
  bool moves = false;
  bool far = false;           // the plans of --far, even without --focused
  bool raft = false;          // the plans of --raft
  bool has_operator = false;  // the plans of --operator
  bool has_defaults = false;
  bool has_messages = false;  // the plans of --messages
};

struct Mutant {
  std::string id;
  std::string description;
  std::set<std::string> properties;  // only a violation of one of these counts as finding the bug
  Focus focus;
};

std::vector<Mutant> AllMutants();

// Returns the seed's plan with the events of `focus` in place of the random events. Returns nullopt if `focus.suits`
// rejects the plan.
std::optional<Plan> DrawFocusedPlan(uint64_t seed, const Focus& focus);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_MUTANTS_H_
