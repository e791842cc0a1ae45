// What --raft knows about each partition, and its checks of safety.
//
// A partition's state is the number of its writes, and every answer names that number. The replicas report the order of
// the writes. The calls are therefore linearizable if no answer precedes one that was given before its call began.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_LEDGER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_LEDGER_H_

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "quorate/cluster_member.h"
#include "simulator/cluster/report.h"
#include "simulator/timer_ledger.h"

namespace quorate::cluster_simulator {

std::vector<ReplicaKey> VoterKeysIn(const QuorumDescription& view);

class StoreLedger {
 public:
  // How many writes a partition's backup has: all that were answered before it began, and none that came after its end.
  struct Extent {
    size_t least = 0;
    size_t most = 0;
  };
  struct Group {
    std::string name;
    std::vector<std::string> writes;
    std::vector<Offset> offsets;  // of the writes
    // What a rollback has cut off, by number. A survivor may still have some of it.
    std::map<size_t, std::pair<std::string, Offset>> in_doubt;
    bool is_rolled_back = false;
    bool is_restored = false;
    bool is_filling_seats = false;  // since its restore
    std::optional<Extent> backup;   // until a replica has shown with which state the partition begins
    size_t answered = 0;            // the highest number in an answer
    HistoryId history;
    Epoch epoch;                   // the highest that any replica has had
    QuorumDescription last_led;    // by the newest leader
    bool is_led = false;           // `last_led` is from the present observation
    std::set<ReplicaKey> stored;   // the replicas that were seen, and still exist
    std::set<ReplicaKey> deleted;  // by their instances
    int listed_after = 0;          // the metadata had the topic after so many recoveries
    // Founders that hadn't begun when a recovery forgot the topic, and haven't been replaced since.
    std::set<ReplicaKey> forgotten_founders;
    std::unique_ptr<testing::simulator::TimerLedger> timers;  // null without them
    bool is_topic_deleted = false;
    bool has_lost_replica = false;
    bool is_recovered = false;  // by the operator, which may lose writes; only its progress is checked from then on
  };

  // With `timer_clock`, the state machines have timers.
  StoreLedger(Report* report, Clock* timer_clock) : report_(report), timer_clock_(timer_clock) {}

  // With `files`, the state is a database on them.
  ReplicaMachine MakeMachine(const ReplicaInfo& replica, FileSystem* files);
  // Returns the callback of a call that begins now. `record` is unique, or empty for a query.
  ClusterMember::KeyedDone Begin(const std::string& record);

  // `image` is the newest of the present history.
  void OnImage(const MetadataImage& image);
  void OnRecovery() {
    ++recoveries_;
    is_paused_ = true;
  }
  // All instances have stopped, and each partition's surviving replicas have only the writes below that offset for
  // sure.
  void OnRollback(const std::map<PartitionId, Offset>& committed);
  // Call it before a founder gets the backup.
  void OnRestoring(const PartitionId& id, Extent backup);
  void OnConfirming() { is_paused_ = false; }
  void OnAssigned(size_t replicas) { factors_.insert(replicas); }
  void OnReplica(const PartitionId& id, const QuorumDescription& view);
  // Call it after OnReplica for all open replicas. `is_gone` is false for a replica whose instance doesn't run.
  void CheckDeletions(absl::FunctionRef<bool(const PartitionId&, const ReplicaKey&)> is_gone);
  // `disk` has the directory id by which the metadata name a founder.
  void OnDiskLost(const ReplicaKey& disk);

  [[nodiscard]] bool WasAssigned(size_t replicas) const { return factors_.contains(replicas); }
  [[nodiscard]] bool IsLost(const ReplicaKey& replica) const { return lost_.contains(replica); }
  [[nodiscard]] const std::map<PartitionId, Group>& groups() const { return groups_; }
  Group& At(const PartitionId& id);

  std::function<void(size_t records)> on_apply;

 private:
  class Counter;

  void OnState(Group& group, size_t writes);
  void OnApplied(Group& group, size_t number, const std::string& record, Offset offset);
  void OnAnswer(const std::string& record, const std::string& answer, const std::map<PartitionId, size_t>& floors);

  Report* const report_;
  Clock* const timer_clock_;
  std::map<PartitionId, Group> groups_;
  std::set<std::string> applied_;
  std::set<std::string> refused_;
  std::set<ReplicaKey> lost_;
  int recoveries_ = 0;
  bool is_paused_ = false;
  std::set<size_t> factors_ = {3};  // the sizes of all assignments so far
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_LEDGER_H_
