// File: tests/simulator/supervised_quorum.h
//
// A simulated quorum as a container platform runs it: an empty volume formats itself, and a supervisor restarts every
// process that ends. The quorum may fork, so the referee of ordinary runs, which assumes one history, can't watch it.
//
// Instead each record names the state that it leads to, and the states form a tree. A member must stay on one line of
// that tree for as long as it has its disk (I-32).
#ifndef QUORATE_TESTS_SIMULATOR_SUPERVISED_QUORUM_H_
#define QUORATE_TESTS_SIMULATOR_SUPERVISED_QUORUM_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorate/quorum_node.h"
#include "quorate/storage_adapters.h"
#include "raft/observer.h"
#include "support/workload_trial.h"
#include "testing/sim_file_system.h"
#include "testing/simulator/machine.h"
#include "testing/simulator/network.h"
#include "testing/simulator/run.h"

namespace quorate::testing::simulator {

using StateId = uint64_t;  // the number of the last applied record; 0 is the empty state

class OneRecord final : public SnapshotSource {
 public:
  explicit OneRecord(std::string record) : record_(std::move(record)) {}
  absl::StatusOr<std::optional<std::string>> Next() override { return std::exchange(record_, std::nullopt); }

 private:
  std::optional<std::string> record_;
};

struct Deployment {
  enum class Style : uint8_t {
    kStaticVoters,      // all list the ids, and a new volume draws its directory id
    kFixedDirectories,  // all list ids and directory ids, so a new volume gets the old one
    kSoleFounder,       // member 0 lists only itself, and the others join
  };
  int voters = 3;
  Style style = Style::kStaticVoters;
  Founding founding = Founding::kMajority;
  uint64_t snapshot_log_bytes = 0;
  NetworkConditions network = {};
  Latencies latencies = {};
};

class SupervisedQuorum {
 public:
  struct Member {
    Member(Scheduler* scheduler, int index, uint64_t seed, const Latencies& latencies)
        : machine(scheduler, index, seed, latencies), files(seed + 1), random(seed + 2) {}
    Machine machine;
    SimFileSystem files;
    Xoshiro random;
    bool lists_peers = true;  // as bootstrap servers
    bool stays_down = false;  // the supervisor leaves it alone
    bool may_halt = false;
    std::optional<int> listed;  // its options name only so many members
    StateId state = 0;          // of the running process
    StateId held = 0;           // the newest state that any process on this disk has had
    Offset committed;           // the highest high watermark on this disk
    uint64_t life = 0;
    // These three may be empty.
    std::function<void(QuorumOptions&, QuorumDependencies&)> adjust;
    std::function<void(size_t records)> on_apply;
    std::function<void()> on_kill;
    std::unique_ptr<StateMachine> machine_state;
    std::unique_ptr<raft::Observer> observer;
    std::unique_ptr<QuorumNode> node;  // null while it is down
  };

  SupervisedQuorum(Scheduler* scheduler, uint64_t seed, const Deployment& deployment, const RunOptions& options);
  ~SupervisedQuorum();

  Member& At(int index) { return *members_[static_cast<size_t>(index)]; }
  SimNetwork& network() { return network_; }
  FileStorageOptions StorageOf(int index);

  void Start(int index);
  // Cuts the power. The supervisor starts the member again after `down`.
  void Kill(int index, absl::Duration down);
  // The member must be down.
  void ReplaceDisk(int index, SimDisk disk);
  // An operator has decided to give up what this disk holds.
  void ReleaseDisk(int index);

  // Whether `later` includes all records of `earlier`.
  [[nodiscard]] bool Includes(StateId later, StateId earlier) const;
  [[nodiscard]] bool AreOnOneLine(StateId a, StateId b) const { return Includes(a, b) || Includes(b, a); }

  void Trace(const std::string& what) const;
  void Fail(const std::string& invariant, const std::string& what);
  [[nodiscard]] const std::optional<Violation>& violation() const { return violation_; }

  std::function<bool(const Message&)> passes;  // if it is set, the other messages are lost
  TrialTimer timer;

 private:
  class Replica;
  class TruncationWatch;
  class TraceLog;

  [[nodiscard]] QuorumOptions OptionsOf(int index, const DirectoryIdentity& identity);
  absl::Status Launch(int index);
  void Ended(int index, const absl::Status& cause);
  void Reached(int index, StateId state);

  Scheduler* const scheduler_;
  const Deployment deployment_;
  const RunOptions& options_;
  SimNetwork network_;
  std::vector<std::unique_ptr<Member>> members_;
  std::map<StateId, StateId> parents_;
  std::map<StateId, int64_t> depths_ = {
      {0, 0}};  // writes at several members aren't applied in the order of their numbers
  std::optional<Violation> violation_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_SUPERVISED_QUORUM_H_
