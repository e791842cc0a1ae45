// Draws where the time of one failover goes.
#ifndef QUORATE_BENCH_ELECTION_TIMELINE_H_
#define QUORATE_BENCH_ELECTION_TIMELINE_H_

#include <string>
#include <vector>

#include "failover.h"
#include "support/results.h"

namespace quorate::bench {

struct TimelineStep {
  std::string name;
  double from_ms = 0;
  double to_ms = 0;
};

// The steps of the trial with the median election; none if no leader was replaced.
std::vector<TimelineStep> MedianTimeline(const FailoverResult& result);

//   detection      ##########################      148.2
//   pre-vote                                 #       0.4
std::string TimelineText(const std::vector<TimelineStep>& steps);
Chart TimelineChart(const std::string& name, const std::string& title, const std::vector<TimelineStep>& steps);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_TIMELINE_H_
