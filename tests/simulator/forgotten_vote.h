// File: tests/simulator/forgotten_vote.h
//
// A disaster: a voter's disk is lost and replaced while an election that it has voted in is undecided (M-44). Random
// faults hardly ever meet that moment, so this one steers the network. It only drops and delays messages, and slows a
// clock.
#ifndef QUORATE_TESTS_SIMULATOR_FORGOTTEN_VOTE_H_
#define QUORATE_TESTS_SIMULATOR_FORGOTTEN_VOTE_H_

#include <vector>

#include "absl/functional/function_ref.h"
#include "simulator/supervised_quorum.h"

namespace quorate::testing::simulator {

// `members` are three or more, and all are ready. `set_writing` stops and starts the writer, whose records would make
// the candidate's log too old. Returns whether it came to the loss of the disk.
bool ForgetAVote(SupervisedQuorum& quorum, Scheduler& scheduler, Random& random, std::vector<int> members,
                 absl::FunctionRef<void(bool)> set_writing);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_FORGOTTEN_VOTE_H_
