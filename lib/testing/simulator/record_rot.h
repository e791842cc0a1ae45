// File: testing/simulator/record_rot.h
//
// Damages the log and the snapshots of running and stopped members that can repair them. Nobody undoes this damage, and
// it excuses no halt while a copy exists: the members must find and repair all of it (I-31).
//
// Several members may be damaged at once, but never in the same records, and a committed record only while another
// voter or the member's own snapshot has it. Calls must all come from one thread.
#ifndef QUORATE_TESTING_SIMULATOR_RECORD_ROT_H_
#define QUORATE_TESTING_SIMULATOR_RECORD_ROT_H_

#include "absl/status/status.h"
#include "quorate/environment.h"
#include "testing/simulator/cluster.h"

namespace quorate::testing::simulator {

// Returns false if the member has nothing that may be damaged.
bool RotRecords(Cluster* cluster, int index, Random* random);

// Examines a copy of a damaged member's disk. Forgets the damage if it is repaired, and otherwise describes it.
absl::Status CheckRepaired(Cluster* cluster, int index);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_RECORD_ROT_H_
