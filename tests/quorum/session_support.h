// Calls in client sessions, on whole nodes.
#ifndef QUORATE_TESTS_QUORUM_SESSION_SUPPORT_H_
#define QUORATE_TESTS_QUORUM_SESSION_SUPPORT_H_

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {

inline absl::StatusOr<Proposed> ProposeWithId(QuorumCluster& cluster, int at, std::vector<std::string> records,
                                              ProposalId id) {
  std::optional<absl::StatusOr<Proposed>> response;
  cluster.At(at).node->Propose({.records = std::move(records), .id = id},
                               [&](absl::StatusOr<Proposed> result) { response = std::move(result); });
  REQUIRE(cluster.Await([&] { return response.has_value(); }));
  return std::move(response).value_or(absl::UnknownError("no response"));
}

inline absl::StatusOr<SessionId> OpenSessionAt(QuorumCluster& cluster, int at) {
  std::optional<absl::StatusOr<SessionId>> response;
  cluster.At(at).node->OpenSession(absl::Seconds(5), [&](const absl::StatusOr<SessionId>& id) { response = id; });
  REQUIRE(cluster.Await([&] { return response.has_value(); }));
  return std::move(response).value_or(absl::UnknownError("no response"));
}

}  // namespace quorate::quorum

#endif  // QUORATE_TESTS_QUORUM_SESSION_SUPPORT_H_
