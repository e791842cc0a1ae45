// File: controller/recovery.h
//
// Completes a quorum recovery (quorate/quorum_recovery.h) in the metadata. The restored log lacks the end of its
// history, but brokers and clients remember that end. So the restored ISRs prove nothing, and the next epochs and
// producer ids may be in use. One RecoveryRecord voids the former and skips the latter.
//
// The new numbers are multiples of the new quorum's epoch, which FormNewQuorum draws at random. A node can rejoin only
// if its own quorum epoch is far lower. Its other numbers are then far lower too, even if they come from another
// recovery that the restored log knows nothing of.
//
// Pure functions.
#ifndef QUORATE_CONTROLLER_RECOVERY_H_
#define QUORATE_CONTROLLER_RECOVERY_H_

#include <cstdint>

#include "absl/status/status.h"
#include "controller/draft.h"
#include "controller/requests.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// The level of kUnconfirmedRecoveryFeature after a recovery that has ended a partition's wait for its import. Earlier
// releases treat it like level 1.
inline constexpr int16_t kRecoveryEndedImport = 2;

// Adds the records of a recovery. An error means that the controller must not serve, and names the remedy.
absl::Status RecordRecovery(Epoch quorum_epoch, Random& random, Draft& draft);

// Returns the broker epoch of a registration at `offset`. It is also the highest epoch that a broker knows of when it
// has applied the log up to `offset`.
BrokerEpoch BrokerEpochAt(const MetadataImage& image, Offset offset);

// Refuses a broker that has stored a registration which this log lacks.
absl::Status CheckPreviousEpoch(const BrokerRegistrationRequest& request, const Draft& draft);

// Whether the partition has had no leader since the recovery whose RecoveryRecord has `recovery_epoch`.
bool AwaitsFirstLeader(const PartitionInfo& partition, int32_t recovery_epoch);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_RECOVERY_H_
