// File: quorate/member_checks.h
//
// Checks the members of an embedded quorum from outside, as `quorate health --url` and `quorate metadata-quorum
// compare` do. Link quorate::client. The functions block, and any thread may call them.
#ifndef QUORATE_MEMBER_CHECKS_H_
#define QUORATE_MEMBER_CHECKS_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/health.h"
#include "quorate/tls.h"
#include "quorate/types.h"

namespace quorate {

// Returns the problems that the status servers at `urls`, such as "http://host-1:8080", report, most severe first. One
// that doesn't answer within `timeout` is an error of the kind "unreachable". `blocks` isn't filled in.
std::vector<HealthProblem> CheckMembers(const std::vector<std::string>& urls, absl::Duration timeout,
                                        const TlsOptions& https = {});

struct ComparisonReport {
  bool all_agree = false;
  std::string text = {};  // ReplicaComparison::ToString
};
// Calls QuorumNode::CompareReplicas on the first of `members` that can be reached. It must serve AdminCommands.
absl::StatusOr<ComparisonReport> CompareMembers(const std::vector<Endpoint>& members, absl::Duration timeout,
                                                const std::optional<TlsOptions>& tls = std::nullopt,
                                                bool use_grpc = false);

}  // namespace quorate

#endif  // QUORATE_MEMBER_CHECKS_H_
