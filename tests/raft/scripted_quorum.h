// Whole cores, for tests that replay a run of a model (tests/models).
//
// A test names the nodes that take part in each step. The others get no message, and their clocks stand still, so a
// deposed leader or a candidate lasts as long as it does in a model. Disks finish their work at once.
//
// The referee knows only one history. So this class has the models' own check: no leader lacks a record that an earlier
// epoch of its history has committed.
#ifndef QUORATE_TESTS_RAFT_SCRIPTED_QUORUM_H_
#define QUORATE_TESTS_RAFT_SCRIPTED_QUORUM_H_

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "raft/core_driver.h"

namespace quorate::raft {

class ScriptedQuorum : private CoreDriver {
 public:
  using Nodes = std::set<int>;
  using Filter = std::function<bool(const Message&)>;

  // Starts the nodes on empty disks. They are numbered from 1, the voters first.
  explicit ScriptedQuorum(int voters, Founding founding = Founding::kAll, int spares = 0);

  // Starts a new process, which finds only what was synced.
  void Restart(int id, std::optional<LogPosition> lost_end = std::nullopt);
  void Wipe(int id);  // the replica key stays
  // Nobody wins an election in Run, because only Elect lets vote requests through.
  bool RunUntil(const Nodes& nodes, const std::function<bool()>& condition, absl::Duration limit = absl::Seconds(5));
  void Run(const Nodes& nodes, absl::Duration time = absl::Seconds(3));
  // Both return false if `id` doesn't get that far.
  bool Campaign(int id, const Nodes& nodes, const std::function<bool()>& until);
  bool Elect(int id, const Nodes& nodes);
  // Both return whether the leader has committed it. No time passes in Write.
  bool Write(int leader, const Nodes& nodes, const std::string& record);
  bool Change(int leader, const Nodes& nodes, VoterChange::Kind kind, int subject);
  void Deliver(const Message& message);

  DrivenCore& node(int id) { return nodes_.at(id); }
  EngineCore& core(int id) { return *node(id).core; }
  StoredStanding stored(int id) { return node(id).disk.election.value_or(ElectionState()).standing; }
  bool Leads(int id) { return core(id).role() == ReplicaRole::kLeader; }
  bool Has(int id, const std::string& record);
  bool LostRecord() const;

  Filter withholds;  // such messages go to `withheld`, and arrive only if the test delivers them
  std::vector<Message> withheld;
  std::vector<Message> delivered;
  Nodes stopped_clocks;  // these nodes only react to messages
  Nodes stalled_logs;    // these nodes sync no record

 private:
  struct Term {
    std::set<uint32_t> batches;  // by checksum
    std::set<uint32_t> committed;
  };

  void Settle(DrivenCore& node);
  void Exchange(const Nodes& nodes);

  void OnTask(DrivenCore& node, const DiskTask& task, std::function<void()> done) override;
  void OnSend(DrivenCore&, const Message& message) override { network_.push_back(message); }
  void OnPeer(DrivenCore& node, const PeerAddress& peer) override;
  void OnAnswers(DrivenCore&, const Effects&) override {}

  std::map<int, DrivenCore> nodes_;
  std::deque<Message> network_;
  std::deque<std::function<void()>> disk_work_;
  std::map<std::pair<uint32_t, Epoch>, Term> terms_;  // by the checksum of the founding batch, and epoch
  uint64_t serial_ = 0;
  int candidate_ = 0;
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_SCRIPTED_QUORUM_H_
