#include "simulator/cluster/repairs.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorate::cluster_simulator {

namespace {

std::optional<int> ReplicaToRepair(Cluster& cluster, const PartitionHistory& partition) {
  const std::optional<PartitionInfo> info = cluster.Find(partition.id);
  if (!info.has_value() || (info->replicas.size() > 1 && partition.lacks_whole_copy)) return std::nullopt;
  std::vector<int> damaged;
  for (const NodeId replica : info->replicas) {
    const Copies& copies = cluster.At(replica.value()).copies();
    if (copies.IsDamaged(partition.name) || copies.WasDamaged(partition.name)) damaged.push_back(replica.value());
  }
  if (damaged.size() != 1 || cluster.At(damaged.front()).IsDamaged("")) return std::nullopt;
  return damaged.front();
}

// Returns the offset after the newest record, which is the record with the highest id. That record doesn't always have
// the highest offset: after a data loss, the log is shorter and new records reuse the offsets of lost ones.
int64_t EndOfNewestRecord(const PartitionHistory& partition) {
  const auto newest = std::ranges::max_element(partition.by_offset, {}, [](const auto& entry) { return entry.second; });
  return newest == partition.by_offset.end() ? 0 : newest->first + 1;
}

}  // namespace

void CheckRepairs(Cluster& cluster, Workload& workload, absl::Duration limit) {
  // The loop uses an index, because clients() grows when a partition is created, which would invalidate an iterator.
  for (size_t i = 0; i < workload.clients().size(); ++i) {  // NOLINT(modernize-loop-convert)
    Workload::Clients& clients = workload.clients()[i];
    const std::optional<int> replica = ReplicaToRepair(cluster, *clients.partition);
    if (!replica.has_value()) continue;
    cluster.report().Trace(absl::StrCat("PHASE repair of ", clients.partition->name, " on node ", *replica));
    cluster.report().Count("damaged replicas read");
    // The damage may be at the end of the log. A consumer can skip damage only if a record follows it, so write one.
    clients.producer.Produce();
    bool serves = cluster.Await([&] { return !clients.producer.busy(); }, limit);
    const int64_t end = EndOfNewestRecord(*clients.partition);
    clients.consumer.ReadFrom(*replica);
    const auto has_read_all = [&] {
      clients.consumer.Poll();
      return clients.consumer.at_end() && clients.consumer.position() >= end;
    };
    serves = serves && cluster.Await(has_read_all, limit);
    if (!serves) {
      return cluster.report().Violate(
          "repairs",
          absl::StrCat("the damaged node ", *replica, " serves ", clients.partition->name, " only up to offset ",
                       clients.consumer.position(), " of ", end, ", with producer error ",
                       clients.producer.last_error(), " and consumer error ", clients.consumer.last_error()));
    }
    clients.consumer.ReadFrom(std::nullopt);
  }
}

}  // namespace quorate::cluster_simulator
