// Checks that the simulator finds seeded bugs in the leader's trials. This program links the engine's copy that has
// them.
#include <cstdint>
#include <string>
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
    const auto simulate = [&](uint64_t seed) {
      const testing::OneMutant on(mutant.id);
      return SimulateCarelessSql(seed);
    };
    uint64_t seed = 0;
    std::string report;
    while (report.empty() && seed < 60) report = simulate(seed += 2);
    INFO(report.substr(0, 300));
    CHECK_FALSE(report.empty());
    CHECK(SimulateCarelessSql(seed) == "");
  }
}

}  // namespace
}  // namespace quorate::databases_test
