#include "testing/simulator/lasting_trouble.h"

namespace quorate::testing::simulator {

std::vector<int> LastingTrouble::Dispensable() {
  std::vector<int> nodes;
  const int leader = cluster_->Leader();
  // A node is dispensable only with respect to the current voter set. Return no nodes if there is no leader, or if the
  // leader is changing the voters.
  if (leader < 0 || cluster_->At(leader).process == nullptr ||
      cluster_->At(leader).process->Describe().voter_change.has_value()) {
    return nodes;
  }
  std::set<ReplicaKey> keys;
  for (int i = 0; i < cluster_->size(); ++i) {
    if (cluster_->At(i).gone) keys.insert(cluster_->At(i).key);
  }
  const int first = static_cast<int>(random_.Below(static_cast<uint64_t>(cluster_->size())));
  for (int i = 0; i < cluster_->size(); ++i) {
    const int index = (first + i) % cluster_->size();
    const Cluster::Node& node = cluster_->At(index);
    if (!node.up || !keys.insert(node.key).second) continue;
    if (cluster_->referee().CommittedIsSafeWithout(keys)) {
      nodes.push_back(index);
    } else {
      keys.erase(node.key);
    }
  }
  return nodes;
}

void LastingTrouble::BuryAMinority() {
  if (plan_.config.minority_dead == 0) return;
  for (const int index : Dispensable()) {
    cluster_->LoseForGood(index, /*announced=*/random_.Below(2) == 0);
    kinds_.insert("a minority is dead");
  }
}

void LastingTrouble::Begin() {
  if (plan_.config.lasting_cuts == 1) CutSomeLinks();
  if (plan_.config.lasting_cuts == 2) RaiseFirewalls();
  if (plan_.config.lasting_disk_ms != 0) {
    for (int i = 0; i < cluster_->size(); ++i) {
      cluster_->At(i).machine.SlowDisk(absl::Milliseconds(plan_.config.lasting_disk_ms));
    }
    kinds_.insert("all disks are slow");
  }
  if (plan_.config.event_us != 0) kinds_.insert("the processors are slow");
}

// Each link is cut in one direction only, so its two ends disagree about whether the other is alive.
void LastingTrouble::CutSomeLinks() {
  SimNetwork& network = cluster_->network();
  for (const int index : Dispensable()) {
    for (int other = 0; other < cluster_->size(); ++other) {
      const uint64_t way = random_.Below(3);
      if (other == index || way == 0) continue;
      network.Cut(way == 1 ? index : other, way == 1 ? other : index, true);
      kinds_.insert("links lose what goes one way");
    }
  }
  if (random_.Below(2) == 0) network.BreakCutConnections();
}

void LastingTrouble::RaiseFirewalls() {
  for (const int index : Dispensable()) {
    cluster_->network().RaiseFirewall(index, /*noticed=*/random_.Below(2) == 0);
    kinds_.insert("nobody can connect to a minority");
  }
}

bool LastingTrouble::TakesPart(int node, int leader) const {
  const Cluster::Node& one = cluster_->At(node);
  if (one.lost || one.gone) return false;
  const SimNetwork& network = cluster_->network();
  return node == leader || leader < 0 || (!network.IsCut(node, leader) && !network.IsCut(leader, node));
}

absl::Duration LastingTrouble::Delay() const {
  // Starting a node, electing a leader and committing a record each need a few fsyncs in a row, on several nodes. The
  // factor leaves time for all of them.
  return 100 * absl::Milliseconds(plan_.config.lasting_disk_ms);
}

}  // namespace quorate::testing::simulator
