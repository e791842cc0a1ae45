// The hosts of the simulator's budget scenes: small disks, small budgets, and more groups than any budget has turns.
// The world measures from outside, at the disks and in the state machines, and checks each budget as it runs.
#ifndef QUORATE_TESTS_SIMULATOR_HOST_BUDGET_WORLD_H_
#define QUORATE_TESTS_SIMULATOR_HOST_BUDGET_WORLD_H_

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/xoshiro.h"
#include "multiraft/host.h"
#include "testing/sim_file_system.h"
#include "testing/simulator/machine.h"
#include "testing/simulator/network.h"
#include "testing/simulator/scheduler.h"

namespace quorate::multiraft::sim {

struct BudgetReplica {
  uint64_t records = 0;
  absl::Time time;     // of the last record
  std::string stored;  // what a database has committed: the count, and the note
  bool leads = false;
  std::unique_ptr<StateMachine> state;
  std::unique_ptr<QuorumNode> node;
};

struct BudgetHost {
  std::unique_ptr<testing::SimFileSystem> files;
  std::unique_ptr<testing::simulator::Machine> machine;
  std::shared_ptr<Host> host;
  std::map<int, BudgetReplica> replicas;
  uint64_t snapshots = 0;                // under way
  std::vector<std::string> checkpoints;  // their folders
  uint64_t applied_bytes = 0;
  uint64_t loaded_bytes = 0;
  uint64_t largest_log = 0;
  bool fails_to_load = false;
  int halts = 0;  // for that reason

  void SetDiskSize(uint64_t bytes);
};

class BudgetWorld {
 public:
  enum class State : uint8_t { kInMemory, kWithoutSnapshots, kDatabase };
  static constexpr int kFounders = 3;

  BudgetWorld(uint64_t seed, bool verbose);
  ~BudgetWorld();

  // Starts the first three hosts with the settings below, and founds the groups.
  void Begin();
  void Start(int host);
  void Kill(int host);
  void NewDisk(int host);
  void Delete(int host, int group);

  // Fails the run unless `condition` comes true within `limit`.
  void Await(absl::string_view what, absl::Duration limit, absl::FunctionRef<bool()> condition);
  void RunFor(absl::Duration span);
  void Fail(const std::string& what);
  void CheckBound(absl::string_view what, uint64_t value, uint64_t bound);

  // Keeps proposing until `count` records are acknowledged, or `load_runs` is false.
  void Write(int group, uint64_t count, size_t bytes);
  void WriteToAll(uint64_t count, size_t bytes);  // and waits until all replicas have them
  void AwaitReplicas();
  void SnapshotAll();
  [[nodiscard]] int LeaderOf(int group) const;  // -1: none
  static ClusterId IdOf(int group) { return ClusterId(Uuid(8, static_cast<uint64_t>(group) + 1)); }

  Xoshiro random;
  testing::simulator::Scheduler scheduler;
  std::array<BudgetHost, kFounders + 1> hosts;

  QuorumHostOptions options;
  QuorumOptions group_options;
  testing::simulator::Latencies latencies;
  State state = State::kInMemory;
  size_t state_bytes = 100;
  int groups = 0;
  bool in_sessions = false;  // Write calls QuorumNode::Write instead of Propose

  bool holds_checkpoints = false;
  std::vector<Done> held_checkpoints;
  bool load_runs = true;
  int writers = 0;
  std::map<int, uint64_t> acknowledged;
  uint64_t refused_as_full = 0;
  std::string failure;

 private:
  void Open(int host, int group);
  void CheckBudgets(BudgetHost& host);

  const bool verbose_;
  std::unique_ptr<testing::simulator::SimNetwork> network_;
};

// Runs the scene that the seed selects, and returns its name (budget_scenes.cc).
std::string RunBudgetScene(BudgetWorld& world, uint64_t seed);

}  // namespace quorate::multiraft::sim

#endif  // QUORATE_TESTS_SIMULATOR_HOST_BUDGET_WORLD_H_
