// Everything that a scenario moves: nodes, their disks and clocks, the network between them, and the referee.
//
// Real cores (raft::EngineCore), driven as in all tests of the core (raft/core_driver.h), in one fixed order, so that a
// script's output follows from its commands alone. Disks finish what they are given at once, before the next command,
// unless the script holds them.
//
// Single-threaded.
#ifndef QUORATE_TESTS_SCENARIOS_WORLD_H_
#define QUORATE_TESTS_SCENARIOS_WORLD_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/messages.h"
#include "raft/core_driver.h"
#include "raft/engine_core.h"
#include "scenarios/network.h"
#include "scenarios/node.h"
#include "scenarios/transcript.h"

namespace quorate::scenarios {

struct WorldOptions {
  int voters = 3;
  int spares = 0;     // could vote, but nobody made them voters
  int observers = 0;  // never vote
  uint64_t seed = 1;
  QuorumTimeouts timeouts;
  size_t tail_cache_bytes = 1u << 20;
  uint32_t fetch_credit_bytes = 1u << 20;
  uint32_t chunk_bytes = 64;  // of a snapshot: disks read no more at once
  bool auto_join = false;
  std::map<int, uint8_t> priorities;
};

class World : public raft::CoreDriver {
 public:
  explicit World(WorldOptions options);

  [[nodiscard]] std::vector<std::unique_ptr<Node>>& nodes() { return nodes_; }
  Node* Find(int id);  // null: no such node
  Network& network() { return network_; }
  Transcript& transcript() { return transcript_; }
  const WorldOptions& options() const { return options_; }

  // ---- Lives and disks. ---------------------------------------------------------------------------------
  // One record for each of `epochs`, at offset 0, 1, …; the same epoch at the same offset is the same record
  // everywhere.
  void GiveLog(Node& node, const std::vector<Epoch>& epochs);
  void Start(Node& node);
  // `kept` batches survive of those that were not synced.
  void Crash(Node& node, size_t kept);
  void Wipe(Node& node);
  void Connect(Node& node, const Node& peer);
  void Disconnect(Node& node, const Node& peer);
  void Pause(Node& node) { node.paused = true; }
  void Resume(Node& node, absl::Duration slept);
  // The n-th unfinished job of that kind, or all of them. False: there is none.
  bool Finish(Node& node, DiskJob kind, std::optional<size_t> n);
  void Unhold(Node& node);
  // A snapshot of the node's own, up to `end`; the log is trimmed to `trim_to`. Refuses what can't be one.
  absl::Status TakeSnapshot(Node& node, Offset end, Offset trim_to);

  // ---- Time. ------------------------------------------------------------------------------------------
  // Timer by timer, on these nodes only.
  void Tick(const std::vector<Node*>& nodes, absl::Duration duration);
  // Lets time pass on one node until it stands for election. What it says before is lost. False: it won't stand.
  bool Campaign(Node& node);

  // ---- Messages. --------------------------------------------------------------------------------------
  void Deliver(Network::Packets::iterator packet);
  // Delivers until nothing is on its way. False: it doesn't end.
  bool Stabilize();
  // The same with time: whoever's timer is next, runs next.
  bool Run(absl::Duration duration);

  // Any other event on one core. Nothing happens to a node that doesn't run.
  void Do(Node& node, const std::function<void(raft::EngineCore&, Instant)>& event);
  uint64_t Read(Node& node);
  // The answer to a read, or null.
  const absl::StatusOr<Offset>* ReadAnswer(uint64_t id) const;

  uint64_t NextChangeId() { return ++last_change_; }
  uint64_t NextTransferId() { return ++last_transfer_; }

 private:
  void Settle(Node& node);
  // The surveys, notices and checks of the history arrive at once and unseen, so that a script shows only its story.
  void DeliverProbes();
  bool Reaches(const Node& from, const Node& to) const;
  void ReportLosses(const std::vector<Node*>& nodes);

  // What the driver leaves to the test: when disks finish, where messages go, and what is written down.
  void OnEffects(raft::DrivenCore& node, const raft::Effects& effects) override;
  void OnLogOperation(raft::DrivenCore& node, const raft::LogOperation& operation) override;
  void OnCommit(raft::DrivenCore& node, Offset high_watermark) override;
  void OnTask(raft::DrivenCore& node, const raft::DiskTask& task, std::function<void()> done) override;
  void OnSnapshotDropped(raft::DrivenCore& node) override;
  void OnSnapshotInstalled(raft::DrivenCore& node, const SnapshotInfo& info) override;
  void OnAnswers(raft::DrivenCore& node, const raft::Effects& effects) override;
  void OnPeer(raft::DrivenCore& node, const raft::PeerAddress& peer) override;
  void OnSend(raft::DrivenCore& node, const Message& message) override;

  void Receive(Node& node, const Message& message);
  // A message to a peer of which only the address is known goes to whoever lives there.
  Message Addressed(const raft::DrivenCore& node, const Message& message) const;
  // The next timer of any of them and when it is due, as time since `began`; null: none within `limit`.
  Node* NextTimer(const std::vector<Node*>& nodes, const std::map<int, Instant>& began, absl::Duration limit,
                  absl::Duration* at);

  const WorldOptions options_;
  std::vector<std::unique_ptr<Node>> nodes_;
  Network network_;
  std::vector<Message> probes_;
  std::set<std::pair<IncarnationId, uint64_t>> probe_ids_;
  Transcript transcript_;
  uint64_t last_change_ = 0;
  uint64_t last_transfer_ = 0;
  uint64_t last_read_ = 0;
  std::map<uint64_t, absl::StatusOr<Offset>> read_answers_;
};

}  // namespace quorate::scenarios

#endif  // QUORATE_TESTS_SCENARIOS_WORLD_H_
