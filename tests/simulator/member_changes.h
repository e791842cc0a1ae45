// File: tests/simulator/member_changes.h
//
// Runs a supervised quorum whose members come from a list, as those of a QuorumMember do. An operator shrinks it and
// grows it again by the manual's steps. Retired members start on old or empty volumes, and others boot once without
// theirs. The voters must be those that the operator means, and only voters may be ready (I-36).
#ifndef QUORATE_TESTS_SIMULATOR_MEMBER_CHANGES_H_
#define QUORATE_TESTS_SIMULATOR_MEMBER_CHANGES_H_

#include <cstdint>

#include "testing/simulator/run.h"

namespace quorate::testing::simulator {

RunResult RunMemberChanges(uint64_t seed, const RunOptions& options);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_MEMBER_CHANGES_H_
