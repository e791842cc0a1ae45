// File: tests/simulator/disasters.h
//
// Runs a supervised quorum through the faults that ordinary runs leave out: volumes that return empty, also those of a
// majority, and restores from backups of different ages. An operator follows the manual, but only where it allows the
// quorum to need one. docs/internals/simulator.md has the checks.
#ifndef QUORATE_TESTS_SIMULATOR_DISASTERS_H_
#define QUORATE_TESTS_SIMULATOR_DISASTERS_H_

#include <cstdint>

#include "testing/simulator/run.h"

namespace quorate::testing::simulator {

RunResult RunDisasters(uint64_t seed, const RunOptions& options);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_DISASTERS_H_
