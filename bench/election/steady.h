// Runs a quorum without a fault, and times its calls. Every election is then needless.
#ifndef QUORATE_BENCH_ELECTION_STEADY_H_
#define QUORATE_BENCH_ELECTION_STEADY_H_

#include <map>
#include <string>
#include <vector>

#include "watched_cluster.h"

namespace quorate::bench {

struct SteadyResult {
  struct Calls {
    std::vector<double> milliseconds;
    Failures failures;
  };
  std::map<std::string, Calls> calls;  // "leader writes", "leader reads", "follower reads", "client writes"
  int elections = 0;
};

// quorate's leader has the writers of `load`. It and one follower each have so many readers. With no other caller,
// there is one writer. Calls that are open at the end of `span` still count.
absl::StatusOr<SteadyResult> RunSteady(ClusterOptions options, absl::Duration span, int readers);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_STEADY_H_
