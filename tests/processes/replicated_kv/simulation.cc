// The store's test.
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "commands.h"
#include "quorate/testing/simulator.h"
#include "store.h"

namespace kv {
namespace {

namespace q = quorate;

class Workload : public q::testing::Workload {
 public:
  q::testing::WorkloadCall Next(int /*client*/, uint64_t serial, q::Random* random) override {
    const std::string key = absl::StrCat("key", random->Below(3));
    const char* const operations[] = {"put", "append", "append", "delete"};
    if (random->Below(3) == 0) return {.read = true, .query = key};
    return {.record = absl::StrCat(operations[random->Below(4)], " ", key, " ", serial, ";")};
  }
  std::string Answer(q::StateMachine* store, const q::testing::WorkloadCall& call) override {
    return static_cast<Store*>(store)->Get(call.query);
  }
};

}  // namespace

// Checks that members agree, that snapshots are complete, that reads are linearizable and that each write applies once.
absl::Status Simulate(uint64_t seeds) {
  const q::testing::SimulationResult result = q::testing::RunSimulation(
      {.seeds = seeds, .duration_max = absl::Seconds(10), .exactly_once = true},
      [](const q::testing::SimulatedProcess&) { return std::make_unique<Store>(); },
      [] { return std::make_unique<Workload>(); });
  std::puts(absl::StrCat(result.seeds, " runs, ", result.faults, " faults, ", result.calls, " calls").c_str());
  return result.ok() ? absl::OkStatus() : absl::InternalError(result.failure->report);
}

}  // namespace kv
