#include "base/probes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/problem_list.h"
#include "base/recent_problems.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate {
namespace {

constexpr absl::Duration kRollPoll = absl::Milliseconds(1);
constexpr absl::Duration kProbePatience = absl::Seconds(2);
// A question can be lost with its connection, so a long wait asks again.
constexpr absl::Duration kProbePatienceMax = absl::Seconds(5);
constexpr absl::Duration kProbePauseMin = absl::Milliseconds(5);
constexpr absl::Duration kProbePauseMax = absl::Milliseconds(500);

bool HasProblemOfKind(const std::vector<HealthProblem>& problems, absl::string_view kind) {
  return std::ranges::any_of(problems, [kind](const HealthProblem& problem) { return problem.kind == kind; });
}

}  // namespace

absl::Status ProbeResult(const std::vector<HealthProblem>& problems, Blocks probe) {
  const std::string causes = WhatBlocks(problems, probe);
  return causes.empty() ? absl::OkStatus() : absl::UnavailableError(causes);
}

bool HasEnded(const std::vector<HealthProblem>& problems) {
  return HasProblemOfKind(problems, "halted") || HasProblemOfKind(problems, kStoppingProblem);
}

std::vector<HealthProblem> CheckInSync(absl::FunctionRef<std::vector<HealthProblem>()> own,
                                       absl::FunctionRef<RollResult()> call_roll, absl::Duration patience) {
  if (std::vector<HealthProblem> before = own(); !ProbeResult(before, Blocks::kNextStop).ok()) return before;
  const Instant deadline = SystemClock()->Now() + patience;
  const RollResult result = call_roll();
  while (HasProblemOfKind(result(), kSilentProblem) && SystemClock()->Now() < deadline) absl::SleepFor(kRollPoll);
  // The voters may have changed meanwhile.
  std::vector<HealthProblem> problems = own();
  AppendProblems(result(), &problems);
  return problems;
}

absl::Status AwaitProbe(Blocks probe, absl::Duration timeout,
                        absl::FunctionRef<std::vector<HealthProblem>(absl::Duration patience)> check) {
  const Instant began = SystemClock()->Now();
  const auto waited = [began] { return SystemClock()->Now() - began; };
  const bool waits = timeout > absl::ZeroDuration();
  std::string causes;
  do {
    const std::vector<HealthProblem> problems =
        check(waits ? std::clamp(timeout - waited(), kRollPoll, kProbePatienceMax) : kProbePatience);
    std::string found = WhatBlocks(problems, probe);
    if (found.empty()) return absl::OkStatus();
    if (HasEnded(problems)) {
      return MakeError(HasProblemOfKind(problems, "halted") ? Reason::kHalted : Reason::kShuttingDown,
                       Outcome::kNotApplied, found);
    }
    // A check that the deadline has cut short blames peers that had no time to answer.
    if (causes.empty() || waited() < timeout) causes = std::move(found);
    absl::SleepFor(std::min(std::clamp(waited() / 4, kProbePauseMin, kProbePauseMax), timeout - waited()));
  } while (waited() < timeout);
  if (waits) absl::StrAppend(&causes, "; waited ", absl::FormatDuration(timeout));
  return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied, causes);
}

}  // namespace quorate
