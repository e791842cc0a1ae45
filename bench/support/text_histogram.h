// Draws distributions of times in a terminal.
#ifndef QUORATE_BENCH_SUPPORT_TEXT_HISTOGRAM_H_
#define QUORATE_BENCH_SUPPORT_TEXT_HISTOGRAM_H_

#include <string>
#include <vector>

#include "support/samples.h"

namespace quorate::bench {

// Returns a histogram of each, below its name:
//
//   kill
//        3 -     4  #################### 4
//        4 -     5  ######################################## 8
//
// A decade has ten bins with round bounds, so a time has the same bin in every run. A bin includes its lower bound. One
// line of dots replaces each stretch of empty bins.
std::string TextHistograms(const std::vector<Samples>& distributions);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_SUPPORT_TEXT_HISTOGRAM_H_
