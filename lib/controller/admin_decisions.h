// File: controller/admin_decisions.h
//
// These functions handle admin requests on the controller. Each function validates a request, and adds the resulting
// metadata records to a Draft (draft.h). A Draft collects the records that the controller is about to write to the
// metadata log. The functions are defined in features.cc, reassignments.cc and security.cc.
//
// The feature quorate.version is the cluster's compatibility level, much like Kafka's metadata.version.
#ifndef QUORATE_CONTROLLER_ADMIN_DECISIONS_H_
#define QUORATE_CONTROLLER_ADMIN_DECISIONS_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "controller/admin_requests.h"
#include "controller/bounds.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/requests.h"
#include "controller/unclean_recovery.h"
#include "metadata/slot_set.h"

namespace quorate::controller {

// ---- Features -------------------------------------------------------------------------------------------------------
//
// Changes feature levels at an operator's request (KIP-584), as with kafka-features upgrade and downgrade. A request
// updates all of its features, or none.
//
// These functions keep no state; they add their records to `draft`.

// Returns INVALID_UPDATE_VERSION, with the reason, if a feature can't have the requested level.
absl::StatusOr<UpdateFeaturesResponse> UpdateFeatures(const UpdateFeaturesRequest& request, Draft& draft);

// The highest quorate.version that this controller's release and configuration allow. It is at least
// kQuorateVersionMin.
int16_t HighestVersion(const ControllerConfig& config);

// Adds the next batch that takes older metadata to kQuorateVersionMin. It waits for no node, because every node that is
// admitted knows that level. The last batch has the level. Before it come marks for the lossy elections that the oldest
// levels didn't record, which any controller can continue. No slot below `unmarked` needs a mark; begin with 0.
void RaiseToMinVersion(const ControllerConfig& config, metadata::Slot& unmarked, Draft& draft);

// Raises the feature quorate.version by one level, if every registered broker, voter and observer supports that level
// (docs/manual/upgrade.md). The function never lowers the level.
RaiseVersionResponse RaiseVersion(const RaiseVersionRequest& request, const ControllerConfig& config, Draft& draft);

// ---- Reassignments --------------------------------------------------------------------------------------------------
//
// Starts and cancels partition reassignments (KIP-455). The code that completes a reassignment is in
// controller/partition_change.h.
//
// These functions keep no state; they add their records to `draft`.

// Each partition succeeds or fails by itself. One call handles a bounded number of partitions, starting at the index
// `portion.from`. If partitions remain, it sets `portion.next`.
absl::StatusOr<AlterReassignmentsResponse> AlterReassignments(const AlterReassignmentsRequest& request,
                                                              const ControllerConfig& config, const LogReports& reports,
                                                              Portion& portion, Draft& draft);

// ---- Security -------------------------------------------------------------------------------------------------------
//
// Decides changes to ACLs, SCRAM credentials and client quotas, with Kafka's checks and error codes. Each element of a
// request succeeds or fails by itself. A request that would write too many metadata records fails as a whole, with
// POLICY_VIOLATION.
//
// These functions keep no state; they add their records to `draft`.

absl::StatusOr<CreateAclsResponse> CreateAcls(const CreateAclsRequest& request, const ControllerConfig& config,
                                              Draft& draft);
absl::StatusOr<DeleteAclsResponse> DeleteAcls(const DeleteAclsRequest& request, Draft& draft);
absl::StatusOr<AlterScramUsersResponse> AlterScramUsers(const AlterScramUsersRequest& request,
                                                        const ControllerConfig& config, Draft& draft);
absl::StatusOr<AlterClientQuotasResponse> AlterClientQuotas(const AlterClientQuotasRequest& request,
                                                            const ControllerConfig& config, Draft& draft);

// These checks need no metadata, so DescribeAcls and the `storage format` command can use them too. Their error
// messages never contain a secret.
absl::Status CheckAclFilter(const AclFilter& filter);
absl::Status CheckScramChange(const metadata::ScramCredentialRecord& change);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_ADMIN_DECISIONS_H_
