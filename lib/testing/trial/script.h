// What the trial's quorum goes through. The member on trial leads, is deposed and truncates its log, installs a
// snapshot, takes and sends one, and restarts. It needs no feature that came after release 0.1.
#ifndef QUORATE_TESTING_TRIAL_SCRIPT_H_
#define QUORATE_TESTING_TRIAL_SCRIPT_H_

#include "absl/status/status.h"
#include "testing/trial/trial_quorum.h"

namespace quorate::testing {

// An error names the stage and the cause, and describes each member.
absl::Status RunTrial(const TrialSubject& subject);

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_TRIAL_SCRIPT_H_
