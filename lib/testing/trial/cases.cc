#include "testing/trial/cases.h"

#include "testing/trial/script.h"

namespace quorate::testing {

absl::Status RunQuorumOnLogStore(LogStoreFixture& fixture) {
  return RunTrial({.log = &fixture, .survives_restart = fixture.survives_restart()});
}

absl::Status RunQuorumOnElectionState(ElectionStateFixture& fixture) {
  return RunTrial({.election_state = &fixture, .survives_restart = fixture.survives_restart()});
}

absl::Status RunQuorumOnSnapshotStore(SnapshotStoreFixture& fixture) {
  return RunTrial({.snapshots = &fixture, .survives_restart = fixture.survives_restart()});
}

absl::Status RunQuorumOnDatabase(DiskStateMachineFixture& fixture) { return RunTrial({.database = &fixture}); }

absl::Status RunQuorumOnTransport(TransportHarness* harness) { return RunTrial({.transport = harness}); }

}  // namespace quorate::testing
