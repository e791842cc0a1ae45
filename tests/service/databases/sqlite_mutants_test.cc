// Checks that the simulator finds seeded bugs in the leader's trials. This program links the engine's copy that has
// them.
#include <cstdint>
#include <vector>

#include "service/databases/careless_sql.h"
#include "support/one_mutant.h"

namespace quorate::databases_test {
namespace {

TEST_CASE("Careless SQL finds each seeded bug of the trials") {
  struct Mutant {
    const char* id;
    const char* what;
  };
  const std::vector<Mutant> mutants = {
      {"M-244a", "a leader forgets a trial without undoing it"},
      {"M-244b", "a leader tries a repeated write, and keeps its changes"},
  };
  for (const Mutant& mutant : mutants) {
    INFO(mutant.what);
    const testing::OneMutant on(mutant.id);
    bool is_found = false;
    for (uint64_t seed = 2; !is_found && seed <= 60; seed += 2) is_found = !SimulateCarelessSql(seed).empty();
    CHECK(is_found);
  }
}

}  // namespace
}  // namespace quorate::databases_test
