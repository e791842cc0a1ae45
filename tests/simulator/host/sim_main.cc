// quorate-host-sim: runs seeds of the host simulator.
#include <algorithm>
#include <cstdio>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "simulator/host/budget_world.h"
#include "simulator/host/sim_world.h"
#include "support/flags.h"
#include "testing/simulator/hooks.h"

namespace quorate::multiraft::sim {
namespace {

constexpr uint64_t kSeedsPerBug = 200;

struct Verdict {
  std::string failure;
  uint64_t trace = 0;
};

Verdict Judge(World& world, const simulator::RunHooks& hooks, std::map<std::string, int64_t>* counts) {
  for (const auto& [what, count] : world.counts) (*counts)[what] += count;
  for (const char* name :
       {"shared-log-freed", "segment-reused", "session-confirmed", "session-denied", "numbered-writes-shared"}) {
    if (const auto mark = hooks.marks().find(name); mark != hooks.marks().end()) {
      (*counts)[name] += static_cast<int64_t>(mark->second);
    }
  }
  return {world.failure, world.scheduler.trace().value()};
}

template <bool kCoordinates>
Verdict RunSeed(uint64_t seed, const std::string& bug, bool verbose, std::map<std::string, int64_t>* counts) {
  simulator::RunHooks hooks(seed, /*buggify=*/seed % 2 == 0, bug);
  World world(seed, verbose, {.coordinates = kCoordinates});
  RunFaults(world, absl::Seconds(60));
  hooks.StopBuggify();
  CheckRecovery(world);
  return Judge(world, hooks, counts);
}

Verdict RunReadSeed(uint64_t seed, const std::string& bug, bool verbose, std::map<std::string, int64_t>* counts) {
  simulator::RunHooks hooks(seed, /*buggify=*/seed % 2 == 0, bug);
  World world(seed, verbose, {.groups = 2});
  RunFaultsBesideReads(world, absl::Seconds(30));
  hooks.StopBuggify();
  CheckRecovery(world);
  return Judge(world, hooks, counts);
}

Verdict RunSickSeed(uint64_t seed, const std::string& bug, bool verbose, std::map<std::string, int64_t>* counts) {
  const simulator::RunHooks hooks(seed, /*buggify=*/false, bug);
  const auto ailment = static_cast<Ailment>(seed % static_cast<uint64_t>(Ailment::kCount));
  World world(seed, verbose, ShapeFor(ailment));
  RunAilment(world, ailment);
  CheckCure(world);
  for (const auto& [what, count] : world.counts) (*counts)[what] += count;
  return {world.failure, world.scheduler.trace().value()};
}

template <bool kIsLarge>
Verdict RunLoadSeed(uint64_t seed, const std::string& bug, bool verbose, std::map<std::string, int64_t>* /*counts*/) {
  const simulator::RunHooks hooks(seed, /*buggify=*/false, bug);
  World world(seed, verbose, ShapeForLoad(seed, kIsLarge));
  RunLoad(world, seed, kIsLarge);
  if (!kIsLarge) CheckCure(world);
  return {world.failure, world.scheduler.trace().value()};
}

template <Shape (*kShape)(uint64_t), void (*kRun)(World&, uint64_t)>
Verdict RunSceneSeed(uint64_t seed, const std::string& bug, bool verbose, std::map<std::string, int64_t>* /*counts*/) {
  const simulator::RunHooks hooks(seed, /*buggify=*/false, bug);
  World world(seed, verbose, kShape(seed));
  kRun(world, seed);
  return {world.failure, world.scheduler.trace().value()};
}

Verdict RunBudgetSeed(uint64_t seed, const std::string& bug, bool verbose, std::map<std::string, int64_t>* counts) {
  const simulator::RunHooks hooks(seed, /*buggify=*/false, bug);
  BudgetWorld world(seed, verbose);
  const std::string scene = RunBudgetScene(world, seed);
  ++(*counts)[scene];
  return {world.failure.empty() ? "" : absl::StrCat("(", scene, ") ", world.failure), world.scheduler.trace().value()};
}

int FindSeededBugs() {
  const std::vector<std::pair<const char*, const char*>> mutants = {
      {"Q-01", "a broken link doesn't wake a sleeping group"},
      {"Q-02", "a replica that closes doesn't say so"},
      {"Q-03", "a silent host never counts as down"},
      {"Q-04", "the cleaner frees a vote without copying it"},
      {"Q-05", "the cleaner frees the batches of the last old block without copying them"},
      {"Q-06", "the cleaner frees a log's start without copying it"},
      {"M-177", "a host confirms a session that its replica has left"},
      {"M-177b", "a host's late answer counts for a later read"},
      {"W-72", "a new leader doesn't ask for its timers"},
  };
  int survivors = 0;
  for (const auto& [bug, mistake] : mutants) {
    std::map<std::string, int64_t> counts;
    std::string failure;
    uint64_t seed = 0;
    const auto run = bug[0] == 'W' ? RunSeed<true> : bug[0] == 'M' ? RunReadSeed : RunSeed<false>;
    while (failure.empty() && seed < kSeedsPerBug) failure = run(++seed, bug, false, &counts).failure;
    if (!run(seed, "", false, &counts).failure.empty()) failure.clear();  // it fails without the bug too
    survivors += failure.empty() ? 1 : 0;
    const std::string outcome = failure.empty() ? "survives" : absl::StrCat("is found by seed ", seed, " ", failure);
    std::printf("%s (%s) %s\n", bug, mistake, outcome.substr(0, outcome.find('\n')).c_str());
  }
  return survivors;
}

int RunSeeds(decltype(&RunSickSeed) run, uint64_t first, uint64_t last, bool twice, bool verbose) {
  std::map<std::string, int64_t> counts;
  int failures = 0;
  for (uint64_t seed = first; seed <= last; ++seed) {
    Verdict verdict = run(seed, "", verbose, &counts);
    if (twice && run(seed, "", false, &counts).trace != verdict.trace) verdict.failure += " (two runs differ)";
    if (verdict.failure.empty()) continue;
    ++failures;
    std::printf("%s\n", absl::StrCat("seed ", seed, " fails ", verdict.failure).c_str());
    std::fflush(stdout);
  }
  for (const auto& [what, count] : counts) std::printf("%s\n", absl::StrCat(what, ": ", count).c_str());
  std::printf("%s\n", absl::StrCat(failures, " of ", last - first + 1, " seeds fail").c_str());
  return failures;
}

}  // namespace
}  // namespace quorate::multiraft::sim

int main(int argc, char** argv) {
  uint64_t first = 1;
  uint64_t last = 0;
  bool twice = false;
  bool verbose = false;
  bool mutants = false;
  bool coordination = false;
  bool reads = false;
  bool sick = false;
  bool budgets = false;
  bool load = false;
  bool large_load = false;
  bool uneven_load = false;
  bool mixed_load = false;
  bool workloads = false;
  bool slow_disks = false;
  quorate::testing::FlagParser parser("Runs the groups of several QuorumHosts through faults, in virtual time");
  parser.Add("--first", &first, "the first seed");
  parser.Add("--last", &last, "the last seed; default: the first");
  parser.Add("--twice", &twice, "checks that a seed repeats exactly");
  parser.Add("--verbose", &verbose, "prints the faults and the hosts' logs");
  parser.Add("--coordination", &coordination, "adds timers, and writes that name an epoch or an id");
  parser.Add("--reads", &reads, "reads on all hosts, while leaders are deposed, delayed and moved");
  parser.Add("--sick", &sick, "runs one lasting ailment instead of random faults, and checks how the groups cope");
  parser.Add("--budgets", &budgets, "runs a scene with small disks and budgets instead, and checks each bound");
  parser.Add("--load", &load, "runs an overload or a slow state machine instead, and checks which writes succeed");
  parser.Add("--large-load", &large_load, "the same with 1,000 groups, for a minute");
  parser.Add("--uneven-load", &uneven_load, "overloads hosts of different speeds");
  parser.Add("--mixed-load", &mixed_load, "mixes deadlines under overload, also during a restart or a move");
  parser.Add("--workloads", &workloads, "runs an import, a burst, a slower host, or a plain overload");
  parser.Add("--slow-disks", &slow_disks, "overloads hosts whose disks are all slow, and checks that no group starves");
  parser.Add("--mutants", &mutants, "checks that each seeded bug is found");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  namespace sim = quorate::multiraft::sim;
  auto run = budgets ? sim::RunBudgetSeed : sick ? sim::RunSickSeed : sim::RunSeed<false>;
  if (coordination) run = sim::RunSeed<true>;
  if (reads) run = sim::RunReadSeed;
  if (load) run = sim::RunLoadSeed<false>;
  if (large_load) run = sim::RunLoadSeed<true>;
  if (uneven_load) run = sim::RunSceneSeed<sim::ShapeForUnevenLoad, sim::RunUnevenLoad>;
  if (mixed_load) run = sim::RunSceneSeed<sim::ShapeForMixedLoad, sim::RunMixedLoad>;
  if (workloads) run = sim::RunSceneSeed<sim::ShapeForWorkload, sim::RunWorkload>;
  if (slow_disks) run = sim::RunSceneSeed<sim::ShapeForSlowDisks, sim::RunSlowDisks>;
  return (mutants ? sim::FindSeededBugs() : sim::RunSeeds(run, first, std::max(first, last), twice, verbose)) == 0 ? 0
                                                                                                                   : 1;
}
