// The quorate-cluster-sim program simulates a whole cluster once for each given seed. See
// docs/internals/cluster-simulator.md.
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "simulator/cluster/simulation.h"
#include "simulator/cluster/store_recoveries.h"

namespace quorate::cluster_simulator {
namespace {

constexpr char kUsage[] = R"(usage: quorate-cluster-sim --seeds FIRST[..LAST][,...] [OPTION...]
  --shards            add an application's topics of both kinds, and let the clocks drift
  --shards-only       the same without Kafka's clients and their checks, which is quicker
  --shares            add a share group
  --shares-only       the same without the checks that follow the group's, which is quicker
  --moves             move replicas between their brokers' directories, and interrupt the moves
  --hosted            add a group of consumers inside the brokers' processes, and end after its check
  --far               instead of faults: long and narrow links, with large writes or one slow part
  --workers           instead: ClusterMembers with flawed applications; odd seeds have Kafka's clients too
  --recoveries        instead: the cluster of --raft is recovered from intact, older and empty disks
  --raft              instead: ClusterMembers with a topic of Raft groups
  --timers            the same, with state machines that schedule records
  --operator          the same, with an operator who does only what the probes allow
  --messages          instead: two Raft topics whose partitions send to each other, and callers that don't wait
  --trace             print events, client results and the nodes' log lines
  --shrink            remove the events that a failure doesn't need
  --with KIND,...     run only the seeds that have one of these events
  --without KIND,...  leave out these events
  --ignore NAME,...   don't check these properties
  --twice             run each seed twice and compare the traces
  --counts            print how often each event was drawn
)";

struct Arguments {
  std::vector<std::pair<uint64_t, uint64_t>> seeds;
  std::set<std::string> with;
  std::set<std::string> without;
  RunOptions run;
  bool shards = false;
  bool shards_only = false;
  bool shares = false;
  bool shares_only = false;
  bool moves = false;
  bool hosted = false;
  bool recoveries = false;
  bool far = false;
  bool workers = false;
  bool raft = false;
  bool timers = false;
  bool has_operator = false;
  bool messages = false;
  bool shrink = false;
  bool twice = false;
  bool counts = false;
};

bool ParseSeeds(const std::string& text, Arguments* arguments) {
  for (const absl::string_view range : absl::StrSplit(text, ',')) {
    const std::vector<std::string> ends = absl::StrSplit(range, "..");
    auto& [first, last] = arguments->seeds.emplace_back();
    if (!absl::SimpleAtoi(ends.front(), &first) || !absl::SimpleAtoi(ends.back(), &last) || last < first) return false;
  }
  return true;
}

std::optional<Arguments> ParseArguments(const std::vector<std::string>& words) {
  Arguments arguments;
  const std::map<std::string, bool*> switches = {{"--trace", &arguments.run.trace},
                                                 {"--shards", &arguments.shards},
                                                 {"--shards-only", &arguments.shards_only},
                                                 {"--shares", &arguments.shares},
                                                 {"--shares-only", &arguments.shares_only},
                                                 {"--moves", &arguments.moves},
                                                 {"--hosted", &arguments.hosted},
                                                 {"--recoveries", &arguments.recoveries},
                                                 {"--far", &arguments.far},
                                                 {"--workers", &arguments.workers},
                                                 {"--raft", &arguments.raft},
                                                 {"--timers", &arguments.timers},
                                                 {"--operator", &arguments.has_operator},
                                                 {"--messages", &arguments.messages},
                                                 {"--shrink", &arguments.shrink},
                                                 {"--twice", &arguments.twice},
                                                 {"--counts", &arguments.counts}};
  const std::map<std::string, std::set<std::string>*> lists = {
      {"--with", &arguments.with}, {"--without", &arguments.without}, {"--ignore", &arguments.run.ignored}};
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (switches.contains(word)) {
      *switches.at(word) = true;
    } else if (++i == words.size()) {
      return std::nullopt;
    } else if (lists.contains(word)) {
      for (const absl::string_view name : absl::StrSplit(words[i], ',')) lists.at(word)->emplace(name);
    } else if (word != "--seeds" || !ParseSeeds(words[i], &arguments)) {
      return std::nullopt;
    }
  }
  if (arguments.seeds.empty()) return std::nullopt;
  return arguments;
}

Plan PlanOf(uint64_t seed, const Arguments& arguments) {
  if (arguments.recoveries) return DrawRecoveriesPlan(seed);
  if (arguments.far) return DrawFarPlan(seed);
  if (arguments.workers) return DrawWorkersPlan(seed);
  if (arguments.messages) return DrawMessagesPlan(seed);
  if (arguments.has_operator) return DrawOperatorPlan(seed);
  if (arguments.raft || arguments.timers) {
    Plan plan = DrawRaftPlan(seed);
    AddStoredState(&plan);
    plan.has_timers = arguments.timers;
    return plan;
  }
  Plan plan = DrawPlan(seed);
  if (arguments.shards || arguments.shards_only) AddShards(&plan);
  if (arguments.shards_only) plan.has_kafka_clients = plan.transactions = false;
  if (arguments.shares || arguments.shares_only) AddShareGroup(&plan);
  if (arguments.moves) AddDirectoryMoves(&plan);
  plan.hosted = arguments.hosted;
  plan.ends_after_recovery = arguments.shards_only || arguments.shares_only || arguments.hosted;
  return plan;
}

Verdict RunSeed(uint64_t seed, const Arguments& arguments) {
  Plan plan = PlanOf(seed, arguments);
  const auto is_left_out = [&](const Event& event) {
    return arguments.without.contains(std::string(NameOf(event.kind)));
  };
  std::erase_if(plan.events, is_left_out);
  if (is_left_out(plan.lasting_fault)) plan.lasting_fault.kind = EventKind::kGracefulStop;
  RunOptions quiet = arguments.run;
  quiet.trace = false;
  Verdict verdict = Simulate(plan, arguments.shrink ? quiet : arguments.run);
  if (arguments.twice && Simulate(plan, quiet).digest != verdict.digest) {
    verdict.property = "deterministic";
    verdict.detail = "two runs of the same seed produced different traces";
  } else if (arguments.shrink && !verdict.property.empty()) {
    plan = Shrink(std::move(plan), quiet, verdict.property);
    verdict = Simulate(plan, arguments.run);
  }
  if (!verdict.property.empty()) {
    std::cout << "seed " << seed << " violates " << verdict.property << ": " << verdict.detail << "\n  "
              << Describe(plan) << "\n"
              << std::flush;
  }
  return verdict;
}

int RunSeeds(const Arguments& arguments) {
  uint64_t total = 0;
  uint64_t passed = 0;
  std::map<std::string, uint64_t> counts;
  std::map<std::string, uint64_t> violations;
  for (const auto& [first, last] : arguments.seeds) {
    for (uint64_t seed = first; seed <= last; ++seed) {
      const auto is_wanted = [&](const Event& event) {
        return arguments.with.contains(std::string(NameOf(event.kind)));
      };
      if (!arguments.with.empty() && std::ranges::none_of(PlanOf(seed, arguments).events, is_wanted)) continue;
      ++total;
      const Verdict verdict = RunSeed(seed, arguments);
      for (const auto& [name, count] : verdict.counts) counts[name] += count;
      ++(verdict.property.empty() ? passed : violations[verdict.property]);
    }
  }
  if (arguments.counts) {
    for (const auto& [name, count] : counts) std::cout << name << ": " << count << "\n";
  }
  for (const auto& [property, count] : violations) std::cout << "violations of " << property << ": " << count << "\n";
  std::cout << passed << " of " << total << " seeds pass\n";
  return passed == total ? 0 : 1;
}

}  // namespace
}  // namespace quorate::cluster_simulator

int main(int argc, char** argv) {
  namespace simulator = quorate::cluster_simulator;
  const auto arguments = simulator::ParseArguments({argv + 1, argv + argc});
  if (arguments.has_value()) return simulator::RunSeeds(*arguments);
  std::cerr << simulator::kUsage;
  return 2;
}
