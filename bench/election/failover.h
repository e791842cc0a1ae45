// The real thing: voters as processes, with files, fsync and TCP; their leader is taken away in one of many ways, again
// and again, and what the others say tells where the time went.
#ifndef QUORATE_BENCH_ELECTION_FAILOVER_H_
#define QUORATE_BENCH_ELECTION_FAILOVER_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "faults.h"
#include "support/samples.h"
#include "watched_cluster.h"

namespace quorate::bench {

struct FailoverOptions {
  ClusterOptions cluster;
  Fault fault = Fault::kKill;
  int trials = 50;
  // Between the recovery from one trial and the next: half to one and a half of it. A leader that was just elected has
  // no rhythm yet, and its followers wait longer than for one they know (raft/leader_watch.h).
  absl::Duration settle = absl::Seconds(1);
  // Without it, a fault lasts until a successor serves the caller, and is too long to pass for a false alarm.
  std::optional<absl::Duration> duration = std::nullopt;
  double slow_ms = 0;  // what a slow sync or record adds
};

// Milliseconds from the fault, one sample for each trial that replaced the leader. A peer's log yields only the first
// three.
struct FailoverResult {
  Samples noticed{"noticed", {}};              // the first voter gives the leader up
  Samples pre_vote_won{"pre-vote won", {}};    // the winner asks for votes
  Samples vote_won{"vote won", {}};            // it leads
  Samples known_to_all{"known to all", {}};    // the last member in reach was told who leads
  Samples first_write{"first write", {}};      // acknowledged by the new leader
  Samples published{"published", {}};          // and applied by the last member in reach
  Samples call_returned{"call returned", {}};  // transfer only
  Samples silence{"silence in force", {}};     // the followers' shortest timeout when the fault began
  // First write after so many times that silence.
  std::vector<double> silences_until_write;
  Samples caller_served{"caller served", {}};  // the caller's longest call ends

  Samples caller_wait{"caller wait", {}};  // the length of that call, in every trial
  int waits_cut_short = 0;                 // trials in which that call outlasted the fault
  Failures failures;                       // the caller's
  int unexpected = 0;                      // elections beyond one for each trial that replaced the leader
  absl::Duration clock_error;
};

absl::StatusOr<FailoverResult> RunFailovers(const FailoverOptions& options);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_FAILOVER_H_
