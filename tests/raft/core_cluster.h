// A quorum of cores in one thread, under virtual time: a network that loses, repeats and reorders, disks that
// complete late and forget what they hadn't synced, crashes and restarts - and a referee.
//
// The referee (referee.h) looks at every event; what it finds is in violations(). Everything follows from the seed.
#ifndef QUORATE_TESTS_RAFT_CORE_CLUSTER_H_
#define QUORATE_TESTS_RAFT_CORE_CLUSTER_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/xoshiro.h"
#include "raft/cluster_disks.h"
#include "raft/cluster_network.h"
#include "raft/cluster_nodes.h"
#include "raft/core_driver.h"
#include "raft/engine_core.h"
#include "raft/voter_set.h"

namespace quorate::raft {

class CoreCluster : private CoreDriver {
 public:
  explicit CoreCluster(ClusterOptions options);

  // ---- Doing things. Nodes are numbered from 1; voters first, then observers, then spares. ------------------------
  ClusterNetwork& network() { return network_; }
  ClusterDisks& disks() { return disks_; }
  void StartAll();
  void Start(int id);
  void Crash(int id);
  void Pause(int id) { nodes_.at(id).paused = true; }
  void Resume(int id);
  absl::StatusOr<Offset> Propose(int id, const std::string& record);
  uint64_t Read(int id);
  uint64_t Change(int id, const VoterChange& change, absl::Duration timeout = absl::Seconds(30), bool dry_run = false);
  uint64_t Transfer(int id, std::optional<int> to, absl::Duration timeout = absl::Seconds(5));
  // Node `subject` joins, leaves, or is at the address where it is now.
  VoterChange AddOf(int subject);
  VoterChange RemoveOf(int subject);
  VoterChange UpdateOf(int subject);
  // Any other event on one core, with the referee looking.
  void Do(int id, const std::function<void(EngineCore&, Instant)>& event);
  // An empty disk under a stopped node: somebody new, with a directory id of its own (F-D16).
  void Wipe(int id);

  void RunFor(absl::Duration duration) { nodes_.RunFor(duration); }
  bool RunUntil(const std::function<bool()>& condition, absl::Duration at_most) {
    return nodes_.RunUntil(condition, at_most);
  }

  // ---- Looking at things. -------------------------------------------------------------------------------
  EngineCore& core(int id) { return *nodes_.at(id).core; }
  bool alive(int id) { return nodes_.at(id).core != nullptr; }
  Instant now() const { return nodes_.now(); }
  const std::vector<SnapshotFile>& snapshots(int id) { return nodes_.at(id).disk.snapshots; }
  uint64_t partial_bytes(int id) {
    return nodes_.at(id).disk.partial.has_value() ? nodes_.at(id).disk.partial->bytes.size() : 0;
  }
  int installed() const { return installed_; }  // snapshots put in the place of a log, by all nodes
  ReplicaKey key(int id) const { return nodes_.at(id).config.self; }
  Endpoint address(int id) const { return nodes_.at(id).address; }
  EngineConfig& config(int id) { return nodes_.at(id).config; }  // for the next Start
  IncarnationId incarnation(int id) { return nodes_.at(id).config.incarnation; }
  // For a made-up message of a replica that has caught up.
  Standing standing(int id) { return {.history = core(id).history().id, .bound = true}; }
  ClusterId cluster_id() const { return ClusterId(Uuid(1, 0xC1A5)); }
  // The node that leads the highest epoch, 0: none.
  int Leader();
  // A leader is known to all living nodes and all have its log, committed.
  bool Settled();
  Offset committed() const { return referee().committed_end(); }
  const std::vector<Batch>& disk(int id) { return nodes_.at(id).disk.log; }
  Offset synced(int id) { return nodes_.at(id).disk.synced; }
  const std::optional<ElectionState>& stored(int id) { return nodes_.at(id).disk.election; }
  std::optional<absl::StatusOr<Offset>> ReadResult(uint64_t id) { return reads_.at(id); }
  // nullopt: not answered yet, or lost in a crash of the node that was asked.
  std::optional<absl::Status> ChangeResult(uint64_t id) { return changes_.at(id); }
  std::optional<absl::Status> TransferResult(uint64_t id) { return transfers_.at(id); }
  // How many changes and transfers ended well.
  int ChangesDone() const;
  int TransfersDone() const;
  // Changes and transfers without an answer, though the node that was asked is the same process.
  int Unanswered();
  // Whether any node's log, or its configuration, has this replica for a voter.
  bool IsVoterAnywhere(int id);
  // The ids of the voters in force on the node that leads.
  std::vector<int> VoterIds();
  const std::vector<Message>& sent() const { return sent_; }
  void ForgetSent() { sent_.clear(); }
  const std::vector<std::string>& violations() const { return referee().violations(); }
  std::optional<absl::Status> halted(int id) { return nodes_.at(id).halt; }
  // Delivers a message as if the network had brought it now.
  void Inject(int to, const Message& message);
  // A filter that sees each message before the network; false drops it.
  std::function<bool(const Message&)> filter;
  bool record_sent = false;

  Batch MakeBatch(Offset base, Epoch epoch, const std::vector<std::string>& records) const;

 private:
  void AfterEvent(ClusterNode& node);

  // What the driver leaves to the test.
  void OnTask(DrivenCore& node, const DiskTask& task, std::function<void()> done) override {
    disks_.OnTask(node, task, std::move(done));
  }
  void OnSend(DrivenCore& node, const Message& message) override;
  void OnPeer(DrivenCore& node, const PeerAddress& peer) override { network_.OnPeer(node, peer); }
  void OnAnswers(DrivenCore& node, const Effects& effects) override;
  void OnSnapshotInstalled(DrivenCore&, const SnapshotInfo&) override { ++installed_; }
  bool DiskFails(DrivenCore&) override { return disks_.SnapshotFails(); }

  ClusterNodes nodes_;
  ClusterNetwork network_{nodes_};
  ClusterDisks disks_{nodes_, *this};
  uint64_t lives_ = 0;
  std::vector<Message> sent_;
  int installed_ = 0;
  uint64_t last_read_ = 0;
  std::map<uint64_t, std::optional<absl::StatusOr<Offset>>> reads_;
  uint64_t last_change_ = 0;
  std::map<uint64_t, std::optional<absl::Status>> changes_;
  std::map<uint64_t, std::optional<absl::Status>> transfers_;
  std::map<uint64_t, std::pair<int, uint64_t>> asked_;  // node and life
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_CORE_CLUSTER_H_
