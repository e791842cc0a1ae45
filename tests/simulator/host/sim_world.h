// One run of the host simulator: three to five hosts with two to eight groups, in virtual time. Each host has an
// application that opens its groups, and clients write and read them. docs/internals/many-groups.md describes the run.
#ifndef QUORATE_TESTS_SIMULATOR_HOST_SIM_WORLD_H_
#define QUORATE_TESTS_SIMULATOR_HOST_SIM_WORLD_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/xoshiro.h"
#include "multiraft/host.h"
#include "multiraft/register.h"
#include "quorate/testing/linearizability.h"
#include "simulator/service_callers.h"
#include "simulator/timer_ledger.h"
#include "support/timed_apply.h"
#include "testing/sim_file_system.h"
#include "testing/simulator/machine.h"
#include "testing/simulator/network.h"
#include "testing/simulator/scheduler.h"

namespace quorate::multiraft::sim {

namespace simulator = testing::simulator;

struct OpenReplica {
  uint32_t generation = 0;
  std::unique_ptr<Register> state;
  std::unique_ptr<StateMachine> timed;  // wraps `state`, with Shape::coordinates
  std::unique_ptr<QuorumNode> node;
};

// Gives the next group's apply thread to a machine of its own, which a run can pause.
struct SplitExecutors final : ExecutorFactory {
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    if (name == "quorate-apply" && apply != nullptr) return apply->MakeSerial(name);
    const bool is_timed = name == "quorate-apply" || (name == "quorate-watch" && times_watch);
    return is_timed ? timed->Wrap(others->MakeSerial(name)) : others->MakeSerial(name);
  }
  ExecutorFactory* apply = nullptr;
  ExecutorFactory* others = nullptr;
  testing::TimedApply* timed = nullptr;
  bool times_watch = false;
};

struct SimHost {
  std::unique_ptr<testing::SimFileSystem> files;
  std::unique_ptr<simulator::Machine> machine;
  std::map<int, simulator::Machine> appliers;  // by group, with Shape::has_appliers
  std::unique_ptr<testing::TimedApply> apply;
  std::unique_ptr<SplitExecutors> executors = std::make_unique<SplitExecutors>();
  std::shared_ptr<Host> host;  // null while it is down
  std::map<int, OpenReplica> replicas;
  std::map<int, Instant> closed_until;
  Instant down_until = {};
  uint64_t life = 0;
  int failing_call = 0;  // counts down to an error of the disk
  bool has_disk_error = false;
  bool is_stopping = false;
  bool has_rotted = false;
};

// One generation of a group.
struct Story {
  std::vector<int> founders;
  bool is_founded = false;
  std::vector<testing::Operation> operations = {};
  std::map<Offset, uint64_t> hashes = {};
  std::map<Epoch, int> leaders = {};
  std::map<DirectoryId, Epoch> led = {};  // so the replica has stored a vote of that epoch
  // Both are null without Shape::coordinates.
  std::unique_ptr<simulator::TimerLedger> timers = {};
  std::unique_ptr<simulator::ServiceCallers> callers = {};
};

struct SimGroup {
  ClusterId id;
  std::vector<Story> stories;  // by generation
  int leader_hint = 0;
  bool is_quiet = false;
  int moves = 0;  // under way
  [[nodiscard]] uint32_t generation() const { return static_cast<uint32_t>(stories.size() - 1); }
};

struct View {
  int host = 0;
  QuorumDescription description;
};

// What a run doesn't leave to its seed. A number that is 0 is drawn.
struct Shape {
  size_t hosts = 0;
  size_t groups = 0;
  bool has_usual_groups = false;  // with the default credit, and fewer snapshots
  bool has_appliers = false;
  bool has_pool = false;     // the host's own tasks queue in SimHost::apply too
  bool coordinates = false;  // the groups have timers and ServiceCallers
};

class World {
 public:
  static constexpr absl::string_view kPath = "/host";

  World(uint64_t seed, bool verbose, Shape shape = {});
  ~World();

  void RunFor(absl::Duration span);
  bool RunUntil(absl::FunctionRef<bool()> condition, absl::Duration limit);
  void After(absl::Duration delay, Task task);
  absl::Duration Draw(absl::Duration longest);
  void Fail(const std::string& what);
  void Say(const std::string& what);
  void Count(const std::string& what) { ++counts[what]; }

  // `announced`: the other hosts' connections break at once.
  void Kill(int host, testing::Survival survival, bool announced, absl::Duration down_for);
  void StopInOrder(int host, absl::Duration down_for, Task afterwards);
  void Wipe(int host);
  void Close(int host, int group, absl::Duration closed_for);
  void Delete(int host, int group);
  void AddStory(int group);
  // Writes once, and calls `done` with whether that succeeded.
  void Write(int group, absl::AnyInvocable<void(bool) &&> done, size_t padding = 0);

  // One read or write at that host, for the check of linearizability.
  void ReadAt(int host, int group);
  void WriteAt(int host, int group);

  [[nodiscard]] bool Runs(int host) const;
  // The node of the group's present generation; null if there is none.
  [[nodiscard]] QuorumNode* NodeOf(int host, int group) const;
  [[nodiscard]] std::optional<View> LeaderOf(int group) const;
  // It has a leader and at least three voters, each of which runs and is ready. So any one disk may be lost.
  [[nodiscard]] bool IsHealthy(int group) const;
  [[nodiscard]] std::string Report(int group) const;
  [[nodiscard]] bool applies_inline() const { return applies_inline_; }
  [[nodiscard]] bool coordinates() const { return coordinates_; }
  [[nodiscard]] int host_count() const { return static_cast<int>(hosts.size()); }
  [[nodiscard]] int group_count() const { return static_cast<int>(groups.size()); }

  testing::TrialTimer timer;  // of group 0
  Xoshiro random;
  simulator::Scheduler scheduler;
  std::vector<SimHost> hosts;
  std::unique_ptr<simulator::SimNetwork> network;
  std::vector<SimGroup> groups;
  QuorumHostOptions options;
  bool clients_run = true;
  bool writes_in_sessions = false;
  std::string failure;
  std::map<std::string, int64_t> counts;

 private:
  void NewDisk(int host);
  void Supervise(int host);
  void Start(int host);
  void Reconcile(int host, int group);
  void Open(int host, int group, uint32_t generation);
  void CheckVote(int host, int group, uint32_t generation);
  void OnGroupEvent(int host, const GroupEvent& event);
  void RunClient(int group);
  void RunServiceCallers(int group);
  void Call(int group, std::string input, absl::AnyInvocable<void(bool) &&> done, size_t padding = 0);
  void CallAt(int host, int group, std::string input, absl::AnyInvocable<void(bool) &&> done, size_t padding = 0);

  const bool verbose_;
  const bool has_appliers_;
  const bool coordinates_;
  QuorumOptions group_options_;
  bool takes_snapshots_ = true;
  bool applies_inline_ = false;
  uint64_t padding_max_ = 0;
  uint64_t last_value_ = 0;
};

// Injects faults for that long (sim_faults.cc).
void RunFaults(World& world, absl::Duration span);
// Likewise, while each host reads often. Most faults depose, delay or move a leader, which goes on reading.
void RunFaultsBesideReads(World& world, absl::Duration span);
// Ends all faults, and checks that the groups recover, sleep and wake (sim_checks.cc).
void CheckRecovery(World& world);
// A shorter form: the groups recover, take writes, and are linearizable.
void CheckCure(World& world);
void WriteToEach(World& world);
// Stops a new world's clients and faults, and waits until its leaders are balanced.
bool AwaitCalm(World& world);
int64_t SumOfEpochs(const World& world);

enum class Ailment {
  kHungDisk,
  kSlowDisk,
  kNarrowOutbound,
  kNarrowInbound,
  kNarrowBothWays,
  kAllDisksSlow,
  kLargeRecord,
  kDeadHost,
  kMostGroupsHang,
  kHarmlessHang,
  kOneNarrowLink,
  kCount
};
// Instead of RunFaults, in a new world of that shape (sim_sickness.cc).
Shape ShapeFor(Ailment ailment);
void RunAilment(World& world, Ailment ailment);
// Likewise (sim_load.cc). A large run has 1,000 groups, and overloads them for a minute.
Shape ShapeForLoad(uint64_t seed, bool is_large);
void RunLoad(World& world, uint64_t seed, bool is_large);
Shape ShapeForUnevenLoad(uint64_t seed);
void RunUnevenLoad(World& world, uint64_t seed);
Shape ShapeForMixedLoad(uint64_t seed);
void RunMixedLoad(World& world, uint64_t seed);
Shape ShapeForWorkload(uint64_t seed);
void RunWorkload(World& world, uint64_t seed);
Shape ShapeForSlowDisks(uint64_t seed);
void RunSlowDisks(World& world, uint64_t seed);

}  // namespace quorate::multiraft::sim

#endif  // QUORATE_TESTS_SIMULATOR_HOST_SIM_WORLD_H_
