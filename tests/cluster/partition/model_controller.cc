#include "cluster/partition/model_controller.h"

#include <algorithm>

#include "wire/errors.h"

namespace quorate::partition {

bool ModelController::IsActive(NodeId id) const {
  return std::any_of(brokers_.begin(), brokers_.end(), [id](const Peer& peer) { return peer.id == id && peer.active; });
}

// A broker that restarts with its disk intact stays in the ISR. If it was the leader, an election starts a new leader
// epoch (K-R6).
BrokerEpoch ModelController::Register(int id) {
  std::erase_if(brokers_, [id](const Peer& peer) { return peer.id == NodeId(id); });
  brokers_.push_back({NodeId(id), BrokerEpoch(++last_broker_epoch_), true});
  if (truth_.leader == NodeId(id)) truth_.leader = kNoNode;
  Elect();
  history_.push_back(truth_);
  return brokers_.back().epoch;
}

void ModelController::Fence(int id) {
  for (Peer& peer : brokers_) {
    if (peer.id == NodeId(id)) peer.active = false;
  }
  if (truth_.isr.size() > 1 && Contains(truth_.isr, NodeId(id))) {
    std::erase(truth_.isr, NodeId(id));
    ++truth_.partition_epoch;
  }
  if (truth_.leader == NodeId(id)) {
    truth_.leader = kNoNode;
    ++truth_.leader_epoch;
    ++truth_.partition_epoch;
  }
  Elect();
  history_.push_back(truth_);
}

void ModelController::Unfence(int id) {
  for (Peer& peer : brokers_) {
    if (peer.id == NodeId(id)) peer.active = true;
  }
  Elect();
  history_.push_back(truth_);
}

void ModelController::Elect() {
  if (truth_.leader != kNoNode) return;
  ReplicaList able;
  std::copy_if(truth_.isr.begin(), truth_.isr.end(), std::back_inserter(able), [&](NodeId id) { return IsActive(id); });
  if (able.empty()) return;
  truth_.leader = able[stage_.random.Below(able.size())];
  ++truth_.leader_epoch;
  ++truth_.partition_epoch;
  ++stage_.totals.elections;
}

void ModelController::MoveLeadership() {
  truth_.leader = kNoNode;
  Elect();
  history_.push_back(truth_);
}

int16_t ModelController::AlterIsr(const IsrProposal& proposal) {
  int16_t error = 0;
  if (proposal.leader_epoch != truth_.leader_epoch) {
    error = wire::kFencedLeaderEpoch;
  } else if (proposal.partition_epoch != truth_.partition_epoch) {
    error = wire::kInvalidUpdateVersion;
  }
  for (const IsrMember& member : proposal.isr) {
    const auto peer =
        std::find_if(brokers_.begin(), brokers_.end(), [&](const Peer& other) { return other.id == member.id; });
    const bool same = member.epoch == kNoBrokerEpoch || member.epoch == peer->epoch;
    if (error == 0 && (!peer->active || !same)) error = wire::kIneligibleReplica;
  }
  if (error == 0) {
    truth_.isr.clear();
    for (const IsrMember& member : proposal.isr) truth_.isr.push_back(member.id);
    ++truth_.partition_epoch;
    ++stage_.totals.isr_changes;
    history_.push_back(truth_);
  }
  return error;
}

}  // namespace quorate::partition
