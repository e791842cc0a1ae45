// File: controller/security.h
//
// Decides changes of ACLs, SCRAM credentials and client quotas, with Kafka's checks and error codes. Each element of a
// request succeeds or fails by itself. A request fails as a whole below kQuorateVersionSecurity, and with
// POLICY_VIOLATION if it is too large for one decision.
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_SECURITY_H_
#define QUORATE_CONTROLLER_SECURITY_H_

#include "absl/status/statusor.h"
#include "controller/admin_requests.h"
#include "controller/config.h"
#include "controller/draft.h"

namespace quorate::controller {

absl::StatusOr<CreateAclsResponse> CreateAcls(const CreateAclsRequest& request, const ControllerConfig& config,
                                              Draft& draft);
absl::StatusOr<DeleteAclsResponse> DeleteAcls(const DeleteAclsRequest& request, Draft& draft);
absl::StatusOr<AlterScramUsersResponse> AlterScramUsers(const AlterScramUsersRequest& request,
                                                        const ControllerConfig& config, Draft& draft);
absl::StatusOr<AlterClientQuotasResponse> AlterClientQuotas(const AlterClientQuotasRequest& request,
                                                            const ControllerConfig& config, Draft& draft);

// The checks that need no state, for callers that describe ACLs or format a directory. No message quotes a secret.
absl::Status CheckAclFilter(const AclFilter& filter);
absl::Status CheckScramChange(const metadata::ScramCredentialRecord& change);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_SECURITY_H_
