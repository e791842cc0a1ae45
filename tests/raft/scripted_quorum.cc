#include "raft/scripted_quorum.h"

#include <algorithm>
#include <memory>
#include <variant>

namespace quorate::raft {

ScriptedQuorum::ScriptedQuorum(int voters, Founding founding, int spares) : CoreDriver(/*snapshot_piece=*/1024) {
  std::vector<Voter> initial;
  for (int id = 1; id <= voters + spares; ++id) {
    nodes_[id].id = id;
    EngineConfig& config = nodes_[id].config;
    config.cluster_id = ClusterId(Uuid(1, 2));
    config.self = {NodeId(id), DirectoryId(Uuid(7, static_cast<uint64_t>(id)))};
    config.advertised_endpoints = {{"CONTROLLER", "host", static_cast<uint16_t>(id)}};
    config.founding = founding;
    if (id <= voters) initial.push_back({config.self, config.advertised_endpoints, 0, 1});
    referee().Watch(&nodes_[id]);
  }
  for (auto& [id, each] : nodes_) {
    each.config.initial_voters = initial;
    Restart(id);
  }
}

void ScriptedQuorum::Restart(int id, std::optional<LogPosition> lost_end) {
  DrivenCore& n = node(id);
  std::erase_if(n.disk.log, [&](const Batch& batch) { return batch.end_offset() > n.disk.synced; });
  std::erase_if(network_, [&](const Message& message) { return message.from.id == NodeId(id); });
  stalled_logs.erase(id);
  n.core.reset();
  n.halt.reset();
  n.peers.clear();
  n.config.incarnation = IncarnationId(Uuid(9, ++serial_));
  n.random = std::make_unique<Xoshiro>(serial_);
  RecoveredState recovered = Recover(n);
  recovered.lost_end = lost_end;
  n.MakeCore(std::move(recovered));
  referee().OnStart(n);
  n.core->Start(n.now);
  Settle(n);
}

void ScriptedQuorum::Wipe(int id) {
  node(id).disk = CoreDisk();
  Restart(id);
}

bool ScriptedQuorum::RunUntil(const Nodes& nodes, const std::function<bool()>& condition, absl::Duration limit) {
  constexpr absl::Duration kStep = absl::Milliseconds(10);
  for (Exchange(nodes); !condition() && limit > absl::ZeroDuration(); limit -= kStep) {
    for (const int id : nodes) {
      if (stopped_clocks.contains(id)) continue;
      node(id).now = node(id).now + kStep;
      if (node(id).NextDeadline() > node(id).now) continue;
      core(id).Tick(node(id).now);
      Settle(node(id));
    }
    Exchange(nodes);
  }
  return condition();
}

void ScriptedQuorum::Run(const Nodes& nodes, absl::Duration time) {
  const auto never = [] { return false; };
  RunUntil(nodes, never, time);
}

bool ScriptedQuorum::Campaign(int id, const Nodes& nodes, const std::function<bool()>& until) {
  candidate_ = id;
  const bool reached = RunUntil(nodes, until);
  candidate_ = 0;
  return reached;
}

bool ScriptedQuorum::Elect(int id, const Nodes& nodes) {
  if (!Campaign(id, nodes, [&] { return Leads(id); })) return false;
  Run(nodes, absl::Milliseconds(50));
  return true;
}

bool ScriptedQuorum::Write(int leader, const Nodes& nodes, const std::string& record) {
  if (core(leader).holds_proposals()) return false;
  const absl::StatusOr<Offset> offset = core(leader).Propose(node(leader).now, {record}, /*wall_ms=*/0);
  Settle(node(leader));
  Exchange(nodes);
  return offset.ok() && core(leader).high_watermark() > *offset;
}

bool ScriptedQuorum::Change(int leader, const Nodes& nodes, VoterChange::Kind kind, int subject) {
  const EngineConfig& config = node(subject).config;
  const size_t before = core(leader).voters().size();
  core(leader).RequestVoterChange(node(leader).now, ++serial_,
                                  {kind, {config.self, config.advertised_endpoints, 0, 1}, false}, Instant::Infinite(),
                                  /*dry_run=*/false);
  Settle(node(leader));
  return RunUntil(nodes, [&] { return core(leader).voters().size() != before; }) &&
         core(leader).committed_voters() == nullptr;
}

void ScriptedQuorum::Deliver(const Message& message) {
  DrivenCore& to = node(message.to.id.value());
  to.core->Receive(to.now, message);
  Settle(to);
}

bool ScriptedQuorum::Has(int id, const std::string& record) {
  for (const Batch& batch : node(id).disk.log) {
    for (const absl::string_view each : batch.Records()) {
      if (each == record) return true;
    }
  }
  return false;
}

bool ScriptedQuorum::LostRecord() const {
  for (const auto& [early, committer] : terms_) {
    for (const auto& [late, leader] : terms_) {
      if (early.first == late.first && early < late && !std::ranges::includes(leader.batches, committer.committed))
        return true;
    }
  }
  return false;
}

void ScriptedQuorum::Settle(DrivenCore& node) {
  for (Absorb(node); !disk_work_.empty(); Absorb(node)) {
    disk_work_.front()();
    disk_work_.pop_front();
  }
  if (!Leads(node.id)) return;
  Term& term = terms_[{node.disk.log.front().crc(), node.core->epoch()}];
  for (const Batch& batch : node.disk.log) {
    term.batches.insert(batch.crc());
    if (batch.end_offset() <= node.core->high_watermark()) term.committed.insert(batch.crc());
  }
}

void ScriptedQuorum::Exchange(const Nodes& nodes) {
  for (; !network_.empty(); network_.pop_front()) {
    const Message& message = network_.front();
    const int from = message.from.id.value();
    const auto peer = node(from).peers.find(message.to.id);
    const int to = peer == node(from).peers.end() ? message.to.id.value() : peer->second.port;
    if (std::holds_alternative<VoteRequest>(message.body) && from != candidate_) continue;
    if (withholds && withholds(message)) {
      withheld.push_back(message);
    } else if (nodes.contains(from) && nodes.contains(to)) {
      delivered.push_back(message);
      core(to).Receive(node(to).now, message);
      Settle(node(to));
    }
  }
}

void ScriptedQuorum::OnTask(DrivenCore& node, const DiskTask& task, std::function<void()> done) {
  if (stalled_logs.contains(node.id) && std::holds_alternative<const std::vector<LogOperation>*>(task)) return;
  disk_work_.push_back(std::move(done));
}

void ScriptedQuorum::OnPeer(DrivenCore& node, const PeerAddress& peer) {
  node.peers.erase(peer.id);
  if (peer.endpoint.has_value()) node.peers[peer.id] = *peer.endpoint;
}

}  // namespace quorate::raft
