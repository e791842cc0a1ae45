#include "cluster_simulator/fencing.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"

namespace quorate::cluster_simulator {

void CheckOneWitness(Cluster& cluster) {
  // This check cuts one broker (the witness) off from the other brokers. The witness then reports them to the
  // controller as unreachable. One witness must not be enough to get a broker fenced or removed from an ISR.
  //
  // Skip the check if any replica is damaged, because a damaged replica may rightly leave its ISR at any time.
  if (cluster.plan().shape != Shape::kDedicated || cluster.has_damage()) return;
  cluster.report().Trace("PHASE one witness");
  const int witness = cluster.plan().lasting_fault.node;
  std::map<int, size_t> isr_counts;
  for (int id = 1; id <= cluster.plan().brokers(); ++id) {
    if (id == witness) continue;
    isr_counts[id] = cluster.image().IsrCount(NodeId(id));
    cluster.network().SetLink(witness, id, Link::kRejecting);
  }
  const auto is_demoted = [&](const auto& entry) {
    const BrokerInfo* broker = cluster.image().FindBroker(NodeId(entry.first));
    return broker == nullptr || broker->fenced || cluster.image().IsrCount(NodeId(entry.first)) < entry.second;
  };
  if (cluster.Await([&] { return std::ranges::any_of(isr_counts, is_demoted); }, absl::Seconds(2))) {
    cluster.report().Violate("one-witness",
                             absl::StrCat("a broker was wrongly fenced or removed from an ISR, although only broker ",
                                          witness, " can't reach it"));
  }
  cluster.network().HealLinks();
  cluster.RunFor(absl::Seconds(1.5));  // waits until the controller has forgotten the witness's reports
}

void CheckShutdownsHaveEnded(Cluster& cluster) {
  cluster.image().ForEachBroker([&](const BrokerInfo& broker) {
    if (broker.fenced && broker.in_controlled_shutdown) {
      cluster.report().Violate("requests-end", absl::StrCat("the fenced broker ", broker.id.value(),
                                                            " is wrongly still marked as shutting down"));
    }
    return true;
  });
}

}  // namespace quorate::cluster_simulator
