// File: tests/simulator/writers.h
//
// Runs a supervised quorum with writers and readers on every member, through kills, freezes, cuts, wiped disks, a wrong
// clock and SetVoters. The history must be linearizable without a duplicate (I-110), and the time sound (I-111).
#ifndef QUORATE_TESTS_SIMULATOR_WRITERS_H_
#define QUORATE_TESTS_SIMULATOR_WRITERS_H_

#include <cstdint>

#include "testing/simulator/run.h"

namespace quorate::testing::simulator {

RunResult RunWriters(uint64_t seed, const RunOptions& options);
// The same with ServiceCallers and timers, and in half of the seeds with the state on disk (I-112, I-113, I-114).
RunResult RunCoordination(uint64_t seed, const RunOptions& options);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_WRITERS_H_
