// File: service/member/safe_start.h
//
// Derives a member's identity, voters and address from QuorumMemberOptions::cluster_name, members and id.
#ifndef QUORATE_SERVICE_MEMBER_SAFE_START_H_
#define QUORATE_SERVICE_MEMBER_SAFE_START_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "quorate/quorum_member.h"

namespace quorate::service {

// Checks the three fields against the other options and the directory, formats the directory if it is empty, and fills
// in `quorum` and `listener.bind`. Does nothing if none of the three is set.
absl::Status PrepareSafeStart(QuorumMemberOptions* options);

// Takes the parts that `bind` leaves open from the member's own address.
void CompleteBind(const Endpoint& own, Endpoint* bind);
// Formats an empty directory as `wanted`. Refuses one of another cluster or member.
absl::Status FormatOrCheckDirectory(FileSystem* files, const std::string& path, const DirectoryIdentity& wanted,
                                    const std::string& cluster_name);

// Returns the problem if the other `voters` can't reach voter `id` at `bind` (net/listen_check.h). It may block
// briefly.
std::optional<HealthProblem> FindListenProblem(const Endpoint& bind, NodeId id, const std::vector<Voter>& voters);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_SAFE_START_H_
