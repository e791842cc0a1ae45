// quorate-sim: runs seeds of the simulator, says what they come to, and for a failure the one command that replays it.
#include <chrono>
#include <cstdio>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "simulator/arguments.h"
#include "simulator/batch.h"
#include "simulator/mutants.h"
#include "simulator/replay.h"
#include "support/flags.h"

namespace quorate::testing::simulator {
namespace {

bool ParseRange(const std::string& text, uint64_t* first, uint64_t* last) {
  const std::vector<std::string> parts = absl::StrSplit(text, "..");
  if (parts.size() == 1) return absl::SimpleAtoi(parts[0], first) && absl::SimpleAtoi(parts[0], last);
  return parts.size() == 2 && absl::SimpleAtoi(parts[0], first) && absl::SimpleAtoi(parts[1], last) && *first <= *last;
}

int Main(int argc, char** argv) {
  Arguments arguments;
  FlagParser parser(
      "Runs quorate's quorum under a simulated network, disks and clocks that fail (docs/internals/simulator.md).");
  parser.Add("--seeds", &arguments.seeds, "A..B: these seeds");
  parser.Add("--fresh", &arguments.fresh, "this many seeds that nobody ran before: from the day's date on");
  parser.Add("--minutes", &arguments.minutes, "stop taking new seeds after so long");
  parser.Add("--mutant", &arguments.mutant, "switch this seeded bug on, e.g. M-13");
  parser.Add("--mutants", &arguments.mutants, "hunt for those seeded bugs that are found in a few seeds");
  parser.Add("--mutants-all", &arguments.mutants_all, "hunt for every seeded bug, or for that of --mutant");
  parser.Add("--seeds-per-mutant", &arguments.seeds_per_mutant, "give up after so many");
  parser.Add("--trace", &arguments.trace, "print every message and log line");
  parser.Add("--jobs", &arguments.jobs, "threads").Range(1, 256);
  parser.Add("--report", &arguments.report, "replace the generated section in this page");
  parser.Add("--commit", &arguments.commit, "what the report is of");
  parser.Add("--cover", &arguments.cover,
             "write few plans that together reach what the seeds reached into this folder");
  parser.Add("--replay", &arguments.replay, "run the plans in these files");
  parser.Add("!--no-shrink", &arguments.shrink, "report failures as they were drawn");
  parser.Add("--slow", &arguments.slow, "the disk or state machine of one member, or of all, turns slow");
  parser.Add("--load", &arguments.load, "mixed deadlines under overload, also during a restart or a voter change");
  parser.Add("--workloads", &arguments.workloads, "an import, a burst, a slower voter, or a plain overload");
  parser.Add("--full", &arguments.full, "the disk of one member, or of all, fills up to its reserve");
  parser.Add("--rot", &arguments.rot, "logs and snapshots are damaged again and again");
  parser.Add("--writers", &arguments.writers, "clients call Write on every member, and an operator calls SetVoters");
  parser.Add("--coordination", &arguments.coordination, "the same with timers, and writes that name an epoch or an id");
  parser.Add("--hashes", &arguments.hashes, "print the trace hash of each seed");
  parser.Add("--sessions", &arguments.sessions, "clients repeat their proposals in sessions");
  parser.Add("--database", &arguments.database, "the state is on disk, as a DiskStateMachine; includes --sessions");
  parser.Add("--restores", &arguments.restores, "imports, backups, restores and lost databases, which clients outlive");
  parser.Add("--members", &arguments.members, "listed members retire, return, and boot without their volumes");
  parser.Add("--far", &arguments.far_links, "long and narrow links, large records, and mostly no fault");
  parser.Add("--static", &arguments.static_voters, "the voters are static, and lose many disks");
  parser.Add("--disasters", &arguments.disasters, "volumes return empty, also most of them, and backups are restored");
  parser.Add("--lasting", &arguments.lasting, "in half of the seeds trouble stays while the quorum is asked to live");
  parser.Add("--canary", &arguments.canary, "make the referee forget a write: every run must fail");
  parser.Add("--failures", &arguments.failures_max, "stop after so many");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  if (!arguments.replay.empty()) return Replay(arguments);
  const bool hunts = arguments.mutants || arguments.mutants_all;
  uint64_t first = 1;
  uint64_t last = UINT64_MAX - 1;
  if (arguments.fresh > 0) {
    const auto days =
        std::chrono::duration_cast<std::chrono::hours>(std::chrono::system_clock::now().time_since_epoch()).count() /
        24;
    first = static_cast<uint64_t>(days) * 1'000'000;
    last = first + arguments.fresh - 1;
    std::printf("seeds %llu..%llu\n", static_cast<unsigned long long>(first), static_cast<unsigned long long>(last));
  } else if (!arguments.seeds.empty() && !ParseRange(arguments.seeds, &first, &last)) {
    std::fprintf(stderr, "--seeds is \"%s\"; it must be A..B\n", arguments.seeds.c_str());
    return 2;
  } else if (arguments.seeds.empty() && arguments.minutes <= 0 && !hunts) {
    std::fprintf(stderr, "say --seeds A..B, --fresh N, --minutes N, --mutants, --mutants-all or --replay FILE\n");
    return 2;
  }
  return hunts ? HuntMutants(arguments, first) : RunBatch(arguments, first, last);
}

}  // namespace
}  // namespace quorate::testing::simulator

int main(int argc, char** argv) { return quorate::testing::simulator::Main(argc, argv); }
