// File: base/probes.h
//
// The probes and waits of all entry points. Each is a function of lists of problems (docs/internals/health.md).
//
// They block in real time, and any thread may call them.
#ifndef QUORATE_BASE_PROBES_H_
#define QUORATE_BASE_PROBES_H_

#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/roll.h"
#include "quorate/health.h"

namespace quorate {

// OK, or the causes of the problems that fail `probe`.
absl::Status ProbeResult(const std::vector<HealthProblem>& problems, Blocks probe);

// One check whether the next member may stop. It returns the own problems and, if those allow the stop, what a roll
// call finds within `patience`.
std::vector<HealthProblem> CheckInSync(absl::FunctionRef<std::vector<HealthProblem>()> own,
                                       absl::FunctionRef<RollResult()> call_roll, absl::Duration patience);

// Repeats `check` until nothing blocks `probe`. It fails with kDeadlineExceeded and the causes, or earlier after a halt
// or a shutdown. Without a positive timeout it checks once, with two seconds of patience.
absl::Status AwaitProbe(Blocks probe, absl::Duration timeout,
                        absl::FunctionRef<std::vector<HealthProblem>(absl::Duration patience)> check);

// Whether the owner of the list has halted, or was told to stop.
bool HasEnded(const std::vector<HealthProblem>& problems);

}  // namespace quorate

#endif  // QUORATE_BASE_PROBES_H_
