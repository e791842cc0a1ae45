#include "simulator/cluster/health.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorate::cluster_simulator {

namespace {

void Contradict(Cluster& cluster, const std::string& fact) {
  if (IsCalledHealthy(cluster)) cluster.report().Violate("healthy", "the cluster is called healthy, but " + fact);
}

void CompareReplicas(Cluster& cluster, Ledger& ledger, Workload::Clients& clients, absl::Duration limit) {
  const PartitionHistory& partition = *clients.partition;
  ConsumerClient& consumer = clients.consumer;
  std::map<int64_t, RecordId> served;
  for (const NodeId replica : ReplicaList(partition.brokers)) {
    const std::string where = absl::StrCat("node ", replica.value(), " serves ", partition.name);
    consumer.ReadFrom(replica.value());
    const auto has_read_all = [&] {
      if (consumer.at_end() && consumer.position() >= ledger.RequiredEnd(partition)) return true;
      consumer.Poll();
      return false;
    };
    if (!cluster.Await(has_read_all, limit)) {
      Contradict(cluster, absl::StrCat(where, " only up to offset ", consumer.position(), ", with error ",
                                       consumer.last_error()));
    }
    // The ledger has checked the records that must exist. The replicas must also agree on those whose loss is excused.
    for (const auto& [offset, id] : consumer.records()) {
      if (served.try_emplace(offset, id).first->second == id) continue;
      Contradict(cluster, absl::StrCat(where, " with another record at offset ", offset, " than its peers"));
    }
    cluster.report().Count("healthy replicas read");
  }
  consumer.ReadFrom(std::nullopt);
}

}  // namespace

bool IsReady(Machine& machine) { return machine.node() != nullptr && !machine.ReportsZero("quorate_node_ready"); }

bool IsCalledHealthy(Cluster& cluster) {
  return std::ranges::any_of(cluster.machines(), [](const auto& machine) {
    return machine->leads() && machine->ReportsZero("quorate_health_problems");
  });
}

void CheckHealthyCluster(Cluster& cluster, Ledger& ledger, Workload& workload, absl::Duration limit) {
  if (!IsCalledHealthy(cluster)) return;
  cluster.report().Trace("PHASE healthy");
  cluster.report().Count("healthy clusters checked");
  const Offset end = cluster.image().provenance().end;
  for (const auto& machine : cluster.machines()) {
    const auto follows = [&] {
      return machine->node() != nullptr && machine->node()->image()->provenance().end >= end;
    };
    if (!cluster.Await(follows, limit)) Contradict(cluster, absl::StrCat("node ", machine->id(), " lacks metadata"));
  }
  // The loop uses an index, because clients() grows when a partition is created.
  for (size_t i = 0; i < workload.clients().size(); ++i) {  // NOLINT(modernize-loop-convert)
    const PartitionHistory& partition = *workload.clients()[i].partition;
    // CheckRepairs reads the damaged replicas.
    if (partition.deleted || cluster.IsDamaged(partition.name)) continue;
    CompareReplicas(cluster, ledger, workload.clients()[i], limit);
  }
}

}  // namespace quorate::cluster_simulator
