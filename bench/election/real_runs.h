// The flags of the experiments with real processes, and the scenarios that follow from them.
#ifndef QUORATE_BENCH_ELECTION_REAL_RUNS_H_
#define QUORATE_BENCH_ELECTION_REAL_RUNS_H_

#include <array>
#include <string>
#include <vector>

#include "report.h"
#include "support/flags.h"

namespace quorate::bench {

struct RealFlags {
  [[nodiscard]] bool has(Fault fault) const { return faults[static_cast<size_t>(fault)]; }
  [[nodiscard]] bool names_work() const;

  std::array<bool, kFaultKinds.size()> faults = {};
  int trials = 50;
  int settle_ms = 1000;
  int duration_ms = 0;
  double slow_ms = 200;
  double steady_seconds = 0;
  int readers = 0;

  // Each combination of these is a scenario.
  std::vector<int> voters = {3};
  std::vector<double> round_trips;
  std::vector<double> bandwidths;
  std::vector<int> record_bytes = {MemberSettings().record_bytes};
  std::string timeouts;
  bool idempotent = false;
  bool peers = false;
  std::vector<std::string> only;

  std::string preset;
  double jitter_ms = -1;  // negative: the preset's
  double loss_percent = 0;
  std::string link;
  std::string caller;
  std::vector<std::string> expect;
  int within_ms = 0;
  ClusterOptions cluster;  // what all scenarios share
};

void AddRealFlags(testing::FlagParser* parser, RealFlags* flags);
// Checks the flags against each other and against this machine, and fills in the defaults that depend on others. It
// must run before any thread starts.
absl::Status CompleteRealFlags(RealFlags* flags, Results* results);

struct RealRuns {
  std::vector<Scenario> failovers;
  std::vector<SteadyScenario> steady;
  std::vector<std::string> failures;  // scenarios that broke off, and unmet expectations
};
RealRuns RunReal(const RealFlags& flags, Results* results);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_REAL_RUNS_H_
