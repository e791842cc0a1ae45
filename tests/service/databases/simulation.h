// Runs a `Machine` in the public simulator. It takes its directory, has a method Dump, and gets letters as records.
#ifndef QUORATE_TESTS_SERVICE_DATABASES_SIMULATION_H_
#define QUORATE_TESTS_SERVICE_DATABASES_SIMULATION_H_

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "quorate/testing/simulator.h"
#include "support/catch.h"

namespace quorate::databases_test {

// One follower needs a checkpoint, and leaders restart after a kill and after a power failure.
inline constexpr char kDatabasePlan[] = R"(seed=1
clients=3
sessions=64
stale_permille=100
snapshot_log_bytes=1000
at 1000 power-loss node=follower a=1500 b=1
at 3200 kill node=leader a=100 b=0
at 4000 power-loss node=leader a=100 b=1
)";

inline uint64_t SeedOfCommandLine() { return Catch::getCurrentContext().getConfig()->rngSeed(); }

template <typename Machine>
struct Simulation {
  struct Letters final : testing::Workload {
    testing::WorkloadCall Next(int /*client*/, uint64_t /*serial*/, Random* random) override {
      return {.read = random->Below(4) == 0, .record = std::string(1, static_cast<char>('a' + random->Below(8)))};
    }
    std::string Answer(StateMachine* machine, const testing::WorkloadCall& /*call*/) override {
      return static_cast<Machine*>(machine)->Dump();
    }
  };
  static std::unique_ptr<testing::Workload> MakeWorkload() { return std::make_unique<Letters>(); }
  static std::unique_ptr<StateMachine> Make(const testing::SimulatedProcess& process) {
    return std::make_unique<Machine>(process.directory());
  }
  static std::string ReportOf(const testing::SimulationResult& result) {
    return result.ok() ? "" : result.failure->report;
  }

  static std::string Replay() { return ReportOf(testing::ReplaySimulation({}, kDatabasePlan, Make, MakeWorkload)); }

  static void CheckSeeds(uint64_t first, uint64_t seeds, absl::Duration duration) {
    for (uint64_t seed = first; seed < first + seeds; ++seed) {
      const testing::SimulationOptions options{
          .first_seed = seed, .seeds = 1, .duration_max = duration, .shrink = false, .exactly_once = seed % 2 == 0};
      CHECK(ReportOf(testing::RunSimulation(options, Make, MakeWorkload)) == "");
    }
  }

  static void CheckPlan() {
    std::filesystem::path directory;
    int installs = 0;
    const testing::SimulationResult result = testing::ReplaySimulation(
        {.trace = [&](absl::string_view line) { installs += absl::StrContains(line, "event=checkpoint_installed"); }},
        kDatabasePlan,
        [&](const testing::SimulatedProcess& process) {
          directory = process.directory();
          return Make(process);
        },
        MakeWorkload);
    CHECK(ReportOf(result) == "");
    CHECK(result.calls > 50);
    CHECK(installs > 0);
    CHECK_FALSE(std::filesystem::exists(directory.parent_path()));
    CHECK(testing::ReplaySimulation({}, kDatabasePlan, Make, MakeWorkload).trace_hash == result.trace_hash);
  }
};

}  // namespace quorate::databases_test

#endif  // QUORATE_TESTS_SERVICE_DATABASES_SIMULATION_H_
