// File: tests/simulator/restores.h
//
// Runs a supervised quorum through imports, backups, restores, recoveries and lost databases, while clients with
// sessions outlive all of them. docs/internals/restore.md has the checks.
#ifndef QUORATE_TESTS_SIMULATOR_RESTORES_H_
#define QUORATE_TESTS_SIMULATOR_RESTORES_H_

#include <cstdint>

#include "testing/simulator/run.h"

namespace quorate::testing::simulator {

RunResult RunRestores(uint64_t seed, const RunOptions& options);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_RESTORES_H_
