// Three QuorumNodes around the adapter on trial. Their other adapters are quorate's own, on a simulated disk.
//
// The nodes run on the caller's thread, in virtual time, which stands still while the adapter owes a callback or a
// message. So a slow adapter or a busy machine causes no election, and a fixture needn't be thread-safe. Only the
// fixture's own way to wait sets deadlines in real time.
#ifndef QUORATE_TESTING_TRIAL_TRIAL_QUORUM_H_
#define QUORATE_TESTING_TRIAL_TRIAL_QUORUM_H_

#include <map>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/xoshiro.h"
#include "quorate/quorum_node.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/testing/storage_conformance.h"
#include "testing/sim_file_system.h"
#include "testing/trial/adapter_calls.h"
#include "testing/trial/trial_machines.h"
#include "testing/trial/trial_network.h"

namespace quorate::testing {

inline constexpr int kTrialMembers[] = {1, 2, 3};
// A store's fixture stands for one place, so only this member runs on it.
inline constexpr int kMemberOnTrial = 1;

// One of the pointers is set.
struct TrialSubject {
  LogStoreFixture* log = nullptr;
  ElectionStateFixture* election_state = nullptr;
  SnapshotStoreFixture* snapshots = nullptr;
  DiskStateMachineFixture* database = nullptr;
  TransportHarness* transport = nullptr;
  bool survives_restart = true;
};

class TrialQuorum {
 public:
  explicit TrialQuorum(const TrialSubject& subject);

  // Once, first.
  absl::Status Format();
  absl::Status Start(int id);
  // As in a crash, the others get no word.
  void Stop(int id);
  // One member at a time.
  void Isolate(int id);
  void Reconnect();

  // Whether the member runs, and isn't isolated.
  [[nodiscard]] bool takes_part(int id) const { return members_.at(id).node != nullptr && isolated_ != NodeId(id); }
  QuorumNode& node(int id) { return *members_.at(id).node; }
  TrialMachine& machine(int id) { return *members_.at(id).machine; }

  // Runs nodes and adapter until all are idle. No virtual time passes.
  absl::Status Settle();
  // Lets time pass until all are idle and `condition` holds. Fails with `otherwise`, unless it knows a cause.
  absl::Status RunUntil(absl::FunctionRef<bool()> condition, absl::string_view otherwise);
  // A line for each member, and its latest warnings.
  [[nodiscard]] std::string Report() const;

 private:
  class Warnings;
  struct TrialMember {
    std::shared_ptr<Warnings> warnings;
    std::unique_ptr<TrialMachine> machine;
    std::unique_ptr<QuorumNode> node;
  };

  [[nodiscard]] QuorumOptions OptionsOf(int id) const;
  absl::Status AddStores(int id, QuorumDependencies* dependencies);
  absl::Status DeliverCalls();

  const TrialSubject subject_;
  const ClusterId cluster_;
  ManualClock clock_;
  Xoshiro random_{1};
  SimFileSystem files_;
  ManualExecutor executor_{&clock_};
  ManualExecutorFactory executors_{&executor_};
  ElectionState promised_;  // by the election state on trial
  AdapterCalls calls_;
  TrialNetwork network_;
  NodeId isolated_ = kNoNode;
  std::map<int, TrialMember> members_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_TRIAL_TRIAL_QUORUM_H_
