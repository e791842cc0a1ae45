// File: tests/simulator/slow_members.h
//
// Runs a quorum with default options under steady writes and reads. Then the disk or the state machine of the leader,
// of a follower or of all members turns slow. One slow member must not set the pace for long. If all are slow, the
// leader must stay, and finish or refuse each write in time (I-70).
#ifndef QUORATE_TESTS_SIMULATOR_SLOW_MEMBERS_H_
#define QUORATE_TESTS_SIMULATOR_SLOW_MEMBERS_H_

#include <cstdint>

#include "testing/simulator/run.h"

namespace quorate::testing::simulator {

RunResult RunSlowMembers(uint64_t seed, const RunOptions& options);
// Callers with mixed deadlines overload a quorum, or load it fully during a restart or a change of voters (M-73, M-74).
RunResult RunLoadedMembers(uint64_t seed, const RunOptions& options);
// Seven seeds in a row run the workloads of support/workload_trial.h.
RunResult RunMemberWorkload(uint64_t seed, const RunOptions& options);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_SLOW_MEMBERS_H_
