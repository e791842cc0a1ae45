// The controller: one place, never down, whose news arrive late.
#include <algorithm>

#include "partition/world.h"
#include "wire/errors.h"

namespace quorate::partition {

bool World::IsActive(NodeId id) const {
  return std::any_of(brokers_.begin(), brokers_.end(), [id](const Peer& peer) { return peer.id == id && peer.active; });
}

// A broker that comes back with its disk keeps its place in the ISR, but what it led begins a new epoch (K-R6).
void World::Register(int id) {
  std::erase_if(brokers_, [id](const Peer& peer) { return peer.id == NodeId(id); });
  brokers_.push_back({NodeId(id), BrokerEpoch(++last_broker_epoch_), true});
  node(id).broker_epoch = brokers_.back().epoch;
  if (truth_.leader == NodeId(id)) truth_.leader = kNoNode;
  Elect();
  Publish();
}

void World::Fence(int id) {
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
  Publish();
  // A broker that lives is unfenced by its next heartbeat.
  After(Below(absl::Milliseconds(200)), [this, id] {
    if (!alive(id)) return;
    for (Peer& peer : brokers_) {
      if (peer.id == NodeId(id)) peer.active = true;
    }
    Elect();
    Publish();
  });
}

void World::Elect() {
  if (truth_.leader != kNoNode) return;
  ReplicaList able;
  std::copy_if(truth_.isr.begin(), truth_.isr.end(), std::back_inserter(able), [&](NodeId id) { return IsActive(id); });
  if (able.empty()) return;
  truth_.leader = able[random_.Below(able.size())];
  ++truth_.leader_epoch;
  ++truth_.partition_epoch;
  ++totals_.elections;
}

void World::MoveLeadership() {
  truth_.leader = kNoNode;
  Elect();
  Publish();
}

void World::Publish() {
  ++last_news_;
  history_.push_back(truth_);
  for (int id = 1; id <= options_.replicas; ++id) {
    if (!alive(id)) continue;
    // Whatever arrives is as new as it can be: news overtake each other, and none gets lost.
    At(id, Below(options_.metadata_delay_max),
       [this, id, news = last_news_, truth = truth_, brokers = brokers_](Node& me) {
         if (news < me.news) return;
         me.news = news;
         me.in_the_past = false;
         Do(id, [&](Replica& replica, Effects* out) { replica.OnAssignment(now_, truth, brokers, out); });
       });
  }
}

void World::OnIsrProposal(int from, const IsrProposal& proposal) {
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
    for (const IsrMember& member : proposal.isr) {
      truth_.isr.push_back(member.id);
      CheckMember(member.id);
    }
    ++truth_.partition_epoch;
    ++totals_.isr_changes;
    Publish();
  }
  if (!alive(from)) return;
  // The answer may get lost; then the same is proposed again when the lag is looked at.
  if (random_.Below(1000) < static_cast<uint64_t>(options_.drop_permille)) return;
  At(from, Below(options_.metadata_delay_max), [=, this](Node& me) {
    me.proposing_until = now_;
    Do(from, [&](Replica& replica, Effects* out) { replica.OnIsrAnswer(now_, proposal, error, out); });
  });
}

}  // namespace quorate::partition
