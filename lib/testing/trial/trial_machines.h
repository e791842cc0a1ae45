// The state machines of the trial's members: a fixture's database, or else a list of the records.
#ifndef QUORATE_TESTING_TRIAL_TRIAL_MACHINES_H_
#define QUORATE_TESTING_TRIAL_TRIAL_MACHINES_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "quorate/quorum_node.h"
#include "quorate/testing/disk_state_machine_conformance.h"
#include "testing/trial/adapter_calls.h"

namespace quorate::testing {

class TrialMachine {
 public:
  virtual ~TrialMachine() = default;
  virtual void AddTo(QuorumDependencies* dependencies) = 0;
  // Equal states give equal text. The node must be idle.
  virtual absl::StatusOr<std::string> Dump() = 0;
  // Whether it has scheduled a record, so that its state may change without a write.
  [[nodiscard]] virtual bool has_scheduled() const { return false; }
};

// Its Dump is the concatenation of the records.
std::unique_ptr<TrialMachine> NewTrialRecordList();
// Makes or finds the files of member `id` in the fixture's directory. `fixture` and `calls` outlive the result.
absl::StatusOr<std::unique_ptr<TrialMachine>> NewTrialDatabase(DiskStateMachineFixture* fixture, int id,
                                                               AdapterCalls* calls);

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_TRIAL_TRIAL_MACHINES_H_
