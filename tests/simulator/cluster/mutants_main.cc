// The quorate-cluster-mutants program turns on one deliberate bug (a mutant) at a time, and counts how many seeds the
// simulator needs to find that bug. See docs/internals/cluster-simulator.md.
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "simulator/cluster/mutants.h"
#include "simulator/cluster/simulation.h"
#include "simulator/cluster/store_recoveries.h"
#include "support/one_mutant.h"

namespace quorate::cluster_simulator {
namespace {

constexpr char kSearchUsage[] = R"(usage: quorate-cluster-mutants [OPTION...] [BUG...]
  --focused    run only the events that each bug needs
  --first N    begin with this seed (default 1)
  --limit N    give up after N seeds (default 1000)
  --finds N    go on until N seeds have found the bug (default 1)
  --verbose    print each seed's violation
  --trace      print the trace of each run with the bug
)";

struct Search {
  std::vector<Mutant> mutants;
  bool focused = false;
  bool verbose = false;
  bool trace = false;
  uint64_t first = 1;
  uint64_t limit = 1000;
  uint64_t finds = 1;
};

std::optional<Search> ParseSearch(const std::vector<std::string>& words) {
  const std::vector<Mutant> all = AllMutants();
  Search search;
  const std::map<std::string, bool*> switches = {
      {"--focused", &search.focused}, {"--verbose", &search.verbose}, {"--trace", &search.trace}};
  const std::map<std::string, uint64_t*> numbers = {
      {"--first", &search.first}, {"--limit", &search.limit}, {"--finds", &search.finds}};
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (switches.contains(word)) {
      *switches.at(word) = true;
    } else if (numbers.contains(word)) {
      uint64_t& number = *numbers.at(word);
      if (++i == words.size() || !absl::SimpleAtoi(words[i], &number) || number == 0) return std::nullopt;
    } else {
      const auto named = std::ranges::find(all, word, &Mutant::id);
      if (named == all.end()) return std::nullopt;
      search.mutants.push_back(*named);
    }
  }
  if (search.mutants.empty()) search.mutants = all;
  return search;
}

Verdict SimulateWith(const Mutant& mutant, const Plan& plan, bool trace) {
  const testing::OneMutant switched_on(mutant.id);
  RunOptions options;
  options.trace = trace;
  return Simulate(plan, options);
}

// Runs seeds until they expose the bug, and prints the result as a table row. Returns whether the bug was found.
bool Find(const Mutant& mutant, const Search& search) {
  uint64_t runs = 0;
  uint64_t finds = 0;
  std::string property;
  // A seed that DrawFocusedPlan rejects doesn't count as a run. `last` ends the loop even if every seed is rejected.
  const uint64_t last = search.first + search.limit * 1000;
  for (uint64_t seed = search.first; runs < search.limit && finds < search.finds && seed <= last; ++seed) {
    auto draw = mutant.focus.raft ? DrawRaftPlan : DrawPlan;
    if (mutant.focus.raft && mutant.focus.events.back().kind == EventKind::kRestoreBackups) draw = DrawRecoveriesPlan;
    if (mutant.focus.has_operator) draw = DrawOperatorPlan;
    if (mutant.focus.has_messages) draw = DrawMessagesPlan;
    const std::optional<Plan> plan =
        search.focused || mutant.focus.far ? DrawFocusedPlan(seed, mutant.focus) : draw(seed);
    if (!plan.has_value()) continue;
    ++runs;
    const Verdict verdict = SimulateWith(mutant, *plan, search.trace);
    const bool is_find = mutant.properties.contains(verdict.property) && Simulate(*plan, {}).property.empty();
    if (search.verbose && !verdict.property.empty()) {
      std::cout << "seed " << seed << " violates " << verdict.property << (is_find ? "" : " (no find)") << ": "
                << verdict.detail << "\n  " << Describe(*plan) << "\n";
    }
    if (!is_find) continue;
    if (finds++ == 0) property = verdict.property;
  }
  const bool found = finds == search.finds;
  std::cout << "| " << mutant.id << " | " << mutant.description << " | " << property << " | "
            << (found ? absl::StrCat(runs) : absl::StrCat(finds, " finds in ", runs, " seeds")) << " |\n"
            << std::flush;
  return found;
}

}  // namespace
}  // namespace quorate::cluster_simulator

int main(int argc, char** argv) {
  namespace simulator = quorate::cluster_simulator;
  const auto search = simulator::ParseSearch({argv + 1, argv + argc});
  if (!search.has_value()) {
    std::cerr << simulator::kSearchUsage;
    return 2;
  }
  std::cout << "| bug | | property | seeds needed |\n|---|---|---|---|\n";
  size_t found = 0;
  for (const simulator::Mutant& mutant : search->mutants) found += simulator::Find(mutant, *search) ? 1 : 0;
  std::cout << found << " of " << search->mutants.size() << " seeded bugs found\n";
  return found == search->mutants.size() ? 0 : 1;
}
