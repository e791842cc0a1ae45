// The trial: the case of each conformance suite that runs a real quorum on the adapter (testing/trial/script.h).
#ifndef QUORATE_TESTING_TRIAL_CASES_H_
#define QUORATE_TESTING_TRIAL_CASES_H_

#include "absl/status/status.h"
#include "quorate/testing/disk_state_machine_conformance.h"
#include "quorate/testing/storage_conformance.h"
#include "quorate/testing/transport_conformance.h"

namespace quorate::testing {

inline constexpr char kQuorumCaseName[] = "a real quorum goes through elections, snapshots and a restart";

absl::Status RunQuorumOnLogStore(LogStoreFixture& fixture);
absl::Status RunQuorumOnElectionState(ElectionStateFixture& fixture);
absl::Status RunQuorumOnSnapshotStore(SnapshotStoreFixture& fixture);
absl::Status RunQuorumOnDatabase(DiskStateMachineFixture& fixture);
absl::Status RunQuorumOnTransport(TransportHarness* harness);

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_TRIAL_CASES_H_
