#include "simulator/cluster/empty_partitions.h"

#include <algorithm>
#include <string>
#include <utility>

#include "wire/messages/partition_admin.h"

namespace quorate::cluster_simulator {

namespace {
// Longer than the pause between two reports, so that the controller has elected whom it can.
constexpr absl::Duration kWaitForOwnElection = absl::Seconds(10);
}  // namespace

bool EmptyPartitions::AwaitsOperator(const PartitionId& id, const PartitionInfo& info) {
  const auto runs = [this](NodeId replica) { return cluster_->IsActive(cluster_->At(replica.value())); };
  if (!info.isr.empty() || !info.elr.empty() || !std::ranges::all_of(info.replicas, runs)) return false;
  if (cluster_->image().KindOf(id.topic) == TopicKind::kReplicated) {
    return std::ranges::all_of(info.replicas, [&](NodeId replica) {
      const ShardLogs& logs = cluster_->At(replica.value()).shard_logs();
      return !logs.contains(id) || logs.at(id).records.empty();
    });
  }
  return std::ranges::any_of(ledger_->LivePartitions(), [&](const PartitionHistory* partition) {
    if (partition->id != id) return false;
    // A broker that starts empty can't tell that the topic is younger than its loss.
    const auto has_lost = [&](NodeId replica) { return ledger_->HasLostData(replica); };
    if (ledger_->RequiredEnd(*partition) == 0 && std::ranges::any_of(info.replicas, has_lost)) return true;
    const auto is_damaged = [&](NodeId replica) { return cluster_->At(replica.value()).IsDamaged(partition->name); };
    if (std::ranges::any_of(info.replicas, is_damaged)) return false;
    // A second loss can leave only the first one's unfinished copy. So can the loss of a reassignment's source.
    const auto is_lost_or_added = [&](NodeId replica) {
      return partition->impaired.contains(replica.value()) || std::ranges::count(info.adding_replicas, replica) > 0;
    };
    return partition->impaired.size() > 1 ||
           (!info.adding_replicas.empty() && std::ranges::all_of(info.replicas, is_lost_or_added)) ||
           (!partition->impaired.empty() && ledger_->RequiredEnd(*partition) == 0);
  });
}

void EmptyPartitions::GiveUpLostRecords() {
  const Instant now = cluster_->scheduler().Now();
  if (now < next_look_) return;
  next_look_ = now + absl::Seconds(1);
  const std::map<PartitionId, Instant> before = std::exchange(waiting_since_, {});
  wire::ElectLeadersRequest request;
  request.election_type = 1;
  request.timeout_ms = 1000;
  request.topic_partitions.emplace();
  const MetadataImage& image = cluster_->image();
  image.ForEachLeaderless([&](const PartitionId& id, const PartitionInfo& info) {
    const TopicKind kind = image.KindOf(id.topic);
    if ((kind != TopicKind::kRecords && kind != TopicKind::kReplicated) || !AwaitsOperator(id, info)) return true;
    const Instant since = waiting_since_[id] = before.contains(id) ? before.at(id) : now;
    if (now - since >= kWaitForOwnElection)
      request.topic_partitions->push_back({std::string(image.FindTopic(id.topic)->name), {id.partition}});
    return true;
  });
  if (request.topic_partitions->empty()) return;
  cluster_->report().Trace("the operator gives up the records of " + request.topic_partitions->front().topic);
  cluster_->report().Count("empty partitions given up");
  cluster_->Send<wire::ElectLeadersResponse>(cluster_->AnyBroker(), request, 2, absl::Seconds(1),
                                             [](const wire::ElectLeadersResponse* /*response*/) {});
}

}  // namespace quorate::cluster_simulator
