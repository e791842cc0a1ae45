// Turns what failovers measured into figures, tables and charts.
#ifndef QUORATE_BENCH_ELECTION_REPORT_H_
#define QUORATE_BENCH_ELECTION_REPORT_H_

#include <string>
#include <vector>

#include "failover.h"
#include "steady.h"
#include "support/results.h"

namespace quorate::bench {

// One work that was done, and how: a row of the summary.
struct Scenario {
  FailoverOptions options;
  FailoverResult result;
};

struct SteadyScenario {
  ClusterOptions cluster;
  SteadyResult result;
};

// Names the work, and each setting that isn't the default.
std::string CaptionOf(const char* work, const ClusterOptions& cluster);
int64_t TotalOf(const Failures& failures);

// Figures "election.[<peer>.]<fault>.<timeouts>[.voters_N][.load_N]….<phase>_<median|p90|p99|max>_ms" (defaults are not
// named), a summary of all, a timeline, a table of phases and a chart for each, and charts of all first writes and
// waits. Without `with_phases`, the tables and charts of phases are left out.
void AddScenarios(const std::vector<Scenario>& scenarios, bool with_phases, Results* results);

// Figures "election.[<peer>.]steady.<timeouts>….<calls>_<median_ms|round_trips|failed|…>", and a table.
void AddSteadyScenarios(const std::vector<SteadyScenario>& scenarios, Results* results);

// Histograms and timelines for a terminal.
std::string Drawings(const std::vector<Scenario>& scenarios);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_REPORT_H_
