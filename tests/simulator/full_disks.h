// File: tests/simulator/full_disks.h
//
// The disks of one member or of all fill up, first with the log and then with another program's files (I-100).
#ifndef QUORATE_TESTS_SIMULATOR_FULL_DISKS_H_
#define QUORATE_TESTS_SIMULATOR_FULL_DISKS_H_

#include <cstdint>

#include "testing/simulator/run.h"

namespace quorate::testing::simulator {

RunResult RunFullDisks(uint64_t seed, const RunOptions& options);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_FULL_DISKS_H_
